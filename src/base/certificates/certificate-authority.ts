/**
 * A certificate authority, and the other things that need a private key: signing requests and self-signed
 * certificates. All keys are for ECDSA with P-256, and come from `Random`.
 */
import {
  createECDH,
  createPrivateKey,
  createPublicKey,
  hash,
  type KeyObject,
  sign,
  X509Certificate,
} from 'node:crypto'
import type { Random } from '../random.ts'
import type { KeyAndCertificate } from '../tls.ts'
import { type IssuedCertificate, makeCertificate, makeSigningRequest, type NamedKey } from './certificate.ts'

const DAY_MS = 86_400_000
export const AUTHORITY_DAYS = 3650
/** Certificates begin a little earlier, because the clocks of clients differ. */
export const BACKDATE_MS = 3_600_000
const SERIAL_BYTES = 16
const KEY_BYTES = 32
const KEY_ID_BYTES = 20
const SERVER_NAME = 'loggerhead'

export class CertificateAuthority {
  /** The certificate that clients must trust. */
  readonly certificate: X509Certificate
  readonly #owner: NamedKey
  readonly #privateKey: KeyObject
  readonly #random: Random

  private constructor(certificate: X509Certificate, privateKey: KeyObject, random: Random) {
    this.certificate = certificate
    this.#privateKey = privateKey
    this.#random = random
    this.#owner = subjectOf(certificate.subject.replace(/^CN=/, ''), privateKey)
  }

  static create(name: string, now: number, random: Random): CertificateAuthority {
    const key = newKey(random)
    // Some programs look for an authority by its name alone, so no two have the same one.
    const subject = subjectOf(`${name} ${subjectOf('', key).keyId.toString('hex', 0, 4)}`, key)
    const request = { subject, issuer: subject, hosts: undefined, ...newTerm(AUTHORITY_DAYS, now, random) }
    return new CertificateAuthority(new X509Certificate(makeCertificate(request, signerOf(key))), key, random)
  }

  /** Returns the authority with this certificate and key, or undefined if they do not belong together. */
  static from(certificate: string, key: string, random: Random): CertificateAuthority | undefined {
    const [parsed, privateKey] = [new X509Certificate(certificate), createPrivateKey(key)]
    return parsed.checkPrivateKey(privateKey)
      ? new CertificateAuthority(parsed, privateKey, random)
      : undefined
  }

  /** The private key in the PEM format. */
  get key(): string {
    return textOf(this.#privateKey)
  }

  /** Returns a new private key, and a certificate for it that is valid for all these hosts. */
  issue(hosts: readonly string[], days: number, now: number): IssuedCertificate {
    const key = newKey(this.#random)
    const term = newTerm(days, now, this.#random)
    const request = { subject: subjectOf(SERVER_NAME, key), issuer: this.#owner, hosts, ...term }
    const certificate = makeCertificate(request, signerOf(this.#privateKey))
    return { key: textOf(key), certificate, authority: this.certificate.toString() }
  }
}

/**
 * Returns a certificate that nobody trusts. With a key authorization, it answers the challenge TLS-ALPN-01
 * (RFC 8737).
 */
export function selfSigned(
  hosts: readonly string[],
  now: number,
  random: Random,
  keyAuthorization?: string,
): KeyAndCertificate {
  const key = newKey(random)
  const subject = subjectOf(SERVER_NAME, key)
  const acmeDigest = keyAuthorization === undefined ? undefined : hash('sha256', keyAuthorization, 'buffer')
  const request = { subject, issuer: subject, hosts, acmeDigest, ...newTerm(AUTHORITY_DAYS, now, random) }
  return { key: textOf(key), certificate: makeCertificate(request, signerOf(key)) }
}

/** Returns a new private key in the PEM format. */
export function newPrivateKey(random: Random): string {
  return textOf(newKey(random))
}

/** Returns the request to certify a key for some hosts, encoded as DER. */
export function signingRequestFor(privateKey: string, hosts: readonly string[]): Buffer {
  const key = createPrivateKey(privateKey)
  return makeSigningRequest(subjectOf('', key).publicKey, hosts, signerOf(key))
}

function newKey(random: Random): KeyObject {
  const secret = random.bytes(KEY_BYTES)
  // A key must be below the order of the curve, which begins with 32 bits of 1.
  if (secret.readUInt32BE() === 0xffff_ffff) return newKey(random)
  const curve = createECDH('prime256v1')
  curve.setPrivateKey(secret)
  const point = curve.getPublicKey()
  const [x, y] = [1, 1 + KEY_BYTES].map(at => point.toString('base64url', at, at + KEY_BYTES))
  const key = { kty: 'EC', crv: 'P-256', d: secret.toString('base64url'), x: x!, y: y! }
  return createPrivateKey({ key, format: 'jwk' })
}

function subjectOf(name: string, privateKey: KeyObject): NamedKey & { readonly publicKey: Buffer } {
  const publicKey = createPublicKey(privateKey).export({ type: 'spki', format: 'der' })
  return { name, publicKey, keyId: hash('sha256', publicKey, 'buffer').subarray(0, KEY_ID_BYTES) }
}

function newTerm(days: number, now: number, random: Random): { serial: Buffer; begin: number; end: number } {
  return { serial: random.bytes(SERIAL_BYTES), begin: now - BACKDATE_MS, end: now + days * DAY_MS }
}

function signerOf(privateKey: KeyObject): (bytes: Buffer) => Buffer {
  return bytes => sign('sha256', bytes, privateKey)
}

function textOf(privateKey: KeyObject): string {
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
}
