/**
 * Lets leaders enter the jumps of their offsets in the metadata, so that no broker counts them as lag.
 *
 * Invariants:
 * - A gap has only offsets at which a read has found no record. The log is the only source, so any later
 *   leader can do what an earlier one has left undone.
 * - No record is appended inside a recorded gap, even if the log has gone back; see `Partition.offsetFloor`.
 * - Only an adoption can fill a gap. A jump at which consumers wait for one (`PartitionTier.heldAt`) is not
 *   recorded here, and the controller refuses a gap that was measured before one.
 */

import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Logger } from '../../base/logger.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { type OffsetGap, pastGap } from '../../protocol/offset-gaps.ts'
import { isControl, lastOffsetOf } from '../../protocol/record-batch.ts'
import type { LogSlice } from '../../storage/log/log-reader.ts'
import type { MetadataImage } from '../metadata/metadata-image.ts'
import { findJumps, JUMP_OFFSETS_MIN } from './offset-jump.ts'
import { IsolationLevel, type Partition } from './partition.ts'
import type { TierRecords } from './tier-records.ts'

const RETRY_MS = 1_000
/** Their gaps share a call to the controller. */
const PARTITIONS_AT_ONCE = 64
/** The number of markers before a jump that become part of its gap. Each costs a read. */
const MARKERS_MAX = 100

export class GapRecorder {
  readonly #metadata: MetadataImage
  readonly #records: TierRecords
  readonly #logger: Logger
  readonly #due = new Set<Partition>()
  readonly #task: BackgroundTask
  #isOpen = false

  constructor(metadata: MetadataImage, records: TierRecords, tasks: BackgroundTasks, logger: Logger) {
    this.#metadata = metadata
    this.#records = records
    this.#task = tasks.create('gap-recorder', {}, () => this.#pass())
    this.#logger = logger
  }

  /** Called when the broker has joined. Before that, it may not know that its cluster is a copy. */
  start(): void {
    this.#isOpen = true
    this.#schedule(0)
  }

  close(): void {
    this.#isOpen = false
    this.#task.stop()
  }

  /** Records the gaps of a partition soon, if it has new ones. */
  track(partition: Partition): void {
    if (this.#jumpsOf(partition).length === 0) return
    this.#due.add(partition)
    this.#schedule(0)
  }

  /** Records the gaps of a partition now, and so lets waiting consumers pass. After a failure, try again. */
  async record(partition: Partition): Promise<void> {
    const { topicId, index, log } = partition
    const record = this.#records.find(topicId, index)
    for (const origin of this.#jumpsOf(partition)) {
      await log.whenCommitted(log.endOffset)
      const gap = await measureGap(partition, origin)
      if (!gap) continue
      await this.#records.propose({ topicId, index, baseVersion: record.version, record, gaps: [gap] })
      if (pastGap(this.#metadata.gaps.of(topicId, index), origin) === origin)
        throw new KafkaError('NOT_LEADER_OR_FOLLOWER', 'the partition changed concurrently')
      log.onAdvance()
    }
  }

  #jumpsOf({ topicId, index, replica, log, tier, rules }: Partition): number[] {
    if (!replica.isServing || !log.isUsable || rules.isInternal || tier?.isReadOnly) return []
    return findJumps(log, this.#metadata.gaps.of(topicId, index), tier?.localStart ?? log.startOffset)
  }

  #schedule(delayMs: number): void {
    if (this.#isOpen && this.#due.size > 0) this.#task.schedule(delayMs)
  }

  async #pass(): Promise<void> {
    const again: Partition[] = []
    while (this.#isOpen && this.#due.size > 0) {
      const due = [...this.#due]
      this.#due.clear()
      await forEachConcurrently(PARTITIONS_AT_ONCE, due, async partition => {
        if (partition.tier?.heldAt !== undefined) return
        await this.record(partition).catch(error => {
          again.push(partition)
          this.#task.countFailure()
          const { folder } = partition.log
          const text = `the offset jump in ${folder} counts as consumer lag until it can be recorded: ${String(error)}`
          this.#logger.limited('record gaps', { event: 'jump-unrecorded', partition: folder }, text)
        })
      })
    }
    for (const partition of again) this.#due.add(partition)
    this.#schedule(RETRY_MS)
  }
}

/**
 * Returns the offsets around `origin` that have only control batches, if they are as many as a jump skips.
 */
async function measureGap(partition: Partition, origin: number): Promise<OffsetGap | undefined> {
  const { log } = partition
  let [start, end] = [origin, origin]
  for (let next: number | undefined = origin; next !== undefined;) {
    end = next
    next = endOfControlBatch(await log.read(end, 1, log.committedEnd, true))
  }
  if (end - origin < JUMP_OFFSETS_MIN) return undefined
  // Most clients commit the offset after their last record, which is before the marker of its transaction.
  for (const lowest = Math.max(partition.logStartOffset, origin - MARKERS_MAX); start > lowest; start--) {
    const slice = await partition
      .read(start - 1, 1, IsolationLevel.READ_UNCOMMITTED, true)
      .catch(() => undefined)
    if (!slice || endOfControlBatch(slice) === undefined) break
  }
  return { start, end }
}

/** Returns the end of the first batch of a slice, if it is a control batch. Releases the slice. */
function endOfControlBatch({ parts: [first], refs }: LogSlice): number | undefined {
  const end = first && isControl(first, 0) ? lastOffsetOf(first, 0) + 1 : undefined
  for (const ref of refs) ref.release()
  return end
}
