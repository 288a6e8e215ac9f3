/** Counts the streams of a broker, and holds what they share: the feeds, and the thread for their filters. */
import { OwnerQuota } from '../../../base/owner-quota.ts'
import type { Thread } from '../../../base/thread.ts'
import { ownerOf, type Principal } from '../../../security/authorizer.ts'
import { apiError } from '../../api/failure.ts'
import { type Bus, reportLimit } from '../core/context.ts'
import type { StreamPosition } from '../events/stream-position.ts'
import { StreamFeed } from './stream-feed.ts'

const LIMIT = 'loggerhead.events.streams.max'
/** The memory for the window of one feed, and for those of all together. */
const WINDOW_BYTES_MAX = 8 << 20
const WINDOWS_BYTES_MAX = 64 << 20

export class SseStreams {
  readonly thread: Thread
  readonly counts = { catchUps: 0, gaps: 0, filterErrors: 0 }
  readonly #bus: Bus
  readonly #open = new OwnerQuota()
  readonly #feeds = new Map<string, StreamFeed>()

  constructor(bus: Bus) {
    const { host } = bus
    const { metrics } = host
    const { counts } = this
    this.#bus = bus
    this.thread = host.openThread()
    metrics.gauge('loggerhead_events_streams', 'Open Server-Sent Events streams.', () => this.#open.used)
    metrics.gauge(
      'loggerhead_events_stream_feeds',
      'Topic reads that are shared among streams.',
      () => this.#feeds.size,
    )
    metrics.counter(
      'loggerhead_events_stream_catch_ups_total',
      'Times that a stream had to read on its own because it was behind the others.',
      () => counts.catchUps,
    )
    metrics.counter(
      'loggerhead_events_stream_gaps_total',
      'Gaps that streams have reported.',
      () => counts.gaps,
    )
    metrics.counter(
      'loggerhead_events_stream_filter_errors_total',
      'Stream filter evaluations that failed.',
      () => counts.filterErrors,
    )
  }

  /** Counts a new stream, or refuses it. Returns the function to call when it ends. */
  admit({ user }: Principal): () => void {
    const { host } = this.#bus
    const release = this.#open.tryTake(ownerOf(user), host.settings.value(LIMIT))
    if (release) return release
    const problem = 'this broker or this user has too many streams'
    throw apiError(503, 'TOO_MANY_STREAMS', reportLimit(host, LIMIT, problem, 'use another broker'))
  }

  /** Returns the feed of a user for a topic. A new one begins at `end`. */
  feedOf(principal: Principal, topic: string, end: StreamPosition): StreamFeed {
    const key = `${end.topicId} ${end.offsets.length} ${principal.userId} ${principal.user}`
    const feed =
      this.#feeds.get(key) ??
      new StreamFeed({
        bus: this.#bus,
        principal,
        topic,
        from: end,
        windowBytes: () => Math.min(WINDOW_BYTES_MAX, WINDOWS_BYTES_MAX / this.#feeds.size),
        onEnd: () => this.#feeds.delete(key),
      })
    this.#feeds.set(key, feed)
    return feed
  }

  close(): void {
    for (const feed of this.#feeds.values()) feed.end()
    this.thread.close()
  }
}
