/**
 * Carries the events of one subscription to its sink and to its dead letters, and notes the last attempts.
 */

import { createTopics, waitForMetadata } from '../../../client/topics.ts'
import { KEEP_ALL_CONFIGS } from '../../../protocol/queue-topics.ts'
import { payloadBytesOf } from '../../../protocol/record.ts'
import { type Bus, withPrincipalClient } from '../core/context.ts'
import { SharedProducer } from '../core/shared-producer.ts'
import { cloudEventOf, PIECE_BYTES } from '../events/cloud-event.ts'
import type { DeliveryTask, PublishedRecord } from './cursor.ts'
import { pushDeadLetterOf } from './dead-letter.ts'
import { type SubscriptionDefinition, subscriptionGroupOf } from './definition.ts'
import { type DeliveryAttempt, durationMsOf } from './schemas.ts'
import { webhookIdOf } from './signature.ts'
import { sinkRequestOf } from './sink-request.ts'
import { withoutSinkPath } from './sink-secret.ts'
import { type SinkResponse, WebhookSender } from './webhook-sender.ts'

const ATTEMPTS_MAX = 100
const RESPONSE_BYTES_MAX = 256
export const TEST_MS_MAX = 15_000
/** A dead letter is larger than its event, which may have had the largest size that its topic allows. */
const DEAD_LETTER_CONFIGS = new Map([...KEEP_ALL_CONFIGS, ['max.message.bytes', String(32 << 20)]])

type Noted = Omit<DeliveryAttempt, 'time'> & { readonly timeMs: number }

export class WebhookDispatcher {
  readonly #bus: Bus
  readonly #name: string
  readonly #sender: WebhookSender
  readonly #attempts: Noted[] = []
  #definition!: SubscriptionDefinition
  #sink!: URL
  #timeoutMs = 0
  #creating: Promise<void> | undefined

  constructor(bus: Bus, name: string) {
    this.#bus = bus
    this.#name = name
    this.#sender = new WebhookSender(bus)
  }

  get connections(): number {
    return this.#sender.connections
  }

  /** Must be called before all other methods. */
  configure(definition: SubscriptionDefinition): void {
    this.#definition = definition
    this.#sink = new URL(definition.spec.sink)
    this.#timeoutMs = durationMsOf(definition.spec.timeout)
  }

  /** Returns the last attempts, the newest first. */
  attempts(): DeliveryAttempt[] {
    return this.#attempts
      .toReversed()
      .map(({ timeMs, ...rest }) => ({ ...rest, time: new Date(timeMs).toISOString() }))
  }

  async send(
    { place, record }: PublishedRecord,
    attempt: number,
    timeoutMs = this.#timeoutMs,
  ): Promise<SinkResponse> {
    const { clock, logger, backgroundWork } = this.#bus.host
    const { spec, secret, oldSecret } = this.#definition
    const sink = this.#sink
    if (payloadBytesOf(record) > PIECE_BYTES) await backgroundWork.yield()
    const event = cloudEventOf(place, record, logger)
    const { topic, topicId, partition } = place
    const { offset } = record
    const [timeMs, beganMs] = [clock.wall(), clock.mono()]
    const secrets = oldSecret && timeMs < oldSecret.until ? [secret, oldSecret.secret] : [secret]
    const target = { sink, format: spec.format, headers: spec.headers, secrets }
    const id = webhookIdOf(this.#name, topicId, partition, offset)
    const request = await sinkRequestOf(target, id, event, timeMs, backgroundWork)
    const { status, text, ...rest } = await this.#sender.send(request, timeoutMs)
    // A slice of a string would keep the whole string.
    const response = text && Buffer.from(withoutSinkPath(text, sink)).toString('utf8', 0, RESPONSE_BYTES_MAX)
    const durationMs = Math.round(clock.mono() - beganMs)
    const noted = { id, topic, partition, offset, attempt, timeMs, durationMs, status, response }
    if (this.#attempts.push(noted) > ATTEMPTS_MAX) this.#attempts.shift()
    return { status, text: response, ...rest }
  }

  /** Sends an event of the type `loggerhead.test`, which is in no topic. */
  async test(): Promise<DeliveryAttempt> {
    const { clock, random } = this.#bus.host
    const place = { topic: '', topicId: random.bytes(16).toString('base64url'), partition: 0 }
    const attributes = {
      ce_type: 'loggerhead.test',
      ce_source: `/subscriptions/${this.#name}`,
      'content-type': 'application/json',
    }
    const headers = Object.entries(attributes).map(([key, value]) => ({
      key: Buffer.from(key),
      value: Buffer.from(value),
    }))
    const record = { offset: 0, timestamp: clock.wall(), key: null, value: Buffer.from('{}'), headers }
    await this.send({ place, record }, 1, Math.min(this.#timeoutMs, TEST_MS_MAX))
    return this.attempts().find(({ topic }) => topic === '')!
  }

  /** Resolves when the dead letter of an event is committed. The event must have its record. */
  async bury(task: DeliveryTask, topic: string): Promise<void> {
    const { host } = this.#bus
    if (!host.unchecked.findTopic(topic)) {
      this.#creating ??= this.#create(topic).finally(() => {
        this.#creating = undefined
      })
      await this.#creating
    }
    const letter = pushDeadLetterOf(task, task.record!, subscriptionGroupOf(this.#name), host.clock.wall())
    const [produced] = await this.#bus.part(SharedProducer).send(this.#definition.principal, topic, [letter])
    if ('error' in produced!) throw produced.error
  }

  close(): void {
    this.#sender.close()
  }

  #create(name: string): Promise<void> {
    return withPrincipalClient(this.#bus.host, this.#definition.principal, async client => {
      const [{ error } = {}] = await createTopics(client, [
        { name, partitions: 1, replicationFactor: -1, configs: DEAD_LETTER_CONFIGS },
      ])
      if (error && error.error !== 'TOPIC_ALREADY_EXISTS') throw error
      await waitForMetadata(client, [name], ({ errorCode }) => errorCode === 0)
    })
  }
}
