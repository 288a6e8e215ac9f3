/**
 * The sink of a subscription. It accepts most events, fails for some once or twice, and for a few always. Now
 * and then it fails for all, long enough to open the circuit breaker.
 */
import { createHmac } from 'node:crypto'
import { pause } from '../../../src/base/clock.ts'
import { MemorySink, type ReceivedRequest, type SinkAction } from '../../support/fakes/memory-sink.ts'
import type { EventEnvironment } from '../environment.ts'
import type { Delivery } from './history.ts'

const FAULTS: readonly SinkAction[] = [
  500,
  404,
  'reset',
  'reset',
  'hang',
  'trickle',
  { status: 429, headers: { 'retry-after': '0' } },
  { status: 307, headers: { location: 'http://169.254.169.254/' } },
]
const OUTAGE_MS = 1_000
/** One request in this many begins an outage. */
const OUTAGE_RARITY = 150
const WORK_MS = 20

export class FaultySink {
  /** The secret of the subscription, once it is known. */
  secret = ''
  readonly #stage: EventEnvironment
  readonly #deliveries: Delivery[]
  /** How often each event is still to fail. */
  readonly #failures = new Map<number, number>()
  #sink: MemorySink | undefined
  #downUntilMs = 0

  constructor(stage: EventEnvironment, deliveries: Delivery[]) {
    this.#stage = stage
    this.#deliveries = deliveries
  }

  /** Returns the URL. */
  async listen(): Promise<string> {
    const { network, clock, host } = this.#stage
    this.#sink = await MemorySink.listen(network, clock, request => this.#respond(request), { host, port: 0 })
    return this.#sink.url
  }

  async close(): Promise<void> {
    await this.#sink?.close()
  }

  async #respond({ headers, body }: ReceivedRequest): Promise<SinkAction> {
    const { clock, random } = this.#stage
    const { 'webhook-id': webhookId = '', 'webhook-timestamp': seconds } = headers
    const key = Buffer.from(this.secret.replace('whsec_', ''), 'base64')
    const signature = createHmac('sha256', key).update(`${webhookId}.${seconds}.${body}`).digest('base64')
    const event: number = JSON.parse(String(body)).data
    const action = this.#actionFor(event)
    const isSigned = String(headers['webhook-signature']).split(' ').includes(`v1,${signature}`)
    this.#deliveries.push({ event, webhookId, isSigned, isAccepted: action === 200 })
    await pause(clock, random.below(WORK_MS))
    return action
  }

  #actionFor(event: number): SinkAction {
    const { clock, random } = this.#stage
    if (random.below(OUTAGE_RARITY) === 0) this.#downUntilMs = clock.mono() + OUTAGE_MS
    if (clock.mono() < this.#downUntilMs) return 'reset'
    if (event % 37 === 0) return 422
    if (event % 11 === 0) return 500
    const failures = this.#failures.get(event) ?? (random.below(8) === 0 ? 1 + random.below(2) : 0)
    this.#failures.set(event, Math.max(0, failures - 1))
    return failures > 0 ? FAULTS[random.below(FAULTS.length)]! : 200
  }
}
