/**
 * Sends calls to a `CallServer`, and matches the responses with them. A call may block the thread until its
 * response arrives. So a helper that is synchronous beside the broker is synchronous here too.
 *
 * Every call ends: when the channel ends, all calls that wait are rejected.
 */
import { type ControlOutcome, type ControlRequest, type ControlResponse, ROOT_HANDLE } from './protocol.ts'
import { encodeValue } from './values.ts'

/** A channel for messages to a server that does not need the caller's thread. */
export interface ControlChannel {
  send(message: string): void
  /** Blocks until one of the events has been called. Throws if that takes too long. */
  block(): void
  /** Says whether the channel keeps the process alive. */
  keepAlive(isKept: boolean): void
  close(): Promise<void>
}

export interface ControlChannelEvents {
  message(message: string): void
  /** Called once, after the last message, unless the caller has closed the channel. */
  end(cause?: Error): void
}

interface ClientOptions {
  open(events: ControlChannelEvents): ControlChannel
  /** The message of calls after the other side has ended. */
  readonly lostText: string
  /** Whether the process stays alive while no call waits. */
  readonly keepsAlive: boolean
}

interface Waiting {
  resolve(outcome: ControlOutcome): void
  reject(error: Error): void
}

export class CallClient {
  /** The first response, which has the broker or the cluster. */
  readonly root: Promise<ControlOutcome>
  readonly #channel: ControlChannel
  readonly #keepsAlive: boolean
  readonly #waiting = new Map<number, Waiting>()
  #nextId = ROOT_HANDLE + 1
  #ending: Error | undefined
  #isClosed = false

  constructor({ open, lostText, keepsAlive }: ClientOptions) {
    this.#keepsAlive = keepsAlive
    this.root = new Promise((resolve, reject) => this.#waiting.set(ROOT_HANDLE, { resolve, reject }))
    this.#channel = open({
      message: message => this.#receive(JSON.parse(message)),
      end: cause => this.#end(new Error(lostText, cause && { cause })),
    })
  }

  /** Whether the program has closed the client. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Whether calls can still be answered. */
  get isOpen(): boolean {
    return this.#ending === undefined
  }

  call(handle: number, member: string, args: readonly unknown[]): Promise<ControlOutcome> {
    return new Promise((resolve, reject) => this.#begin(handle, member, args, { resolve, reject }))
  }

  callBlocking(handle: number, member: string, args: readonly unknown[]): ControlOutcome {
    let result: ControlOutcome | undefined
    const resolve = (outcome: ControlOutcome) => {
      result = outcome
    }
    this.#begin(handle, member, args, { resolve, reject() {} })
    while (!result && !this.#ending) this.#channel.block()
    if (result) return result
    throw this.#ending
  }

  /** Lets the server forget an object. */
  release(handle: number): void {
    if (this.isOpen) this.#send({ release: handle })
  }

  close(): Promise<void> {
    this.#isClosed = true
    this.#end(new Error('the broker is closed'))
    return this.#channel.close()
  }

  #begin(handle: number, member: string, args: readonly unknown[], waiting: Waiting): void {
    if (this.#ending) throw this.#ending
    const id = this.#nextId++
    const request = { id, handle, member, args: encodeValue(args) }
    this.#waiting.set(id, waiting)
    this.#channel.keepAlive(true)
    this.#send(request)
  }

  #send(request: ControlRequest): void {
    this.#channel.send(JSON.stringify(request))
  }

  #receive(response: ControlResponse): void {
    this.#waiting.get(response.id)?.resolve(response)
    this.#waiting.delete(response.id)
    if (this.#waiting.size === 0) this.#channel.keepAlive(this.#keepsAlive)
  }

  #end(reason: Error): void {
    this.#ending ??= reason
    for (const { reject } of this.#waiting.values()) reject(this.#ending)
    this.#waiting.clear()
  }
}
