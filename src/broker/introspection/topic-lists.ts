/**
 * The views of topics and their partitions. Only its leader reports the contents of a partition, so the sum
 * over all brokers counts each one once.
 */
import { nodesOf } from '../../cluster/metadata/metadata-image.ts'
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
import { batchPositions, isControl, maxTimestampOf } from '../../protocol/record-batch.ts'
import type { ViewContext } from './introspection-view.ts'
import { viewSliceOf } from './view-slice.ts'

/** Enough for some transaction markers, and the batch after them if it is small. */
const PROBE_BYTES = 4 << 10

/** Lists all topics of the cluster, as far as this broker knows them. */
export function topicList({ context }: ViewContext, { skip }: { skip: number }) {
  const { cluster, internalTopics } = context
  return viewSliceOf(context, cluster.metadata.topics, skip, topic => {
    const counts = { partitions: topic.partitions.length, replicas: 0, leaderless: 0, underReplicated: 0 }
    for (const [index, image] of topic.partitions.entries()) {
      const { leaderId, inSync } = cluster.leadershipForClients(topic, index)
      const replicas = nodesOf(image).length
      counts.replicas = Math.max(counts.replicas, replicas)
      if (leaderId < 0) counts.leaderless++
      else if (inSync.length < replicas) counts.underReplicated++
    }
    return { name: topic.name, isInternal: internalTopics.isInternal(topic.name), ...counts }
  })
}

/** Lists what this broker leads of each topic, and its counters of what clients have written and read. */
export function topicLoads({ context }: ViewContext, { skip }: { skip: number }) {
  const { partitions, metadata } = context.cluster
  return viewSliceOf(context, partitions.traffic, skip, ([name, { messagesIn, bytesIn, bytesOut }]) => {
    let [bytes, records] = [0, 0]
    for (const partition of partitions.ofTopic(name).filter(isLed)) {
      bytes += sizeOf(context, partition)
      records += partition.lagOf(0, metadata.gaps.of(partition.topicId, partition.index))
    }
    return { name, bytes, records, recordsIn: messagesIn, bytesIn, bytesOut, atMs: context.clock.mono() }
  })
}

/** Lists the offsets and sizes of the partitions that this broker leads, of some topics or of all. */
export function partitionRanges(
  { context }: ViewContext,
  input: { topics?: string[] | undefined; skip: number },
) {
  const { partitions, metadata } = context.cluster
  const wanted = input.topics?.flatMap(topic => partitions.ofTopic(topic)) ?? partitions
  return viewSliceOf(context, wanted, input.skip, one => {
    if (!isLed(one)) return undefined
    const { topic, index: partition, logStartOffset: start, highWatermark: end } = one
    const gaps = metadata.gaps.of(one.topicId, partition)
    return { topic, partition, start, end, bytes: sizeOf(context, one), ...(gaps.length > 0 && { gaps }) }
  })
}

/**
 * Returns the latest timestamp in the first batch of records at or after an offset. It decodes no record.
 * Returns null if there is no such batch nearby, if it has no timestamp, or if it is on its way from the
 * bucket.
 */
export async function batchTime(
  { context }: ViewContext,
  { topic, partition, offset }: { topic: string; partition: number; offset: number },
): Promise<number | null> {
  const led = context.cluster.partitions.require(topic, partition)
  const { parts, refs } = await led.tryRead(offset, PROBE_BYTES, IsolationLevel.READ_UNCOMMITTED, true)
  try {
    for (const part of parts)
      for (const at of batchPositions(part))
        if (!isControl(part, at)) return maxTimestampOf(part, at) < 0 ? null : maxTimestampOf(part, at)
    return null
  } finally {
    for (const ref of refs) ref.release()
  }
}

/** Returns the size of a partition in both tiers. Records that are in both count once. */
function sizeOf({ remote }: ViewContext['context'], partition: Partition): number {
  const waiting = remote?.tiers.roundOf(partition)?.lag.bytes ?? 0
  return Math.max(partition.log.sizeBytes, (partition.tier?.record.bytes ?? 0) + waiting)
}

function isLed({ replica }: Partition): boolean {
  return replica.isServing
}
