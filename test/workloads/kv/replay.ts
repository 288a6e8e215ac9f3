/**
 * Judges what the clients of a store have seen. It replays the changes in the order of their revisions on one
 * map (`model`), and compares every answer and every watch with that.
 *
 * The changes come from one watch of all keys of the workload. It is not trusted:
 * - Each revision must be exactly what one request does to the state before it, and no request has two.
 * - Each answer must be that of the map at its revision, so an answered change cannot be missing.
 * - A change has a higher revision than all that anybody had seen when it was sent. A request that changes
 *   nothing sees all changes up to those.
 */

import { isDeepStrictEqual as same } from 'node:util'
import type { Call, KvHistory, Watch } from './history.ts'
import { type Change, Evaluation, includes, operationsOf, type State } from './model.ts'
import type { Reply } from './requests.ts'

interface Step {
  readonly revision: number
  readonly changes: Change[]
  readonly state: Map<string, NonNullable<Change['entry']>>
  /** The call whose answer has this change. */
  call?: Call
}

type Verdict = Record<
  'answers' | 'fresh' | 'writes' | 'watches' | 'leases' | 'transfers' | 'refusals',
  string[]
>

/** One defect can make every later answer wrong. */
const VIOLATIONS_MAX = 20

/** Returns the first things that one etcd could not have done, by the promise that they break. */
export function replay(history: KvHistory): Verdict {
  return new Replay(history).judge()
}

class Replay {
  readonly #history: KvHistory
  readonly #steps: Step[] = [{ revision: 0, changes: [], state: new Map() }]
  readonly #verdict: Verdict = {
    answers: [],
    fresh: [],
    writes: [],
    watches: [],
    leases: [],
    transfers: [],
    refusals: [],
  }

  constructor(history: KvHistory) {
    this.#history = history
  }

  judge(): Verdict {
    const { accounts, calls, changes, watches } = this.#history
    for (const change of changes) this.#replay(change)
    for (const call of calls) {
      if (call.reply) this.#checkReply(call, call.reply)
      else if (call.error)
        this.#check('refusals', this.#mayFail(call), `there is no reason for ${call.error}`, call)
    }
    this.#checkUnanswered()
    for (const { revision, state } of this.#steps) {
      const sum = accounts.reduce((sum, key) => sum + Number.parseInt(state.get(key)?.value ?? '0', 10), 0)
      this.#check('transfers', sum === 0, `the accounts have the sum ${sum} at revision ${revision}`)
    }
    for (const watch of watches) this.#checkWatch(watch)
    return this.#verdict
  }

  #check(promise: keyof Verdict, isKept: unknown, text: string, ...evidence: unknown[]): void {
    if (isKept || this.#verdict[promise].length >= VIOLATIONS_MAX) return
    this.#verdict[promise].push([text, ...evidence.map(fact => JSON.stringify(fact))].join('\n'))
  }

  #replay(change: Change): void {
    const { revision, key, entry } = change
    const last = this.#steps.at(-1)!
    this.#check(
      'watches',
      revision >= last.revision,
      `a watch has delivered revision ${revision} after ${last.revision}`,
    )
    if (revision > last.revision) this.#steps.push({ revision, changes: [], state: new Map(last.state) })
    const { changes, state } = this.#steps.at(-1)!
    changes.push(change)
    if (entry) state.set(key, entry)
    else state.delete(key)
  }

  /** Returns the number of the last change at or below a revision. */
  #rankOf(revision: number): number {
    let [low, high] = [0, this.#steps.length - 1]
    while (low < high) {
      const middle = Math.ceil((low + high) / 2)
      if (this.#steps[middle]!.revision <= revision) low = middle
      else high = middle - 1
    }
    return low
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
      this.#check('leases', !late, 'a key has got a lease that had ended', call, late)
    }
    const after = this.#evaluate(call, rank)
    const isIdle = after.changes.length === 0 && !after.lacksKey && same(after.answer, answer)
    const before = rank > 0 && step.revision === revision ? this.#evaluate(call, rank - 1) : undefined
    // The answer to a revocation does not tell whether it has deleted keys, so it is judged as unanswered.
    if (!isIdle) {
      const fits = before && this.#hasMade(call, rank) && same(before.answer, answer)
      this.#check(
        'answers',
        fits,
        `the answer at revision ${revision} is wrong`,
        call,
        before ?? after,
        step.changes,
      )
      if (!fits) return
      this.#check('writes', !step.call, `two writes have the revision ${revision}`, call, step.call)
      this.#check('fresh', revision > floor, `write ${revision} was sent after ${floor} was seen`, call)
      step.call = call
    } else if (!('range' in request && request.range.serializable)) {
      this.#check(
        'fresh',
        rank >= this.#rankOf(floor),
        `an answer at ${revision} is stale, because ${floor} was seen`,
        call,
      )
      const isKept = !('range' in request) || (request.range.revision ?? Infinity) >= call.compacted
      this.#check('answers', isKept, 'a compacted revision was read', call)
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
      this.#check(
        'writes',
        isExplained,
        `revision ${revision} is the work of no request, or of one that has another`,
        changes,
      )
    }
  }

  #checkWatch({ keys, start, begunAt, deliveries, compacting, isComplete }: Watch): void {
    const { calls } = this.#history
    const later = new Set(calls.slice(begunAt))
    const firstLater = this.#steps.find(({ call }) => call && later.has(call))?.revision ?? Infinity
    let from = start || Math.min(firstLater, deliveries[0]?.changes[0]?.revision ?? Infinity)
    // What a change has replaced may be compacted.
    const plain = (one: Change) => (one.revision <= compacting ? { ...one, previous: undefined } : one)
    const end = isComplete ? [{ revision: Infinity, changes: [] }] : []
    for (const delivery of [...deliveries, ...end]) {
      const due = this.#steps
        .slice(this.#rankOf(from - 1) + 1, this.#rankOf(delivery.revision) + 1)
        .flatMap(({ changes }) => changes.filter(({ key }) => includes(keys, key)))
      const text = 'a watch has missed, repeated or reordered a change'
      this.#check(
        'watches',
        same(delivery.changes.map(plain), due.map(plain)),
        text,
        { keys, start, from },
        delivery,
        due,
      )
      from = Math.max(from, delivery.revision + 1)
    }
  }
}
