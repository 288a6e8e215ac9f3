/**
 * The interface between a run of a simulated cluster and its clients. A run takes all of its workloads
 * through the same steps, and knows nothing else about them:
 *
 *     start ─► run, during the faults ─► settle ─► findUnsettled ─► stop ─► check ─► finish
 */
import type { Broker } from '../../src/broker/broker.ts'
import type { Simulation } from '../support/harness/simulation/simulation.ts'
import type { RestoreCheck, WorkloadEnvironment } from '../workloads/environment.ts'
import type { ClusterClients } from './cluster-clients.ts'
import type { ClusterNodes } from './cluster-nodes.ts'
import type { Stall } from './delayed-frames.ts'
import type { Fault } from './fault-plan.ts'

/** Returns why the caller must wait longer, or undefined if it need not. */
export type FindReason = () => Promise<string | undefined> | string | undefined

/** The parts of a run that a workload may use. Only `random` is its own. */
export interface Scene extends WorkloadEnvironment {
  readonly simulation: Simulation
  readonly nodes: ClusterNodes
  readonly clients: ClusterClients
  /** It is above 1 if the run has every workload. */
  readonly pace: number
  readonly faults: readonly Fault[]
  /** Ends the run, because a rule is broken. */
  readonly fail: (text: string) => void
  /** Waits until there is no reason left to wait, and fails if that takes too long. */
  readonly until: (msMax: number, findReason: FindReason) => Promise<void>
}

export type Counts = Readonly<Record<string, number>>

export interface Workload {
  /** The work that the rules are about. A workload whose first number is 0 has achieved nothing. */
  readonly counts: Counts
  /** The topics whose partitions may move, with the numbers of these. */
  readonly moved?: Counts
  /** Whether each broker may keep a producer of its own after the clients have gone. */
  readonly leavesProducer?: boolean
  /** The time after the faults in which `findUnsettled` must find nothing. */
  readonly settleMs?: number
  /** Creates topics and the like, before the first fault. */
  start?(): Promise<void>
  /** Resolves when all clients have got their last answer. */
  run?(): Promise<unknown>
  /** Looks into each broker that has started. */
  attach?(broker: Broker): void
  /** Checks what must hold at any time. */
  watch?(): void
  /** Sends requests that a stalled link delays. */
  writeAcross?(stall: Stall): Promise<void>
  /** Notes what a backup must have that begins now. */
  atBackup?(): RestoreCheck
  /** Lets the clients begin nothing new. */
  settle?(): unknown
  findUnsettled?: FindReason
  stop?(): unknown
  /** Compares the quiet cluster with what the clients have seen. After a power cut, it is called again. */
  check?(): Promise<void>
  /** Makes the checks that cannot be repeated, such as deleting everything. It may skip time. */
  finish?(): Promise<void>
}
