/**
 * Finds out from a certificate alone why the other side of a connection would refuse it (RFC 5280). Whether
 * that side trusts the authority is another question.
 */
import { canonicalIp } from '../../base/ip-address.ts'

export interface CertificateUse {
  /** The certificate must be valid for one of these names or addresses. Empty if the host does not matter. */
  readonly hosts: readonly string[]
  /** Whether the owner also shows the certificate as a client. */
  readonly isClient: boolean
}

export interface CertificateViolation {
  readonly kind: 'expired' | 'not-yet-valid' | 'usage' | 'host'
  /** A sentence that says what is wrong, and what to do. */
  readonly text: string
}

const Usage = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const

/** Returns the faults of the first certificate in a PEM text. `now` is the time in milliseconds. */
export function validateCertificateUse(
  pem: string,
  use: CertificateUse,
  now: number,
): CertificateViolation[] {
  const certificate = new (process.getBuiltinModule('node:crypto').X509Certificate)(pem)
  const { validFromDate, validToDate, keyUsage, subjectAltName, subject } = certificate
  const faults: CertificateViolation[] = []
  const add = (kind: CertificateViolation['kind'], text: string) =>
    faults.push({ kind, text: `the certificate ${text}` })

  if (now > validToDate.getTime()) add('expired', `expired at ${validToDate.toISOString()}: renew it`)
  if (now < validFromDate.getTime())
    add('not-yet-valid', `is not valid before ${validFromDate.toISOString()}: wait, or correct the clock`)

  // Despite its name, `keyUsage` is the extended key usage. A certificate without one has every use.
  const needed = use.isClient ? (['serverAuth', 'clientAuth'] as const) : (['serverAuth'] as const)
  const missing = needed.filter(name => keyUsage && !keyUsage.includes(Usage[name]))
  if (missing.length > 0)
    add(
      'usage',
      `lacks the extended key usage ${missing.join(' and ')}: get one with ${needed.join(' and ')}`,
    )

  const isValidFor = (host: string) => {
    const address = canonicalIp(host)
    return address ? certificate.checkIP(address) : certificate.checkHost(host.replace(/\.$/, ''))
  }
  if (use.hosts.length > 0 && !use.hosts.some(isValidFor)) {
    const names = subjectAltName ?? subject.replaceAll('\n', ', ')
    add('host', `is for ${names}: get one for ${use.hosts.join(' or ')}`)
  }
  return faults
}
