/** The part of a machine's state that is not in the entries of keys. The engine stores it with each batch. */
import {
  completeMessage,
  type DecodedMessage,
  decodeStored,
  encodeMessage,
  int64,
  message,
  repeated,
  string,
} from '../../protocol/protobuf/protobuf-message.ts'
import { Alarm } from './command.ts'
import { Shard } from './shard-messages.ts'

const KvMachineState = {
  /** The log from which the state was made. */
  incarnation: string(1),
  /** First offset of the log that is not applied yet. */
  appliedEnd: int64(2),
  revision: int64(3),
  compactedRevision: int64(4),
  /** Size of the last checkpoint in the log. */
  checkpointBytes: int64(5),
  alarms: repeated(message(6, Alarm)),
  /** Number of changes of the next command that are written already. */
  partialChanges: int64(7),
  /** Number of commands that have put changes of a snapshot into the store. */
  restores: int64(8),
  /** Undefined until the store is split. */
  shard: message(9, Shard),
  /** The generation of regions that the next split begins; see `Shard`. */
  generations: int64(10),
}
export type KvMachineState = DecodedMessage<typeof KvMachineState>

/** A new store has this revision, as in etcd. */
export const FIRST_REVISION = 1

export function decodeState(stored: Buffer): KvMachineState {
  return decodeStored(KvMachineState, stored)
}

/** Returns a state as `KvMachine.adopt` needs it. */
export function encodeState(state: KvMachineState): Buffer {
  return encodeMessage(KvMachineState, state)
}

export function newState(incarnation: string): KvMachineState {
  return completeMessage(KvMachineState, { incarnation, revision: FIRST_REVISION })
}
