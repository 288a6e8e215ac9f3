/**
 * Plans and causes the faults in which one broker has a wrong idea of what is old: other settings than the
 * rest of its cluster, or a wall clock that has jumped. Neither may delete anything.
 */
import type { Random } from '../../../src/base/random.ts'
import type { Simulation } from '../../support/harness/simulation/simulation.ts'
import type { ClusterNodes, Settings } from '../cluster-nodes.ts'
import { describeFault, type Fault, MISCONFIGURATIONS, planFault } from '../fault-plan.ts'
import { DAY_MS, skipsTime } from './store-faults.ts'

const RETENTION_MS = 365 * DAY_MS
/** With these, nothing expires in a run, unless a broker trusts a clock that has jumped. */
export const AGREED_SETTINGS = {
  'log.retention.ms': RETENTION_MS,
  'offsets.retention.minutes': RETENTION_MS / 60_000,
  'offsets.retention.check.interval.ms': 1_000,
}
const OTHER_SETTINGS: readonly Settings[] = [
  { 'log.retention.ms': 500, 'offsets.retention.minutes': 1 },
  { 'log.retention.bytes': 1_000 },
  { 'log.cleanup.policy': 'compact', 'log.cleaner.min.cleanable.ratio': '0.01' },
  { 'log.retention.ms': 500, 'loggerhead.remote.delete.delay.ms': 1 },
  { 'loggerhead.remote.url': 's3://bucket/elsewhere' },
]
const JUMP_MS = 2 * RETENTION_MS

export function isMisconfiguration(kind: Fault['kind']): boolean {
  return MISCONFIGURATIONS.some(one => one === kind)
}

/** Adds such faults to a plan. After each, leaders change, so that the broker gets its chance to delete. */
export function withMisconfigurations(random: Random, faults: readonly Fault[], brokers: number): Fault[] {
  const plan = (kind: Fault['kind']) => {
    const fault = planFault(random, () => kind)
    return { ...fault, node: 1 + random.below(brokers), forMs: 1_000 + fault.forMs / 4 }
  }
  // A clock that is wrong for an hour counts as right.
  const meetsSkip = ({ at, forMs }: Fault) =>
    faults.some(one => skipsTime(one) && one.at + one.forMs >= at && one.at + one.forMs <= at + 2 * forMs)
  const jumps = (['clock jump', 'start with a wrong clock'] as const).filter(() => random.below(2) === 0)
  const added = jumps.map(plan).filter(jump => !meetsSkip(jump))
  if (brokers > 1 && random.below(4) > 0) added.push(plan('other settings'))
  const changes = added.map(one => ({ ...one, kind: 'leader changes' }) as const)
  return [...faults, ...added, ...(brokers > 1 ? changes : [])].sort((a, b) => a.at - b.at)
}

export class Misconfigurations {
  readonly #simulation: Simulation
  readonly #nodes: ClusterNodes
  readonly #random: Random

  constructor(simulation: Simulation, nodes: ClusterNodes) {
    this.#simulation = simulation
    this.#nodes = nodes
    this.#random = simulation.random.fork('misconfigurations')
  }

  /** A clock is corrected after twice the fault's time. Other settings stay until `correctSettings`. */
  cause(fault: Fault): void {
    const node = this.#nodes.machines[fault.node - 1]!
    const random = this.#random.fork(fault.kind)
    if (fault.kind !== 'clock jump') this.#nodes.stop([node], true, 1)
    if (fault.kind === 'other settings') node.settings = OTHER_SETTINGS[random.below(OTHER_SETTINGS.length)]!
    else {
      node.host.setClockError(random.below(4) === 0 ? -JUMP_MS : JUMP_MS)
      this.#nodes.clock.after(2 * fault.forMs, () => node.host.setClockError(0), 'heal')
    }
    const state = `the clock is off by ${node.host.clockErrorMs} ms, with ${JSON.stringify(node.settings)}`
    this.#simulation.note(`FAULT ${describeFault(fault)}: ${state}`)
  }

  /** Restarts the brokers that have other settings with the common ones. */
  correctSettings(): void {
    for (const node of this.#nodes.machines.filter(({ settings }) => Object.keys(settings).length > 0)) {
      node.settings = {}
      this.#nodes.stop([node], true, 1)
    }
  }
}
