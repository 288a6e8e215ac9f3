/**
 * Judges what the clients of the key-value store have seen. This file has no state and does no I/O, so its
 * tests can show that it finds each kind of fault.
 *
 * The changes that the watchers have heard of are the reference. They must agree with each other, and with
 * every answer. A write without an answer may be among them or not, but never twice.
 */
import { findMisfit, type Operation } from '../../support/checkers/linearizability.ts'
import { leased } from './lease-holder.ts'
import type { Change, StoreHistory, Watched } from './store-history.ts'

/** The promises of the store, each with the name of the fault that the checker finds if it is broken. */
export const storePromises = {
  linearizable:
    'keys: all operations can have happened one after another, also transactions over several keys',
  fresh: 'keys: every read sees what its level promises',
  writes: 'keys: every write is carried out once, and has the revision of its answer',
  watches: 'keys: every watcher hears of each change once, in order',
  leases: 'keys: no lease ends while it is renewed, and none is renewed after its end',
  transfers: 'keys: no transfer between accounts makes or loses money',
  replicas: 'keys: all nodes have the same keys and values',
  refusals: 'keys: no client gets a wrong error',
} as const

export type StoreFault = keyof typeof storePromises

/** Returns the problems of each kind. A correct history has only empty lists. */
export function checkStore(history: StoreHistory): Record<StoreFault, string[]> {
  const [reference = { watcher: 'nobody', changes: [] }] = history.watches
  const changes = new Changes(reference.changes)
  return {
    linearizable: [...misfits(history)],
    fresh: [...wrongStates(history, changes), ...staleAnswers(history)],
    writes: [...wrongWrites(history, changes)],
    watches: history.watches.flatMap(watched => [...wrongWatch(watched, reference)]),
    leases: [...wrongLeases(history)],
    transfers: history.audits
      .filter(({ sum }) => sum !== 0)
      .map(({ revision, sum }) => `the accounts add up to ${sum} at revision ${revision}`),
    replicas:
      new Set(history.hashes.map(({ hash }) => hash)).size > 1 ? [JSON.stringify(history.hashes)] : [],
    refusals: history.refusals,
  }
}

/** All changes, by revision and by key. */
class Changes {
  readonly byRevision: ReadonlyMap<number, readonly Change[]>
  readonly #byKey: ReadonlyMap<string, readonly Change[]>

  constructor(changes: readonly Change[]) {
    this.byRevision = Map.groupBy(changes, ({ revision }) => revision)
    this.#byKey = Map.groupBy(changes, ({ key }) => key)
  }

  /** Returns the value of a key at a revision. */
  valueAt(key: string, revision: number): string | null {
    return this.#byKey.get(key)?.findLast(change => change.revision <= revision)?.value ?? null
  }
}

const textOf = ({ calledAt, answeredAt, seen, written }: Operation) =>
  `${calledAt.toFixed(1)} to ${answeredAt.toFixed(1)}: saw ${JSON.stringify(seen)}, wrote ${JSON.stringify(written)}`

function* misfits({ operations }: StoreHistory): Generator<string> {
  for (const [group, history] of Map.groupBy(operations, one => one.group)) {
    const misfit = findMisfit(history)
    if (misfit) yield `group ${group}: no order explains ${misfit.client}, ${textOf(misfit)}`
  }
}

/** Finds reads that disagree with the changes up to their revision. */
function* wrongStates({ operations, oldReads }: StoreHistory, changes: Changes): Generator<string> {
  const reads = operations.filter(({ written }) => Object.keys(written).length === 0)
  for (const { revision, seen } of [...reads, ...oldReads]) {
    for (const [key, value] of Object.entries(seen)) {
      const expected = changes.valueAt(key, revision!)
      if (value !== expected) yield `${key} had ${value} at revision ${revision}, and not ${expected}`
    }
  }
}

/** Finds answers with an older revision than some earlier answer whose writes they had to see. */
function* staleAnswers({ operations, oldReads }: StoreHistory): Generator<string> {
  const answered = [...operations, ...oldReads]
    .filter(({ revision }) => revision !== undefined)
    .toSorted((a, b) => a.answeredAt - b.answeredAt)
  const bounded = [
    ...operations.map(one => ({ ...one, seesUntil: one.calledAt, minRevision: 0 })),
    ...oldReads,
  ].toSorted((a, b) => a.seesUntil - b.seesUntil)
  let newest = 0
  let next = 0
  for (const { revision, calledAt, seesUntil, minRevision } of bounded) {
    for (; next < answered.length && answered[next]!.answeredAt < seesUntil; next++)
      newest = Math.max(newest, answered[next]!.revision!)
    const wanted = Math.max(minRevision, seesUntil === -Infinity ? 0 : newest)
    if (revision !== undefined && revision < wanted)
      yield `the answer to a request at ${calledAt.toFixed(1)} has revision ${revision}, and not ${wanted}`
  }
}

/** Finds writes that are missing, that have happened twice, or that nobody has sent. */
function* wrongWrites({ operations }: StoreHistory, changes: Changes): Generator<string> {
  const sent = new Set(operations.flatMap(({ written }) => Object.values(written)))
  const revisions = new Map<string, number>()
  for (const { key, value, revision } of [...changes.byRevision.values()].flat()) {
    if (value === null || !key.includes('/') || key.startsWith(leased)) continue
    if (!sent.has(value)) yield `${key} got ${value} at revision ${revision}, which nobody has written`
    if (revisions.has(value))
      yield `${value} was written at the revisions ${revisions.get(value)} and ${revision}`
    revisions.set(value, revision)
  }
  for (const { seen, written, revision, client } of operations) {
    if (revision === undefined) continue
    // The deletion of a missing key changes nothing.
    const expected = Object.entries(written).filter(([key, value]) => value !== null || seen[key] !== null)
    if (expected.length === 0) continue
    const found = (changes.byRevision.get(revision) ?? []).map(({ key, value }) => [key, value] as const)
    if (JSON.stringify(found.toSorted()) === JSON.stringify(expected.toSorted())) continue
    const wrote = JSON.stringify(expected)
    yield `${client} wrote ${wrote} at revision ${revision}, which has ${JSON.stringify(found)}`
  }
}

/** Finds the first change that a watcher has missed, or has heard of twice or too late. */
function* wrongWatch({ watcher, changes }: Watched, reference: Watched): Generator<string> {
  const late = changes.findIndex(({ revision }, at) => revision < (changes[at - 1]?.revision ?? 0))
  if (late >= 0) yield `${watcher} heard of ${changes[late]!.revision} after ${changes[late - 1]!.revision}`
  const nameOf = (change: Change | undefined) =>
    change ? `${change.key} = ${change.value} at revision ${change.revision}` : 'nothing'
  const length = Math.max(changes.length, reference.changes.length)
  for (let at = 0; at < length; at++) {
    const [mine, theirs] = [nameOf(changes[at]), nameOf(reference.changes[at])]
    if (mine === theirs) continue
    yield `${watcher} heard of ${mine}, and ${reference.watcher} of ${theirs}`
    return
  }
}

/** Finds leases that have ended too early, and leases that were renewed after their end. */
function* wrongLeases({ leases, watches }: StoreHistory): Generator<string> {
  const ends = new Map<string, number>()
  for (const { key, value, heardAt } of watches.flatMap(({ changes }) => changes))
    if (value === null) ends.set(key, Math.min(heardAt, ends.get(key) ?? Infinity))
  for (const { key, ttlMs, renewals, endedAt = Infinity } of leases) {
    const end = Math.min(endedAt, ends.get(key) ?? Infinity)
    const last = Math.max(...renewals)
    if (last > end) yield `${key} had ended at ${end.toFixed(1)}, and was renewed at ${last.toFixed(1)}`
    else if (last + ttlMs > end)
      yield `${key} had ended at ${end.toFixed(1)}, although it was renewed for ${ttlMs} ms at ${last.toFixed(1)}`
  }
}
