/**
 * Writes a dead letter for each record that a share group has rejected or given up on (KIP-1191).
 *
 * Each write checks the prefix of the topic's name, the topic's consent, and the rights of the user who has
 * set up the letters. A group can subscribe to other topics later, and a user can lose a right.
 *
 * Invariant: a record is archived only after its letter is committed. After a failure or a new leader, a
 * letter can be written twice. Unlike in Kafka, it is never dropped.
 */
import { type Clock, nextTurn } from '../../base/clock.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import {
  type InterBrokerClient,
  LEADER_TIMEOUT_MS,
  requireSuccess,
} from '../../cluster/inter-broker-client.ts'
import { ConfigResourceCode, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { InFlightRange, InFlightState } from '../../coordinator/delivery/in-flight-ranges.ts'
import { deadLetterHeadersOf, withoutDeadLetterHeaders } from '../../protocol/dead-letter-headers.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import {
  DEAD_LETTER_CONFIGS,
  DEAD_LETTER_CONSENT,
  deadLetterTopicOf,
  DEAD_LETTER_PREFIX as PREFIX,
} from '../../protocol/queue-topics.ts'
import { buildBatch, currentInput, type OpenBatch, openRecords } from '../../protocol/record.ts'
import { BATCH_HEADER_BYTES, baseOffsetOf, lastOffsetOf } from '../../protocol/record-batch.ts'
import { type RecordInput, recordBytes } from '../../protocol/record-writer.ts'
import { AclOperation } from '../../security/acl.ts'
import { ownerOf } from '../../security/authorizer.ts'
import type { SettingsReader } from '../../settings/broker-settings.ts'
import { defaultFactorOf } from '../../settings/default-replication.ts'
import { DEAD_LETTER_COPIES, DEAD_LETTER_TOPIC } from '../../settings/group-settings.ts'
import type { Config } from '../../settings/load.ts'
import { adoptTopic } from '../admin/topic-adoption.ts'
import type { TopicCreation } from '../admin/topic-creation.ts'
import type { Users } from '../authentication/users.ts'
import { readLogBatches } from '../fetching/log-batches.ts'
import {
  type AccessContext,
  accessContextOf,
  isAllowedOnTopic,
  isGrantedOnTopic,
  mayCreateTopic,
} from '../requests/access.ts'
import type { ShareQueueSettings } from './share-queue-settings.ts'

export interface DeadLetterOptions extends Pick<AccessContext['broker'], 'authorizer' | 'internalTopics'> {
  readonly cluster: Cluster
  readonly config: Config
  readonly users: Users
  readonly clock: Clock
  readonly settings: SettingsReader
  readonly topicCreation: TopicCreation
  readonly leaders: InterBrokerClient
}

/** The share partition whose records need letters. */
export interface DeadLetterSource {
  readonly groupId: string
  readonly partition: Partition
  readonly settings: ShareQueueSettings
  /** Finishes offsets, of which `letters` have got one. Throws if the source has ended. */
  archive(first: number, last: number, letters: number): void
}

/** The parts of a record that its letter has. */
type Original = Omit<RecordInput, 'timestamp'> & { readonly offset: number }

/** Stands for a record whose batch cannot be decoded. */
interface Unreadable {
  readonly offset: number
  readonly problem: string
}

interface Shape {
  readonly bytes: number
  readonly hasKey: boolean
}

interface Letter extends Shape {
  readonly record: RecordInput
  readonly sourceOffset: number
}

/** The letters that cannot be written to their topic, by offset. A retry need not read them again. */
interface Refusals {
  readonly causes: Map<number, Shape | Unreadable>
  /** Whether the refused letters contained copies. The causes do not apply to the other form. */
  readonly copies: boolean
  readonly expiresAt: number
}

interface TopicRules {
  readonly bytesMax: number
  readonly needsKeys: boolean
}

const AUTO_CREATE = 'errors.deadletterqueue.auto.create.topics.enable'
const READ_BYTES = 16 << 10
const BATCH_BYTES_MAX = 1 << 20
/** The number of records that one turn of the event loop reads, or writes. */
const TURN_RECORDS = 1_000
/** Number of headers that count as one record of a turn. */
const HEADERS_PER_RECORD = 16
/** The number of offsets in one call of `write`. */
const PASS_OFFSETS = 20_000
const DECODED_HEADERS_MAX = 100
const COPYING_AT_ONCE = 8
/** A refusal can end unnoticed: compaction removes the record, or a codec only lacked memory. */
const REFUSALS_MS = 5 * 60_000
const ALL_REPLICAS = -1

export class DeadLetters {
  readonly #options: DeadLetterOptions
  /** A copy can need a whole decompressed batch in memory. */
  readonly #copying = new Semaphore(COPYING_AT_ONCE)
  readonly #refusals = new WeakMap<DeadLetterSource, Refusals>()

  constructor(options: DeadLetterOptions) {
    this.#options = options
  }

  /**
   * Writes the letters for some ranges. Rejects if any is missing afterwards, with the remedy in its text.
   */
  async write(source: DeadLetterSource, ranges: readonly InFlightRange[]): Promise<void> {
    const { hasDeadLetters, copiesRecords } = source.settings
    if (!hasDeadLetters) for (const { first, last } of ranges) source.archive(first, last, 0)
    else if (!copiesRecords) await this.#write(source, ranges, undefined)
    else {
      // A queue whose records are on their way from the bucket waits without a turn, and then calls again.
      const loads: Promise<void>[] = []
      await this.#copying.run(() => this.#write(source, ranges, loads))
      await Promise.all(loads)
    }
  }

  /** With `loads`, the letters have copies of their records, as far as these are at hand. */
  async #write(
    source: DeadLetterSource,
    ranges: readonly InFlightRange[],
    loads: Promise<void>[] | undefined,
  ) {
    const copies = loads !== undefined
    const topic = await this.#requireTopic(source, copies)
    const rules = this.#rulesOf(topic)
    const known = this.#refusalsOf(source, copies)
    const [refused, wanted] = [new Map<number, Shape | Unreadable>(), new Map<number, InFlightState>()]
    for (const [offset, status] of offsetsOf(ranges)) {
      const cause = offset < source.partition.logStartOffset ? undefined : known.causes.get(offset)
      if (cause && ('problem' in cause || findMissingSetting(cause, rules))) refused.set(offset, cause)
      else if (wanted.set(offset, status).size === PASS_OFFSETS) break
    }
    this.#refusals.set(source, { ...known, causes: refused })
    const bytesMax = Math.min(rules.bytesMax - BATCH_HEADER_BYTES, BATCH_BYTES_MAX)
    let batch: Letter[] = []
    let bytes = 0
    for await (const record of copies
      ? this.#recordsOf(source.partition, wanted, loads)
      : offsetsOnly(wanted)) {
      // A letter that cannot be written must not keep the others back.
      if ('problem' in record) {
        refused.set(record.offset, record)
        continue
      }
      const letter = letterOf(source, wanted.get(record.offset)!, record)
      if (findMissingSetting(letter, rules)) {
        refused.set(record.offset, { bytes: letter.bytes, hasKey: letter.hasKey })
        continue
      }
      if (bytes + letter.bytes > bytesMax || batch.length === TURN_RECORDS) {
        await this.#send(source, batch, copies)
        batch = []
        bytes = 0
      }
      batch.push(ownCopyOf(letter))
      bytes += letter.bytes
    }
    await this.#send(source, batch, copies)
    for (const [offset, cause] of refused)
      refuse(
        'problem' in cause
          ? cause.problem
          : `the dead letter for offset ${offset} requires ${findMissingSetting(cause, rules)} in ${topic.name}`,
      )
  }

  #refusalsOf(source: DeadLetterSource, copies: boolean): Refusals {
    const now = this.#options.clock.mono()
    const known = this.#refusals.get(source)
    if (known?.copies === copies && now < known.expiresAt) return known
    return { causes: new Map(), copies, expiresAt: now + REFUSALS_MS }
  }

  #rulesOf({ name }: TopicImage): TopicRules {
    const { cluster, settings } = this.#options
    const own = cluster.metadata.configsOf(ConfigResourceCode.TOPIC, name)
    return {
      bytesMax: Number(own.get('max.message.bytes') ?? settings.value('message.max.bytes')),
      needsKeys: (own.get('cleanup.policy') ?? settings.value('log.cleanup.policy')).includes('compact'),
    }
  }

  /**
   * `copies` is that of the letters at hand, because the group's settings may have changed since they were
   * read.
   */
  #requireRights(
    { settings: { runAs, deadLetterTopic }, partition }: DeadLetterSource,
    copies: boolean,
  ): void {
    if (!runAs) return
    const { metadata } = this.#options.cluster
    const asking = accessContextOf(this.#options, runAs)
    const fail = (problem: string) =>
      refuse(
        `user ${runAs.user} ${problem}: grant that permission, or set ${DEAD_LETTER_TOPIC} as another user`,
      )
    if (this.#options.users.hasEnded(runAs))
      refuse(
        `user ${runAs.user} was deleted or revoked: set ${DEAD_LETTER_TOPIC} again to use your own permissions`,
      )
    const rights = [
      [copies ? 'READ' : 'DESCRIBE', partition.topic],
      ['WRITE', deadLetterTopic],
    ] as const
    for (const [operation, topic] of rights)
      if (!isGrantedOnTopic(asking, AclOperation[operation], topic))
        fail(`lacks ${operation} permission on topic ${topic}`)
    if (!metadata.findTopic(deadLetterTopic) && !mayCreateTopic(asking, deadLetterTopic))
      fail(`lacks CREATE permission on topic ${deadLetterTopic}`)
  }

  async #requireTopic(source: DeadLetterSource, copies: boolean): Promise<TopicImage> {
    const { deadLetterTopic: name, runAs } = source.settings
    const { cluster, settings } = this.#options
    const prefix = settings.value(PREFIX) ?? ''
    if (!name.startsWith(prefix)) refuse(`the name ${name} must start with ${prefix}, the value of ${PREFIX}`)
    // People delete the topic that our clients gave a group, to empty it. Its user may have it back.
    const isOwn = runAs && name === deadLetterTopicOf(source.groupId, [source.partition.topic], prefix)
    const present = cluster.metadata.findTopic(name)
    if (!present && !isOwn && !settings.value(AUTO_CREATE))
      refuse(`create the topic ${name} with ${DEAD_LETTER_CONSENT}=true`)
    this.#requireRights(source, copies)
    const topic = present ?? (await this.#create(source))
    // A consumer that waits for the letters may have created it again first.
    if (isOwn && isAllowedOnTopic(accessContextOf(this.#options, runAs), AclOperation.ALTER_CONFIGS, name))
      await adoptTopic(cluster, topic, 'dead-letters')
    const consents =
      cluster.metadata.configsOf(ConfigResourceCode.TOPIC, name).get(DEAD_LETTER_CONSENT) === 'true'
    return consents ? topic : refuse(`set ${DEAD_LETTER_CONSENT}=true for the topic ${name}`)
  }

  /** Creates a topic whose letters are as safe as their records. */
  #create({ settings: { deadLetterTopic, runAs }, partition }: DeadLetterSource): Promise<TopicImage> {
    const { config, cluster, topicCreation } = this.#options
    const replicas = partition.replica.voters.members.length
    const configs = [...DEAD_LETTER_CONFIGS, [DEAD_LETTER_CONSENT, 'true'] as const]
    return topicCreation.createOnUse(deadLetterTopic, {
      owner: runAs && ownerOf(runAs.user),
      replicationFactor: replicas > defaultFactorOf(config, cluster.metadata) ? replicas : -1,
      configs: configs.map(([name, value]) => ({ name, value })),
    })
  }

  async #send(source: DeadLetterSource, letters: readonly Letter[], copies: boolean): Promise<void> {
    if (letters.length === 0) return
    const { leaders, clock } = this.#options
    const topic = await this.#requireTopic(source, copies)
    const index = source.partition.index % topic.partitions.length
    const timestamp = clock.wall()
    const records = buildBatch(letters.map(({ record }) => ({ ...record, timestamp })))
    const topicData = [{ topicId: topic.topicId, partitionData: [{ index, records }] }]
    const request = { acks: ALL_REPLICAS, timeoutMs: LEADER_TIMEOUT_MS, topicData }
    const { responses } = await leaders.ask(leaders.of(topic, index), Produce, request)
    requireSuccess(responses[0]!.partitionResponses[0]!)
    for (const { sourceOffset } of letters) source.archive(sourceOffset, sourceOffset, 1)
  }

  /** Yields a record for each wanted offset. If the log no longer has one, it has nothing but its offset. */
  async *#recordsOf(
    partition: Partition,
    wanted: ReadonlyMap<number, unknown>,
    loads: Promise<void>[],
  ): AsyncIterable<Original | Unreadable> {
    const left = new Set(wanted.keys())
    let readEnd = 0
    // The loop does not visit the offsets that are deleted on the way.
    for (const offset of left) {
      if (offset >= Math.max(readEnd, partition.logStartOffset)) {
        const { batches, nextOffset, loading } = await readLogBatches(partition, offset, READ_BYTES)
        if (loading) return void loads.push(loading)
        readEnd = nextOffset
        yield* this.#recordsIn(batches, partition, left)
      }
      if (left.delete(offset)) yield { offset }
    }
  }

  /** Yields the records of some batches that are in `left`, and deletes them there. */
  async *#recordsIn(
    batches: readonly Buffer[],
    { log }: Partition,
    left: Set<number>,
  ): AsyncIterable<Original | Unreadable> {
    let seen = TURN_RECORDS
    for (const bytes of batches) {
      const [first, last] = [baseOffsetOf(bytes, 0), lastOffsetOf(bytes, 0)]
      try {
        const batch = await log.decompressor.open(bytes, 0, opened => opened)
        const { cursor } = batch
        for (let i = 0, previous = first - 1; i < batch.count; i++) {
          if (seen >= TURN_RECORDS) {
            await nextTurn(this.#options.clock)
            seen = 0
          }
          cursor.next()
          seen += 1 + cursor.headerCount / HEADERS_PER_RECORD
          const offset = first + cursor.offsetDelta
          // Offsets ascend, so each of the remaining records needs one of its own.
          if (offset <= previous || offset + batch.count - 1 - i > last)
            throw new KafkaError('INVALID_RECORD', `it has offset ${offset}`)
          previous = offset
          if (!left.has(offset)) continue
          // One invalid header would make Produce refuse the whole batch of letters.
          for (; cursor.uncheckedHeaders > 0; cursor.checkHeaders()) await nextTurn(this.#options.clock)
          const original = originalOf(batch)
          left.delete(offset)
          yield original
        }
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
        const remedy = `set ${DEAD_LETTER_COPIES}=false`
        const problem = `the batch at offset ${first} cannot be copied (${error.message}): ${remedy}`
        for (const offset of left)
          if (offset >= first && offset <= last && left.delete(offset)) yield { offset, problem }
      }
    }
  }
}

function* offsetsOf(ranges: readonly InFlightRange[]): Generator<[number, InFlightState]> {
  for (const { first, last, status } of ranges)
    for (let offset = first; offset <= last; offset++) yield [offset, status]
}

function offsetsOnly(wanted: ReadonlyMap<number, unknown>): Iterable<Original> {
  return wanted.keys().map(offset => ({ offset }))
}

function originalOf(batch: OpenBatch): Original {
  const { cursor } = batch
  const { offset, key, value, encodedHeaders } = currentInput(batch)
  if (cursor.headerCount > DECODED_HEADERS_MAX) return { offset, key, value, encodedHeaders }
  return { offset, key, value, headers: withoutDeadLetterHeaders(cursor.headers) }
}

function letterOf(
  { groupId, partition }: DeadLetterSource,
  status: InFlightState,
  original: Original,
): Letter {
  const { offset, headers = [], ...rest } = original
  const own = deadLetterHeadersOf({
    topic: partition.topic,
    topicId: partition.topicId,
    partition: partition.index,
    offset,
    group: groupId,
    deliveryCount: status.count,
    message: status.label,
  })
  const record = { ...rest, headers: [...headers, ...own] }
  return { record, sourceOffset: offset, bytes: recordBytes(record, 0, TURN_RECORDS), hasKey: !!rest.key }
}

/** A letter would otherwise keep the whole decompressed batch of its record in memory, until it is sent. */
function ownCopyOf(letter: Letter): Letter {
  const { key, value, encodedHeaders } = currentInput(firstRecordOf(buildBatch([letter.record])))
  return { ...letter, record: { key, value, encodedHeaders } }
}

function firstRecordOf(bytes: Buffer): OpenBatch {
  const batch = openRecords(bytes, 0)
  batch.cursor.next()
  return batch
}

/** Returns the setting that a topic needs for a letter, if it lacks one. */
function findMissingSetting(
  { hasKey, bytes }: Shape,
  { bytesMax, needsKeys }: TopicRules,
): string | undefined {
  if (bytes + BATCH_HEADER_BYTES > bytesMax) return `max.message.bytes=${bytes + BATCH_HEADER_BYTES}`
  return needsKeys && !hasKey ? 'a key, or cleanup.policy=delete' : undefined
}

function refuse(remedy: string): never {
  throw new KafkaError('INVALID_CONFIG', remedy)
}
