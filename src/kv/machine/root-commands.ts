/**
 * Applies the commands that only the root of a store with regions gets: the decisions of transactions, and
 * what belongs to no key.
 *
 * Invariants:
 * - A transaction is decided at most once, and never after `settle` has found no decision.
 * - The record of a lease has a span with all keys that were ever attached to it. So its end visits only the
 *   regions of that span, and the record does not grow with the keys.
 * - A lease ends in two steps. `revoke` makes it an ending lease, which gets no more keys. A transaction then
 *   deletes its keys, and its decision removes the record.
 */
import {
  bool,
  decodeStored,
  encodeMessage,
  int64,
  message,
} from '../../protocol/protobuf/protobuf-message.ts'
import type { EngineOperation } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import { decisionKey, endingLeaseKey, type KvSpan, leaseKey, MAP_KEY } from '../mvcc/keys.ts'
import { ALL_KEYS, hullOf, StoredSpan, spanFrom } from '../mvcc/spans.ts'
import type { EngineReader } from '../mvcc/view.ts'
import type { KvCommand } from './command.ts'
import type { CommandEffects } from './effects.ts'
import { lockable } from './locks.ts'
import { rebase } from './rebase.ts'
import { RegionMap } from './region-map.ts'
import { encodeSessionResult, findSessionResult, sessionResultOperation } from './sessions.ts'
import type { ApplyContext } from './shard-commands.ts'
import { type DecideCommand, type Shard, TxnDecision } from './shard-messages.ts'

/** A lease from before the first split has no span, although it may have keys anywhere. */
export const StoredLease = {
  ttl: int64(1),
  hasSpan: bool(2),
  span: message(3, StoredSpan),
  /** The root's revision when an ending lease was revoked. A later lease may have the same id. */
  endedAt: int64(4),
}

/** Returns the span that has the keys of a lease, or undefined if it never had any. */
export function spanOfLease(stored: Buffer): KvSpan | undefined {
  const { hasSpan, span } = decodeStored(StoredLease, stored)
  return hasSpan ? span && spanFrom(span) : ALL_KEYS
}

export async function applyInRoot(
  command: KvCommand,
  { state, shard, engine }: ApplyContext,
): Promise<CommandEffects> {
  const { stamp, reserve, decide, settle, forget, repaired, compactStore } = command
  const change = (fields: Partial<Shard>) => ({ state: { shard: { ...shard, ...fields } } })
  if (reserve) return change({ ceiling: Math.max(shard.ceiling, reserve.ceiling) })
  if (decide) return applyDecide(decide, stamp, shard, engine)
  if (settle) {
    const stored = await engine.get(decisionKey(settle.id))
    if (stored) return { result: { decision: decodeStored(TxnDecision, stored) } }
    return change({ horizon: Math.max(shard.horizon, settle.id) })
  }
  if (forget) return { operations: forget.ids.map(id => ({ type: 'delete', key: decisionKey(id) })) }
  if (repaired) return repaired.lossRevision === shard.lossRevision ? change({ lossRevision: 0 }) : {}
  const { revision, followsLoss } = compactStore!
  if (revision >= stamp) throw new KvError('FUTURE_REVISION')
  if (revision <= shard.compactedRevision) throw new KvError('COMPACTED')
  const compacted = { ...shard, compactedRevision: revision, firstRevision: revision }
  if (!followsLoss) return change(compacted)
  return { state: { shard: { ...compacted, lossRevision: revision }, restores: state.restores + 1 } }
}

async function applyDecide(
  { decision: wanted, attached, endedLease, endedAt, handOver, session, answer }: DecideCommand,
  stamp: number,
  shard: Shard,
  engine: EngineReader,
): Promise<CommandEffects> {
  const first = session && (await findSessionResult(engine, session))
  if (first) return { result: { repeated: encodeSessionResult(first) } }
  if (wanted!.id <= shard.horizon) throw new KvError('ABORTED')
  const decision = { ...wanted!, revision: stamp }
  const operations: EngineOperation[] = []
  for (const { lease, span } of attached) operations.push(await attach(lease, spanFrom(span!), engine))
  if (endedLease) {
    const stored = await engine.get(endingLeaseKey(endedLease))
    if (!stored || decodeStored(StoredLease, stored).endedAt !== endedAt) throw new KvError('LEASE_NOT_FOUND')
    operations.push({ type: 'delete', key: endingLeaseKey(endedLease) })
  }
  if (session) operations.push(sessionResultOperation(session, rebase(answer!, stamp)))
  if (decision.shares.length > 0)
    operations.push({
      type: 'put',
      key: decisionKey(decision.id),
      value: encodeMessage(TxnDecision, decision),
    })
  if (!handOver) return { operations, result: { decision } }
  const map = RegionMap.decode(await engine.get(MAP_KEY)).withOwner(spanFrom(handOver.span!), handOver.region)
  operations.push({ type: 'put', key: MAP_KEY, value: map.encode() })
  return { operations, result: { decision }, state: { shard: { ...shard, mapRevision: stamp } } }
}

async function attach(lease: bigint, span: KvSpan, engine: EngineReader): Promise<EngineOperation> {
  const key = leaseKey(lease)
  const stored = await engine.get(key)
  // As long as its keys can be read, the client must not learn that the lease is gone.
  if (!stored) throw new KvError((await engine.get(endingLeaseKey(lease))) ? 'LOCKED' : 'LEASE_NOT_FOUND')
  const [wider] = lockable([hullOf([spanOfLease(stored) ?? span, span])])
  const { ttl } = decodeStored(StoredLease, stored)
  return { type: 'put', key, value: encodeMessage(StoredLease, { ttl, hasSpan: true, span: wider }) }
}
