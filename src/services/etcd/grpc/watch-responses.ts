/**
 * Makes the answers that carry the events of watches.
 *
 * Many watchers get the same events. Their answers share the same objects, so each is encoded only once. A
 * large answer is streamed: it is encoded only when its client has room for it.
 */
import { eventBytesOf } from '../../../kv/machine/history.ts'
import type { KvEvent } from '../../../kv/mvcc/write-set.ts'
import { type NumberedEvent, StoredChanges } from '../../../kv/server/stored-changes.ts'
import type { HeldChanges } from '../../../kv/server/watcher.ts'
import { encodeMessage } from '../../../protocol/protobuf/protobuf-message.ts'
import {
  PART_BYTES,
  type StreamableMessage,
  StreamedMessage,
  sharePart,
} from '../../../protocol/protobuf/streamed-message.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { WatchResponse } from './watch-messages.ts'

type Header = ReturnType<typeof headerOf>
type Part = readonly NumberedEvent[]
/** Yields the events of an answer, from a number on. */
type ReadEvents = (from: number) => Iterable<Part> | AsyncIterable<Part>

/** The watch that an answer is for, and how it wants its events. */
export interface WatchRecipient {
  readonly watchId: bigint
  readonly prevKv: boolean
  readonly fragment: boolean
}

/** Size from which a response is cut into fragments, if the client wants that. */
const FRAGMENT_BYTES = 2 << 20
/** Size of the events from which on an answer is streamed. */
const STREAMED_BYTES_MIN = 64 << 10

export class WatchResponses {
  readonly #node: KvServingNode
  #header: Header
  /** The last small answer. Clients often choose the same ids, and then get the same object. */
  #last: WatchResponse = {}

  constructor(node: KvServingNode) {
    this.#node = node
    this.#header = headerOf(node)
  }

  header(revision = this.#node.store.revision): Header {
    if (this.#header.revision !== revision || this.#header.raftTerm !== this.#node.term)
      this.#header = headerOf(this.#node, revision)
    return this.#header
  }

  /** Returns the responses that tell a watch of changes. Each must be sent before the next one is taken. */
  of(
    changes: HeldChanges | StoredChanges,
    { watchId, prevKv, fragment }: WatchRecipient,
  ): Iterable<StreamableMessage<typeof WatchResponse>> {
    const header = this.header(changes.revision)
    const bytesMax = fragment ? FRAGMENT_BYTES : Infinity
    if (changes instanceof StoredChanges)
      return fragmentsOf({ header, watchId }, from => changes.parts(prevKv, from), bytesMax)
    const events = prevKv ? changes.events : withoutPrevious(changes.events)
    if (changes.bytes >= STREAMED_BYTES_MIN) {
      const parts = partsOf(events)
      const read = (from: number) =>
        from === 0 ? parts : parts.map(part => part.filter(({ number }) => number >= from))
      return fragmentsOf({ header, watchId }, read, bytesMax)
    }
    const last = this.#last
    if (last.events !== events || last.header !== header || last.watchId !== watchId)
      this.#last = { header, watchId, events }
    return [this.#last]
  }
}

/** Returns a function that returns the same object again for the same events. */
function remembered<T>(make: (events: readonly KvEvent[]) => T): (events: readonly KvEvent[]) => T {
  const made = new WeakMap<readonly KvEvent[], T>()
  return events => {
    if (!made.has(events)) made.set(events, make(events))
    return made.get(events)!
  }
}

const withoutPrevious = remembered(events => events.map(({ type, kv }) => ({ type, kv, prevKv: undefined })))

const messageOf = remembered((events): WatchResponse => sharePart({ events }))

const partsOf = remembered((events): readonly Part[] => {
  const parts: NumberedEvent[][] = []
  let bytes = Infinity
  for (const [number, event] of events.entries()) {
    if (bytes >= PART_BYTES) {
      parts.push([])
      bytes = 0
    }
    parts.at(-1)!.push({ ...event, number })
    bytes += eventBytesOf(event)
  }
  return parts
})

/**
 * Cuts a response into fragments of less than `bytesMax` bytes. Each has at least one event, however large.
 * All but the last are marked as fragments. Where one ends is known when it has been read.
 */
export function* fragmentsOf(
  head: WatchResponse,
  read: ReadEvents,
  bytesMax: number,
): Iterable<StreamedMessage<typeof WatchResponse>> {
  let next: number | undefined = 0
  async function* partsFrom(from: number): AsyncIterable<WatchResponse> {
    yield head
    let bytes = encodeMessage(WatchResponse, { ...head, fragment: true }).length
    let count = 0
    const isTooMuch = (event: KvEvent) => {
      bytes += encodeMessage(WatchResponse, { events: [event] }).length
      return count++ > 0 && bytes >= bytesMax
    }
    for await (const events of read(from)) {
      const end = bytesMax === Infinity ? -1 : events.findIndex(isTooMuch)
      yield end < 0 ? messageOf(events) : { events: events.slice(0, end) }
      if (end < 0) continue
      next = events[end]!.number
      yield { fragment: true }
      return
    }
  }
  while (next !== undefined) {
    const from: number = next
    next = undefined
    yield new StreamedMessage(() => partsFrom(from))
  }
}
