/**
 * The routes that write records: send, import, and send dead letters back.
 *
 * What a user has not edited is copied from the log, and never from the page. So it keeps its bytes, also if
 * the page has shown it cut or decoded.
 */
import * as v from 'valibot'
import { Producer } from '../../../client/producer.ts'
import { commitStateOf, UNCOMMITTED } from '../../../client/records/commit-state.ts'
import {
  type DeadLetter,
  isRecordOf,
  isUnverified,
  missingRecordText,
  parseDeadLetter,
} from '../../../client/records/dead-letter.ts'
import { copyTask, importTask } from '../../../client/records/tasks.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import type { RecordPart } from '../../../schemas/wire-format.ts'
import { AclOperation } from '../../../security/acl.ts'
import { apiError, apiFailureOf } from '../../api/failure.ts'
import { nonNegativeInteger, partitionNumber } from '../../api/input.ts'
import { accessDeniedOf, onTopic } from '../../api/rights.ts'
import { SchemaRegistry } from '../../registry/contract.ts'
import { httpStatusOfError } from '../../router.ts'
import { type ConsoleCall, route } from '../route.ts'
import { LetterLedger } from './letter-ledger.ts'
import { RECORD_ADDRESS, type RecordAddress, requireRecord, topicInput } from './record-address.ts'
import { TopicScanner } from './topic-scanner.ts'

/** A record of 1 MiB fits, even if JSON escapes most of its bytes. */
const BODY_BYTES_MAX = 8 << 20
/** The default of Java's producer. A topic's max.message.bytes limits whole batches, and may be small. */
const BATCH_BYTES = 16 << 10

const plain = [
  v.strictObject({ as: v.literal('text'), text: v.string() }),
  v.strictObject({ as: v.literal('hex'), text: v.string() }),
] as const
const bytes = v.variant('as', plain)
/** Without a subject, `schema` means the schema of the original. */
const contents = v.optional(
  v.nullable(
    v.variant('as', [
      ...plain,
      v.strictObject({
        as: v.literal('schema'),
        text: v.string(),
        subject: v.optional(v.string()),
        message: v.optional(v.string()),
      }),
    ]),
  ),
)
/** A part that is left out is that of the original, if there is one. */
const draft = v.strictObject({
  topic: topicInput,
  partition: v.optional(partitionNumber),
  key: contents,
  value: contents,
  headers: v.optional(
    v.pipe(v.array(v.strictObject({ key: bytes, value: v.nullable(bytes) })), v.maxLength(1_000)),
  ),
  original: v.optional(v.strictObject(RECORD_ADDRESS)),
})
type Draft = v.InferOutput<typeof draft>

const mayWrite = ({ topic }: { topic: string }) => [onTopic(topic, AclOperation.WRITE)]

export const sendingRoutes = {
  'POST /records': route({
    summary: 'Sends a record, which may be an edited copy of another one.',
    input: draft,
    right: input => [
      ...mayWrite(input),
      ...(input.original ? [onTopic(input.original.topic, AclOperation.READ)] : []),
    ],
    bodyBytesMax: BODY_BYTES_MAX,
    async serve(input, call) {
      const { topic } = input
      const original = input.original && (await readOriginal(input.original, input, call))
      const headers = input.headers?.map(({ key, value }) => ({
        key: bytesOf(key),
        value: value && bytesOf(value),
      }))
      // Clients hash keys in different ways, so only the original knows the partition of its key.
      const keepsKey = input.key === undefined && input.original?.topic === topic
      const record = {
        key: await contentsOf(input, 'key', original, call),
        value: await contentsOf(input, 'value', original, call),
        headers: headers ?? original?.headers ?? [],
        timestamp: call.host.clock.wall(),
        partition: input.partition ?? (keepsKey ? input.original?.partition : undefined),
      }
      await TopicScanner.open(call, topic)
      let place!: RecordAddress
      const producer = new Producer(await call.client(), {
        delivered: ({ partition, baseOffset }) => (place = { topic, partition, offset: baseOffset }),
      })
      await producer.send(topic, record)
      await producer.flush()
      return place
    },
  }),

  'POST /records/import': route({
    summary: 'Imports records from JSON Lines. If any line is invalid, nothing is sent.',
    input: v.strictObject({
      topic: topicInput,
      lines: v.string(),
      firstLine: v.optional(nonNegativeInteger, 1),
      keepsPartitions: v.optional(v.boolean(), true),
      keepsTimestamps: v.optional(v.boolean(), true),
    }),
    right: mayWrite,
    bodyBytesMax: BODY_BYTES_MAX,
    async serve({ topic, lines, firstLine, keepsPartitions, keepsTimestamps }, call) {
      const reader = await TopicScanner.open(call, topic)
      const records = await reader.inTurn(() => reader.run(importTask, { lines, firstLine }))
      if (keepsPartitions) for (const { partition = 0 } of records) reader.partitions(partition)
      const producer = new Producer(await call.client(), { batchBytes: BATCH_BYTES })
      const now = call.host.clock.wall()
      try {
        for (const { partition, timestamp = now, ...record } of records)
          await producer.send(topic, {
            ...record,
            timestamp: keepsTimestamps ? timestamp : now,
            partition: keepsPartitions ? partition : undefined,
          })
        await producer.flush()
      } catch (error) {
        // Other batches may be stored, or still on their way. A second attempt would repeat them.
        const { status, error: name, message } = apiFailureOf(error, call.host)
        throw apiError(
          status,
          name,
          `${message}; some records from line ${firstLine} onwards may have been imported`,
        )
      }
      return { count: records.length }
    },
  }),

  'POST /records/send-back': route({
    summary: 'Sends dead letters back to the topics in their headers, and reports those it could not send.',
    input: v.strictObject({
      topic: topicInput,
      letters: v.pipe(
        v.array(v.strictObject({ partition: partitionNumber, offset: nonNegativeInteger })),
        v.maxLength(500),
      ),
    }),
    right: ({ topic }) => [onTopic(topic, AclOperation.READ)],
    async serve({ topic, letters }, call) {
      const reader = await TopicScanner.open(call, topic)
      await using ledger = new LetterLedger(call, topic)
      const sender = new LetterSender(call, ledger)
      const unsent: { partition: number; offset: number; reason: string }[] = []
      let sent = 0
      for (const [partition, some] of Map.groupBy(letters, letter => letter.partition)) {
        const reasons = new Map(
          some.map(({ offset }) => [offset, 'the dead letter is no longer in its topic']),
        )
        try {
          for await (const record of reader.records(copyTask, { partition, offsets: [...reasons.keys()] })) {
            const reason = await sender.send(partition, record)
            if (reason) reasons.set(record.offset, reason)
            else sent += Number(reasons.delete(record.offset))
          }
        } catch (error) {
          // The caller must learn which letters were sent before.
          const { message } = apiFailureOf(error, call.host)
          for (const offset of reasons.keys()) reasons.set(offset, message)
        }
        for (const [offset, reason] of reasons) unsent.push({ partition, offset, reason })
      }
      return { sent, unsent }
    },
  }),
}

function bytesOf({ as, text }: v.InferOutput<typeof bytes>): Buffer {
  if (as === 'text') return Buffer.from(text)
  const digits = text.replace(/\s+/g, '')
  const decoded = Buffer.from(digits, 'hex')
  if (2 * decoded.length === digits.length) return decoded
  throw apiError(400, 'INVALID_REQUEST', 'hex input requires two digits (0 to f) per byte')
}

async function readOriginal(
  place: RecordAddress,
  { key, value }: Draft,
  call: ConsoleCall,
): Promise<BatchRecord> {
  const editOf = (part: Draft[RecordPart]) =>
    part?.as === 'schema' && part.subject === undefined ? part.text : undefined
  const job = {
    partition: place.partition,
    offsets: [place.offset],
    edits: { key: editOf(key), value: editOf(value) },
  }
  return requireRecord(place, (await TopicScanner.open(call, place.topic)).records(copyTask, job))
}

async function contentsOf(
  input: Draft,
  part: RecordPart,
  original: BatchRecord | undefined,
  call: ConsoleCall,
) {
  const given = input[part]
  if (given === undefined) return original?.[part] ?? null
  if (given?.as !== 'schema') return given && bytesOf(given)
  if (original && given.subject === undefined) return original[part]
  const schemas = await call.host.use(SchemaRegistry, call)
  return schemas.fromJson(given.subject ?? `${input.topic}-${part}`, given.text, given.message)
}

/** Sends one letter after another, so that a refusal concerns only its own letter. */
class LetterSender {
  readonly #call: ConsoleCall
  readonly #ledger: LetterLedger
  readonly #topics = new Map<string, Promise<TopicScanner>>()
  #producer: Producer | undefined

  constructor(call: ConsoleCall, ledger: LetterLedger) {
    this.#call = call
    this.#ledger = ledger
  }

  /** Returns the reason if the letter was not sent. */
  async send(partition: number, record: BatchRecord): Promise<string | undefined> {
    const letter = parseDeadLetter(record)
    if (!letter) return 'no header specifies a topic'
    const { topic } = letter
    if (!v.is(topicInput, topic)) return 'its header does not contain a valid topic name'
    // A producer that may write nowhere fails before it names a topic, and blames the cluster.
    const lack = accessDeniedOf(onTopic(topic, AclOperation.WRITE), this.#call)
    if (lack) return lack.message
    if (isUnverified(letter))
      return 'the dead letter contains neither a copy nor the id of its topic. If the topic was not created again since, use loggerhead group redrive --unverified send'
    try {
      const place = { group: letter.group, partition, offset: record.offset }
      return await this.#ledger.once(place, () => this.#write(letter))
    } catch (error) {
      // An outage would make each of the other letters wait as long.
      if (!(error instanceof KafkaError) || httpStatusOfError(error) === 503) throw error
      // The first error of a producer is final.
      this.#producer = undefined
      return apiFailureOf(error, this.#call.host).message
    }
  }

  async #write(letter: DeadLetter): Promise<string | undefined> {
    const { topic } = letter
    const reader = await this.#topics.getOrInsertComputed(topic, () => TopicScanner.open(this.#call, topic))
    const partition = (letter.partition ?? Infinity) < reader.partitionCount ? letter.partition : undefined
    const original = await this.#originalOf({ ...letter, partition }, reader)
    const place = original && { topic, partition: partition!, offset: original.offset }
    const state = place ? await commitStateOf(await this.#call.client(), place) : 'committed'
    if (state !== 'committed') return UNCOMMITTED[state]
    const failed = original ?? letter.copy
    if (!failed) return missingRecordText(letter, reader.topicId)
    this.#producer ??= new Producer(await this.#call.client())
    const { key, value, headers } = failed
    await this.#producer.send(topic, {
      key,
      value,
      headers,
      timestamp: this.#call.host.clock.wall(),
      partition,
    })
    await this.#producer.flush()
    return undefined
  }

  /** Returns the record of a share group's letter, whose copy may be missing or lack the headers. */
  async #originalOf(letter: DeadLetter, reader: TopicScanner): Promise<BatchRecord | undefined> {
    const { writer, topic, partition, offset, copy } = letter
    if (writer !== 'Kafka' || partition === undefined || offset === undefined) return undefined
    const { host, principal } = this.#call
    if (copy && !host.auth.allows(principal, onTopic(topic, AclOperation.READ))) return undefined
    for await (const record of reader.records(copyTask, { partition, offsets: [offset] }))
      if (isRecordOf(letter, record, reader.topicId)) return record
    return undefined
  }
}
