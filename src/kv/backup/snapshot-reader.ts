/** Reads a snapshot of etcd: a copy of its database, which ends with a SHA-256 if `etcdctl` has saved it. */
import { CorruptionError, type File } from '../../base/disk.ts'
import { decodeStored } from '../../protocol/protobuf/protobuf-message.ts'
import { createHash } from '../../security/hashes.ts'
import { type SavedAccess, SavedRole, SavedUser } from '../access/saved-access.ts'
import { checkKeys } from '../mvcc/range.ts'
import { type BoltEntry, BoltFile } from './bolt-reader.ts'
import {
  AUTH_ENABLED,
  decodeEtcdChange,
  decodeLease,
  decodeRevision,
  EtcdBucket,
  type LeaseTerm,
  MetaKey,
  type StoredChange,
} from './etcd-entries.ts'

/** A database consists of whole sectors. If it is longer by this, a checksum follows. */
const SECTOR_BYTES = 512
const CHECKSUM_BYTES = 32
const READ_BYTES = 1 << 20

/** Returns whether a file has a checksum. Throws a `CorruptionError` if it is wrong. */
export async function verifyChecksum(file: File): Promise<boolean> {
  const size = await file.size()
  if (size % SECTOR_BYTES !== CHECKSUM_BYTES) return false
  const hash = createHash('sha256')
  const end = size - CHECKSUM_BYTES
  const bytes = Buffer.allocUnsafe(READ_BYTES)
  for (let position = 0; position < end; position += READ_BYTES) {
    const part = bytes.subarray(0, Math.min(READ_BYTES, end - position))
    await file.read(position, part)
    hash.update(part)
  }
  const checksum = Buffer.alloc(CHECKSUM_BYTES)
  await file.read(end, checksum)
  if (!hash.digest().equals(checksum))
    throw new CorruptionError(file.path, end, 'its checksum does not match')
  return true
}

export class SnapshotReader {
  readonly #file: File
  readonly #bolt: BoltFile
  /** Revision of the store. */
  readonly revision: number
  readonly compactedRevision: number
  readonly leases: readonly LeaseTerm[]
  /** The users and roles, if they protect the keys. */
  readonly access: SavedAccess | undefined
  /** False if the file does not say whether its keys were protected, as those of 1.0.0-rc.1 do not. */
  readonly recordsAccess: boolean

  private constructor(
    file: File,
    bolt: BoltFile,
    state: Pick<SnapshotReader, 'revision' | 'compactedRevision' | 'leases' | 'access' | 'recordsAccess'>,
  ) {
    this.#file = file
    this.#bolt = bolt
    this.revision = state.revision
    this.compactedRevision = state.compactedRevision
    this.leases = state.leases
    this.access = state.access
    this.recordsAccess = state.recordsAccess
  }

  /** Reads the whole snapshot. Throws if it is damaged, or has a key that the store cannot have. */
  static async open(file: File): Promise<SnapshotReader> {
    const bolt = await BoltFile.open(file)
    if (!bolt.buckets.includes(EtcdBucket.KEY))
      throw new CorruptionError(file.path, 0, 'it contains no etcd keys')
    // A compaction that has only begun is as good as finished: nobody can read what it removes.
    let compactedRevision = 0
    for await (const entries of bolt.entriesOf(EtcdBucket.META))
      for (const { key, value } of entries)
        if (COMPACTIONS.includes(key.toString()))
          compactedRevision = Math.max(compactedRevision, decodeRevision(value, file.path).modRevision)
    let revision = Math.max(1, compactedRevision)
    for await (const changes of changesIn(bolt, file.path)) {
      for (const { kv } of changes) {
        checkKeys({ key: kv.key })
        revision = Math.max(revision, kv.modRevision)
      }
    }
    const leases = (await Array.fromAsync(bolt.entriesOf(EtcdBucket.LEASE))).flat().map(decodeLease)
    return new SnapshotReader(file, bolt, {
      revision,
      compactedRevision,
      leases,
      ...(await readAccess(bolt)),
    })
  }

  /** Yields all changes in the order of their revisions. */
  changes(): AsyncIterable<readonly StoredChange[]> {
    return changesIn(this.#bolt, this.#file.path)
  }
}

async function readAccess(bolt: BoltFile): Promise<Pick<SnapshotReader, 'access' | 'recordsAccess'>> {
  const read = async (bucket: string) => (await Array.fromAsync(bolt.entriesOf(bucket))).flat()
  const isEnabled = ({ key, value }: BoltEntry) =>
    key.equals(AUTH_ENABLED.key) && value.equals(AUTH_ENABLED.value)
  const auth = await read(EtcdBucket.AUTH)
  if (!auth.some(isEnabled)) return { access: undefined, recordsAccess: auth.length > 0 }
  const access = {
    users: (await read(EtcdBucket.USERS)).map(({ value }) => decodeStored(SavedUser, value)),
    roles: (await read(EtcdBucket.ROLES)).map(({ value }) => decodeStored(SavedRole, value)),
  }
  return { access, recordsAccess: true }
}

const COMPACTIONS: readonly string[] = [MetaKey.SCHEDULED_COMPACTION, MetaKey.FINISHED_COMPACTION]

async function* changesIn(bolt: BoltFile, path: string): AsyncIterable<readonly StoredChange[]> {
  for await (const entries of bolt.entriesOf(EtcdBucket.KEY))
    yield entries.map(entry => decodeEtcdChange(entry, path))
}
