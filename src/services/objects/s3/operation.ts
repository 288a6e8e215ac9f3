/** Describes an operation of the S3 API, and what its handler gets. `operations` is the table of all. */

import type { BufferPool } from '../../../base/buffer-pool.ts'
import type { HttpResponse } from '../../../base/http/http.ts'
import type { OwnerQuota } from '../../../base/owner-quota.ts'
import type { Semaphore } from '../../../base/semaphore.ts'
import type { Principal } from '../../../security/authorizer.ts'
import type { ServiceHost } from '../../service.ts'
import type { settings } from '../settings.ts'
import type { BucketLog } from '../state/machine.ts'
import type { ChecksumAlgorithm, EventCause, ObjectChecksum } from '../state/model.ts'
import type { BlobWriter } from '../store/blob-writer.ts'
import type { Buckets } from '../store/buckets.ts'
import type { KeyLookup } from './auth/access-keys.ts'

/** The parts that all requests share. */
export interface S3Context {
  readonly host: ServiceHost<typeof settings>
  readonly buckets: Buckets
  readonly blobWriter: BlobWriter
  /** The downloads that are being sent. */
  readonly downloads: OwnerQuota
  readonly downloadBuffers: BufferPool
  /** Held while a large document is parsed. */
  readonly xmlParser: Semaphore
}

/** An operation of Kafka's access rules, on the topic of a bucket. */
export type BucketRight =
  'READ' | 'WRITE' | 'DELETE' | 'DESCRIBE' | 'CREATE' | 'ALTER_CONFIGS' | 'DESCRIBE_CONFIGS'

export interface S3Operation {
  /** Amazon's name, such as `PutObject`. */
  readonly name: string
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE'
  readonly target: 'service' | 'bucket' | 'object'
  /** The parameters of the query that select this operation, such as `uploadId`. */
  readonly subresources?: readonly string[]
  /** The other parameters that it understands. */
  readonly parameters?: readonly string[]
  /** A header that selects this operation: `x-amz-copy-source`. */
  readonly header?: string
  /**
   * The right that the caller needs on the bucket. With `filtered`, the handler shows only the buckets that
   * the caller may describe. With `form`, the signature is in the body, so the handler checks it and its
   * rights.
   */
  readonly right: BucketRight | 'filtered' | 'form'
  /** Throws a `Refusal` of `s3Error` for an error of S3. */
  handle(call: S3Call): Promise<HttpResponse>
}

/** A request whose signature is right, and whose caller has the operation's right. */
export interface S3Call extends S3Context {
  /** Decoded. Empty if the target has none. */
  readonly bucketName: string
  readonly key: string
  /** Decoded. A parameter without a value has an empty one. */
  readonly query: ReadonlyMap<string, string>
  /** By their names in lower case, with the `x-amz-*` headers that a presigned URL has in its query. */
  readonly headers: ReadonlyMap<string, string>
  readonly keys: KeyLookup
  readonly principal: Principal
  /** False for a request without a signature. */
  readonly isSigned: boolean
  readonly cause: EventCause
  readonly signal: AbortSignal
  /** Tells the audit log what the operation has deleted: an object, or by default the request's target. */
  audit(effect?: { key?: string; detail?: string | undefined; isWhole?: boolean }): void
  /** Returns the bucket of the request, or throws NoSuchBucket. */
  bucket(): Promise<BucketLog>
  /** Returns whether the caller has a right on a bucket. A public prefix does not count. */
  hasRight(right: BucketRight, bucketName: string): boolean
  /** Throws AccessDenied unless the caller has a right on a bucket. With `key`, a public prefix counts. */
  authorize(right: BucketRight, bucketName: string, key?: string): Promise<void>
  /** Returns the body. It gets a checksum with `algorithm`, if the client has sent none. Call it once. */
  payload(algorithm?: ChecksumAlgorithm): S3Payload
  /** Returns a whole body, which is checked like an `S3Payload`. Call this instead of `payload`. */
  readBody(bytesMax: number): Promise<Buffer>
}

/**
 * The decoded bytes of a body. If a signature, a checksum or the length is wrong, the iteration throws
 * instead of ending. A client with `Expect: 100-continue` sends the body when the iteration begins. A
 * part is valid until the next one is asked for.
 */
export interface S3Payload extends AsyncIterable<Buffer> {
  /** The size that the client has announced, if it has. */
  readonly size: number | undefined
  /** The algorithm of the checksum that `digests` will have. */
  readonly algorithm: ChecksumAlgorithm | undefined
  /** Returns the MD5 in hex, and the checksum. Call it after the iteration has ended. */
  digests(): { readonly etag: string; readonly checksum: ObjectChecksum | undefined }
}
