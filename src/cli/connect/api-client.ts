/** A client for the JSON APIs of the event bus and of the HTTP port, and the options of their commands. */
import type { Command } from 'commander'
import { InputError } from '../failure.ts'
import { type ClusterFlags, type ConnectTerminal, withSecurityOptions } from './cluster-flags.ts'
import { RestClient, type RestOptions, restOptionsFor } from './rest-client.ts'
import { type RestServer, withUrlOption } from './rest-servers.ts'

/** The server has refused a request. */
export class ApiResponseError extends InputError {
  readonly status: number

  constructor(status: number, message: string) {
    super(status === 401 ? `${message}: use --user or LOGGERHEAD_TOKEN, and check their values` : message)
    this.status = status
  }
}

export function withApiOptions(command: Command, server: RestServer): Command {
  withUrlOption(command, server)
    .option('--profile <profile>', `use the ${server.shortTitle} and the login of this profile`)
    .option('--timeout <seconds>', 'how long to wait for responses (default: 10)')
    .option('--json', 'print JSON')
  return withSecurityOptions(command)
}

/** Returns a client. It connects with its first request. */
export async function connectApi(server: RestServer, options: ClusterFlags, terminal: ConnectTerminal) {
  return new ApiClient(server, await restOptionsFor(server, options, terminal))
}

export class ApiClient {
  readonly #server: RestServer
  readonly #rest: RestClient

  constructor(server: RestServer, options: RestOptions) {
    this.#server = server
    this.#rest = new RestClient(server, 'application/json', options)
  }

  /**
   * Returns the body of the response. `path` is what follows the server's `prefix`. Rejects with an
   * `ApiResponseError`, or with an `InputError` if no such server responds.
   */
  async send<Result = void>(method: string, path: string, request?: object): Promise<Result> {
    const { prefix = '', title, flag } = this.#server
    const { origin, status, result } = await this.#rest.exchange(method, prefix + path, request)
    if (status === 204 || (status < 300 && result !== undefined)) return result as Result
    const { message } = (result ?? {}) as { message?: unknown }
    if (typeof message === 'string') throw new ApiResponseError(status, message)
    if (status === 401 || status === 403) throw new ApiResponseError(status, `${origin} refuses the request`)
    if (status === 503) throw new ApiResponseError(status, `${origin} is not ready: try again`)
    throw new InputError(
      `${origin} has responded with status ${status}, and not as an ${title}: check ${flag}`,
    )
  }
}
