/**
 * Skips the offsets that lost records of a partition may have had (`replica/jump`). Otherwise a consumer that
 * has read these records would miss the new ones.
 */
import type { Clock } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { type OffsetGap, pastGap } from '../../protocol/offset-gaps.ts'
import { buildBatch } from '../../protocol/record.ts'
import { ControlType } from '../../protocol/record-control.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { Replica } from '../replica/replica.ts'
import { LOSS_RECORD } from './loss-record.ts'

/** Largest number of offsets in one batch. */
const BATCH_OFFSETS_MAX = 2 ** 31 - 1
/** Half of the shortest jump. An adoption may have filled a part of it. */
export const JUMP_OFFSETS_MIN = 500_000_000

/**
 * Returns the offsets from `from` on at which a log may have a jump that is not among `known`. It reads no
 * batch: a jump begins a leader epoch, and few epochs have that many records.
 */
export function findJumps(
  { epochs, endOffset }: PartitionLog,
  known: readonly OffsetGap[],
  from: number,
): number[] {
  if (endOffset - from < JUMP_OFFSETS_MIN) return []
  return epochs.entries.flatMap(({ startOffset }, slot) => {
    const start = Math.max(startOffset, from)
    const end = epochs.entries[slot + 1]?.startOffset ?? endOffset
    const unknown = pastGap(known, start)
    return end - unknown >= JUMP_OFFSETS_MIN ? unknown : []
  })
}

/** Makes the jump of a leader, if it has one to make. Throws if the log accepts no appends. */
export function skipLostOffsets(replica: Replica, clock: Clock): void {
  const { log, jump } = replica
  if (!jump) return
  // Such a partition has no records of its own to lose, and must keep the offsets of its source.
  if (log.settings.tier?.source || log.settings.tier?.isRestoring) {
    replica.endJump()
    return
  }
  if (jump.isIncomplete && log.settings.isIndexed && log.endOffset < jump.offset)
    replica.append(buildBatch([{ ...LOSS_RECORD, timestamp: clock.wall() }]))
  skipOffsets(replica, jump.offset, clock)
  log.whenCommitted(jump.offset).then(
    () => replica.jump === jump && replica.endJump(),
    () => {}, // the next append or the next leader tries again
  )
}

/** Appends batches that consumers do not see, until the log ends at `offset`. */
export function skipOffsets(replica: Replica, offset: number, clock: Clock): void {
  const { log } = replica
  while (log.endOffset < offset) replica.append(buildSkipBatch(offset - log.endOffset, clock.wall()))
}

/** Called when a replica begins to lead. If its log accepts no appends now, the next append tries again. */
export function trySkippingLostOffsets(replica: Replica, floor: number, clock: Clock): void {
  try {
    skipLostOffsets(replica, clock)
    skipOffsets(replica, floor, clock)
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
  }
}

/**
 * Returns a batch that skips `offsets` offsets, or as many as one batch can. Its only record has the last of
 * them, and is a transaction marker without a producer. All clients read past a marker, and hide it. Some
 * would stay at a batch without records forever.
 */
export function buildSkipBatch(offsets: number, timestamp: number): Buffer {
  const key = Buffer.alloc(4)
  key.writeInt16BE(ControlType.COMMIT, 2)
  const offset = Math.min(offsets, BATCH_OFFSETS_MAX) - 1
  return buildBatch([{ offset, timestamp, key, value: Buffer.alloc(6) }], { baseOffset: 0, isControl: true })
}
