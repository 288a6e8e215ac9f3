/**
 * The parts that all signatures share: who has signed, with which key, and whether a signature is right.
 *
 * Invariant: the time of a comparison does not depend on where a signature is wrong.
 */
import { LRUCache } from 'lru-cache'
import { fingerprint, hmac, isSameSecret } from '../../../../security/hashes.ts'
import { s3Error } from '../../state/errors.ts'
import type { KeyLookup } from './access-keys.ts'

export const V4 = 'AWS4-HMAC-SHA256'
export const S3_ANONYMOUS = 'ANONYMOUS'

/** The key of a signature of version 4. `scope` is `DAY/REGION/s3/aws4_request`. */
export interface SigV4Credential {
  readonly accessKeyId: string
  readonly scope: string
}

/** Throws unless a signature is the next one in the chain of a body. `sha256` is in hex. */
export type VerifyChunk = (kind: 'PAYLOAD' | 'TRAILER', sha256: string, signature: string) => void

const CREDENTIAL = /^(.*)\/((\d{8})\/[^/]{0,64}\/s3\/aws4_request)$/
const EMPTY_SHA256 = 'e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855'

/** Deriving a key takes four HMACs, and a client uses one key all day. */
const signingKeys = new LRUCache<string, Buffer>({ max: 1_000 })

/** Returns undefined unless the text is a credential for S3 on the day of `timestamp`, in any region. */
export function credentialOf(text: string, timestamp: string): SigV4Credential | undefined {
  const [, accessKeyId, scope, day] = CREDENTIAL.exec(text) ?? []
  return day === timestamp.slice(0, 8) ? { accessKeyId: accessKeyId!, scope: scope! } : undefined
}

/** Returns the user and the secret of a key. `token` is the request's `x-amz-security-token`. */
export function requireKey(keys: KeyLookup, accessKeyId: string, token: string | undefined) {
  if (token) throw s3Error('InvalidToken')
  const key = keys.find(accessKeyId)
  if (!key) throw s3Error('InvalidAccessKeyId', undefined, { AWSAccessKeyId: accessKeyId })
  return key
}

/** Returns the signature of version 4 for a text. */
export function signV4(secret: string, scope: string, text: string): string {
  const name = `${scope}/${secret}`
  let key = signingKeys.get(name)
  if (!key) {
    key = Buffer.from(`AWS4${secret}`)
    for (const part of scope.split('/')) key = hmac('sha256', key, part)
    signingKeys.set(name, key)
  }
  return hmac('sha256', key, text).toString('hex')
}

export function signV2(secret: string, text: Buffer): string {
  return hmac('sha1', Buffer.from(secret), text).toString('base64')
}

export function stringToSignOf(timestamp: string, scope: string, canonicalRequest: Buffer): string {
  return `${V4}\n${timestamp}\n${scope}\n${fingerprint('sha256', canonicalRequest)}`
}

export function isSameSignature(expected: string, given: string): boolean {
  return isSameSecret(Buffer.from(expected), Buffer.from(given))
}

/** Returns the check for the chunks of a body. Each signs the one before, and the first signs the request. */
export function chunkVerifier(secret: string, scope: string, timestamp: string, seed: string): VerifyChunk {
  let previous = seed
  return (kind, sha256, signature) => {
    const hashes = kind === 'PAYLOAD' ? `${EMPTY_SHA256}\n${sha256}` : sha256
    previous = signV4(secret, scope, `${V4}-${kind}\n${timestamp}\n${scope}\n${previous}\n${hashes}`)
    if (!isSameSignature(previous, signature))
      throw s3Error('SignatureDoesNotMatch', 'The signature of a chunk or of the trailer is wrong.')
  }
}
