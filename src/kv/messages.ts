/**
 * The messages of etcd's key-value API (`mvccpb` and `etcdserverpb` in etcd 3.7). They are also the
 * vocabulary of the store: its log contains them, and its machine works on them.
 */
import {
  bool,
  bytes,
  completeMessage,
  type DecodedMessage,
  type EncodableMessage,
  encoded,
  id64,
  int64,
  message,
  type ProtobufFields,
  repeated,
  unsignedId64,
} from '../protocol/protobuf/protobuf-message.ts'

export const KeyValue = {
  key: bytes(1),
  /** Revision in which the key was created. A key that is deleted and put again is a new one. */
  createRevision: int64(2),
  /** Revision of the last change. */
  modRevision: int64(3),
  /** Number of changes since the key was created. */
  version: int64(4),
  value: bytes(5),
  /** Id of the lease with which the key ends; 0 if there is none. */
  lease: id64(6),
}
export type KeyValue = DecodedMessage<typeof KeyValue>

export const EventType = { PUT: 0, DELETE: 1 } as const

export const Event = {
  type: int64(1, { values: EventType }),
  kv: message(2, KeyValue),
  prevKv: message(3, KeyValue),
}

export const ResponseHeader = {
  clusterId: unsignedId64(1),
  memberId: unsignedId64(2),
  revision: int64(3),
  raftTerm: int64(4),
}

export const SortOrder = { NONE: 0, ASCEND: 1, DESCEND: 2 } as const
export const SortTarget = { KEY: 0, VERSION: 1, CREATE: 2, MOD: 3, VALUE: 4 } as const

export const RangeRequest = {
  key: bytes(1),
  /** End of the range, exclusive. Empty for a single key, and a zero byte for all keys from `key` on. */
  rangeEnd: bytes(2),
  limit: int64(3),
  revision: int64(4),
  sortOrder: int64(5, { values: SortOrder }),
  sortTarget: int64(6, { values: SortTarget }),
  serializable: bool(7),
  keysOnly: bool(8),
  countOnly: bool(9),
  minModRevision: int64(10),
  maxModRevision: int64(11),
  minCreateRevision: int64(12),
  maxCreateRevision: int64(13),
}
export type RangeRequest = DecodedMessage<typeof RangeRequest>

export const RangeResponse = {
  header: message(1, ResponseHeader),
  kvs: repeated(message(2, KeyValue)),
  more: bool(3),
  count: int64(4),
}

export const PutRequest = {
  key: bytes(1),
  value: bytes(2),
  lease: id64(3),
  prevKv: bool(4),
  ignoreValue: bool(5),
  ignoreLease: bool(6),
}
export type PutRequest = DecodedMessage<typeof PutRequest>

export const PutResponse = { header: message(1, ResponseHeader), prevKv: message(2, KeyValue) }

export const DeleteRangeRequest = { key: bytes(1), rangeEnd: bytes(2), prevKv: bool(3) }
export type DeleteRangeRequest = DecodedMessage<typeof DeleteRangeRequest>

export const DeleteRangeResponse = {
  header: message(1, ResponseHeader),
  deleted: int64(2),
  prevKvs: repeated(message(3, KeyValue)),
}

/** One of the operations. A nested transaction is an encoded `TxnRequest`. */
export const RequestOp = {
  range: message(1, RangeRequest, { name: 'request_range' }),
  put: message(2, PutRequest, { name: 'request_put' }),
  deleteRange: message(3, DeleteRangeRequest, { name: 'request_delete_range' }),
  txn: encoded(4, { name: 'request_txn', fields: (): ProtobufFields => TxnRequest }),
}
export type RequestOp = DecodedMessage<typeof RequestOp>

/** The response to one operation. That of a nested transaction is an encoded `TxnResponse`. */
export const ResponseOp = {
  range: message(1, RangeResponse, { name: 'response_range' }),
  put: message(2, PutResponse, { name: 'response_put' }),
  deleteRange: message(3, DeleteRangeResponse, { name: 'response_delete_range' }),
  txn: encoded(4, { name: 'response_txn', fields: (): ProtobufFields => TxnResponse }),
}
export type ResponseOp = EncodableMessage<typeof ResponseOp>

export const CompareResult = { EQUAL: 0, GREATER: 1, LESS: 2, NOT_EQUAL: 3 } as const
export const CompareTarget = { VERSION: 0, CREATE: 1, MOD: 2, VALUE: 3, LEASE: 4 } as const

export const Compare = {
  result: int64(1, { values: CompareResult }),
  target: int64(2, { values: CompareTarget }),
  key: bytes(3),
  version: int64(4),
  createRevision: int64(5),
  modRevision: int64(6),
  value: bytes(7),
  lease: id64(8),
  rangeEnd: bytes(64),
}
export type Compare = DecodedMessage<typeof Compare>

export const TxnRequest = {
  compare: repeated(message(1, Compare)),
  success: repeated(message(2, RequestOp)),
  failure: repeated(message(3, RequestOp)),
}
export type TxnRequest = DecodedMessage<typeof TxnRequest>

export const TxnResponse = {
  header: message(1, ResponseHeader),
  succeeded: bool(2),
  responses: repeated(message(3, ResponseOp)),
}
export type TxnResponse = EncodableMessage<typeof TxnResponse>

export function rangeOp(request: Partial<RangeRequest>): RequestOp {
  return completeMessage(RequestOp, { range: completeMessage(RangeRequest, request) })
}

export function putOp(request: Partial<PutRequest>): RequestOp {
  return completeMessage(RequestOp, { put: completeMessage(PutRequest, request) })
}

export function deleteOp(request: Partial<DeleteRangeRequest>): RequestOp {
  return completeMessage(RequestOp, { deleteRange: completeMessage(DeleteRangeRequest, request) })
}

/** Returns a condition on the revision of a key's last change, which is 0 if the key does not exist. */
export function compareRevision(key: Buffer, result: keyof typeof CompareResult, modRevision: number) {
  const target = CompareTarget.MOD
  return completeMessage(Compare, { key, target, result: CompareResult[result], modRevision })
}
