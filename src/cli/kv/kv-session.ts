/**
 * The connection of a subcommand of `loggerhead kv`, its settings, and the output.
 *
 * `connect/service-access` finds the store, as it finds every service. The other settings come from their
 * options, or else from the variables that etcdctl reads.
 */
import { type Clock, pause } from '../../base/clock.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { RpcError, RpcUnreachableError } from '../../base/node/rpc-client.ts'
import { Backoff } from '../../client/retry.ts'
import { parseDurationMs } from '../../kv/go-duration.ts'
import { timeoutOptionsOf } from '../connect/cluster-flags.ts'
import { ServiceAccess } from '../connect/service-access.ts'
import { KV_STORE, urlsIn } from '../connect/services.ts'
import { UsageError } from '../failure.ts'
import { withOwnCommand } from '../own-command.ts'
import type { Terminal } from '../terminal.ts'
import { EtcdClient, type EtcdClientOptions } from './etcd-client.ts'
import { clusterFlagsOf, type EtcdctlFlags } from './etcdctl-flags.ts'
import { goQuote, jsonText } from './go-text.ts'
import { badArguments, ExitCode, KvFailure, reasonOf } from './kv-failure.ts'
import {
  type EtcdctlFormat,
  type EtcdctlLine,
  type EtcdctlView,
  formats,
  printRawLines,
  viewLines,
} from './output.ts'

export interface KvSessionOptions extends EtcdctlFlags {
  readonly dialTimeout?: string
  readonly commandTimeout?: string
  readonly writeOut?: string
  readonly hex?: boolean
  readonly discoverySrv?: string
}

const LOGIN_REFUSED = 'etcdserver: authentication failed'
const SEARCH_PAUSE_MS = 250

export class KvSession {
  readonly terminal: Terminal
  /** Its timers do not keep the process alive, but calls that are not finished do. */
  readonly clock: Clock = new NodeClock()
  readonly format: EtcdctlFormat
  /** Whether every line of the output must be JSON. With `--write-out json`, etcdctl prints text too. */
  readonly isJson: boolean
  /** Whether keys, values and ids are printed in hexadecimal. */
  readonly isHex: boolean
  readonly commandTimeoutMs: number
  readonly #dialTimeoutMs: number
  readonly #waitsForStart: boolean
  readonly #options: KvSessionOptions
  #access: Promise<ServiceAccess> | undefined
  readonly #clients: EtcdClient[] = []
  /** The connection of `call`. */
  #shared: Promise<EtcdClient> | undefined
  #isClosed = false

  constructor(terminal: Terminal, options: KvSessionOptions) {
    const { env } = terminal
    this.terminal = terminal
    if (options.discoverySrv ?? env.ETCDCTL_DISCOVERY_SRV)
      throw badArguments(
        '--discovery-srv: DNS discovery is not supported, so list the brokers in --endpoints',
      )
    this.isJson = options.json === true
    this.format = this.isJson ? 'json' : formatOf(options.writeOut ?? env.ETCDCTL_WRITE_OUT ?? 'simple')
    this.isHex = options.hex ?? env.ETCDCTL_HEX === 'true'
    const timeout = options.timeout && `${timeoutOptionsOf(options).timeoutMs}ms`
    const dialTimeout = options.dialTimeout ?? timeout ?? env.ETCDCTL_DIAL_TIMEOUT
    this.#dialTimeoutMs = durationOf('dial-timeout', dialTimeout ?? '2s')
    this.#waitsForStart = dialTimeout !== undefined
    // The time for a connection also applies to the brokers that are asked for the store.
    const seconds = `${Math.max(1, Math.ceil(this.#dialTimeoutMs / 1000))}`
    this.#options = this.#waitsForStart ? { timeout: seconds, ...options } : options
    this.commandTimeoutMs = durationOf(
      'command-timeout',
      options.commandTimeout ?? timeout ?? env.ETCDCTL_COMMAND_TIMEOUT ?? '5s',
    )
  }

  /** Runs a command, prints its error, and closes its connections. */
  static async run(
    terminal: Terminal,
    options: KvSessionOptions,
    command: (session: KvSession) => Promise<void>,
  ): Promise<void> {
    let session: KvSession | undefined
    try {
      session = new KvSession(terminal, options)
      await command(session)
    } catch (error) {
      terminal.writeError(`Error: ${withOwnCommand(reasonOf(error), terminal.command)}`)
      terminal.exit(error instanceof KvFailure ? error.exitCode : ExitCode.FAILED)
    } finally {
      session?.close()
    }
  }

  /** Calls a procedure. The first call connects. */
  readonly call: EtcdClient['call'] = async (procedure, request, options) => {
    this.#shared ??= this.connect()
    return (await this.#shared).call(procedure, request, options)
  }

  /** Tells whether the cluster says where the store is, because the user has named no endpoints. */
  async isDiscovered(): Promise<boolean> {
    return (await this.#open()).named === undefined
  }

  /** Returns the endpoints that the user has named, or else one that the cluster has. */
  async endpoints(): Promise<readonly string[]> {
    const access = await this.#open()
    if (access.named !== undefined) return access.named.split(',').map(endpoint => endpoint.trim())
    try {
      return (await access.locate()).urls.map(({ origin }) => origin)
    } catch (error) {
      if (this.#clients.length === 0) throw error
      // A watch outlives a restart of the cluster, as it does with named endpoints.
      await pause(new NodeClock({ keepsAlive: true }), SEARCH_PAUSE_MS)
      throw new RpcUnreachableError([access.settings.text('bootstrap.servers')!])
    }
  }

  /** Connects to the endpoint that answers first. */
  async connect(chosen?: readonly string[]): Promise<EtcdClient> {
    const access = await this.#open()
    const endpoints = chosen ?? (await this.endpoints())
    const { usesTls } = access.settings
    const urls = urlsIn({ text: endpoints.join(), origin: KV_STORE.flag }, KV_STORE, usesTls)
    if (chosen) for (const url of urls) await access.verify(url)
    const refusal = access.loginRefusalFor(urls)
    if (refusal) this.terminal.note(refusal)
    const login = await access.loginFor(urls).catch(error => {
      throw error instanceof UsageError ? badArguments(error.message) : error
    })
    const options = {
      dialTimeoutMs: this.#dialTimeoutMs,
      callTimeoutMs: this.commandTimeoutMs,
      login:
        login &&
        ('token' in login ? { token: await login.token() } : { name: login.user, password: login.password }),
      // Given certificates, the client would use TLS for each endpoint without a scheme.
      tls: usesTls || urls.every(({ protocol }) => protocol === 'https:') ? await access.tls() : undefined,
    }
    const client = await this.#dial(endpoints, options).catch((error: unknown) => {
      const isRefused = error instanceof RpcError && error.message.startsWith(LOGIN_REFUSED)
      throw isRefused ? new KvFailure(error.message, ExitCode.BAD_CONNECTION) : error
    })
    this.#clients.push(client)
    if (this.#isClosed) client.close()
    return client
  }

  /** Connects. If the user has chosen how long to wait, the server may also begin to listen in that time. */
  async #dial(endpoints: readonly string[], options: EtcdClientOptions): Promise<EtcdClient> {
    const pauses = new Backoff(
      new NodeClock({ keepsAlive: true }),
      this.#waitsForStart ? this.#dialTimeoutMs : 0,
    )
    for (;;) {
      try {
        return await EtcdClient.connect(endpoints, options)
      } catch (error) {
        const isRefused = error instanceof RpcUnreachableError && error.problem === 'refused'
        if (!isRefused || this.#isClosed || !(await pauses.next())) throw error
      }
    }
  }

  #open(): Promise<ServiceAccess> {
    const { terminal } = this
    this.#access ??= clusterFlagsOf(this.#options, terminal.env).then(flags =>
      ServiceAccess.open(KV_STORE, flags, terminal),
    )
    return this.#access
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  close(): void {
    this.#isClosed = true
    for (const client of this.#clients) client.close()
  }

  async print(view: EtcdctlView): Promise<void> {
    await printRawLines(this.terminal, viewLines(view, this.format))
  }

  /** Prints what etcdctl prints as text in every format. With `--json`, prints only `json`, if any. */
  async printLines(lines: readonly EtcdctlLine[], json?: object): Promise<void> {
    await printRawLines(this.terminal, this.isJson ? (json ? [jsonText(json)] : []) : lines)
  }
}

function formatOf(text: string): EtcdctlFormat {
  const format = formats.find(one => one === text)
  if (!format) throw new KvFailure('unsupported output format', ExitCode.BAD_VALUE)
  return format
}

function durationOf(name: string, text: string): number {
  const ms = parseDurationMs(text)
  if (ms === undefined)
    throw badArguments(
      `invalid argument ${goQuote(text)} for "--${name}" flag: must be a duration such as 5s`,
    )
  return ms
}
