/**
 * Carries out the calls of one program on a broker or a cluster. Only the members in the list of
 * `protocol.ts` can be reached.
 *
 * When the program has gone, its watches end and its leases are no longer renewed. Its faults stay.
 */
import {
  type ControlCall,
  type ControlOutcome,
  type ControlRequest,
  REMOTE_MEMBERS,
  type RemoteObjectType,
  ROOT_HANDLE,
} from './protocol.ts'
import { decodeValue, encodeError, encodeValue } from './values.ts'

/** A broker or a cluster, as a server offers it. */
export interface ControlRoot {
  readonly type: 'broker' | 'cluster'
  readonly object: object
  /** Members that take the place of the object's own. */
  readonly overrides?: object
}

type Held = Omit<ControlRoot, 'type'> & { readonly type: RemoteObjectType }

export class CallServer {
  readonly #send: (message: string) => void
  readonly #held = new Map<number, Held>()
  #nextHandle = ROOT_HANDLE

  constructor(root: ControlRoot, send: (message: string) => void) {
    this.#send = send
    this.#respond(ROOT_HANDLE, () => this.#hold(root))
  }

  /** Carries out a request. Throws if the message is not JSON. */
  receive(message: string): void {
    const request = JSON.parse(message) as ControlRequest
    if ('release' in request) this.#release(request.release)
    else this.#call(request)
  }

  close(): void {
    for (const handle of this.#held.keys()) this.#release(handle)
  }

  #call({ id, handle, member: name, args }: ControlCall): void {
    const held = this.#held.get(handle)
    if (!held || !Object.hasOwn(REMOTE_MEMBERS[held.type], name)) {
      const text = `this broker does not support ${name}: use the same loggerhead version in both processes`
      this.#send(failureResponseOf(id, new TypeError(text)))
      return
    }
    const [access, type] = REMOTE_MEMBERS[held.type][name]!
    const outcomeOf = (result: unknown): ControlOutcome =>
      type ? this.#hold({ type, object: result as object }) : { value: encodeValue(result) }
    const call = () => Reflect.apply(read(held, name) as () => unknown, held.object, decodeValue(args) as [])
    if (access === 'async') {
      new Promise(resolve => resolve(call())).then(
        result => this.#respond(id, () => outcomeOf(result)),
        error => this.#send(failureResponseOf(id, error)),
      )
    } else this.#respond(id, () => outcomeOf(access === 'sync' ? call() : read(held, name)))
  }

  #hold(held: Held): ControlOutcome {
    const handle = this.#nextHandle++
    this.#held.set(handle, held)
    const constants = Object.entries(REMOTE_MEMBERS[held.type])
      .filter(([, [access]]) => access === 'constant')
      .map(([name]) => [name, read(held, name)])
    return { object: { type: held.type, handle, constants: encodeValue(Object.fromEntries(constants)) } }
  }

  #release(handle: number): void {
    const held = this.#held.get(handle)
    this.#held.delete(handle)
    if (held?.type === 'watch' || held?.type === 'lease') (held.object as { end(): void }).end()
  }

  /** Sends an outcome. One that is too large for a string becomes an error, like any other. */
  #respond(id: number, outcome: () => ControlOutcome): void {
    let message: string
    try {
      message = JSON.stringify({ id, ...outcome() })
    } catch (error) {
      message = failureResponseOf(id, error)
    }
    this.#send(message)
  }
}

function read({ object, overrides = {} }: Held, name: string): unknown {
  return Reflect.get(Object.hasOwn(overrides, name) ? overrides : object, name)
}

/** Returns the response to a call that has thrown. */
export function failureResponseOf(id: number, error: unknown): string {
  return JSON.stringify({ id, error: encodeError(error) })
}
