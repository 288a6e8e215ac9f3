/**
 * Describes the procedures of etcd's API by the schemas of their messages. gRPC and JSON both serve them from
 * these descriptions.
 */
import type { RpcCaller, RpcHeaders, RpcMessage, RpcMethod, RpcStream } from '../../../base/rpc.ts'
import {
  type DecodedMessage,
  decodeMessage,
  type EncodableMessage,
  encodeMessage,
  type ProtobufFields,
} from '../../../protocol/protobuf/protobuf-message.ts'
import {
  encodeStreamed,
  type StreamableMessage,
  StreamedMessage,
} from '../../../protocol/protobuf/streamed-message.ts'

/** The messages of a call that can have several requests, or several responses. */
export interface MessageStream<
  Request extends ProtobufFields = ProtobufFields,
  Response extends ProtobufFields = ProtobufFields,
> extends Omit<RpcStream, 'requests' | 'send'> {
  readonly requests: AsyncIterable<DecodedMessage<Request>>
  /** Sends a response. Resolves when the client is ready for more. */
  send(response: StreamableMessage<Response>): Promise<void>
}

type Serve<Request extends ProtobufFields, Response extends ProtobufFields> = (
  request: DecodedMessage<Request>,
  headers: RpcHeaders,
  caller?: RpcCaller,
) => Promise<StreamableMessage<Response>>

interface Schemas {
  readonly request: ProtobufFields
  readonly response: ProtobufFields
}
type Wait<Request extends ProtobufFields, Response extends ProtobufFields> = (
  request: DecodedMessage<Request>,
  signal: AbortSignal,
  headers: RpcHeaders,
) => Promise<EncodableMessage<Response>>

/**
 * A procedure has either one request and one response, or a stream. A response that may be long in coming is
 * made by `wait`, so that the client can cancel the call.
 */
export type EtcdMethod = Schemas &
  (
    | { readonly unary: Serve<ProtobufFields, ProtobufFields> }
    | { readonly wait: Wait<ProtobufFields, ProtobufFields> }
    | {
        readonly stream: (stream: MessageStream) => Promise<void>
        /** Whether only the responses are a stream. */
        readonly hasOneRequest: boolean
      }
  )
/** The procedures of a service, by name. */
export type EtcdMethods = Readonly<Record<string, EtcdMethod>>

/** The procedures by service. */
export type EtcdServices = Readonly<Record<string, EtcdMethods>>

/** Returns services in which each procedure is replaced. */
export function mapMethods(
  services: EtcdServices,
  replace: (method: EtcdMethod, service: string, name: string) => EtcdMethod,
): EtcdServices {
  return mapValues(services, (methods, service) =>
    mapValues(methods, (method, name) => replace(method, service, name)),
  )
}

function mapValues<From, To>(
  from: Readonly<Record<string, From>>,
  map: (value: From, name: string) => To,
): Readonly<Record<string, To>> {
  return Object.fromEntries(Object.entries(from).map(([name, value]) => [name, map(value, name)]))
}

/** Returns a procedure whose calls pass through `wrap`. It gets the signal of those that may last long. */
export function wrapCalls(
  method: EtcdMethod,
  wrap: <T>(call: Promise<T>, signal?: AbortSignal) => Promise<T>,
): EtcdMethod {
  if ('unary' in method) return { ...method, unary: (...call) => wrap(method.unary(...call)) }
  if ('wait' in method) return { ...method, wait: (...call) => wrap(method.wait(...call), call[1]) }
  return { ...method, stream: stream => wrap(method.stream(stream), stream.signal) }
}

export function unary<Request extends ProtobufFields, Response extends ProtobufFields>(
  request: Request,
  response: Response,
  serve: Serve<Request, Response>,
): EtcdMethod {
  return { request, response, unary: serve as Serve<ProtobufFields, ProtobufFields> }
}

export function streaming<Request extends ProtobufFields, Response extends ProtobufFields>(
  request: Request,
  response: Response,
  serve: (stream: MessageStream<Request, Response>) => Promise<void>,
): EtcdMethod {
  return {
    request,
    response,
    stream: serve as (stream: MessageStream) => Promise<void>,
    hasOneRequest: false,
  }
}

/** Describes a procedure with one request and many responses. */
export function serverStreaming<Request extends ProtobufFields, Response extends ProtobufFields>(
  request: Request,
  response: Response,
  serve: (request: DecodedMessage<Request>, stream: MessageStream<Request, Response>) => Promise<void>,
): EtcdMethod {
  const serveFirst = async (stream: MessageStream<Request, Response>) => {
    for await (const one of stream.requests) return serve(one, stream)
  }
  return { ...streaming(request, response, serveFirst), hasOneRequest: true }
}

/** Describes a procedure with one response, for which the client may have to wait long. */
export function blockingUnary<Request extends ProtobufFields, Response extends ProtobufFields>(
  request: Request,
  response: Response,
  serve: Wait<Request, Response>,
): EtcdMethod {
  return { request, response, wait: serve as Wait<ProtobufFields, ProtobufFields> }
}

/** Returns a procedure as a server with encoded messages needs it. */
export function rpcMethodOf(method: EtcdMethod): RpcMethod {
  const { request: requestFields, response: responseFields } = method
  const encode = (response: StreamableMessage<ProtobufFields>) =>
    response instanceof StreamedMessage
      ? encodeStreamed(responseFields, response)
      : encodeMessage(responseFields, response)
  if ('unary' in method) {
    // A function that awaits would keep the decoded request in memory; see `RequestLimiter`.
    return {
      unary: async (request, headers, caller) =>
        method.unary(decodeMessage(requestFields, request), headers, caller).then(encode),
    }
  }
  if ('wait' in method) {
    return {
      stream: async ({ headers, requests, send, signal }) => {
        for await (const request of requests) {
          const response = await method.wait(decodeMessage(requestFields, request), signal, headers)
          return send(encodeMessage(responseFields, response))
        }
      },
    }
  }
  // Many watchers get the same response, which is encoded only once.
  const encodings = new WeakMap<object, RpcMessage>()
  const encodeOnce = (response: StreamableMessage<ProtobufFields>) => {
    if (response instanceof StreamedMessage) return encode(response)
    if (!encodings.has(response)) encodings.set(response, encode(response))
    return encodings.get(response)!
  }
  return {
    stream: call =>
      method.stream({
        ...call,
        requests: decodeAll(requestFields, call.requests),
        send: response => call.send(encodeOnce(response)),
      }),
  }
}

async function* decodeAll(fields: ProtobufFields, messages: AsyncIterable<Buffer>) {
  for await (const message of messages) yield decodeMessage(fields, message)
}
