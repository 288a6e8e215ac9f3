/**
 * Lets commands wait on the leader of a region until the locks in their way are gone, oldest first. It only
 * saves attempts and keeps anybody from starving: the machine decides who gets a lock.
 *
 * Wait-die (Rosenkrantz, Stearns and Lewis, 1978) prevents deadlocks. A transaction that holds locks in other
 * regions waits only for younger ones.
 */
import type { Clock } from '../../base/clock.ts'
import { type Claim, conflicts, findBlocker } from '../machine/locks.ts'
import type { Machine } from '../machine/machine.ts'

interface Waiter extends Claim {
  readonly age: number
  readonly yieldsBelow: number
  /** Whether its command is on the way into the log. */
  isAdmitted: boolean
  readonly wake: (blockerAge: number | undefined) => void
}

/** Time after which a command goes back to its broker, which knows whether the client still waits. */
const WAIT_MS = 1_000

export class LockQueue {
  readonly #machine: Machine
  readonly #clock: Clock
  /** In the order of their ages. */
  #waiters: Waiter[] = []

  constructor(machine: Machine, clock: Clock) {
    this.#machine = machine
    this.#clock = clock
  }

  /** Calls `run` when nothing is in the way of a claim. Otherwise returns the age of what is. */
  async run<T>(claim: Claim, age: number, yieldsBelow: number, run: () => Promise<T>): Promise<T | number> {
    const { promise, resolve: wake } = Promise.withResolvers<number | undefined>()
    const waiter = { ...claim, age, yieldsBelow, isAdmitted: false, wake }
    this.#waiters.splice(this.#waiters.findLastIndex(one => one.age <= age) + 1, 0, waiter)
    const timer = this.#clock.after(WAIT_MS, () => wake(age), 'kv-lock-wait')
    this.check()
    try {
      return (await promise) ?? (await run())
    } finally {
      timer.cancel()
      this.#waiters = this.#waiters.filter(one => one !== waiter)
      this.check()
    }
  }

  /** Returns the age of a waiter that comes before a new transaction. */
  findOlder(claim: Claim, age: number): number | undefined {
    return this.#waiters.find(one => one.age < age && conflicts(one, claim))?.age
  }

  /** Wakes those whose turn it is, and those that must yield. */
  check(): void {
    const locks = this.#machine.shard?.locks ?? []
    for (const waiter of this.#waiters) {
      if (waiter.isAdmitted) continue
      const ages = [findBlocker(locks, waiter), this.findOlder(waiter, waiter.age)]
      const blockerAge = Math.min(...ages.map(age => age ?? Infinity))
      waiter.isAdmitted = blockerAge === Infinity
      if (waiter.isAdmitted) waiter.wake(undefined)
      else if (blockerAge < waiter.yieldsBelow) waiter.wake(blockerAge)
    }
  }
}
