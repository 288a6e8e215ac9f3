/** A client for the API of the event bus, `/events/v1`, and the options of the commands that use it. */
import type { Command } from 'commander'
import { InputError } from '../failure.ts'
import { type ClusterOptions, type ConnectTerminal, withSecurityOptions } from './cluster-options.ts'
import { RestClient, type RestOptions, restOptionsFor } from './rest-client.ts'
import { EVENT_BUS, withUrlOption } from './rest-servers.ts'

/** The bus has refused a request. */
export class BusRefusal extends InputError {
  readonly status: number

  constructor(status: number, message: string) {
    super(status === 401 ? `${message}: use --user or LOGGERHEAD_TOKEN, and check their values` : message)
    this.status = status
  }
}

export function withBusOptions(command: Command): Command {
  withUrlOption(command, EVENT_BUS)
    .option('--profile <profile>', 'use the event bus and the login of this profile')
    .option('--timeout <seconds>', 'how long to wait for responses (default: 10)')
    .option('--json', 'print JSON')
  return withSecurityOptions(command)
}

/** Returns a client. It connects with its first request. */
export async function connectBus(options: ClusterOptions, terminal: ConnectTerminal): Promise<BusClient> {
  return new BusClient(await restOptionsFor(EVENT_BUS, options, terminal))
}

export class BusClient {
  readonly #rest: RestClient

  constructor(options: RestOptions) {
    this.#rest = new RestClient(EVENT_BUS, 'application/json', options)
  }

  /**
   * Returns the body of the response. `path` is what follows `/events/v1`. Rejects with a `BusRefusal`, or
   * with an `InputError` if no bus responds.
   */
  async send<Result = void>(method: string, path: string, request?: object): Promise<Result> {
    const { origin, status, result } = await this.#rest.exchange(method, `/events/v1${path}`, request)
    if (status === 204 || (status < 300 && result !== undefined)) return result as Result
    const { message } = (result ?? {}) as { message?: unknown }
    if (typeof message === 'string') throw new BusRefusal(status, message)
    if (status === 401 || status === 403) throw new BusRefusal(status, `${origin} refuses the request`)
    throw new InputError(
      `${origin} has responded with status ${status}, and not as an event bus: check ${EVENT_BUS.flag}`,
    )
  }
}
