/**
 * Decides which requests of a connection are served, on a listener with SASL.
 *
 *   before        only ApiVersions, SaslHandshake and SaslAuthenticate are served
 *   SaslHandshake chooses a mechanism. After version 0 of it, the client sends the messages of the login
 *                 without Kafka's header
 *   login         everything is served, until the session ends. Then the client must log in again
 *   failure       the client learns of it after a delay, and the connection closes. A client that has left
 *                 costs no more work
 *
 * Connections to other listeners have no gate.
 */

import type { BufferRef } from '../../base/buffer-pool.ts'
import { type Clock, pause, type Timer } from '../../base/clock.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { SaslAuthenticate } from '../../protocol/messages/sasl-authenticate.ts'
import { SaslHandshake } from '../../protocol/messages/sasl-handshake.ts'
import type { LoginThrottle } from '../../security/login-throttle.ts'
import {
  type Login,
  LoginError,
  type SaslExchange,
  type SaslMechanism,
  type SaslStep,
} from '../../security/sasl/mechanism.ts'
import type { Dispatcher, EncodedResponse, RequestDispatcher } from '../dispatch/dispatch.ts'
import type { KafkaHandler } from '../dispatch/handler.ts'
import type { HeldMemory } from '../requests/request-context.ts'
import type { ClientSession, HandshakeResponse, LoginResponse, SaslDialog } from '../requests/session.ts'

/** The connection that a gate guards. */
export interface GuardedConnection {
  readonly clientHost: string
  /** Notes who has logged in, or has logged in again. */
  admit(login: Login): void
  /** Answers the requests that have started, and closes the connection. */
  end(): void
  destroy(): void
}

export type RefusingDispatcher = RequestDispatcher & Pick<Dispatcher, 'refuse'>

export interface SaslGateOptions {
  readonly dispatcher: RefusingDispatcher
  /** The mechanisms with which clients can log in to the listener. */
  readonly mechanisms: ReadonlyMap<string, SaslMechanism>
  readonly clock: Clock
  /** The longest time that a login may take. */
  readonly loginMs: number
  /** Returns the longest time that a session may last after a login with the mechanism. 0 means any time. */
  readonly sessionMs: (mechanism: string) => number
  readonly outcomes: LoginOutcomes
  readonly throttle: LoginThrottle
}

/** Counts and logs the logins of all connections. */
export interface LoginOutcomes {
  /** Called when a new connection has to log in. */
  begun(client: string): void
  /** Called once for each such connection, when it has logged in or has closed. */
  ended(client: string): void
  succeeded(client: string, user: string, mechanism: string): void
  /** Returns the time in milliseconds after which the client may learn of the failure. */
  failed(client: string, mechanism: string, reason: string): number
  /** Called if a connection closes because its login took too long. */
  expired(client: string): void
}

/** The APIs that are served before the login. */
const OPEN_TO_ALL: readonly number[] = [ApiVersions.key, SaslHandshake.key, SaslAuthenticate.key]
const OPEN_DURING_LOGIN: readonly number[] = [SaslHandshake.key, SaslAuthenticate.key]
/**
 * The largest request that gets an error of its own during a login. The errors for a larger one could cost as
 * much as the request itself. The connection closes instead.
 */
const REFUSED_BYTES_MAX = 16 << 10
/** Time for the last answer to reach a client whose login has failed. */
const LINGER_MS = 1_000
const NO_BYTES: Buffer = Buffer.alloc(0)
const SIZE_BYTES = 4

/** A successful login, as long as it is valid. */
interface ActiveSession {
  readonly login: Login
  readonly mechanism: string
  /** The time at which it ends, by the clock that never goes back. */
  readonly endsAt: number
}

/** An error that closes the connection. */
class LoginRequired extends Error {
  override name = 'LoginRequired'
}

export class SaslGate implements SaslDialog, RequestDispatcher {
  readonly #options: SaslGateOptions
  #connection: GuardedConnection | undefined
  /** Closes the connection if the first login takes too long. Undefined after it. */
  #deadline: Timer | undefined
  #mechanism = ''
  /** The login that is under way. */
  #exchange: SaslExchange | undefined
  /** Whether the client sends the messages of the login without Kafka's header. */
  #isRaw = false
  #session: ActiveSession | undefined
  /** Frees the place that the current attempt has in the throttle. */
  #endAttempt: (() => void) | undefined
  readonly #closing = new AbortController()

  constructor(options: SaslGateOptions) {
    this.#options = options
  }

  get isByToken(): boolean {
    return this.#session?.login.isByToken === true
  }

  /** Begins to guard a new connection. */
  guard(connection: GuardedConnection): void {
    this.#connection = connection
    const { clock, loginMs, outcomes } = this.#options
    outcomes.begun(connection.clientHost)
    const close = () => {
      outcomes.expired(connection.clientHost)
      connection.destroy()
    }
    this.#deadline = clock.after(loginMs, close, 'login')
  }

  /** Must be called when the connection has closed. */
  closed(): void {
    this.#closing.abort()
    this.#endWait()
  }

  handlerOf(frame: Buffer): KafkaHandler | undefined {
    return frame.length < 2 ? undefined : this.#options.dispatcher.handlerOf(frame)
  }

  record(handler: KafkaHandler | undefined, ms: number): void {
    this.#options.dispatcher.record(handler, ms)
  }

  dispatch(
    frame: Buffer,
    session: ClientSession,
    ref: BufferRef | null,
    holder: HeldMemory,
  ): EncodedResponse | Promise<EncodedResponse> {
    const { dispatcher } = this.#options
    if (this.#session && !this.#exchange) {
      if (this.#isValid(this.#session)) return dispatcher.dispatch(frame, session, ref, holder)
      if (frame.readUInt16BE(0) !== SaslHandshake.key) throw new LoginRequired('the session has expired')
    }
    if (this.#isRaw) return this.#takeRaw(frame)
    const apiKey = frame.readUInt16BE(0)
    const isOpen = this.#exchange ? OPEN_DURING_LOGIN : OPEN_TO_ALL
    if (isOpen.includes(apiKey)) return dispatcher.dispatch(frame, session, ref, holder)
    if (!this.#exchange || frame.length > REFUSED_BYTES_MAX)
      throw new LoginRequired('a request arrived before authentication')
    // Some clients leave out the last message of a login, or do not wait for its answer.
    const errorMessage = 'Unexpected request during SASL authentication'
    const refusal = dispatcher.refuse(frame, { errorCode: ErrorCode.ILLEGAL_SASL_STATE, errorMessage })
    return this.#fail(new LoginError(errorMessage)).then(() => refusal)
  }

  async handshake(name: string, version: number): Promise<HandshakeResponse> {
    const session = this.#session
    const mechanism = this.#options.mechanisms.get(name)
    const known = [...this.#options.mechanisms.keys()]
    // As in Kafka, only a session that ends can be renewed.
    if (session?.endsAt === Infinity) return { errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] }
    if (this.#exchange) {
      await this.#fail(new LoginError('a second SaslHandshake'))
      return { errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms: [] }
    }
    if (!mechanism) {
      await this.#fail(new LoginError(`the mechanism is not one of ${known.join(', ')}`))
      return { errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms: known }
    }
    if (session && session.mechanism !== name) throw new LoginRequired('the mechanism has changed')
    this.#mechanism = name
    this.#exchange = mechanism.begin(this.#closing.signal)
    this.#isRaw = version === 0
    return { errorCode: ErrorCode.NONE, mechanisms: known }
  }

  async authenticate(message: Buffer): Promise<LoginResponse> {
    if (!this.#exchange) {
      if (!this.#session) throw new LoginRequired('SaslAuthenticate arrived before SaslHandshake')
      const text = 'SaslAuthenticate request received after successful authentication'
      return answerWith(ErrorCode.ILLEGAL_SASL_STATE, text)
    }
    const begun = this.#options.clock.mono()
    try {
      const { response, login } = await this.#take(message)
      const sessionLifetimeMs = login ? this.#admit(login) : 0
      return { errorCode: ErrorCode.NONE, errorMessage: '', authBytes: response, sessionLifetimeMs }
    } catch (error) {
      const { message: text, response } = await this.#fail(error, begun)
      return answerWith(ErrorCode.SASL_AUTHENTICATION_FAILED, text, response)
    }
  }

  /** Takes a message of the login that came without Kafka's header. */
  async #takeRaw(message: Buffer): Promise<EncodedResponse> {
    const begun = this.#options.clock.mono()
    try {
      const { response, login } = await this.#take(message)
      if (login) this.#admit(login)
      const size = Buffer.alloc(SIZE_BYTES)
      size.writeInt32BE(response.length)
      return [size, response]
    } catch (error) {
      await this.#fail(error, begun)
      return null
    }
  }

  /**
   * Takes a message of the login. The verdict on a password waits for the throttle, whether it is right or
   * wrong, and a failure keeps its place there for the whole delay. Otherwise a client could take a moment of
   * silence for a failure, and try the next password on a new connection.
   */
  #take(message: Buffer): Promise<SaslStep> {
    const exchange = this.#exchange!
    return exchange.take(message).finally(async () => {
      const user = exchange.triedUser
      const isRenewal = user === this.#session?.login.user && !this.isByToken
      if (user === undefined || isRenewal) return
      this.#endAttempt = await this.#options.throttle.whenAdmitted(user, this.#host, this.#closing.signal)
    })
  }

  get #host(): string {
    return this.#connection!.clientHost.slice(1)
  }

  #leaveThrottle(): void {
    this.#endAttempt?.()
    this.#endAttempt = undefined
  }

  /** Lets the client in. Returns the time in milliseconds until it must log in again, or 0 if it need not. */
  #admit(login: Login): number {
    const { clock, sessionMs, outcomes, throttle } = this.#options
    const connection = this.#connection!
    const mechanism = this.#mechanism
    if (this.#session && this.#session.login.user !== login.user)
      throw new LoginError('Cannot reauthenticate as a different user')
    const limits = [sessionMs(mechanism) || Infinity, (login.expiresAt ?? Infinity) - clock.wall()]
    const lifetimeMs = Math.floor(Math.min(...limits))
    if (lifetimeMs <= 0) throw new LoginError('The credentials have expired')
    if (this.#endAttempt) throttle.succeeded(login.user, this.#host)
    this.#leaveThrottle()
    connection.admit(login)
    this.#endWait()
    this.#session = { login, mechanism, endsAt: clock.mono() + lifetimeMs }
    this.#exchange = undefined
    this.#isRaw = false
    outcomes.succeeded(connection.clientHost, login.user, mechanism)
    return lifetimeMs === Infinity ? 0 : lifetimeMs
  }

  /**
   * Closes the connection after a failed login. Resolves when the client may learn of the failure. This time
   * does not depend on how long the check has taken, so it tells nothing about the user.
   */
  async #fail(error: unknown, begun = this.#options.clock.mono()): Promise<LoginError> {
    if (!(error instanceof LoginError)) {
      this.#leaveThrottle()
      throw error
    }
    const { clock, outcomes } = this.#options
    const connection = this.#connection!
    const delayMs = outcomes.failed(connection.clientHost, this.#mechanism, error.message)
    if (this.#endAttempt) clock.after(delayMs, () => this.#leaveThrottle(), 'failed-login')
    connection.end()
    // The client might not close its side of the connection.
    clock.after(delayMs + LINGER_MS, () => connection.destroy(), 'failed-login')
    await pause(clock, Math.max(0, begun + delayMs - clock.mono()), 'failed-login')
    return error
  }

  #endWait(): void {
    if (!this.#deadline) return
    this.#deadline.cancel()
    this.#deadline = undefined
    this.#options.outcomes.ended(this.#connection!.clientHost)
  }

  #isValid({ login, endsAt }: ActiveSession): boolean {
    return this.#options.clock.mono() < endsAt && login.isRevoked?.() !== true
  }
}

function answerWith(errorCode: number, errorMessage: string, authBytes = NO_BYTES): LoginResponse {
  return { errorCode, errorMessage, authBytes, sessionLifetimeMs: 0 }
}
