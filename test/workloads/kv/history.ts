/**
 * Records what the clients of the key-value store have seen in a run. `checker.ts` judges it. A history has
 * only plain values, so that tests can write one by hand, and a failed run can store it.
 *
 * Every request that may change a watched key is among the calls. All times are in milliseconds, on one
 * monotonic clock.
 */
import type { Operation } from '../../support/checkers/linearizability.ts'
import type { Change, Keys, Request } from './model.ts'
import type { Delivery, Reply } from './requests.ts'

/** A request. Its outcome is unknown if it has neither `reply` nor `error`. */
export interface Call {
  readonly request: Request
  /** Highest revision that any client had seen when this one was first sent. */
  readonly floor: number
  /** Revision of the last compaction that was answered by then. */
  readonly compacted: number
  reply?: Reply
  /** An error which says that nothing was changed. */
  error?: string
  /** Revision of the last compaction that was sent before the error came. */
  compacting?: number
  /** Number of calls that were sent before the error came. */
  endedAt?: number
}

export interface Watch {
  readonly keys: Keys
  /** 0 if it wants what comes after its beginning. */
  readonly start: number
  /** Number of calls that were sent before it had begun. */
  readonly begunAt: number
  readonly deliveries: Delivery[]
  /** Revision of the last compaction that was sent before its last delivery. */
  compacting: number
  /** Whether it must have delivered all changes up to the last one. */
  readonly isComplete?: boolean
}

/** A linearizable read or a write, in the form that the search for an order needs. */
export interface RegisterOperation extends Operation {
  readonly client: string
  readonly group: string
  /** The revision in the answer. It is that of the write, or the newest one at the time of the read. */
  readonly revision: number | undefined
}

/** A read that may miss the newest writes. */
export interface OldRead {
  readonly calledAt: number
  readonly answeredAt: number
  readonly revision: number
  /** The read must see this revision. */
  readonly minRevision: number
  /** The read must see all writes that were answered before this time. */
  readonly seesUntil: number
}

/** A lease, to which a single key belongs. */
export interface LeaseLife {
  readonly key: string
  readonly ttlMs: number
  /** The times at which successful renewals were sent. The first one is that of the grant. */
  readonly renewals: number[]
  /** The time at which a client or a watcher first heard that the lease had ended. */
  endedAt?: number
}

/** The checksum of all keys and values on a node. */
export interface NodeHash {
  readonly node: string
  readonly hash: number
}

export interface KvHistory {
  /** The keys whose numbers must add up to 0. */
  readonly accounts: readonly string[]
  /** In the order in which they were sent. */
  readonly calls: Call[]
  /** What one watch of all keys has delivered. */
  readonly changes: Change[]
  readonly watches: Watch[]
  readonly operations: RegisterOperation[]
  readonly oldReads: OldRead[]
  readonly leases: LeaseLife[]
  readonly hashes: NodeHash[]
  /** Answers that a client must never get, whatever happens to the nodes. */
  readonly refusals: string[]
}

export class KvRecorder {
  readonly history: KvHistory
  /** Highest revision that any client has seen. */
  seen = 0
  /** Revision of the last compaction that was answered. */
  compacted = 0

  constructor(accounts: readonly string[]) {
    this.history = {
      accounts,
      calls: [],
      changes: [],
      watches: [],
      operations: [],
      oldReads: [],
      leases: [],
      hashes: [],
      refusals: [],
    }
  }

  see(revision: number): void {
    this.seen = Math.max(this.seen, revision)
  }

  /** Notes a request that is about to be sent. */
  note(request: Request, floor = this.seen): Call {
    const call = { request, floor, compacted: this.compacted }
    this.history.calls.push(call)
    return call
  }

  /** Notes a request, and the reply that `send` gets for it. */
  async call(
    request: Request,
    send: () => Promise<Reply | undefined>,
    floor?: number,
  ): Promise<Reply | undefined> {
    const call = this.note(request, floor)
    const reply = await send()
    if (!reply) return undefined
    call.reply = reply
    this.see(reply.revision)
    return reply
  }

  /** Notes a watch that must deliver all changes from `start` on. Returns the list for its deliveries. */
  noteCompleteWatch(keys: Keys, start: number): Delivery[] {
    const deliveries: Delivery[] = []
    this.history.watches.push({ keys, start, begunAt: 0, deliveries, compacting: 0, isComplete: true })
    return deliveries
  }
}
