/** A certificate authority, which signs the certificates of brokers. All keys are for ECDSA with P-256. */

import {
  createHash,
  createPrivateKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from 'node:crypto'
import { hostname } from 'node:os'
import { type IssuedCertificate, makeCertificate, type NamedKey } from '../certificates/certificate.ts'
import { nodeClock } from './node-clock.ts'

const DAY_MS = 86_400_000
const AUTHORITY_DAYS = 3650
/** Certificates begin a little earlier, because the clocks of clients differ. */
const EARLIER_MS = 3_600_000
const SERIAL_BYTES = 16
const KEY_ID_BYTES = 20
const LOCAL_HOSTS = ['localhost', '127.0.0.1', '::1']

export class Authority {
  /** The certificate that clients must trust. */
  readonly certificate: X509Certificate
  readonly #owner: NamedKey
  readonly #privateKey: KeyObject

  private constructor(certificate: X509Certificate, privateKey: KeyObject) {
    this.certificate = certificate
    this.#privateKey = privateKey
    this.#owner = { name: certificate.subject.replace(/^CN=/, ''), keyId: keyIdOf(certificate.publicKey) }
  }

  static create(now: number): Authority {
    const { publicKey, privateKey } = newKey()
    const keyId = keyIdOf(publicKey)
    // Some programs look for an authority by its name alone, so no two have the same one.
    const owner = { name: `Loggerhead on ${hostname()} ${keyId.toString('hex', 0, 4)}`, keyId }
    const subject = { ...owner, publicKey: encoded(publicKey) }
    const request = { subject, issuer: owner, hosts: undefined, ...newTerm(AUTHORITY_DAYS, now) }
    const text = makeCertificate(request, bytes => sign('sha256', bytes, privateKey))
    return new Authority(new X509Certificate(text), privateKey)
  }

  /** Returns the authority with this certificate and key, or undefined if they do not belong together. */
  static from(certificate: X509Certificate, key: string): Authority | undefined {
    const privateKey = createPrivateKey(key)
    return certificate.checkPrivateKey(privateKey) ? new Authority(certificate, privateKey) : undefined
  }

  /** The private key in the PEM format. */
  get key(): string {
    return textOf(this.#privateKey)
  }

  /** Returns a new private key, and a certificate for it that is valid for all these hosts. */
  issue(hosts: readonly string[], days: number, now: number): IssuedCertificate {
    const { publicKey, privateKey } = newKey()
    const subject = { name: 'loggerhead', keyId: keyIdOf(publicKey), publicKey: encoded(publicKey) }
    const request = { subject, issuer: this.#owner, hosts, ...newTerm(days, now) }
    const certificate = makeCertificate(request, bytes => sign('sha256', bytes, this.#privateKey))
    return { key: textOf(privateKey), certificate, authority: this.certificate.toString() }
  }
}

/** Returns a certificate for a broker that lives in this process, from an authority that signs no other. */
export function newCertificate(hosts: readonly string[], now = nodeClock.wall()): IssuedCertificate {
  return Authority.create(now).issue(allHosts(hosts), AUTHORITY_DAYS, now)
}

/** Returns the names of this machine, and the given hosts. */
export function allHosts(hosts: readonly string[]): string[] {
  return [...new Set([...LOCAL_HOSTS, hostname().toLowerCase(), ...hosts])]
}

function newKey(): { publicKey: KeyObject; privateKey: KeyObject } {
  return generateKeyPairSync('ec', { namedCurve: 'P-256' })
}

function newTerm(days: number, now: number): { serial: Buffer; begin: number; end: number } {
  return { serial: randomBytes(SERIAL_BYTES), begin: now - EARLIER_MS, end: now + days * DAY_MS }
}

function encoded(publicKey: KeyObject): Buffer {
  return publicKey.export({ type: 'spki', format: 'der' })
}

function textOf(privateKey: KeyObject): string {
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString()
}

function keyIdOf(publicKey: KeyObject): Buffer {
  return createHash('sha256').update(encoded(publicKey)).digest().subarray(0, KEY_ID_BYTES)
}
