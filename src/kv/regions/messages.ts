/** The requests that brokers send to the leader of a region, and the network that carries them. */

import {
  bool,
  bytes,
  type DecodedMessage,
  type EncodableMessage,
  id64,
  int64,
  message,
  repeated,
  string,
} from '../../protocol/protobuf/protobuf-message.ts'
import { ShardResult } from '../machine/shard-messages.ts'
import { Event, TxnResponse } from '../messages.ts'
import { StoredSpan } from '../mvcc/spans.ts'
import { DeferredRead } from '../mvcc/transaction.ts'
import { OwnedKeyValue } from '../mvcc/view.ts'

/** The cluster, as the regions use it. `kv/node` implements it. */
export interface RegionNetwork {
  readonly nodeId: number
  /**
   * Sends a request to the leader of a region, once. Rejects with NO_LEADER if it was certainly not served,
   * with TIMED_OUT if nobody knows, or with the `KvError` of the leader.
   */
  call(region: number, request: Buffer, timeoutMs: number): Promise<Buffer>
  isAlive(nodeId: number): boolean
  /** Makes sure that a region has a log. Its id is at most one above those that have one. */
  create(region: number): Promise<void>
  /** Returns the id of a region's leader, or −1. It is cheap enough to be called for each read. */
  leaderOf(region: number): number
  replicasOf(region: number): readonly number[]
  move(region: number, brokerIds: readonly number[]): Promise<void>
}

/** Reads keys of one region at a revision. It has one of `versions`, `count`, `changes` and `lease`. */
export const RegionRead = {
  span: message(1, StoredSpan),
  revision: int64(2),
  /** Number of changes of the next revision that are seen, too. */
  ownChanges: int64(3),
  /** The transaction that reads keys which it has locked. */
  ownLock: int64(4),
  versions: message(5, { isReverse: bool(1), expected: int64(2), keysOnly: bool(3) }),
  /** Single keys in the span. */
  keys: repeated(bytes(6)),
  count: bool(7),
  /** The changes from a place on, up to `revision`. Only a single change may exceed `bytesMax`. */
  changes: message(8, { modRevision: int64(1), change: int64(2), hasPrevious: bool(3), bytesMax: int64(4) }),
  /** The keys of a lease. */
  lease: id64(9),
}
export type RegionRead = DecodedMessage<typeof RegionRead>

export const RegionPage = {
  versions: repeated(message(1, { ...OwnedKeyValue, change: int64(7) })),
  keys: repeated(bytes(2)),
  count: int64(3),
  changes: repeated(message(4, { ...Event, kv: message(2, OwnedKeyValue), change: int64(4) })),
  /** Whether the span has more after this page. */
  hasMore: bool(5),
}
export type RegionPage = DecodedMessage<typeof RegionPage>

/** The state of a region, as its leader knows it. */
export const RegionReport = {
  region: int64(1),
  owned: message(2, StoredSpan),
  generation: int64(3),
  compactedRevision: int64(4),
  bytes: int64(5),
  /** The key that halves the bytes; empty if there is only one key. */
  middleKey: bytes(6),
  /** Requests in each second since the last report, and some of their keys in the order of time. */
  rate: int64(7),
  samples: repeated(bytes(8)),
  /** Whether the region has never owned a key, and is not about to. */
  isBlank: bool(9),
}
export type RegionReport = DecodedMessage<typeof RegionReport>

/** The outcome of a stamped command. */
export const RegionResult = {
  revision: int64(1),
  error: string(2),
  txn: message(3, TxnResponse),
  reads: repeated(message(4, DeferredRead)),
  result: message(5, ShardResult),
}
export type RegionResult = DecodedMessage<typeof RegionResult>

/** A request has a generation, and one other field. */
export const RegionRequest = {
  generation: int64(1),
  /** Encoded commands without their stamps. */
  commands: repeated(bytes(2)),
  /** A command that waits for the locks in its way, unless one is older than `yieldsBelow`. */
  patient: message(3, { command: bytes(1), age: int64(2), yieldsBelow: int64(3) }),
  read: message(4, RegionRead),
  /** Waits until a span has a change after a revision. */
  poll: message(5, { span: message(1, StoredSpan), after: int64(2) }),
  describe: message(6, {}),
  /** Waits until the region has removed what compactions have made unnecessary. */
  clean: message(7, {}),
  // Only the root serves the other fields.
  /** Asks the oracle for some revisions, all above one. */
  take: message(8, { count: int64(1), above: int64(2) }),
  report: message(9, RegionReport),
}
export type RegionRequest = DecodedMessage<typeof RegionRequest>
export type NewRegionRequest = EncodableMessage<typeof RegionRequest>

/** The state of the whole store at one moment. */
export const GlobalKvState = { revision: int64(1), compactedRevision: int64(2), firstRevision: int64(3) }
export type GlobalKvState = DecodedMessage<typeof GlobalKvState>

export const RegionResponse = {
  results: repeated(message(2, RegionResult)),
  page: message(3, RegionPage),
  changedRevision: int64(4),
  report: message(5, RegionReport),
  now: message(6, GlobalKvState),
}
export type RegionResponse = DecodedMessage<typeof RegionResponse>
export type NewRegionResponse = EncodableMessage<typeof RegionResponse>
