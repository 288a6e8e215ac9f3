/** Names what a fault can do to S3's API. A test compares the names with the object store's own tables. */
import type { FaultOptions } from './fault.ts'

export const S3_OPERATIONS = [
  'ListBuckets',
  'CreateBucket',
  'HeadBucket',
  'DeleteBucket',
  'ListObjects',
  'ListObjectsV2',
  'PutObject',
  'PostObject',
  'CopyObject',
  'GetObject',
  'HeadObject',
  'DeleteObject',
  'DeleteObjects',
  'CreateMultipartUpload',
  'UploadPart',
  'UploadPartCopy',
  'CompleteMultipartUpload',
  'AbortMultipartUpload',
] as const

export const S3_ERRORS = [
  'InternalError',
  'ServiceUnavailable',
  'SlowDown',
  'RequestTimeout',
  'AccessDenied',
  'NoSuchBucket',
  'NoSuchKey',
  'NoSuchUpload',
  'PreconditionFailed',
] as const

/** The operations of S3 that can have faults. */
export type S3OperationName = (typeof S3_OPERATIONS)[number]

/** The errors with which a fault can answer an operation of S3. */
export type S3ErrorName = (typeof S3_ERRORS)[number]

/** Restricts a fault to certain requests of S3. */
export interface S3FaultOptions extends Pick<FaultOptions, 'skip' | 'times' | 'when'> {
  /** The only bucket to which the fault applies. By default it applies to all buckets. */
  bucket?: string
}
