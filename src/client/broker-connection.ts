/**
 * Manages one connection to a broker. A request is sent immediately, without waiting for earlier responses.
 * Responses are matched to requests by correlation id.
 *
 * First the client asks which versions the broker supports (ApiVersions). Each request then uses the highest
 * version that both support. Next the client logs in, if it has a user. It logs in again before the session
 * ends (KIP-368); requests wait during that time, because the broker would refuse them.
 *
 * If a response does not arrive in time, the connection is closed, because the
 * client cannot know whether the broker has processed the request. When the connection closes, all pending
 * requests fail with a `ConnectionError`.
 */
import type { Timer } from '../base/clock.ts'
import {
  type Address,
  type Connection,
  formatAddress,
  type Network,
  staysOnMachine,
} from '../base/network.ts'
import { type TlsClient, TlsError } from '../base/tls.ts'
import type { World } from '../base/world.ts'
import { decode, decodeFrom } from '../protocol/codec.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { FrameAssembler } from '../protocol/frame.ts'
import { encodeRequest, readResponseHeader } from '../protocol/header.ts'
import { ApiVersions } from '../protocol/messages/api-versions.ts'
import { SaslHandshake } from '../protocol/messages/sasl-handshake.ts'
import { RESPONSE_LIMITS, Reader } from '../protocol/reader.ts'
import {
  type AnyApi,
  type Api,
  type Decoded,
  type Encodable,
  type Fields,
  isOwnApi,
} from '../protocol/schema.ts'
import { ConnectionError } from './connection-error.ts'
import { type ClientLogin, findMechanisms, logIn, type SendRequest } from './login.ts'

/** The part of the world that a client uses. */
export interface ClientWorld extends Pick<World, 'clock' | 'random'> {
  readonly network: Pick<Network, 'connect'>
}

export interface BrokerConnectionOptions {
  clientId: string
  /**
   * The maximum time to open the connection. It is also the default maximum time to wait for each response.
   */
  timeoutMs: number
  world: ClientWorld
  /** Undefined for a connection without encryption. */
  tls?: TlsClient | undefined
  login?: ClientLogin | undefined
  /** See `ClientOptions`. */
  includeOwnApis?: boolean | undefined
}

export interface RequestOptions {
  timeoutMs?: number
  version?: number
  /** The time for which the broker may hold the request, as it does with a fetch that waits for records. */
  heldMs?: number
  /** Returns a buffer of exactly this size for a large response. The decoded bytes are slices of it. */
  allocate?: ((bytes: number) => Buffer) | undefined
}

/** The name and version of this client. Brokers show them in their metrics (KIP-511). */
export const SOFTWARE = { clientSoftwareName: 'loggerhead', clientSoftwareVersion: '1' }
const ANSWER_BYTES_MAX = 512 << 20
/** The size of the shortest response, which consists only of a correlation id. */
const ANSWER_BYTES_MIN = 4
const CORRELATION_ID_BYTES = 4
/** The first byte of a TLS alert, with which a server answers a client without TLS. */
const TLS_ALERT = 0x15
/** The part of a session after which the client logs in again. */
const SESSION_PART = 0.85

interface Waiting extends Pick<RequestOptions, 'allocate'> {
  resolve(frame: Buffer): void
  reject(error: Error): void
  timer: Timer
  heldMs: number
}

/** An open connection to a broker. */
export class BrokerConnection {
  readonly address: Address
  /** Called once, when either side has closed the connection. */
  onClose: (reason: Error) => void = () => {}
  readonly #options: BrokerConnectionOptions
  readonly #waiting = new Map<number, Waiting>()
  #connection: Connection | undefined
  #ranges = new ApiRanges([])
  #correlationId = 0
  /** Number of responses to requests that need a login if the broker has logins. */
  #answers = 0
  /** Resolves when the client has logged in again. Undefined at all other times. */
  #renewal: Promise<void> | undefined
  #renewalTimer: Timer | undefined
  /** Called when no request waits for its response. */
  #onIdle = () => {}
  #failure: Error | undefined

  private constructor(address: Address, options: BrokerConnectionOptions) {
    this.address = address
    this.#options = options
  }

  /** Until it is open, the connection is in `opening`. Closing it there makes this call reject at once. */
  static async open(
    address: Address,
    options: BrokerConnectionOptions,
    opening?: Set<BrokerConnection>,
  ): Promise<BrokerConnection> {
    const connection = new BrokerConnection(address, options)
    opening?.add(connection)
    try {
      await connection.#dial()
      connection.#ranges = new ApiRanges(await connection.#askVersions())
      if (options.login) await connection.#logIn(options.login)
    } catch (error) {
      connection.close()
      throw error
    } finally {
      opening?.delete(connection)
    }
    return connection
  }

  get isOpen(): boolean {
    return this.#failure === undefined
  }

  /** The longest time for which the pending requests can delay a healthy broker's answer to a further one. */
  get heldMs(): number {
    return this.#waiting.values().reduce((sum, { heldMs }) => sum + heldMs, 0)
  }

  /** Whether the broker runs on this machine, or a tunnel to it begins here. */
  get isLocal(): boolean {
    const { local, remote } = this.#connection!
    return staysOnMachine(local.host, remote.host)
  }

  /**
   * Whether the broker has closed the connection instead of answering a request. So does a broker that
   * requires a login.
   */
  get wasIgnored(): boolean {
    return !this.isOpen && this.#answers === 0 && !this.#options.login
  }

  /** Rejects if the broker requires a login. */
  async requireNoLogin(): Promise<void> {
    if (!this.supports(SaslHandshake)) return
    const mechanisms = await findMechanisms(this.#ask, '')
    if (mechanisms.length === 0) return
    const reason = `the broker requires authentication (${mechanisms.join(', ')})`
    throw new ConnectionError(this.address, reason, { code: 'login-required' })
  }

  supports(api: AnyApi): boolean {
    return this.#ranges.versionFor(api) !== undefined
  }

  versionFor(api: AnyApi): number {
    const version = this.#ranges.versionFor(api)
    if (version !== undefined) return version
    const broker = formatAddress(this.address)
    const remedy = isOwnApi(api) ? ': this requires a current version of Loggerhead' : ''
    throw new KafkaError(
      'UNSUPPORTED_VERSION',
      `the broker at ${broker} does not support ${api.name}${remedy}`,
    )
  }

  /** Sends a request, and returns its response. */
  async request<Request extends Fields, Response extends Fields>(
    api: Api<Request, Response>,
    body: Encodable<Request>,
    options: RequestOptions = {},
  ): Promise<Decoded<Response>> {
    if (this.#renewal) await this.#renewal
    const response = await this.#request(api, body, options)
    this.#answers++
    return response
  }

  /**
   * Sends a request that has no response, such as Produce with acks=0. Resolves when the operating system has
   * accepted the bytes of the request.
   */
  async sendOneWay<Request extends Fields, Response extends Fields>(
    api: Api<Request, Response>,
    body: Encodable<Request>,
  ): Promise<void> {
    if (this.#renewal) await this.#renewal
    if (this.#failure) throw this.#failure
    const header = { correlationId: this.#nextId(), clientId: this.#options.clientId }
    const parts = encodeRequest(api, this.versionFor(api), header, body)
    return new Promise(resolve => this.#connection!.send(parts, resolve))
  }

  /** Closes the connection. Pending requests fail. */
  close(): void {
    this.#fail(new ConnectionError(this.address, 'the connection was closed'))
  }

  async #request<Request extends Fields, Response extends Fields>(
    api: Api<Request, Response>,
    body: Encodable<Request>,
    { version = this.versionFor(api), ...options }: RequestOptions = {},
  ): Promise<Decoded<Response>> {
    const frame = await this.#exchange(api, version, body, options)
    const reader = new Reader(frame, 0, frame.length, RESPONSE_LIMITS)
    readResponseHeader(reader, api as AnyApi, version)
    return decodeFrom(reader, api.response, version)
  }

  readonly #ask: SendRequest = (api, body) => this.#request(api, body)

  async #logIn(login: ClientLogin): Promise<void> {
    const { clock, random } = this.#options.world
    const sessionMs = await logIn(login, { address: this.address, ask: this.#ask, random })
    if (sessionMs <= 0 || this.#failure) return
    const renew = () => {
      this.#renewal = this.#renew(login).finally(() => {
        this.#renewal = undefined
      })
    }
    this.#renewalTimer = clock.after(sessionMs * SESSION_PART, renew, 'client-login')
  }

  /** Logs in again, after the responses to all earlier requests. Closes the connection if it cannot. */
  async #renew(login: ClientLogin): Promise<void> {
    try {
      if (this.#waiting.size > 0)
        await new Promise<void>(resolve => {
          this.#onIdle = resolve
        })
      await this.#logIn(login)
    } catch (error) {
      this.#fail(error as Error)
    }
  }

  async #dial(): Promise<void> {
    const { world, timeoutMs, tls } = this.#options
    const controller = new AbortController()
    this.onClose = () => controller.abort(new Error('the connection was closed'))
    const abort = () => controller.abort(Object.assign(new Error('no response'), { code: 'ETIMEDOUT' }))
    const timer = world.clock.after(timeoutMs, abort, 'client-dial')
    try {
      const { signal } = controller
      this.#connection = await world.network.connect(this.address, () => this.#events(), signal, tls)
      if (this.#failure) this.#connection.destroy()
    } catch (error) {
      throw connectionErrorOf(this.address, error)
    } finally {
      timer.cancel()
      this.onClose = () => {}
    }
  }

  #events() {
    const assembler = new FrameAssembler({
      frameBytesMax: ANSWER_BYTES_MAX,
      frameBytesMin: ANSWER_BYTES_MIN,
      deliver: frame => this.#deliver(frame),
      // Responses come in the order of their requests.
      allocate: bytes => (this.#waiting.values().next().value?.allocate ?? Buffer.allocUnsafeSlow)(bytes),
      keep: (chunk, start) => Buffer.from(chunk.subarray(start)),
    })
    let isFirst = true
    return {
      data: (bytes: Buffer) => {
        if (isFirst && bytes[0] === TLS_ALERT) return this.#fail(this.#tlsRequired())
        try {
          assembler.push(bytes)
        } catch (error) {
          const options = isFirst ? { code: 'not-kafka' } : {}
          this.#fail(new ConnectionError(this.address, (error as Error).message, options))
        }
        isFirst = false
      },
      drain() {},
      close: (reason?: Error) => {
        if (reason) return this.#fail(connectionErrorOf(this.address, reason))
        const code = isFirst ? this.#doubt() : undefined
        const options = { isTemporary: true, ...(code && { code }) }
        this.#fail(new ConnectionError(this.address, 'the broker closed the connection', options))
      },
    }
  }

  /** Returns the usual reason for which a broker closes a connection without an answer. */
  #doubt(): string | undefined {
    const { tls } = this.#options
    if (!tls) return 'tls-missing'
    // A broker checks the certificate of a client after the handshake, and may not say what is wrong.
    return tls.context().certificate === undefined ? undefined : 'certificate-doubted'
  }

  #tlsRequired(): ConnectionError {
    return new ConnectionError(this.address, 'this port requires TLS', { code: 'tls-required' })
  }

  #deliver(frame: Buffer): void {
    const correlationId = frame.readInt32BE(0)
    const waiting = this.#waiting.get(correlationId)
    if (!waiting) return
    this.#waiting.delete(correlationId)
    waiting.timer.cancel()
    waiting.resolve(frame)
    if (this.#waiting.size === 0) this.#onIdle()
  }

  /**
   * Asks the broker which versions it supports. A broker that does not support our version of ApiVersions
   * answers with an error in version 0. The request is then repeated in the newest version that this answer
   * names (KIP-511), or else in version 0.
   */
  async #askVersions() {
    const [, latest] = ApiVersions.versions
    const request = { ...SOFTWARE, includeOwnApis: this.#options.includeOwnApis ?? true }
    const body = (await this.#exchange(ApiVersions, latest, request)).subarray(CORRELATION_ID_BYTES)
    const isRefused = body.length >= 2 && body.readInt16BE(0) === ErrorCode.UNSUPPORTED_VERSION
    if (!isRefused) return decode(ApiVersions.response, latest, body).apiKeys
    return (await this.#request(ApiVersions, request, { version: fallbackVersionOf(body) })).apiKeys
  }

  #exchange<Request extends Fields, Response extends Fields>(
    api: Api<Request, Response>,
    version: number,
    body: Encodable<Request>,
    { timeoutMs = this.#options.timeoutMs, heldMs = 0, allocate }: RequestOptions = {},
  ): Promise<Buffer> {
    if (this.#failure) return Promise.reject(this.#failure)
    const correlationId = this.#nextId()
    const parts = encodeRequest(api, version, { correlationId, clientId: this.#options.clientId }, body)
    return new Promise((resolve, reject) => {
      const expire = () => {
        this.#waiting.delete(correlationId)
        reject(this.#timeoutError(api.name, timeoutMs))
        // The other requests have not reached their own timeouts, so their callers may send them again.
        const reason = `the connection was closed because ${api.name} got no response`
        this.#fail(new ConnectionError(this.address, reason, { code: 'ETIMEDOUT', isTemporary: true }))
      }
      const timer = this.#options.world.clock.after(timeoutMs, expire, 'client-request')
      this.#waiting.set(correlationId, { resolve, reject, timer, heldMs, allocate })
      this.#connection!.send(parts)
    })
  }

  #timeoutError(name: string, timeoutMs: number): ConnectionError {
    const reason = `no response to ${name} in ${timeoutMs / 1000} s`
    return new ConnectionError(this.address, reason, { code: 'ETIMEDOUT', waitedMs: timeoutMs })
  }

  #nextId(): number {
    this.#correlationId = (this.#correlationId + 1) & 0x7fffffff
    return this.#correlationId
  }

  #fail(error: Error): void {
    if (this.#failure) return
    this.#failure = error
    this.#renewalTimer?.cancel()
    this.#connection?.destroy()
    for (const { reject, timer } of this.#waiting.values()) {
      timer.cancel()
      reject(error)
    }
    this.#waiting.clear()
    this.#onIdle()
    this.onClose(error)
  }
}

/** Returns the version of ApiVersions to use after a refusal. Not every broker puts a list into that. */
function fallbackVersionOf(refusal: Buffer): number {
  try {
    return new ApiRanges(decode(ApiVersions.response, 0, refusal).apiKeys).versionFor(ApiVersions) ?? 0
  } catch {
    return 0
  }
}

function connectionErrorOf(address: Address, error: unknown): ConnectionError {
  const { code, message } = error as NodeJS.ErrnoException
  if (error instanceof TlsError) return new ConnectionError(address, message, { code: error.problem })
  return new ConnectionError(address, code ?? message, code === undefined ? {} : { code })
}

export interface ApiRange {
  readonly apiKey: number
  readonly minVersion: number
  readonly maxVersion: number
}

/** The versions that a broker supports. */
export class ApiRanges {
  readonly #byKey: ReadonlyMap<number, ApiRange>

  constructor(ranges: readonly ApiRange[]) {
    this.#byKey = new Map(ranges.map(range => [range.apiKey, range]))
  }

  /**
   * Returns the highest version of an API that both the client and the broker support, or undefined if there
   * is none.
   */
  versionFor(api: AnyApi): number | undefined {
    const range = this.#byKey.get(api.key)
    if (!range) return undefined
    const [first, last] = api.versions as readonly [number, number]
    const version = Math.min(last, range.maxVersion)
    return version >= Math.max(first, range.minVersion) ? version : undefined
  }
}
