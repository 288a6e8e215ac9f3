/** The messages of etcd's service `Watch`. */
import { Event, ResponseHeader } from '../../../kv/messages.ts'
import {
  bool,
  bytes,
  type EncodableMessage,
  id64,
  int64,
  message,
  repeated,
  shared,
  string,
} from '../../../protocol/protobuf/protobuf-message.ts'

export const WatchFilter = { NOPUT: 0, NODELETE: 1 } as const

export const WatchCreateRequest = {
  key: bytes(1),
  rangeEnd: bytes(2),
  startRevision: int64(3),
  progressNotify: bool(4),
  filters: repeated(int64(5, { values: WatchFilter })),
  prevKv: bool(6),
  watchId: id64(7),
  fragment: bool(8),
}

export const WatchRequest = {
  create: message(1, WatchCreateRequest, { name: 'create_request' }),
  cancel: message(2, { watchId: id64(1) }, { name: 'cancel_request' }),
  progress: message(3, {}, { name: 'progress_request' }),
}

export const WatchResponse = {
  header: shared(message(1, ResponseHeader)),
  watchId: id64(2),
  created: bool(3),
  canceled: bool(4),
  compactRevision: int64(5),
  cancelReason: string(6),
  fragment: bool(7),
  events: shared(repeated(message(11, Event))),
}
export type WatchResponse = EncodableMessage<typeof WatchResponse>
