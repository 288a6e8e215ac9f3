/**
 * Opens connections with TLS, and explains why the two sides do not understand each other. The module
 * `node:tls` is loaded with the first connection, because most clients in tests do without it.
 */
import { isIP } from 'node:net'
import type * as Tls from 'node:tls'
import type { Address } from '../network.ts'
import { type TlsClient, type TlsContext, TlsError, type TlsProblem } from '../tls.ts'
import { DIAL_OPTIONS } from './dns-cache.ts'
import { loadWithRealTimers } from './time/real-time.ts'

/** A broker dials a lost peer twice a second, and should not parse all authorities each time. */
const secureContexts = new WeakMap<TlsContext, Tls.SecureContext>()

/** Returns a socket that emits `secureConnect` when the server has proved its name. */
export function dialWithTls({ host, port }: Address, client: TlsClient, ip = host): Tls.TLSSocket {
  return tls().connect({ host: ip, port, ...DIAL_OPTIONS, ...tlsOptionsOf(host, client) })
}

/**
 * Returns the options with which Node connects to a host, which may be `[::1]`. Throws a `TlsError` if they
 * cannot be used.
 */
export function tlsOptionsOf(name: string, client: TlsClient): Tls.ConnectionOptions {
  const host = name.replace(/^\[(.*)\]$/, '$1')
  try {
    return {
      secureContext: secureContextOf(client.context()),
      // An address is not a name, so a server would refuse it.
      servername: isIP(host) ? '' : host,
      rejectUnauthorized: !client.acceptsAnyCertificate,
      checkServerIdentity: client.checksName
        ? (_, shown) => tls().checkServerIdentity(host, shown)
        : () => undefined,
    }
  } catch (error) {
    throw new TlsError('bad-certificate', `the certificate or its key cannot be used (${reasonOf(error)})`)
  }
}

function secureContextOf(context: TlsContext): Tls.SecureContext {
  const { key, certificate, authorities, versions, ciphers } = context
  return secureContexts.getOrInsertComputed(context, () =>
    tls().createSecureContext({
      key,
      cert: certificate,
      ca: authorities ?? systemAuthorities(),
      allowPartialTrustChain: authorities !== undefined, // as in `tls-acceptor`
      minVersion: versions.oldest,
      maxVersion: versions.newest,
      ciphers,
    }),
  )
}

/** Returns the authorities of the operating system, or else those of Node, and NODE_EXTRA_CA_CERTS. */
function systemAuthorities(): string[] {
  const found = tls().getCACertificates('system')
  return [
    ...(found.length > 0 ? found : tls().getCACertificates('bundled')),
    ...tls().getCACertificates('extra'),
  ]
}

interface NodeTlsError extends NodeJS.ErrnoException {
  /** The certificate with a wrong name. */
  readonly cert?: Tls.PeerCertificate
  /** OpenSSL's text for the error. */
  readonly reason?: string
}

const problems: readonly (readonly [pattern: RegExp, problem: TlsProblem, text: string])[] = [
  [
    /SELF_SIGNED_CERT|UNABLE_TO_(?:VERIFY|GET_ISSUER)|^CERT_(?:UNTRUSTED|REJECTED|SIGNATURE_FAILURE)/,
    'unknown-authority',
    'its certificate is not signed by a trusted CA',
  ],
  [/^CERT_HAS_EXPIRED/, 'expired', 'its certificate has expired'],
  [/^CERT_NOT_YET_VALID/, 'expired', 'its certificate is not valid yet'],
  [
    /ALERT_(?:CERTIFICATE_REQUIRED|BAD_CERTIFICATE|NO_CERTIFICATE)/,
    'refused-certificate',
    'it requires a client certificate',
  ],
  [
    /ALERT_CERTIFICATE_EXPIRED/,
    'refused-certificate',
    "this client's certificate has expired or is not valid yet",
  ],
  [
    /ALERT_(?:UNKNOWN_CA|CERTIFICATE_|UNSUPPORTED_CERTIFICATE|ACCESS_DENIED)/,
    'refused-certificate',
    "it rejected this client's certificate",
  ],
  [
    /ALERT_(?:HANDSHAKE_FAILURE|PROTOCOL_VERSION|INSUFFICIENT_SECURITY)|UNSUPPORTED_PROTOCOL|NO_CIPHERS/,
    'nothing-in-common',
    "it supports none of this client's TLS versions or ciphers",
  ],
  [
    /WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|RECORD_LAYER_FAILURE|HTTP_REQUEST/,
    'no-tls',
    'it is not using TLS',
  ],
]

/** Returns a `TlsError` if the error is about TLS. Returns any other error unchanged. */
export function tlsErrorOf(error: Error): Error {
  const { code = '', cert, message } = error as NodeTlsError
  if (cert && code === 'ERR_TLS_CERT_ALTNAME_INVALID')
    return new TlsError('wrong-name', `its certificate is for ${namesIn(cert)}`)
  if (code === 'ECONNRESET' && message.includes('before secure TLS connection'))
    return new TlsError('no-tls', 'it closed the connection during the TLS handshake')
  const known = problems.find(([pattern]) => pattern.test(code))
  return known ? new TlsError(known[1], known[2]) : error
}

function namesIn({ subjectaltname, subject }: Tls.PeerCertificate): string {
  return subjectaltname?.replaceAll(/(?:DNS|IP Address):/g, '') ?? String(subject.CN)
}

function reasonOf(error: unknown): string {
  const { reason, message } = error as NodeTlsError
  return reason ?? message
}

function tls(): typeof Tls {
  return loadWithRealTimers('node:tls')
}
