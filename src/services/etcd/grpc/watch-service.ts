/**
 * etcd's service `Watch`: one stream carries the watches of a client.
 *
 * The client creates and cancels watches with messages on the stream. Each answer names its watch. A watch
 * that cannot be created is answered as created and cancelled, as etcd does.
 *
 * Invariants:
 * - A stream does one thing at a time. It takes the changes of a watch only when the answer before has left.
 * - A progress notification names a revision up to which all events are sent, and after which none is.
 * - A client gets only events of keys that it may read. Unlike in etcd, a watch ends when that right is lost.
 */
import { ownCopyOf } from '../../../base/buffer-pool.ts'
import type { Clock, Timer } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import { AccessPermit } from '../../../kv/access/access-permit.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError } from '../../../kv/errors.ts'
import { CompactedError } from '../../../kv/machine/history.ts'
import { EventType } from '../../../kv/messages.ts'
import { isInSpan, spanOf } from '../../../kv/mvcc/keys.ts'
import { KV_KEY_BYTES_MAX } from '../../../kv/mvcc/range.ts'
import type { KvEvent } from '../../../kv/mvcc/write-set.ts'
import type { Watcher } from '../../../kv/server/watcher.ts'
import type { DecodedMessage } from '../../../protocol/protobuf/protobuf-message.ts'
import { STATUS_NAMES } from './call-counts.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethods, type MessageStream, streaming } from './method.ts'
import { type WatchCreateRequest, WatchFilter, WatchRequest, WatchResponse } from './watch-messages.ts'
import { type WatchRecipient, WatchResponses } from './watch-responses.ts'

type Create = DecodedMessage<typeof WatchCreateRequest>
type Stream = MessageStream<typeof WatchRequest, typeof WatchResponse>

/** The id in answers that belong to no watch. */
const NO_WATCH = -1n
/** There are two filters. A stream keeps its last request, in which each byte of them takes eight. */
const FILTERS_MAX = 100
/** The smallest key. */
const FIRST_KEY = Buffer.of(0)
/** Time after which a request for progress is tried again, if a watch was behind. */
const PROGRESS_RETRY_MS = 20

export interface WatchMethodsOptions {
  readonly clock: Clock
  /** Time after which a quiet watch tells its revision, if the client wants that. */
  readonly progressMs: number
  readonly authorizer: KvAuthorizer
}

export function watchMethods(node: KvServingNode, options: WatchMethodsOptions): EtcdMethods {
  const answers = new WatchResponses(node)
  const serve = (stream: Stream) => new WatchStream(node, stream, answers, options).serve()
  return { Watch: streaming(WatchRequest, WatchResponse, serve) }
}

/** A watch of a client. */
interface Running extends WatchRecipient {
  readonly watcher: Watcher
  readonly permit: AccessPermit
  readonly startRevision: number
  readonly progressNotify: boolean
  /** Whether nothing was sent for this watch since the last progress notification was due. */
  isQuiet: boolean
}

class WatchStream {
  readonly #node: KvServingNode
  readonly #stream: Stream
  readonly #answers: WatchResponses
  readonly #options: WatchMethodsOptions
  readonly #running = new Map<bigint, Running>()
  /** The ids of watches that have failed. As in etcd, each remains taken until the client cancels it. */
  readonly #failed = new Set<bigint>()
  readonly #mutex = new Semaphore(1)
  readonly #over = Promise.withResolvers<void>()
  #isOver = false
  #nextId = 0n
  /** Highest revision of an answer with events or with progress. */
  #sentRevision = 0
  /** The restores of the store to which that revision belongs. */
  #restores = 0
  #periodic: Timer | undefined
  /** Exists while a request for progress waits for a watch. Further requests share its answer. */
  #retry: Timer | undefined

  constructor(node: KvServingNode, stream: Stream, answers: WatchResponses, options: WatchMethodsOptions) {
    this.#node = node
    this.#stream = stream
    this.#answers = answers
    this.#options = options
  }

  /** Resolves when the client has gone. A client that has sent its last request still gets changes. */
  async serve(): Promise<void> {
    const { signal } = this.#stream
    onAbort(signal, () => this.#over.resolve())
    this.#readRequests().catch(this.#over.reject)
    try {
      await this.#over.promise
    } finally {
      this.#isOver = true
      this.#periodic?.cancel()
      this.#retry?.cancel()
      for (const { watcher } of this.#running.values()) watcher.close()
      this.#running.clear()
    }
  }

  async #readRequests(): Promise<void> {
    for await (const { create, cancel, progress } of this.#stream.requests) {
      if (create) await this.#create(create)
      if (cancel) await this.#inTurn(() => this.#cancel(cancel.watchId))
      const { revision } = this.#node.store
      if (progress) await this.#inTurn(() => this.#tellProgress(revision))
      if (this.#isOver) return
      await this.#node.store.watches.whenAnswerable()
    }
  }

  /** Does some work after that which waits already. An error ends the stream. */
  #inTurn(work: () => Promise<void>): Promise<void> {
    return this.#mutex.run(work).catch(this.#over.reject)
  }

  async #create(request: Create): Promise<void> {
    if (request.filters.length > FILTERS_MAX) throw new KvError('REQUEST_TOO_LARGE')
    // A slice would keep the whole message in memory.
    const key = request.key.length > 0 ? ownCopyOf(request.key) : FIRST_KEY
    const create = { ...request, key, rangeEnd: ownCopyOf(request.rangeEnd) }
    const permit = permitOf(create, this.#options.authorizer, this.#stream)
    const denial = await permit.check()?.catch(reasonOf)
    if (!denial) await this.#node.store.whenWatchable(create.startRevision)
    await this.#inTurn(async () => {
      if (this.#isOver) return
      const cancelReason = denial || this.#refusalOf(create, permit)
      if (cancelReason) await this.#send({ watchId: NO_WATCH, created: true, canceled: true, cancelReason })
      else await this.#send({ watchId: this.#begin(create, permit), created: true })
    })
  }

  /** Begins a watch, and returns its id. */
  #begin(create: Create, permit: AccessPermit): bigint {
    const { startRevision, prevKv, fragment, progressNotify } = create
    let { watchId } = create
    if (watchId === 0n) {
      while (this.#isTaken(this.#nextId)) this.#nextId++
      watchId = this.#nextId++
    }
    const { restores } = this.#node.store.region.machine
    if (restores !== this.#restores) this.#sentRevision = 0
    this.#restores = restores
    const wantsPuts = !create.filters.includes(WatchFilter.NOPUT)
    const wantsDeletions = !create.filters.includes(WatchFilter.NODELETE)
    const isWanted = ({ type }: KvEvent) => (type === EventType.PUT ? wantsPuts : wantsDeletions)
    const deliver = () => this.#deliver(running).then(() => watcher.done())
    const watcher: Watcher = this.#node.store.watches.open(
      { span: spanOf(create.key, create.rangeEnd), startRevision, isWanted, owner: permit.user },
      () => void this.#inTurn(deliver),
    )
    const running = {
      watchId,
      watcher,
      permit,
      startRevision,
      prevKv,
      fragment,
      progressNotify,
      isQuiet: true,
    }
    this.#running.set(watchId, running)
    if (progressNotify) this.#periodic ??= this.#startPeriod()
    return watchId
  }

  #isTaken(watchId: bigint): boolean {
    return this.#running.has(watchId) || this.#failed.has(watchId)
  }

  #refusalOf({ key, rangeEnd, watchId, startRevision }: Create, { user }: AccessPermit): string | undefined {
    if (Math.max(key.length, rangeEnd.length) > KV_KEY_BYTES_MAX)
      return new KvError('REQUEST_TOO_LARGE').message
    if (startRevision < 0) return new KvError('COMPACTED').message
    if (!isInSpan(key, spanOf(key, rangeEnd))) return 'mvcc: watcher range is empty'
    if (watchId !== 0n && this.#isTaken(watchId))
      return 'mvcc: duplicate watch ID provided on the WatchStream'
    const { limits, watches } = this.#node.store
    // One stream leaves half of the watches to the others.
    if (this.#running.size + this.#failed.size < limits.max.watchers / 2)
      return watches.validateCapacity(user)?.message
    limits.recordHit('watchers')
    return new KvError('TOO_MANY_REQUESTS').message
  }

  /** Sends the next changes of a watch up to a revision, or why the watch has ended. */
  async #deliver(running: Running, upTo?: number): Promise<void> {
    try {
      const changes = await running.watcher.take(upTo)
      if (!changes) return
      running.isQuiet = false
      this.#sentRevision = Math.max(this.#sentRevision, changes.revision)
      for (const answer of this.#answers.of(changes, running)) {
        const checking = running.permit.check()
        if (checking) await checking.catch(deny)
        await this.#stream.send(answer)
      }
    } catch (error) {
      // If the store has stopped, the stream ends. Then the client goes on with its watches in another one.
      if (!(error instanceof KvError) || error.error === 'STOPPED') throw error
      await this.#fail(running, error)
    } finally {
      running.watcher.release()
    }
  }

  async #fail({ watchId, watcher }: Running, error: KvError): Promise<void> {
    watcher.close()
    this.#running.delete(watchId)
    this.#failed.add(watchId)
    const { compactedRevision } = this.#node.store
    const compactRevision = error instanceof CompactedError ? error.firstRevision : compactedRevision
    const reason = error.error === 'COMPACTED' ? { compactRevision } : { cancelReason: error.message }
    await this.#send({ watchId, canceled: true, ...reason }, 0)
  }

  async #cancel(watchId: bigint): Promise<void> {
    if (!this.#isTaken(watchId)) return // etcd does not answer either
    this.#running.get(watchId)?.watcher.close()
    this.#running.delete(watchId)
    this.#failed.delete(watchId)
    await this.#send({ watchId, canceled: true })
  }

  // --- Progress: the revision up to which the client has got all changes

  /** Answers a request for the progress of all watches together, with at least the revision of its time. */
  async #tellProgress(revisionMin: number): Promise<void> {
    const all = [...this.#running.values()]
    this.#retry?.cancel()
    if (all.length === 0 || all.some(one => this.#isFuture(one))) return // etcd does not answer either
    await this.#node.store.watches.advance(all.map(({ watcher }) => watcher))
    const revision = all.reduce((lowest, { watcher }) => Math.min(lowest, watcher.knownRevision), Infinity)
    if (revision < Math.max(revisionMin, this.#sentRevision)) {
      const retry = () => void this.#inTurn(() => this.#tellProgress(revisionMin))
      this.#retry = this.#options.clock.after(PROGRESS_RETRY_MS, retry, 'watch-progress-retry')
      return
    }
    for (const one of all) while (one.watcher.hasNews(revision)) await this.#deliver(one, revision)
    await this.#sendProgress(NO_WATCH, revision)
  }

  /** Returns whether a client that resumed after the present revision would begin a watch too early. */
  #isFuture({ startRevision }: Running): boolean {
    return startRevision > this.#node.store.revision + 1
  }

  #startPeriod(): Timer {
    const { clock, progressMs } = this.#options
    return clock.after(progressMs, () => void this.#inTurn(() => this.#endPeriod()), 'watch-progress')
  }

  /** Tells the progress of each quiet watch that wants it, unless it is behind. */
  async #endPeriod(): Promise<void> {
    const { watches } = this.#node.store
    const due = [...this.#running.values()].filter(one => one.progressNotify && one.isQuiet)
    await watches.advance(due.map(({ watcher }) => watcher))
    for (const running of this.#running.values()) {
      const { watchId, watcher, progressNotify, isQuiet } = running
      running.isQuiet = true
      if (!progressNotify || !isQuiet) continue
      await watches.whenAnswerable()
      const revision = watcher.knownRevision
      const isBehind = watcher.hasNews(revision) || revision < Math.max(watches.revision, this.#sentRevision)
      if (!isBehind && !this.#isFuture(running)) await this.#sendProgress(watchId, revision)
    }
    if (!this.#isOver) this.#periodic = this.#startPeriod()
  }

  #sendProgress(watchId: bigint, revision: number): Promise<void> {
    this.#sentRevision = revision
    return this.#send({ watchId }, revision)
  }

  async #send(answer: WatchResponse, revision?: number): Promise<void> {
    if (!this.#isOver) await this.#stream.send({ ...answer, header: this.#answers.header(revision) })
  }
}

function permitOf({ key, rangeEnd }: Create, authorizer: KvAuthorizer, { headers }: Stream): AccessPermit {
  return new AccessPermit({
    authorizer,
    headers,
    isOpen: () => authorizer.isOpenTo(headers),
    require: rights => rights.requireRead(key, rangeEnd),
  })
}

/** Returns why a watch is refused, as etcd writes it. Throws any error that is not about rights. */
function reasonOf(error: unknown): string {
  if (!(error instanceof KvError)) throw error
  return `rpc error: code = ${STATUS_NAMES[error.code]} desc = ${error.message}`
}

/** Throws the error for a watch whose client has lost the right to it. */
function deny(error: unknown): never {
  throw error instanceof KvError ? new KvError('PERMISSION_DENIED') : error
}
