/**
 * Checks the body of a request against all that its headers say: the length, the signed SHA-256 or the
 * signatures of its chunks, Content-MD5, and a checksum in a header or in the trailer.
 *
 * Invariants:
 * - A header that is wrong in itself is refused before the client is asked for the body.
 * - A body that fails a check throws instead of ending.
 * - Each hash is computed once, and only if somebody needs it.
 */

import type { HttpBody } from '../../../../base/http/http.ts'
import type { SchedulingGroup } from '../../../../base/scheduling/scheduling-group.ts'
import { s3Error } from '../../state/errors.ts'
import type { ChecksumAlgorithm } from '../../state/model.ts'
import type { VerifiedSignature } from '../auth/authenticate.ts'
import type { S3Payload } from '../operation.ts'
import { decodeChunks } from './aws-chunked.ts'
import { algorithmOf, CHECKSUMS, type DigestName, type Digests, hashing } from './checksums.ts'

type Headers = ReadonlyMap<string, string>
type Signer = Pick<VerifiedSignature, 'verifyChunk'> | undefined

export interface PayloadOptions {
  readonly budget: SchedulingGroup
  /** The checksum to compute if the client names none. */
  readonly algorithm?: ChecksumAlgorithm | undefined
  /** True for CompleteMultipartUpload, whose checksum is that of the object and not of the body. */
  readonly ignoresChecksum?: boolean
}

const CHUNKED = /^STREAMING-(?:(AWS4-HMAC-SHA256-PAYLOAD)(?:-TRAILER)?|UNSIGNED-PAYLOAD-TRAILER)$/
const CHECKSUM_HEADER = /^x-amz-checksum-(?!(?:algorithm|mode|type)$)(.*)$/

export function openPayload(
  body: AsyncIterable<Buffer>,
  headers: Headers,
  signed: Signer,
  options: PayloadOptions,
): S3Payload {
  return checked(body, headers, signed, options, ['MD5'])
}

/** Returns a whole body. While it arrives, it counts towards the memory that the server has for these. */
export async function readPayload(
  body: HttpBody,
  headers: Headers,
  signed: Signer,
  options: PayloadOptions & { readonly bytesMax: number },
): Promise<Buffer> {
  const { bytesMax } = options
  // Chunks have at least 8 KiB, so their lines add little.
  const framingBytes = headers.has('x-amz-decoded-content-length') ? 2_048 + Math.ceil(bytesMax / 64) : 0
  async function* whole() {
    yield await body.read(bytesMax + framingBytes)
  }
  const payload = checked(whole(), headers, signed, options, [])
  if ((payload.size ?? 0) > bytesMax) throw s3Error('MaxMessageLengthExceeded')
  const parts: Buffer[] = []
  for await (const part of payload) parts.push(part)
  return parts.length === 1 ? parts[0]! : Buffer.concat(parts)
}

function checked(
  body: AsyncIterable<Buffer>,
  headers: Headers,
  signed: Signer,
  options: PayloadOptions,
  hashes: DigestName[],
): S3Payload {
  const content = headers.get('x-amz-content-sha256') ?? 'UNSIGNED-PAYLOAD'
  const chunked = CHUNKED.exec(content)
  const sha256 = chunked || content === 'UNSIGNED-PAYLOAD' ? undefined : content.toLowerCase()
  if (sha256 !== undefined && !/^[\da-f]{64}$/.test(sha256))
    throw s3Error('InvalidArgument', 'x-amz-content-sha256 is neither a SHA-256 nor a known kind of payload.')
  const md5 = headers.get('content-md5')
  if (md5 !== undefined && !isBase64(md5, 16)) throw s3Error('InvalidDigest')
  if (sha256) hashes.push('SHA256')
  if (md5) hashes.push('MD5')
  const name = headers.get('x-amz-trailer')?.toLowerCase()
  if ((name !== undefined) !== content.endsWith('-TRAILER'))
    throw s3Error(
      'InvalidRequest',
      'x-amz-trailer and a payload that ends in -TRAILER must be used together.',
    )
  let { algorithm = options.algorithm, value } = options.ignoresChecksum ? {} : claimedChecksum(headers, name)
  const trailer = name === undefined ? undefined : { name, take: (sent: string) => (value = sent) }
  const verifyChunk = chunked?.[1] ? signed?.verifyChunk : undefined
  const check = (digests: Digests) => {
    if (sha256 && digests.get('SHA256')!.toString('hex') !== sha256)
      throw s3Error('XAmzContentSHA256Mismatch')
    if (md5 && digests.get('MD5')!.toString('base64') !== md5)
      throw s3Error('BadDigest', 'The Content-MD5 does not match the body.')
    if (algorithm && value && digests.get(algorithm)!.toString('base64') !== value)
      throw s3Error('BadDigest', `The ${algorithm} does not match the body.`)
  }
  const source = chunked ? decodeChunks(body, { verifyChunk, trailer }) : body
  const size = sizeOf(headers, chunked ? 'x-amz-decoded-content-length' : 'content-length')
  return hashing(source, { size, algorithm, hashes, budget: options.budget, check })
}

/** Returns the checksum that a request names. One in the trailer has no value yet. */
function claimedChecksum(
  headers: Headers,
  trailer?: string,
): { algorithm?: ChecksumAlgorithm; value?: string } {
  const names = [...headers.keys()].filter(name => CHECKSUM_HEADER.test(name))
  if (trailer !== undefined) names.push(trailer)
  if (names.length > 1) throw s3Error('InvalidRequest', 'A request may have only one x-amz-checksum- header.')
  const [name] = names
  const announced = headers.get('x-amz-sdk-checksum-algorithm')
  if (name === undefined) return announced ? { algorithm: algorithmOf(announced) } : {}
  const algorithm = algorithmOf(CHECKSUM_HEADER.exec(name)?.[1] ?? name)
  if (announced && algorithmOf(announced) !== algorithm)
    throw s3Error(
      'InvalidRequest',
      `x-amz-sdk-checksum-algorithm is ${announced}, but the request has ${name}.`,
    )
  const value = headers.get(name)
  if (value === undefined) return { algorithm }
  if (isBase64(value, CHECKSUMS[algorithm].bytes)) return { algorithm, value }
  throw s3Error('InvalidRequest', `The value of ${name} is not a base64-encoded ${algorithm}.`)
}

function sizeOf(headers: Headers, name: string): number | undefined {
  const text = headers.get(name)
  if (text === undefined) return undefined
  if (!/^\d{1,15}$/.test(text)) throw s3Error('InvalidArgument', `${name} is not a number of bytes.`)
  return Number(text)
}

function isBase64(text: string, bytes: number): boolean {
  const decoded = Buffer.from(text, 'base64')
  return decoded.length === bytes && decoded.toString('base64') === text
}
