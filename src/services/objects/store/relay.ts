/**
 * Relays the events of the buckets that this broker leads, and reports those that are late.
 *
 *     read a page ─► one Kafka transaction with records and position ─► delete the page from the bucket
 *
 * After a crash between the last two steps, the position tells the next leader what is delivered.
 */

import { type Clock, pause } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import type { Leadership } from '../../../blob-log/blob-log.ts'
import { hasLetter } from '../../../blob-log/records.ts'
import { Operation } from '../../../security/acl.ts'
import type { ServiceHost } from '../../service.ts'
import type { Bucket, BucketMachine } from '../state/machine.ts'
import { EventProducer } from './event-producer.ts'
import type { Job } from './upkeep.ts'

const PAGE = 500
const LATE_MS = 60_000
/** The longest time for which a request waits until earlier events are delivered. */
const DRAIN_MS = 5_000

/** Registers the metrics, and returns a function that creates the job for a leadership. */
export function openRelays(host: ServiceHost<never>): (leadership: Leadership<BucketMachine>) => Job {
  const relays = new Set<Relay>()
  const each = (read: (relay: Relay) => number) => () =>
    [...relays]
      .filter(one => one.isUsed)
      .map(one => ({ labels: { bucket: one.bucketName }, value: read(one) }))
  host.metrics.gauge(
    'loggerhead_s3_events_waiting',
    'Notifications of a bucket that are not in their topics yet. Its leader reports them.',
    each(relay => relay.waiting),
  )
  host.metrics.gauge(
    'loggerhead_s3_events_delay_seconds',
    'Age of the oldest notification of a bucket that waits.',
    each(relay => relay.delayMs / 1000),
  )
  return leadership => {
    const relay = new Relay(host, leadership)
    relays.add(relay)
    onAbort(leadership.signal, () => {
      relays.delete(relay)
      relay.disconnect()
    })
    return relay
  }
}

/** Waits a few seconds for the events that wait now. The caller goes on even if some are left. */
export async function awaitEvents(bucket: Bucket, clock: Clock): Promise<void> {
  const deadline = clock.mono() + DRAIN_MS
  let { events, last } = await bucket.read('listEvents', { max: 1 })
  while (events[0] && events[0].sequence <= last && clock.mono() < deadline) {
    await pause(clock, 20, 'bucket-events')
    events = (await bucket.read('listEvents', { max: 1 })).events
  }
}

class Relay implements Job {
  readonly name = 'the delivery of the notifications'
  readonly bucketName: string
  /** Whether the bucket has notifications. */
  isUsed = false
  waiting = 0
  #oldestMs: number | undefined
  readonly #host: ServiceHost<never>
  readonly #logger: Leadership<BucketMachine>['logger']
  #connected: { readonly as: string; readonly producer: EventProducer } | undefined

  constructor(host: ServiceHost<never>, { log, logger }: Leadership<BucketMachine>) {
    this.#host = host
    this.#logger = logger
    this.bucketName = log.name
  }

  get delayMs(): number {
    return Math.max(0, this.#host.clock.wall() - (this.#oldestMs ?? Infinity))
  }

  /** After a failure, new events do not shorten the pause, or each write would cause another attempt. */
  delayAfter(key: Buffer): number | undefined {
    if (hasLetter(key, 'e')) return this.waiting > 0 && !this.#connected ? 1_000 : 0
    return hasLetter(key, 's') && key.toString('latin1') === 'snotifications' ? 0 : undefined
  }

  async run(bucket: Bucket, signal: AbortSignal): Promise<number | undefined> {
    const page = await bucket.read('listEvents', { max: PAGE })
    const { events, notifications } = page
    this.#note(page.count, events[0]?.atMs, notifications !== undefined)
    if (!notifications) this.disconnect()
    let upTo = events.at(-1)?.sequence
    if (upTo === undefined) return undefined
    try {
      if (notifications) {
        const { principal } = notifications
        const as = JSON.stringify(principal)
        if (!this.#host.canLogIn(principal))
          throw new Error(`${principal.user} cannot log in any more: set the notifications as another user`)
        if (
          notifications.needsListing &&
          !this.#host.authorizeBlobLog(principal, Operation.DESCRIBE, bucket.topic, true)
        )
          throw new Error(`${principal.user} needs the right DESCRIBE on the topic ${bucket.topic}`)
        if (this.#connected?.as !== as) {
          this.disconnect()
          const producer = new EventProducer(this.#host, bucket, await this.#host.client(principal))
          this.#connected = { as, producer }
          signal.throwIfAborted()
          await producer.open()
          return 0
        }
        upTo = await this.#connected.producer.deliver(page, notifications)
      }
    } catch (error) {
      await this.#connected?.producer.abort()
      this.disconnect()
      throw error
    }
    await bucket.write('forgetEvents', { upTo, max: PAGE })
    return 0
  }

  disconnect(): void {
    void this.#connected?.producer.close()
    this.#connected = undefined
  }

  #note(waiting: number, oldestMs: number | undefined, isUsed: boolean): void {
    this.waiting = waiting
    this.#oldestMs = oldestMs
    this.isUsed = isUsed
    if (this.delayMs < LATE_MS || !isUsed) return
    const fields = { event: 'bucket-events-late', bucket: this.bucketName, waiting, delayMs: this.delayMs }
    this.#logger.limited(`late ${this.bucketName}`, fields, `notifications of ${this.bucketName} are late`)
  }
}
