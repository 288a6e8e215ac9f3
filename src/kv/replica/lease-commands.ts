/**
 * Finds the commands about leases that are committed, but not applied yet.
 *
 * The leader must not renew a lease whose end a client has heard of from a faster replica, nor deny one whose
 * grant it has heard of. It cannot wait for its own machine either: that may be deleting a million keys, and
 * leases would end meanwhile. So it reads ahead in the log. Each command is read at most once for this.
 */
import { Semaphore } from '../../base/semaphore.ts'
import { decodeCommand, type KvCommand } from '../machine/command.ts'
import type { Lessor } from './lessor.ts'
import type { RegionLog } from './region-log.ts'

type TimeOfLease = ReturnType<Lessor['timeOf']>

export interface LeaseCommandsOptions {
  readonly log: RegionLog
  /** Resolves when others were served. */
  readonly pause: () => Promise<void>
}

export class LeaseCommands {
  readonly #options: LeaseCommandsOptions
  /** The last command that was found for each lease, until it is applied. `ttl` is undefined for an end. */
  readonly #found = new Map<bigint, { readonly offset: number; readonly ttl: number | undefined }>()
  /** First offset that was neither read here nor applied. */
  #end: number
  /** Offset after the last command that replaces all leases. */
  #replacedEnd = 0
  readonly #reading = new Semaphore(1)

  constructor(options: LeaseCommandsOptions, appliedEnd: number) {
    this.#options = options
    this.#end = appliedEnd
  }

  /**
   * Reads everything that is committed now. Resolves with an offset up to which the log must be applied
   * first, because the commands before it are gone or replace all leases.
   */
  async read(): Promise<number> {
    const { committedEnd } = this.#options.log
    if (this.#end < committedEnd) await this.#reading.run(() => this.#readUpTo(committedEnd))
    return this.#replacedEnd
  }

  /**
   * Returns the time of a lease after the commands that were read, or undefined if there is no such lease
   * then. `applied` is its time without them.
   */
  timeOf(lease: bigint, applied: TimeOfLease): TimeOfLease {
    if (!this.#found.has(lease)) return applied
    const { ttl } = this.#found.get(lease)!
    return ttl === undefined ? undefined : (applied ?? { left: ttl, granted: ttl })
  }

  markApplied({ grant, revoke }: KvCommand, offset: number): void {
    this.#end = Math.max(this.#end, offset + 1)
    const lease = (grant ?? revoke)?.lease
    if (lease !== undefined && this.#found.get(lease)?.offset === offset) this.#found.delete(lease)
  }

  /** Begins again, because the machine has got its state from a checkpoint. */
  markRestored(appliedEnd: number): void {
    for (const [lease, { offset }] of this.#found) if (offset < appliedEnd) this.#found.delete(lease)
    this.#end = Math.max(this.#end, appliedEnd)
  }

  async #readUpTo(wantedEnd: number): Promise<void> {
    const { log, pause } = this.#options
    if (this.#end >= wantedEnd) return
    for await (const { start, end, commands } of log.read(this.#end)) {
      if (start > this.#end) this.#replacedEnd = start
      for (const { offset, command } of commands) {
        if (offset < this.#end) continue
        const { grant, revoke, restore } = decodeCommand(command)
        if (grant ?? revoke) this.#found.set((grant ?? revoke)!.lease, { offset, ttl: grant?.ttl })
        if (restore?.replaces) this.#replacedEnd = offset + 1
      }
      this.#end = Math.max(this.#end, end)
      if (this.#end >= wantedEnd) return
      await pause()
    }
    this.#replacedEnd = Math.max(this.#replacedEnd, wantedEnd) // the log cannot be read now
  }
}
