/**
 * Defines a route of the console's API. One declaration has its right, its input and its handler. The checks
 * of a request, the OpenAPI document and the types of the page all follow from it.
 *
 *     GET  /api/v1/topic?name=orders          the input is the query
 *     POST /api/v1/topics  {"name":"orders"}  for other methods, it is a JSON object
 *
 * No path has a parameter. A group may be called `..`, and browsers remove such a segment from a path.
 */
import type * as v from 'valibot'
import type { HttpRequest } from '../../base/http/http.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { Caller, RequiredRight, ServiceHost } from '../service.ts'
import type { settings } from './settings.ts'

export type Host = ServiceHost<typeof settings>

/**
 * The right that a caller needs:
 *
 * - `public`: none, and no login. Such a route shows no data.
 * - `delegated`: a login. The route only sends requests as the caller, so their server checks the rights.
 * - `filtered`: a login. The route shows only the rows for which `host.allows` is true.
 * - a function: a login, and all the rights that it returns.
 */
type Right<Input> = 'public' | 'delegated' | 'filtered' | { of(input: Input): readonly RequiredRight[] }['of']

/** One request, after its checks. */
export interface Call {
  readonly host: Host
  readonly principal: Caller
  readonly request: Pick<HttpRequest, 'header' | 'clientHost'>
  /** Aborted when the caller has gone, or the broker stops. */
  readonly signal: AbortSignal
  /** Returns the Kafka client of this call, with the caller's rights. It is closed when the call ends. */
  client(): Promise<KafkaClient>
  readonly routes: ReadonlyMap<string, Pick<Route, 'summary' | 'input' | 'exists'>>
  /** Runs a GET route with all its checks, and yields its output or the events of its stream. */
  follow(route: string, input: unknown, signal?: AbortSignal): AsyncIterable<unknown>
  /** Returns this broker's only instance of a class. Its `close`, if it has one, is called at the stop. */
  singleton<Instance extends object>(of: new (host: Host) => Instance): Instance
}

/** A file that the caller saves. Browsers never display it. */
export class Download {
  readonly filename: string
  readonly parts: AsyncIterable<string | Uint8Array> | Iterable<string | Uint8Array>

  constructor(filename: string, parts: Download['parts']) {
    this.filename = filename
    this.parts = parts
  }
}

export interface Route<Schema extends v.GenericSchema = v.GenericSchema, Output = unknown> {
  /** One sentence for the OpenAPI document. */
  readonly summary: string
  /** A `v.strictObject`. For GET, its fields are strings, numbers, booleans, or arrays of these. */
  readonly input: Schema
  readonly right: Right<v.InferOutput<Schema>>
  /** Whether it changes nothing, although its method is not GET. It then works in read-only mode too. */
  readonly isSafe?: boolean
  /** The limit of the request's body. Default: 64 KiB. */
  readonly bodyBytesMax?: number
  /** Returns whether this broker has the route. Default: true. */
  exists?(host: Host): boolean
  /** Returns JSON or a `Download`. A generator yields JSON, which the caller gets line by line. */
  serve(input: v.InferOutput<Schema>, call: Call): Output
}

/**
 * Returns its argument, with the types that the page needs.
 *
 * @example
 * const routes = {
 *   'GET /segments': route({
 *     summary: 'Lists the segments of a topic.',
 *     input: v.strictObject({ topic: v.string() }),
 *     right: ({ topic }) => [onTopic(topic)],
 *     serve: async ({ topic }, { host }) => ({ segments: await segmentsOf(host, topic) }),
 *   }),
 * }
 */
export function route<Schema extends v.GenericSchema, Output>(definition: Route<Schema, Output>) {
  return definition
}
