/**
 * Judges what the clients of the key-value store have seen. This file has no state and does no I/O, so its
 * tests can show that it finds each kind of fault.
 *
 * `replay.ts` has the rules that follow from revisions. The rules here follow from times, so that a store
 * whose revisions are wrong cannot satisfy both.
 */

import { findMisfit, type Operation } from '../../support/checkers/linearizability.ts'
import type { KvHistory } from './history.ts'
import { replay } from './replay.ts'

/** The promises of the store, each with the name of the fault that the checker finds if it is broken. */
export const kvPromises = {
  linearizable:
    'keys: all operations can have happened one after another, also transactions over several keys',
  answers: 'keys: every answer is that of a single etcd at its revision, so no write is lost',
  fresh: 'keys: every read sees what its level promises',
  writes: 'keys: every write is carried out at most once, and nothing else changes a key',
  watches: 'keys: every watcher hears of each change once, in order',
  leases: 'keys: no lease ends while it is renewed, and none is used after its end',
  transfers: 'keys: no transfer between accounts makes or loses money',
  replicas: 'keys: all nodes have the same keys and values',
  refusals: 'keys: no client gets a wrong error',
} as const

export type KvPromise = keyof typeof kvPromises

/** Returns the problems of each kind. A correct history has only empty lists. */
export function checkKvHistory(history: KvHistory): Record<KvPromise, string[]> {
  const replayed = replay(history)
  return {
    ...replayed,
    linearizable: [...misfits(history)],
    fresh: [...replayed.fresh, ...staleAnswers(history)],
    leases: [...replayed.leases, ...wrongLeases(history)],
    replicas:
      new Set(history.hashes.map(({ hash }) => hash)).size > 1 ? [JSON.stringify(history.hashes)] : [],
    refusals: [...replayed.refusals, ...history.refusals],
  }
}

/** Returns the first violation of each broken promise, or undefined if the history is correct. */
export function findViolation(history: KvHistory): string | undefined {
  return (
    Object.values(checkKvHistory(history))
      .flatMap(violations => violations.slice(0, 1))
      .join('\n') || undefined
  )
}

const textOf = ({ calledAt, answeredAt, seen, written }: Operation) =>
  `${calledAt.toFixed(1)} to ${answeredAt.toFixed(1)}: saw ${JSON.stringify(seen)}, wrote ${JSON.stringify(written)}`

function* misfits({ operations }: KvHistory): Generator<string> {
  for (const [group, history] of Map.groupBy(operations, one => one.group)) {
    const misfit = findMisfit(history)
    if (misfit) yield `group ${group}: no order explains ${misfit.client}, ${textOf(misfit)}`
  }
}

/** Finds answers with an older revision than some earlier answer whose writes they had to see. */
function* staleAnswers({ operations, oldReads }: KvHistory): Generator<string> {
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

/** Finds leases that have ended too early, and leases that were renewed after their end. */
function* wrongLeases({ leases }: KvHistory): Generator<string> {
  for (const { key, ttlMs, renewals, endedAt: end = Infinity } of leases) {
    const last = Math.max(...renewals)
    if (last > end) yield `${key} had ended at ${end.toFixed(1)}, and was renewed at ${last.toFixed(1)}`
    else if (last + ttlMs > end)
      yield `${key} had ended at ${end.toFixed(1)}, although it was renewed for ${ttlMs} ms at ${last.toFixed(1)}`
  }
}
