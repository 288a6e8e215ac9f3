/** Checks a certificate that an authority has sent, and reads what its renewal needs. */
import { X509Certificate } from 'node:crypto'
import { EXTENSIONS_TAG, KEY_ID_TAG, Oid } from '../../base/certificates/certificate.ts'
import { DerTag, objectIdOf, partsOf, readDer } from '../../base/certificates/der-reader.ts'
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
  if (ordered !== certificates.join('')) return 'its chain is not in order'
  if (certificates.slice(1).some((issuer, at) => !certificates[at]!.verify(issuer.publicKey)))
    return 'a signature in its chain is wrong'
  const listed = certificates[0]!.subjectAltName?.toLowerCase().split(', ') ?? []
  const has = (name: string) =>
    canonicalIp(name) ? certificates[0]!.checkIP(name) : listed.includes(`dns:${name}`)
  const missing = names.filter(name => !has(name))
  if (missing.length > 0) return `it lacks ${missing.join(', ')}`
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
  const fields = partsOf(partsOf(readDer(new X509Certificate(chain).raw))[0]!)
  const serial = fields.find(({ tag }) => tag === DerTag.INTEGER)!
  const list = fields.find(({ tag }) => tag === EXTENSIONS_TAG)
  const extensions = list ? partsOf(partsOf(list)[0]!).map(partsOf) : []
  const value = extensions.find(([id]) => objectIdOf(id!) === Oid.AUTHORITY_KEY)?.at(-1)
  const keyId = value && partsOf(readDer(value.content)).find(({ tag }) => tag === KEY_ID_TAG)
  return keyId && `${keyId.content.toString('base64url')}.${serial.content.toString('base64url')}`
}
