/**
 * Relays the events of the buckets that this broker leads, and reports those that are late.
 *
 * Invariant: each topic has its own job, transactions and position (`topic-relay`). So a topic that refuses
 * records neither delays the others nor leaves aborted records in them.
 */

import { type Clock, pause } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import type { BlobLeadership } from '../../../blob-log/blob-log.ts'
import { runLeaderJob } from '../../../blob-log/leader-job.ts'
import type { ServiceHost } from '../../service.ts'
import { awaits, BACKLOG_KEY, type BucketEvent, EVENTS_PAGE } from '../state/events.ts'
import type { BucketLog, BucketMachine } from '../state/machine.ts'
import type { NotificationRule } from '../state/model.ts'
import { type BucketJob, untilClosed } from './leader-jobs.ts'
import { TopicRelay } from './topic-relay.ts'

const RULES_KEY = Buffer.from('snotifications')
/** While events wait, their age is checked this often, and whether their rules are deleted. */
const LOOK_MS = 1_000
const LATE_MS = 60_000
/** The longest time for which a request waits until earlier events are delivered. */
const DRAIN_MS = 5_000

/** Registers the metrics, and returns a function that creates the job for a leadership. */
export function openRelays(
  host: ServiceHost<never>,
): (leadership: BlobLeadership<BucketMachine>) => BucketJob {
  const relays = new Set<Relay>()
  const each = (read: (relay: Relay) => number) => () =>
    [...relays]
      .filter(one => one.isUsed)
      .map(one => ({ labels: { bucket: one.bucketName }, value: read(one) }))
  host.metrics.gauge(
    'loggerhead_s3_events_waiting',
    'Bucket notifications not yet written to their topics. Reported by the leader of the bucket.',
    each(relay => relay.waiting),
  )
  host.metrics.gauge(
    'loggerhead_s3_events_delay_seconds',
    'Age of the oldest pending notification of a bucket.',
    each(relay => relay.delayMs / 1000),
  )
  return leadership => {
    const relay = new Relay(host, leadership)
    relays.add(relay)
    onAbort(leadership.signal, () => {
      relays.delete(relay)
      relay.close()
    })
    return relay
  }
}

/** Waits a few seconds for the events that wait now. The caller goes on even if some are left. */
export async function awaitEvents(bucket: BucketLog, clock: Clock): Promise<void> {
  const deadline = clock.mono() + DRAIN_MS
  let { events, last } = await bucket.read('listEvents', { max: 1 })
  while (events[0] && events[0].sequence <= last && clock.mono() < deadline) {
    await pause(clock, 20, 'bucket-events')
    events = (await bucket.read('listEvents', { max: 1 })).events
  }
}

class Relay implements BucketJob {
  readonly name = 'the delivery of the notifications'
  readonly bucketName: string
  /** Whether the bucket has notifications. */
  isUsed = false
  waiting = 0
  #oldestMs: number | undefined
  readonly #host: ServiceHost<never>
  readonly #leadership: BlobLeadership<BucketMachine>
  /** The jobs of the topics, by their names. */
  readonly #topics = new Map<string, { wake(key: Buffer): void; stop(): void }>()
  /** The rules, as JSON, with which all events were last compared. */
  #checkedRules = ''

  constructor(host: ServiceHost<never>, leadership: BlobLeadership<BucketMachine>) {
    this.#host = host
    this.#leadership = leadership
    this.bucketName = leadership.log.name
    leadership.watch(key => {
      if (this.delayAfter(key) !== undefined) for (const { wake } of this.#topics.values()) wake(key)
    })
  }

  get delayMs(): number {
    return Math.max(0, this.#host.clock.wall() - (this.#oldestMs ?? Infinity))
  }

  delayAfter(key: Buffer): number | undefined {
    return key.equals(BACKLOG_KEY) || key.equals(RULES_KEY) ? 0 : undefined
  }

  async run(bucket: BucketLog, signal: AbortSignal): Promise<number | undefined> {
    const { count, events, notifications } = await bucket.read('listEvents', { max: 1 })
    signal.throwIfAborted()
    this.#record(count, events[0]?.atMs, notifications !== undefined)
    const rules = notifications?.rules ?? []
    for (const { topic } of rules) if (!this.#topics.has(topic)) this.#start(topic)
    const text = JSON.stringify(rules)
    if (text !== this.#checkedRules || unwantedOf(events, rules).length > 0) await this.#dropUnwanted(bucket)
    this.#checkedRules = text
    return count > 0 ? LOOK_MS : undefined
  }

  close(): void {
    for (const { stop } of this.#topics.values()) stop()
  }

  #start(topic: string): void {
    const ending = new AbortController()
    const stop = () => {
      this.#topics.delete(topic)
      ending.abort()
      job.disconnect()
    }
    const job = new TopicRelay(this.#host, topic, stop)
    const watch = (wake: (key: Buffer) => void) => void this.#topics.set(topic, { wake, stop })
    runLeaderJob(untilClosed(job), { ...this.#leadership, signal: ending.signal, watch })
  }

  async #dropUnwanted(bucket: BucketLog): Promise<void> {
    for (let after = 0; ;) {
      const { events, notifications } = await bucket.read('listEvents', { max: EVENTS_PAGE, after })
      const unwanted = unwantedOf(events, notifications?.rules ?? [])
      if (unwanted.length > 0) {
        await bucket.write('settleEvents', { sequences: unwanted.map(one => one.sequence) })
        const fields = { event: 'bucket-events-dropped', bucket: bucket.name, count: unwanted.length }
        this.#leadership.logger.warn(fields, `notifications of ${bucket.name} were dropped with their rules`)
      }
      if (events.length < EVENTS_PAGE) return
      after = events.at(-1)!.sequence
    }
  }

  #record(waiting: number, oldestMs: number | undefined, isUsed: boolean): void {
    this.waiting = waiting
    this.#oldestMs = oldestMs
    this.isUsed = isUsed
    if (this.delayMs < LATE_MS || !isUsed) return
    const fields = { event: 'bucket-events-late', bucket: this.bucketName, waiting, delayMs: this.delayMs }
    this.#leadership.logger.limited(
      `late ${this.bucketName}`,
      fields,
      `notifications of ${this.bucketName} are delayed`,
    )
  }
}

function unwantedOf<Event extends BucketEvent>(events: readonly Event[], rules: readonly NotificationRule[]) {
  return events.filter(event => !rules.some(rule => awaits(rule, event)))
}
