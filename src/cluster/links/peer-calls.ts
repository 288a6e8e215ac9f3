/** The kinds of requests that brokers send each other, each with the `Forwarding` that carries it. */
import { type ForwardedRequest, Forwarding, type ForwardingOptions } from './forwarding.ts'
import type { Frame, FrameKind } from './peer-frame.ts'

/** Sends a request to a broker, and returns its response; see `Forwarding.ask`. */
export type Call = (nodeId: number, request: Buffer, timeoutMs: number) => Promise<Buffer>

/** The client in requests that a broker sends on its own behalf. */
const NOBODY = { user: '', clientHost: '', clientPort: 0, listenerName: '' }

export class PeerCalls {
  readonly #shared: Omit<ForwardingOptions, 'kinds' | 'serve'>
  readonly #byKind = new Map<FrameKind, Forwarding>()

  constructor(shared: Omit<ForwardingOptions, 'kinds' | 'serve'>) {
    this.#shared = shared
  }

  /** Adds requests that brokers send for their clients. */
  add(request: FrameKind, response: FrameKind, serve: ForwardingOptions['serve']): Forwarding {
    const forwarding = new Forwarding({ ...this.#shared, serve, kinds: { request, response } })
    this.#byKind.set(request, forwarding).set(response, forwarding)
    return forwarding
  }

  /** Adds requests that brokers send on their own behalf, and returns the function that sends one. */
  addOwn(request: FrameKind, response: FrameKind, serve: ForwardingOptions['serve']): Call {
    const forwarding = this.add(request, response, serve)
    return async (nodeId, frame, timeoutMs) =>
      (await forwarding.ask(nodeId, { ...NOBODY, frame }, timeoutMs)).frame
  }

  /** Takes in a frame if it is a request or a response, and returns whether it is. */
  receive(nodeId: number, frame: Frame): boolean {
    const forwarding = this.#byKind.get(frame.kind)
    forwarding?.receive(nodeId, frame)
    return forwarding !== undefined
  }

  /** Lets the requests fail that wait for an answer of a broker. */
  lost(nodeId: number): void {
    for (const forwarding of new Set(this.#byKind.values())) forwarding.lost(nodeId)
  }
}

/** Turns a function from bytes to bytes into one that serves requests. */
export function serving(answer: (request: Buffer) => Buffer | Promise<Buffer>): ForwardingOptions['serve'] {
  return async ({ frame }: ForwardedRequest) => ({ metadataEnd: -1, frame: await answer(frame) })
}
