/** The limits of the store, and how often its clients have reached each of them. */
import { KvError, type KvErrorName } from './errors.ts'

/** Maximum values. Sizes are in bytes. */
export interface KvLimitValues {
  /** Size of a request that is written to the log. */
  readonly requestBytes: number
  /** Requests of all clients that are not answered yet. */
  readonly requests: number
  /** Memory for these requests. */
  readonly requestMemory: number
  /** Operations in each list of a transaction. */
  readonly operations: number
  readonly leases: number
  /** Transactions that clients have begun over HTTP. */
  readonly transactions: number
  readonly watchers: number
  /** Memory for the changes that wait for slow watchers. */
  readonly watchMemory: number
  /** Size of the store. Infinite if there is no limit. */
  readonly quota: number
}
export type KvLimitName = keyof KvLimitValues

export class KvLimits {
  readonly max: KvLimitValues
  readonly #hits = new Map<KvLimitName, number>()

  constructor(max: KvLimitValues) {
    this.max = max
  }

  /** Counts that a limit was reached. */
  recordHit(name: KvLimitName): void {
    this.#hits.set(name, this.hitsOf(name) + 1)
  }

  /** Counts that a limit was reached, and throws the error for the client. */
  refuse(name: KvLimitName, error: KvErrorName): never {
    this.recordHit(name)
    throw new KvError(error)
  }

  hitsOf(name: KvLimitName): number {
    return this.#hits.get(name) ?? 0
  }
}
