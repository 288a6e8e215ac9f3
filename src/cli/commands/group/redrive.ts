/**
 * `loggerhead group redrive`: sends the dead letters of a share group back to their topics, as new records.
 *
 * The letters stay where they are. A bookmark says which of them were sent: the start offsets of the share
 * group `GROUP.redrive`, which never expire, unlike committed offsets. It moves only after the new records
 * are stored. So a second run sends only newer letters, and a crash can repeat a record but not lose one.
 * Letters that the console has sent back are in `SentLetters`, and are left out.
 * Runs take turns, through the lock `GROUP.redrive.lock`. A transaction would not do: by default, a share
 * group also gets the records of an aborted one.
 */
import { crc32c } from '../../../base/crc32c.ts'
import { describeConfigs } from '../../../client/admin/configs.ts'
import { acquireGroupLock, type GroupLock } from '../../../client/group-lock.ts'
import type { PartitionOffset } from '../../../client/group-offsets.ts'
import { listGroups, offsetsOfGroup } from '../../../client/groups.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { readBounds } from '../../../client/offsets.ts'
import { PartitionFetcher, type ReadBatch } from '../../../client/partition-fetcher.ts'
import { type OutgoingRecord, Producer } from '../../../client/producer.ts'
import { commitStateOf, UNCOMMITTED } from '../../../client/records/commit-state.ts'
import { isUnverified, missingRecordText } from '../../../client/records/dead-letter.ts'
import { redriveBookmarkOf, redriveLockOf, SentLetters } from '../../../client/records/sent-letters.ts'
import { LETTER_TOPIC } from '../../../client/share/group-defaults.ts'
import { defaultDeadLetterTopicOf } from '../../../client/share/job-topics.ts'
import { alterShareOffsets, fetchShareOffsets } from '../../../client/share/share-offsets.ts'
import { topicPartitionKey } from '../../../client/topic-partition.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { BatchAttribute } from '../../../protocol/record-batch.ts'
import { recordBytes } from '../../../protocol/record-writer.ts'
import type { ClusterFlags, ClusterRun } from '../../connect/cluster-flags.ts'
import { InputError } from '../../failure.ts'
import { requireGroup } from '../../group-names.ts'
import { printResult } from '../../output/results.ts'
import { namesText, tableLines } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'
import { requirePartitions } from '../../topic-names.ts'
import { deadLetterOfGroup, type GroupDeadLetter, OriginalRecords } from './dead-letters.ts'

interface RedriveOptions extends ClusterFlags {
  to?: string
  force?: boolean
  unverified?: 'send' | 'skip'
  dry?: boolean
}

/** The header by which other groups can recognize a record that was sent again. */
const GROUP_HEADER = 'loggerhead.redrive.group'
const LARGE_BYTES = 64 << 10

export async function redriveGroup(run: ClusterRun<RedriveOptions>, group: string): Promise<void> {
  const { client, terminal, options } = run
  const { type } = await requireGroup(client, group)
  if (type !== 'share')
    throw new InputError(`${group} is a ${type} group: only share groups have dead letters`)
  const letterTopic = await letterTopicOf(client, group)
  if (options.to === letterTopic) throw new InputError(`--to ${options.to}: that is the dead-letter topic`)
  if (options.dry) return sendLetters(run, group, letterTopic)
  const waiting = () => terminal.note(`waiting for another redrive of ${group} to finish`)
  const lock = await acquireGroupLock(client, redriveLockOf(group), waiting)
  try {
    await sendLetters(run, group, letterTopic, lock)
  } finally {
    await lock.release()
  }
}

/** Before Kafka 4.4, a group cannot name its topic, and workers write to the default one. */
async function letterTopicOf(client: KafkaClient, group: string): Promise<string> {
  const [setting] = await describeConfigs(client, { type: 'group', name: group }, [LETTER_TOPIC])
  if (setting?.value) return setting.value
  const topics = (await fetchShareOffsets(client, group)).map(({ topic }) => topic)
  const [topic] = await client.refresh([await defaultDeadLetterTopicOf(client, group, topics)])
  if (topic!.partitions.length > 0) return topic!.name
  throw new InputError(`group ${group} has no dead-letter topic: ${LETTER_TOPIC} is not set`)
}

async function sendLetters(
  run: ClusterRun<RedriveOptions>,
  group: string,
  letterTopic: string,
  lock?: GroupLock,
) {
  const { client, terminal, options } = run
  const bookmark = redriveBookmarkOf(group)
  const sent = new Map(
    (await fetchShareOffsets(client, bookmark)).map(one => [topicPartitionKey(one), one.offset]),
  )
  const isolation = 'read-committed'
  const bounds = await readBounds(client, await requirePartitions(client, [letterTopic]), isolation)
  // The end is fixed now. Otherwise records that fail again would go round for ever.
  const positions = bounds.map(({ start, end, ...partition }) => ({
    ...partition,
    offset: Math.max(start, sent.get(topicPartitionKey(partition)) ?? 0),
    endOffset: end,
  }))
  const moveBookmark = async (offsets: readonly PartitionOffset[]) => {
    // If the lock has expired, another run may have moved the bookmark further.
    await lock?.requireHeld()
    if (!options.dry) await alterShareOffsets(client, bookmark, offsets)
  }
  // A user who may not move the bookmark must find out before the first record is sent.
  await moveBookmark(positions)
  const topics = new Set((await fetchShareOffsets(client, group)).map(({ topic }) => topic))
  const redrive = new Redrive(client, terminal, { ...options, group, topics })
  for await (const batch of new PartitionFetcher(client, positions, { isolation }).batches()) {
    await lock?.requireHeld()
    const { endOffset, offset } = positions.find(({ partition }) => partition === batch.partition)!
    await redrive.send(batch, await SentLetters.read(client, group, batch, offset))
    await moveBookmark([{ ...batch, offset: Math.min(batch.nextOffset, endOffset) }])
  }
  const counts = [...redrive.counts.values()]
  if (counts.length === 0) terminal.note(`${letterTopic} has no new dead letters of ${group}`)
  await printResult(run, counts, () =>
    tableLines(
      ['TOPIC', options.dry ? 'WOULD SEND' : 'SENT', 'SKIPPED'],
      counts.map(({ topic, sent, skipped }) => [topic, sent, skipped]),
    ),
  )
}

function placeOf({ topic, partition, offset }: GroupDeadLetter): string {
  return `${topic}-${partition}@${offset}`
}

/** Tells apart the records that have had the same place, in topics of the same name. */
function identityOf(letter: GroupDeadLetter): string {
  const { topicId, copy } = letter
  const checksums = () => [copy?.key, copy?.value].map(bytes => bytes && crc32c(bytes, 0, bytes.length))
  return `${placeOf(letter)} ${topicId ?? checksums()}`
}

/** `topics` are those that the group reads. */
type Task = RedriveOptions & { readonly group: string; readonly topics: ReadonlySet<string> }

class Redrive {
  /** The results, by the topic from which the records came. */
  readonly counts = new Map<string, { topic: string; sent: number; skipped: number }>()
  readonly #client: KafkaClient
  readonly #terminal: Terminal
  readonly #task: Task
  readonly #producer: Producer
  readonly #originals: OriginalRecords
  /** The identities of the records so far. After a change of leader, a broker may write a letter twice. */
  readonly #seen = new Set<string>()
  readonly #checkedTargets = new Set<string>()

  constructor(client: KafkaClient, terminal: Terminal, task: Task) {
    this.#client = client
    this.#terminal = terminal
    this.#task = task
    this.#producer = new Producer(client)
    this.#originals = new OriginalRecords(client)
  }

  /** Resolves when the records of these letters are stored. */
  async send({ records }: ReadBatch, sentByConsole: SentLetters): Promise<void> {
    const { group, topics, to, unverified } = this.#task
    const letters: GroupDeadLetter[] = []
    for (const record of records) {
      const letter = deadLetterOfGroup(record, group)
      if (letter && sentByConsole.has(record.offset)) this.#seen.add(identityOf(letter))
      else if (letter) letters.push(letter)
    }
    // A group loses its offsets when its topic is recreated, and a skipped letter is behind the bookmark.
    const early = letters.find(({ topic, topicId, copy }) => !topics.has(topic) && topicId && copy)
    if (early && unverified !== 'skip')
      throw new InputError(
        `cannot send ${placeOf(early)}, because ${group} does not consume ${early.topic} now: start a worker ` +
          'for that topic first, or add --unverified skip',
      )
    for (const letter of letters.filter(({ topic }) => topics.has(topic))) {
      await this.#check(to ?? letter.topic)
      // A skipped letter is behind the bookmark, so the user must choose before the run goes on.
      if (isUnverified(letter) && !unverified)
        throw new InputError(
          `the dead letter for ${placeOf(letter)} contains neither a copy nor the id of its topic, so that ` +
            `offset may now hold an unrelated record: add --unverified send if ${letter.topic} was not ` +
            'created again since, or else --unverified skip',
        )
    }
    for (const letter of letters) {
      const { topic } = letter
      const identity = identityOf(letter)
      if (this.#seen.has(identity)) continue
      this.#seen.add(identity)
      const count = this.counts.getOrInsertComputed(topic, () => ({ topic, sent: 0, skipped: 0 }))
      const obstacle = await this.#sendOne(letter)
      count[obstacle ? 'skipped' : 'sent']++
      if (!obstacle) continue
      this.#terminal.note(`skipped ${placeOf(letter)}: ${obstacle}`)
      this.#terminal.exit(1)
    }
    await this.#producer.flush()
  }

  /** Returns the reason if the letter cannot be sent. */
  async #sendOne(letter: GroupDeadLetter): Promise<string | undefined> {
    const { group, topics, to, dry, unverified } = this.#task
    // Anybody who may write to the dead-letter topic chooses what a letter says.
    if (!topics.has(letter.topic)) return `${group} does not consume this topic`
    if (isUnverified(letter) && unverified !== 'send')
      return 'the dead letter contains neither a copy nor the id of its topic'
    const original = await this.#originals.find(letter)
    const isTransactional = original && (original.attributes & BatchAttribute.TRANSACTIONAL) !== 0
    const state = isTransactional ? await commitStateOf(this.#client, letter) : 'committed'
    // A skipped letter would be behind the bookmark when its transaction commits.
    if (state === 'held') throw new InputError(`cannot send ${placeOf(letter)}, because ${UNCOMMITTED.held}`)
    if (state === 'aborted') return UNCOMMITTED.aborted
    const record = original ?? letter.copy
    if (!record) return missingRecordText(letter, this.#client.view.topicIdOf(letter.topic))
    if (dry) return undefined
    const own = record.headers.filter(({ key }) => String(key) !== GROUP_HEADER)
    const outgoing = {
      key: record.key,
      value: record.value,
      headers: [...own, { key: GROUP_HEADER, value: group }],
      timestamp: this.#client.clock.wall(),
      ...(this.#client.view.findPartition(letter.topic, letter.partition) &&
        !to && { partition: letter.partition }),
    }
    if (recordBytes(outgoing, 0, 0) > LARGE_BYTES) return await this.#sendLarge(to ?? letter.topic, outgoing)
    await this.#producer.send(to ?? letter.topic, outgoing)
    return undefined
  }

  /** A large record may fit only if it is compressed. It goes alone, so that a refusal concerns no other. */
  async #sendLarge(topic: string, record: OutgoingRecord): Promise<string | undefined> {
    const producer = new Producer(this.#client, { compression: 'gzip' })
    try {
      await producer.send(topic, record)
      await producer.flush()
      return undefined
    } catch (error) {
      if (!(error instanceof KafkaError && error.error === 'MESSAGE_TOO_LARGE')) throw error
      return `it is larger than max.message.bytes of ${topic}`
    }
  }

  /** Throws if the topic is missing, or if other groups would get the records a second time. */
  async #check(target: string): Promise<void> {
    if (this.#checkedTargets.has(target)) return
    this.#checkedTargets.add(target)
    const { group, force, dry, to } = this.#task
    await requirePartitions(this.#client, [target])
    if (force || to) return
    const others: string[] = []
    for (const other of await listGroups(this.#client)) {
      const offsets = other.group === group ? [] : await offsetsOfGroup(this.#client, other)
      if (offsets.some(({ topic }) => topic === target)) others.push(other.group)
    }
    if (others.length === 0) return
    const remedy = `add --force, or use --to with a topic that only ${group} consumes`
    const text =
      `other groups consume ${target}, and would receive the records again ` +
      `(${namesText(others)}): ${remedy}`
    if (!dry) throw new InputError(text)
    this.#terminal.note(text)
  }
}
