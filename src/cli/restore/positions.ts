/**
 * Fits the positions of a snapshot's readers to the records that a restore brings back. Pure.
 *
 *     deleted since the snapshot │ restored │ not uploaded │ skipped │ new
 *                             start        end
 *
 * Invariant: a fitted position is in its partition, and passes no restored record. Outside the partition, a
 * consumer would follow `auto.offset.reset`, which by default skips all records.
 */
import { MOUNT_SOURCE } from '../../cluster/metadata/tier-table.ts'
import { planJump } from '../../cluster/replica/jump.ts'
import type { SavedPosition, SavedQueue } from '../../tiering/format/cluster-snapshot.ts'
import { namesText } from '../output/table.ts'
import type { PlannedPartition, PlannedTopic, RestoreSnapshot } from './plan.ts'

type Range = Pick<PlannedPartition, 'startOffset' | 'endOffset'>
type RestoredTopic = Pick<PlannedTopic, 'name' | 'topicId' | 'configs'> & {
  readonly uploaded: readonly (Range & Pick<PlannedPartition, 'partition'>)[]
}

const EMPTY: Range = { startOffset: 0, endOffset: 0 }
const ANY: Range = { startOffset: 0, endOffset: Infinity }

export class RestoredPositions {
  readonly #topics = new Map<string, { uploaded: Map<number, Range>; others: Range; isReplaced: boolean }>()
  readonly #ahead = new Set<string>()
  readonly #behind = new Set<string>()
  readonly #incomplete = new Set<string>()

  /** Positions in other topics than these are left out. */
  constructor(snapshot: Pick<RestoreSnapshot, 'topics'>, topics: readonly RestoredTopic[]) {
    const savedIds = new Set(snapshot.topics.map(({ topicId }) => topicId))
    for (const { name, topicId, configs, uploaded } of topics)
      this.#topics.set(name, {
        uploaded: new Map(uploaded.map(one => [one.partition, one])),
        others: MOUNT_SOURCE in configs ? ANY : EMPTY,
        isReplaced: !savedIds.has(topicId),
      })
  }

  /** What the fitting has found so far, as sentences. */
  get notes(): string[] {
    const lists = [
      ['these groups had consumed records that are now lost, and resume at the end', this.#ahead],
      ['the next records for these groups were deleted, so they resume at the start', this.#behind],
      [
        'these groups have no offset in some partitions, where auto.offset.reset applies; see loggerhead ' +
          'group seek',
        this.#incomplete,
      ],
    ] as const
    return lists.flatMap(([text, names]) => (names.size > 0 ? `${text}: ${namesText([...names])}` : []))
  }

  has(topic: string): boolean {
    return this.#topics.has(topic)
  }

  /** Returns the positions of one reader. In a topic that was created again, it begins at the start. */
  fit<Position extends SavedPosition>(reader: string, positions: readonly Position[]): Position[] {
    return positions.flatMap(saved => {
      const topic = this.#topics.get(saved.topic)
      if (!topic || (topic.isReplaced && !topic.uploaded.has(saved.partition))) return []
      const { startOffset, endOffset } = this.#rangeOf(saved)
      if (topic.isReplaced || saved.offset < 0) return { ...saved, offset: startOffset }
      if (saved.offset > endOffset) this.#ahead.add(reader)
      if (saved.offset < startOffset) this.#behind.add(reader)
      return { ...saved, offset: Math.max(startOffset, Math.min(saved.offset, endOffset)) }
    })
  }

  /** A consumer group may read only some partitions, so it gets no offsets for the others. */
  fitOffsets<Position extends SavedPosition>(group: string, offsets: readonly Position[]): Position[] {
    if (this.#missingOffsetsIn(offsets).length > 0) this.#incomplete.add(group)
    return this.fit(group, offsets)
  }

  /** A share group reads whole topics, so it begins at the start of each partition that it had not read. */
  fitQueues(group: string, queues: readonly SavedQueue[]): SavedQueue[] {
    const unread = this.#missingOffsetsIn(queues).map(place => ({
      ...place,
      group,
      offset: -1,
      stateBatches: [],
    }))
    return this.fit(group, [...queues, ...unread]).map(queue => {
      const end = this.#topics.get(queue.topic)!.isReplaced ? 0 : this.#rangeOf(queue).endOffset
      const stateBatches = queue.stateBatches
        .map(one => ({
          ...one,
          firstOffset: Math.max(one.firstOffset, queue.offset),
          lastOffset: Math.min(one.lastOffset, end - 1),
        }))
        .filter(({ firstOffset, lastOffset }) => firstOffset <= lastOffset)
      return { ...queue, stateBatches }
    })
  }

  #rangeOf({ topic, partition }: SavedPosition): Range {
    const { uploaded, others } = this.#topics.get(topic)!
    return uploaded.get(partition) ?? others
  }

  /** Returns the other partitions of the same topics that have records. */
  #missingOffsetsIn(positions: readonly SavedPosition[]) {
    return [...Map.groupBy(positions, one => one.topic)].flatMap(([topic, some]) => {
      const known = new Set(some.map(({ partition }) => partition))
      const all = [...(this.#topics.get(topic)?.uploaded.keys() ?? [])]
      return all.filter(partition => !known.has(partition)).map(partition => ({ topic, partition }))
    })
  }
}

/**
 * Returns the offset of the first new record in each partition of a topic. A consumer that has outlived the
 * lost cluster may have read further than the store knows, and would miss new records with lower offsets.
 */
export function nextOffsetOf(
  topic: PlannedTopic,
  snapshot: RestoreSnapshot | undefined,
  wallMs: number,
): number {
  const endOffset = topic.uploaded.reduce(
    (end, one) => Math.max(end, one.endOffset),
    topic.highestOffset ?? 0,
  )
  const lostSinceMs = topic.writtenAtMs || (snapshot?.timeMs ?? wallMs)
  return planJump({ lostSinceMs }, { term: 0, endOffset, wallMs }).offset
}
