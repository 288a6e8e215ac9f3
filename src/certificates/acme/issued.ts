/** Checks a certificate that an authority has sent, and reads what its renewal needs. */
import { X509Certificate } from 'node:crypto'
import { AsnConvert } from '@peculiar/asn1-schema'
import { AuthorityKeyIdentifier, Certificate, id_ce_authorityKeyIdentifier } from '@peculiar/asn1-x509'
import { canonicalIp } from '../../base/ip-address.ts'
import { validateCertificateUse } from '../../security/key-store/certificate-validation.ts'
import { certificatesIn, parseIdentity } from '../../security/key-store/key-store.ts'
import type { Validity } from './schedule.ts'

/** A certificate is accepted although it begins this much later, because the fault is in our clock. */
const CLOCK_SKEW_MS = 86_400_000

/** Returns why clients would refuse a chain in the PEM format, or undefined if it can be used. */
export function validateChain(
  chain: string,
  key: string,
  names: readonly string[],
  now: number,
): string | undefined {
  let ordered: string
  try {
    ordered = parseIdentity(key, chain, null).certificate
  } catch (error) {
    return (error as Error).message
  }
  const certificates = certificatesIn(chain)
  if (ordered !== certificates.join('')) return 'its chain is out of order'
  if (certificates.slice(1).some((issuer, at) => !certificates[at]!.verify(issuer.publicKey)))
    return 'a signature in its chain is invalid'
  const listed = certificates[0]!.subjectAltName?.toLowerCase().split(', ') ?? []
  const has = (name: string) =>
    canonicalIp(name) ? certificates[0]!.checkIP(name) : listed.includes(`dns:${name}`)
  const missing = names.filter(name => !has(name))
  if (missing.length > 0) return `it does not cover ${missing.join(', ')}`
  const { begin } = validityOf(chain)
  const time = begin > now && begin - now < CLOCK_SKEW_MS ? begin : now
  const [fault] = validateCertificateUse(chain, { hosts: [], isClient: false }, time)
  return fault && `${fault.text.split(': ')[0]}, and this broker's clock shows ${new Date(now).toISOString()}`
}

/** Returns when the first certificate of a chain begins and ends. */
export function validityOf(chain: string): Validity {
  const { validFromDate, validToDate } = new X509Certificate(chain)
  return { begin: validFromDate.getTime(), end: validToDate.getTime() }
}

/** Returns the id by which ARI knows a certificate, if it can have one (RFC 9773, section 4.1). */
export function renewalIdOf(chain: string): string | undefined {
  const { serialNumber, extensions } = AsnConvert.parse(
    new X509Certificate(chain).raw,
    Certificate,
  ).tbsCertificate
  const extension = extensions?.find(({ extnID }) => extnID === id_ce_authorityKeyIdentifier)
  const keyId = extension && AsnConvert.parse(extension.extnValue, AuthorityKeyIdentifier).keyIdentifier
  return (
    keyId && [keyId.buffer, serialNumber].map(bytes => Buffer.from(bytes).toString('base64url')).join('.')
  )
}
