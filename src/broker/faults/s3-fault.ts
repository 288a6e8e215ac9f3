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

/** The S3 operations that faults can target. */
export type S3OperationName = (typeof S3_OPERATIONS)[number]

/** The errors that a fault can return for an S3 operation. */
export type S3ErrorName = (typeof S3_ERRORS)[number]

/** Selects the S3 requests that a fault applies to. */
export interface S3FaultOptions extends Pick<FaultOptions, 'skip' | 'times' | 'when'> {
  /** Applies the fault only to this bucket. By default, it applies to all buckets. */
  bucket?: string
}
