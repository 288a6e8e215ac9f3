/**
 * Checks the signature of a request: version 4 or 2, in the header or in the query of a presigned URL.
 *
 * Invariants:
 * - The signature of the request is checked here for every kind of payload, before the body is read.
 * - Every `x-amz-*` header of a signed request is signed. Otherwise the holder of a presigned PUT could add
 *   `x-amz-copy-source`, and read any object.
 * - While `KeyLookup.isOpen`, only the syntax and the expiry of a URL are checked.
 */
import { isHeaderName } from '../../../../base/http/http.ts'
import { s3Error } from '../../state/errors.ts'
import type { KeyLookup } from './access-keys.ts'
import { canonicalRequestsV4, type SignedRequest, stringsToSignV2, utf8BytesOf } from './canonical.ts'
import {
  chunkVerifier,
  credentialOf,
  isSameSignature,
  requireKey,
  S3_ANONYMOUS,
  signV2,
  signV4,
  stringToSignOf,
  V4,
  type VerifyChunk,
} from './signing.ts'

export interface VerifiedSignature {
  readonly user: string
  /** The headers, with those that a presigned URL has in its query. */
  readonly headers: ReadonlyMap<string, string>
  /** The query without these headers, and without the signature. */
  readonly query: ReadonlyMap<string, string>
  /** Undefined if no signature of version 4 was checked. */
  readonly verifyChunk?: VerifyChunk
}

const SKEW_MS_MAX = 15 * 60_000
const EXPIRES_SECONDS_MAX = 7 * 86_400

const TIMESTAMP = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/
const AUTHORIZATION_V4 = /^\S+ +Credential=([^,]+), *SignedHeaders=([^,]+), *Signature=(\S+)$/
const SIGNATURE_PARAMETER =
  /^(?:X-Amz-(?:Algorithm|Credential|Date|Expires|SignedHeaders|Signature)|AWSAccessKeyId|Expires|Signature)$/
const HEADER_PARAMETER = /^(?:x-amz-.*|content-type|content-md5)$/is

/** Returns undefined for a request without a signature. Throws an error of S3 for a wrong one. */
export function authenticateS3(
  request: SignedRequest,
  keys: KeyLookup,
  nowMs: number,
): VerifiedSignature | undefined {
  const { headers, query } = request
  const authorization = headers.get('authorization')
  const isPresignedV4 = query.has('X-Amz-Algorithm') || query.has('X-Amz-Credential')
  const isPresignedV2 = query.has('AWSAccessKeyId')
  if (!authorization) {
    if (isPresignedV4) return checkQueryV4(request, keys, nowMs)
    return isPresignedV2 ? checkQueryV2(request, keys, nowMs) : undefined
  }
  if (isPresignedV4 || isPresignedV2)
    throw s3Error('InvalidArgument', 'Sign a request in its header or in its query, not in both.')
  const date = headers.get('x-amz-date') ?? headers.get('date') ?? ''
  if (authorization.startsWith(`${V4} `)) return checkHeaderV4(request, keys, nowMs, date)
  const [, accessKeyId, signature] = /^AWS (.+):([^:]+)$/.exec(authorization) ?? []
  if (!signature) throw s3Error('InvalidArgument', `The Authorization header must begin with ${V4} or AWS.`)
  requireRecent(Date.parse(date), keys, nowMs)
  return checkV2(request, keys, accessKeyId!, signature, headers.has('x-amz-date') ? '' : date)
}

function checkHeaderV4(
  request: SignedRequest,
  keys: KeyLookup,
  nowMs: number,
  date: string,
): VerifiedSignature {
  const [, credential = '', names = '', signature = ''] =
    AUTHORIZATION_V4.exec(request.headers.get('authorization')!) ?? []
  const timeMs = TIMESTAMP.test(date) ? timeOf(date) : Date.parse(date)
  requireRecent(timeMs, keys, nowMs)
  const payloadHash = request.headers.get('x-amz-content-sha256') ?? ''
  if (!payloadHash && !keys.isOpen)
    throw s3Error('InvalidRequest', 'The request requires the header x-amz-content-sha256.')
  const claim = { credential, names: names.split(';'), signature, timeMs, payloadHash }
  return checkV4(request, request, keys, claim, 'AuthorizationHeaderMalformed')
}

function checkQueryV4(request: SignedRequest, keys: KeyLookup, nowMs: number): VerifiedSignature {
  const part = (name: string) => request.query.get(`X-Amz-${name}`) ?? ''
  const malformed = 'AuthorizationQueryParametersError'
  const timeMs = timeOf(part('Date'))
  if (part('Algorithm') !== V4 || Number.isNaN(timeMs) || !/^-?\d+$/.test(part('Expires')))
    throw s3Error(malformed)
  const seconds = Number(part('Expires'))
  if (seconds > EXPIRES_SECONDS_MAX)
    throw s3Error(malformed, `X-Amz-Expires must be at most a week: ${EXPIRES_SECONDS_MAX} seconds.`)
  if (timeMs > nowMs + SKEW_MS_MAX && !keys.isOpen) throw s3Error('AccessDenied', 'Request is not valid yet')
  requireUnexpired(timeMs + seconds * 1000, nowMs)
  const names = part('SignedHeaders').split(';')
  const signedHash = names.includes('x-amz-content-sha256') && request.headers.get('x-amz-content-sha256')
  const payloadHash = signedHash || part('Content-Sha256') || 'UNSIGNED-PAYLOAD'
  const claim = { credential: part('Credential'), names, signature: part('Signature'), timeMs, payloadHash }
  return withoutEmptyChecksum(checkV4(request, withQueryAsHeaders(request, 'query'), keys, claim, malformed))
}

/** `sent` is what the client has signed, and `meant` what the operation will see. */
function checkV4(
  sent: SignedRequest,
  meant: SignedRequest,
  keys: KeyLookup,
  claim: { credential: string; names: string[]; signature: string; timeMs: number; payloadHash: string },
  malformed: 'AuthorizationHeaderMalformed' | 'AuthorizationQueryParametersError',
): VerifiedSignature {
  const { headers, query } = meant
  const { names, signature } = claim
  const timestamp = new Date(claim.timeMs).toISOString().replace(/[-:]|\.\d+/g, '')
  const credential = credentialOf(claim.credential, timestamp)
  // A name that is repeated would make the signed text far longer than the request.
  if (!credential || !names.includes('host') || new Set(names).size < names.length) throw s3Error(malformed)
  if (keys.isOpen) return { user: S3_ANONYMOUS, headers, query }
  const { accessKeyId, scope } = credential
  const { user, secret } = requireKey(keys, accessKeyId, headers.get('x-amz-security-token'))
  requireSignedHeaders(sent, names)
  let details: Record<string, string> | undefined
  for (const text of canonicalRequestsV4(sent, names, claim.payloadHash)) {
    const stringToSign = stringToSignOf(timestamp, scope, text)
    if (isSameSignature(signV4(secret, scope, stringToSign), signature))
      return { user, headers, query, verifyChunk: chunkVerifier(secret, scope, timestamp, signature) }
    details ??= { AWSAccessKeyId: accessKeyId, StringToSign: stringToSign, CanonicalRequest: String(text) }
  }
  throw s3Error('SignatureDoesNotMatch', undefined, details)
}

function checkQueryV2(request: SignedRequest, keys: KeyLookup, nowMs: number): VerifiedSignature {
  const { query } = request
  const [expires = '', signature] = [query.get('Expires'), query.get('Signature')]
  if (!signature || !/^\d+$/.test(expires))
    throw s3Error('AccessDenied', 'A URL with AWSAccessKeyId also requires Expires and Signature.')
  requireUnexpired(Number(expires) * 1000, nowMs)
  return checkV2(
    withQueryAsHeaders(request, 'header'),
    keys,
    query.get('AWSAccessKeyId')!,
    signature,
    expires,
  )
}

function checkV2(
  request: SignedRequest,
  keys: KeyLookup,
  id: string,
  signature: string,
  time: string,
): VerifiedSignature {
  const { headers, query } = request
  if (keys.isOpen) return { user: S3_ANONYMOUS, headers, query }
  const { user, secret } = requireKey(keys, id, headers.get('x-amz-security-token'))
  for (const text of stringsToSignV2(request, time))
    if (isSameSignature(signV2(secret, text), signature)) return { user, headers, query }
  throw s3Error('SignatureDoesNotMatch', undefined, { AWSAccessKeyId: id })
}

function requireSignedHeaders({ headers, query }: SignedRequest, names: readonly string[]): void {
  for (const [name, value] of headers) {
    // The hash can only make the check of a body stricter. A header may also repeat the signed query.
    if (!name.startsWith('x-amz-') || name === 'x-amz-content-sha256' || names.includes(name)) continue
    if (query.get(name) !== value)
      throw s3Error('AccessDenied', 'The request has a header that is not signed.', {
        HeadersNotSigned: name,
      })
  }
}

/**
 * Moves the headers that a presigned URL has in its query to the others, and drops the signature. For a name
 * in both places, `winner` must be the one that the signature covers.
 */
function withQueryAsHeaders(request: SignedRequest, winner: 'query' | 'header'): SignedRequest {
  const headers = new Map(request.headers)
  const query = new Map<string, string>()
  for (const [name, value] of request.query) {
    if (SIGNATURE_PARAMETER.test(name)) continue
    if (!HEADER_PARAMETER.test(name)) query.set(name, value)
    else if (winner === 'query' || !headers.has(name.toLowerCase())) headers.set(...headerOf(name, value))
  }
  return { ...request, headers, query }
}

/** Refuses what no header can have. A line break would let version 2 take two headers for one. */
function headerOf(name: string, text: string): [name: string, value: string] {
  const value = utf8BytesOf(text.trim())
  if (!isHeaderName(name) || /[^\t -~\x80-\xff]/.test(value))
    throw s3Error(
      'InvalidArgument',
      `${JSON.stringify(name)} contains a character that is not allowed in a header.`,
    )
  return [name.toLowerCase(), value]
}

/** Drops the CRC32 of an empty body, which the SDK for JavaScript puts into each URL for an upload. */
function withoutEmptyChecksum(signed: VerifiedSignature): VerifiedSignature {
  if (signed.headers.get('x-amz-checksum-crc32') !== 'AAAAAA==') return signed
  const headers = new Map(signed.headers)
  headers.delete('x-amz-checksum-crc32')
  headers.delete('x-amz-sdk-checksum-algorithm')
  return { ...signed, headers }
}

function timeOf(timestamp: string): number {
  return TIMESTAMP.test(timestamp)
    ? Date.parse(timestamp.replace(TIMESTAMP, '$1-$2-$3T$4:$5:$6Z'))
    : Number.NaN
}

function requireRecent(timeMs: number, keys: KeyLookup, nowMs: number): void {
  if (!(timeMs >= 0)) throw s3Error('AccessDenied', 'A signed request requires a valid x-amz-date or Date.')
  if (Math.abs(timeMs - nowMs) > SKEW_MS_MAX && !keys.isOpen)
    throw s3Error('RequestTimeTooSkewed', undefined, { ServerTime: new Date(nowMs).toISOString() })
}

function requireUnexpired(expiresMs: number, nowMs: number): void {
  if (nowMs > expiresMs)
    throw s3Error('AccessDenied', 'Request has expired', { ServerTime: new Date(nowMs).toISOString() })
}
