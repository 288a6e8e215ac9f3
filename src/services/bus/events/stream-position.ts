/**
 * The position of a stream in a topic, and the `id` of Server-Sent Events that holds it:
 *
 *     TOPIC_ID.2s.-3.0      the next offsets are 100, 97 and 97
 *
 * Each number is in base 36, and is the difference from the partition before. Partitions tend to grow alike,
 * so the id of a topic with thousands of them still fits into a header.
 */

export interface StreamPosition {
  readonly topicId: string
  /** The next offset of every partition. */
  readonly offsets: readonly number[]
}

/** The offsets that a topic has now. An end is the offset after the last committed record. */
export interface TopicExtent {
  readonly topicId: string
  readonly starts: readonly number[]
  readonly ends: readonly number[]
}

/** Says why a stream does not go on where it was. It was at the offset `from`, and goes on at `to`. */
export type StreamGap =
  | { readonly reason: 'recreated' }
  | { readonly reason: 'deleted' | 'beyond-end'; partition: number; from: number; to: number }

/** The port takes 16 KiB of headers, and a browser needs some of them. */
export const ID_LENGTH_MAX = 12_000

const ID = /^[\w-]{22,36}(?:\.-?[\da-z]{1,11})+$/

export function formatEventId({ topicId, offsets }: StreamPosition): string {
  let id = topicId
  let previous = 0
  for (const offset of offsets) {
    id += `.${(offset - previous).toString(36)}`
    previous = offset
  }
  return id
}

/** Returns undefined if the text is no id. */
export function parseEventId(id: string): StreamPosition | undefined {
  if (id.length > ID_LENGTH_MAX || !ID.test(id)) return undefined
  const [topicId, ...differences] = id.split('.')
  const offsets: number[] = []
  for (const difference of differences) offsets.push((offsets.at(-1) ?? 0) + Number.parseInt(difference, 36))
  return offsets.every(offset => offset >= 0 && Number.isSafeInteger(offset))
    ? { topicId: topicId!, offsets }
    : undefined
}

/** Returns where a stream goes on in the topic as it is now, and what it misses. */
export function resumePosition(
  last: StreamPosition,
  { topicId, starts, ends }: TopicExtent,
): { position: StreamPosition; gaps: StreamGap[] } {
  if (last.topicId !== topicId)
    return { position: { topicId, offsets: starts }, gaps: [{ reason: 'recreated' }] }
  // Another broker may have known more partitions than this one does yet. Their offsets stay.
  const offsets = [...last.offsets]
  const gaps: StreamGap[] = []
  for (const [partition, start] of starts.entries()) {
    const from = offsets[partition] ?? 0
    const to = Math.max(start, Math.min(from, ends[partition]!))
    if (to !== from) gaps.push({ reason: to > from ? 'deleted' : 'beyond-end', partition, from, to })
    offsets[partition] = to
  }
  return { position: { topicId, offsets }, gaps }
}
