/** Names a certificate by the SHA-256 of its DER encoding, as browsers and `openssl x509 -fingerprint` do. */
import { X509Certificate } from 'node:crypto'
import type { Logger } from '../../base/logger.ts'

/** Returns `sha256:` and 64 hexadecimal digits. A text has the format PEM. */
export function fingerprintOf(certificate: X509Certificate | string): string {
  return parseFingerprint(new X509Certificate(String(certificate)).fingerprint256)!
}

/** Returns a typed fingerprint in the form of `fingerprintOf`, or undefined if it is not a whole one. */
export function parseFingerprint(text: string): string | undefined {
  const digits = text
    .trim()
    .toLowerCase()
    .replace(/^sha-?256(?::| fingerprint=)/, '')
    .replaceAll(':', '')
  return /^[\da-f]{64}$/.test(digits) ? `sha256:${digits}` : undefined
}

/** Logs what an operator gives to new clients. */
export function logFingerprint(logger: Logger, authority: X509Certificate): void {
  const fingerprint = fingerprintOf(authority)
  logger.info(
    { event: 'authority-fingerprint', fingerprint },
    `clients can trust this cluster with --tls-fingerprint ${fingerprint}`,
  )
}
