/** Defines what a trial requires of the clients that it runs. */
import type { Address } from '../../../src/base/network.ts'
import type { Cluster } from '../../support/harness/cluster/cluster.ts'
import type { Draw } from '../../support/harness/draw.ts'

/** The time in which clients must make progress once the cluster is healthy. It allows for slow cores. */
export const progressMs = 120_000

export interface Stage {
  readonly cluster: Cluster
  readonly addresses: readonly Address[]
  /** The directory for the logs and histories of the clients. */
  readonly folder: string
}

export interface Verdict {
  /** The violations of each guarantee, by its description. */
  readonly violations: Readonly<Record<string, readonly string[]>>
  /** Whether the violations include one that a loss of acknowledged writes causes. */
  readonly hasFoundLoss: boolean
  readonly counts: Readonly<Record<string, number>>
}

export interface Workload {
  /** The topics whose leaders the faults aim at. */
  readonly topics: readonly string[]
  start(): Promise<void>
  /** Resolves when the clients have completed new work, and rejects if they are stuck. */
  progress(): Promise<void>
  /** Ends one of the clients and starts it again. Returns what it did, in words. */
  bounceClient?(draw: Draw): Promise<string>
  /** Stops the clients and the cluster, and checks the history. */
  finish(): Promise<Verdict>
  /** Kills the clients that still run. */
  close(): Promise<void>
}
