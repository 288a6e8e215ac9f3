/** The commands and queries for single objects. Each command checks its condition in its own batch. */
import type { BlobTransaction, BlobView } from '../../../blob-log/blob-log.ts'
import { putJson } from '../../../blob-log/records.ts'
import { finishBlob, type NewBlob } from './blobs.ts'
import {
  isModified,
  preconditionFailed,
  type ReadConditions,
  requireWriteConditions,
  type WriteConditions,
} from './conditions.ts'
import { configurationOf } from './configuration.ts'
import { recordEvent } from './events.ts'
import { retainContent } from './garbage.ts'
import { expiryOf, type ObjectExpiry } from './lifecycle-rules.ts'
import {
  type EventCause,
  type ObjectAttributes,
  type ObjectVersion,
  type S3Tags,
  versionIdOf,
} from './model.ts'
import {
  addVersion,
  currentOf,
  findObjectVersion,
  type ObjectAddress,
  olderOf,
  removeVersion,
  requireObject,
} from './versions.ts'

export interface ObjectWrite {
  readonly key: string
  readonly conditions?: WriteConditions | undefined
  readonly cause: EventCause
}

/** `versionId` is the value of `x-amz-version-id`. A bucket that never had versioning shows none. */
export interface FoundObject {
  readonly version: ObjectVersion
  readonly versionId?: string | undefined
  /** Only for a version that is known to be the current one. */
  readonly expiry?: ObjectExpiry | undefined
}

export async function headObject(view: BlobView, address: ObjectAddress): Promise<FoundObject> {
  const { version } = await requireObject(view, address)
  const showsId = version.hasId || (await configurationOf(view, 'versioning'))
  const rules = address.versionId === undefined ? await configurationOf(view, 'lifecycle') : []
  const expiry = expiryOf(address.key, version, rules)
  return { version, versionId: showsId ? versionIdOf(version) : undefined, expiry }
}

/** Gives a blob a name. `via` is the last word of the event's name. */
export async function putObject(
  transaction: BlobTransaction,
  input: ObjectWrite & NewBlob & ObjectAttributes & { via: 'Put' | 'Post' | 'Copy' },
): Promise<FoundObject> {
  const { content, headers, tags } = input
  await finishBlob(transaction, input)
  return createObject(transaction, input, input.via, { content, headers, tags })
}

/** Copies an object within its bucket, and moves no bytes. Attributes that are not given are copied. */
export async function copyObject(
  transaction: BlobTransaction,
  input: ObjectWrite & Partial<ObjectAttributes> & { source: ObjectAddress & { conditions: ReadConditions } },
): Promise<FoundObject & { sourceVersionId?: string | undefined }> {
  transaction.requireRoom()
  const { version: source, versionId: sourceVersionId } = await headObject(transaction, input.source)
  if (!isModified(source, input.source.conditions))
    throw preconditionFailed('x-amz-copy-source-If-None-Match')
  const { headers = source.headers, tags = source.tags } = input
  await retainContent(transaction, source.content)
  const copy = await createObject(transaction, input, 'Copy', { content: source.content, headers, tags })
  return { ...copy, sourceVersionId }
}

/** Adds a version with content, if the conditions hold. */
export async function createObject(
  transaction: BlobTransaction,
  { key, conditions, cause }: ObjectWrite,
  via: string,
  fields: Pick<ObjectVersion, 'content' | 'headers' | 'tags'>,
): Promise<FoundObject> {
  if (conditions) requireWriteConditions(key, await currentOf(transaction, key), conditions)
  const version = await addVersion(transaction, key, fields)
  await recordEvent(transaction, { name: `ObjectCreated:${via}`, key, version, cause })
  const expiry = expiryOf(key, version, await configurationOf(transaction, 'lifecycle'))
  return { version, versionId: version.hasId && versionIdOf(version), expiry }
}

export interface ObjectDeletion extends ObjectAddress {
  readonly ifMatch?: string | undefined
  readonly cause: EventCause
}

/** `isMarker` says that the version with `versionId` is, or was, a delete marker. */
export interface DeletedObject {
  readonly versionId?: string | undefined
  readonly isMarker: boolean
}

/** Deletes an object or a version. It is no error if there is none. */
export async function deleteObject(
  transaction: BlobTransaction,
  input: ObjectDeletion,
): Promise<DeletedObject> {
  const { key, versionId, ifMatch, cause } = input
  const family = cause.user === undefined ? 'LifecycleExpiration' : 'ObjectRemoved'
  if (versionId === undefined && (await configurationOf(transaction, 'versioning'))) {
    const current = await currentOf(transaction, key)
    if (current) requireWriteConditions(key, current, { ifMatch })
    else if (ifMatch !== undefined) {
      // No ETag matches a marker. Without an object, a deletion with a condition has nothing to hide.
      if (ifMatch !== '*' && (await olderOf(transaction, key, 1)).length > 0)
        throw preconditionFailed('If-Match')
      return { versionId: undefined, isMarker: false }
    }
    const version = await addVersion(transaction, key, { headers: {} })
    await recordEvent(transaction, { name: `${family}:DeleteMarkerCreated`, key, version, cause })
    return { versionId: versionIdOf(version), isMarker: true }
  }
  const stored = await findObjectVersion(transaction, key, versionId ?? 'null')
  if (!stored) return { versionId, isMarker: false }
  const { version } = stored
  if (version.content) requireWriteConditions(key, version as ObjectVersion, { ifMatch })
  await removeVersion(transaction, key, stored)
  await recordEvent(transaction, { name: `${family}:Delete`, key, version, cause })
  return { versionId, isMarker: !version.content }
}

/** Replaces the tags of a version. Without `tags`, deletes them. */
export async function tagObject(
  transaction: BlobTransaction,
  input: ObjectAddress & { tags?: S3Tags | undefined; cause: EventCause },
): Promise<FoundObject> {
  const { key, tags, cause } = input
  const { version, place } = await requireObject(transaction, input)
  putJson(transaction, place, { ...version, tags })
  await recordEvent(transaction, { name: `ObjectTagging:${tags ? 'Put' : 'Delete'}`, key, version, cause })
  return headObject(transaction, input)
}
