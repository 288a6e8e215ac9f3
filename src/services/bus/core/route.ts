/**
 * Defines a route of `/events/v1`. One declaration has its input, its responses and its handler. The checks
 * of a request and the OpenAPI document follow from it.
 */
import type * as v from 'valibot'
import type { HttpRequest, HttpResponse } from '../../../base/http/http.ts'
import type { Principal } from '../../../security/authorizer.ts'
import type { Failure } from '../../api/failure.ts'
import type { Bus, Host } from './context.ts'

/** One request, after its checks. */
export interface Call {
  readonly bus: Bus
  readonly host: Host
  readonly principal: Principal
  /** Its signal is aborted when the caller has gone, which includes the stop of the broker. */
  readonly request: HttpRequest
}

export interface Route<Input = unknown, Body = unknown> {
  /** One sentence for the OpenAPI document. */
  readonly summary: string
  /** A `v.strictObject` with the parameters of the path and of the query. */
  readonly input: v.GenericSchema<unknown, Input>
  /** The schema of a JSON body. Without it, the handler may read `call.request.body` itself. */
  readonly body?: v.GenericSchema<unknown, Body>
  /** The bodies that the handler reads itself, by media type. Only the OpenAPI document uses them. */
  readonly rawBodies?: Readonly<Record<string, v.GenericSchema | undefined>>
  /** The optional headers that the handler reads and checks itself, for the same document. */
  readonly headers?: Readonly<Record<string, v.GenericSchema>>
  /** The responses by status, without the failures. The default `type` is JSON. */
  readonly responses: Readonly<
    Record<number, { description: string; schema?: v.GenericSchema; type?: string }>
  >
  /** Takes the place of `host.authenticate`, for a route that is public or accepts a ticket. */
  authenticate?(request: HttpRequest, bus: Bus): Promise<Principal>
  /** Returns the response for a client that would misread the usual one to a failure. */
  respondToFailure?(
    failure: Failure & { status: number },
    request: HttpRequest,
    bus: Bus,
  ): HttpResponse | undefined
  /** May throw a `refusal` or a `KafkaError`. It must check the rights that its Kafka client does not. */
  serve(input: Input, call: Call, body: Body): Promise<HttpResponse>
}

/**
 * Returns its argument, with the types of its input.
 *
 * @example
 * const routes = {
 *   'GET /subscriptions/:name': route({
 *     summary: 'Describes a subscription.',
 *     input: v.strictObject({ name: v.string() }),
 *     responses: { 200: { description: 'The subscription.', schema: Subscription } },
 *     serve: async ({ name }, call) => json(200, await describe(name, call)),
 *   }),
 * }
 */
export function route<Input, Body = undefined>(definition: Route<Input, Body>): Route<Input, Body> {
  return definition
}
