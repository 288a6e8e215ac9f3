/**
 * Judges what the clients of a store have seen. It replays the changes in the order of their revisions on one
 * map (`store-model`), and compares every answer and every watch with that.
 *
 * The changes come from one watch of the whole store. The judge does not trust it:
 * - Each revision must be exactly what one request does to the state before it, and no request has two.
 * - Each answer must be that of the map at its revision, so an answered change cannot be missing.
 * - A change has a higher revision than all that anybody had seen when it was sent. A request that changes
 *   nothing sees all changes up to those.
 */
import { isDeepStrictEqual as same } from 'node:util'
import { ACCOUNTS } from './random-requests.ts'
import {
  type Change,
  Evaluation,
  includes,
  type Keys,
  operationsOf,
  type Request,
  type State,
} from './store-model.ts'
import type { Delivery, Reply } from './store-requests.ts'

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
}

export interface StoreHistory {
  /** In the order in which they were sent. */
  readonly calls: Call[]
  readonly changes: Change[]
  readonly watches: Watch[]
}

interface Step {
  readonly revision: number
  readonly changes: Change[]
  readonly state: Map<string, NonNullable<Change['entry']>>
  /** The call whose answer has this change. */
  call?: Call
}

class Misfit extends Error {}

function check(isTrue: unknown, text: string, ...evidence: unknown[]): asserts isTrue {
  if (!isTrue) throw new Misfit([text, ...evidence.map(one => JSON.stringify(one))].join('\n'))
}

/** Returns the first thing that one etcd could not have done, or undefined. */
export function findViolation(history: StoreHistory): string | undefined {
  try {
    new Judge(history).judge()
    return undefined
  } catch (error) {
    if (error instanceof Misfit) return error.message
    throw error
  }
}

class Judge {
  readonly #history: StoreHistory
  readonly #steps: Step[] = [{ revision: 0, changes: [], state: new Map() }]

  constructor(history: StoreHistory) {
    this.#history = history
  }

  judge(): void {
    const { calls, changes, watches } = this.#history
    for (const change of changes) this.#replay(change)
    for (const call of calls) {
      if (call.reply) this.#checkReply(call, call.reply)
      else if (call.error) check(this.#mayFail(call), `there is no reason for ${call.error}`, call)
    }
    this.#checkUnanswered()
    for (const { revision, state } of this.#steps) {
      const sum = ACCOUNTS.reduce((sum, key) => sum + Number.parseInt(state.get(key)?.value ?? '0', 10), 0)
      check(sum === 0, `the accounts have the sum ${sum} at revision ${revision}`)
    }
    for (const watch of watches) this.#checkWatch(watch)
  }

  #replay(change: Change): void {
    const { revision, key, entry } = change
    const last = this.#steps.at(-1)!
    check(revision >= last.revision, `a watch has delivered revision ${revision} after ${last.revision}`)
    if (revision > last.revision) this.#steps.push({ revision, changes: [], state: new Map(last.state) })
    const { changes, state } = this.#steps.at(-1)!
    changes.push(change)
    if (entry) state.set(key, entry)
    else state.delete(key)
  }

  /** Returns the number of the last change at or below a revision. */
  #rankOf(revision: number): number {
    return this.#steps.findLastIndex(step => step.revision <= revision)
  }

  /** Carries out a request after the change with a rank, as if it were the next change. */
  #evaluate({ request }: Call, rank: number): Evaluation {
    const stateAt = (revision: number): State => this.#steps[this.#rankOf(revision)]!.state
    const revision = this.#steps[rank + 1]?.revision ?? Number.MAX_SAFE_INTEGER
    return new Evaluation(request, this.#steps[rank]!.state, revision, stateAt)
  }

  #hasMade(call: Call, rank: number): boolean {
    const { changes, lacksKey } = this.#evaluate(call, rank - 1)
    return !lacksKey && same(changes, this.#steps[rank]!.changes)
  }

  #checkReply(call: Call, { revision, answer }: Reply): void {
    const { request, floor } = call
    const rank = this.#rankOf(revision)
    const step = this.#steps[rank]!
    if ('revoke' in request) {
      const late = this.#history.changes.find(
        one => one.revision > revision && one.entry?.lease === request.revoke,
      )
      check(!late, 'a key has got a lease that had ended', call, late)
    }
    const after = this.#evaluate(call, rank)
    const isIdle = after.changes.length === 0 && !after.lacksKey && same(after.answer, answer)
    const before = rank > 0 && step.revision === revision ? this.#evaluate(call, rank - 1) : undefined
    // The answer to a revocation does not tell whether it has deleted keys, so it is judged as unanswered.
    if (!isIdle) {
      const fits = before && this.#hasMade(call, rank) && same(before.answer, answer)
      check(fits, `the answer at revision ${revision} is wrong`, call, before ?? after, step.changes)
      check(!step.call, `two writes have the revision ${revision}`, call, step.call)
      check(revision > floor, `write ${revision} was sent after ${floor} was seen`, call)
      step.call = call
    } else if (!('range' in request && request.range.serializable)) {
      check(rank >= this.#rankOf(floor), `an answer at ${revision} is stale, because ${floor} was seen`, call)
      const isKept = !('range' in request) || (request.range.revision ?? Infinity) >= call.compacted
      check(isKept, 'a compacted revision was read', call)
    }
  }

  #mayFail(call: Call): boolean {
    const { request, error, floor, compacting = 0, endedAt } = call
    const operations = operationsOf(request)
    if (error === 'COMPACTED')
      return operations.some(one => 'range' in one && (one.range.revision ?? Infinity) < compacting)
    if (error === 'KEY_NOT_FOUND') {
      const first = this.#rankOf(floor)
      return this.#steps.some((_, rank) => rank >= first && this.#evaluate(call, rank).lacksKey)
    }
    if (error !== 'LEASE_NOT_FOUND') return false
    const others = this.#history.calls.slice(0, endedAt).filter(other => other !== call)
    const ending = others.flatMap(other => ('revoke' in other.request ? other.request.revoke : []))
    // A key may still have a lease that is ending.
    const leasesOf = (key: string) =>
      this.#steps.slice(this.#rankOf(floor)).map(({ state }) => state.get(key)?.lease)
    return operations
      .flatMap(one => {
        if ('put' in one) return one.put.keepsLease ? leasesOf(one.put.key) : one.put.lease
        return 'revoke' in one ? one.revoke : []
      })
      .some(lease => lease !== undefined && ending.includes(lease))
  }

  /**
   * Gives each remaining revision a call of its own. Deletions have no value that tells who has sent them, so
   * an earlier choice may have to be changed (a bipartite matching).
   */
  #checkUnanswered(): void {
    const open = this.#history.calls.filter(
      ({ request, reply, error }) => !error && (!reply || 'revoke' in request),
    )
    const ranks = new Map<Call, number>()
    const assign = (rank: number, tried: Set<Call>): boolean =>
      open.some(call => {
        const { revision } = this.#steps[rank]!
        // If another broker has deleted the keys first, a revocation reports a later revision.
        const mayBe = call.floor < revision && (call.reply?.revision ?? revision) >= revision
        if (!mayBe || tried.has(call) || !this.#hasMade(call, rank)) return false
        tried.add(call)
        if (ranks.has(call) && !assign(ranks.get(call)!, tried)) return false
        ranks.set(call, rank)
        return true
      })
    for (const [rank, { revision, changes, call }] of this.#steps.entries()) {
      const isExplained = rank === 0 || call || assign(rank, new Set())
      check(
        isExplained,
        `revision ${revision} is the work of no request, or of one that has another`,
        changes,
      )
    }
  }

  #checkWatch({ keys, start, begunAt, deliveries, compacting }: Watch): void {
    const { calls, changes } = this.#history
    const later = new Set(calls.slice(begunAt))
    const firstLater = this.#steps.find(({ call }) => call && later.has(call))?.revision ?? Infinity
    let from = start || Math.min(firstLater, deliveries[0]?.changes[0]?.revision ?? Infinity)
    // What a change has replaced may be compacted.
    const plain = (one: Change) => (one.revision <= compacting ? { ...one, previous: undefined } : one)
    for (const delivery of deliveries) {
      const due = changes.filter(
        ({ revision, key }) => revision >= from && revision <= delivery.revision && includes(keys, key),
      )
      const text = 'a watch has missed, repeated or reordered a change'
      check(same(delivery.changes.map(plain), due.map(plain)), text, { keys, start, from }, delivery, due)
      from = Math.max(from, delivery.revision + 1)
    }
  }
}
