/**
 * Serves `/api/v1` through `api/pipeline`, and adds what only the console has: streams, which check their
 * login and their right again, downloads, and a log of changes with their users.
 *
 * `live` runs the routes that a tab watches through the same checks. No other code calls a route.
 */
import { nextTurn } from '../../base/clock.ts'
import { onAbort } from '../../base/connection-fault.ts'
import type { HttpRequest, HttpResponse, WritePart } from '../../base/http/http.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Principal } from '../../security/authorizer.ts'
import { apiError, apiFailureOf } from '../api/failure.ts'
import { checkInput } from '../api/input.ts'
import { RoutePipeline } from '../api/pipeline.ts'
import { requireRouteRight } from '../api/rights.ts'
import { jsonResponse } from '../router.ts'
import type { Caller, ServiceHost } from '../service.ts'
import { type ConsoleCall, type ConsoleRoute, Download } from './route.ts'
import { authenticateConsole } from './sessions.ts'

const PREFIX = '/api/v1'
/** The fields of an input that name what is changed. The others may have passwords or records. */
const LOGGED_FIELDS = ['name', 'topic', 'group', 'subject', 'key', 'user', 'broker', 'action']
/** With `Basic`, a browser would ask for the password, and send it with the requests of any page. */
const CHALLENGE = { 'www-authenticate': 'Bearer realm="loggerhead"' }
/** The interval at which a stream checks its login again. */
const RECHECK_MS = 1_000
/** Lines are joined until they have this many characters. */
const JOINED_LENGTH = 64 << 10

type Origin = Pick<ConsoleCall, 'principal' | 'request' | 'signal'>

export class ConsoleApi {
  readonly pipeline: RoutePipeline<ConsoleRoute>
  readonly #host: ServiceHost
  readonly #singletons = new Map<unknown, { close?(): unknown }>()
  readonly #stop = new AbortController()
  readonly #starts = new Semaphore(1)

  constructor(host: ServiceHost, routes: Readonly<Record<string, ConsoleRoute>>) {
    this.#host = host
    this.pipeline = new RoutePipeline<ConsoleRoute>(host, {
      routes,
      prefix: PREFIX,
      port: 'http',
      hasInputInBody: true,
      authenticate: authenticateConsole,
      respond: async ({ name, route, input, isChange, call: { principal, request } }) => {
        await this.#ownTurn()
        const signal = AbortSignal.any([request.signal, this.#stop.signal])
        const responding = this.#respond(route, input, { principal: principal as Caller, request, signal })
        if (isChange) this.#logChange(name, input, principal, responding)
        return responding
      },
    })
  }

  async serve(request: HttpRequest): Promise<HttpResponse> {
    const response = await this.pipeline.serve(request)
    return response.status === 401
      ? { ...response, headers: { ...response.headers, ...CHALLENGE } }
      : response
  }

  async close(): Promise<void> {
    this.#stop.abort()
    await Promise.all([...this.#singletons.values()].map(singleton => singleton.close?.()))
  }

  /** Lets each call begin in a turn of its own. Otherwise hundreds of samples would be taken in one. */
  #ownTurn(): Promise<void> {
    return this.#starts.run(() => nextTurn(this.#host.clock))
  }

  #authorize({ right }: ConsoleRoute, input: unknown, principal: Principal): void {
    requireRouteRight(right, { host: this.#host, principal }, input)
  }

  async #respond(route: ConsoleRoute, input: unknown, caller: Origin): Promise<HttpResponse> {
    const { call, end } = this.#begin(caller)
    let isStreamed = false
    try {
      const output = await route.serve(input, call, undefined)
      if (!(output instanceof Download) && !isStream(output)) return jsonResponse(200, output ?? {})
      // A stream that fails at once gets the status of its error.
      const guard = <Item>(items: AsyncIterable<Item> | Iterable<Item>) =>
        this.#guard(items, route, input, caller)
      const parts =
        output instanceof Download ? guard(output.parts) : joined(lines(guard(output), call), this.#host)
      const first = await parts.next()
      isStreamed = true
      const body = (write: WritePart) => send(first, parts, write, call).finally(end)
      return { status: 200, headers: headersOf(output), body }
    } finally {
      if (!isStreamed) await end()
    }
  }

  /** Yields the output of a GET route, or each event of its stream. */
  async *#follow(name: string, given: unknown, caller: Origin): AsyncGenerator<unknown> {
    const [method, path] = name.split(' ')
    if (method !== 'GET') throw apiError(400, 'INVALID_REQUEST', `${name} is not a GET route`)
    const { handler: route } = this.pipeline.find(method, PREFIX + path)
    const input = checkInput(given, route.input)
    await this.#ownTurn()
    caller.signal.throwIfAborted()
    this.#authorize(route, input, caller.principal)
    const { call, end } = this.#begin(caller)
    try {
      const output = await route.serve(input, call, undefined)
      if (output instanceof Download) throw apiError(400, 'INVALID_REQUEST', `${name} is a download`)
      yield* this.#guard(isStream(output) ? output : [output], route, input, caller)
    } finally {
      await end()
    }
  }

  /** Yields the items of a stream, which may outlive the login and the right with which it began. */
  async *#guard<Item>(
    items: AsyncIterable<Item> | Iterable<Item>,
    route: ConsoleRoute,
    input: unknown,
    caller: Origin,
  ) {
    const { clock } = this.#host
    let checkedAt = clock.mono()
    for await (const item of items) {
      if (route.right !== 'public' && clock.mono() - checkedAt >= RECHECK_MS) {
        await authenticateConsole(caller.request, this.#host.auth)
        checkedAt = clock.mono()
      }
      this.#authorize(route, input, caller.principal)
      yield item
    }
  }

  #begin(caller: Origin): { call: ConsoleCall; end(): Promise<void> } {
    const host = this.#host
    let client: Promise<KafkaClient> | undefined
    let hasEnded = false
    const end = async () => {
      hasEnded = true
      stopListening()
      await client?.then(
        one => one.close(),
        () => {},
      )
    }
    const stopListening = onAbort(caller.signal, end)
    const call: ConsoleCall = {
      ...caller,
      host,
      pipeline: this.pipeline,
      async client() {
        caller.signal.throwIfAborted()
        // A route that has failed may still have work under way, and nobody would close its client.
        if (hasEnded) throw apiError(503, 'UNAVAILABLE', 'the request has ended')
        client ??= host.topics.client(caller.principal)
        return client
      },
      singleton: <Instance extends object>(of: new (host: ServiceHost) => Instance) => {
        if (!this.#singletons.has(of)) this.#singletons.set(of, new of(host))
        return this.#singletons.get(of) as Instance
      },
      follow: (name, input, signal = caller.signal) => this.#follow(name, input, { ...caller, signal }),
    }
    return { call, end }
  }

  #logChange(route: string, input: unknown, { user, host }: Principal, outcome: Promise<unknown>): void {
    const named = Object.entries(input as object).filter(([field]) => LOGGED_FIELDS.includes(field))
    const target = Object.fromEntries(named.map(([field, value]) => [field, String(value).slice(0, 300)]))
    const log = (isDone: boolean) =>
      this.#host.logger.info(
        { event: 'console-change', route, user, client: host, target, isDone },
        isDone ? 'a user made a change in the console' : 'a change in the console failed',
      )
    outcome.then(
      () => log(true),
      () => log(false),
    )
  }
}

type Part = string | Uint8Array

function isStream(output: unknown): output is AsyncIterable<unknown> {
  return typeof output === 'object' && output !== null && Symbol.asyncIterator in output
}

/** Yields events as JSON lines. An error after the first event becomes the last line. */
async function* lines(events: AsyncIterable<unknown>, { host, signal }: ConsoleCall): AsyncGenerator<string> {
  let hasBegun = false
  try {
    for await (const event of events) {
      hasBegun = true
      yield `${JSON.stringify(event)}\n`
    }
  } catch (error) {
    if (!hasBegun) throw error
    // A client that still reads must not take the lines so far for the whole result.
    const cause = signal.aborted ? apiError(503, 'UNAVAILABLE', 'the broker is shutting down') : error
    yield `${JSON.stringify({ failure: apiFailureOf(cause, host) })}\n`
  }
}

/** Joins the lines that are ready in one turn. Otherwise each record of a tail would cost a system call. */
async function* joined(lines: AsyncGenerator<string>, { clock }: ServiceHost): AsyncGenerator<string> {
  try {
    let coming = lines.next()
    while (!(await coming).done) {
      const turn = nextTurn(clock)
      let text = ''
      while (text.length < JOINED_LENGTH) {
        const next = await Promise.race([coming, turn])
        if (!next || next.done) break
        text += next.value
        coming = lines.next()
      }
      yield text
    }
  } finally {
    await lines.return(undefined)
  }
}

async function send(
  first: IteratorResult<Part>,
  rest: AsyncGenerator<Part, void>,
  write: WritePart,
  { signal }: ConsoleCall,
): Promise<void> {
  try {
    for (let next = first; !next.done; next = await rest.next()) {
      await write(next.value)
      signal.throwIfAborted()
    }
  } finally {
    await rest.return()
  }
}

function headersOf(output: unknown): Record<string, string> {
  // The second header keeps nginx from holding lines back.
  if (!(output instanceof Download))
    return { 'content-type': 'application/x-ndjson', 'x-accel-buffering': 'no' }
  const filename = output.filename.replace(/[^\w.-]/g, '_')
  return {
    'content-type': 'application/octet-stream',
    'content-disposition': `attachment; filename="${filename}"`,
  }
}
