/**
 * Carries out the plan of a transaction, and notes its changes in a draft. Operations see what earlier
 * operations have changed.
 *
 * The memory for a transaction does not depend on the keys that it reads or deletes:
 * - Its changes are written in parts.
 * - Its response has only small results. Any other read is deferred: the response notes the moment, and the
 *   broker of the client reads that moment from the history later. So no replica reads for a client that it
 *   does not have, and no write waits for a read.
 */
import { isPromise } from '../../base/built-ins.ts'
import {
  completeMessage,
  type DecodedMessage,
  encodeMessage,
  int64,
  message,
} from '../../protocol/protobuf/protobuf-message.ts'
import {
  type DeleteRangeRequest,
  type PutRequest,
  RangeRequest,
  type ResponseOp,
  TxnResponse,
} from '../messages.ts'
import { spanOf } from './keys.ts'
import { type RangePart, responseWith, versionBytesOf } from './range.ts'
import type { TxnPlan } from './transaction-plan.ts'
import {
  type EngineReader,
  type KeyVersion,
  lookupCostOf,
  type MvccView,
  type Revisions,
  viewAt,
} from './view.ts'
import type { WriteSet } from './write-set.ts'

/** A result that is left out of a response: the keys of a range, or the previous versions of a write. */
export const DeferredRead = {
  /**
   * Number of the operation in the response, from 0 on. A nested transaction counts before its operations.
   */
  operation: int64(1),
  /** The keys and their revision. */
  range: message(2, RangeRequest),
  /** Number of changes of the revision after that one which the read sees, too. */
  changes: int64(3),
}
export type DeferredRead = DecodedMessage<typeof DeferredRead>

/** Size of the results that a response has itself. */
export const RESULT_BYTES_MAX = 64 << 10
/**
 * Number of neighbouring keys from which on one range deletion is cheaper for the engine than single ones.
 */
const RUN_KEYS_MIN = 200

export interface MvccTransactionOptions {
  readonly engine: EngineReader
  /** The revisions of the store before the command. */
  readonly revisions: Revisions
  readonly writeSet: WriteSet
  /** Writes what the draft has. Undefined if the command must be written in one piece. */
  readonly writePart: (() => Promise<void>) | undefined
  /** Returns the view of an earlier revision, if `engine` does not have the keys. */
  readonly viewAt?: (revision: number) => MvccView
}

export class MvccTransaction {
  readonly #options: MvccTransactionOptions
  readonly reads: DeferredRead[] = []
  /** Memory for the results in the response. */
  resultBytes = 0
  /** Number of the present operation. */
  #operation = -1
  #lastHeader: { readonly revision: number } | undefined

  constructor(options: MvccTransactionOptions) {
    this.#options = options
  }

  async run({ succeeded, steps }: TxnPlan): Promise<TxnResponse> {
    const responses: ResponseOp[] = []
    for (const step of steps) {
      this.#operation++
      if ('steps' in step)
        responses.push({ txn: encodeMessage(TxnResponse, { header: {}, ...(await this.run(step)) }) })
      else if (step.range) responses.push({ range: await this.#range(step.range) })
      else if (step.put) {
        // Hot path: a put waits only if it must.
        const found = this.#options.writeSet.get(step.put.key)
        const previous = isPromise(found) ? await found : found
        responses.push({ put: this.#put(step.put, previous) })
        const resting = this.#rest(previous)
        if (resting) await resting
      } else if (step.deleteRange) responses.push({ deleteRange: await this.#deleteRange(step.deleteRange) })
      else responses.push({}) // a client may send an operation without content
    }
    return { succeeded, responses }
  }

  /** Returns whether the response has room for a version, and takes the room. */
  #keeps(version: KeyVersion): boolean {
    if (this.resultBytes + versionBytesOf(version) > RESULT_BYTES_MAX) return false
    this.resultBytes += versionBytesOf(version)
    return true
  }

  /** Returns the result of a range request, or undefined if it is deferred. */
  async #read(view: MvccView, request: RangeRequest): Promise<RangePart | undefined> {
    if (request.rangeEnd.length > 0) return undefined
    const version = await view.get(request.key)
    await this.#rest(version)
    const result = responseWith(version, request)
    return result.kvs.every(one => this.#keeps(one)) ? result : undefined
  }

  async #range(request: RangeRequest) {
    const { engine, revisions, writeSet } = this.#options
    const { revision } = request
    const isCurrent = revision <= 0 || revision === writeSet.revision
    const view = isCurrent
      ? writeSet
      : (this.#options.viewAt?.(revision) ?? viewAt(revision, engine, revisions))
    const result = await this.#read(view, request)
    if (!result && isCurrent) this.#defer(request, writeSet.changeCount)
    else if (!result) this.reads.push({ operation: this.#operation, range: request, changes: 0 })
    return { header: this.#header, ...result }
  }

  #put(
    { key, value, lease, ignoreValue, ignoreLease, prevKv }: PutRequest,
    previous: KeyVersion | undefined,
  ) {
    const { writeSet } = this.#options
    const isKept = prevKv && previous && this.#keeps(previous)
    if (prevKv && previous && !isKept) this.#defer({ key }, writeSet.changeCount)
    writeSet.put(key, ignoreValue ? previous!.value : value, ignoreLease ? previous!.lease : lease, previous)
    return { header: this.#header, prevKv: isKept ? previous : undefined }
  }

  async #deleteRange({ key, rangeEnd, prevKv }: DeleteRangeRequest) {
    const { writeSet, writePart } = this.#options
    const { changeCount } = writeSet
    const span = spanOf(key, rangeEnd)
    const one = rangeEnd.length === 0 ? await writeSet.get(key) : undefined
    let prevKvs: KeyVersion[] | undefined = []
    for await (const versions of rangeEnd.length > 0 ? writeSet.scan(span) : [one ? [one] : []]) {
      for (const version of versions) {
        if (prevKv && prevKvs && this.#keeps(version)) prevKvs.push(version)
        else if (prevKv) prevKvs = undefined
      }
      if (writePart && versions.length >= RUN_KEYS_MIN) writeSet.deleteRun(versions)
      else for (const version of versions) writeSet.delete(version)
      if (writeSet.hasPart) await writePart?.()
    }
    writeSet.hide(span)
    if (!prevKvs) this.#defer({ key, rangeEnd }, changeCount)
    await this.#rest(one)
    return { header: this.#header, deleted: writeSet.changeCount - changeCount, prevKvs: prevKvs ?? [] }
  }

  /** Leaves it to the broker of the client to read keys as they were after some changes of this command. */
  #defer(wanted: Partial<RangeRequest>, changes: number): void {
    const range = completeMessage(RangeRequest, { ...wanted, revision: this.#options.revisions.revision })
    this.reads.push({ operation: this.#operation, range, changes })
  }

  /** Called after an operation that has looked up a version. Returns a promise if the next one must wait. */
  #rest(version: KeyVersion | undefined): Promise<void> | undefined {
    const { engine, writeSet, writePart } = this.#options
    return writePart && writeSet.hasPart ? writePart() : engine.pause?.(lookupCostOf(version))
  }

  /** The revision that an operation reports: the new one as soon as something has changed. */
  get #header(): { readonly revision: number } {
    const { writeSet, revisions } = this.#options
    const revision = writeSet.isEmpty ? revisions.revision : writeSet.revision
    if (this.#lastHeader?.revision !== revision) this.#lastHeader = { revision }
    return this.#lastHeader
  }
}
