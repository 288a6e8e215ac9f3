/**
 * Gives the last keys of one region to another, with their history. It is a split if the receiver is spare,
 * and a merge if the giver becomes spare.
 *
 *     begin copy ─► copy, while the giver serves ─► lock the giver ─► copy the rest ─► lock the receiver ─► commit
 *
 * The keys travel through the receiver's log, so each replica depends only on the log of its own region. The
 * last steps are a transaction, so a crash needs no rule of its own: the next copy removes what is left.
 */
import { isKvError, KvError } from '../errors.ts'
import { lockable } from '../machine/locks.ts'
import type { KvSpan } from '../mvcc/keys.ts'
import { requireRegionResult } from './region-router.ts'
import { RoutedView } from './routed-reads.ts'
import type { TwoPhaseCommitter } from './two-phase-committer.ts'

type History = ReturnType<RoutedView['history']>

/** The keys are locked when a round of the copy had at most this many parts, or after these rounds. */
const LAST_PARTS = 1
const ROUNDS_MAX = 10
/** Number of changes in a command. More would make the receiver's other clients wait. */
const PART_CHANGES = 500

/** Throws ABORTED or WRONG_REGION if another hand-over has interfered. Nothing has changed then. */
export async function migrateRange(
  commits: TwoPhaseCommitter,
  span: KvSpan,
  giver: number,
  receiver: number,
): Promise<void> {
  const { router } = commits
  const copy = await router.take(1)
  const send = async (command: Parameters<typeof router.encode>[0]) =>
    requireRegionResult(await router.propose(receiver, command))
  await send({ beginCopy: { copy, span } })
  const { compactedRevision } = (await router.ask(giver, { describe: {} })).report!
  /** Returns the number of parts. One is under way at a time, which leaves room for the clients. */
  const append = async (history: History) => {
    let parts = 0
    for await (const changes of history) {
      for (let at = 0; at < changes.length; at += PART_CHANGES, parts++)
        await send({
          copy: { copy, firstListed: compactedRevision, changes: changes.slice(at, at + PART_CHANGES) },
        })
    }
    return parts
  }
  let copied = copy
  const catchUp = async (revision: number, ownLock?: number) => {
    const parts = await append(new RoutedView(router, { revision, ownLock }).historyFrom(span, copied + 1))
    copied = revision
    return parts
  }
  let parts = await append(new RoutedView(router, { revision: copy }).history(span, compactedRevision))
  for (let round = 0; parts > LAST_PARTS && round < ROUNDS_MAX; round++)
    parts = await catchUp((await router.now()).revision)
  const lock = { writes: lockable([span]) }
  // The giver also locks the keys after its own, so that it does not take them while its end moves.
  const tail = { writes: lockable([{ from: span.from }]) }
  let hasLocked = false
  const failure = await commits.run(async attempt => {
    try {
      const [locked] = await attempt.prepare(new Map([[giver, { lock: tail, span, gives: true }]]))
      hasLocked = true
      await catchUp(locked!.revision, attempt.id)
      await attempt.prepare(new Map([[receiver, { lock, span, takes: { copy, compactedRevision } }]]))
      const shares = [{ region: giver }, { region: receiver }]
      const { finished } = await attempt.decide({
        decision: { shares },
        handOver: { span, region: receiver },
      })
      await finished.catch(() => {}) // it is committed
      return undefined
    } catch (error) {
      // A part of the copy may have arrived without an answer, so only the wait for the lock is repeated.
      if (!hasLocked && isKvError(error, 'LOCKED', 'NO_LEADER')) throw error
      return error instanceof KvError ? error : Promise.reject(error)
    }
  })
  if (failure) throw failure
}

/** Gives a region that has lost its log the span that the map has for it. */
export async function assignEmptyRange(
  commits: TwoPhaseCommitter,
  span: KvSpan,
  region: number,
): Promise<void> {
  const { router } = commits
  const copy = await router.take(1)
  requireRegionResult(await router.propose(region, { beginCopy: { copy, span } }))
  await commits.run(async attempt => {
    await attempt.prepare(new Map([[region, { lock: { writes: lockable([span]) }, span, takes: { copy } }]]))
    await (await attempt.decide({ decision: { shares: [{ region }] } })).finished
  })
}
