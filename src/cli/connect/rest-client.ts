/** Logs in to a service with a JSON API, and exchanges JSON with it. `service-access` says where it is. */
import * as v from 'valibot'
import { HttpClient } from '../../base/http/http-client.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { NodeNetwork } from '../../base/node/node-network.ts'
import { type TlsClient, TlsError } from '../../base/tls.ts'
import type { ClientLogin } from '../../client/login.ts'
import { InputError, UNKNOWN_AUTHORITY_ADVICE } from '../failure.ts'
import type { ClientSettings } from './client-settings.ts'
import { type ClusterFlags, type ConnectTerminal, timeoutOptionsOf } from './cluster-flags.ts'
import { ServiceAccess } from './service-access.ts'
import { type CliService, REGISTRY } from './services.ts'

export interface RestOptions {
  /** The addresses of one server. The next one is tried if one refuses the connection. */
  readonly urls: readonly URL[]
  readonly timeoutMs: number
  readonly tls: TlsClient | undefined
  readonly authorization: string | undefined
  /** Why the user's login is not sent. */
  readonly loginRefusal?: string | undefined
  /** Whether this is the default address, which nobody has named or confirmed. */
  readonly isGuess?: boolean
  /** Asks the cluster for another address. Undefined if the user has named them. */
  readonly relocate?: (() => Promise<readonly URL[]>) | undefined
}

interface RestResponse {
  /** The server that has responded. */
  readonly origin: string
  readonly status: number
  /** The parsed body. Undefined if it is empty, or no JSON. */
  readonly result: unknown
}

const NOT_CONNECTED = /^(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|E(?:HOST|NET)UNREACH)$/
/** A connection is kept only for a request that follows at once, because it delays the end of the command. */
const IDLE_MS = 5

/** Finds a service, and returns what its client needs. It may ask for a password. */
export async function restOptionsFor(
  service: CliService,
  options: ClusterFlags,
  terminal: ConnectTerminal,
): Promise<RestOptions> {
  const access = await ServiceAccess.open(service, options, terminal)
  const { urls, isGuess } = await access.locate()
  const isDiscovered = access.named === undefined && access.settings.namesCluster
  const hasTls =
    (isDiscovered && access.settings.usesTls) || urls.some(({ protocol }) => protocol === 'https:')
  const ownLogin = service === REGISTRY ? registryLoginIn(access.settings) : undefined
  return {
    urls,
    isGuess,
    relocate: isDiscovered ? async () => (await access.locate()).urls : undefined,
    timeoutMs: timeoutOptionsOf(options).timeoutMs,
    tls: hasTls ? await access.tls() : undefined,
    authorization: ownLogin ?? (await authorizationOf(await access.loginFor(urls))),
    loginRefusal: ownLogin ? undefined : access.loginRefusalFor(urls),
  }
}

export class RestClient {
  readonly #server: CliService
  readonly #mediaType: string
  readonly #options: RestOptions
  readonly #http: HttpClient
  #urls: readonly URL[]

  constructor(server: CliService, mediaType: string, options: RestOptions) {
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

  /**
   * Returns the body of a response as it is, with the fields that `shape` does not know. Throws an
   * `InputError` if it has another shape. Only types count: a limit on a value is a rule for requests, and
   * one odd value must not hide a whole list.
   */
  requireShape<Result>(shape: v.GenericSchema<Result, unknown>, { origin, result }: RestResponse): Result {
    const { typed, issues } = v.safeParse(shape, result)
    if (typed) return result as Result
    const issue = issues.find(({ kind }) => kind === 'schema') ?? issues[0]
    // The library's messages repeat the value, which a hostile server chooses.
    const problem = `${v.getDotPath(issue) ?? 'its body'} is ${issue.input === undefined ? 'missing' : 'invalid'}`
    throw new InputError(
      `cannot read a response from ${origin} (${problem}): is this the ${this.#server.title}, and does its ` +
        'version match this command?',
    )
  }

  /** Returns the response, whatever its status is. Rejects with an `InputError` if there is none. */
  async exchange(method: string, path: string, request?: object): Promise<RestResponse> {
    const { timeoutMs, authorization, loginRefusal } = this.#options
    const headers = Object.entries({
      accept: this.#mediaType,
      'content-type': this.#mediaType,
      ...(authorization && { authorization }),
    })
    const common = { method, headers, body: Buffer.from(request ? JSON.stringify(request) : '') }
    let { relocate } = this.#options
    for (let urls = this.#urls; ;) {
      const url = urls[0]!
      try {
        const fullPath = url.pathname.replace(/\/$/, '') + path
        const { status, body } = await this.#http.send({ ...common, url, path: fullPath }, timeoutMs)
        if (status === 401 && loginRefusal) throw new InputError(loginRefusal)
        this.#urls = this.#options.relocate ? [url] : [...new Set([url, ...this.#urls])]
        return { origin: url.origin, status, result: parseJson(String(body)) }
      } catch (error) {
        if (error instanceof InputError) throw error
        const { code = '' } = error as NodeJS.ErrnoException
        urls = urls.slice(1)
        if (NOT_CONNECTED.test(code) && relocate) {
          // A long command, such as `consume`, outlives the broker that it has found.
          urls = await relocate()
          relocate = undefined
        }
        if (urls.length > 0 && NOT_CONNECTED.test(code)) continue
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

async function authorizationOf(login: ClientLogin | undefined): Promise<string | undefined> {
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

function unreachable(server: CliService, { origin }: URL, error: NodeJS.ErrnoException): InputError {
  const failure = (reason: string, advice: string) =>
    new InputError(`no ${server.title} at ${origin} (${reason}): ${advice}`)
  const other = `specify another address with ${server.flag} or ${server.variable}`
  if (error instanceof TlsError && error.problem === 'unknown-authority')
    return failure(error.message, UNKNOWN_AUTHORITY_ADVICE)
  if (error instanceof TlsError)
    return failure(error.message, 'check the URL, --tls-ca, --tls-cert and --tls-key')
  if (error.code === 'ETIMEDOUT') return failure('it does not respond', 'wait longer with --timeout')
  if (error.code === 'ECONNRESET' && origin.startsWith('http:'))
    return failure(error.message, `${other}, with https:// if the port uses TLS`)
  if (error.code !== 'ECONNREFUSED') return failure(error.message, other)
  return failure('connection refused', server.hint ? `${server.hint}. Otherwise, ${other}` : other)
}
