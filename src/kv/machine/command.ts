/**
 * The commands in the log of the store. One record has one command, and the record's key names its origin.
 *
 * Every replica applies the same commands in the same order. So a command contains everything that could
 * differ between replicas, such as the id of a new lease, and the feature level whose rules it follows. A
 * replica that does not know a command must stop: if it skipped the command, it would differ from the others.
 */
import { NEWEST_LEVEL } from '../../cluster/metadata/feature-level.ts'
import {
  bool,
  bytes,
  type DecodedMessage,
  decodeKnown,
  type EncodableMessage,
  encoded,
  encodeMessage,
  id64,
  int64,
  message,
  string,
  unsignedId64,
} from '../../protocol/protobuf/protobuf-message.ts'
import { DecodeError } from '../../protocol/reader.ts'
import { TxnRequest } from '../messages.ts'
import { RestoreCommand } from './restore.ts'
import { WriteSession } from './sessions.ts'
import { shardFields } from './shard-messages.ts'

/** A part of a checkpoint; see `checkpoint.ts`. */
const CheckpointPart = {
  /** Distinguishes this checkpoint from others. */
  id: bytes(1),
  /** Number of the part, from 0 on. */
  number: int64(2),
  /** The encoded entries. Only a replica that needs them decodes them. */
  entries: bytes(3),
  /** The state of the machine to which the entries belong. Only the last part has it. */
  state: encoded(4),
  /** Size of all parts. Only the last part has it. */
  totalBytes: int64(5),
}
export type CheckpointPart = DecodedMessage<typeof CheckpointPart>

export const Alarm = {
  memberId: unsignedId64(1),
  alarm: int64(2),
  /** Whether the store ends the alarm when its cause is gone. Others stay until a user ends them. */
  isTemporary: bool(3),
}
export type Alarm = DecodedMessage<typeof Alarm>

/** Raises or ends an alarm. If `isTemporary` is set, only a temporary alarm ends. */
const AlarmChange = { ...Alarm, isRaised: bool(4) }
export type AlarmChange = DecodedMessage<typeof AlarmChange>

/** A command has one of these fields. A transaction may also have a session, a level and an owner. */
const KvCommand = {
  txn: message(1, TxnRequest),
  /** Grants a lease. `ttl` is in seconds. */
  grant: message(2, { lease: id64(1), ttl: int64(2), owner: string(3) }),
  /** Ends a lease, and deletes its keys. */
  revoke: message(3, { lease: id64(1) }),
  /** Forgets what was replaced before a revision. */
  compact: message(4, { revision: int64(1) }),
  session: message(5, WriteSession),
  checkpoint: message(6, CheckpointPart),
  alarm: message(7, AlarmChange),
  /** The feature level whose rules the transaction follows. `encodeCommand` sets it. */
  level: int64(8),
  /** The user towards whose share the puts count. */
  owner: string(9),
  /** Whether the owner has no room. The transaction then fails, unless its session has sent it before. */
  exceedsShare: bool(10),
  /** Adds a part of a snapshot. */
  restore: message(20, RestoreCommand),
  ...shardFields,
}
export type KvCommand = DecodedMessage<typeof KvCommand>
export type NewKvCommand = EncodableMessage<typeof KvCommand>

/** The last feature level that changed the rules of transactions. */
const TRANSACTION_RULES_LEVEL = 8

export function encodeCommand(command: NewKvCommand): Buffer {
  return encodeMessage(KvCommand, command.txn ? { level: TRANSACTION_RULES_LEVEL, ...command } : command)
}

/**
 * Throws if a transaction follows older rules, by which it may have had another outcome. `decodeCommand`
 * accepts it, because a replica reads past such commands on its way to a checkpoint.
 */
export function requireCurrentRules(level: number): void {
  if (level >= TRANSACTION_RULES_LEVEL) return
  const remedy =
    'run loggerhead kv snapshot save with the previous version, and restore it into a new cluster'
  throw new Error(`its log contains a transaction that is too old for this version to apply; ${remedy}`)
}

/** Throws if this build does not know the command. */
export function decodeCommand(bytes: Buffer): KvCommand {
  try {
    const command = decodeKnown(KvCommand, bytes)
    if (command.level <= NEWEST_LEVEL) return command
    throw new DecodeError('command', `it requires feature level ${command.level}`, 0)
  } catch (cause) {
    const remedy = 'run the same version of Loggerhead as the other brokers, or a newer one'
    throw new Error(`its log contains a command that this version does not recognize (${cause}); ${remedy}`, {
      cause,
    })
  }
}
