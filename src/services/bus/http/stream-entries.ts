/**
 * Reads committed records as events, and writes them in the format of Server-Sent Events:
 *
 *     id: POSITION                      event: position | gap | failure
 *     data: {"specversion":"1.0",…}     data: {…}
 *
 * Invariant: an id says that the client has got all events before that position, and none after it.
 */

import type { Logger } from '../../../base/logger.ts'
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { PartitionFetcher } from '../../../client/partition-fetcher.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import { apiError } from '../../api/failure.ts'
import type { ReaderMemory } from '../core/delivery-memory.ts'
import {
  type CloudEvent,
  cloudEventOf,
  EVENT_HEADERS_MAX,
  isLargeEvent,
  structuredOf,
  structuredPiecesOf,
} from '../events/cloud-event.ts'
import { formatEventId, ID_LENGTH_MAX, type StreamPosition } from '../events/stream-position.ts'

export interface StreamEntry {
  readonly partition: number
  readonly offset: number
  readonly event: CloudEvent
  /** The event in the JSON format. Undefined if it is too large to keep, and is rendered as it is sent. */
  readonly json: string | undefined
}

/** Entries, and the position after them. That may be further on, because not every offset has an event. */
export interface StreamBatch {
  readonly entries: readonly StreamEntry[]
  readonly after: StreamPosition
  /**
   * The length of their JSON, or of their headers if that is more. An event keeps those in memory too.
   * Infinite if an entry has no JSON.
   */
  readonly bytes: number
}

/** The size from which a run ends. It is that of one write to a socket. */
export const STREAM_BATCH_BYTES = 128 << 10
/** With more partitions, an id would be larger than most events. */
const PARTITIONS_WITH_ALL_IDS = 32
const FETCH = {
  isolation: 'read-committed',
  maxBytes: 128 << 10,
  maxWaitMs: 1_000,
  headersMax: EVENT_HEADERS_MAX,
} as const

/** Reads a topic from a position on, and with `until` only up to another one. */
export class StreamBatchReader {
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #from: StreamPosition
  readonly #reader: PartitionFetcher
  /** Whether the topic was replaced, or has lost records before they were read. This ends `runs`. */
  hasLostTrack = false
  isStopped = false

  constructor(
    client: KafkaClient,
    memory: ReaderMemory,
    topic: string,
    from: StreamPosition,
    until?: StreamPosition,
  ) {
    this.#client = client
    this.#topic = topic
    this.#from = from
    const positions = (until ?? from).offsets.map((_, partition) => ({
      topic,
      partition,
      offset: from.offsets[partition]!,
      endOffset: until?.offsets[partition] ?? Infinity,
    }))
    this.#reader = new PartitionFetcher(client, positions, { ...FETCH, mayRetain: memory.mayRetain })
  }

  /** A large event gets its JSON only if that is no longer than `keptLength`. */
  async *runs(
    budget: SchedulingGroup,
    logger: Logger,
    keptLength = () => 0,
  ): AsyncGenerator<StreamBatch, void> {
    const topic = this.#topic
    let { topicId, offsets } = this.#from
    for await (const { partition, records, logStartOffset, nextOffset } of this.#reader.batches()) {
      // The reader follows a name, and skips deleted records in silence.
      this.hasLostTrack =
        this.#client.view.topicIdOf(topic) !== topicId || logStartOffset > offsets[partition]!
      if (this.hasLostTrack) return
      let index = 0
      await budget.pause()
      do {
        const entries: StreamEntry[] = []
        let bytes = 0
        for (; index < records.length && bytes < STREAM_BATCH_BYTES; index++) {
          const event = cloudEventOf({ topic, topicId, partition }, records[index]!, logger)
          const json = isLargeEvent(event)
            ? await renderWithin(keptLength(), event, budget)
            : structuredOf(event)
          entries.push({ partition, offset: records[index]!.offset, event, json })
          bytes += Math.max(json?.length ?? Infinity, headerBytesOf(records[index]!))
        }
        offsets = offsets.with(partition, records[index]?.offset ?? nextOffset)
        yield { entries, bytes, after: { topicId, offsets } }
        await budget.pause()
        if (this.isStopped) return
      } while (index < records.length)
    }
  }

  stop(): void {
    this.isStopped = true
    this.#reader.stop()
  }
}

async function renderWithin(
  lengthMax: number,
  event: CloudEvent,
  budget: SchedulingGroup,
): Promise<string | undefined> {
  if ((event.data?.length ?? 0) >= lengthMax) return undefined
  let json = ''
  for (const piece of structuredPiecesOf(event)) {
    json += piece
    if (json.length > lengthMax) return undefined
    await budget.pause()
  }
  return json
}

function headerBytesOf({ headers }: BatchRecord): number {
  return headers.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
}

/** Returns the frames for entries that lead from one position to another. */
export function framesOf(
  entries: readonly StreamEntry[],
  before: StreamPosition,
  after: StreamPosition,
): Buffer {
  return Buffer.from([...framePiecesOf(entries, before, after)].join(''))
}

/** Yields the text of `framesOf`: in one piece, unless an entry has no JSON yet. */
export function* framePiecesOf(
  entries: readonly StreamEntry[],
  before: StreamPosition,
  after: StreamPosition,
): Generator<string, void> {
  const moving = { topicId: before.topicId, offsets: [...before.offsets] }
  const hasAllIds = before.offsets.length <= PARTITIONS_WITH_ALL_IDS
  let text = ''
  for (const [index, { partition, offset, event, json }] of entries.entries()) {
    moving.offsets[partition] = offset + 1
    const id = index === entries.length - 1 ? idLine(after) : hasAllIds ? idLine(moving) : ''
    if (json !== undefined) text += `${id}data: ${json}\n\n`
    else {
      yield `${text}${id}data: `
      yield* structuredPiecesOf(event)
      text = '\n\n'
    }
  }
  if (text !== '') yield text
}

/** Returns an event about the stream itself. It has a name, so `onmessage` does not get it. */
export function noticeOf(name: 'position' | 'gap' | 'failure', data: object): string {
  return `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`
}

/**
 * Returns a frame that only sets the id. It is an event, because npm's `eventsource` ignores any other id.
 */
export function positionFrame(position: StreamPosition): string {
  return idLine(position) + noticeOf('position', {})
}

function idLine(position: StreamPosition): string {
  const id = formatEventId(position)
  if (id.length <= ID_LENGTH_MAX) return `id: ${id}\n`
  const problem = `the offsets of ${position.offsets.length} partitions do not fit into Last-Event-ID`
  throw apiError(400, 'TOO_MANY_PARTITIONS', `${problem}: read this topic with a Kafka client`)
}
