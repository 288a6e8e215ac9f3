/** Makes authorities and certificates for this machine, for development and tests. */
import { hostname } from 'node:os'
import type { IssuedCertificate } from '../certificates/certificate.ts'
import { AUTHORITY_DAYS, CertificateAuthority } from '../certificates/certificate-authority.ts'
import { LOCAL_HOSTS } from '../ip-address.ts'
import { nodeClock } from './node-clock.ts'
import { NodeRandom } from './node-random.ts'

export function newAuthority(now: number): CertificateAuthority {
  return CertificateAuthority.create(`Loggerhead on ${hostname()}`, now, new NodeRandom())
}

/** Returns a certificate for a broker that lives in this process, from an authority that signs no other. */
export function newCertificate(hosts: readonly string[], now = nodeClock.wall()): IssuedCertificate {
  return newAuthority(now).issue(allHosts(hosts), AUTHORITY_DAYS, now)
}

/** Returns the names of this machine, and the given hosts. */
export function allHosts(hosts: readonly string[]): string[] {
  return [...new Set([...LOCAL_HOSTS, hostname().toLowerCase(), ...hosts])]
}
