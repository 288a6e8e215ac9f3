/**
 * Makes the responses that have keys, from a snapshot of the machine.
 *
 * A response is made at once if that reads little. Otherwise it is streamed: it keeps the snapshot, and reads
 * each part when the server has room for it. So a response can have any size, and one that waits for a slow
 * client takes no memory.
 */
import { isPromise } from '../../base/built-ins.ts'
import type { RpcCaller } from '../../base/rpc.ts'
import { Semaphore } from '../../base/semaphore.ts'
import {
  decodeStored,
  type EncodableMessage,
  encodeMessage,
  message,
  type ProtobufFields,
  repeated,
} from '../../protocol/protobuf/protobuf-message.ts'
import {
  collectMessage,
  type MessagePart,
  type StreamableMessage,
  StreamedMessage,
} from '../../protocol/protobuf/streamed-message.ts'
import type { EngineEntry } from '../../storage/engine.ts'
import { KvError } from '../errors.ts'
import {
  DeleteRangeResponse,
  PutResponse,
  type RangeRequest,
  RangeResponse,
  type ResponseHeader,
  ResponseOp,
  TxnResponse,
} from '../messages.ts'
import { type KvSpan, spanOf } from '../mvcc/keys.ts'
import { type RangePart, readRange, responseWith, versionBytesOf } from '../mvcc/range.ts'
import { DeferredRead } from '../mvcc/transaction.ts'
import { type EngineReader, viewAt } from '../mvcc/view.ts'
import type { CommandOutcome, KvMachine } from './kv-machine.ts'
import type { MachineSnapshot } from './machine-snapshot.ts'
import type { KvMachineState } from './machine-state.ts'
import { meteredSource, type ReadMeter, RepeatedReads, untilGone } from './repeated-reads.ts'
import { requireOwned } from './shard-commands.ts'

export type KvHeader = EncodableMessage<typeof ResponseHeader>
/** Returns the header of a response. Servers add what they know of the cluster. */
export type HeaderOf = (revision: number) => KvHeader

/** The responses to single operations. */
const responseFields = { range: RangeResponse, put: PutResponse, deleteRange: DeleteRangeResponse }
export type KvOperationKind = keyof typeof responseFields
export type OperationResponse<Kind extends KvOperationKind> = StreamableMessage<(typeof responseFields)[Kind]>

/** Yields the parts of a range, as it was after some changes of the revision that follows the wanted one. */
export type RangePartReader = (
  request: RangeRequest,
  changes?: number,
  meter?: ReadMeter,
) => AsyncIterable<RangePart>
type ReadDeferred = (deferred: DeferredRead) => AsyncIterable<RangePart>
export type ResponseParts = () => AsyncIterable<MessagePart<ProtobufFields>>

/** The response to a transaction, with the reads whose results it lacks. */
const Incomplete = { txn: message(1, TxnResponse), reads: repeated(message(2, DeferredRead)) }

/** Size of the entries that are read for a response which is made at once. */
const SMALL_BYTES = 128 << 10
const ENTRY_OVERHEAD = 64
const IS_LARGE = new Error('the response must be streamed')
/** Number of sorts that can have 16 MiB at the same time. */
const SORTS = 2

/** Completes the outcomes of commands. A subclass knows where their deferred reads are. */
export abstract class OutcomeResponder {
  /** Returns the response to a transaction, and takes over the snapshot of its outcome. */
  async txn(
    outcome: CommandOutcome,
    headerOf: HeaderOf,
    caller?: RpcCaller,
  ): Promise<StreamableMessage<typeof TxnResponse>> {
    const { reads, revision } = outcome
    const txn = { ...outcome.txn, header: headerOf(revision) }
    if (reads.length === 0) return txn
    // A streamed response may wait long for its client. Encoded, it takes no more memory than the request.
    const encoded = encodeMessage(Incomplete, { txn, reads })
    let repeated: RepeatedReads | undefined = new RepeatedReads(reads)
    let readDeferred!: ReadDeferred
    const response = await this.complete(TxnResponse, outcome, read => {
      readDeferred = deferred =>
        read(deferred.range!, deferred.changes, untilGone(caller, repeated?.meterOf(deferred)))
      return completing(encoded, readDeferred)
    })
    if (!(response instanceof StreamedMessage)) return response
    try {
      // Once a response in JSON has begun, it cannot carry an error. So the repeated reads are tried first.
      for (const deferred of repeated.reads) for await (const _ of readDeferred(deferred));
      repeated = undefined
      return response
    } catch (error) {
      response.release()
      throw error
    }
  }

  /** Like `txn`, for the only operation of a transaction. */
  async operation<Kind extends KvOperationKind>(
    kind: Kind,
    outcome: CommandOutcome,
    headerOf: HeaderOf,
    caller?: RpcCaller,
  ): Promise<OperationResponse<Kind>> {
    const known: object | undefined = outcome.txn!.responses?.[0]?.[kind]
    const response = { ...known, header: headerOf(outcome.revision) }
    if (outcome.reads.length === 0) return response as OperationResponse<Kind>
    const { range, changes } = outcome.reads[0]!
    return this.complete(responseFields[kind], outcome, read =>
      responsePartsOf(kind, response, () => read(range!, changes, untilGone(caller))),
    )
  }

  /** A streamed response has the parts from the last call of `make`. */
  protected abstract complete<F extends ProtobufFields>(
    fields: F,
    outcome: CommandOutcome,
    make: (read: RangePartReader) => ResponseParts,
  ): Promise<StreamableMessage<F>>
}

export class KvResponder extends OutcomeResponder {
  readonly #machine: KvMachine
  readonly #sorting = new Semaphore(SORTS)

  constructor(machine: KvMachine) {
    super()
    this.#machine = machine
  }

  /**
   * Reads a range. The caller must release a streamed response. A replica of a region needs its resolved
   * revision, and throws WRONG_REGION without it, or if it does not own the keys.
   */
  async range(
    wanted: RangeRequest,
    headerOf: HeaderOf,
    resolved = 0,
    meter?: ReadMeter,
  ): Promise<StreamableMessage<typeof RangeResponse>> {
    const snapshot = this.#machine.snapshot()
    let isStreamed = false
    try {
      const state = await this.#machine.stateOf(snapshot)
      if (state.shard && !resolved) throw new KvError('WRONG_REGION')
      if (resolved) requireOwned(state.shard, [spanOf(wanted.key, wanted.rangeEnd)])
      const request = resolved ? { ...wanted, revision: resolved } : wanted
      const header = headerOf(resolved || state.revision)
      const view = viewAt(request.revision, snapshot, state)
      if (request.rangeEnd.length === 0) {
        // Hot path: a single key needs no parts.
        const version = await view.get(request.key)
        if (!version || versionBytesOf(version) < SMALL_BYTES)
          return { ...responseWith(version, request), header }
        // The value was read, although the response may never be sent.
        await this.#machine.readScheduler.encode(versionBytesOf(version))
      }
      const response = await this.#respond(RangeResponse, snapshot, state, read =>
        responsePartsOf('range', { header }, () => read(request, 0, meter)),
      )
      isStreamed = response instanceof StreamedMessage
      return response
    } finally {
      if (!isStreamed) snapshot.release()
    }
  }

  protected override async complete<F extends ProtobufFields>(
    fields: F,
    { snapshot, reads }: CommandOutcome,
    make: (read: RangePartReader) => ResponseParts,
  ): Promise<StreamableMessage<F>> {
    let response: StreamableMessage<F> | undefined
    try {
      const state = await this.#machine.stateOf(snapshot!)
      // Only the response to a repeated write can be that old.
      if (reads.some(({ range }) => range!.revision < state.compactedRevision))
        throw new KvError('RESULT_COMPACTED')
      response = await this.#respond(fields, snapshot!, state, make)
      return response
    } finally {
      if (!(response instanceof StreamedMessage)) snapshot!.release()
    }
  }

  /** Makes a response if it is small. Otherwise returns a streamed one, which releases the snapshot. */
  async #respond<F extends ProtobufFields>(
    fields: F,
    snapshot: MachineSnapshot,
    state: KvMachineState,
    make: (read: RangePartReader) => ResponseParts,
  ): Promise<StreamableMessage<F>> {
    const streamedFrom = (engine: EngineReader, release?: () => void) =>
      new StreamedMessage(make(this.#readerOf(engine, snapshot, state)), release) as StreamedMessage<F>
    try {
      return await collectMessage(fields, streamedFrom(smallPartOf(snapshot)))
    } catch (error) {
      if (error !== IS_LARGE) throw error
      return streamedFrom(snapshot, () => snapshot.release())
    }
  }

  #readerOf(engine: EngineReader, snapshot: MachineSnapshot, state: KvMachineState): RangePartReader {
    const { counter, readScheduler } = this.#machine
    const sorting = this.#sorting
    return async function* (request, changes = 0, meter) {
      const revision = request.revision > 0 ? request.revision : state.revision
      const whole = viewAt(revision, snapshot, state, changes)
      const view = viewAt(revision, engine, state, changes)
      const source = {
        view,
        sorting,
        pause: (entries: number) => snapshot.pause(entries),
        // The counter knows only whole revisions.
        count: (span: KvSpan) =>
          changes > 0 ? view.count(span) : counter.count(span, whole, revision, snapshot.generation),
      }
      for await (const part of readRange(meteredSource(source, changes, meter), request)) {
        await readScheduler.encode(part.kvs.reduce((bytes, one) => bytes + versionBytesOf(one), 0))
        yield part
      }
    }
  }
}

/** Returns the parts of the response to an operation. `known` has everything except the keys. */
export function responsePartsOf(
  kind: KvOperationKind,
  known: object,
  read: () => AsyncIterable<RangePart>,
): ResponseParts {
  return async function* () {
    yield known as MessagePart<ProtobufFields>
    for await (const part of read()) {
      if (kind === 'range') yield { ...part }
      else yield kind === 'put' ? { prevKv: part.kvs[0] } : { prevKvs: part.kvs }
    }
  }
}

/** Returns the parts of an `Incomplete` response. It is decoded when it is first read. */
function completing(encoded: Buffer, read: ReadDeferred): ResponseParts {
  let parts: ResponseParts | undefined
  return () => {
    if (parts) return parts()
    const { txn, reads } = decodeStored(Incomplete, encoded)
    parts = txnPartsOf(txn!, reads, read)
    return parts()
  }
}

/** Returns the parts of the response to a transaction, with the results of its deferred reads. */
function txnPartsOf(
  response: TxnResponse,
  reads: readonly DeferredRead[],
  read: ReadDeferred,
): ResponseParts {
  const deferred = new Map(reads.map(one => [one.operation, one]))
  let operation = 0
  const partOf = (response: ResponseOp): MessagePart<ProtobufFields> => {
    const pending = deferred.get(operation++)
    const kind = (Object.keys(ResponseOp) as (keyof ResponseOp)[]).find(name => response[name])
    if (kind === 'txn') return nest(kind, all(decodeStored(TxnResponse, Buffer.from(response.txn!))))
    if (!kind || !pending) return { responses: [response] }
    return nest(
      kind,
      responsePartsOf(kind, { ...response[kind] }, () => read(pending)),
    )
  }
  const all = ({ responses = [], ...rest }: TxnResponse) => listOf([rest, ...responses.map(partOf)])
  return all(response)
}

/** Returns the part of a transaction's response that has the response to one operation. */
function nest(kind: string, parts: ResponseParts): MessagePart<ProtobufFields> {
  return ['responses', new StreamedMessage(listOf([[kind, new StreamedMessage(parts)]]))]
}

function listOf(parts: readonly MessagePart<ProtobufFields>[]): ResponseParts {
  return async function* () {
    yield* parts
  }
}

/** Returns a reader that throws `IS_LARGE` when it has read more than a small response needs. */
function smallPartOf(snapshot: MachineSnapshot): EngineReader {
  let left = SMALL_BYTES
  const spend = (bytes: number) => {
    left -= ENTRY_OVERHEAD + bytes
    if (left < 0) throw IS_LARGE
  }
  const trackValue = (value: Buffer | undefined) => {
    spend(value?.length ?? 0)
    return value
  }
  const trackEntries = (entries: readonly EngineEntry[]) => {
    for (const { key, value } of entries) spend(key.length + value.length)
    return entries
  }
  return {
    get: key => then(snapshot.get(key), trackValue),
    scan: (range, options) => {
      const scan = snapshot.scan(range, options)
      return { take: max => then(scan.take(max), trackEntries), close: scan.close }
    },
    pause: entries => snapshot.pause(entries),
  }
}

function then<T>(result: T | Promise<T>, next: (value: T) => T): T | Promise<T> {
  return isPromise(result) ? result.then(next) : next(result)
}
