/**
 * Waits for records and for groups. A wait only reads what every program can read, again and again. So it
 * works in the same way for a broker in another thread or process, and it uses no timer that a test can fake.
 *
 * A wait that times out says what the broker had instead.
 */

import { rejectArgument, requireInteger, requireOptions } from '../base/arguments.ts'
import { backoffMs } from '../base/backoff.ts'
import { type Clock, pause } from '../base/clock.ts'
import type { GroupView } from './groups.ts'
import type { AnyRecord, ReadEncoding, ReadOptions, TopicRecord } from './records.ts'
import type { TopicView } from './topics.ts'
import { countText, describeMissing, describeRecords, namePartitions } from './wait-texts.ts'

/** Options for all `waitFor` methods. */
export interface WaitOptions {
  /**
   * How long to wait before throwing a `TimeoutError`, in milliseconds. The default is 4,000, because Vitest
   * and Jest time out a test after five seconds.
   */
  timeoutMs?: number
}

/** Options for `waitForGroup`. */
export interface GroupWaitOptions extends WaitOptions {
  /** The exact number of members to wait for. By default, one or more. */
  members?: number
}

/** Options for `waitForRecords` and `waitForRecord`: those of `records`, plus a timeout. */
export interface RecordWaitOptions extends ReadOptions, WaitOptions {}

/** Helpers that wait for clients. On timeout, each throws a `TimeoutError` that explains what is missing. */
export interface Waits {
  /**
   * Waits until a topic contains at least `count` records, and returns all of its records. The topic does not
   * have to exist yet.
   *
   * @example
   * ```ts
   * const [invoice] = await broker.waitForRecords<{ total: number }>('invoices', 1, { as: 'json' })
   * ```
   */
  waitForRecords(
    topic: string,
    count: number,
    options?: RecordWaitOptions & { as?: 'text' },
  ): Promise<TopicRecord[]>
  waitForRecords(
    topic: string,
    count: number,
    options: RecordWaitOptions & { as: 'buffer' },
  ): Promise<TopicRecord<Buffer | null, Buffer>[]>
  waitForRecords<Value = unknown>(
    topic: string,
    count: number,
    options: RecordWaitOptions & { as: 'json' },
  ): Promise<TopicRecord<Value>[]>
  waitForRecords<Value = unknown, Key = string>(
    topic: string,
    count: number,
    options: RecordWaitOptions & { as: 'schema' },
  ): Promise<TopicRecord<Value, string, Key>[]>

  /**
   * Waits until a topic contains a record for which `matches` returns true, and returns that record. Records
   * written before the call also count.
   *
   * @example
   * ```ts
   * const invoice = await broker.waitForRecord('invoices', ({ key }) => key === 'o-1')
   * ```
   */
  waitForRecord(
    topic: string,
    matches: (record: TopicRecord) => unknown,
    options?: RecordWaitOptions & { as?: 'text' },
  ): Promise<TopicRecord>
  waitForRecord(
    topic: string,
    matches: (record: TopicRecord<Buffer | null, Buffer>) => unknown,
    options: RecordWaitOptions & { as: 'buffer' },
  ): Promise<TopicRecord<Buffer | null, Buffer>>
  waitForRecord<Value = unknown>(
    topic: string,
    matches: (record: TopicRecord<Value>) => unknown,
    options: RecordWaitOptions & { as: 'json' },
  ): Promise<TopicRecord<Value>>
  waitForRecord<Value = unknown, Key = string>(
    topic: string,
    matches: (record: TopicRecord<Value, string, Key>) => unknown,
    options: RecordWaitOptions & { as: 'schema' },
  ): Promise<TopicRecord<Value, string, Key>>

  /**
   * Waits until a group is stable and every member has its starting position. The group is then guaranteed to
   * receive every record written afterwards, even if it starts from the latest offset.
   *
   * @example
   * ```ts
   * await broker.waitForGroup('billing', { members: 2 })
   * await broker.produce('orders', { value: 'tea' })
   * ```
   */
  waitForGroup(id: string, options?: GroupWaitOptions): Promise<GroupView>

  /**
   * Waits until a group has committed all records in the topics that it reads. In a share group, every record
   * must be finished: either accepted, or archived after its dead letter was written.
   *
   * @example
   * ```ts
   * await broker.produce('orders', { value: 'tea' })
   * await broker.waitForNoLag('billing')
   * ```
   */
  waitForNoLag(id: string, options?: WaitOptions): Promise<GroupView>
}

/** The methods of a broker that a wait uses. */
export interface WaitTarget {
  topics(): TopicView[]
  topic(name: string): TopicView | undefined
  records(topic: string, options: ReadOptions): Promise<AnyRecord[]>
  groups(): Promise<GroupView[]>
  group(id: string): Promise<GroupView | undefined>
}

/** The result of one look: what was waited for, or a function that says what is missing. */
type Look<T> = { readonly found: T } | { readonly missing: () => string | Promise<string> }

const TIMEOUT_MS = 4_000
const POLL_BACKOFF = { minMs: 1, maxMs: 16 }
/** The time that a consumer gets to find its place if its fetches cannot be told from those of another. */
const SETTLE_MS = 300
/** A timeout reads a topic of up to this size again, to say how many records the wait has left out. */
const DESCRIBED_OFFSETS_MAX = 1_000
const READ_OPTIONS = ['as', 'partition', 'from', 'isolation', 'timeoutMs'] as const

class TimeoutError extends Error {
  override name = 'TimeoutError'
}

/** Returns the waits for a broker or a cluster. */
export function waitsOf(broker: WaitTarget, clock: Clock): Waits {
  return {
    async waitForRecords(
      topic: string,
      count: number,
      options: RecordWaitOptions & { as?: ReadEncoding } = {},
    ) {
      requireInteger('count', count, 1)
      requireOptions(options, READ_OPTIONS, 'waitForRecords')
      const reader = new TopicReader(broker, topic, options)
      return until(clock, `${countText(count, 'record')} in ${topic}`, options, async () => {
        await reader.readNew()
        return reader.count >= count ? { found: reader.records } : { missing: () => reader.describe() }
      })
    },

    async waitForRecord(
      topic: string,
      matches: Matcher,
      options: RecordWaitOptions & { as?: ReadEncoding } = {},
    ) {
      if (typeof matches !== 'function') rejectArgument('matches', matches, 'a function that takes a record')
      requireOptions(options, READ_OPTIONS, 'waitForRecord')
      const reader = new TopicReader(broker, topic, options)
      return until(clock, `a matching record in ${topic}`, options, async () => {
        for (const record of await reader.readNew()) if (await matches(record)) return { found: record }
        return { missing: () => reader.describe() }
      })
    },

    async waitForGroup(id: string, options: GroupWaitOptions = {}) {
      requireOptions(options, ['members', 'timeoutMs'], 'waitForGroup')
      if (options.members !== undefined) requireInteger('members', options.members, 1)
      const look = () => lookAtGroup(broker, id, group => whyNotReady(group, options.members))
      const group = await until(clock, `the group ${id} to be ready`, options, look)
      if (sharesClientId(group, await broker.groups())) await pause(clock, SETTLE_MS, 'embedded-wait')
      return group
    },

    async waitForNoLag(id: string, options: WaitOptions = {}) {
      requireOptions(options, ['timeoutMs'], 'waitForNoLag')
      const look = () => lookAtGroup(broker, id, whyLagging)
      return until(clock, `the group ${id} to have no lag`, options, look)
    },
  } as Waits
}

type Matcher = (record: AnyRecord) => unknown

/**
 * Looks until it finds. The last look begins after the deadline, in case the thread was blocked until then.
 */
async function until<T>(
  clock: Clock,
  wanted: string,
  { timeoutMs = TIMEOUT_MS }: WaitOptions,
  look: () => Promise<Look<T>>,
): Promise<T> {
  if (typeof timeoutMs !== 'number' || !(timeoutMs >= 0))
    rejectArgument('timeoutMs', timeoutMs, 'a non-negative number')
  const deadline = clock.mono() + timeoutMs
  for (let retries = 0; ; retries++) {
    const isLast = clock.mono() >= deadline
    const result = await look()
    if ('found' in result) return result.found
    if (isLast) throw new TimeoutError(`waited ${timeoutMs} ms for ${wanted}, but ${await result.missing()}`)
    await pause(clock, backoffMs(retries, POLL_BACKOFF), 'embedded-wait')
  }
}

/** Reads each record of a topic once, and only the partitions that have grown. */
class TopicReader {
  count = 0
  readonly #broker: WaitTarget
  readonly #name: string
  readonly #options: ReadOptions
  #topicId: string | undefined
  /** For each partition, its records and the end that it had when they were read. */
  #partitions: { records: AnyRecord[]; endOffset: number }[] = []

  constructor(broker: WaitTarget, name: string, { timeoutMs: _, ...options }: RecordWaitOptions) {
    this.#broker = broker
    this.#name = name
    this.#options = options
  }

  /** The records so far, sorted by partition and offset. */
  get records(): AnyRecord[] {
    return this.#partitions.flatMap(({ records }) => records)
  }

  async readNew(): Promise<AnyRecord[]> {
    const topic = this.#broker.topic(this.#name)
    if (topic?.id !== this.#topicId) {
      this.#topicId = topic?.id
      this.#partitions = []
      this.count = 0
    }
    const lists = await Promise.all(
      (topic?.partitions ?? []).map(async ({ partition, startOffset, endOffset }) => {
        const known = this.#partitions[partition] ?? { records: [], endOffset: 0 }
        if ((known.records[0]?.offset ?? startOffset) < startOffset) {
          const kept = known.records.filter(({ offset }) => offset >= startOffset)
          this.count -= known.records.length - kept.length
          known.records = kept
        }
        if (known.endOffset === endOffset || (this.#options.partition ?? partition) !== partition) return []
        const from = Math.max(this.#options.from ?? 0, (known.records.at(-1)?.offset ?? -1) + 1)
        const records = await this.#broker.records(this.#name, { ...this.#options, partition, from })
        for (const record of records) known.records.push(record)
        this.#partitions[partition] = { records: known.records, endOffset }
        this.count += records.length
        return records
      }),
    )
    return lists.flat()
  }

  async describe(): Promise<string> {
    const others = this.#broker.topics().map(({ name }) => name)
    if (this.#topicId === undefined) return describeMissing('topic', this.#name, others)
    const partitions = this.#broker.topic(this.#name)?.partitions ?? []
    const offsets = partitions.reduce((sum, { startOffset, endOffset }) => sum + endOffset - startOffset, 0)
    if (offsets > DESCRIBED_OFFSETS_MAX) return describeRecords(this.records, 0)
    const everything = await this.#broker.records(this.#name, { isolation: 'read_uncommitted' })
    return describeRecords(this.records, everything.length - this.count)
  }
}

async function lookAtGroup(
  broker: WaitTarget,
  id: string,
  findProblem: (group: GroupView) => string | undefined,
): Promise<Look<GroupView>> {
  const group = await broker.group(id)
  const otherIds = async () => (await broker.groups()).map(other => other.id)
  if (!group) return { missing: async () => describeMissing('group', id, await otherIds()) }
  const problem = findProblem(group)
  return problem === undefined ? { found: group } : { missing: () => problem }
}

function whyNotReady(group: GroupView, wanted: number | undefined): string | undefined {
  const { type, state, members, protocolType } = group
  if (state === 'NotReady') return `${stateOf(group)}: do the source topics of its topology exist?`
  if (state !== 'Stable' || members.length !== (wanted ?? members.length)) return stateOf(group)
  const readsTopics = protocolType === 'consumer' || type === 'streams' || type === 'share'
  if (readsTopics && members.every(({ assignment }) => assignment.length === 0))
    return 'its members have no partitions: do their subscribed topics exist?'
  const late = members.find(({ isReading }) => !isReading)
  return late && `its member ${late.id} has not started fetching ${namePartitions(late.assignment)}`
}

function stateOf({ state, members }: GroupView): string {
  return `it is ${state} with ${countText(members.length, 'member')}`
}

/**
 * Returns whether a member of another group reads one of the group's topics with the same client id. The
 * fetches of share groups name their group.
 */
function sharesClientId(group: GroupView, all: readonly GroupView[]): boolean {
  const readersOf = ({ type, members }: GroupView) =>
    (type === 'share' ? [] : members).flatMap(({ clientId, assignment }) =>
      assignment.map(({ topic }) => `${topic} ${clientId}`),
    )
  const readers = new Set(readersOf(group))
  return all.some(other => other.id !== group.id && readersOf(other).some(reader => readers.has(reader)))
}

function whyLagging(group: GroupView): string | undefined {
  const { state, offsets, uncommitted, partitions = [], lag } = group
  const all = [...offsets, ...uncommitted, ...partitions]
  // During a rebalance, a group does not show the partitions for which it has no commit.
  if ((state !== 'Stable' && state !== 'Empty') || all.length === 0)
    return `${stateOf(group)}, and reads no partition`
  if (lag === 0) return undefined
  const lagging = all.filter(one => one.lag > 0)
  const unread = uncommitted.filter(one => one.lag > 0)
  const never = unread.length > 0 ? `, and has never committed for ${namePartitions(unread)}` : ''
  const sumOf = (field: 'locked' | 'waiting') => partitions.reduce((sum, one) => sum + one[field], 0)
  const held = partitions.length > 0 ? ` (${sumOf('locked')} locked, ${sumOf('waiting')} in back-off)` : ''
  return `it has a lag of ${lag} in ${namePartitions(lagging)}${held}${never}; ${stateOf(group)}`
}
