/**
 * Loads the chunks that sequential readers will need next. A reader is sequential if it goes on inside or at
 * the end of what it got last. Its window then doubles with each read. A single read loads nothing in
 * advance.
 *
 * Invariants:
 * - Read-ahead never waits in line. It takes only the requests and the memory that are free.
 * - It asks for each chunk once, and ignores errors. The reader meets them when it gets there.
 */
import { LRUCache } from 'lru-cache'
import { blockRangesFrom, type RemoteHistory } from './chunks.ts'
import type { PieceCache } from './piece-cache.ts'

interface Stream {
  history: RemoteHistory
  /** The offsets of the last read. */
  from: number
  to: number
  windowBytes: number
  /** The offset up to which the chunks were asked for. */
  askedTo: number
}

const WINDOW_BYTES_MIN = 4 << 20
/** A smaller piece takes this much of the window, so a window has at most 128 pieces. */
const PIECE_BYTES_MIN = 256 << 10
const REQUESTS_MAX = 16
const PARTITIONS_MAX = 10_000
const STREAMS_PER_PARTITION = 8

export class RemoteReadAhead {
  readonly #cache: PieceCache
  /** The latest readers of each partition, newest first. */
  readonly #streams = new LRUCache<string, Stream[]>({ max: PARTITIONS_MAX })
  readonly #requests = new Set<string>()

  constructor(cache: PieceCache) {
    this.#cache = cache
  }

  /** Notes that a reader has got the offsets from `from` to before `to`. */
  onRead(history: RemoteHistory, from: number, to: number): void {
    const key = history.archive.urlOf('')
    const streams = this.#streams.get(key) ?? []
    const known = streams.find(one => one.from <= from && from <= one.to)
    const stream = known ?? { history, from, to, windowBytes: 0, askedTo: to }
    const windowBytesMax = this.#cache.aheadBytesOf(history.archive.store)
    if (from > stream.from)
      stream.windowBytes = Math.min(Math.max(2 * stream.windowBytes, WINDOW_BYTES_MIN), windowBytesMax)
    Object.assign(stream, { history, from, to })
    this.#streams.set(key, [stream, ...streams.filter(one => one !== stream)].slice(0, STREAMS_PER_PARTITION))
    this.#fill(stream)
  }

  #fill(stream: Stream): void {
    const { history } = stream
    let leftBytes = stream.windowBytes
    let isInOrder = true
    for (const step of blockRangesFrom(history, stream.to, this.#cache)) {
      if (leftBytes <= 0 || this.#requests.size >= REQUESTS_MAX) return
      leftBytes -= Math.max(step.bytes, PIECE_BYTES_MIN)
      if ('load' in step) {
        // The indexes of later pieces load side by side. Their chunks wait, so that the nearest get the
        // memory.
        isInOrder = false
        void this.#follow(stream, step.name, step.load)
      } else if (isInOrder && step.endOffset > stream.askedTo) {
        const loading = this.#cache.prefetch(step.chunk)
        const { writing } = this.#cache
        if (!loading) return void (writing && this.#follow(stream, 'memory', () => writing))
        stream.askedTo = step.endOffset
        if (loading !== true)
          void this.#follow(stream, `${step.chunk.name} ${step.chunk.position}`, () => loading)
      }
    }
  }

  /** Goes on with a stream after a request has succeeded. */
  async #follow(stream: Stream, name: string, request: () => Promise<unknown>): Promise<void> {
    const key = stream.history.archive.urlOf(name)
    if (this.#requests.has(key)) return
    this.#requests.add(key)
    const hasSucceeded = await request().then(
      () => true,
      () => false,
    )
    this.#requests.delete(key)
    if (hasSucceeded) this.#fill(stream)
  }
}
