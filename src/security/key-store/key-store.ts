/**
 * Reads private keys and certificates for TLS, from texts in the PEM format and from files in the formats
 * PEM, PKCS #12 and JKS. The format of a file shows in its first bytes.
 *
 * The key and the certificates are checked here, so that a broken file is noticed before it is used.
 */
import type * as Crypto from 'node:crypto'
import { DerError } from '../../base/certificates/der-reader.ts'
import { crypto } from '../hashes.ts'
import { isJks, readJksCertificates, readJksKey } from './jks.ts'
import { KeyStoreError, KeyStorePasswordError } from './key-store-error.ts'
import { type KeyStoreContent, readPkcs12 } from './pkcs12.ts'

/** A private key with its certificates, which prove a name. The texts are in the PEM format. */
export interface KeyStoreIdentity {
  readonly key: string
  /** The certificate, followed by those that lead to its authority. */
  readonly certificate: string
  /** The subject and the hosts of the certificate. */
  readonly subject: string
  readonly hosts: string
  /** Time in milliseconds at which the certificate ends. */
  readonly endsAt: number
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g
const KEY = /-----BEGIN (?:[A-Z]+ )*PRIVATE KEY-----[\s\S]+?-----END (?:[A-Z]+ )*PRIVATE KEY-----/
/** The first bytes of Java's format JCEKS. */
const JCEKS_START = 'cececece'
const SEQUENCE_START = 0x30

/** Returns the key and its certificates from a file. `keyPassword` decrypts a key that has its own. */
export function readIdentity(
  file: Buffer,
  password: string | null,
  keyPassword: string | null,
): KeyStoreIdentity {
  if (isJks(file)) return identityOf(readBinary(() => readJksKey(file, password, keyPassword)))
  if (isPem(file)) return identityOf(readPem(file.toString(), keyPassword ?? password))
  return identityOf(readStore(file, password ?? keyPassword, keyPassword))
}

/** Returns the key and its certificates from two texts in the PEM format. */
export function parseIdentity(
  key: string,
  certificates: string,
  keyPassword: string | null,
): KeyStoreIdentity {
  return identityOf(readPem(`${key}\n${certificates}`, keyPassword))
}

/** Returns the certificates of trusted authorities from a file, in the PEM format. */
export function readAuthorities(file: Buffer, password: string | null): string {
  if (isJks(file)) return authoritiesOf(readBinary(() => readJksCertificates(file, password)))
  return authoritiesOf(isPem(file) ? certificatesIn(file.toString()) : readStore(file, password).certificates)
}

/** Returns the certificates of trusted authorities from a text, after checking them. */
export function parseAuthorities(text: string): string {
  return authoritiesOf(certificatesIn(text))
}

function isPem(file: Buffer): boolean {
  return file.includes('-----BEGIN ')
}

function readStore(
  file: Buffer,
  password: string | null,
  keyPassword: string | null = null,
): KeyStoreContent {
  if (file.toString('hex', 0, 4) === JCEKS_START) {
    throw new KeyStoreError(
      'it is in JCEKS format, which only Java can read: convert it with `keytool -importkeystore ' +
        '-srckeystore OLD -srcstoretype JCEKS -destkeystore NEW.p12 -deststoretype PKCS12`',
    )
  }
  if (file[0] !== SEQUENCE_START) throw new KeyStoreError('it is not in PEM, PKCS12 or JKS format')
  return readBinary(() => readPkcs12(file, password ?? '', keyPassword))
}

/** Returns the result of `read`, and turns each of its errors into a `KeyStoreError`. */
function readBinary<T>(read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (error instanceof KeyStoreError) throw error
    throw new KeyStoreError(error instanceof DerError ? 'it is corrupt' : `it cannot be read: ${error}`)
  }
}

function readPem(text: string, passphrase: string | null): KeyStoreContent {
  const [key] = KEY.exec(text) ?? []
  if (key === undefined) throw new KeyStoreError('it contains no private key')
  const certificates = certificatesIn(text)
  try {
    const options = { key, format: 'pem', ...(passphrase !== null && { passphrase }) } as const
    return { key: crypto().createPrivateKey(options), certificates }
  } catch {
    if (!key.includes('ENCRYPTED')) throw new KeyStoreError('its private key is corrupt')
    const problem =
      passphrase === null ? 'requires a password: set ssl.key.password' : 'has a different password'
    throw new KeyStorePasswordError(`its private key ${problem}`)
  }
}

/** Returns the certificates in a PEM text, in their order. */
export function certificatesIn(text: string): Crypto.X509Certificate[] {
  const { X509Certificate } = crypto()
  try {
    return Array.from(text.matchAll(CERTIFICATE), ([pem]) => new X509Certificate(pem))
  } catch {
    throw new KeyStoreError('it contains a corrupt certificate')
  }
}

function identityOf({ key, certificates }: KeyStoreContent): KeyStoreIdentity {
  if (!key) throw new KeyStoreError('it contains no private key')
  if (certificates.length === 0) throw new KeyStoreError('it contains no certificate')
  const own = certificates.find(one => one.checkPrivateKey(key))
  if (!own) throw new KeyStoreError('its private key does not match its certificate')
  return {
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
    certificate: chainOf(own, certificates).join(''),
    subject: own.subject,
    hosts: own.subjectAltName ?? '',
    endsAt: own.validToDate.getTime(),
  }
}

/** Returns a certificate and those that lead to its authority, in the order in which TLS sends them. */
function chainOf(
  own: Crypto.X509Certificate,
  certificates: readonly Crypto.X509Certificate[],
): Crypto.X509Certificate[] {
  const chain = [own]
  for (let last = own; ;) {
    const next = certificates.find(one => !chain.includes(one) && last.checkIssued(one))
    if (!next) return chain
    chain.push(next)
    last = next
  }
}

function authoritiesOf(certificates: readonly Crypto.X509Certificate[]): string {
  if (certificates.length === 0) throw new KeyStoreError('it contains no certificate')
  return certificates.join('')
}
