/**
 * Decides where a command finds the schema registry or the event bus, logs in, and exchanges JSON with it.
 * The sources are those of `client-settings`.
 *
 * Invariants:
 * - The login of a profile goes only to the servers of that profile.
 * - The default URL counts only with the default broker. Another cluster has other schemas and subscriptions.
 */
import { HttpClient } from '../../base/http/http-client.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeNetwork } from '../../base/node/node-network.ts'
import { type TlsClient, TlsError } from '../../base/tls.ts'
import { InputError, UsageError } from '../failure.ts'
import { chooseProfile, settingsFor } from '../profiles/chosen-profile.ts'
import { loginFrom } from './client-login.ts'
import { ClientSettings } from './client-settings.ts'
import { tlsFrom } from './client-tls.ts'
import { type ClusterFlags, type ConnectTerminal, timeoutOptionsOf } from './cluster-flags.ts'
import { REGISTRY, type RestServer, urlsIn } from './rest-servers.ts'

export interface RestOptions {
  /** The addresses of one server. The next one is tried if one refuses the connection. */
  readonly urls: readonly URL[]
  readonly timeoutMs: number
  readonly tls: TlsClient | undefined
  readonly authorization: string | undefined
}

interface RestResponse {
  /** The server that has responded. */
  readonly origin: string
  readonly status: number
  /** The parsed body. Undefined if it is empty, or no JSON. */
  readonly result: unknown
}

const DEFAULT_BROKER = /^(?:localhost|127\.0\.0\.1|\[::1\]):9092(?:,|$)/
const NOT_CONNECTED = /^(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(?:HOST|NET)UNREACH)$/
/** A connection is kept only for a request that follows at once, because it delays the end of the command. */
const IDLE_MS = 5

export async function restSettingsFor(
  server: RestServer,
  options: ClusterFlags,
  terminal: ConnectTerminal,
): Promise<ClientSettings> {
  const { env } = terminal
  const { origin } = (await chooseProfile(options, env)) ?? {}
  const namesOther =
    options[server.option] !== undefined ||
    options.property?.some(pair => pair.trim().startsWith(server.setting)) ||
    (origin === 'loggerhead profile use' && env[server.variable])
  return namesOther ? ClientSettings.load(options, env) : settingsFor(options, terminal)
}

/** Returns whether the settings name the server, or else no other cluster than the default one. */
export function knowsServer(server: RestServer, settings: ClientSettings): boolean {
  const brokers = settings.text('bootstrap.servers')
  return settings.get(server.setting) !== undefined || brokers === undefined || DEFAULT_BROKER.test(brokers)
}

/** Returns what a client of the server needs. It may ask for a password, but does not connect. */
export async function restOptionsFor(
  server: RestServer,
  options: ClusterFlags,
  terminal: ConnectTerminal,
  known?: ClientSettings,
): Promise<RestOptions> {
  const settings = known ?? (await restSettingsFor(server, options, terminal))
  const { shortTitle, flag, variable, setting, defaultUrl } = server
  if (!knowsServer(server, settings)) {
    const places = `${flag}, ${variable}, or ${setting} in its profile`
    throw new UsageError(
      `the ${shortTitle} of ${settings.text('bootstrap.servers')} is unknown: name it with ${places}`,
    )
  }
  const urls = urlsIn(settings.get(setting) ?? { text: defaultUrl, origin: '' }, server)
  const ownLogin = server === REGISTRY ? registryLoginIn(settings) : undefined
  return {
    urls,
    timeoutMs: timeoutOptionsOf(options).timeoutMs,
    tls: urls.some(({ protocol }) => protocol === 'https:') ? await tlsFrom(settings, terminal) : undefined,
    authorization: ownLogin ?? (await brokerLoginIn(settings, terminal)),
  }
}

export class RestClient {
  readonly #server: RestServer
  readonly #mediaType: string
  readonly #options: RestOptions
  readonly #http: HttpClient
  #urls: readonly URL[]

  constructor(server: RestServer, mediaType: string, options: RestOptions) {
    this.#server = server
    this.#mediaType = mediaType
    this.#options = options
    this.#http = new HttpClient({
      network: new NodeNetwork(),
      clock: new NodeClock(),
      tls: options.tls,
      bodyBytesMax: Number.POSITIVE_INFINITY,
      idleMs: IDLE_MS,
    })
    this.#urls = options.urls
  }

  /** Returns the response, whatever its status is. Rejects with an `InputError` if there is none. */
  async exchange(method: string, path: string, request?: object): Promise<RestResponse> {
    const { timeoutMs, authorization } = this.#options
    const headers = Object.entries({
      accept: this.#mediaType,
      'content-type': this.#mediaType,
      ...(authorization && { authorization }),
    })
    const common = { method, headers, body: Buffer.from(request ? JSON.stringify(request) : '') }
    for (let urls = this.#urls; ; urls = urls.slice(1)) {
      const url = urls[0]!
      try {
        const fullPath = url.pathname.replace(/\/$/, '') + path
        const { status, body } = await this.#http.send({ ...common, url, path: fullPath }, timeoutMs)
        this.#urls = [...new Set([url, ...this.#urls])]
        return { origin: url.origin, status, result: parseJson(String(body)) }
      } catch (error) {
        const { code = '' } = error as NodeJS.ErrnoException
        if (urls.length > 1 && NOT_CONNECTED.test(code)) continue
        const failure = unreachable(this.#server, url, error as Error)
        if (method !== 'GET' && !NOT_CONNECTED.test(code) && !(error instanceof TlsError))
          failure.message += '. The request may have taken effect'
        throw failure
      }
    }
  }
}

const basic = (pair: string) => `Basic ${Buffer.from(pair).toString('base64')}`

/** Returns the registry's own login, from the settings of Confluent's clients. */
function registryLoginIn(settings: ClientSettings): string | undefined {
  const [pair, token] = [settings.text('basic.auth.user.info'), settings.text('bearer.auth.token')]
  if (pair) return basic(pair)
  return token ? `Bearer ${token}` : undefined
}

async function brokerLoginIn(
  settings: ClientSettings,
  terminal: ConnectTerminal,
): Promise<string | undefined> {
  const login = await loginFrom(settings, new NodeClock(), terminal)
  if (!login) return undefined
  return login.mechanism === 'OAUTHBEARER'
    ? `Bearer ${await login.token()}`
    : basic(`${login.user}:${login.password}`)
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}

function unreachable(server: RestServer, { origin }: URL, error: NodeJS.ErrnoException): InputError {
  const failure = (reason: string, advice: string) =>
    new InputError(`no ${server.title} at ${origin} (${reason}): ${advice}`)
  const other = `set another address with ${server.flag} or ${server.variable}`
  if (error instanceof TlsError)
    return failure(error.message, 'check the URL, --tls-ca, --tls-cert and --tls-key')
  if (error.code === 'ETIMEDOUT') return failure('it does not answer', 'wait longer with --timeout')
  if (error.code === 'ECONNRESET' && origin.startsWith('http:'))
    return failure(error.message, `${other}, with https:// if the port has TLS`)
  if (error.code !== 'ECONNREFUSED') return failure(error.message, other)
  return failure('connection refused', server.hint ? `${server.hint}. Otherwise, ${other}` : other)
}
