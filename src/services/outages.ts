/**
 * Kills, freezes and restarts the brokers of a cluster that runs on one machine, for the console. It lives
 * outside the brokers: in the supervisor of `start --nodes`, or in an embedded cluster.
 *
 * Invariants:
 * - An outage ends by itself.
 * - One broker always keeps running, so that there is a console with which to end the outages.
 */
import type { Clock, Timer } from '../base/clock.ts'
import { KafkaError } from '../protocol/errors.ts'

/** The time after which an outage, or a fault from the console, ends by itself. */
export const FAULT_LIFETIME_MS = 5 * 60_000
export const BROKER_ACTIONS = ['kill', 'freeze', 'restart', 'resume', 'start'] as const

export type BrokerAction = (typeof BROKER_ACTIONS)[number]
export type BrokerState = 'running' | 'starting' | 'frozen' | 'down'

/** A broker, as its supervisor controls it. An action only begins; `state` tells its progress. */
export interface ControlledBroker extends Readonly<Record<BrokerAction, (() => void) | undefined>> {
  readonly nodeId: number
  readonly state: BrokerState
  readonly consolePort: number | undefined
}

export interface BrokerStatus extends Pick<ControlledBroker, 'nodeId' | 'state' | 'consolePort'> {
  /** The actions that are possible now. */
  readonly actions: readonly BrokerAction[]
  /** The time at which its outage ends by itself. */
  readonly endsAt: number | undefined
}

export interface OutageRequest {
  readonly nodeId: number
  readonly action: BrokerAction
  /** The time for which the action waits, so that the broker can still send its response. */
  readonly delayMs: number
}

/** The outages as a broker reaches them, which may be in another process. */
export interface OutageControl {
  list(): Promise<BrokerStatus[]>
  /** Rejects with a `KafkaError` if the action is not possible now. */
  request(request: OutageRequest): Promise<void>
}

const ACTIONS: Readonly<Record<BrokerState, readonly BrokerAction[]>> = {
  running: ['kill', 'freeze', 'restart'],
  starting: [],
  frozen: ['resume', 'kill'],
  down: ['start'],
}

export class Outages implements OutageControl {
  readonly #clock: Clock
  readonly #brokers: () => readonly ControlledBroker[]
  readonly #outages = new Map<number, { endsAt: number; timer: Timer }>()
  readonly #delayed = new Set<Timer>()

  /** The clock must go on while a broker is frozen. */
  constructor(clock: Clock, brokers: () => readonly ControlledBroker[]) {
    this.#clock = clock
    this.#brokers = brokers
  }

  async list(): Promise<BrokerStatus[]> {
    return this.#brokers().map(broker => {
      const { nodeId, state, consolePort } = broker
      const endsAt = state === 'down' || state === 'frozen' ? this.#outages.get(nodeId)?.endsAt : undefined
      const actions = ACTIONS[state].filter(action => this.#objection(broker, action) === undefined)
      return { nodeId, state, consolePort, endsAt, actions }
    })
  }

  async request({ nodeId, action, delayMs }: OutageRequest): Promise<void> {
    const broker = this.#find(nodeId)
    const objection = broker ? this.#objection(broker, action) : `there is no broker ${nodeId}`
    if (objection !== undefined) throw new KafkaError('INVALID_REQUEST', objection)
    if (delayMs === 0) return this.#act(nodeId, action)
    const act = () => {
      this.#delayed.delete(timer)
      this.#act(nodeId, action)
    }
    const timer = this.#clock.after(delayMs, act, 'outage')
    this.#delayed.add(timer)
  }

  /** Resumes the frozen brokers, and starts none again. Call it before you stop or reset the cluster. */
  clear(): void {
    for (const timer of this.#delayed) timer.cancel()
    for (const { timer } of this.#outages.values()) timer.cancel()
    this.#delayed.clear()
    this.#outages.clear()
    for (const broker of this.#brokers()) if (broker.state === 'frozen') broker.resume!()
  }

  /** Carries out an action, unless the brokers have changed so that it is no longer possible. */
  #act(nodeId: number, action: BrokerAction): void {
    const broker = this.#find(nodeId)!
    if (this.#objection(broker, action) !== undefined) return
    this.#outages.get(nodeId)?.timer.cancel()
    this.#outages.delete(nodeId)
    broker[action]!()
    if (action !== 'kill' && action !== 'freeze') return
    const end = () => this.#act(nodeId, action === 'kill' ? 'start' : 'resume')
    const timer = this.#clock.after(FAULT_LIFETIME_MS, end, 'outage')
    this.#outages.set(nodeId, { endsAt: this.#clock.wall() + FAULT_LIFETIME_MS, timer })
  }

  #objection(broker: ControlledBroker, action: BrokerAction): string | undefined {
    const { nodeId, state } = broker
    if (!broker[action]) return `this system cannot ${action} a process`
    if (!ACTIONS[state].includes(action)) return `cannot ${action} broker ${nodeId}, because it is ${state}`
    const isLast = state === 'running' && this.#brokers().filter(one => one.state === 'running').length === 1
    return isLast ? `broker ${nodeId} is the last one running: bring another one back first` : undefined
  }

  #find(nodeId: number): ControlledBroker | undefined {
    return this.#brokers().find(broker => broker.nodeId === nodeId)
  }
}
