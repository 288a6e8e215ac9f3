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
import {
  collectMessage,
  type StreamableMessage,
  StreamedMessage,
} from '../../protocol/protobuf/streamed-message.ts'
import { isKvError, requireCaller } from '../errors.ts'
import type { KvLimits } from '../limits.ts'
import type { NewKvCommand } from '../machine/command.ts'
import type { CommandOutcome } from '../machine/kv-machine.ts'
import {
  type HeaderOf,
  type KvOperationKind,
  KvResponder,
  type OperationResponse,
  type OutcomeResponder,
} from '../machine/kv-responder.ts'
import { untilGone } from '../machine/repeated-reads.ts'
import type { WriteSession } from '../machine/sessions.ts'
import {
  Compare,
  DeleteRangeRequest,
  DeleteRangeResponse,
  KeyValue,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  RequestOp,
  TxnRequest,
  TxnResponse,
} from '../messages.ts'
import { checkTxn } from '../mvcc/check.ts'
import { spanOf } from '../mvcc/keys.ts'
import { checkRange, type RangePart, versionBytesOf } from '../mvcc/range.ts'
import { type MvccView, requireRevision } from '../mvcc/view.ts'
import type { RegionOperations } from '../regions/region-operations.ts'
import { afterCommit } from '../regions/region-router.ts'
import type { Regions } from '../regions/regions.ts'
import { type KeyListing, RoutedView } from '../regions/routed-reads.ts'
import type { ReadConsistency } from '../replica/read-barrier.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import { Contention } from './contention.ts'
import type { KvSpaceMonitor } from './kv-space-monitor.ts'
import { RequestLimiter, type WriteCaller } from './request-limiter.ts'
import { RoutedResponder } from './routed-responder.ts'
import { Watches } from './watches.ts'

export interface KvStoreOptions {
  /** The replica of the whole store, or of its root once it is split. */
  readonly region: RegionReplica
  readonly regions: Regions
  readonly limits: KvLimits
  readonly space: KvSpaceMonitor
  readonly clock: Clock
  /** Erases compacted values from the files of this broker. A store without files needs none. */
  readonly defragment?: () => Promise<void>
}

/** The client of a request. */
export interface KvCall extends WriteCaller {
  readonly headerOf: HeaderOf
}

const headerOf: HeaderOf = revision => ({ revision })
/** Number of large pages that are read into memory at the same time. */
const PAGES = 4

/** Asks for a turn at a contended key; see `Contention`. The numbers differ from those of other questions. */
const TurnQuestion = { condition: message(10, Compare), timeoutMs: int64(11), waitedMs: int64(12) }
/**
 * The revision of the leader when the turn began, or 0 if the transaction has got no turn. With regions, that
 * does not say which version of the key the leader knows.
 */
const Turn = { revision: int64(1), newest: message(2, KeyValue) }

export class KvStore {
  readonly region: RegionReplica
  readonly watches: Watches
  readonly limiter: RequestLimiter
  readonly contention: Contention
  readonly limits: KvLimits
  readonly space: KvSpaceMonitor
  /** The parts of a store that is split. */
  readonly routing: Regions
  readonly defragment: () => Promise<void>
  readonly #responder: KvResponder
  readonly #routed: RoutedResponder
  readonly #paging = new Semaphore(PAGES)

  constructor({ region, regions, limits, space, clock, defragment = async () => {} }: KvStoreOptions) {
    this.defragment = defragment
    this.#responder = new KvResponder(region.machine)
    this.#routed = new RoutedResponder(regions)
    this.routing = regions
    this.region = region
    this.limits = limits
    this.space = space
    this.watches = new Watches(region, limits, { router: regions.router, clock })
    this.contention = new Contention({
      clock,
      isLeading: () => region.isLeading,
      askForTurn: async question => {
        const answer = await region.ask(encodeMessage(TurnQuestion, question))
        const { revision, newest } = decodeMessage(Turn, answer)
        if (newest) this.contention.find(question.condition.key)?.learn(newest)
        if (!regions.isSplit) await region.whenReadable({ level: 'local', minRevision: revision })
        return revision > 0
      },
      watch: (key, signal) => {
        const options = { span: spanOf(key), startRevision: 0, isWanted: () => true }
        return regions.isSplit ? this.watches.watch(options, signal) : undefined
      },
    })
    region.observe({ onChanges: ({ events }) => regions.isSplit || this.contention.notice(events) })
    const route = async (encoded: Buffer, caller: RpcCaller | undefined) => {
      const outcome = await regions.transactions.run(encoded, caller)
      this.#routed.writtenRevision = Math.max(this.#routed.writtenRevision, outcome.revision)
      return outcome
    }
    this.limiter = new RequestLimiter({
      region,
      route,
      limits,
      space,
      contention: this.contention,
    })
  }

  /** Newest revision that this broker has applied, or of which it has heard if the store is split. */
  get revision(): number {
    return this.routing.isSplit ? this.routing.revision : this.region.machine.revision
  }

  get compactedRevision(): number {
    return (this.region.machine.shard ?? this.region.machine).compactedRevision
  }

  get regions(): RegionOperations {
    return this.routing.admin
  }

  /** Resolves when `revision` has every write that was answered before the call. */
  async whenCurrent(): Promise<void> {
    await this.region.whenCurrent()
    if (this.routing.isSplit) await this.routing.router.now()
  }

  /** Lets a reader see one revision of all keys. 0 means the newest that this broker knows. */
  async read<T>(wanted: number, run: (view: MvccView, newest: number) => Promise<T>): Promise<T> {
    if (!this.routing.isSplit) return this.region.machine.read(wanted, run)
    const { router } = this.routing
    const now = await router.now()
    requireRevision(wanted, { ...now, partialChanges: 0 })
    return run(new RoutedView(router, { revision: wanted || now.revision }), now.revision)
  }

  /** Reads keys. Without `reading`, the request says whether it must see every write. */
  async range(
    wanted: Partial<RangeRequest>,
    reading?: ReadConsistency,
    caller?: RpcCaller,
  ): Promise<EncodableMessage<typeof RangeResponse>> {
    return collectMessage(RangeResponse, await this.serveRange(wanted, reading, { caller, headerOf }))
  }

  /** Like `range`, but stops after about `bytesMax`. The response then has `more`, and no `count`. */
  async page(
    wanted: Partial<RangeRequest>,
    reading: ReadConsistency | undefined,
    bytesMax: number,
  ): Promise<EncodableMessage<typeof RangeResponse>> {
    const response = await this.serveRange(wanted, reading, { headerOf })
    if (!(response instanceof StreamedMessage)) return response
    const firstParts = async function* (): AsyncIterable<Partial<RangePart>> {
      let bytes = 0
      for await (const part of response.parts() as AsyncIterable<Partial<RangePart>>) {
        if (bytes >= bytesMax && part.kvs?.length) return yield { more: true }
        for (const version of part.kvs ?? []) bytes += versionBytesOf(version)
        yield part
      }
    }
    return this.#paging.run(() =>
      collectMessage(RangeResponse, new StreamedMessage(firstParts, () => response.release())),
    )
  }

  /** Like `range`. Stops reading, and throws, when the client has gone. */
  async serveRange(
    wanted: Partial<RangeRequest>,
    reading: ReadConsistency | undefined,
    call: KvCall,
  ): Promise<StreamableMessage<typeof RangeResponse>> {
    const request = completeMessage(RangeRequest, wanted)
    checkRange(request)
    if (reading?.level === 'log') return this.serveOperation('range', request, call)
    const read = async () => {
      const wanted = reading ?? { level: request.serializable ? 'local' : 'index' }
      if (!this.routing.isSplit) await this.region.whenReadable(wanted)
      await this.region.machine.readScheduler.begin()
      requireCaller(call.caller)
      const meter = untilGone(call.caller)
      try {
        if (!this.routing.isSplit) return await this.#responder.range(request, call.headerOf, 0, meter)
      } catch (error) {
        if (!isKvError(error, 'WRONG_REGION')) throw error
        await this.region.machine.writing
      }
      return this.#routed.range(request, wanted, call.headerOf, meter)
    }
    return this.limiter.run(0, read, call.owner)
  }

  async put(
    wanted: Partial<PutRequest>,
    session?: WriteSession,
  ): Promise<EncodableMessage<typeof PutResponse>> {
    const request = completeMessage(PutRequest, wanted)
    return collectMessage(PutResponse, await this.serveOperation('put', request, { session, headerOf }))
  }

  async deleteRange(
    wanted: Partial<DeleteRangeRequest>,
    session?: WriteSession,
  ): Promise<EncodableMessage<typeof DeleteRangeResponse>> {
    const request = completeMessage(DeleteRangeRequest, wanted)
    return collectMessage(
      DeleteRangeResponse,
      await this.serveOperation('deleteRange', request, { session, headerOf }),
    )
  }

  /** Carries out one operation, which is a transaction with nothing else. */
  async serveOperation<Kind extends KvOperationKind>(
    kind: Kind,
    request: NonNullable<RequestOp[Kind]>,
    call: KvCall,
  ): Promise<OperationResponse<Kind>> {
    const txn = { compare: [], success: [completeMessage(RequestOp, { [kind]: request })], failure: [] }
    checkTxn(txn, this.limits)
    const respond = (outcome: CommandOutcome) =>
      this.#responderOf(outcome).operation(kind, outcome, call.headerOf, call.caller)
    return this.limiter.transact(txn, call, respond)
  }

  /** Carries out a transaction. With a session, it is carried out once, even if it is sent again. */
  async transact(
    wanted: Partial<TxnRequest>,
    session?: WriteSession,
    { caller, owner }: Omit<WriteCaller, 'session'> = {},
  ): Promise<TxnResponse> {
    const txn = completeMessage(TxnRequest, wanted)
    return collectMessage(TxnResponse, await this.serveTxn(txn, { session, caller, owner, headerOf }))
  }

  async serveTxn(txn: TxnRequest, call: KvCall): Promise<StreamableMessage<typeof TxnResponse>> {
    checkTxn(txn, this.limits)
    const respond = (outcome: CommandOutcome) =>
      this.#responderOf(outcome).txn(outcome, call.headerOf, call.caller)
    return this.limiter.transact(txn, call, respond)
  }

  /** Forgets what was replaced before a revision. Returns the newest revision. */
  async compact(revision: number, isPhysical = false): Promise<number> {
    const newest = await this.#compact(revision, command => this.propose(command), isPhysical)
    if (isPhysical) await this.region.cleaner.run()
    return newest
  }

  /** Like `compact`, when the store does it by itself. That needs no room among the requests of clients. */
  autoCompact(revision: number): Promise<number> {
    return this.#compact(revision, command => this.region.propose(command))
  }

  /** Ends a lease, and deletes its keys. Returns the revision of the store. `isOwn` passes the limits. */
  async revoke(lease: bigint, isOwn = false): Promise<number> {
    const { revision } = await (isOwn ? this.region : this).propose({ revoke: { lease } })
    if (!this.routing.isSplit) return revision
    return this.routing.transactions.endLease(lease).catch(error => Promise.reject(afterCommit(error)))
  }

  /** Yields the keys of a lease as this broker knows them. */
  async *keysOf(lease: bigint): AsyncIterable<Buffer[]> {
    if (this.routing.isSplit) return yield* this.routing.keysOf(lease)
    const listing = await this.listKeysOf(lease)
    try {
      yield* listing.read()
    } finally {
      listing.release()
    }
  }

  /** Like `keysOf`, but the same keys can be read again until they are released. */
  async listKeysOf(lease: bigint, caller?: RpcCaller): Promise<{ read: KeyListing; release(): void }> {
    const { machine } = this.region
    if (machine.shard) return { read: await this.routing.listKeysOf(lease, caller), release: () => {} }
    const snapshot = machine.snapshot()
    return { read: () => machine.keysOf(lease, snapshot), release: () => snapshot.release() }
  }

  /**
   * Resolves when a watch may begin. A watch without a start only reports what comes after the call, but this
   * broker may not have applied yet what was answered before. If there is no leader, the watch begins with
   * what this broker has. Throws if that is nothing, because its state is still to come from a checkpoint.
   */
  async whenWatchable(startRevision: number): Promise<void> {
    if (startRevision === 0) await this.whenCurrent().catch(() => this.region.machine.requireComplete())
  }

  /** Carries out the command of a client, if the limits allow it. */
  propose(command: NewKvCommand): Promise<CommandOutcome> {
    return this.limiter.propose(command)
  }

  /** Answers a question of another broker, because this one leads the store. */
  async answer(question: Buffer): Promise<Buffer> {
    const { condition, ...times } = decodeMessage(TurnQuestion, question)
    if (!condition) return this.region.answer(question)
    const hasTurn = await this.contention.waitForTurn({ condition, ...times })
    const newest = this.routing.isSplit ? this.contention.find(condition.key)?.newest : undefined
    return encodeMessage(Turn, { revision: hasTurn ? this.revision : 0, newest })
  }

  async close(): Promise<void> {
    this.contention.close()
    await this.region.close()
  }

  #responderOf({ isRouted }: CommandOutcome): OutcomeResponder {
    return isRouted ? this.#routed : this.#responder
  }

  async #compact(
    revision: number,
    propose: (command: NewKvCommand) => Promise<CommandOutcome>,
    isPhysical = false,
  ) {
    try {
      if (!this.routing.isSplit) return (await propose({ compact: { revision } })).revision
    } catch (error) {
      if (!isKvError(error, 'WRONG_REGION')) throw error
    }
    return this.routing.compact(revision, isPhysical)
  }
}
