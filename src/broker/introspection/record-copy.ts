/**
 * Shows this broker's copy of one record: its batch, its place on the disk, and how its transaction ended.
 * It reads only the header of the batch, so its cost does not depend on the size of the records.
 */
import { nodesOf } from '../../cluster/metadata/partition-image.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { compressionName } from '../../protocol/compression.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { readRecords } from '../../protocol/record.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  baseSequenceOf,
  batchBytesOf,
  batchPositions,
  codecOf,
  isControl,
  isTransactional,
  lastOffsetOf,
  leaderEpochOf,
  maxTimestampOf,
  NO_PRODUCER_ID,
  producerIdOf,
  producerOf,
  recordCountOf,
  timestampTypeOf,
} from '../../protocol/record-batch.ts'
import { ControlType, controlTypeOf } from '../../protocol/record-control.ts'
import { findAborted } from '../../storage/log/aborted-index.ts'
import { findBatch } from '../../storage/log/checked-batches.ts'
import { SegmentGoneError } from '../../storage/log/log-segment.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { segmentName } from '../../storage/log/segment-names.ts'
import { findSegmentAt } from '../../storage/log/segment-search.ts'
import type { ViewContext } from './introspection-view.ts'

interface RecordAddress {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Enough for the header of a batch, and for a whole transaction marker. */
const HEAD_BYTES = 2 * BATCH_HEADER_BYTES

/** Returns null if this broker has no replica. Without `batch`, the replica lacks the record. */
export async function recordCopy(
  { context }: ViewContext,
  { topic, partition: index, offset }: RecordAddress,
) {
  const partition = context.cluster.partitions.find(topic, index)
  if (!partition) return null
  const { log, replica, topicId } = partition
  log.requireUsable()
  const found = await locate(log, offset).catch(error => {
    throw error instanceof SegmentGoneError
      ? new KafkaError('KAFKA_STORAGE_ERROR', 'The segment is being replaced.')
      : error
  })
  const batch = found && describeBatch(found.head, offset)
  const trace = batch && context.traces.find(topicId, index, batch.baseOffset, batch.leaderEpoch)
  return {
    isLeader: replica.isServing,
    startOffset: partition.logStartOffset,
    localStart: partition.tier?.localStart ?? log.startOffset,
    endOffset: log.durableEnd,
    committedEnd: log.committedEnd,
    stableEnd: partition.lastStableOffset,
    batch,
    file: found && {
      directory: log.root as string | undefined,
      name: `${log.folder}/${segmentName(found.segment, '.log')}`,
      position: found.position,
    },
    transaction: found && (await transactionOf(partition, found.head, offset)),
    trace: trace && { appendedAt: trace.at, isSynced: trace.isSynced, ...trace.times },
  }
}

/** Finds the durable batch that spans an offset. The newest batches may not be in their file yet. */
async function locate(log: PartitionLog, offset: number) {
  if (offset < log.startOffset || offset >= log.durableEnd) return undefined
  const [entry] = log.tailFrom(offset) ?? []
  if (entry) {
    let { position } = entry
    for (const part of entry.parts) {
      const at = batchPositions(part).find(at => lastOffsetOf(part, at) >= offset)
      if (at !== undefined)
        return {
          segment: entry.segment,
          position: position + at,
          head: Buffer.from(part.subarray(at, at + HEAD_BYTES)),
        }
      position += part.length
    }
    return undefined
  }
  const segment = findSegmentAt(log.segments, offset)
  const position = segment && (await findBatch(segment, log.readableEnd(segment), offset))
  if (!segment || position === undefined) return undefined
  const head = await segment.read(position, HEAD_BYTES)
  // If compaction has removed the batch, this is the next one.
  return baseOffsetOf(head, 0) <= offset ? { segment: segment.baseOffset, position, head } : undefined
}

function describeBatch(head: Buffer, offset: number) {
  const baseOffset = baseOffsetOf(head, 0)
  const baseSequence = baseSequenceOf(head, 0)
  const sequence = baseSequence < 0 ? undefined : (baseSequence + offset - baseOffset) % 2 ** 31
  return {
    baseOffset,
    lastOffset: lastOffsetOf(head, 0),
    recordCount: recordCountOf(head, 0),
    bytes: batchBytesOf(head, 0),
    compression: compressionName(codecOf(head, 0)),
    leaderEpoch: leaderEpochOf(head, 0),
    timestamp: maxTimestampOf(head, 0),
    timestampType: timestampTypeOf(head, 0),
    isControl: isControl(head, 0),
    producer: producerIdOf(head, 0) === NO_PRODUCER_ID ? undefined : { ...producerOf(head, 0), sequence },
  }
}

export interface RecordTransaction {
  readonly outcome: 'open' | 'committed' | 'aborted'
  /** Known for an aborted transaction, because the log keeps an index of these. */
  readonly markerOffset?: number
}

async function transactionOf(
  partition: Partition,
  head: Buffer,
  offset: number,
): Promise<RecordTransaction | undefined> {
  if (!isTransactional(head, 0)) return undefined
  if (isControl(head, 0)) {
    // Compaction leaves an empty batch of an old marker.
    const [marker] = batchBytesOf(head, 0) <= head.length ? readRecords(head) : []
    return marker && { outcome: controlTypeOf(marker.key) === ControlType.COMMIT ? 'committed' : 'aborted' }
  }
  const producerId = producerIdOf(head, 0)
  if (offset >= partition.highWatermark) return { outcome: 'open' }
  if (offset >= partition.lastStableOffset) {
    const first =
      partition.producers().find(one => one.producerId === producerId)?.currentTxnFirstOffset ?? -1
    if (first >= 0 && first <= offset) return { outcome: 'open' }
  }
  const aborted = (await findAborted(partition.log, offset, offset + 1)).find(
    one => one.producerId === producerId,
  )
  return aborted ? { outcome: 'aborted', markerOffset: aborted.lastOffset } : { outcome: 'committed' }
}

/** Returns the brokers that have a replica of a partition, or null if there is no such partition. */
export function replicaNodes({ context }: ViewContext, { topic, partition }: RecordAddress): number[] | null {
  const image = context.cluster.metadata.findTopic(topic)?.partitions[partition]
  return image ? nodesOf(image).toSorted((a, b) => a - b) : null
}
