/** The interface to connections with TLS. `base/node/node-network` implements them with Node. */

export type TlsVersion = 'TLSv1.2' | 'TLSv1.3'

/** The certificates and rules of one side. Certificates and keys are texts in the PEM format. */
export interface TlsContext {
  /** The private key, and the certificate with those that lead to its authority. */
  readonly key?: string | undefined
  readonly certificate?: string | undefined
  /** The authorities that are trusted. Undefined means those of the operating system. */
  readonly authorities?: string | undefined
  readonly versions: { readonly oldest: TlsVersion; readonly newest: TlsVersion }
  /** The names of the allowed ciphers, as OpenSSL spells them. Undefined means the usual ones. */
  readonly ciphers?: string | undefined
}

/** A private key and its certificate, in the PEM format. */
export interface KeyAndCertificate {
  readonly key: string
  readonly certificate: string
}

export interface TlsServer {
  /** Returns what new connections use. It can change while the server runs. */
  readonly context: () => TlsContext
  /** Whether clients must or may show a certificate. */
  readonly clientCertificates: 'none' | 'requested' | 'required'
  /** Time in milliseconds until a client must have finished the handshake. */
  readonly handshakeMs: number
  /** Whether clients without TLS are served too, while others change over to it. */
  readonly acceptsPlain?: boolean
  /**
   * Returns the certificate that answers the challenge TLS-ALPN-01 for a name (RFC 8737). A connection with
   * the protocol `acme-tls/1` needs no client certificate, and ends after its handshake.
   */
  readonly answerChallenge?: ((name: string) => KeyAndCertificate | undefined) | undefined
  /** Called when a client could not connect, with its host and half a sentence that says why. */
  readonly failed?: (host: string, reason: string) => void
}

export interface TlsClient {
  readonly context: () => TlsContext
  /** Whether the certificate of the server must have the name to which the client connects. */
  readonly checksName: boolean
  /** Whether any certificate is accepted. Then a third party can read and change everything. */
  readonly acceptsAnyCertificate?: boolean
}

/** Why two sides do not talk TLS with each other. */
export type TlsProblem =
  /** The other side has closed the connection in the handshake, or speaks another protocol. */
  | 'no-tls'
  | 'unknown-authority'
  | 'wrong-name'
  | 'expired'
  /** The other side wants a certificate from us, or does not accept ours. */
  | 'refused-certificate'
  /** Both sides have no version or no cipher in common. */
  | 'nothing-in-common'
  /** Our own certificate or key cannot be used. */
  | 'bad-certificate'

/** Thrown if a connection with TLS cannot be opened. The message is half a sentence that says why. */
export class TlsError extends Error {
  override name = 'TlsError'
  readonly problem: TlsProblem

  constructor(problem: TlsProblem, message: string) {
    super(message)
    this.problem = problem
  }
}
