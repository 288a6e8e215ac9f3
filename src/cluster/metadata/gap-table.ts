/**
 * The part of the metadata that lists the gaps in the offsets of partitions (`protocol/offset-gaps`).
 * A coordinator needs them, although it may have no replica. `partitions/gap-recorder` adds them.
 */

import { deleteNested } from '../../base/collections/maps.ts'
import { NO_GAPS, type OffsetGap } from '../../protocol/offset-gaps.ts'

interface RecordedGaps {
  readonly gaps: readonly OffsetGap[]
  /** The controller's wall clock at their last change. */
  readonly changedAtMs: number
}

export type GapsChange = { type: 'gaps'; topicId: string; index: number; value: RecordedGaps | null }

export class GapTable {
  readonly #byTopic = new Map<string, Map<number, RecordedGaps>>()

  of(topicId: string, index: number): readonly OffsetGap[] {
    return this.#byTopic.get(topicId)?.get(index)?.gaps ?? NO_GAPS
  }

  changedAtMsOf(topicId: string, index: number): number | undefined {
    return this.#byTopic.get(topicId)?.get(index)?.changedAtMs
  }

  /** Returns the end of a partition's last gap, or 0. */
  endOf(topicId: string, index: number): number {
    return this.of(topicId, index).at(-1)?.end ?? 0
  }

  /** Returns the changes that go with the deletion of a topic. */
  deletionsOf(topicId: string): GapsChange[] {
    const indexes = this.#byTopic.get(topicId)?.keys() ?? []
    return Array.from(indexes, index => ({ type: 'gaps', topicId, index, value: null }))
  }

  replay({ topicId, index, value }: GapsChange): void {
    if (value) this.#byTopic.getOrInsertComputed(topicId, () => new Map()).set(index, value)
    else deleteNested(this.#byTopic, topicId, index)
  }
}
