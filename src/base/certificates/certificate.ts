/**
 * Makes certificates for TLS (X.509 v3, RFC 5280) and signing requests, with ECDSA and SHA-256. Node can read
 * certificates, but not make them. The keys and the signature come from the caller.
 *
 * The libraries take 100 ms to load. They are imported statically, so that no handshake waits for them.
 */
import { Attributes, CertificationRequest, CertificationRequestInfo } from '@peculiar/asn1-csr'
import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import * as x509 from '@peculiar/asn1-x509'
import { canonicalIp } from '../ip-address.ts'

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

const COMMON_NAME = '2.5.4.3'
const ACME_IDENTIFIER = '1.3.6.1.5.5.7.1.31'
const EXTENSION_REQUEST = '1.2.840.113549.1.9.14'
const ECDSA_WITH_SHA256 = new x509.AlgorithmIdentifier({ algorithm: '1.2.840.10045.4.3.2' })
const COMMON_NAME_LENGTH_MAX = 64

type Sign = (bytes: Buffer) => Buffer

/** Returns a certificate in the PEM format. `sign` signs bytes with the key of the issuer. */
export function makeCertificate(request: CertificateRequest, sign: Sign): string {
  const { subject, issuer, serial, begin, end } = request
  const body = new x509.TBSCertificate({
    version: x509.Version.v3,
    serialNumber: positiveInteger(serial),
    signature: ECDSA_WITH_SHA256,
    issuer: nameOf(issuer.name),
    validity: new x509.Validity({ notBefore: new Date(begin), notAfter: new Date(end) }),
    subject: nameOf(subject.name),
    subjectPublicKeyInfo: AsnConvert.parse(subject.publicKey, x509.SubjectPublicKeyInfo),
    extensions: new x509.Extensions(extensionsOf(request)),
  })
  const certificate = new x509.Certificate({
    tbsCertificate: body,
    signatureAlgorithm: ECDSA_WITH_SHA256,
    signatureValue: signatureOf(body, sign),
  })
  const lines = encode(certificate)
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n')
  return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`
}

/**
 * Returns a signing request (RFC 2986), encoded as DER. Its subject is the first name that fits. Without one,
 * some authorities refuse the request, and others make a certificate that Java refuses.
 */
export function makeSigningRequest(publicKey: Buffer, hosts: readonly string[], sign: Sign): Buffer {
  const extensions = AsnConvert.serialize(new x509.Extensions([hostsExtension(hosts)]))
  const name = hosts.find(host => host.length <= COMMON_NAME_LENGTH_MAX && !canonicalIp(host))
  const body = new CertificationRequestInfo({
    subject: name ? nameOf(name) : new x509.Name(),
    subjectPKInfo: AsnConvert.parse(publicKey, x509.SubjectPublicKeyInfo),
    attributes: new Attributes([new x509.Attribute({ type: EXTENSION_REQUEST, values: [extensions] })]),
  })
  return encode(
    new CertificationRequest({
      certificationRequestInfo: body,
      signatureAlgorithm: ECDSA_WITH_SHA256,
      signature: signatureOf(body, sign),
    }),
  )
}

function encode(value: object): Buffer {
  return Buffer.from(AsnConvert.serialize(value))
}

function signatureOf(body: object, sign: Sign): ArrayBuffer {
  return Uint8Array.from(sign(encode(body))).buffer
}

/** The library writes the bytes as they are. In DER, a high first bit is a sign, and padding is forbidden. */
function positiveInteger(bytes: Buffer): ArrayBuffer {
  const digits = [0, ...bytes]
  while (digits.length > 1 && digits[0] === 0 && digits[1]! < 0x80) digits.shift()
  return Uint8Array.from(digits).buffer
}

function nameOf(commonName: string): x509.Name {
  const value = new x509.AttributeValue({ utf8String: commonName })
  const attribute = new x509.AttributeTypeAndValue({ type: COMMON_NAME, value })
  return new x509.Name([new x509.RelativeDistinguishedName([attribute])])
}

function extensionsOf({ subject, issuer, hosts, acmeDigest }: CertificateRequest): x509.Extension[] {
  const { digitalSignature, keyCertSign, cRLSign } = x509.KeyUsageFlags
  const keyIdentifier = new x509.KeyIdentifier(issuer.keyId)
  const keys = [
    extension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(subject.keyId)),
    extension(x509.id_ce_authorityKeyIdentifier, new x509.AuthorityKeyIdentifier({ keyIdentifier })),
    critical(x509.id_ce_keyUsage, new x509.KeyUsage(hosts ? digitalSignature : keyCertSign | cRLSign)),
  ]
  if (!hosts) return [...keys, critical(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true }))]
  // The brokers of a cluster also show their certificate as clients of each other.
  const purposes = new x509.ExtendedKeyUsage([x509.id_kp_serverAuth, x509.id_kp_clientAuth])
  return [
    ...keys,
    extension(x509.id_ce_extKeyUsage, purposes),
    hostsExtension(hosts),
    ...(acmeDigest ? [critical(ACME_IDENTIFIER, new OctetString(acmeDigest))] : []),
  ]
}

function hostsExtension(hosts: readonly string[]): x509.Extension {
  const names = hosts.map(host => {
    const address = canonicalIp(host)
    return new x509.GeneralName(address ? { iPAddress: address } : { dNSName: host })
  })
  return extension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names))
}

function extension(id: string, value: object): x509.Extension {
  return new x509.Extension({ extnID: id, extnValue: new OctetString(encode(value)) })
}

/** Returns an extension that programs must not ignore. */
function critical(id: string, value: object): x509.Extension {
  return new x509.Extension({ ...extension(id, value), critical: true })
}
