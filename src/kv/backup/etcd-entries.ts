/**
 * The entries of etcd's database: the buckets, and how their keys and values are encoded.
 *
 * The bucket `key` has every change of a key, in the order of the revisions. Its keys are the revision (8
 * bytes, big-endian), `_`, and the number of the change in this revision (8 bytes). A `t` follows if the
 * change has deleted the key. The values are `KeyValue` messages.
 */
import { CorruptionError } from '../../base/disk.ts'
import { decodeMessage, encodeMessage, id64, int64 } from '../../protocol/protobuf/protobuf-message.ts'
import { readStoredInt64, writeStoredInt64 } from '../../storage/int64.ts'
import { KeyValue } from '../messages.ts'
import type { ChangeRevision } from '../mvcc/keys.ts'
import type { BoltEntry } from './bolt-reader.ts'

export const EtcdBucket = {
  KEY: 'key',
  LEASE: 'lease',
  META: 'meta',
  CLUSTER: 'cluster',
  AUTH: 'auth',
  USERS: 'authUsers',
  ROLES: 'authRoles',
} as const
/** Buckets that etcd expects to exist. Here they are empty. */
export const OTHER_BUCKETS = ['alarm', 'members', 'members_removed'] as const

/** The entry in the bucket `auth` which says that clients must log in. */
export const AUTH_ENABLED: BoltEntry = { key: Buffer.from('authEnabled'), value: Buffer.of(1) }
/** The key in that bucket which counts the changes of users and roles. */
export const AUTH_REVISION = 'authRevision'

/** Keys in the bucket `meta`. */
export const MetaKey = {
  CONSISTENT_INDEX: 'consistent_index',
  TERM: 'term',
  STORAGE_VERSION: 'storageVersion',
  SCHEDULED_COMPACTION: 'scheduledCompactRev',
  FINISHED_COMPACTION: 'finishedCompactRev',
} as const

/** A change of a key: what was put, or the name of the key that was deleted. */
export interface StoredChange extends ChangeRevision {
  readonly kv: KeyValue
  readonly isDeletion: boolean
}

const SEPARATOR = 0x5f
const DELETION = 0x74
const PLACE_BYTES = 17

export function encodeRevision({ modRevision, change }: ChangeRevision, isDeletion = false): Buffer {
  const key = Buffer.allocUnsafe(PLACE_BYTES + (isDeletion ? 1 : 0))
  writeStoredInt64(key, 0, modRevision)
  key[8] = SEPARATOR
  writeStoredInt64(key, 9, change)
  if (isDeletion) key[PLACE_BYTES] = DELETION
  return key
}

export function encodeEtcdChange(change: StoredChange): BoltEntry {
  const { kv, isDeletion } = change
  return {
    key: encodeRevision(change, isDeletion),
    value: encodeMessage(KeyValue, isDeletion ? { key: kv.key } : kv),
  }
}

export function decodeRevision(key: Buffer, file: string): ChangeRevision {
  if (key.length < PLACE_BYTES || key[8] !== SEPARATOR)
    throw new CorruptionError(file, 0, `${key.toString('hex')} is not a revision`)
  return { modRevision: readStoredInt64(key, 0, file), change: readStoredInt64(key, 9, file) }
}

export function decodeEtcdChange({ key, value }: BoltEntry, file: string): StoredChange {
  const place = decodeRevision(key, file)
  const kv = { ...decodeMessage(KeyValue, value), modRevision: place.modRevision }
  return { ...place, kv, isDeletion: key[PLACE_BYTES] === DELETION }
}

/** Times are in seconds. */
const StoredLease = { id: id64(1), ttl: int64(2), remainingTtl: int64(3) }

export interface LeaseTerm {
  readonly lease: bigint
  readonly ttl: number
}

export function encodeLease({ lease, ttl }: LeaseTerm): BoltEntry {
  const key = Buffer.allocUnsafe(8)
  key.writeBigInt64BE(lease)
  return { key, value: encodeMessage(StoredLease, { id: lease, ttl }) }
}

export function decodeLease({ value }: BoltEntry): LeaseTerm {
  const { id, ttl } = decodeMessage(StoredLease, value)
  return { lease: id, ttl }
}
