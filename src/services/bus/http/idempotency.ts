/**
 * Stores the records of a request with an `Idempotency-Key` once, however often and wherever it is sent. The
 * leader of the partition decides, with a table of recent keys:
 *
 *     the key is in the table ─► the first outcome, or 422 if the records differ
 *     otherwise ─► scan the end of the log, if the table may lack some of it ─► append
 *
 * The first record has the header `loggerhead.idempotency`: a hash of user and key, the number of records,
 * and the partition count if that has chosen the partition. So the log is the truth, and the table only its
 * cache. `added-partitions` uses the counts.
 *
 * Invariants:
 * - Records are stored only in the term in which the broker has decided. A delayed append could otherwise
 *   follow a retry that another leader has stored.
 * - A new term, or an append with an unknown outcome, demands a new scan.
 * - A key is never forgotten early. A full table refuses new ones.
 * - The digest of records comes from the records. So a Kafka client that forges the header cannot make other
 *   records count as stored.
 */
import { LRUCache } from 'lru-cache'
import type { Timer } from '../../../base/clock.ts'
import type { OutgoingRecord } from '../../../client/producer.ts'
import { CallError, wasNotApplied } from '../../../protocol/call-error.ts'
import { DECOMPRESSION_LIMITS } from '../../../protocol/compression.ts'
import { Decompressor } from '../../../protocol/decompressor.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import {
  type BatchRecord,
  buildBatch,
  currentRecord,
  type OpenBatch,
  readRecords,
} from '../../../protocol/record.ts'
import { maxTimestampOf, NO_PRODUCER_ID, producerIdOf } from '../../../protocol/record-batch.ts'
import { STEP_HEADERS } from '../../../protocol/record-cursor.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { hash } from '../../../security/hashes.ts'
import { apiError, apiFailureOf } from '../../api/failure.ts'
import type { TopicImage } from '../../service.ts'
import { type Bus, type BusHost, reportLimit } from '../core/context.ts'
import { leaderMethod } from '../core/remote.ts'
import { SharedProducer } from '../core/shared-producer.ts'

/** The largest number of records in one request. */
export const RECORDS_MAX = 1_000

const KEYS_SETTING = 'loggerhead.events.idempotency.keys.max'
const HEADER = Buffer.from('loggerhead.idempotency')
/** The two minutes that clients are promised, and room for brokers whose clocks differ. */
export const WINDOW_MS = 150_000
const GENERATION_MS = 30_000
const SCANS_MAX = 10_000
/** A published event has fewer headers. So a record that is cut to this number equals no event. */
const SCANNED_HEADERS_MAX = 128
const SCAN_STEP_RECORDS = 256
/** The errors with status 503 after which nothing is stored, and which another attempt would only repeat. */
const REFUSALS = ['THROTTLING_QUOTA_EXCEEDED', 'NOT_ENOUGH_REPLICAS', 'PARTITIONS_ADDED']

interface Append {
  readonly principal: Principal
  readonly topic: string
  readonly partition: number
  /** A batch of records from `markRecords`. */
  readonly payload: Buffer
  /** The partition count that has chosen the partition, unless the client has named one. */
  readonly partitionCount?: number | undefined
  /** Whether an earlier attempt has stored events with this count, which may be outdated now. */
  readonly isRetry?: boolean
}

export interface CountQuestion {
  readonly topic: string
  /** The count that the caller knows. */
  readonly partitionCount: number
  /** From `requestIdOf`. Without it, the question is about all recent keys. */
  readonly id?: string | undefined
}

interface Entry {
  readonly digest: string
  readonly partitionCount: number | undefined
  /** The offset of the first record. A promise until its commit. */
  offset: number | Promise<number>
}

interface Mark {
  readonly id: string
  /** The number of records. */
  readonly count: number
  readonly partitionCount: number | undefined
}

interface Scan {
  readonly term: number
  readonly done: Promise<void>
}

export function requestIdOf(user: string, key: string): string {
  return digestOf(`${key}\n${user}`)
}

/** Returns the records of one partition with the headers by which a leader recognizes them. */
export function markRecords(records: readonly OutgoingRecord[], user: string, key: string): OutgoingRecord[] {
  const [first, ...others] = records as [OutgoingRecord]
  const mark = { key: HEADER, value: `${requestIdOf(user, key)} ${records.length}` }
  return [{ ...first, headers: [...first.headers, { key: 'idempotency-key', value: key }, mark] }, ...others]
}

export const appendAtLeader = leaderMethod(
  'appendOnce',
  { idempotency: 'idempotent' },
  (append: Append, bus) => bus.part(IdempotencyTable).append(append),
)

/** Asks the partition's leader, and the next one if that fails. Resolves with the first offset. */
export function appendOnce(bus: Bus, append: Append): Promise<number> {
  const { topic, partition: index } = append
  const isTransient = isTransientFor(bus.host, topic)
  return appendAtLeader.call(bus, { topic, index }, append, { isTransient }).catch(error => {
    // The leader's last reason, such as a full disk, tells the client more than a timeout.
    throw error instanceof CallError && error.cause && !wasNotApplied(error.cause) ? error.cause : error
  })
}

/** Returns the test of whether a call to a leader of a topic is worth another attempt. */
export function isTransientFor(host: BusHost, topic: string): (error: unknown) => boolean {
  return error => {
    const { status, error: name } = apiFailureOf(error, host)
    // A broker that has just lost its replica does not know the partition.
    if (status === 404) return host.unchecked.findTopic(topic) !== undefined
    return status === 503 && !REFUSALS.includes(name)
  }
}

export class IdempotencyTable {
  readonly #decompressor: Decompressor
  readonly #host: BusHost
  readonly #producer: SharedProducer
  /** The keys by their age, newest first. They expire a whole generation at a time. */
  #generations: Map<string, Entry>[] = []
  #timer: Timer | undefined
  /** The latest scan of each partition, unless an append has had an unknown outcome since its start. */
  readonly #scans = new LRUCache<string, Scan>({
    max: SCANS_MAX,
  })
  /** For each partition, when each partition count was last seen in a key. */
  readonly #counts = new Map<string, Map<number, number>>()
  #repeats = 0

  constructor(bus: Bus) {
    this.#host = bus.host
    const outputBytesMax = this.#host.settings.value('loggerhead.decompressed.batch.max.bytes')
    this.#decompressor = new Decompressor(this.#host.clock, { ...DECOMPRESSION_LIMITS, outputBytesMax })
    this.#producer = bus.part(SharedProducer)
    const { metrics } = bus.host
    metrics.gauge(
      'loggerhead_events_idempotency_keys',
      'Idempotency keys that this broker tracks.',
      () => this.#size,
    )
    const help = 'Appends skipped because their Idempotency-Key had been seen before.'
    metrics.counter('loggerhead_events_idempotent_repeats_total', help, () => this.#repeats)
  }

  async append({
    principal,
    topic: name,
    partition,
    payload,
    partitionCount,
    isRetry,
  }: Append): Promise<number> {
    const topic = await this.#producer.requireTopic(principal, name)
    const records = readRecords(payload)
    const place = `${topic.topicId} ${partition}`
    const key = digestOf(`${place} ${markOf(records[0]!)!.id}`)
    const digest = digestOfRecords(records)
    let awaited: Scan | undefined
    for (;;) {
      if (!isRetry && (partitionCount ?? Infinity) < this.#countOf(name))
        throw apiError(503, 'PARTITIONS_ADDED', `partitions were just added to ${name}: try again`)
      const known = this.#find(key)
      if (known) return this.#repeat(known, digest)
      this.#requireRoom()
      const scan = this.#scanOf(topic, partition, place)
      if (scan === awaited) break
      await scan.done
      awaited = scan
    }
    const marked = withPartitionCount(records, partitionCount)
    const entry: Entry = {
      digest,
      partitionCount,
      offset: this.#producer.appendAsLeader(principal, topic, partition, marked, awaited.term),
    }
    const generation = this.#add(place, key, entry)
    try {
      entry.offset = await entry.offset
      return entry.offset
    } catch (error) {
      generation.delete(key)
      if (!isRefusal(error, this.#host)) this.#scans.delete(place)
      throw error
    }
  }

  /** Returns the partition counts with which recent requests, or a certain one, have come to a partition. */
  async findCounts({ topic: name, partitionCount, id }: CountQuestion, partition: number): Promise<number[]> {
    const topic = this.#host.unchecked.findTopic(name)
    if (!topic || topic.partitions.length < partitionCount)
      throw new KafkaError('NOT_LEADER_OR_FOLLOWER', `the leader does not know all partitions of ${name} yet`)
    const place = `${topic.topicId} ${partition}`
    await this.#scanOf(topic, partition, place).done
    if (id === undefined) return [...(this.#counts.get(place)?.keys() ?? [])]
    const known = this.#find(digestOf(`${place} ${id}`))
    // An append that is under way may still fail.
    await known?.offset
    return known?.partitionCount === undefined ? [] : [known.partitionCount]
  }

  reset(): void {
    this.close()
    this.#generations = []
    this.#scans.clear()
    this.#counts.clear()
  }

  close(): void {
    this.#timer?.cancel()
  }

  get #size(): number {
    return this.#generations.reduce((sum, { size }) => sum + size, 0)
  }

  #countOf(topic: string): number {
    return this.#host.unchecked.findTopic(topic)?.partitions.length ?? 0
  }

  #find(key: string): Entry | undefined {
    return this.#generations.find(generation => generation.has(key))?.get(key)
  }

  #repeat(known: Entry, digest: string): number | Promise<number> {
    if (known.digest !== digest)
      throw apiError(
        422,
        'IDEMPOTENCY_KEY_REUSED',
        'Idempotency-Key: this key was already used for different events',
      )
    this.#repeats++
    return known.offset
  }

  #requireRoom(): void {
    if (this.#size < this.#host.settings.value(KEYS_SETTING)) return
    const problem = 'the leader is tracking too many idempotency keys'
    const reason = reportLimit(this.#host, KEYS_SETTING, problem, 'try again later')
    throw new KafkaError('THROTTLING_QUOTA_EXCEEDED', reason)
  }

  #add(place: string, key: string, entry: Entry): Map<string, Entry> {
    if (entry.partitionCount !== undefined)
      this.#counts
        .getOrInsertComputed(place, () => new Map())
        .set(entry.partitionCount, this.#host.clock.mono())
    if (this.#generations.length === 0) this.#beginGeneration()
    return this.#generations[0]!.set(key, entry)
  }

  #beginGeneration(): void {
    this.#generations.unshift(new Map())
    const age = () => {
      this.#generations.splice(WINDOW_MS / GENERATION_MS)
      this.#forgetCounts()
      if (this.#size > 0) this.#beginGeneration()
      else this.#generations = []
    }
    this.#timer = this.#host.clock.after(GENERATION_MS, age, 'idempotency-keys')
  }

  #forgetCounts(): void {
    const keptFromMs = this.#host.clock.mono() - WINDOW_MS + GENERATION_MS
    for (const [place, counts] of this.#counts) {
      for (const [count, seenMs] of counts) if (seenMs <= keptFromMs) counts.delete(count)
      if (counts.size === 0) this.#counts.delete(place)
    }
  }

  /** Returns a scan after which the table has all keys of a partition. Throws unless this broker leads it. */
  #scanOf({ name }: TopicImage, partition: number, place: string): Scan {
    const log = this.#host.unchecked.leaderLog(name, partition)
    const latest = this.#scans.get(place)
    if (latest?.term === log.term) return latest
    const sinceMs = this.#host.clock.wall() - WINDOW_MS
    const scan = { term: log.term, done: this.#scan(log.batchesSince(sinceMs), sinceMs, place) }
    scan.done.catch(() => this.#scans.peek(place) === scan && this.#scans.delete(place))
    this.#scans.set(place, scan)
    return scan
  }

  async #scan(batches: AsyncIterable<Buffer>, sinceMs: number, place: string): Promise<void> {
    for await (const bytes of batches) {
      await this.#host.backgroundWork.pause()
      // Most batches have a producer id, and those of `appendAsLeader` have none.
      if (producerIdOf(bytes, 0) !== NO_PRODUCER_ID || maxTimestampOf(bytes, 0) < sinceMs) continue
      await this.#decompressor.open(bytes, 0, batch => this.#scanBatch(batch, place))
    }
  }

  #scanBatch(batch: OpenBatch, place: string): Promise<unknown> {
    let records: BatchRecord[] = []
    let mark: Mark | undefined
    const visit = () => {
      // The bus has not written a batch with so many headers.
      if (batch.cursor.headerCount > STEP_HEADERS) return false
      if (!mark && !batch.cursor.findHeader(HEADER)) return true
      const record = currentRecord(batch, SCANNED_HEADERS_MAX)
      const next = markOf(record)
      if (next) [mark, records] = [next, []]
      if (!mark || records.push(record) < mark.count) return true
      this.#restore(place, mark, records)
      mark = undefined
      return true
    }
    return this.#decompressor.walk(batch, visit, SCAN_STEP_RECORDS)
  }

  #restore(place: string, { id, partitionCount }: Mark, records: readonly BatchRecord[]): void {
    const key = digestOf(`${place} ${id}`)
    if (this.#find(key)) return
    this.#requireRoom()
    this.#add(place, key, { digest: digestOfRecords(records), partitionCount, offset: records[0]!.offset })
  }
}

/** Returns whether an error proves that nothing was stored. */
function isRefusal(error: unknown, host: BusHost): boolean {
  const { status, error: name } = apiFailureOf(error, host)
  return status < 500 || REFUSALS.includes(name)
}

function markOf({ headers }: BatchRecord): Mark | undefined {
  const [id, ...numbers] = String(headers.findLast(({ key }) => key.equals(HEADER))?.value).split(' ', 3)
  const [count = 0, partitions = 0] = numbers.map(Number)
  const partitionCount = Number.isSafeInteger(partitions) && partitions >= 1 ? partitions : undefined
  return count >= 1 && count <= RECORDS_MAX ? { id: id!, count, partitionCount } : undefined
}

/** The leader adds the count, because one of an earlier version would take it for a part of the events. */
function withPartitionCount(
  records: readonly BatchRecord[],
  partitionCount: number | undefined,
): BatchRecord[] {
  const [first, ...others] = records as [BatchRecord]
  const { id, count } = markOf(first)!
  const value = Buffer.from(`${id} ${count} ${partitionCount ?? ''}`.trimEnd())
  const headers = first.headers.map(header => (header.key.equals(HEADER) ? { ...header, value } : header))
  return [{ ...first, headers }, ...others]
}

/** A retry has other timestamps, and its client may order the headers otherwise. */
function digestOfRecords(records: readonly BatchRecord[]): string {
  const contents = withPartitionCount(records, undefined).map(({ key, value, headers }) => ({
    key,
    value,
    headers: headers.toSorted((a, b) => a.key.compare(b.key)),
  }))
  return digestOf(buildBatch(contents))
}

function digestOf(content: string | Buffer): string {
  return hash('sha256', Buffer.from(content)).toString('base64url', 0, 15)
}
