/**
 * Watches keys for as long as the command runs. If the connection is lost, the watch continues on another
 * endpoint after the last change that it has shown, so no change is missed or shown twice.
 */
import { RpcError, RpcUnreachableError } from '../../base/node/rpc-client.ts'
import { KvError, KvStatus } from '../../kv/errors.ts'
import {
  completeMessage,
  type DecodedMessage,
  type EncodableMessage,
} from '../../protocol/protobuf/protobuf-message.ts'
import { type WatchRequest, WatchResponse } from '../../services/etcd/grpc/watch-messages.ts'
import { type EtcdClient, type EtcdStream, procedures } from './etcd-client.ts'
import type { KvSession } from './kv-session.ts'

export type WatchCreate = NonNullable<EncodableMessage<typeof WatchRequest>['create']>
export type DecodedWatchResponse = DecodedMessage<typeof WatchResponse>

const NO_LEADER = new KvError('NO_LEADER').message

export class ResumingWatch {
  readonly #session: KvSession
  readonly #create: WatchCreate
  readonly #headers: Readonly<Record<string, string>>
  #startRevision: number
  #conversation: EtcdStream<typeof WatchRequest, typeof WatchResponse> | undefined

  /** With `needsLeader`, the watch is cancelled if its member has no leader, and so would miss changes. */
  constructor(session: KvSession, create: WatchCreate, needsLeader = false) {
    this.#headers = needsLeader ? { hasleader: 'true' } : {}
    this.#session = session
    this.#create = create
    this.#startRevision = create.startRevision ?? 0
  }

  /** Yields the answers. Ends after an answer that cancels the watch, and when the session is closed. */
  async *answers(): AsyncGenerator<DecodedWatchResponse> {
    let client: EtcdClient | undefined = await this.#session.connect()
    while (!this.#session.isClosed) {
      try {
        client ??= await this.#session.connect()
        this.#conversation = client.converse(procedures.watch, this.#headers)
        this.#conversation.send({ create: { ...this.#create, startRevision: this.#startRevision } })
        for await (const answer of this.#conversation.responses) {
          this.#advance(answer)
          if (!answer.created || answer.canceled) yield answer
          if (answer.canceled) return
        }
      } catch (error) {
        if (error instanceof RpcError && error.message === NO_LEADER)
          return yield completeMessage(WatchResponse, { canceled: true, cancelReason: NO_LEADER })
        const isLost = error instanceof RpcError && error.code === KvStatus.UNAVAILABLE
        if (!isLost && !(error instanceof RpcUnreachableError)) throw error
      } finally {
        this.#conversation?.cancel()
      }
      client?.close()
      client = undefined
    }
  }

  /** Asks the server for its current revision. The answer has no changes. */
  askForProgress(): void {
    this.#conversation?.send({ progress: {} })
  }

  #advance({ created, header, events }: DecodedWatchResponse): void {
    const last = events.at(-1)?.kv?.modRevision
    if (last !== undefined) this.#startRevision = last + 1
    else if (created && this.#startRevision === 0) this.#startRevision = (header?.revision ?? 0) + 1
  }
}
