/**
 * Calls `/api/v1`, with the types of the broker's own table of routes. All addresses are relative, so the
 * page works under any path of a proxy.
 */
import type { InferInput } from 'valibot'
import type { ApiFailure } from '../../src/services/api/failure.ts'
import type { CONSOLE_ROUTES } from '../../src/services/console/routes.ts'
import { Store } from './store.ts'

type Routes = typeof CONSOLE_ROUTES
export type RouteName = keyof Routes
export type GetRoute = Extract<RouteName, `GET ${string}`>
export type Input<Name extends RouteName> = InferInput<Routes[Name]['input']>
type Served<Name extends RouteName> = Awaited<ReturnType<Routes[Name]['serve']>>
/** The JSON that a route returns, or one event of its stream. */
export type Output<Name extends RouteName> =
  Served<Name> extends AsyncIterable<infer Event> ? Event : Served<Name>

/** A failure of a request. Its status is 0 if the broker has not answered. */
export class ApiError extends Error {
  readonly status: number
  readonly error: string

  constructor({ status, error, message }: ApiFailure & { status: number }) {
    super(message)
    this.status = status
    this.error = error
  }
}

export const DISCONNECTED = new ApiError({
  status: 0,
  error: 'DISCONNECTED',
  message: 'the broker is not responding',
})

/** The proof of the login. `sessionStorage` belongs to this tab and this port, unlike a cookie. */
export const token = keptInTab('token')

/** The proof of a login to the key-value store, which has its own users. It ends with the other login. */
export const storeToken = keptInTab('store-token')
token.subscribe(() => {
  storeToken.value = null
})

function keptInTab(name: string): Store<string | null> {
  const store = new Store(sessionStorage.getItem(name))
  store.subscribe(() =>
    store.value === null ? sessionStorage.removeItem(name) : sessionStorage.setItem(name, store.value),
  )
  return store
}

/** Why the broker demands a login. Undefined while it does not. */
export const loginDemand = new Store<'first' | 'expired' | undefined>(undefined)

/** Counts the changes that this tab has made. Queries and watches start again after each. */
export const changes = new Store(0)

/**
 * Returns the output of a route. Rejects with an `ApiError`.
 *
 * @example
 * const { user } = await request('GET /session', {})
 */
export async function request<Name extends RouteName>(
  name: Name,
  input: Input<Name>,
  signal?: AbortSignal,
): Promise<Output<Name>> {
  return (await send(name, input, signal)).json().catch(disconnected)
}

/** Like `request`, for a route that changes something. Afterwards the page shows the new state. */
export function change<Name extends RouteName>(name: Name, input: Input<Name>): Promise<Output<Name>> {
  return request(name, input).finally(() => changes.value++)
}

/** Yields the events of a stream. Throws an `ApiError` if the stream fails, also in its middle. */
export async function* stream<Name extends RouteName>(
  name: Name,
  input: Input<Name>,
  signal: AbortSignal,
): AsyncGenerator<Output<Name>> {
  const reader = (await send(name, input, signal)).body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (;;) {
    const { done, value } = await reader.read().catch(disconnected)
    if (done) return
    const lines = value.split('\n')
    lines[0] = rest + lines[0]
    rest = lines.pop()!
    for (const line of lines) {
      const event = JSON.parse(line)
      if (event.failure && Object.keys(event).length === 1) throw errorOf(event.failure)
      yield event
    }
  }
}

/** Saves the `Download` of a route as a file. */
export async function download<Name extends RouteName>(name: Name, input: Input<Name>): Promise<void> {
  const response = await send(name, input)
  const link = document.createElement('a')
  link.download = /filename="(.*)"/.exec(response.headers.get('content-disposition') ?? '')?.[1] ?? 'download'
  link.href = URL.createObjectURL(await response.blob().catch(disconnected))
  link.click()
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000)
}

async function send(name: string, input: object, signal?: AbortSignal): Promise<Response> {
  const [method, path] = name.split(' ') as [string, string]
  const headers: Record<string, string> = { 'content-type': 'application/json' }
  if (token.value !== null) headers.authorization = `Bearer ${token.value}`
  if (storeToken.value !== null) headers.token = storeToken.value
  const isGet = method === 'GET'
  const response = await fetch(`api/v1${path}${isGet ? queryOf(input) : ''}`, {
    method,
    headers,
    signal,
    body: isGet ? undefined : JSON.stringify(input),
  }).catch(disconnected)
  if (response.ok) return response
  // A proxy, or a broker that starts, answers in a form of its own.
  const { error = 'UNAVAILABLE', message = `the server responded with status ${response.status}` } =
    await response.json().catch(() => ({}))
  throw errorOf({ status: response.status, error, message })
}

export function errorOf(failure: ApiFailure & { status: number }): ApiError {
  if (failure.error === 'LOGIN_REQUIRED') {
    loginDemand.value ??= token.value === null ? 'first' : 'expired'
    token.value = null
  }
  return new ApiError(failure)
}

/** Returns `?name=value&…` for the fields that have a value. An array repeats its name. */
export function queryOf(fields: object): string {
  const query = new URLSearchParams()
  for (const [name, value] of Object.entries(fields))
    for (const item of [value].flat()) if (item !== undefined) query.append(name, String(item))
  return query.size === 0 ? '' : `?${query}`
}

function disconnected(): never {
  throw DISCONNECTED
}
