/**
 * Sends the events of a topic to one client.
 *
 *     locate ─► catch up, with a reader of its own ─► follow the feed
 *       ▲              ▲──────── too slow ────────────────┤
 *       └──────────────── the topic has changed ──────────┘
 *
 * Invariants:
 * - All that a stream must remember is its position. It has one write under way, and no queue.
 * - The client has the position too. So on an error, the stream only says why, and ends.
 */

import { pause, type Timer } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import type { WritePart } from '../../../base/http/http.ts'
import { topicErrorOf } from '../../../client/error-response.ts'
import { OffsetSpec, requireOffsets } from '../../../client/offsets.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { AclOperation } from '../../../security/acl.ts'
import { apiFailureOf } from '../../api/failure.ts'
import { onTopic, requireRights } from '../../api/rights.ts'
import type { FilterCondition } from '../contract.ts'
import { withPrincipalClient } from '../core/context.ts'
import { ReaderMemory } from '../core/delivery-memory.ts'
import type { BusCall } from '../core/route.ts'
import { EventFilter } from '../events/event-filter.ts'
import { resumePosition, type StreamPosition } from '../events/stream-position.ts'
import { SseStreams } from './sse-streams.ts'
import {
  framePiecesOf,
  framesOf,
  noticeOf,
  positionFrame,
  type StreamBatch,
  StreamBatchReader,
  type StreamEntry,
} from './stream-entries.ts'
import type { FeedChunk, StreamFeed } from './stream-feed.ts'

/** A position, a time in milliseconds since 1970, or an `OffsetSpec`. */
export type StreamStart = StreamPosition | number

export interface SseStreamOptions {
  readonly topic: string
  readonly conditions: readonly FilterCondition[]
  /** Rejects if the client's login no longer counts. */
  authenticate(): Promise<unknown>
}

/** The interval of the comments that keep proxies from closing a stream, and of the checks of its login. */
const HEARTBEAT_MS = 15_000
/** The time for which a stream that catches up keeps its room in the server's memory. Others then get it. */
const CATCH_UP_MS = 3_000
const RELOCATE_MS = 200
/** The number of filters for which a chunk keeps its frames. */
const SHARED_FILTERS_MAX = 8

export class SseStream {
  readonly filter: EventFilter
  readonly #call: BusCall
  readonly #options: SseStreamOptions
  readonly #streams: SseStreams
  /** Equal for equal filters, and empty without one. */
  readonly #filterKey: string
  #position!: StreamPosition
  /** The end of the topic when the stream was last located. */
  #end!: StreamPosition
  #isHeartbeatDue = false
  #timer: Timer | undefined
  wake = () => {}

  constructor(call: BusCall, options: SseStreamOptions) {
    this.#call = call
    this.#options = options
    this.#streams = call.bus.part(SseStreams)
    this.filter = new EventFilter(options.conditions, this.#streams.thread)
    this.#filterKey = options.conditions.length > 0 ? JSON.stringify(options.conditions) : ''
  }

  /** Sets the position in the topic as it is now. Returns the frames that tell the client. */
  async locate(start: StreamStart): Promise<string> {
    const { host, principal } = this.#call
    const { topic } = this.#options
    return withPrincipalClient(host, principal, async client => {
      const [found] = await client.refresh([topic])
      const code = found?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      const isMissing = code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      const error = topicErrorOf(
        topic,
        code,
        isMissing ? `there is no topic ${topic}: create it first` : null,
      )
      if (error) throw error
      const { topicId } = found!
      const partitions = found!.partitions.map(({ partition }) => ({ topic, partition }))
      const offsetsAt = (time: number) => requireOffsets(client, partitions, time, 'read-committed')
      // The ends come first. A record that arrives during the search for a time is then not skipped.
      const ends = await offsetsAt(OffsetSpec.END)
      this.#end = { topicId, offsets: ends }
      if (typeof start === 'number') {
        const offsets = start === OffsetSpec.END ? ends : await offsetsAt(start)
        this.#position = { topicId, offsets: offsets.map((offset, at) => (offset < 0 ? ends[at]! : offset)) }
        return positionFrame(this.#position)
      }
      const { position, gaps } = resumePosition(start, {
        topicId,
        starts: await offsetsAt(OffsetSpec.START),
        ends,
      })
      this.#position = position
      this.#streams.counts.gaps += gaps.length
      return gaps.map(gap => noticeOf('gap', gap)).join('') + positionFrame(position)
    })
  }

  /** Sends events until the client has gone, or an error occurs. `locate` must come first. */
  async run(write: WritePart): Promise<void> {
    const { host, principal, request } = this.#call
    onAbort(request.signal, () => this.wake())
    this.#scheduleHeartbeat()
    try {
      while (!request.signal.aborted) {
        const feed = this.#streams.feedOf(principal, this.#options.topic, this.#end)
        feed.followers.add(this)
        await this.#follow(feed, write).finally(() => {
          feed.followers.delete(this)
          if (feed.followers.size === 0) feed.end()
        })
        if (request.signal.aborted) return
        if (feed.refusal?.host === principal.host) throw feed.refusal.error
        await pause(host.clock, RELOCATE_MS, 'stream-relocate')
        await write(await this.locate(this.#position))
      }
    } catch (error) {
      if (!request.signal.aborted) await write(noticeOf('failure', apiFailureOf(error, host)))
    } finally {
      this.#timer?.cancel()
    }
  }

  /** Returns when the client has gone, or the stream must be located again. */
  async #follow(feed: StreamFeed, write: WritePart): Promise<void> {
    const { signal } = this.#call.request
    for (let next = -1; !signal.aborted;) {
      if (this.#isHeartbeatDue) await this.#heartbeat(write)
      const chunk = feed.chunk(next)
      if (chunk) {
        const encoding = this.#take(chunk, ++next === feed.next)
        const frames = Buffer.isBuffer(encoding) ? encoding : await encoding
        await (frames.length > 0 ? write(frames) : this.#call.host.backgroundWork.pause())
      } else if (feed.hasEnded || signal.aborted) return
      else if (next === feed.next)
        await new Promise<void>(resolve => {
          this.wake = resolve
        })
      else {
        const { head, next: afterHead } = feed
        if (isBehind(this.#position, head) && !(await this.#catchUp(head, write))) return
        if (!isBehind(this.#position, head)) next = afterHead
      }
    }
  }

  /** Moves past a chunk, and returns its frames. */
  #take(chunk: FeedChunk, isNewest: boolean): Buffer | Promise<Buffer> {
    const before = this.#position
    const { frames, entries, after } = chunk
    if (before === chunk.before) {
      this.#position = after
      const encoding = frames.get(this.#filterKey) ?? this.#encode(chunk, before)
      if (isNewest && (frames.size < SHARED_FILTERS_MAX || this.#filterKey === ''))
        frames.set(this.#filterKey, encoding)
      return encoding
    }
    // The stream is new here, and may be ahead of the feed in some partitions.
    const offsets = before.offsets.map((offset, at) => Math.max(offset, after.offsets[at] ?? 0))
    const isInStep = offsets.every((offset, at) => offset === after.offsets[at])
    this.#position = isInStep ? after : { topicId: after.topicId, offsets }
    const unsent = entries.filter(({ partition, offset }) => offset >= before.offsets[partition]!)
    return this.#encode({ entries: unsent, after: this.#position }, before)
  }

  #encode({ entries, after }: Omit<StreamBatch, 'bytes'>, before: StreamPosition): Buffer | Promise<Buffer> {
    if (this.#filterKey === '') return framesOf(entries, before, after)
    return this.#select(entries).then(matching => framesOf(matching, before, after))
  }

  async #select(entries: readonly StreamEntry[]): Promise<readonly StreamEntry[]> {
    if (this.#filterKey === '') return entries
    const verdicts = await this.filter.test(entries.map(({ event }) => event))
    this.#streams.counts.filterErrors += verdicts.filter(verdict => verdict === undefined).length
    return entries.filter((_, index) => verdicts[index])
  }

  /** Reads towards a position for some time. Returns false if the stream must be located again. */
  async #catchUp(until: StreamPosition, write: WritePart): Promise<boolean> {
    const { bus, host, principal, request } = this.#call
    const memory = new ReaderMemory(bus, principal.user)
    let isOnTrack = false
    this.#streams.counts.catchUps++
    await memory.run(request.signal, async () => {
      const client = await host.topics.client(principal)
      const reader = new StreamBatchReader(client, memory, this.#options.topic, this.#position, until)
      const stop = () => reader.stop()
      const stopListening = onAbort(request.signal, stop)
      await write(this.#framesFrom(reader, memory)).finally(() => client.close())
      stopListening()
      // A reader that ends early has found nothing but deleted records.
      isOnTrack = !reader.hasLostTrack && (reader.isStopped || !isBehind(this.#position, until))
    })
    return isOnTrack
  }

  /** The server begins this only when it has room, which bounds the number of streams that catch up. */
  async *#framesFrom(reader: StreamBatchReader, memory: ReaderMemory): AsyncGenerator<string> {
    const { clock, backgroundWork } = this.#call.host
    let isLate = false
    const expire = () => {
      isLate = true
      // Otherwise a stream that must wait long for decompression would never get a record.
      if (!memory.isInUse) reader.stop()
    }
    const timer = clock.after(CATCH_UP_MS, expire, 'stream-catch-up')
    try {
      for await (const run of reader.runs(backgroundWork, this.#call.host.logger)) {
        const frames = framePiecesOf(await this.#select(run.entries), this.#position, run.after)
        this.#position = run.after
        for (const piece of frames) {
          if (piece === '') await backgroundWork.pause()
          else yield piece
        }
        if (isLate) reader.stop()
      }
    } finally {
      timer.cancel()
    }
  }

  #scheduleHeartbeat(): void {
    const ring = () => {
      this.#isHeartbeatDue = true
      this.wake()
    }
    this.#isHeartbeatDue = false
    this.#timer = this.#call.host.clock.after(HEARTBEAT_MS, ring, 'stream-heartbeat')
  }

  /** Also sends the position, which moves without events if the filter drops them. */
  async #heartbeat(write: WritePart): Promise<void> {
    this.#scheduleHeartbeat()
    await this.#options.authenticate()
    requireRights([onTopic(this.#options.topic, AclOperation.READ)], this.#call)
    await write(`:\n\n${this.#filterKey === '' ? '' : positionFrame(this.#position)}`)
  }
}

function isBehind(position: StreamPosition, other: StreamPosition): boolean {
  return other.offsets.some((offset, partition) => position.offsets[partition]! < offset)
}
