/**
 * The versions of one name. A bucket without versioning is the simplest case: each name has only the `null`
 * version.
 *
 * Invariants:
 * - The newest version is under `c` if it has content. All others, and all delete markers, are under `v`.
 * - A name has at most one `null` version, which has its place in the order like any other.
 */
import type { BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { parseJsonValue, putJson, readJson } from '../../../blob-log/records.ts'
import { prefixRange } from '../../../storage/engine/prefix-range.ts'
import { configurationOf } from './configuration.ts'
import { s3Error } from './errors.ts'
import { releaseContent } from './garbage.ts'
import { nameKey, versionKey, wholeNameKey } from './keys.ts'
import { type ObjectVersion, type VersionEntry, versionIdOf } from './model.ts'

/** Names an object, or one of its versions. */
export interface ObjectAddress {
  readonly key: string
  readonly versionId?: string | undefined
}

/** A version, and the key of its record. */
export interface KeyedVersion<Value = VersionEntry> {
  readonly version: Value
  readonly place: Buffer
}

export function currentOf(view: BlobView, key: string): Promise<ObjectVersion | undefined> {
  return readJson(view, nameKey('c', key))
}

/** Returns the newest versions under `v`. */
export async function olderOf(view: BlobView, key: string, limit: number): Promise<KeyedVersion[]> {
  const entries = await view.scan(prefixRange(wholeNameKey('v', key)), limit)
  return entries.map(({ key, value }) => ({ version: parseJsonValue(value), place: key }))
}

/** Returns the number in an id other than `null`. */
export function versionNumberOf(versionId: string): number {
  const number = /^[0-9a-f]{16}$/.test(versionId) ? Number.parseInt(versionId, 16) : Number.NaN
  if (Number.isSafeInteger(number)) return number
  throw s3Error('InvalidArgument', 'Invalid version id specified', { ArgumentName: 'versionId' })
}

export async function findObjectVersion(
  view: BlobView,
  key: string,
  versionId: string,
): Promise<KeyedVersion | undefined> {
  const current = await currentOf(view, key)
  if (current && versionIdOf(current) === versionId) return { version: current, place: nameKey('c', key) }
  const number =
    versionId === 'null' ? await readJson<number>(view, nameKey('n', key)) : versionNumberOf(versionId)
  if (number === undefined) return undefined
  const place = versionKey(key, number)
  const version = await readJson<VersionEntry>(view, place)
  return version && versionIdOf(version) === versionId ? { version, place } : undefined
}

/** Returns a version with content, or throws the error that S3 has for its absence. */
export async function requireObject(
  view: BlobView,
  { key, versionId }: ObjectAddress,
): Promise<KeyedVersion<ObjectVersion>> {
  if (versionId === undefined) {
    const version = await currentOf(view, key)
    if (version) return { version, place: nameKey('c', key) }
    const [marker] = (await configurationOf(view, 'versioning')) ? await olderOf(view, key, 1) : []
    throw s3Error('NoSuchKey', undefined, { Key: key, ...(marker && markerHeaders(marker.version)) })
  }
  const found = await findObjectVersion(view, key, versionId)
  if (!found) throw s3Error('NoSuchVersion', undefined, { Key: key, VersionId: versionId })
  if (found.version.content) return found as KeyedVersion<ObjectVersion>
  throw s3Error('MethodNotAllowed', 'This version is a delete marker.', {
    ...markerHeaders(found.version),
    'last-modified': new Date(found.version.modifiedMs).toUTCString(),
  })
}

/** Makes a new version the newest one. It takes over the caller's reference to its content. */
export async function addVersion<Fields extends Pick<VersionEntry, 'content' | 'headers' | 'tags'>>(
  transaction: BlobTransaction,
  key: string,
  fields: Fields,
): Promise<VersionEntry & Fields> {
  const versioning = await configurationOf(transaction, 'versioning')
  const hasId = versioning === 'Enabled' || undefined
  const version = { ...fields, number: transaction.offset, hasId, modifiedMs: transaction.nowMs }
  const current = await currentOf(transaction, key)
  if (current && (hasId || current.hasId)) putOlder(transaction, key, current)
  else if (current) await releaseContent(transaction, current.content)
  const oldNull =
    versioning === 'Suspended' && (!current || current.hasId) && (await olderNull(transaction, key))
  if (oldNull) await dropOlder(transaction, key, oldNull)
  if (version.content) putJson(transaction, nameKey('c', key), version)
  else {
    if (current) transaction.delete(nameKey('c', key))
    putOlder(transaction, key, version)
  }
  return version
}

/** Removes a version for good. If it was the newest, the next one takes its place. */
export async function removeVersion(
  transaction: BlobTransaction,
  key: string,
  stored: KeyedVersion,
): Promise<void> {
  const currentKey = nameKey('c', key)
  if (stored.place.equals(currentKey)) {
    transaction.delete(currentKey)
    await releaseContent(transaction, stored.version.content!)
  } else await dropOlder(transaction, key, stored.version)
  if ((await transaction.has(currentKey)) || !(await configurationOf(transaction, 'versioning'))) return
  const next = (await olderOf(transaction, key, 2)).find(({ place }) => !place.equals(stored.place))
  if (!next?.version.content) return
  deleteOlder(transaction, key, next.version)
  putJson(transaction, currentKey, next.version)
}

async function olderNull(view: BlobView, key: string): Promise<VersionEntry | undefined> {
  const number = await readJson<number>(view, nameKey('n', key))
  return number === undefined ? undefined : readJson(view, versionKey(key, number))
}

function putOlder(transaction: BlobTransaction, key: string, version: VersionEntry): void {
  putJson(transaction, versionKey(key, version.number), version)
  if (!version.hasId) putJson(transaction, nameKey('n', key), version.number)
}

function deleteOlder(transaction: BlobTransaction, key: string, version: VersionEntry): void {
  transaction.delete(versionKey(key, version.number))
  if (!version.hasId) transaction.delete(nameKey('n', key))
}

async function dropOlder(transaction: BlobTransaction, key: string, version: VersionEntry): Promise<void> {
  deleteOlder(transaction, key, version)
  if (version.content) await releaseContent(transaction, version.content)
}

function markerHeaders(marker: VersionEntry): Record<string, string> {
  return { 'x-amz-delete-marker': 'true', 'x-amz-version-id': versionIdOf(marker) }
}
