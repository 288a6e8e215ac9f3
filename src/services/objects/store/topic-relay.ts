/**
 * Delivers the events of one bucket to one topic.
 *
 *     read a page ─► one Kafka transaction with records and position ─► settle these events in the bucket
 *
 * After a crash between the last two steps, the position tells the next leader what is delivered.
 */
import { AclOperation } from '../../../security/acl.ts'
import { onBlobLog } from '../../api/rights.ts'
import type { ServiceHost } from '../../service.ts'
import { awaits, EVENTS_PAGE } from '../state/events.ts'
import type { BucketLog } from '../state/machine.ts'
import type { Notifications } from '../state/model.ts'
import { EventProducer } from './event-producer.ts'
import type { BucketJob } from './leader-jobs.ts'

export class TopicRelay implements BucketJob {
  readonly name: string
  readonly #host: ServiceHost<never>
  readonly #topic: string
  readonly #onUnused: () => void
  #producer: EventProducer | undefined
  /** The configuration, as JSON, to which the producer and `#after` belong. */
  #configuration = ''
  /** The topic waits for no event up to this sequence. */
  #after = 0
  #hasFailed = false

  /** `onUnused` is called between two transactions, when no rule names the topic any more. */
  constructor(host: ServiceHost<never>, topic: string, onUnused: () => void) {
    this.name = `the delivery to ${topic} of the notifications`
    this.#host = host
    this.#topic = topic
    this.#onUnused = onUnused
  }

  /** After a failure, new events leave a pause, or each write would cause another attempt. */
  delayAfter(): number {
    return this.#hasFailed ? 1_000 : 0
  }

  async run(bucket: BucketLog, signal: AbortSignal): Promise<number | undefined> {
    const topic = this.#topic
    const page = await bucket.read('listEvents', { max: EVENTS_PAGE, after: this.#after })
    const { notifications } = page
    const rules = notifications?.rules.filter(rule => rule.topic === topic) ?? []
    if (!notifications || rules.length === 0) return void this.#onUnused()
    if (this.#adopt(notifications)) return 0
    let upTo = page.events.at(-1)?.sequence
    if (upTo === undefined) return undefined
    const events = page.events.filter(event => rules.some(rule => awaits(rule, event)))
    if (events.length > 0) {
      try {
        this.#requireRights(bucket, notifications)
        if (!this.#producer) {
          this.#producer = new EventProducer(
            this.#host,
            bucket,
            topic,
            await this.#host.topics.client(notifications.principal),
          )
          signal.throwIfAborted()
          await this.#producer.open()
          return 0
        }
        upTo = Math.min(upTo, await this.#producer.deliver({ ...page, events }, notifications))
        this.#hasFailed = false
      } catch (error) {
        this.#hasFailed = true
        await this.#producer?.abort()
        this.disconnect()
        throw error
      }
      const sequences = events.flatMap(({ sequence }) => (sequence <= upTo! ? sequence : []))
      await bucket.write('settleEvents', { topic, sequences })
    }
    this.#after = upTo
    return 0
  }

  disconnect(): void {
    void this.#producer?.close()
    this.#producer = undefined
  }

  /** Starts over if the rules or their author have changed, and returns whether they have. */
  #adopt(notifications: Notifications): boolean {
    const configuration = JSON.stringify(notifications)
    if (configuration === this.#configuration) return false
    this.#configuration = configuration
    this.#after = 0
    this.disconnect()
    return true
  }

  #requireRights({ topic }: BucketLog, { principal, needsListing }: Notifications): void {
    if (!this.#host.auth.canLogIn(principal))
      throw new Error(
        `${principal.user} can no longer authenticate: configure the notifications as another user`,
      )
    if (needsListing && !this.#host.auth.allows(principal, onBlobLog(topic, AclOperation.DESCRIBE)))
      throw new Error(`${principal.user} needs the permission DESCRIBE on the topic ${topic}`)
  }
}
