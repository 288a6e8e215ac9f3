/**
 * Makes accepted connections secure. Clients that do not finish their handshake in time are disconnected, and
 * so are clients whose certificate is missing or not trusted.
 *
 * The challenge TLS-ALPN-01 gets a socket and a context of its own, so its session is worthless to other
 * connections. Node's `ALPNCallback` cannot do that. In TLS 1.2, it also comes after the choice of the
 * cipher, and it refuses clients whose protocols it ignores.
 *
 * The module `node:tls` is loaded with the first listener that needs it.
 */
import type { Socket } from 'node:net'
import type * as Tls from 'node:tls'
import { loadAsn1 } from '../certificates/der-reader.ts'
import { subjectNameOf } from '../certificates/subject-name.ts'
import type { TlsContext, TlsServer } from '../tls.ts'
import { plainHost } from './node-address.ts'
import { nodeClock } from './node-clock.ts'
import { onClientHello } from './plain-or-tls.ts'
import { inheritGuard } from './socket-guard.ts'
import { loadWithRealTimers } from './time/real-time.ts'
import { prepareAlert } from './tls-alert.ts'

/** Without this text, OpenSSL refuses clients that show a certificate and resume a session. */
const SESSIONS = 'loggerhead'
const ACME_PROTOCOL = 'acme-tls/1'
/** The extension ALPN with only that protocol, as an authority must send it (RFC 8737 §3). */
const ACME_EXTENSION = `\x00\x10\x00\x0d\x00\x0b\x0a${ACME_PROTOCOL}`

/** A socket with the parts that Node's types leave out. */
type ServerSocket = Tls.TLSSocket & {
  /** The socket's own half in OpenSSL. */
  readonly _handle: { verifyError?(): (Error & { code?: string }) | null } | null
  /** Makes the socket report errors after the handshake like any other socket. */
  _releaseControl(): void
}

type Answer = NonNullable<TlsServer['answerChallenge']>
type Watch = { fail(reason: string): void; succeed(): void }
type OnSecure = (socket: Tls.TLSSocket) => void

const subjects = new WeakMap<Socket, string>()

/** Returns the subject of the client's certificate, if an acceptor has verified one. */
export function certificateSubjectOf(socket: Socket): string | undefined {
  return subjects.get(socket)
}

export class TlsAcceptor {
  readonly #tls: TlsServer
  readonly #protocols: readonly string[]
  readonly #shaking = new Set<Socket>()
  readonly #answer: Answer | null
  #context: TlsContext
  #secureContext: Tls.SecureContext
  /** Whether `#secureContext` has a trust store. */
  #hasAuthorities: boolean

  /**
   * Throws if the certificates cannot be used. `protocols` has the names of the protocols that the server
   * speaks, with the best one first (ALPN). Without any, clients are not asked for one.
   */
  constructor(server: TlsServer, protocols: readonly string[] = [], answer = server.answerChallenge ?? null) {
    if (server.clientCertificates !== 'none') loadAsn1()
    this.#answer = answer
    this.#tls = server
    this.#protocols = protocols
    this.#context = server.context()
    this.#secureContext = secureContextOf(this.#context)
    this.#hasAuthorities = Boolean(this.#context.authorities)
  }

  /**
   * Begins the handshake with a client. Calls `onSecure` if it succeeds. Otherwise, the accepted socket
   * closes.
   */
  begin(accepted: Socket, onSecure: OnSecure): void {
    const answer = this.#answer
    const host = plainHost(accepted.remoteAddress ?? '')
    const endsAt = nodeClock.mono() + this.#tls.handshakeMs
    const watch = (socket: Socket) =>
      this.#watch(inheritGuard(socket, accepted), host, endsAt - nodeClock.mono())
    if (!answer) return void this.#shakeHands(accepted, watch, onSecure)
    const waiting = watch(accepted)
    onClientHello(accepted, hello => {
      waiting.succeed()
      if (!hello.includes(ACME_EXTENSION)) return this.#shakeHands(accepted, watch, onSecure)
      const socket = challengeSocket(accepted, answer)
      const { succeed } = watch(socket)
      socket.once('secure', succeed).once('secure', () => socket.destroySoon())
    })
  }

  #shakeHands(accepted: Socket, watch: (socket: Socket) => Watch, onSecure: OnSecure): void {
    const { clientCertificates } = this.#tls
    const socket = new (tls().TLSSocket)(accepted, {
      isServer: true,
      secureContext: this.#currentContext(),
      requestCert: clientCertificates !== 'none',
      rejectUnauthorized: clientCertificates === 'required',
      ...(this.#protocols.length > 0 && { ALPNProtocols: [...this.#protocols] }),
    }) as ServerSocket
    const hasAuthorities = this.#hasAuthorities
    const alertFor = clientCertificates === 'none' ? undefined : prepareAlert(socket)
    const { fail, succeed } = watch(socket)
    socket.once('secure', () => {
      const problem = this.#validateCertificate(socket, hasAuthorities)
      if (problem) {
        const alert = this.#shaking.has(socket) && alertFor?.(problem.code)
        if (alert) accepted.write(alert)
        return fail(problem.reason)
      }
      try {
        const certificate = socket.getPeerX509Certificate()
        if (certificate) subjects.set(socket, subjectNameOf(certificate.raw))
      } catch (error) {
        return fail(`cannot read the subject of the client's certificate: ${(error as Error).message}`)
      }
      succeed()
      socket._releaseControl()
      onSecure(socket)
    })
  }

  /** Reports a failure if a socket closes or runs out of time before `succeed` is called. */
  #watch(socket: Socket, host: string, leftMs: number): Watch {
    this.#shaking.add(socket)
    const fail = (reason: string) => {
      if (!this.#shaking.delete(socket)) return
      this.#tls.failed?.(host, reason)
      socket.destroy()
    }
    const timer = nodeClock.after(leftMs, () => fail('the handshake timed out'))
    socket.on('error', error => {
      fail(reasonOf(error))
      socket.destroy() // Node leaves it open if the error comes after the handshake
    })
    socket.once('close', () => {
      timer.cancel()
      fail('the client closed the connection during the handshake')
    })
    const succeed = () => {
      timer.cancel()
      this.#shaking.delete(socket)
    }
    return { fail, succeed }
  }

  /** Disconnects all clients whose handshake has not ended. */
  close(): void {
    for (const socket of this.#shaking) socket.destroy()
    this.#shaking.clear()
  }

  /** Returns the current certificates. If new ones cannot be used, the old ones stay. */
  #currentContext(): Tls.SecureContext {
    const context = this.#tls.context()
    if (context !== this.#context) {
      this.#context = context
      try {
        this.#secureContext = secureContextOf(context)
        this.#hasAuthorities = Boolean(context.authorities)
      } catch (error) {
        this.#tls.failed?.('', `the new certificates cannot be used: ${reasonOf(error as Error)}`)
      }
    }
    return this.#secureContext
  }

  #validateCertificate(
    socket: ServerSocket,
    hasAuthorities: boolean,
  ): { code: string; reason: string } | undefined {
    const { clientCertificates } = this.#tls
    if (clientCertificates === 'none') return undefined
    // A client need not have a certificate if it is only requested. But a wrong one is always refused.
    if (!socket.getPeerX509Certificate())
      return clientCertificates === 'required'
        ? { code: '', reason: 'the client sent no certificate' }
        : undefined
    // Without a trust store, OpenSSL asks the machine's authorities, whose certificates anybody can get.
    const error = hasAuthorities
      ? verdictOn(socket)
      : { code: '', message: 'the listener has no trust store' }
    if (!error) return undefined
    return { code: error.code ?? '', reason: `the client's certificate was rejected: ${error.message}` }
  }
}

/** Returns a socket that shows the answer for the name that the client asks for, and nothing else. */
function challengeSocket(accepted: Socket, answer: Answer): Tls.TLSSocket {
  const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
  return new (tls().TLSSocket)(accepted, {
    isServer: true,
    secureContext: secureContextOf({ versions }),
    ALPNProtocols: [ACME_PROTOCOL],
    SNICallback(name, use) {
      try {
        const found = answer(name)
        if (!found) throw new Error('the client requested an ACME challenge that is not pending')
        use(null, secureContextOf({ ...found, versions }))
      } catch (error) {
        use(error as Error)
      }
    },
  })
}

/**
 * Returns why the client's certificate is not trusted. Node tells only the handle, and Bun only the socket.
 */
function verdictOn(socket: ServerSocket): { code?: string; message: string } | null {
  if (socket._handle?.verifyError) return socket._handle.verifyError()
  const code = String(socket.authorizationError ?? 'it could not be verified')
  return socket.authorized ? null : { code, message: code }
}

function secureContextOf({
  key,
  certificate,
  authorities,
  versions,
  ciphers,
}: TlsContext): Tls.SecureContext {
  return tls().createSecureContext({
    key,
    cert: certificate,
    ca: authorities,
    // As in Java, each certificate of a trust store is trusted, even if its own authority is not there.
    allowPartialTrustChain: authorities !== undefined,
    minVersion: versions.oldest,
    maxVersion: versions.newest,
    ciphers,
    // A new handshake on an old connection would get around the limits for new connections.
    secureOptions: process.getBuiltinModule('node:crypto').constants.SSL_OP_NO_RENEGOTIATION,
    sessionIdContext: SESSIONS,
  })
}

const reasons: readonly (readonly [code: RegExp, reason: string])[] = [
  [/HTTP_REQUEST/, 'the client sent plain HTTP to a TLS port'],
  [/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG|RECORD_LAYER_FAILURE/, 'the client is not using TLS'],
  [/UNSUPPORTED_PROTOCOL|VERSION_TOO_LOW/, 'the client supports none of the allowed TLS versions'],
  [/NO_SHARED_CIPHER/, 'the client supports none of the allowed ciphers'],
  [/PEER_DID_NOT_RETURN/, 'the client sent no certificate'],
  [
    /ALERT_(UNKNOWN_CA|CERTIFICATE_UNKNOWN|BAD_CERTIFICATE)/,
    "the client does not trust this broker's certificate",
  ],
]

/** Returns why a handshake has failed, in words that help to repair it. */
function reasonOf(error: NodeJS.ErrnoException & { reason?: string }): string {
  const { code = '', reason, message } = error
  return reasons.find(([pattern]) => pattern.test(code))?.[1] ?? reason ?? message
}

function tls(): typeof Tls {
  return loadWithRealTimers('node:tls')
}
