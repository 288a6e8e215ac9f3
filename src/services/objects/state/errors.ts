/** The errors of S3 that we use, each with its HTTP status and its usual message. */
import { CommandError } from '../../../blob-log/blob-log.ts'

export const S3_ERROR_TABLE = {
  AccessControlListNotSupported: [400, 'Bucket ACLs are not supported. Use Kafka ACLs or a bucket policy.'],
  AccessDenied: [403, 'Access Denied'],
  AccessForbidden: [403, 'No CORS rule of the bucket allows this origin with this method and these headers.'],
  AuthorizationHeaderMalformed: [
    400,
    'The Authorization header requires a Credential for s3 with the date of the request, SignedHeaders ' +
      'that include host, and a Signature.',
  ],
  AuthorizationQueryParametersError: [400, 'A parameter of the presigned URL is missing or not valid.'],
  BadDigest: [400, 'The checksum does not match the data.'],
  BucketAlreadyOwnedByYou: [409, 'The bucket already exists.'],
  BucketNotEmpty: [409, 'The bucket still contains objects, versions or delete markers.'],
  EntityTooLarge: [400, 'The upload is larger than allowed.'],
  EntityTooSmall: [400, 'The upload is smaller than allowed.'],
  IncompleteBody: [400, 'The body is shorter than its declared length.'],
  InsufficientStorage: [507, 'The disk of the bucket is full.'],
  InternalError: [500, 'The broker could not process this request. See its log for the cause.'],
  InvalidAccessKeyId: [403, 'The access key does not exist. Create one with loggerhead s3 key create.'],
  InvalidArgument: [400, 'An argument is not valid.'],
  InvalidBucketName: [
    400,
    'A bucket name must consist of 3 to 63 lowercase letters, digits, dots and hyphens.',
  ],
  InvalidDigest: [400, 'The Content-MD5 is not a base64-encoded MD5 digest.'],
  InvalidPart: [400, 'A part does not exist, or has a different ETag or checksum.'],
  InvalidPartNumber: [416, 'The object has fewer parts.'],
  InvalidPartOrder: [400, 'The parts must be in ascending order of part number.'],
  InvalidPolicyDocument: [400, 'The policy of the form is not valid.'],
  InvalidRange: [416, 'The range begins after the end of the object.'],
  InvalidRequest: [400, 'The request is not valid.'],
  InvalidTag: [400, 'A tag is not valid.'],
  InvalidToken: [400, 'Loggerhead does not support temporary credentials. Omit the session token.'],
  InvalidURI: [400, 'The path or the query is not valid UTF-8 with valid escapes.'],
  KeyTooLongError: [400, 'A key may have at most 1,024 bytes.'],
  MalformedPolicy: [
    400,
    'The policy is not JSON with a Statement that has Effect, Principal, Action and Resource.',
  ],
  MalformedPOSTRequest: [400, 'The body is not valid multipart/form-data.'],
  MalformedTrailerError: [
    400,
    'The trailer of the body must contain exactly the header named in x-amz-trailer.',
  ],
  MalformedXML: [400, 'The XML is not well-formed, or is not valid for this operation.'],
  MaxMessageLengthExceeded: [400, 'The body of the request is too large.'],
  MaxPostPreDataLengthExceededError: [400, 'The fields before the file are too large.'],
  MetadataTooLarge: [
    400,
    'An object is limited to 2 KiB of x-amz-meta- headers, and 8 KiB of headers in total.',
  ],
  MethodNotAllowed: [405, 'This resource does not allow the method.'],
  NoSuchBucket: [404, 'The specified bucket does not exist.'],
  NoSuchBucketPolicy: [404, 'The bucket has no policy.'],
  NoSuchCORSConfiguration: [404, 'The bucket has no CORS rules.'],
  NoSuchKey: [404, 'The specified key does not exist.'],
  NoSuchLifecycleConfiguration: [404, 'The bucket has no lifecycle configuration.'],
  NoSuchPublicAccessBlockConfiguration: [404, 'The bucket does not block public access.'],
  NoSuchTagSet: [404, 'The bucket has no tags.'],
  NoSuchUpload: [404, 'The upload does not exist. It may have been completed or aborted.'],
  NoSuchVersion: [404, 'The specified version does not exist.'],
  NoSuchWebsiteConfiguration: [404, 'The bucket has no website configuration.'],
  NotImplemented: [501, 'Loggerhead does not implement this feature of S3.'],
  ObjectLockConfigurationNotFoundError: [404, 'The bucket has no object lock.'],
  OperationAborted: [409, 'Another operation on this resource is in progress. Try again.'],
  PreconditionFailed: [412, 'A precondition of the request was not met.'],
  ReplicationConfigurationNotFoundError: [404, 'The bucket is not replicated to another one.'],
  RequestTimeout: [400, 'The upload was idle for too long. Send it again.'],
  RequestTimeTooSkewed: [403, "The time of the request differs from the broker's by more than 15 minutes."],
  ServerSideEncryptionConfigurationNotFoundError: [404, 'The bucket is not encrypted.'],
  ServiceUnavailable: [503, 'The request cannot be served now. Try again.'],
  SignatureDoesNotMatch: [403, 'The signature does not match. Check the secret key.'],
  SlowDown: [503, 'Send fewer requests.'],
  XAmzContentSHA256Mismatch: [400, 'The x-amz-content-sha256 does not match the body.'],
} as const satisfies Record<string, readonly [status: number, message: string]>

export type S3ErrorCode = keyof typeof S3_ERROR_TABLE

/**
 * Returns an error to throw. Each detail becomes an element of the error's XML. One whose name begins with a
 * small letter becomes a header of the response instead.
 *
 * @example
 * throw s3Error('NoSuchKey', undefined, { Key: key, 'x-amz-delete-marker': 'true' })
 */
export function s3Error(code: S3ErrorCode, message?: string, details?: Record<string, string>): CommandError {
  return new CommandError(code, message ?? S3_ERROR_TABLE[code][1], details)
}

export function isS3Error(error: unknown, code: S3ErrorCode): error is CommandError {
  return error instanceof CommandError && error.code === code
}
