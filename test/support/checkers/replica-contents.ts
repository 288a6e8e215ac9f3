/** Reads what one replica has committed, directly from its log. */
import type { Partition } from '../../../src/cluster/partitions/partition.ts'
import { readRecords } from '../../../src/protocol/record.ts'
import { batchBytesOf, isControl, producerIdOf } from '../../../src/protocol/record-batch.ts'
import type { PartitionLog } from '../../../src/storage/log/partition-log.ts'

/** Returns the committed batches of a log from an offset on. */
export async function bytesFrom(log: PartitionLog, from: number): Promise<Buffer> {
  const parts: Buffer[] = []
  for (let offset = from; offset < log.committedEnd;) {
    const slice = await log.read(offset, 1 << 20, log.committedEnd, true)
    parts.push(...slice.parts.map(part => Buffer.from(part)))
    for (const ref of slice.refs) ref.release()
    if (slice.nextOffset <= offset) break
    offset = slice.nextOffset
  }
  return Buffer.concat(parts)
}

export async function committedRecordsOf({ log }: Partition) {
  const bytes = await bytesFrom(log, log.startOffset)
  const records = []
  for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at))
    // A marker without a producer only skips offsets.
    if (!isControl(bytes, at) || producerIdOf(bytes, at) >= 0) records.push(...readRecords(bytes, at))
  return records.filter(({ offset }) => offset >= log.startOffset)
}

/** Returns the offsets of the committed records, with their values as text. */
export async function entriesOf(partition: Partition): Promise<{ offset: number; value: string }[]> {
  return (await committedRecordsOf(partition)).map(({ offset, value }) => ({ offset, value: String(value) }))
}
