/**
 * Writes the state of the store as a snapshot of etcd, which is a copy of its database.
 *
 * etcd sorts the changes by revision, and the store by key. So the writer reads all changes once to learn
 * their order, and then again for each 64 MiB of the file. Its memory is limited to that, and to 21 bytes for
 * each change.
 */
import { type EncodableMessage, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { writeStoredInt64 } from '../../storage/int64.ts'
import { type SavedAccess, SavedRole, SavedUser } from '../access/saved-access.ts'
import type { ChangeRevision } from '../mvcc/keys.ts'
import type { BoltEntry } from './bolt-reader.ts'
import type { LeafElement, Sized } from './bolt-tree.ts'
import { type BoltLayout, type NewBucket, planBolt, sizeOfFile, writeBolt } from './bolt-writer.ts'
import {
  AUTH_ENABLED,
  AUTH_REVISION,
  EtcdBucket,
  encodeEtcdChange,
  encodeLease,
  encodeRevision,
  type LeaseTerm,
  MetaKey,
  OTHER_BUCKETS,
  type StoredChange,
} from './etcd-entries.ts'
import { RevisionOrder } from './revision-order.ts'

/** The state of one moment. */
export interface SnapshotSource {
  /** Yields all changes that the store needs, in any order. Each call yields the same. */
  readonly changes: () => AsyncIterable<readonly StoredChange[]>
  readonly revision: number
  readonly compactedRevision: number
  /** End of the log's part that is in the state. */
  readonly appliedEnd: number
  readonly term: number
  readonly leases: readonly LeaseTerm[]
  /** The users and roles, if they protect the keys. */
  readonly access?: EncodableMessage<typeof SavedAccess> | undefined
  /** Resolves after the broker has served others. */
  readonly pause: () => Promise<void>
  /** Number of bytes that are sorted in memory at once. The default is 64 MiB. */
  readonly partBytes?: number
}

/** The version of etcd that can read the snapshot, and all later ones. */
export const STORAGE_VERSION = '3.7.0'

const PART_BYTES = 64 << 20
/** Number of changes between two pauses. */
const CHUNK = 256
/** Large values end a chunk earlier. */
const CHUNK_BYTES = 512 << 10

export class SnapshotWriter {
  readonly #source: SnapshotSource
  readonly #order: RevisionOrder
  readonly #layout: BoltLayout

  private constructor(source: SnapshotSource, order: RevisionOrder, layout: BoltLayout) {
    this.#source = source
    this.#order = order
    this.#layout = layout
  }

  /** Finds out how long the snapshot will be. */
  static async open(source: SnapshotSource): Promise<SnapshotWriter> {
    const { pause } = source
    const order = new RevisionOrder()
    for await (const changes of source.changes()) {
      for (const change of changes) order.add(change, encodeEtcdChange(change))
      await pause()
    }
    await order.sort(pause)
    const layout = await planBolt(bucketsOf(source, sizesIn(order, pause)))
    return new SnapshotWriter(source, order, layout)
  }

  /** Number of bytes that `write` will yield. */
  get size(): number {
    return sizeOfFile(this.#layout)
  }

  write(): AsyncIterable<Buffer> {
    return writeBolt(bucketsOf(this.#source, this.#changes()), this.#layout)
  }

  /** Yields all changes in the order of their revisions. */
  async *#changes(): AsyncIterable<readonly BoltEntry[]> {
    const { partBytes = PART_BYTES } = this.#source
    let from = 0
    while (from < this.#order.length) {
      /** Places of the changes among the bytes of the part. */
      const starts = [0]
      while (from + starts.length <= this.#order.length && starts.at(-1)! < partBytes) {
        const { keyBytes, valueBytes } = this.#order.sizeAt(from + starts.length - 1)
        starts.push(starts.at(-1)! + keyBytes + valueBytes)
      }
      yield* this.#readPart(from, starts)
      from += starts.length - 1
    }
  }

  /** Yields the changes from an index of the order on. They are sorted by copying each to its place. */
  async *#readPart(from: number, starts: readonly number[]): AsyncIterable<readonly BoltEntry[]> {
    const { pause } = this.#source
    const count = starts.length - 1
    const bytes = Buffer.allocUnsafe(starts[count]!)
    for await (const changes of this.#source.changes()) {
      for (const change of changes) {
        const index = this.#order.indexOf(change) - from
        if (index < 0 || index >= count) continue
        const { key, value } = encodeEtcdChange(change)
        key.copy(bytes, starts[index])
        value.copy(bytes, starts[index]! + key.length)
      }
      await pause()
    }
    for (let at = 0, end = 0; at < count; at = end) {
      while (end < Math.min(at + CHUNK, count) && starts[end]! - starts[at]! < CHUNK_BYTES) end++
      yield starts.slice(at, end).map((start, index) => {
        const valueAt = start + this.#order.sizeAt(from + at + index).keyBytes
        return { key: bytes.subarray(start, valueAt), value: bytes.subarray(valueAt, starts[at + index + 1]) }
      })
      await pause()
    }
  }
}

/** Yields elements that have the lengths of the changes, and no contents. */
async function* sizesIn(
  order: RevisionOrder,
  pause: () => Promise<void>,
): AsyncIterable<readonly LeafElement<Sized>[]> {
  for (let from = 0; from < order.length; from += CHUNK) {
    const length = Math.min(CHUNK, order.length - from)
    yield Array.from({ length }, (_, index) => {
      const { keyBytes, valueBytes } = order.sizeAt(from + index)
      return { key: ZEROS.subarray(0, keyBytes), value: { length: valueBytes } }
    })
    await pause()
  }
}

const ZEROS = Buffer.alloc(encodeRevision({ modRevision: 0, change: 0 }, true).length)

/** Returns all buckets in the order of their names. */
function bucketsOf<Value extends Sized>(
  { leases, compactedRevision, appliedEnd, term, access }: SnapshotSource,
  changes: AsyncIterable<readonly LeafElement<Value>[]>,
): NewBucket<Value | Buffer>[] {
  const compacted: ChangeRevision = { modRevision: compactedRevision, change: 0 }
  const meta = {
    [MetaKey.CONSISTENT_INDEX]: number64(appliedEnd),
    [MetaKey.TERM]: number64(term),
    [MetaKey.STORAGE_VERSION]: Buffer.from(STORAGE_VERSION),
    ...(compactedRevision > 0 && {
      [MetaKey.SCHEDULED_COMPACTION]: encodeRevision(compacted),
      [MetaKey.FINISHED_COMPACTION]: encodeRevision(compacted),
    }),
  }
  const buckets: NewBucket<Value | Buffer>[] = [
    { name: EtcdBucket.KEY, entries: changes },
    { name: EtcdBucket.LEASE, entries: [sorted(leases.map(encodeLease))] },
    {
      name: EtcdBucket.META,
      entries: [sorted(Object.entries(meta).map(([key, value]) => ({ key: Buffer.from(key), value })))],
    },
    { name: EtcdBucket.CLUSTER, entries: [[{ key: Buffer.from('clusterVersion'), value: CLUSTER_VERSION }]] },
    ...accessBucketsOf(access),
    ...OTHER_BUCKETS.map(name => ({ name, entries: [] })),
  ]
  return buckets.sort((a, b) => (a.name < b.name ? -1 : 1))
}

function accessBucketsOf(access: SnapshotSource['access']): NewBucket<Buffer>[] {
  const { users = [], roles = [] } = access ?? {}
  const entries = {
    [EtcdBucket.AUTH]: [
      ...(access ? [AUTH_ENABLED] : []),
      { key: Buffer.from(AUTH_REVISION), value: number64(1) },
    ],
    [EtcdBucket.USERS]: users.map(user => ({
      key: Buffer.from(user.name!),
      value: encodeMessage(SavedUser, user),
    })),
    [EtcdBucket.ROLES]: roles.map(role => ({
      key: Buffer.from(role.name!),
      value: encodeMessage(SavedRole, role),
    })),
  }
  return Object.entries(entries).map(([name, list]) => ({
    name,
    entries: list.length > 0 ? [sorted(list)] : [],
  }))
}

const CLUSTER_VERSION = Buffer.from(STORAGE_VERSION)

function sorted(entries: BoltEntry[]): BoltEntry[] {
  return entries.sort((a, b) => a.key.compare(b.key))
}

function number64(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  writeStoredInt64(bytes, 0, value)
  return bytes
}
