/**
 * The connection of a subcommand of `loggerhead kv`, its settings, and the output.
 *
 * Each setting comes from its option, or else from the variable that etcdctl reads, such as
 * `ETCDCTL_ENDPOINTS`.
 */
import type { Clock } from '../../base/clock.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { RpcError, RpcUnreachableError } from '../../base/node/rpc-client.ts'
import { Backoff } from '../../client/retry.ts'
import { parseDurationMs } from '../../kv/go-duration.ts'
import { withOwnCommand } from '../own-command.ts'
import type { Terminal } from '../terminal.ts'
import { EtcdClient, type EtcdClientOptions } from './etcd-client.ts'
import { goQuote } from './go-text.ts'
import { badArguments, ExitCode, KvFailure, reasonOf } from './kv-failure.ts'
import { loginOf, type SecurityOptions, tlsOf, withVariables } from './kv-security.ts'
import {
  type EtcdctlFormat,
  type EtcdctlLine,
  type EtcdctlView,
  formats,
  printRawLines,
  viewLines,
} from './output.ts'

export interface KvSessionOptions extends SecurityOptions {
  readonly endpoints?: string
  readonly dialTimeout?: string
  readonly commandTimeout?: string
  readonly writeOut?: string
  readonly hex?: boolean
  readonly discoverySrv?: string
}

type Credentials = Pick<EtcdClientOptions, 'login' | 'tls'>

const LOGIN_REFUSED = 'etcdserver: authentication failed'

export class KvSession {
  readonly terminal: Terminal
  /** Its timers do not keep the process alive, but calls that are not finished do. */
  readonly clock: Clock = new NodeClock()
  readonly endpoints: readonly string[]
  readonly format: EtcdctlFormat
  /** Whether keys, values and ids are printed in hexadecimal. */
  readonly isHex: boolean
  readonly commandTimeoutMs: number
  readonly #dialTimeoutMs: number
  readonly #waitsForStart: boolean
  readonly #security: SecurityOptions
  /** The login and the certificates. They are read once, because the user may have to type passwords. */
  #credentials: Promise<Credentials> | undefined
  readonly #clients: EtcdClient[] = []
  /** The connection of `call`. */
  #shared: Promise<EtcdClient> | undefined
  #isClosed = false

  constructor(terminal: Terminal, options: KvSessionOptions) {
    const { env } = terminal
    this.terminal = terminal
    if (options.discoverySrv ?? env.ETCDCTL_DISCOVERY_SRV)
      throw badArguments('--discovery-srv: brokers are not looked up in DNS, so name them in --endpoints')
    const endpoints = options.endpoints ?? env.ETCDCTL_ENDPOINTS ?? '127.0.0.1:2379'
    this.endpoints = endpoints.split(',').map(endpoint => endpoint.trim())
    this.#security = withVariables(options, env)
    this.format = formatOf(options.writeOut ?? env.ETCDCTL_WRITE_OUT ?? 'simple')
    this.isHex = options.hex ?? env.ETCDCTL_HEX === 'true'
    const dialTimeout = options.dialTimeout ?? env.ETCDCTL_DIAL_TIMEOUT
    this.#dialTimeoutMs = durationOf('dial-timeout', dialTimeout ?? '2s')
    this.#waitsForStart = dialTimeout !== undefined
    this.commandTimeoutMs = durationOf(
      'command-timeout',
      options.commandTimeout ?? env.ETCDCTL_COMMAND_TIMEOUT ?? '5s',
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

  /** Connects to the endpoint that answers first. */
  async connect(endpoints = this.endpoints): Promise<EtcdClient> {
    this.#credentials ??= this.#readCredentials()
    const options = {
      dialTimeoutMs: this.#dialTimeoutMs,
      callTimeoutMs: this.commandTimeoutMs,
      ...(await this.#credentials),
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

  async #readCredentials(): Promise<Credentials> {
    const login = await loginOf(this.#security, this.terminal)
    return { login, tls: await tlsOf(this.#security, this.terminal) }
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

  async printLines(...lines: readonly EtcdctlLine[]): Promise<void> {
    await printRawLines(this.terminal, lines)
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
