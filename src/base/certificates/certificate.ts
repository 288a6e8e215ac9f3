/**
 * Makes certificates for TLS (X.509 v3, RFC 5280) and signing requests, with ECDSA and SHA-256. Node can read
 * certificates, but not make them. The keys and the signature come from the caller.
 */
import { bytesOfIp, canonicalIp } from '../ip-address.ts'
import {
  bitString,
  boolean,
  integer,
  objectId,
  octetString,
  sequence,
  set,
  tagged,
  text,
  time,
} from './der-writer.ts'

/** A key, as certificates describe it. */
export interface NamedKey {
  /** The common name of the key's owner. */
  readonly name: string
  /** A hash of the public key, by which programs find the certificate of an authority. */
  readonly keyId: Buffer
}

/** A server certificate and what belongs to it. All are texts in the PEM format. */
export interface IssuedCertificate {
  readonly key: string
  readonly certificate: string
  /** The certificate of the authority that has signed it. */
  readonly authority: string
}

export interface CertificateRequest {
  readonly subject: NamedKey & {
    /** The public key in the form `spki`, encoded as DER. */
    readonly publicKey: Buffer
  }
  readonly issuer: NamedKey
  /** The hosts for which the certificate is valid, as names or addresses. Undefined for an authority. */
  readonly hosts: readonly string[] | undefined
  /** The hash of the key authorization, in a certificate that answers a challenge (RFC 8737). */
  readonly acmeDigest?: Buffer | undefined
  /** A random number that no other certificate of the issuer has. */
  readonly serial: Buffer
  /** The times in milliseconds between which the certificate is valid. */
  readonly begin: number
  readonly end: number
}

export const Oid = {
  COMMON_NAME: '2.5.4.3',
  SUBJECT_KEY: '2.5.29.14',
  KEY_USAGE: '2.5.29.15',
  HOSTS: '2.5.29.17',
  BASIC_CONSTRAINTS: '2.5.29.19',
  AUTHORITY_KEY: '2.5.29.35',
  EXTENDED_USAGE: '2.5.29.37',
  SERVER: '1.3.6.1.5.5.7.3.1',
  CLIENT: '1.3.6.1.5.5.7.3.2',
  ACME_IDENTIFIER: '1.3.6.1.5.5.7.1.31',
  EXTENSION_REQUEST: '1.2.840.113549.1.9.14',
  ECDSA_WITH_SHA256: '1.2.840.10045.4.3.2',
} as const

/** Tags of the parts of a certificate that are marked by their place. */
const VERSION_TAG = 0xa0
const ATTRIBUTES_TAG = 0xa0
export const EXTENSIONS_TAG = 0xa3
export const KEY_ID_TAG = 0x80
const HOST_NAME_TAG = 0x82
const HOST_ADDRESS_TAG = 0x87

const VERSION_3 = 2
const COMMON_NAME_LENGTH_MAX = 64
/** The bits for signing data, and for signing certificates and lists of revoked ones. */
const SIGNS_DATA = { bits: 0b1000_0000, unused: 7 }
const SIGNS_CERTIFICATES = { bits: 0b0000_0110, unused: 1 }

/** Returns a certificate in the PEM format. `sign` signs bytes with the key of the issuer. */
export function makeCertificate(request: CertificateRequest, sign: (bytes: Buffer) => Buffer): string {
  const { subject, issuer, serial, begin, end } = request
  const algorithm = sequence(objectId(Oid.ECDSA_WITH_SHA256))
  const body = sequence(
    tagged(VERSION_TAG, integer(Buffer.from([VERSION_3]))),
    integer(serial),
    algorithm,
    nameOf(issuer),
    sequence(time(begin), time(end)),
    nameOf(subject),
    subject.publicKey,
    tagged(EXTENSIONS_TAG, sequence(...extensionsOf(request))),
  )
  return toPem('CERTIFICATE', sequence(body, algorithm, bitString(sign(body))))
}

/**
 * Returns a signing request (RFC 2986), encoded as DER. Its subject is the first name that fits. Without one,
 * some authorities refuse the request, and others make a certificate that Java refuses.
 */
export function makeSigningRequest(
  publicKey: Buffer,
  hosts: readonly string[],
  sign: (bytes: Buffer) => Buffer,
): Buffer {
  const extensions = sequence(extension(Oid.HOSTS, sequence(...hosts.map(hostOf))))
  const attributes = tagged(ATTRIBUTES_TAG, sequence(objectId(Oid.EXTENSION_REQUEST), set(extensions)))
  const name = hosts.find(host => host.length <= COMMON_NAME_LENGTH_MAX && !canonicalIp(host))
  const body = sequence(
    integer(Buffer.from([0])),
    name ? nameOf({ name }) : sequence(),
    publicKey,
    attributes,
  )
  return sequence(body, sequence(objectId(Oid.ECDSA_WITH_SHA256)), bitString(sign(body)))
}

/** Returns bytes in the PEM format. */
function toPem(label: string, bytes: Buffer): string {
  const lines = bytes.toString('base64').match(/.{1,64}/g) ?? []
  return `-----BEGIN ${label}-----\n${lines.join('\n')}\n-----END ${label}-----\n`
}

function nameOf({ name }: Pick<NamedKey, 'name'>): Buffer {
  return sequence(set(sequence(objectId(Oid.COMMON_NAME), text(name))))
}

function extensionsOf({ subject, issuer, hosts, acmeDigest }: CertificateRequest): Buffer[] {
  const isAuthority = hosts === undefined
  const { bits, unused } = isAuthority ? SIGNS_CERTIFICATES : SIGNS_DATA
  const keys = [
    extension(Oid.SUBJECT_KEY, octetString(subject.keyId)),
    extension(Oid.AUTHORITY_KEY, sequence(tagged(KEY_ID_TAG, issuer.keyId))),
    criticalExtension(Oid.KEY_USAGE, bitString(Buffer.from([bits]), unused)),
  ]
  if (isAuthority) return [...keys, criticalExtension(Oid.BASIC_CONSTRAINTS, sequence(boolean(true)))]
  return [
    ...keys,
    // The brokers of a cluster also show their certificate as clients of each other.
    extension(Oid.EXTENDED_USAGE, sequence(objectId(Oid.SERVER), objectId(Oid.CLIENT))),
    extension(Oid.HOSTS, sequence(...hosts.map(hostOf))),
    ...(acmeDigest ? [criticalExtension(Oid.ACME_IDENTIFIER, octetString(acmeDigest))] : []),
  ]
}

function extension(id: string, value: Buffer): Buffer {
  return sequence(objectId(id), octetString(value))
}

/** Returns an extension that programs must not ignore. */
function criticalExtension(id: string, value: Buffer): Buffer {
  return sequence(objectId(id), boolean(true), octetString(value))
}

function hostOf(host: string): Buffer {
  const address = canonicalIp(host)
  return address === undefined
    ? tagged(HOST_NAME_TAG, Buffer.from(host, 'latin1'))
    : tagged(HOST_ADDRESS_TAG, Buffer.from(bytesOfIp(address)))
}
