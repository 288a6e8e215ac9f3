/** A client for the JSON APIs of the event bus and of the HTTP port. */
import type * as v from 'valibot'
import { InputError } from '../failure.ts'
import type { ConnectRun } from './cluster-flags.ts'
import { RestClient, restOptionsFor } from './rest-client.ts'
import type { CliService } from './services.ts'

/** The server has refused a request. */
export class ApiResponseError extends InputError {
  readonly status: number

  constructor(status: number, message: string) {
    super(status === 401 ? `${message}: use --user or LOGGERHEAD_TOKEN, and check their values` : message)
    this.status = status
  }
}

/** Finds the service, and calls `use` with a client for it. */
export async function withApi<T>(
  server: CliService,
  { terminal, options }: ConnectRun,
  use: (api: ApiClient) => Promise<T>,
): Promise<T> {
  const rest = new RestClient(server, 'application/json', await restOptionsFor(server, options, terminal))
  return use(new ApiClient(server, rest))
}

export class ApiClient {
  readonly #server: CliService
  readonly #rest: RestClient

  constructor(server: CliService, rest: RestClient) {
    this.#server = server
    this.#rest = rest
  }

  /**
   * Returns the body of the response, which has the given shape. `path` follows the server's `prefix`.
   * Rejects with an `ApiResponseError`, or with an `InputError` if no such server responds.
   */
  async read<Result>(
    shape: v.GenericSchema<Result, unknown>,
    method: string,
    path: string,
    request?: object,
  ): Promise<Result> {
    const { prefix = '', title, flag } = this.#server
    const response = await this.#rest.exchange(method, prefix + path, request)
    const { origin, status, result } = response
    if (status === 204 || (status < 300 && result !== undefined))
      return this.#rest.requireShape(shape, response)
    const { message } = (result ?? {}) as { message?: unknown }
    if (typeof message === 'string') throw new ApiResponseError(status, message)
    if (status === 401 || status === 403) throw new ApiResponseError(status, `${origin} rejected the request`)
    if (status === 503) throw new ApiResponseError(status, `${origin} is not ready: try again`)
    throw new InputError(
      `${origin} responded with status ${status}, and does not appear to be the ${title}: check ${flag}`,
    )
  }
}
