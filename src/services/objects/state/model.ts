/**
 * The values of a bucket's records, which are stored as JSON. docs/formats/bucket.md describes them. A later
 * version may add properties, and never changes one.
 */

/** Size of a data record. A read of a range checks and moves whole chunks. */
export const CHUNK_BYTES = 256 << 10

export type ChecksumAlgorithm = 'CRC32' | 'CRC32C' | 'CRC64NVME' | 'SHA1' | 'SHA256'
export type ChecksumType = 'FULL_OBJECT' | 'COMPOSITE'

export interface ObjectChecksum {
  readonly algorithm: ChecksumAlgorithm
  readonly type: ChecksumType
  /** The text of the header: base64, and for a composite one `-` and the number of parts. */
  readonly value: string
}

/** Bytes that never change. Copies within a bucket share them. */
export interface ObjectContent {
  /** The id of a blob, or with `partCount` that of a completed upload: 32 hex digits. */
  readonly id: string
  readonly size: number
  /** Without quotes. */
  readonly etag: string
  readonly checksum?: ObjectChecksum | undefined
  readonly partCount?: number | undefined
}

export type S3Tags = readonly (readonly [key: string, value: string])[]

/** The metadata that a client sets for an object. */
export interface ObjectAttributes {
  /** The headers that GET returns, such as `content-type` and `x-amz-meta-*`, with names in lower case. */
  readonly headers: Readonly<Record<string, string>>
  readonly tags?: S3Tags | undefined
}

/** A version of an object, or without `content` a delete marker. */
export interface VersionEntry extends ObjectAttributes {
  /** The offset of the batch that has created it. This orders the versions, and no clock does. */
  readonly number: number
  /** Set if it was written with versioning enabled. Otherwise its id is `null`. */
  readonly hasId?: true | undefined
  readonly modifiedMs: number
  readonly content?: ObjectContent | undefined
}

export interface ObjectVersion extends VersionEntry {
  readonly content: ObjectContent
}

/** A multipart upload in progress. */
export interface MultipartUpload extends ObjectAttributes {
  readonly initiatedMs: number
  readonly initiator: string
  readonly checksum?: Pick<ObjectChecksum, 'algorithm' | 'type'> | undefined
}

export interface UploadedPart extends ObjectContent {
  readonly partNumber: number
  readonly modifiedMs: number
}

/** The cause of a change, for its event. A rule of the lifecycle has no `user`. */
export interface EventCause {
  readonly user?: string
  readonly host?: string
  readonly requestId?: string
}

/** Sends some events to a topic. `events` has Amazon's names without `s3:`, which may end with `*`. */
export interface NotificationRule {
  readonly id: string
  /** The element in which the client has sent the rule. It has no other effect. */
  readonly kind: 'Topic' | 'Queue'
  readonly topic: string
  readonly events: readonly string[]
  readonly prefix?: string
  readonly suffix?: string
}

export interface Notifications {
  /** Whether the principal must keep the right to list the bucket. Earlier builds did not demand it. */
  readonly needsListing?: boolean
  readonly rules: readonly NotificationRule[]
  /** The user who has set the rules. The relay has its rights. */
  readonly principal: {
    readonly user: string
    readonly userId?: string | undefined
    readonly host: string
    readonly proof?: 'password' | 'none'
  }
}

/** Returns the id of a version, as clients see it. */
export function versionIdOf({ number, hasId }: Pick<VersionEntry, 'number' | 'hasId'>): string {
  return hasId ? number.toString(16).padStart(16, '0') : 'null'
}

export function chunkCountOf(size: number): number {
  return Math.ceil(size / CHUNK_BYTES)
}
