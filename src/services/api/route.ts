/**
 * Defines a route of our own JSON APIs. One declaration has its permission, its input and its handler. The
 * checks in `pipeline`, the OpenAPI document and the types of the console's page all follow from it.
 */
import * as v from 'valibot'
import type { HttpRequest, HttpResponse } from '../../base/http/http.ts'
import type { Principal } from '../../security/authorizer.ts'
import type { HostAuth, RequiredRight, ServiceHost } from '../service.ts'
import type { ApiFailure } from './failure.ts'

/**
 * The permission that a caller needs:
 *
 * - `public`: none, and no login. Such a route shows no data.
 * - `delegated`: a login. The route only sends requests as the caller, so their server checks the rights.
 * - `filtered`: a login. The route shows only the rows for which `host.auth.allows` is true.
 * - a function: a login, and all the rights that it returns.
 */
export type RouteRight<Input, Body = unknown> =
  'public' | 'delegated' | 'filtered' | { of(input: Input, body: Body): readonly RequiredRight[] }['of']

/** A request that has passed its checks. Each API may add what its handlers need. */
export interface ApiCall {
  readonly host: ServiceHost
  readonly principal: Principal
  /** Its signal is aborted when the caller has gone, which includes the stop of the broker. */
  readonly request: HttpRequest
}

export interface RouteResponse {
  readonly description: string
  readonly schema?: v.GenericSchema
  /** The media type. Default: JSON. */
  readonly type?: string
}

export interface RouteDeclaration<Call, Output, Schema extends v.GenericSchema, Body> {
  /** One sentence for the OpenAPI document. */
  readonly summary: string
  /** An object with the parameters of the path and the query; but see `hasInputInBody`. Default: none. */
  readonly input?: Schema
  /** The schema of a JSON body. Without it, the handler may read the body itself. */
  readonly body?: v.GenericSchema<unknown, Body>
  /** The limit of a JSON body. Default: 64 KiB. */
  readonly bodyBytesMax?: number
  readonly right: RouteRight<v.InferOutput<Schema>, Body>
  /** Whether it changes nothing, although its method is not GET. It then works in read-only mode too. */
  readonly isSafe?: boolean
  /** Whether the audit log gets its input and its body. Default: if its method is DELETE. */
  readonly isAudited?: boolean
  /** The bodies that the handler reads itself, by media type. Only the OpenAPI document uses them. */
  readonly rawBodies?: Readonly<Record<string, v.GenericSchema | undefined>>
  /** The optional headers that the handler reads and checks itself, for the same document. */
  readonly headers?: Readonly<Record<string, v.GenericSchema>>
  /** The responses by status, without the failures, for the same document. */
  readonly responses?: Readonly<Record<number, RouteResponse>>
  /** Returns whether this broker has the route. Default: true. */
  exists?(host: ServiceHost): boolean
  /** Replaces the API's authentication, for a route that also accepts a ticket. */
  authenticate?(request: HttpRequest, auth: HostAuth): Promise<Principal>
  /** Returns the response for a client that would misread the usual one to a failure. */
  respondToFailure?(
    failure: ApiFailure & { status: number },
    request: HttpRequest,
    host: ServiceHost,
  ): HttpResponse | undefined
  /** May throw an `apiError` or a `KafkaError`. */
  serve(input: v.InferOutput<Schema>, call: Call, body: Body): Output
}

export interface ApiRoute<Call = never, Output = unknown, Schema extends v.GenericSchema = v.GenericSchema>
  extends RouteDeclaration<Call, Output, Schema, unknown> {
  readonly input: Schema
}

const NO_INPUT = v.strictObject({})

/**
 * Returns the function with which an API declares its routes. It infers their types.
 *
 * @example
 * const route = routeBuilder<ApiCall>()
 * const routes = {
 *   'GET /topics/:topic/segments': route({
 *     summary: 'Lists the segments of a topic.',
 *     input: v.strictObject({ topic: v.string() }),
 *     right: ({ topic }) => [onTopic(topic)],
 *     serve: async ({ topic }, { host }) => ({ segments: await segmentsOf(host, topic) }),
 *   }),
 * }
 */
export function routeBuilder<Call, AnyOutput = unknown>() {
  return <Output extends AnyOutput, Schema extends v.GenericSchema = typeof NO_INPUT, Body = undefined>(
    route: RouteDeclaration<Call, Output, Schema, Body>,
  ) => ({ input: NO_INPUT, ...route }) as ApiRoute<Call, Output, Schema>
}
