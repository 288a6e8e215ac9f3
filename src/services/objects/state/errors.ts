/** The errors of S3 that we use, each with its HTTP status and its usual message. */
import { Refusal } from '../../../blob-log/blob-log.ts'

export const ERRORS = {
  AccessControlListNotSupported: [400, 'The bucket has no ACLs. Use access rules, or a bucket policy.'],
  AccessDenied: [403, 'Access Denied'],
  BucketAlreadyOwnedByYou: [409, 'The bucket exists already.'],
  BucketNotEmpty: [409, 'The bucket still has objects, versions or delete markers.'],
  IncompleteBody: [400, 'The body is shorter than the request has announced.'],
  InsufficientStorage: [507, 'The disk of the bucket is full.'],
  InternalError: [500, 'The broker cannot answer this request. Its log says why.'],
  InvalidArgument: [400, 'An argument is not valid.'],
  InvalidBucketName: [400, 'A bucket needs a name of 3 to 63 small letters, digits, dots and hyphens.'],
  InvalidPart: [400, 'A part does not exist, or has another ETag or checksum.'],
  InvalidRequest: [400, 'The request is not valid.'],
  InvalidURI: [400, 'The path or the query is not valid UTF-8 with valid escapes.'],
  KeyTooLongError: [400, 'A key may have at most 1,024 bytes.'],
  MalformedXML: [400, 'The XML is not well-formed, or does not fit the operation.'],
  MaxMessageLengthExceeded: [400, 'The body of the request is too large.'],
  MethodNotAllowed: [405, 'This resource does not allow the method.'],
  NoSuchBucket: [404, 'The specified bucket does not exist.'],
  NoSuchKey: [404, 'The specified key does not exist.'],
  NoSuchUpload: [404, 'The upload does not exist. It may have been completed or aborted.'],
  NoSuchVersion: [404, 'The specified version does not exist.'],
  NotImplemented: [501, 'Loggerhead does not implement this feature of S3.'],
  OperationAborted: [409, 'Another operation on this resource is in progress. Try again.'],
  PreconditionFailed: [412, 'A condition of the request does not hold.'],
  RequestTimeout: [400, 'The upload has paused for too long. Send it again.'],
  ServiceUnavailable: [503, 'The request cannot be served now. Try again.'],
  SlowDown: [503, 'Send fewer requests.'],
} as const satisfies Record<string, readonly [status: number, message: string]>

export type ErrorCode = keyof typeof ERRORS

/**
 * Returns an error to throw. Each detail becomes an element of the error's XML. One whose name begins with a
 * small letter becomes a header of the response instead.
 *
 * @example
 * throw s3Error('NoSuchKey', undefined, { Key: key, 'x-amz-delete-marker': 'true' })
 */
export function s3Error(code: ErrorCode, message?: string, details?: Record<string, string>): Refusal {
  return new Refusal(code, message ?? ERRORS[code][1], details)
}

export function isS3Error(error: unknown, code: ErrorCode): error is Refusal {
  return error instanceof Refusal && error.code === code
}
