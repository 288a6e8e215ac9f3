/**
 * Reads committed records as events, and writes them in the format of Server-Sent Events:
 *
 *     id: POSITION                      event: position | gap | failure
 *     data: {"specversion":"1.0",…}     data: {…}
 *
 * Invariant: an id says that the client has got all events before that position, and none after it.
 */
import type { TurnBudget } from '../../../base/clock.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { Reader } from '../../../client/reader.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import { refusal } from '../../api/failure.ts'
import { type CloudEvent, eventOf, HEADERS_MAX, structuredOf } from '../events/cloud-event.ts'
import { ID_LENGTH_MAX, idOf, type Position } from '../events/position.ts'

export interface Entry {
  readonly partition: number
  readonly offset: number
  readonly event: CloudEvent
  /** The event in the JSON format. */
  readonly json: string
}

/** Entries, and the position after them. That may be further on, because not every offset has an event. */
export interface Run {
  readonly entries: readonly Entry[]
  readonly after: Position
  /** The length of their JSON, or of their headers if that is more. An event keeps those in memory too. */
  readonly bytes: number
}

/** The size from which a run ends. It is that of one write to a socket. */
export const RUN_BYTES = 128 << 10
/** With more partitions, an id would be larger than most events. */
const PARTITIONS_WITH_ALL_IDS = 32
const FETCH = {
  isolation: 'read-committed',
  maxBytes: 128 << 10,
  maxWaitMs: 1_000,
  headersMax: HEADERS_MAX,
} as const

/** Reads a topic from a position on, and with `until` only up to another one. */
export class RunReader {
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #from: Position
  readonly #reader: Reader
  /** Whether the topic was replaced, or has lost records before they were read. This ends `runs`. */
  hasLostTrack = false
  isStopped = false

  constructor(client: KafkaClient, topic: string, from: Position, until?: Position) {
    this.#client = client
    this.#topic = topic
    this.#from = from
    const positions = (until ?? from).offsets.map((_, partition) => ({
      topic,
      partition,
      offset: from.offsets[partition]!,
      endOffset: until?.offsets[partition] ?? Infinity,
    }))
    this.#reader = new Reader(client, positions, FETCH)
  }

  async *runs(budget: TurnBudget): AsyncGenerator<Run, void> {
    const topic = this.#topic
    let { topicId, offsets } = this.#from
    for await (const { partition, records, logStartOffset, nextOffset } of this.#reader.batches()) {
      // The reader follows a name, and skips deleted records in silence.
      this.hasLostTrack =
        this.#client.view.topicIdOf(topic) !== topicId || logStartOffset > offsets[partition]!
      if (this.hasLostTrack) return
      let index = 0
      do {
        const entries: Entry[] = []
        let bytes = 0
        for (; index < records.length && bytes < RUN_BYTES; index++) {
          const event = eventOf({ topic, topicId, partition }, records[index]!)
          const json = structuredOf(event)
          entries.push({ partition, offset: records[index]!.offset, event, json })
          bytes += Math.max(json.length, headerBytesOf(records[index]!))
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

function headerBytesOf({ headers }: BatchRecord): number {
  return headers.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
}

/** Returns the frames for entries that lead from one position to another. */
export function framesOf(entries: readonly Entry[], before: Position, after: Position): Buffer {
  const moving = { topicId: before.topicId, offsets: [...before.offsets] }
  const hasAllIds = before.offsets.length <= PARTITIONS_WITH_ALL_IDS
  const frames = entries.map(({ partition, offset, json }, index) => {
    moving.offsets[partition] = offset + 1
    const id = index === entries.length - 1 ? idLine(after) : hasAllIds ? idLine(moving) : ''
    return `${id}data: ${json}\n\n`
  })
  return Buffer.from(frames.join(''))
}

/** Returns an event about the stream itself. It has a name, so `onmessage` does not get it. */
export function noticeOf(name: 'position' | 'gap' | 'failure', data: object): string {
  return `event: ${name}\ndata: ${JSON.stringify(data)}\n\n`
}

/**
 * Returns a frame that only sets the id. It is an event, because npm's `eventsource` ignores any other id.
 */
export function positionFrame(position: Position): string {
  return idLine(position) + noticeOf('position', {})
}

function idLine(position: Position): string {
  const id = idOf(position)
  if (id.length <= ID_LENGTH_MAX) return `id: ${id}\n`
  const problem = `the offsets of ${position.offsets.length} partitions do not fit into Last-Event-ID`
  throw refusal(400, 'TOO_MANY_PARTITIONS', `${problem}: read this topic with a Kafka client`)
}
