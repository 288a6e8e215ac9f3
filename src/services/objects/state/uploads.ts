/**
 * Multipart uploads. A completion is one batch: it writes the manifest and the version, and ends the upload.
 * No bytes move.
 *
 * Invariant: the parts belong either to the upload or to the object, never to both. So an abort after a
 * completion finds no upload, and a repeated completion adds no second version.
 */
import type { BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { parseJsonValue, putJson, readJson } from '../../../blob-log/records.ts'
import { prefixRange } from '../../../storage/engine/prefix-range.ts'
import { deleteBlob, finishBlob, type NewBlob } from './blobs.ts'
import { s3Error } from './errors.ts'
import { deleteUnlistedParts } from './garbage.ts'
import { idKey, isId, partKey, uploadKey } from './keys.ts'
import { formatManifest } from './manifest.ts'
import type { MultipartUpload, ObjectContent, UploadedPart } from './model.ts'
import { createObject, type FoundObject, type ObjectWrite } from './objects.ts'

export const PARTS_MAX = 10_000
const PAGE = 1_000

export interface UploadAddress {
  readonly key: string
  readonly uploadId: string
}

export async function createUpload(
  transaction: BlobTransaction,
  { key, uploadId, ...upload }: UploadAddress & Omit<MultipartUpload, 'initiatedMs'>,
): Promise<void> {
  transaction.requireRoom()
  putJson(transaction, uploadKey(key, uploadId), { ...upload, initiatedMs: transaction.nowMs })
}

/** Returns an upload in progress, or throws NoSuchUpload. */
export async function headUpload(view: BlobView, { key, uploadId }: UploadAddress): Promise<MultipartUpload> {
  const upload = isId(uploadId) && (await readJson<MultipartUpload>(view, uploadKey(key, uploadId)))
  if (!upload) throw s3Error('NoSuchUpload', undefined, { UploadId: uploadId })
  return upload
}

/** Returns what the completion of an upload has answered, as long as its object exists. */
export async function findCompletion(
  view: BlobView,
  { key, uploadId }: UploadAddress,
): Promise<FoundObject | undefined> {
  const found = isId(uploadId) && (await readJson<FoundObject & { key: string }>(view, idKey('f', uploadId)))
  return found && found.key === key ? found : undefined
}

/** Adds a part to an upload, or replaces one. */
export async function putPart(
  transaction: BlobTransaction,
  input: UploadAddress & NewBlob & { partNumber: number },
): Promise<UploadedPart> {
  const { uploadId, partNumber, content } = input
  await headUpload(transaction, input)
  await finishBlob(transaction, input)
  const key = partKey(uploadId, partNumber)
  const old = await readJson<UploadedPart>(transaction, key)
  if (old) deleteBlob(transaction, old)
  const part = { ...content, partNumber, modifiedMs: transaction.nowMs }
  putJson(transaction, key, part)
  return part
}

/**
 * Returns parts after a number. Those of a completed upload may include some that its manifest leaves out.
 */
export async function listParts(
  view: BlobView,
  { uploadId, after, max }: { uploadId: string; after: number; max: number },
): Promise<{ parts: UploadedPart[]; isTruncated: boolean }> {
  const range = {
    ...prefixRange(idKey('p', uploadId)),
    from: partKey(uploadId, Math.min(after, PARTS_MAX) + 1),
  }
  const entries = await view.scan(range, max + 1)
  return {
    parts: entries.slice(0, max).map(({ value }) => parseJsonValue(value)),
    isTruncated: max in entries,
  }
}

/** Returns the parts with some numbers, or throws InvalidPart. */
export async function findParts(
  view: BlobView,
  { uploadId, numbers }: { uploadId: string; numbers: readonly number[] },
): Promise<{ parts: UploadedPart[] }> {
  const parts: UploadedPart[] = []
  for (const number of numbers) {
    const part = await readJson<UploadedPart>(view, partKey(uploadId, number))
    if (!part) throw s3Error('InvalidPart', undefined, { PartNumber: `${number}` })
    parts.push(part)
  }
  return { parts }
}

/**
 * The caller has read the parts, checked them, and computed the ETag and the checksum. So the leader only
 * makes sure that none of them was replaced since.
 */
export interface UploadCompletion
  extends ObjectWrite,
    UploadAddress,
    Pick<ObjectContent, 'etag' | 'checksum'> {
  /** The blobs of the chosen parts, in the order of their numbers. */
  readonly blobIds: readonly string[]
}

export async function completeUpload(
  transaction: BlobTransaction,
  input: UploadCompletion,
): Promise<FoundObject> {
  const { key, uploadId: id, etag, checksum } = input
  const earlier = await findCompletion(transaction, input)
  if (earlier) return earlier
  const { headers, tags } = await headUpload(transaction, input)
  const chosen = new Set(input.blobIds)
  const parts: UploadedPart[] = []
  for (let after = 0, hasMore = true; hasMore;) {
    const page = await listParts(transaction, { uploadId: id, after, max: PAGE })
    parts.push(...page.parts.filter(part => chosen.has(part.id)))
    if (page.parts.some(part => !chosen.has(part.id))) deleteUnlistedParts(transaction, id)
    after = page.parts.at(-1)?.partNumber ?? after
    hasMore = page.isTruncated
  }
  if (parts.length !== chosen.size) throw s3Error('InvalidPart', undefined, { UploadId: id })
  const size = parts.reduce((sum, part) => sum + part.size, 0)
  const content = { id, size, etag, checksum, partCount: parts.length }
  const found = await createObject(transaction, input, 'CompleteMultipartUpload', { content, headers, tags })
  transaction.delete(uploadKey(key, id))
  transaction.put(idKey('m', id), formatManifest(parts))
  putJson(transaction, idKey('f', id), { ...found, key })
  return found
}

export async function abortUpload(transaction: BlobTransaction, address: UploadAddress): Promise<void> {
  await headUpload(transaction, address)
  transaction.delete(uploadKey(address.key, address.uploadId))
  deleteUnlistedParts(transaction, address.uploadId)
}

/** Returns the manifest of a content with `partCount`. */
export async function readManifest(view: BlobView, { id }: { id: string }): Promise<{ data: Buffer }> {
  const data = await view.get(idKey('m', id))
  if (!data)
    throw s3Error(
      'InternalError',
      'The list of parts is lost. `loggerhead check` lists all affected objects.',
    )
  return { data }
}
