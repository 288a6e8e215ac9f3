/**
 * Keeps a certificate authority in a folder, for development: it makes the certificate of a broker, so that
 * clients need to trust only one file.
 *
 *     authority.pem       the certificate of the authority, which clients trust
 *     authority-key.pem   its private key
 *     server.pem          the private key and the certificate of the broker
 *
 * An authority serves for years. The certificate of the broker is replaced long before it ends, and when the
 * broker gets another name.
 */
import { X509Certificate } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { CertificateAuthority } from '../certificates/certificate-authority.ts'
import { hasCode, replaceFile } from '../disk.ts'
import { canonicalIp } from '../ip-address.ts'
import { allHosts, newAuthority } from './authority.ts'
import { NodeDisk } from './node-disk.ts'
import { NodeRandom } from './node-random.ts'
import { writePrivateFile } from './private-file.ts'

const SERVER_DAYS = 90
/** A certificate is replaced when this part of its time is left. */
const LEFT_MIN = 1 / 3

/** The paths of the files that a broker and its clients need. */
export interface LocalCertificates {
  /** The file with the authority's certificate. */
  readonly authority: string
  /** The file with the broker's private key and certificate. */
  readonly server: string
}

/** Returns where the files are in a folder. */
export function localCertificatesIn(folder: string): LocalCertificates {
  return { authority: resolve(folder, 'authority.pem'), server: resolve(folder, 'server.pem') }
}

/** Makes the certificates for this machine and the given hosts that are missing in a folder, or end soon.
 * Returns that of the authority. */
export async function renewLocalCertificates(
  folder: string,
  hosts: readonly string[],
  now: number,
): Promise<X509Certificate> {
  await new NodeDisk().makeDirectory(folder)
  const authority = (await readAuthority(folder, now)) ?? (await makeAuthority(folder, now))
  const names = allHosts(hosts)
  const { server } = localCertificatesIn(folder)
  const text = (await readText(server)) ?? ''
  const found = certificateIn(text)
  // With the authority in the handshake, a new client needs only its fingerprint.
  const root = authority.certificate.toString()
  if (found && isCurrent(found, now) && isFor(found, authority, names) && text.endsWith(root))
    return authority.certificate
  const { key, certificate } = authority.issue(names, SERVER_DAYS, now)
  await writePrivateFile(server, key + certificate + root)
  return authority.certificate
}

async function readAuthority(folder: string, now: number): Promise<CertificateAuthority | undefined> {
  const certificate = certificateIn(await readText(localCertificatesIn(folder).authority))
  const key = await readText(keyPathIn(folder))
  if (!certificate || key === undefined || !isCurrent(certificate, now)) return undefined
  return CertificateAuthority.from(certificate.toString(), key, new NodeRandom())
}

async function makeAuthority(folder: string, now: number): Promise<CertificateAuthority> {
  const authority = newAuthority(now)
  await writePrivateFile(keyPathIn(folder), authority.key)
  const certificate = Buffer.from(authority.certificate.toString())
  // People mount it into the containers of clients.
  await replaceFile(new NodeDisk(), localCertificatesIn(folder).authority, certificate, { isPublic: true })
  return authority
}

function keyPathIn(folder: string): string {
  return join(folder, 'authority-key.pem')
}

function isCurrent({ validFromDate, validToDate }: X509Certificate, now: number): boolean {
  const end = validToDate.getTime()
  return end - now > (end - validFromDate.getTime()) * LEFT_MIN
}

function isFor(
  certificate: X509Certificate,
  authority: CertificateAuthority,
  hosts: readonly string[],
): boolean {
  const has = (host: string) =>
    (canonicalIp(host) === undefined ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined
  return certificate.verify(authority.certificate.publicKey) && hosts.every(has)
}

function certificateIn(text: string | undefined): X509Certificate | undefined {
  const found = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/.exec(text ?? '')
  return found ? new X509Certificate(found[0]) : undefined
}

async function readText(path: string): Promise<string | undefined> {
  try {
    return await readFile(path, 'utf8')
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined
    throw error
  }
}
