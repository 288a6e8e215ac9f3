/**
 * The key-value store, as programs and the servers of its APIs use it.
 *
 * Requests and responses are the messages of etcd's API. The header of a response has only the revision: the
 * servers add what they know of the cluster.
 *
 * `range`, `put`, `deleteRange` and `transact` return whole responses. Servers use the methods that begin
 * with `serve`, whose responses may be streamed, and must then be released.
 */
import type { Clock } from '../../base/clock.ts'
import type { RpcCaller } from '../../base/rpc.ts'
import { Semaphore } from '../../base/semaphore.ts'
import {
  completeMessage,
  decodeMessage,
  type EncodableMessage,
  encodeMessage,
  int64,
  message,
} from '../../protocol/protobuf/protobuf-message.ts'
import { type AnyMessage, collect, StreamedMessage } from '../../protocol/protobuf/streamed-message.ts'
import type { Limits } from '../limits.ts'
import type { NewCommand } from '../machine/command.ts'
import type { Outcome } from '../machine/machine.ts'
import { type HeaderOf, type OperationKind, type OperationResponse, Responder } from '../machine/responder.ts'
import type { Session } from '../machine/sessions.ts'
import {
  Compare,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  TxnRequest,
  TxnResponse,
} from '../messages.ts'
import { checkTxn } from '../mvcc/check.ts'
import { checkRange, type RangePart, sizeOf } from '../mvcc/range.ts'
import type { Reading } from '../region/reads.ts'
import type { Region } from '../region/region.ts'
import { Contention } from './contention.ts'
import { RequestLimiter } from './request-limiter.ts'
import type { StoreSpace } from './store-space.ts'
import { Watches } from './watches.ts'

export interface KvStoreOptions {
  readonly region: Region
  readonly limits: Limits
  readonly space: StoreSpace
  readonly clock: Clock
  /** Returns the feature level of the cluster. */
  readonly featureLevel: () => number
}

/** The client of a request. */
export interface Call {
  readonly session?: Session | undefined
  readonly caller?: RpcCaller | undefined
  readonly headerOf: HeaderOf
}

const headerOf: HeaderOf = revision => ({ revision })
/** Number of large pages that are read into memory at the same time. */
const PAGES = 4

/** Asks for a turn at a contended key; see `Contention`. The numbers differ from those of other questions. */
const TurnQuestion = { condition: message(10, Compare), timeoutMs: int64(11), waitedMs: int64(12) }
/** The revision of the leader when the turn began, or 0 if the transaction has got no turn. */
const Turn = { revision: int64(1) }

export class KvStore {
  readonly region: Region
  readonly watches: Watches
  readonly limiter: RequestLimiter
  readonly contention: Contention
  readonly limits: Limits
  readonly space: StoreSpace
  readonly #responder: Responder
  readonly #paging = new Semaphore(PAGES)

  constructor({ region, limits, space, clock, featureLevel }: KvStoreOptions) {
    this.#responder = new Responder(region.machine)
    this.region = region
    this.limits = limits
    this.space = space
    this.watches = new Watches(region, limits)
    this.contention = new Contention({
      clock,
      isLeading: () => region.isLeading,
      askForTurn: async question => {
        const answer = await region.ask(encodeMessage(TurnQuestion, question))
        const { revision } = decodeMessage(Turn, answer)
        await region.whenReadable({ level: 'local', minRevision: revision })
        return revision > 0
      },
    })
    region.observe({ onChanges: ({ events }) => this.contention.notice(events) })
    this.limiter = new RequestLimiter({ region, limits, space, contention: this.contention, featureLevel })
  }

  /** Newest revision that this broker has applied. */
  get revision(): number {
    return this.region.machine.revision
  }

  /** Reads keys. Without `reading`, the request says whether it must see every write. */
  async range(
    wanted: Partial<RangeRequest>,
    reading?: Reading,
  ): Promise<EncodableMessage<typeof RangeResponse>> {
    return collect(RangeResponse, await this.serveRange(wanted, reading, { headerOf }))
  }

  /** Like `range`, but stops after about `bytesMax`. The response then has `more`, and no `count`. */
  async page(
    wanted: Partial<RangeRequest>,
    reading: Reading | undefined,
    bytesMax: number,
  ): Promise<EncodableMessage<typeof RangeResponse>> {
    const response = await this.serveRange(wanted, reading, { headerOf })
    if (!(response instanceof StreamedMessage)) return response
    const firstParts = async function* (): AsyncIterable<Partial<RangePart>> {
      let bytes = 0
      for await (const part of response.parts() as AsyncIterable<Partial<RangePart>>) {
        if (bytes >= bytesMax && part.kvs?.length) return yield { more: true }
        for (const version of part.kvs ?? []) bytes += sizeOf(version)
        yield part
      }
    }
    return this.#paging.run(() =>
      collect(RangeResponse, new StreamedMessage(firstParts, () => response.release())),
    )
  }

  /** Like `range`. Reads nothing if the client has gone meanwhile. */
  async serveRange(
    wanted: Partial<RangeRequest>,
    reading: Reading | undefined,
    call: Call,
  ): Promise<AnyMessage<typeof RangeResponse>> {
    const request = completeMessage(RangeRequest, wanted)
    checkRange(request)
    if (reading?.level === 'log') return this.serveOperation('range', request, call)
    return this.limiter.run(0, async () => {
      await this.region.whenReadable(reading ?? { level: request.serializable ? 'local' : 'index' })
      await this.region.machine.readScheduler.begin()
      return call.caller?.hasGone ? {} : this.#responder.range(request, call.headerOf)
    })
  }

  async put(wanted: Partial<PutRequest>, session?: Session): Promise<EncodableMessage<typeof PutResponse>> {
    const request = completeMessage(PutRequest, wanted)
    return collect(PutResponse, await this.serveOperation('put', request, { session, headerOf }))
  }

  async deleteRange(
    wanted: Partial<DeleteRangeRequest>,
    session?: Session,
  ): Promise<EncodableMessage<typeof DeleteRangeResponse>> {
    const request = completeMessage(DeleteRangeRequest, wanted)
    return collect(
      DeleteRangeResponse,
      await this.serveOperation('deleteRange', request, { session, headerOf }),
    )
  }

  /** Carries out one operation, which is a transaction with nothing else. */
  async serveOperation<Kind extends OperationKind>(
    kind: Kind,
    request: NonNullable<RequestOp[Kind]>,
    call: Call,
  ): Promise<OperationResponse<Kind>> {
    const txn = { compare: [], success: [completeMessage(RequestOp, { [kind]: request })], failure: [] }
    checkTxn(txn, this.limits)
    const respond = (outcome: Outcome) => this.#responder.operation(kind, outcome, call.headerOf)
    return this.limiter.transact(txn, call, respond)
  }

  /** Carries out a transaction. With a session, it is carried out once, even if it is sent again. */
  async transact(wanted: Partial<TxnRequest>, session?: Session, caller?: RpcCaller): Promise<TxnResponse> {
    const txn = completeMessage(TxnRequest, wanted)
    return collect(TxnResponse, await this.serveTxn(txn, { session, caller, headerOf }))
  }

  async serveTxn(txn: TxnRequest, call: Call): Promise<AnyMessage<typeof TxnResponse>> {
    checkTxn(txn, this.limits)
    const respond = (outcome: Outcome) => this.#responder.txn(outcome, call.headerOf)
    return this.limiter.transact(txn, call, respond)
  }

  /** Forgets what was replaced before a revision. Returns the newest revision. */
  async compact(revision: number): Promise<number> {
    return (await this.propose({ compact: { revision } })).revision
  }

  /**
   * Resolves when a watch may begin. A watch without a start only reports what comes after the call, but this
   * broker may not have applied yet what was answered before. If there is no leader, the watch begins with
   * what this broker has. Throws if that is nothing, because its state is still to come from a checkpoint.
   */
  async whenWatchable(startRevision: number): Promise<void> {
    if (startRevision === 0)
      await this.region.whenCurrent().catch(() => this.region.machine.requireComplete())
  }

  /** Carries out the command of a client, if the limits allow it. */
  propose(command: NewCommand): Promise<Outcome> {
    return this.limiter.propose(command)
  }

  /** Answers a question of another broker, because this one leads the store. */
  async answer(question: Buffer): Promise<Buffer> {
    const { condition, ...times } = decodeMessage(TurnQuestion, question)
    if (!condition) return this.region.answer(question)
    const hasTurn = await this.contention.waitForTurn({ condition, ...times })
    return encodeMessage(Turn, { revision: hasTurn ? this.revision : 0 })
  }

  async close(): Promise<void> {
    this.contention.close()
    await this.region.close()
  }
}
