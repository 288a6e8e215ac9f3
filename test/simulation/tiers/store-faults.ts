/**
 * Plans and causes the faults of the bucket, and those that strike a leader during its round.
 *
 * An outage of days and a PUT that is late by an hour need no more work than short ones: the schedule skips
 * the time, as if all machines had been suspended. Every timer of a broker is due afterwards.
 */
import type { Random } from '../../../src/base/random.ts'
import type { StoreCall, StoreFault } from '../../support/fakes/memory-object-store.ts'
import type { Simulation } from '../../support/harness/simulation/simulation.ts'
import { VirtualClock } from '../../support/harness/simulation/virtual-clock.ts'
import { type ClusterNodes, nameOf } from '../cluster-nodes.ts'
import {
  describeFault,
  type Fault,
  planFault,
  planFaults,
  STORE_FAULTS,
  type StoreFaultKind,
} from '../fault-plan.ts'

export const HOUR_MS = 3_600_000
export const DAY_MS = 24 * HOUR_MS
const LATENCY_MS_MAX = 40
const SLOW_MS_MAX = 1_500
const HAND_OVER_MS = 600
const STORE_FAULTS_MAX = 8
const SKIPPED_MS: Partial<Record<Fault['kind'], number>> = {
  'store down for days': 3 * DAY_MS,
  'late requests': HOUR_MS,
}

/** These faults have deadlines of their own, or concern only the local logs. */
const LEFT_OUT = /rollout|foreign folder|flipped bit|delayed frames/
const OF_ONE_MACHINE = /^(kill|clean restart|power cut|pause|slow network|(slow|hanging|full) disk)$/

export function isStoreFault(kind: Fault['kind']): kind is StoreFaultKind {
  return STORE_FAULTS.some(one => one === kind)
}

/** Returns whether a fault skips hours or days, which it does after its `forMs`. */
export function skipsTime({ kind }: Fault): boolean {
  return kind in SKIPPED_MS
}

export function planAllFaults(random: Random, mayLoseDisk: boolean, brokers: number): Fault[] {
  const planned = planFaults(random, mayLoseDisk, brokers).filter(({ kind }) => !LEFT_OUT.test(kind))
  const ofMachines =
    brokers > 1 ? planned : planned.flatMap(one => (OF_ONE_MACHINE.test(one.kind) ? { ...one, node: 1 } : []))
  return withStoreFaults(random, ofMachines, STORE_FAULTS)
}

/** Adds some faults of the bucket to a plan. By default, none of them skips time. */
export function withStoreFaults(
  random: Random,
  faults: readonly Fault[],
  kinds: readonly StoreFaultKind[] = STORE_FAULTS.filter(kind => !SKIPPED_MS[kind]),
): Fault[] {
  const forStore = random.fork('store')
  const ofStore = Array.from({ length: forStore.below(STORE_FAULTS_MAX + 1) }, () =>
    planFault(forStore, () => kinds[forStore.below(kinds.length)]!),
  )
  return [...faults, ...ofStore].sort((a, b) => a.at - b.at)
}

export class StoreFaults {
  readonly #simulation: Simulation
  readonly #nodes: ClusterNodes
  readonly #random: Random
  readonly #clock: VirtualClock
  readonly #present = new Set<Fault>()

  constructor(simulation: Simulation, nodes: ClusterNodes) {
    this.#nodes = nodes
    this.#simulation = simulation
    this.#random = simulation.random.fork('bucket')
    this.#clock = new VirtualClock(simulation.schedule, 'store faults')
    simulation.bucket.fault = call => this.#faultOf(call)
    simulation.bucket.latencyMs = () => {
      const isSlow = [...this.#present].some(({ kind }) => kind === 'slow store')
      return 1 + this.#random.below(isSlow ? SLOW_MS_MAX : LATENCY_MS_MAX)
    }
  }

  /** Causes a fault, which ends by itself. */
  cause(fault: Fault): void {
    this.#simulation.note(`FAULT ${describeFault(fault)}`)
    this.#present.add(fault)
    if (fault.kind === 'leader changes') this.#changeLeaders(fault)
    const halfway = () => {
      this.#simulation.schedule.skip(SKIPPED_MS[fault.kind] ?? 0)
      this.#clock.after(fault.forMs, () => this.#present.delete(fault), 'heal')
    }
    this.#clock.after(fault.forMs, halfway, 'halfway')
  }

  /** Lets one broker after another take over some partitions, whatever their rounds are doing. */
  #changeLeaders(fault: Fault): void {
    if (!this.#present.has(fault)) return
    const { id, broker, host } = this.#nodes.all[this.#random.below(this.#nodes.all.length)]!
    const { quorum, partitions = [] } = broker?.context.cluster ?? {}
    const chosen = [...partitions].filter(({ tier }) => tier && this.#random.below(2) === 0)
    const claims = chosen.flatMap(({ replica }) => quorum?.replicas.leaders.find(replica.identity) ?? [])
    host.clock.soon(() => quorum?.replicas.transfers.ask(claims, id))
    this.#clock.after(this.#random.below(HAND_OVER_MS), () => this.#changeLeaders(fault), 'leader change')
  }

  /** Stops a broker whose request is on its way. */
  #strike(fault: Fault, caller: string): void {
    const node = this.#nodes.machines.find(({ host }) => host.name === caller)!
    this.#present.delete(fault)
    this.#clock.soon(() => {
      if (fault.kind === 'power cut in a round') this.#nodes.stop([node], false, fault.forMs)
      else this.#nodes.cause('pause', { ...fault, kind: 'pause', node: node.id })
    })
  }

  #faultOf({ method, caller }: StoreCall): StoreFault | undefined {
    for (const fault of this.#present) {
      const { kind, node } = fault
      if (/in a round/.test(kind) && method !== 'get' && this.#random.below(8) === 0)
        this.#strike(fault, caller)
      if (kind === 'store down' || kind === 'store down for days') return 'down'
      if (kind === 'refused credentials' && caller === nameOf(node)) return 'refuses'
      if (kind === 'lost responses' && this.#random.below(3) === 0) return 'loses-response'
      if (kind === 'late requests' && this.#random.below(3) === 0) return 'delays'
    }
    return undefined
  }
}
