/**
 * Finds the broker that leads the key-value store. If it dies or is replaced, tries again with the next one.
 */

import type { Timer } from '../../base/clock.ts'
import { isKvError, KvError, type KvErrorName } from '../../kv/errors.ts'
import type { KvStore } from '../../kv/server/kv-store.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { KV_TOPIC } from '../../protocol/internal/topic-names.ts'
import { isTemporaryError, type LiveNode, type LiveNodes } from '../live-nodes.ts'

/** Errors after which a write may have taken effect. */
const UNSURE: ReadonlySet<KvErrorName> = new Set(['LEADER_CHANGED', 'STOPPED', 'TIMED_OUT'])

/** Time after which an operation that still waits notices that another broker leads. */
const POLL_MS = 50

/** The store of the broker that leads. */
export interface KvLeader {
  readonly store: KvStore
  /**
   * Returns the result of the broker's work. Rejects with LEADER_CHANGED if the broker dies first, or if
   * another one leads, because the broker may be cut off from it.
   */
  readonly whileLeading: <T>(work: Promise<T>) => Promise<T>
}

/** A watch or a lease, which ends when the broker closes. */
interface Running {
  end(): void
}

export class KvLeaderAccess {
  readonly nodes: LiveNodes
  readonly running = new Set<Running>()
  #isClosed = false

  constructor(nodes: LiveNodes) {
    this.nodes = nodes
  }

  /** Whether the store has been used. Until then, it does not exist. */
  get exists(): boolean {
    return this.nodes.newest.cluster.metadata.findTopic(KV_TOPIC) !== undefined
  }

  /** Returns the store of the broker that leads. */
  async open(): Promise<KvLeader> {
    if (this.#isClosed) throw new Error('the broker is closed')
    return this.nodes.retrying(async () => {
      const { newestNode } = this.nodes
      if (!this.exists) await newestNode.whileRunning(newestNode.context.store.open())
      const leader = this.nodes.findLeader(KV_TOPIC)
      if (!leader) throw new KvError('NO_LEADER')
      const store = await leader.whileRunning(leader.context.store.open())
      return { store, whileLeading: work => this.#whileLeading(leader, work) }
    }, isTemporary)
  }

  /** Carries out an operation that may be repeated, even if it may have taken effect. */
  repeat<T>(operation: (store: KvStore) => Promise<T>): Promise<T> {
    return this.nodes.retrying(
      () => this.#attempt(operation),
      error => isTemporary(error) || isOutcomeUnknown(error),
    )
  }

  /** Carries out an operation, which is only repeated if it has certainly not taken effect. */
  once<T>(operation: (store: KvStore) => Promise<T>): Promise<T> {
    return this.nodes.retrying(() => this.#attempt(operation), isTemporary)
  }

  /** Ends all watches, and renews no more leases. */
  close(): void {
    this.#isClosed = true
    for (const one of this.running) one.end()
  }

  async #attempt<T>(operation: (store: KvStore) => Promise<T>): Promise<T> {
    const { store, whileLeading } = await this.open()
    return whileLeading(operation(store))
  }

  async #whileLeading<T>({ context, whileRunning }: LiveNode, work: Promise<T>): Promise<T> {
    let timer: Timer | undefined
    const replaced = new Promise<never>((_, reject) => {
      const check = () => {
        const leader = this.nodes.isRunning ? this.nodes.findLeader(KV_TOPIC) : undefined
        if (leader && leader.context !== context) reject(new KvError('LEADER_CHANGED'))
        else timer = this.nodes.clock.after(POLL_MS, check, 'embedded-leader')
      }
      if (this.nodes.isCluster) check()
    })
    try {
      return await Promise.race([whileRunning(work), replaced])
    } catch (error) {
      throw error instanceof KafkaError ? new KvError('LEADER_CHANGED') : error
    } finally {
      timer?.cancel()
    }
  }
}

function isTemporary(error: unknown): boolean {
  return isTemporaryError(error) || isKvError(error, 'NO_LEADER')
}

export function isOutcomeUnknown(error: unknown): boolean {
  return error instanceof KvError && UNSURE.has(error.error)
}
