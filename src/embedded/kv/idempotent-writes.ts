/**
 * Carries out each write once, even if the broker that has it dies and the write is sent to the next one.
 *
 * For this, a write is sent in a session of the store. A session has one write at a time, so concurrent
 * writes need several. They are used again and again. A single broker needs none, because its answer cannot
 * get lost.
 */
import type { WriteSession } from '../../kv/machine/sessions.ts'
import type { KvStore } from '../../kv/server/kv-store.ts'
import type { KvLeaderAccess } from './kv-leader-access.ts'
import { hasEnded, requestLease } from './lease.ts'

/** Time after which a session ends on its own, in seconds. */
const SESSION_SECONDS = 3_600

interface FreeSession extends WriteSession {
  /** Time until which the session can have another write. */
  readonly usableUntil: number
}

export class IdempotentWrites {
  readonly #access: KvLeaderAccess
  readonly #free: FreeSession[] = []

  constructor(access: KvLeaderAccess) {
    this.#access = access
  }

  async run<T>(write: (store: KvStore, session?: WriteSession) => Promise<T>): Promise<T> {
    if (!this.#access.nodes.isCluster) return this.#access.once(write)
    for (;;) {
      const { usableUntil, lease, sequence } = this.#takeFree() ?? (await this.#open())
      try {
        const result = await this.#access.repeat(store => write(store, { lease, sequence }))
        this.#free.push({ usableUntil, lease, sequence: sequence + 1 })
        return result
      } catch (error) {
        // A reset has ended the sessions. If this one is new, the program's own lease has ended.
        if (!hasEnded(error) || sequence === 1) throw error
      }
    }
  }

  #takeFree(): FreeSession | undefined {
    const now = this.#access.nodes.clock.mono()
    for (;;) {
      const session = this.#free.pop()
      if (!session || session.usableUntil > now) return session
    }
  }

  async #open(): Promise<FreeSession> {
    const usableUntil = this.#access.nodes.clock.mono() + (SESSION_SECONDS * 1_000) / 2
    return { usableUntil, lease: await requestLease(this.#access, SESSION_SECONDS), sequence: 1 }
  }
}
