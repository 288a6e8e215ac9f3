/**
 * Decides where a tiered partition begins, by `retention.ms` and `retention.bytes`.
 *
 *     │ piece │ piece │ piece │ rest of a segment │ segment │ active segment │
 *                         record.endOffset
 *
 * Each offset counts once: in the accepted pieces, or else on the disk. A failed upload counts nowhere.
 * Retention needs no store, so an outage does not keep expired records on the disk.
 */
import type { AgeOf } from '../../base/retention-clock.ts'
import type { TierRecord } from '../../cluster/metadata/tier-table.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { type Expirable, RetentionScan, retainedFromMs } from '../../storage/log/retention.ts'
import { findHeldStart, type RetentionLimits } from '../../storage/log/retention-hold.ts'
import { bytesFrom } from '../format/upload.ts'

/**
 * Returns the new start, which may be the present one. `remote` divides the record's part of the partition.
 * If it is coarse, the result is lower than it could be, and never higher.
 */
export function findRetentionStart(
  log: PartitionLog,
  record: TierRecord,
  remote: readonly Expirable[],
  ageOf: AgeOf,
): Promise<number> {
  return findHeldStart(log, limits => findFirstKept(log, record, remote, ageOf, limits))
}

async function findFirstKept(
  log: PartitionLog,
  record: TierRecord,
  remote: readonly Expirable[],
  ageOf: AgeOf,
  limits: RetentionLimits,
): Promise<number> {
  const { isDeleted, retentionBytes } = log.settings
  const { startOffset } = record
  if (!isDeleted) return startOffset
  const localFrom = Math.max(startOffset, record.endOffset)
  const isBounded = retentionBytes >= 0 && Number.isFinite(retentionBytes)
  const { endOffset } = log
  const localBytes = isBounded ? await bytesFrom(log, localFrom) : 0
  const scan = new RetentionScan(limits, startOffset, record.bytes + localBytes, ageOf)
  if (!remote.every(scan.expires)) return scan.startOffset
  for await (const part of localParts(log, localFrom, localBytes, endOffset)) if (!scan.expires(part)) break
  return scan.startOffset
}

/** Yields the committed segments that end after `offset`. Together with the later ones, they have `bytes`. */
async function* localParts(
  log: PartitionLog,
  offset: number,
  bytes: number,
  logEnd: number,
): AsyncGenerator<Expirable> {
  const parts = log.segments
    .map(segment => ({ segment, endOffset: segment.endOffset ?? log.endOffset, bytes: segment.sizeBytes }))
    .filter(({ segment, endOffset }) => endOffset > Math.max(offset, segment.baseOffset))
  for (const [i, { segment, ...part }] of parts.entries()) {
    // Only the bytes of the first segment from `offset` on count.
    if (i === 0) part.bytes = parts.slice(1).reduce((left, later) => left - later.bytes, bytes)
    const timestamp = await retainedFromMs(log, segment)
    if (part.endOffset > Math.min(logEnd, log.committedEnd)) return
    yield { ...part, retainedFromMs: timestamp >= 0 ? timestamp : Number.POSITIVE_INFINITY }
  }
}
