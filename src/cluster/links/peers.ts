/**
 * Remote procedure calls between brokers: one broker calls a method of the table in `peer-methods`, and the
 * handler on another one answers. Bodies are bytes; each part encodes its own. A broker without others has
 * this object too, and can call itself.
 *
 * Invariants:
 * - A method has at most one handler on a broker.
 * - A call is served at most once. When it rejects, its handler has begun, or it never will (`forwarding`).
 * - A request that cannot be served gets an error. It never ends the link.
 */
import { assert } from '../../base/assert.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { FrameKind, PeerFrame } from './peer-frame.ts'
import { CHANNELS, type Channel, findMethod, nameOf, PeerMethod } from './peer-methods.ts'
import {
  type PeerRpcRequest,
  type PeerRpcResponse,
  RpcTransport,
  type RpcTransportOptions,
} from './rpc-transport.ts'

/** The client on whose behalf a broker calls. The calling broker has authenticated it. */
export type PeerClient = Pick<PeerRpcRequest, 'user' | 'clientHost' | 'clientPort' | 'listenerName'> & {
  readonly userId?: string | null
}

/** The fields of a request whose method carries no client. */
export const NO_CLIENT: PeerClient = { user: '', clientHost: '', clientPort: 0, listenerName: '' }

/** A call as its handler gets it. */
export interface PeerRequest<ForClient extends boolean = false> {
  /** The id of the calling broker, which may be this one. */
  readonly nodeId: number
  /** The handler may keep these bytes, but must not change them. */
  readonly body: Buffer
  readonly client: ForClient extends true ? PeerClient : undefined
}

/** Returns the body of the response. If it throws a `KafkaError`, another broker gets only its code. */
export type PeerHandler<ForClient extends boolean> = (
  request: PeerRequest<ForClient>,
) => Buffer | Promise<Buffer>

/** The last argument of a call: a client if the method carries one, and otherwise nothing. */
type ClientArgument<ForClient extends boolean> = ForClient extends true ? [client: PeerClient] : []

/** The part of the cluster's metadata that calls need. */
export interface PeerMetadata {
  /** Returns the id of the controller, or −1 if none is known. */
  controllerId(): number
  /** Returns how far this broker has replayed the metadata log. */
  replayedEnd(): number
  whenReplayed(end: number): Promise<void>
}

/** The links to the other brokers. */
export type PeerTransport = Omit<RpcTransportOptions, 'kinds' | 'serve'>

export class Peers {
  /** Called with the id of a broker when calls from and to it may have been lost. */
  readonly onLost = new Subscribers<[nodeId: number]>()
  readonly #nodeId: number
  readonly #metadata: PeerMetadata
  readonly #handlers = new Map<PeerMethod, PeerHandler<boolean>>()
  /** The carrier of each channel, under the kinds of both its frames. Empty if this broker is alone. */
  readonly #byKind = new Map<FrameKind, RpcTransport>()

  /** `transport` is undefined if this broker is alone. */
  constructor(nodeId: number, metadata: PeerMetadata, transport?: PeerTransport) {
    this.#nodeId = nodeId
    this.#metadata = metadata
    if (!transport) return
    for (const kinds of CHANNELS) {
      const serve: RpcTransportOptions['serve'] = (caller, request) =>
        this.#serveOther(kinds, caller, request)
      const forwarding = new RpcTransport({ ...transport, kinds, serve })
      this.#byKind.set(kinds.request, forwarding).set(kinds.response, forwarding)
    }
  }

  /**
   * Registers the handler of a method. Until then, callers get NOT_CONTROLLER, and may try again.
   *
   * @example
   * peers.handle(PeerMethod.DESCRIBE_COPY, ({ body }) => describeOwnCopy(partitions, directories, body))
   */
  handle<ForClient extends boolean>(method: PeerMethod<ForClient>, handler: PeerHandler<ForClient>): void {
    assert(!this.#handlers.has(method), `${nameOf(method)} has a handler already`)
    this.#handlers.set(method, handler as PeerHandler<boolean>)
  }

  /**
   * Calls a method on a broker, and resolves with the body of the response. If `nodeId` is this broker, its
   * handler is called directly, and `timeoutMs` does not apply.
   *
   * Rejects with the error of the handler, or with:
   * - REQUEST_TIMED_OUT if there is no answer. The request may have been carried out.
   * - NOT_CONTROLLER if that broker is starting, and has no handler yet. Nothing was done.
   *
   * @example
   * await peers.call(2, PeerMethod.CALL_LEADER, body, 5_000)
   * await peers.call(2, PeerMethod.SERVE_CLIENT, body, 5_000, session)
   */
  async call<ForClient extends boolean>(
    nodeId: number,
    method: PeerMethod<ForClient>,
    body: Buffer,
    timeoutMs: number,
    ...[client]: ClientArgument<ForClient>
  ): Promise<Buffer> {
    return (await this.#send(nodeId, method, body, timeoutMs, client)).frame
  }

  /**
   * Calls a method on the controller, like `call`. Resolves when this broker has replayed what the handler
   * has changed in the metadata. Rejects with NOT_CONTROLLER if none is known. The controller may have
   * changed when the request arrives, so the handler must check that it still is.
   */
  async callController<ForClient extends boolean>(
    method: PeerMethod<ForClient>,
    body: Buffer,
    timeoutMs: number,
    ...[client]: ClientArgument<ForClient>
  ): Promise<Buffer> {
    const nodeId = this.#metadata.controllerId()
    if (nodeId < 0) throw new KafkaError('NOT_CONTROLLER', 'the cluster has no controller at the moment')
    const { frame, metadataEnd } = await this.#send(nodeId, method, body, timeoutMs, client)
    await this.#metadata.whenReplayed(metadataEnd)
    return frame
  }

  /** Returns the end of the metadata that a broker has replayed. Rejects like `call`. */
  async replayedEndOf(nodeId: number, timeoutMs: number): Promise<number> {
    return (await this.#send(nodeId, PeerMethod.DESCRIBE_REPLAY, Buffer.alloc(0), timeoutMs, undefined))
      .metadataEnd
  }

  /** Takes in a frame of another broker if it is a request or a response, and returns whether it is. */
  receive(nodeId: number, frame: PeerFrame): boolean {
    const forwarding = this.#byKind.get(frame.kind)
    forwarding?.receive(nodeId, frame)
    return forwarding !== undefined
  }

  /** Lets the calls fail that wait for an answer of a broker. */
  lost(nodeId: number): void {
    for (const { request } of CHANNELS) this.#byKind.get(request)?.lost(nodeId)
    this.onLost.notify(nodeId)
  }

  #send(
    nodeId: number,
    method: PeerMethod,
    body: Buffer,
    timeoutMs: number,
    client = NO_CLIENT,
  ): Promise<PeerRpcResponse> {
    const forwarding = this.#byKind.get(method.channel.request)
    if (nodeId === this.#nodeId) return this.#serve(method, nodeId, body, client)
    if (!forwarding) throw new KafkaError('REQUEST_TIMED_OUT', `node ${nodeId} cannot be reached`)
    const frame = method.prefix ? Buffer.concat([method.prefix, body]) : body
    return forwarding.ask(
      nodeId,
      { userId: null, ...clientOf(client), method: method.number, frame },
      timeoutMs,
    )
  }

  #serveOther(channel: Channel, nodeId: number, request: PeerRpcRequest): Promise<PeerRpcResponse> {
    const { frame } = request
    const method = findMethod(channel, request.method, frame)
    if (!method) return Promise.reject(new KafkaError('UNSUPPORTED_VERSION'))
    return this.#serve(method, nodeId, method.prefix ? frame.subarray(method.prefix.length) : frame, request)
  }

  async #serve(
    method: PeerMethod,
    nodeId: number,
    body: Buffer,
    client: PeerClient,
  ): Promise<PeerRpcResponse> {
    const handler = this.#handlers.get(method)
    if (!handler) throw new KafkaError('NOT_CONTROLLER')
    const frame = await handler({ nodeId, body, client: method.forClient ? clientOf(client) : undefined })
    return { metadataEnd: method.hasMetadataEnd ? this.#metadata.replayedEnd() : -1, frame }
  }
}

/** Returns only what travels, so that a handler gets the same from this broker as from another one. */
function clientOf({ user, userId, clientHost, clientPort, listenerName }: PeerClient): PeerClient {
  return { user, clientHost, clientPort, listenerName, ...(typeof userId === 'string' && { userId }) }
}
