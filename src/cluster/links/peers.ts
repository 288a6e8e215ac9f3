/**
 * Remote procedure calls between brokers: one broker calls a `PeerMethod`, and the handler on another one
 * answers. A broker without others has this object too, and can call itself.
 *
 * Invariants:
 * - A method has at most one handler on a broker.
 * - A call is served at most once. When it rejects, it has arrived, or it never will (`rpc-transport`).
 * - A request that cannot be served gets an error. It never ends the link.
 */
import { assert } from '../../base/assert.ts'
import type { BufferRef } from '../../base/buffer-pool.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { CallError, NotAppliedError } from '../../protocol/call-error.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, errorName, KafkaError } from '../../protocol/errors.ts'
import {
  type PartitionAddress,
  type PeerCodec,
  type PeerMethod,
  peerFeatureIdOf,
} from '../../protocol/peer-method.ts'
import { type RecordsPart, recordsBytes } from '../../protocol/writer.ts'
import { FrameKind, type PeerFrame } from './peer-frame.ts'
import { CallStatus } from './peer-messages.ts'
import {
  type PeerRpcRequest,
  type PeerRpcResponse,
  RpcTransport,
  type RpcTransportOptions,
} from './rpc-transport.ts'

export interface PeerCallContext {
  /** The id of the calling broker, which may be this one. */
  readonly nodeId: number
  readonly partition: PartitionAddress | null
}

/** A handler must not change its input. It may keep it, unless the method has `borrowsInput`. */
export type PeerHandler<Input, Output> = (input: Input, context: PeerCallContext) => Output | Promise<Output>

export interface PeerCallOptions {
  /** Time to wait for the response of another broker. */
  readonly timeoutMs: number
  /** The partition that the call is about. */
  readonly partition?: PartitionAddress
  /** Holds back a remote request, to limit the bytes in flight. The timeout begins with `send`. */
  readonly throttle?: <T>(send: () => Promise<T>, requestBytes: number) => Promise<T>
}

/** The part of the cluster's metadata that calls need. */
export interface PeerMetadata {
  /** Returns the id of the controller, or −1 if none is known. */
  controllerId(): number
  /** Returns how far this broker has replayed the metadata log. */
  replayedEnd(): number
  whenReplayed(end: number): Promise<void>
}

export class Peers {
  /** Called with the id of a broker when calls from and to it may have been lost. */
  readonly onLost = new Subscribers<[nodeId: number]>()
  readonly #nodeId: number
  readonly #metadata: PeerMetadata
  readonly #transport: RpcTransport | undefined
  readonly #handlers = new Map<number, { method: PeerMethod; handler: PeerHandler<unknown, unknown> }>()
  readonly #loaders = new Map<number, () => Promise<unknown>>()

  /** `links` is undefined if this broker is alone. */
  constructor(
    nodeId: number,
    metadata: PeerMetadata,
    links?: Omit<RpcTransportOptions, 'serve' | 'borrowsInput'>,
  ) {
    this.#nodeId = nodeId
    this.#metadata = metadata
    this.#transport =
      links &&
      new RpcTransport({
        ...links,
        serve: (caller, request) => this.#serve(caller, request),
        borrowsInput: id => this.#handlers.get(id)?.method.borrowsInput ?? false,
      })
  }

  /** Registers the handler of a method. Until then, its calls fail as not applied. */
  handle<Input, Output>(
    method: PeerMethod<Input, Output>,
    handler: NoInfer<PeerHandler<Input, Output>>,
  ): void {
    assert(!this.#handlers.has(method.id), `${method.name} has a handler already`)
    this.#handlers.set(method.id, { method, handler: handler as PeerHandler<unknown, unknown> })
  }

  /**
   * Registers a feature that is loaded on first use, and registers its handlers then. Each call from another
   * broker waits for `ensureLoaded`, and fails with its error.
   */
  loadOnCall(feature: string, ensureLoaded: () => Promise<unknown>): void {
    assert(!this.#loaders.has(peerFeatureIdOf(feature)), `another feature has the id of ${feature}`)
    this.#loaders.set(peerFeatureIdOf(feature), ensureLoaded)
  }

  /**
   * Calls a method on a broker, once. If that is this broker, its handler runs directly, without a timeout.
   * Rejects with one of the method's `errors`, or with a `CallError`: REQUEST_TIMED_OUT without a response.
   */
  call<Input, Output>(
    nodeId: number,
    method: PeerMethod<Input, Output>,
    input: NoInfer<Input>,
    options: PeerCallOptions,
  ): Promise<Output> {
    if (nodeId === this.#nodeId) return this.#callSelf(method, input, options)
    return this.#send(nodeId, method, input, options).then(response => outputOf(method, response))
  }

  /**
   * Calls a method on the controller, once. Resolves when this broker has replayed what the handler has
   * changed in the metadata. Rejects like `call`, and with NOT_CONTROLLER if none is known.
   */
  async callController<Input, Output>(
    method: PeerMethod<Input, Output>,
    input: NoInfer<Input>,
    options: PeerCallOptions,
  ): Promise<Output> {
    const nodeId = this.#metadata.controllerId()
    if (nodeId < 0)
      throw new CallError('NOT_CONTROLLER', 'the cluster currently has no controller', 'not-applied')
    if (nodeId === this.#nodeId) return this.#callSelf(method, input, options)
    const response = await this.#send(nodeId, method, input, options)
    // A feature's refusal, such as "the user exists", also tells the caller something about the metadata.
    if (response.errorCode === ErrorCode.NONE) await this.#metadata.whenReplayed(response.metadataEnd)
    return outputOf(method, response)
  }

  /** Takes in a frame of another broker if it is a request or a response, and returns whether it is. */
  receive(nodeId: number, frame: PeerFrame, ref?: BufferRef | null): boolean {
    if (frame.kind !== FrameKind.REQUEST && frame.kind !== FrameKind.RESPONSE) return false
    this.#transport!.receive(nodeId, frame, ref)
    return true
  }

  /** Lets the calls fail that wait for an answer of a broker. */
  lost(nodeId: number): void {
    this.#transport?.lost(nodeId)
    this.onLost.notify(nodeId)
  }

  async #send(
    nodeId: number,
    method: PeerMethod,
    input: unknown,
    options: PeerCallOptions,
  ): Promise<PeerRpcResponse> {
    const { timeoutMs, partition = null, throttle } = options
    const transport = this.#transport
    if (!transport)
      throw new CallError('REQUEST_TIMED_OUT', `node ${nodeId} cannot be reached`, 'not-applied')
    const body = method.input.encode(input)
    const send = () =>
      transport.ask(nodeId, { featureId: method.featureId, methodId: method.id, partition, body }, timeoutMs)
    return throttle ? throttle(send, recordsBytes(body)) : send()
  }

  async #callSelf<Input, Output>(
    method: PeerMethod<Input, Output>,
    input: Input,
    options: PeerCallOptions,
  ): Promise<Output> {
    const context = { nodeId: this.#nodeId, partition: options.partition ?? null }
    try {
      if (!this.#handlers.has(method.id)) await this.#loaders.get(method.featureId)?.()
      const handler = this.#requireHandler(method.id).handler as PeerHandler<Input, Output>
      if (!method.alwaysEncodes) return await handler(input, context)
      const output = await handler(throughCodec(method.input, input), context)
      return throughCodec(method.output, output)
    } catch (error) {
      if (!(error instanceof KafkaError)) throw error
      throw new CallError(
        error.error,
        error.message,
        error instanceof NotAppliedError ? 'not-applied' : 'unknown',
      )
    }
  }

  async #serve(
    nodeId: number,
    { featureId, methodId, partition, body }: PeerRpcRequest,
  ): Promise<PeerRpcResponse<RecordsPart>> {
    try {
      const ensureLoaded = this.#loaders.get(featureId)
      if (ensureLoaded) await ensureLoaded()
      const { method, handler } = this.#requireHandler(methodId)
      const output = await handler(method.input.decode(body), { nodeId, partition })
      return this.#respond(CallStatus.OK, method.output.encode(output))
    } catch (error) {
      const json = this.#handlers.get(methodId)?.method.errors?.encode(error)
      if (json !== undefined)
        return this.#respond(CallStatus.FEATURE_ERROR, Buffer.from(JSON.stringify(json)))
      // The message of a bug may contain secrets, and the caller may pass it on to a client.
      const message = (error instanceof KafkaError && error.detail) || ''
      const status = error instanceof NotAppliedError ? CallStatus.NOT_APPLIED : CallStatus.FAILED
      return this.#respond(status, Buffer.from(message), errorCodeOf(error))
    }
  }

  #respond(status: number, body: RecordsPart, errorCode: number = ErrorCode.NONE) {
    return { status, errorCode, metadataEnd: this.#metadata.replayedEnd(), body }
  }

  #requireHandler(methodId: number) {
    const registered = this.#handlers.get(methodId)
    if (registered) return registered
    // This code reaches the clients of forwarded requests, and makes them try again.
    throw new NotAppliedError('NOT_CONTROLLER')
  }
}

function throughCodec<Value>(codec: PeerCodec<Value>, value: Value): Value {
  const bytes = codec.encode(value)
  return codec.decode(Buffer.isBuffer(bytes) ? bytes : Buffer.concat(bytes))
}

/** Returns the output in a response, or throws its error. */
function outputOf<Output>(
  method: PeerMethod<unknown, Output>,
  { status, errorCode, body }: PeerRpcResponse,
): Output {
  if (status === CallStatus.OK) return method.output.decode(body)
  if (status === CallStatus.FEATURE_ERROR) throw method.errors!.decode(JSON.parse(String(body)))
  const outcome = status === CallStatus.NOT_APPLIED ? 'not-applied' : 'unknown'
  throw new CallError(errorName(errorCode) ?? 'UNKNOWN_SERVER_ERROR', String(body) || undefined, outcome)
}
