/**
 * The commands and the state of a store that has regions. docs/internals/kv-regions.md
 * follows a transaction through them.
 *
 * Every such command has a stamp: a revision from the oracle. Stamps rise along each log.
 */
import {
  bool,
  bytes,
  type DecodedMessage,
  encoded,
  id64,
  int64,
  message,
  repeated,
  string,
} from '../../protocol/protobuf/protobuf-message.ts'
import { TxnRequest, TxnResponse } from '../messages.ts'
import { StoredSpan } from '../mvcc/spans.ts'
import { DeferredRead } from '../mvcc/transaction.ts'
import { RestoredChange } from './restore.ts'
import { WriteSession } from './sessions.ts'

/** The keys that a prepared transaction holds in one region. */
export const TxnLock = {
  /** A revision from the oracle. Each attempt has a new one. */
  id: int64(1),
  /** The id of the first attempt. In a conflict, the older transaction waits and the younger one gives up. */
  age: int64(2),
  /** The stamp of the `prepare`. The transaction gets a higher revision. */
  stamp: int64(3),
  reads: repeated(message(4, StoredSpan)),
  writes: repeated(message(5, StoredSpan)),
  /** The leases to which the transaction may attach keys. */
  leases: repeated(id64(6)),
  /** The broker that coordinates the transaction, and the time after which it is taken for dead. */
  nodeId: int64(7),
  patienceMs: int64(8),
}
export type TxnLock = DecodedMessage<typeof TxnLock>

/** The keys that a region has, and its locks. A store has none of this until its first split. */
export const Shard = {
  /** Grows when a snapshot replaces the store. A region of an earlier generation belongs to nobody. */
  generation: int64(1),
  /** Undefined while the region is spare. */
  owned: message(2, StoredSpan),
  locks: repeated(message(3, TxnLock)),
  /** The name of the copy that is coming in; 0 if there is none. */
  copy: int64(4),
  /** Grows whenever a hand-over has added or removed entries. */
  layout: int64(5),
  /** The highest revision with a change. */
  changedRevision: int64(6),
  // Only the root uses the other fields.
  /** The oracle may hand out revisions up to this one. */
  ceiling: int64(7),
  /** No transaction with an id up to this one can be decided any more. */
  horizon: int64(8),
  /** The compacted revision as clients see it. Each region follows a little later. */
  compactedRevision: int64(9),
  /** The first revision from which a watch can begin. */
  firstRevision: int64(10),
  /** The stamp of the last change of the map. */
  mapRevision: int64(11),
  /** The revision at which a log was found to have lost commands; 0 once `repair` is done. */
  lossRevision: int64(12),
}
export type Shard = DecodedMessage<typeof Shard>

/** Locks keys, and stores what `resolve` shall do. It has at most one of its last four fields. */
export const PrepareCommand = {
  lock: message(1, TxnLock),
  /** The keys that the coordinator takes this region to own. */
  span: message(2, StoredSpan),
  /** The user towards whose share the puts of `txn` count. */
  owner: string(7),
  txn: message(3, TxnRequest),
  endedLease: id64(4),
  gives: bool(5),
  /** The name of the copy, and the revision from which on it has the history. */
  takes: message(6, { copy: int64(1), compactedRevision: int64(2) }),
}
export type PrepareCommand = DecodedMessage<typeof PrepareCommand>

/** A region's part of a decision. */
const DecisionShare = {
  region: int64(1),
  /** The numbers that its changes have in their revision, as pairs: the first of a run, and its length. */
  runs: repeated(int64(2)),
}

export const TxnDecision = {
  id: int64(1),
  revision: int64(2),
  branches: repeated(bool(3)),
  shares: repeated(message(4, DecisionShare)),
}
export type TxnDecision = DecodedMessage<typeof TxnDecision>

/** Commits a transaction at the stamp of this command. */
export const DecideCommand = {
  decision: message(1, TxnDecision),
  /** The leases that get keys, each with a span that has these keys. */
  attached: repeated(message(2, { lease: id64(1), span: message(2, StoredSpan) })),
  endedLease: id64(3),
  /** Tells that lease from a later one with its id; see `StoredLease`. */
  endedAt: int64(7),
  /** The keys that a hand-over moves, and their new region. */
  handOver: message(4, { span: message(1, StoredSpan), region: int64(2) }),
  session: message(5, WriteSession),
  /** The response for the session, as if the transaction had the revision after `readRevision`. */
  answer: message(6, {
    readRevision: int64(1),
    txn: message(2, TxnResponse),
    reads: repeated(message(3, DeferredRead)),
    hasChanges: bool(4),
  }),
}
export type DecideCommand = DecodedMessage<typeof DecideCommand>

/** Carries out a region's share, and unlocks. Without a revision, it only unlocks. */
export const ResolveCommand = {
  id: int64(1),
  revision: int64(2),
  branches: repeated(bool(3)),
  runs: repeated(int64(4)),
}
export type ResolveCommand = DecodedMessage<typeof ResolveCommand>

/** The fields that regions add to a command. */
export const shardFields = {
  stamp: int64(21),
  generation: int64(22),
  /** Makes a store the root of regions. It has no stamp. */
  shard: message(23, {}),
  /** Raises the oracle's ceiling. It has no stamp. */
  reserve: message(24, { ceiling: int64(1) }),
  prepare: message(25, PrepareCommand),
  decide: message(26, DecideCommand),
  resolve: message(27, ResolveCommand),
  /** Returns the decision of a transaction, or makes sure that none can follow. */
  settle: message(28, { id: int64(1) }),
  /** Removes decisions that all their regions have resolved. */
  forget: message(29, { ids: repeated(int64(1)) }),
  repaired: message(33, { lossRevision: int64(1) }),
  /**
   * Compacts the store, as clients see it. `compact` then follows in each region. With `followsLoss`, all
   * watches end, as after a restore.
   */
  compactStore: message(30, { revision: int64(1), followsLoss: bool(2) }),
  /** Names a copy, and removes the remains of earlier ones. */
  beginCopy: message(31, { copy: int64(1), span: message(2, StoredSpan) }),
  copy: message(32, {
    copy: int64(1),
    /** The first revision whose changes are history. Older ones are the state at that revision. */
    firstListed: int64(2),
    changes: repeated(message(3, RestoredChange)),
  }),
}

/** The result of such a command, for its caller. */
export const ShardResult = {
  /** With LOCKED: the age of the lock in the way. */
  blockerAge: int64(1),
  decision: message(2, TxnDecision),
  /** The number of keys that a region has of an ended lease. */
  count: int64(3),
  /** The response to a write that its session has had before. */
  repeated: encoded(4),
}

/** The regions in the order of their keys. Each ends where the next one begins. */
export const StoredRegionMap = { regions: repeated(message(1, { from: bytes(1), id: int64(2) })) }
