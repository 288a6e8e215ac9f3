/**
 * Lets a client watch only keys that it may read.
 *
 * A watch that is not allowed is answered as created and cancelled, as in etcd. Unlike in etcd, a watch also
 * ends when its client loses the right to read the keys: then the next event is not sent.
 */
import type { DecodedMessage, EncodableMessage } from '../../protocol/protobuf/protobuf-message.ts'
import type { ClientRights, Gate } from '../access/gate.ts'
import { KvError, Status } from '../errors.ts'
import type { MessageStream } from './method.ts'
import { headerOf, type StoreNode } from './store-node.ts'
import type { WatchCreateRequest, WatchRequest, WatchResponse } from './watch-messages.ts'

type Create = DecodedMessage<typeof WatchCreateRequest>
type Stream = MessageStream<typeof WatchRequest, typeof WatchResponse>

/** The id in the answer to a watch that is refused. */
const NO_WATCH = -1
const FIRST_KEY = Buffer.of(0)

/** Returns a stream without the requests and events that its client has no right to. */
export function guardWatches(stream: Stream, gate: Gate, node: StoreNode): Stream {
  const guard = new WatchGuard(stream, gate, node)
  return {
    ...stream,
    requests: guard.readRequests(),
    send: response => guard.send(response as WatchResponse),
  }
}

/** A watch with the rights of the client that has created it. */
interface Admitted {
  /** Undefined if nobody had to log in. */
  readonly rights: ClientRights | undefined
  readonly key: Buffer
  readonly rangeEnd: Buffer
}

const codeNames: Readonly<Record<number, string>> = {
  [Status.INVALID_ARGUMENT]: 'InvalidArgument',
  [Status.PERMISSION_DENIED]: 'PermissionDenied',
  [Status.RESOURCE_EXHAUSTED]: 'ResourceExhausted',
  [Status.UNAUTHENTICATED]: 'Unauthenticated',
}

class WatchGuard {
  readonly #stream: Stream
  readonly #gate: Gate
  readonly #node: StoreNode
  /** The newest watch that was admitted. Its answer comes before the next request is read. */
  #newest: Admitted | undefined
  readonly #watches = new Map<number, Admitted>()
  /** The ids of the watches whose clients have lost their right since. */
  #denied = new Set<number>()
  /** The state of the rules from which this follows. */
  #changes: number

  constructor(stream: Stream, gate: Gate, node: StoreNode) {
    this.#stream = stream
    this.#gate = gate
    this.#node = node
    this.#changes = gate.changes
  }

  async *readRequests(): Stream['requests'] {
    for await (const request of this.#stream.requests) {
      const { create } = request
      const refusal = create && (await this.#admit(create))
      if (refusal !== undefined) await this.#refuse(refusal)
      yield refusal === undefined ? request : { ...request, create: undefined }
    }
  }

  /** Sends a response. Rejects if the client must not see its events, and then the watch is cancelled. */
  async send(response: EncodableMessage<typeof WatchResponse>): Promise<void> {
    const { watchId = 0, created, canceled, events } = response
    if (created && !canceled && this.#newest) this.#watches.set(watchId, this.#newest)
    if (canceled && !created) this.#forget(watchId)
    if (this.#gate.changes !== this.#changes) this.#checkAgain()
    if (this.#denied.size > 0 && events && this.#denied.has(watchId)) throw new KvError('PERMISSION_DENIED')
    return this.#stream.send(response)
  }

  /** Forgets a watch that has ended. One that is forgotten earlier would go on without any check. */
  #forget(watchId: number): void {
    this.#watches.delete(watchId)
    this.#denied.delete(watchId)
  }

  /** Returns why a watch is not allowed. */
  async #admit({ key, rangeEnd }: Create): Promise<string | undefined> {
    const range = { key: key.length > 0 ? key : FIRST_KEY, rangeEnd }
    try {
      const rights = this.#gate.isOpen ? undefined : await this.#gate.rightsOf(this.#stream.headers)
      this.#newest = { rights, ...range }
      return this.#refusalOf(this.#newest)
    } catch (error) {
      return reasonOf(error)
    }
  }

  #refusalOf({ rights = this.#gate.rightsOfUser(undefined), key, rangeEnd }: Admitted): string | undefined {
    if (this.#gate.isOpen) return undefined
    try {
      rights.requireRead(key, rangeEnd)
      return undefined
    } catch (error) {
      return reasonOf(error)
    }
  }

  #refuse(cancelReason: string): Promise<void> {
    const header = headerOf(this.#node)
    return this.#stream.send({ header, watchId: NO_WATCH, created: true, canceled: true, cancelReason })
  }

  #checkAgain(): void {
    this.#changes = this.#gate.changes
    const denied = [...this.#watches].filter(([, watch]) => this.#refusalOf(watch) !== undefined)
    this.#denied = new Set(denied.map(([watchId]) => watchId))
  }
}

/** Returns why a watch is refused, as etcd writes it. Throws any error that is not about rights. */
function reasonOf(error: unknown): string {
  if (!(error instanceof KvError)) throw error
  return `rpc error: code = ${codeNames[error.code]} desc = ${error.message}`
}
