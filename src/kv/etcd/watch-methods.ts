/**
 * etcd's service `Watch`: one stream carries the watches of a client.
 *
 * The client creates and cancels watches with messages on the stream. Each answer names its watch. A watch
 * that cannot be created is answered as created and cancelled, as etcd does.
 */
import { ownCopyOf } from '../../base/buffer-pool.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { DecodedMessage } from '../../protocol/protobuf/protobuf-message.ts'
import type { Gate } from '../access/gate.ts'
import type { KvEvent } from '../draft.ts'
import { KvError } from '../errors.ts'
import { isIn, spanOf } from '../keys.ts'
import { EventType } from '../messages.ts'
import { KEY_BYTES_MAX } from '../range.ts'
import type { Watch } from '../watches.ts'
import { type EtcdMethods, type MessageStream, streaming } from './method.ts'
import { headerOf, type StoreNode } from './store-node.ts'
import { guardWatches } from './watch-guard.ts'
import {
  fragmentsOf,
  type WatchCreateRequest,
  WatchFilter,
  WatchRequest,
  WatchResponse,
} from './watch-messages.ts'

type Create = DecodedMessage<typeof WatchCreateRequest>
type Header = ReturnType<typeof headerOf>
type Stream = MessageStream<typeof WatchRequest, typeof WatchResponse>

/** The id in answers that belong to no watch. */
const NO_WATCH = -1
/** Size from which a response is cut into fragments, if the client wants that. */
const FRAGMENT_BYTES = 2 << 20
/** The smallest key. */
const FIRST_KEY = Buffer.of(0)

export interface WatchMethodsOptions {
  readonly clock: Clock
  /** Time after which a quiet watch tells its revision, if the client wants that. */
  readonly progressMs: number
  readonly gate: Gate
}

export function watchMethods(node: StoreNode, options: WatchMethodsOptions): EtcdMethods {
  const common = new CommonParts(node)
  const serve = (stream: Stream) => {
    const guarded = guardWatches({ ...stream, requests: copiesOf(stream.requests) }, options.gate, node)
    return new WatchStream(node, guarded, common, options).serve()
  }
  return { Watch: streaming(WatchRequest, WatchResponse, serve) }
}

/** Copies what a watch keeps of its request. A slice would keep the whole message in memory. */
async function* copiesOf(requests: Stream['requests']): Stream['requests'] {
  for await (const { create, ...rest } of requests) {
    const copy = create && {
      ...create,
      key: ownCopyOf(create.key),
      rangeEnd: ownCopyOf(create.rangeEnd),
      filters: Object.values(WatchFilter).filter(filter => create.filters.includes(filter)),
    }
    yield { ...rest, create: copy }
  }
}

/**
 * The parts that the answers to many watchers have in common. All answers get the same objects, so each is
 * encoded only once.
 */
class CommonParts {
  readonly #node: StoreNode
  #header: Header
  readonly #withoutPrevious = new WeakMap<readonly KvEvent[], readonly KvEvent[]>()
  /** The answers with the same events, by the id of the watch. Clients often choose the same ids. */
  readonly #answers = new WeakMap<readonly KvEvent[], Map<number, WatchResponse>>()

  constructor(node: StoreNode) {
    this.#node = node
    this.#header = headerOf(node)
  }

  header(revision = this.#node.store.revision): Header {
    if (this.#header.revision !== revision || this.#header.raftTerm !== this.#node.term)
      this.#header = headerOf(this.#node, revision)
    return this.#header
  }

  /** Returns the answer that tells a watch of the events that end with a revision. */
  answer(watchId: number, events: readonly KvEvent[], revision: number): WatchResponse {
    const header = this.header(revision)
    const answers = this.#answers.get(events) ?? new Map<number, WatchResponse>()
    this.#answers.set(events, answers)
    const known = answers.get(watchId)
    if (known?.header === header) return known
    const answer = { watchId, events, header }
    answers.set(watchId, answer)
    return answer
  }

  /** Returns events without the previous versions of the keys. */
  withoutPrevious(events: readonly KvEvent[]): readonly KvEvent[] {
    let shown = this.#withoutPrevious.get(events)
    if (!shown) {
      shown = events.map(({ type, kv }) => ({ type, kv, prevKv: undefined }))
      this.#withoutPrevious.set(events, shown)
    }
    return shown
  }
}

/** A watch of a client. */
interface Running {
  readonly watch: Watch
  readonly end: AbortController
  readonly wantsProgress: boolean
  /** Whether nothing was sent for this watch since the last progress notification was due. */
  isQuiet: boolean
}

class WatchStream {
  readonly #node: StoreNode
  readonly #stream: Stream
  readonly #common: CommonParts
  readonly #options: WatchMethodsOptions
  readonly #running = new Map<number, Running>()
  /** The ids of watches that have failed. As in etcd, each remains taken until the client cancels it. */
  readonly #failed = new Set<number>()
  readonly #over = Promise.withResolvers<void>()
  #isOver = false
  #nextId = 0
  #timer: Timer | undefined
  /** How many answers to requests for progress are due. Requests that come too fast share one. */
  #progressDue = 0

  constructor(node: StoreNode, stream: Stream, common: CommonParts, options: WatchMethodsOptions) {
    this.#node = node
    this.#stream = stream
    this.#common = common
    this.#options = options
  }

  /** Resolves when the client has gone. A client that has sent its last request still gets changes. */
  async serve(): Promise<void> {
    const { signal } = this.#stream
    signal.addEventListener('abort', () => this.#over.resolve(), { once: true })
    this.#readRequests().catch(this.#over.reject)
    try {
      await this.#over.promise
    } finally {
      this.#isOver = true
      this.#timer?.cancel()
      for (const { end } of this.#running.values()) end.abort()
    }
  }

  async #readRequests(): Promise<void> {
    for await (const { create, cancel, progress } of this.#stream.requests) {
      if (create) await this.#create(create)
      if (cancel) await this.#cancel(cancel.watchId)
      if (progress && this.#progressDue < 2 && this.#progressDue++ === 0)
        this.#tellProgress().catch(this.#over.reject)
    }
  }

  async #create(create: Create): Promise<void> {
    const { store } = this.#node
    await store.whenWatchable(create.startRevision)
    if (this.#isOver) return
    const key = create.key.length > 0 ? create.key : FIRST_KEY
    const span = spanOf(key, create.rangeEnd)
    const refusal = this.#refusalOf(create, isIn(key, span))
    if (refusal) {
      await this.#send({ watchId: NO_WATCH, created: true, canceled: true, cancelReason: refusal })
      return
    }
    let { watchId } = create
    if (watchId === 0) {
      while (this.#isTaken(this.#nextId)) this.#nextId++
      watchId = this.#nextId++
    }
    const end = new AbortController()
    const { revision } = store
    const isWanted = ({ type }: { readonly type: number }) =>
      !create.filters.includes(type === EventType.PUT ? WatchFilter.NOPUT : WatchFilter.NODELETE)
    const watch = store.watches.watch({ span, startRevision: create.startRevision, isWanted }, end.signal)
    const running = { watch, end, wantsProgress: create.progressNotify, isQuiet: true }
    this.#running.set(watchId, running)
    if (create.progressNotify) this.#timer ??= this.#startTimer()
    await this.#send({ watchId, created: true }, revision)
    this.#follow(watchId, create, running).catch(this.#over.reject)
  }

  #isTaken(watchId: number): boolean {
    return this.#running.has(watchId) || this.#failed.has(watchId)
  }

  #refusalOf({ key, rangeEnd, watchId, startRevision }: Create, hasKeys: boolean): string | undefined {
    if (Math.max(key.length, rangeEnd.length) > KEY_BYTES_MAX) return new KvError('REQUEST_TOO_LARGE').message
    if (startRevision < 0) return new KvError('COMPACTED').message
    if (!hasKeys) return 'mvcc: watcher range is empty'
    if (watchId !== 0 && this.#isTaken(watchId)) return 'mvcc: duplicate watch ID provided on the WatchStream'
    const { limits, watches } = this.#node.store
    if (this.#running.size + this.#failed.size < limits.max.streamWatchers)
      return watches.findRefusal()?.message
    limits.note('streamWatchers')
    return new KvError('TOO_MANY_REQUESTS').message
  }

  async #follow(watchId: number, { prevKv, fragment }: Create, running: Running): Promise<void> {
    try {
      for await (const { revision, events } of running.watch) {
        running.isQuiet = false
        const shown = prevKv ? events : this.#common.withoutPrevious(events)
        const answer = this.#common.answer(watchId, shown, revision)
        if (!fragment) await this.#stream.send(answer)
        else for (const part of fragmentsOf(answer, FRAGMENT_BYTES)) await this.#stream.send(part)
      }
    } catch (error) {
      // If the store has stopped, the stream ends. Then the client goes on with its watches in another one.
      if (!(error instanceof KvError) || error.error === 'STOPPED') throw error
      if (running.end.signal.aborted) return
      this.#running.delete(watchId)
      this.#failed.add(watchId)
      const { compactedRevision } = this.#node.store.region.machine
      const isCompacted = error.error === 'COMPACTED'
      const reason = isCompacted ? { compactRevision: compactedRevision } : { cancelReason: error.message }
      await this.#send({ watchId, canceled: true, ...reason }, 0)
    }
  }

  async #cancel(watchId: number): Promise<void> {
    if (!this.#isTaken(watchId)) return // etcd does not answer either
    this.#running.get(watchId)?.end.abort()
    this.#running.delete(watchId)
    this.#failed.delete(watchId)
    await this.#send({ watchId, canceled: true })
  }

  // --- Progress: the revision up to which the client has got all changes

  /** Answers requests for the progress of all watches together. */
  async #tellProgress(): Promise<void> {
    for (; this.#progressDue > 0; this.#progressDue--) {
      const { revision } = this.#node.store
      const watches = [...this.#running.values()].map(({ watch }) => watch)
      if (watches.length === 0) continue // etcd does not answer either
      await Promise.all(watches.map(watch => watch.whenReached(revision)))
      await this.#send({ watchId: NO_WATCH }, revision)
    }
  }

  #startTimer(): Timer {
    const { clock, progressMs } = this.#options
    return clock.after(progressMs, () => this.#notify().catch(this.#over.reject), 'watch-progress')
  }

  /** Tells the progress of each quiet watch that wants it. */
  async #notify(): Promise<void> {
    this.#timer = this.#startTimer()
    for (const [watchId, running] of this.#running) {
      if (!running.wantsProgress) continue
      const revision = Math.min(running.watch.reached, this.#node.store.revision)
      if (running.isQuiet) await this.#send({ watchId }, revision)
      running.isQuiet = true
    }
  }

  #send(answer: WatchResponse, revision?: number): Promise<void> {
    return this.#stream.send({ ...answer, header: this.#common.header(revision) })
  }
}
