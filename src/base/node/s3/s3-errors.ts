/**
 * Says what a failed request to S3 means, and what the operator can do.
 *
 * Only the code `NoSuchKey` means that an object is missing. A 404 of a proxy or for the bucket does not. The
 * library's error is never passed on, because it can hold the signed request with a session token.
 */
import { ObjectStoreError } from '../../objects/object-store.ts'

/** An error of the library, of Node's sockets, or of our own checks. */
export interface S3Failure extends Error {
  readonly code?: string
  readonly $metadata?: { readonly httpStatusCode?: number; readonly clockSkewCorrected?: boolean }
  readonly $response?: { readonly headers?: Record<string, string | undefined> }
  /** The bucket's region, if the request was signed for another one. */
  readonly Region?: string
}

/** Codes that come with a status below 500, although the next attempt may succeed. */
const TRANSIENT = new Set(['RequestTimeout', 'BadDigest', 'IncompleteBody', 'OperationAborted', 'SlowDown'])
const KEYS = 'check loggerhead.remote.access.key.id and loggerhead.remote.secret.access.key'
const ENDPOINT = 'check loggerhead.remote.endpoint and loggerhead.remote.path.style'
const REMEDIES: Record<string, string> = {
  // Without the right to list, Amazon also denies access to an object that does not exist.
  AccessDenied:
    'the broker requires the permissions s3:PutObject, s3:GetObject, s3:DeleteObject and s3:ListBucket',
  CredentialsProviderError:
    'set loggerhead.remote.access.key.id and loggerhead.remote.secret.access.key, or give the broker ' +
    'an IAM role',
  InvalidAccessKeyId: KEYS,
  SignatureDoesNotMatch: KEYS,
  NoSuchBucket: 'create the bucket, or correct loggerhead.remote.url',
  RequestTimeTooSkewed: "correct this machine's clock",
  AuthorizationHeaderMalformed: 'check loggerhead.remote.region',
  PermanentRedirect: 'check loggerhead.remote.region',
}

/** Returns the error for the caller. `what` names the request. */
export function translateS3Error(what: string, failure: S3Failure): ObjectStoreError {
  if (failure instanceof ObjectStoreError) return failure
  const { name, code = '' } = failure
  const status = failure.$metadata?.httpStatusCode
  if (name === 'NoSuchKey') return new ObjectStoreError('missing', `${what}: the object does not exist`)
  const text = (failure.message || code).split('\n')[0]!.slice(0, 200)
  const message = status ? `${what}: ${status} ${name} (${text})` : `${what}: ${text}`
  const refused = (remedy: string) => new ObjectStoreError('refused', `${message}; ${remedy}`)
  if (Object.hasOwn(REMEDIES, name)) return refused(REMEDIES[name]!)
  if (/CERT|UNABLE_TO_VERIFY/.test(code))
    return refused(
      "check the object store's certificate, and set loggerhead.remote.ca.file to its CA certificate",
    )
  if (!status || status < 300 || status >= 500 || status === 408 || status === 429 || TRANSIENT.has(name))
    return new ObjectStoreError('unavailable', message)
  return refused(status === 401 || status === 403 ? KEYS : ENDPOINT)
}

/** Returns the error for a successful response that no S3 API would send, such as a web page. */
export function notS3Error(what: string): ObjectStoreError {
  return new ObjectStoreError('refused', `${what}: the response is not from an S3 API; ${ENDPOINT}`)
}
