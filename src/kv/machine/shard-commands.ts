/**
 * Applies the commands with which a region takes part in transactions and hand-overs.
 *
 * Invariants:
 * - A region checks when it applies a command that it owns the keys, and that no lock is in the way. So a
 *   stale map costs one attempt, and regions need no epochs.
 * - A hand-over waits for all other locks, so a lock never changes its region.
 * - `resolve` writes at the revision of the decision, which is below the region's newest stamp. Until then,
 *   the lock keeps readers of later revisions away.
 * - No lock is older than the compacted revision.
 */
import { decodeStored, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import type { EngineOperation } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import type { TxnRequest } from '../messages.ts'
import { txnFootprintOf, writeIn, writesOf } from '../mvcc/footprint.ts'
import {
  ALL_LEASED,
  EVERYTHING,
  historyRange,
  isInSpan,
  type KvSpan,
  keyOfLeased,
  latestRange,
  leasedRange,
  preparedKey,
  spanOf,
} from '../mvcc/keys.ts'
import { contains, hullOf, overlaps, spanFrom, storedSpan } from '../mvcc/spans.ts'
import { MvccTransaction } from '../mvcc/transaction.ts'
import { chunksOf, type EngineReader } from '../mvcc/view.ts'
import type { WriteSet } from '../mvcc/write-set.ts'
import type { KvCommand } from './command.ts'
import type { CommandEffects } from './effects.ts'
import { findBlocker, type LockClaim, lockable } from './locks.ts'
import type { KvMachineState } from './machine-state.ts'
import { operationsOfChanges } from './restore.ts'
import { PrepareCommand, type ResolveCommand, type Shard } from './shard-messages.ts'

/** The machine, while it applies one command. */
export interface ApplyContext {
  readonly engine: EngineReader
  readonly state: KvMachineState
  readonly shard: Shard
  readonly writeSet: WriteSet
  writePart(): Promise<void>
  /** Deletes the keys of a lease in a span. */
  deleteLeased(lease: bigint, span: KvSpan): Promise<void>
}

/** A region with this many locks lets further transactions wait. */
const LOCKS_MAX = 1_000

export function requireOwned(shard: Shard | undefined, spans: readonly KvSpan[]): void {
  const owned = shard?.owned
  if (!owned || !spans.every(span => contains(owned, span))) throw new KvError('WRONG_REGION')
}

/** Returns the refusal of a transaction whose keys are locked. Throws if another region has them. */
export function validateUnlocked(txn: TxnRequest, shard: Shard): CommandEffects | undefined {
  const footprint = txnFootprintOf(txn)
  requireOwned(shard, [...footprint.reads, ...footprint.writes])
  return lockedOut(shard, footprint)
}

function lockedOut({ locks }: Shard, claim: LockClaim): CommandEffects | undefined {
  const blockerAge = findBlocker(locks, claim)?.age
  return blockerAge === undefined ? undefined : { error: 'LOCKED', result: { blockerAge } }
}

export async function applyPrepare(
  prepare: PrepareCommand,
  stamp: number,
  at: ApplyContext,
): Promise<CommandEffects> {
  const { shard, engine } = at
  const { endedLease, takes } = prepare
  const span = spanFrom(prepare.span!)
  if (takes) requireCopy(shard, takes.copy, span)
  else requireOwned(shard, [span])
  // Only the last keys of a region can leave it, and the rest must remain one span.
  if (prepare.gives && !shard.owned!.to.equals(prepare.span!.to)) throw new KvError('WRONG_REGION')
  const leased = endedLease ? await findLeased(engine, endedLease, span) : undefined
  const lock = { ...prepare.lock!, stamp, ...(leased && { writes: lockable(leased.spans) }) }
  const refusal = lockedOut(shard, { ...lock, endedLease })
  if (refusal) return refusal
  if (shard.locks.length >= LOCKS_MAX) return { error: 'LOCKED', result: { blockerAge: 1 } }
  // A region takes part in one hand-over at a time, so giving keys ends a copy.
  const copy = takes || prepare.gives ? 0 : shard.copy
  return {
    state: { shard: { ...shard, copy, locks: [...shard.locks, lock] } },
    operations: [{ type: 'put', key: preparedKey(lock.id), value: encodeMessage(PrepareCommand, prepare) }],
    result: { count: leased?.count },
  }
}

async function findLeased(engine: EngineReader, lease: bigint, within: KvSpan) {
  let [spans, count]: [KvSpan[], number] = [[], 0]
  for await (const entries of chunksOf(engine, leasedRange(lease, within))) {
    count += entries.length
    spans.push(...entries.map(({ key }) => spanOf(keyOfLeased(key))))
    if (count > entries.length) spans = [hullOf(spans)]
  }
  return { spans, count }
}

export async function applyResolve(resolve: ResolveCommand, at: ApplyContext): Promise<CommandEffects> {
  const { id, revision } = resolve
  const { engine, writeSet } = at
  const locks = at.shard.locks.filter(lock => lock.id !== id)
  if (locks.length === at.shard.locks.length) return {}
  const shard = { ...at.shard, locks }
  const operations: EngineOperation[] = [{ type: 'delete', key: preparedKey(id) }]
  if (revision === 0) return { state: { shard }, operations }
  const { txn, endedLease, gives, takes, ...rest } = decodeStored(
    PrepareCommand,
    (await engine.get(preparedKey(id)))!,
  )
  const span = spanFrom(rest.span!)
  writeSet.owner = rest.owner
  if (txn) await writeShare(txn, resolve, span, at)
  if (endedLease) await at.deleteLeased(endedLease, span)
  if (!writeSet.isEmpty) shard.changedRevision = Math.max(shard.changedRevision, revision)
  if (!gives && !takes) return { state: { shard }, operations }
  shard.layout++
  // The copy may have changes of which the watches of this region have not heard.
  shard.changedRevision = Math.max(shard.changedRevision, revision)
  if (takes) {
    shard.owned = storedSpan(hullOf([span, ...(shard.owned ? [spanFrom(shard.owned)] : [])]))
    const compactedRevision = Math.max(at.state.compactedRevision, takes.compactedRevision)
    return { state: { shard, compactedRevision }, operations }
  }
  const { from } = shard.owned!
  shard.owned = from.equals(span.from) ? undefined : { from, to: span.from }
  return { state: { shard }, operations: [...operations, ...(await removalOf(span, shard, engine))] }
}

/** Carries out the puts and deletions of a transaction, as far as they are in a span. */
async function writeShare(
  txn: TxnRequest,
  { branches }: ResolveCommand,
  span: KvSpan,
  at: ApplyContext,
): Promise<void> {
  const steps = [...writesOf(txn, branches.values())].flatMap(write => writeIn(write, span) ?? [])
  await new MvccTransaction({ ...at, revisions: at.state }).run({ succeeded: true, steps })
}

export async function applyBeginCopy(
  { beginCopy, generation }: KvCommand,
  at: ApplyContext,
): Promise<CommandEffects> {
  const { copy } = beginCopy!
  const span = spanFrom(beginCopy!.span!)
  const isStale = generation > at.shard.generation
  const shard = {
    ...at.shard,
    ...(isStale && { generation, owned: undefined, locks: [], changedRevision: 0 }),
    copy,
  }
  if (!isNeighbour(shard, span)) throw new KvError('WRONG_REGION')
  // The lock of an earlier hand-over may be about to make this region the owner.
  if (shard.locks.some(({ writes }) => writes.some(one => !shard.owned || overlaps(one, span))))
    throw new KvError('LOCKED')
  shard.layout++
  const state = shard.owned ? { shard } : { shard, compactedRevision: 0 }
  return { state, operations: await removalOf(span, shard, at.engine) }
}

export async function applyCopy(
  { copy }: KvCommand,
  { shard, engine }: ApplyContext,
): Promise<CommandEffects> {
  requireCopy(shard, copy!.copy)
  const operations = await operationsOfChanges(copy!.changes, copy!.firstListed, engine)
  return { state: { shard: { ...shard, layout: shard.layout + 1 } }, operations }
}

function requireCopy(shard: Shard, copy: number, span?: KvSpan): void {
  if (shard.copy !== copy || (span && !isNeighbour(shard, span))) throw new KvError('ABORTED')
}

/** Returns whether a region can take a span: it is spare, or ends where the span begins. */
function isNeighbour({ owned }: Shard, { from }: KvSpan): boolean {
  return !owned || (owned.to.length > 0 && owned.to.equals(from))
}

/**
 * Returns what removes the keys of a span that a region does not own. Their entries in the list of changes
 * stay until a compaction: they are in the order of the revisions, and readers skip foreign keys.
 */
async function removalOf(span: KvSpan, { owned }: Shard, engine: EngineReader): Promise<EngineOperation[]> {
  if (!owned) return [EVERYTHING]
  const operations: EngineOperation[] = []
  for await (const entries of chunksOf(engine, ALL_LEASED))
    for (const { key } of entries)
      if (isInSpan(keyOfLeased(key), span)) operations.push({ type: 'delete', key })
  for (const range of [latestRange(span), historyRange(span)])
    operations.push({ type: 'deleteRange', ...range })
  return operations
}
