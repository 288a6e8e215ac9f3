/**
 * Lets commands wait on the leader of a region until the locks in their way are gone, oldest first. It only
 * saves attempts and keeps anybody from starving: the machine decides who gets a lock.
 *
 * Wait-die (Rosenkrantz, Stearns and Lewis, 1978) prevents deadlocks. A transaction that holds locks in other
 * regions waits only for younger ones.
 *
 * Invariant: a waiter is compared with the others only when it arrives, and when its blocker has gone. Those
 * of a contended key form a chain, so a released lock wakes one of them.
 */

import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { KvMachine } from '../machine/kv-machine.ts'
import { conflicts, findBlocker, type LockClaim } from '../machine/locks.ts'

interface Waiter extends LockClaim {
  readonly age: number
  readonly left: PromiseWithResolvers<void>
}

/** Time after which a command goes back to its broker, which knows whether the client still waits. */
const WAIT_MS = 1_000

export class LockQueue {
  readonly #machine: Pick<KvMachine, 'shard'>
  readonly #clock: Clock
  readonly #turns: SchedulingGroup
  /** In the order of their ages. One whose command is on the way into the log is still here. */
  readonly #waiters: Waiter[] = []
  /** The releases for which somebody waits, by the id of the lock. */
  readonly #releases = new Map<number, PromiseWithResolvers<void>>()

  constructor(machine: Pick<KvMachine, 'shard'>, clock: Clock, turns: SchedulingGroup) {
    this.#machine = machine
    this.#clock = clock
    this.#turns = turns
  }

  /** Calls `run` when nothing is in the way of a claim. Otherwise returns the age of what is. */
  async run<T>(
    claim: LockClaim,
    age: number,
    yieldsBelow: number,
    run: () => Promise<T>,
  ): Promise<T | number> {
    const waiter = { ...claim, age, left: Promise.withResolvers<void>() }
    this.#waiters.splice(this.#waiters.findLastIndex(one => one.age <= age) + 1, 0, waiter)
    try {
      return (await this.#wait(waiter, yieldsBelow)) ?? (await run())
    } finally {
      this.#waiters.splice(this.#waiters.indexOf(waiter), 1)
      waiter.left.resolve()
    }
  }

  /** Returns the age of a waiter that comes before a new transaction. */
  async findOlder(claim: LockClaim, age: number): Promise<number | undefined> {
    if (this.#waiters.length > 0) await this.#turns.wait()
    return this.#predecessorOf(claim, age)?.age
  }

  /** Wakes those whose lock is gone. Must be called when the machine has applied commands. */
  recordProgress(): void {
    if (this.#releases.size === 0) return
    const held = new Set(this.#machine.shard?.locks.map(({ id }) => id))
    for (const [id, release] of this.#releases) {
      if (held.has(id)) continue
      this.#releases.delete(id)
      release.resolve()
    }
  }

  /** Resolves with undefined when it is the waiter's turn, and otherwise with the age of its blocker. */
  async #wait(waiter: Waiter, yieldsBelow: number): Promise<number | undefined> {
    const endMs = this.#clock.mono() + WAIT_MS
    do {
      await this.#turns.wait()
      const blocker =
        this.#predecessorOf(waiter, waiter.age) ?? findBlocker(this.#machine.shard?.locks ?? [], waiter)
      if (!blocker || blocker.age < yieldsBelow) return blocker?.age
      const gone = 'left' in blocker ? blocker.left : this.#releaseOf(blocker.id)
      const leftMs = Math.max(0, Math.ceil(endMs - this.#clock.mono()))
      await waitAtMost(this.#clock, leftMs, gone.promise, 'kv-lock-wait')
    } while (this.#clock.mono() < endMs)
    return waiter.age
  }

  #predecessorOf(claim: LockClaim, age: number): Waiter | undefined {
    return this.#waiters.findLast(one => one.age < age && conflicts(one, claim))
  }

  #releaseOf(id: number): PromiseWithResolvers<void> {
    const release = this.#releases.get(id) ?? Promise.withResolvers<void>()
    this.#releases.set(id, release)
    return release
  }
}
