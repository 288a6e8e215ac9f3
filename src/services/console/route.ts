/**
 * Adapts `api/route` to the console. A handler returns JSON or a `Download`. A generator yields JSON, which
 * the caller gets line by line.
 *
 *     GET  /api/v1/topic?name=orders          the input is the query
 *     POST /api/v1/topics  {"name":"orders"}  for other methods, it is a JSON object
 *
 * No path has a parameter. A group may be called `..`, and browsers remove such a segment from a path.
 */
import type { HttpRequest } from '../../base/http/http.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import type { RoutePipeline } from '../api/pipeline.ts'
import { type ApiRoute, routeBuilder } from '../api/route.ts'
import type { Caller, ServiceHost } from '../service.ts'

/** One request, after its checks. */
export interface ConsoleCall {
  readonly host: ServiceHost
  readonly principal: Caller
  readonly request: Pick<HttpRequest, 'header' | 'clientHost'>
  /** Aborted when the caller has gone, or the broker stops. */
  readonly signal: AbortSignal
  /** Returns the Kafka client of this call, with the caller's rights. It is closed when the call ends. */
  client(): Promise<KafkaClient>
  readonly pipeline: Pick<RoutePipeline<ApiRoute>, 'existingRoutes' | 'describe'>
  /** Runs a GET route with all its checks, and yields its output or the events of its stream. */
  follow(route: string, input: unknown, signal?: AbortSignal): AsyncIterable<unknown>
  /** Returns this broker's only instance of a class. Its `close`, if it has one, is called at the stop. */
  singleton<Instance extends object>(of: new (host: ServiceHost) => Instance): Instance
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

export type ConsoleRoute = ApiRoute<ConsoleCall>

export const route = routeBuilder<ConsoleCall>()
