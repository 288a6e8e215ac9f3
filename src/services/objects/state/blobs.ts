/**
 * The bytes of objects and parts. A blob is a row of chunks, and goes through these states:
 *
 *     pending (w) ──► in use (d, and r for copies) ──► garbage (g) ──► gone
 *          └────── refused, or silent for too long ──────┘
 *
 * Invariants:
 * - A blob comes into use only with all its chunks, in the batch that names it.
 * - A chunk that arrives late never touches a blob that is in use.
 * - Each data record belongs to a blob in one of the three states, so none is lost to the sweep.
 */
import type { BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { letterRange, parseJsonValue, putJson, readJson } from '../../../blob-log/records.ts'
import { successorOf } from '../../../storage/engine/key-order.ts'
import { s3Error } from './errors.ts'
import { chunkKey, idKey, idOfKey } from './keys.ts'
import { chunkCountOf, type ObjectContent } from './model.ts'

/** A pending blob becomes garbage when it has got no chunk for this long. */
export const PENDING_MS = 600_000
/** A blob with at most this many chunks gets its tombstones at once. */
const SMALL_CHUNKS = 32
const PAGE = 200

interface Pending {
  readonly count: number
  /** The number after that of its last chunk. Chunks can arrive in any order. */
  readonly end: number
  readonly atMs: number
}

/** The chunks of a blob that still need tombstones. */
export interface BlobGarbage {
  readonly from: number
  readonly to: number
}

/** A blob whose earlier chunks are written. `data` is its last chunk, unless it is empty. */
export interface NewBlob {
  readonly content: ObjectContent
  readonly data?: Buffer | undefined
}

/** Adds a chunk to a blob. The first one that arrives creates the blob. */
export async function writeChunk(
  transaction: BlobTransaction,
  { id, chunk, data }: { id: string; chunk: number; data: Buffer },
): Promise<void> {
  transaction.requireRoom()
  const pending = await readJson<Pending>(transaction, idKey('w', id))
  const hasEnded =
    !pending && ((await transaction.has(chunkKey(id, 0))) || (await transaction.has(idKey('g', id))))
  if (hasEnded) throw s3Error('RequestTimeout')
  const key = chunkKey(id, chunk)
  if (await transaction.has(key)) return
  const { count = 0, end = 0 } = pending ?? {}
  transaction.put(key, data)
  const grown: Pending = { count: count + 1, end: Math.max(end, chunk + 1), atMs: transaction.nowMs }
  putJson(transaction, idKey('w', id), grown)
}

/** Takes a blob into use, with one reference. Refuses one that lacks a chunk. */
export async function finishBlob(transaction: BlobTransaction, { content, data }: NewBlob): Promise<void> {
  transaction.requireRoom()
  const last = chunkCountOf(content.size) - 1
  if (last > 0) {
    const key = idKey('w', content.id)
    const pending = await readJson<Pending>(transaction, key)
    if (pending?.count !== last || pending.end !== last) throw s3Error('RequestTimeout')
    transaction.delete(key)
  }
  if (last >= 0) transaction.put(chunkKey(content.id, last), data!)
}

/** Gives up a blob, if it is still pending. */
export async function discardBlob(transaction: BlobTransaction, { id }: { id: string }): Promise<void> {
  const pending = await readJson<Pending>(transaction, idKey('w', id))
  if (!pending) return
  transaction.delete(idKey('w', id))
  // Even for a few chunks: with `g`, the bucket refuses those that are still on their way.
  putJson(transaction, idKey('g', id), { from: 0, to: pending.end } satisfies BlobGarbage)
}

/** Gives up the pending blobs whose writers have gone. Looks at a page of them, and returns where it ends. */
export async function discardAbandoned(
  transaction: BlobTransaction,
  { after }: { after?: string | undefined },
): Promise<{ next?: string | undefined; isEmpty: boolean }> {
  const range = { ...letterRange('w'), ...(after && { from: successorOf(idKey('w', after)) }) }
  const entries = await transaction.scan(range, PAGE)
  for (const { key, value } of entries)
    if (transaction.ageOf(parseJsonValue<Pending>(value).atMs) >= PENDING_MS)
      await discardBlob(transaction, { id: idOfKey(key) })
  return { next: entries.length === PAGE ? idOfKey(entries.at(-1)!.key) : undefined, isEmpty: !entries[0] }
}

/** Deletes a blob that nothing refers to any more. Returns the number of records that this has cost. */
export function deleteBlob(
  transaction: BlobTransaction,
  { id, size }: Pick<ObjectContent, 'id' | 'size'>,
): number {
  const count = chunkCountOf(size)
  if (count > SMALL_CHUNKS) {
    putJson(transaction, idKey('g', id), { from: 0, to: count } satisfies BlobGarbage)
    return 1
  }
  for (let chunk = 0; chunk < count; chunk++) transaction.delete(chunkKey(id, chunk))
  return count
}

export async function readChunk(
  view: BlobView,
  { id, chunk, into }: { id: string; chunk: number; into?: Buffer | undefined },
): Promise<{ data: Buffer }> {
  const data = await view.get(chunkKey(id, chunk), into)
  if (!data)
    throw s3Error(
      'InternalError',
      'A part of the object is lost. `loggerhead check` lists all affected objects.',
    )
  return { data }
}
