/**
 * Compacts a topic, or applies its retention, at once and on all replicas that can be reached.
 *
 * The rules are those of the background work, and all settings that protect records hold. But that work takes
 * whole segments, and a test usually has only one. So it is done here as if each record had its own.
 */
import { pause } from '../base/clock.ts'
import type { AgeOf } from '../base/retention-clock.ts'
import { IsolationLevel, type Partition } from '../cluster/partitions/partition.ts'
import { KafkaError } from '../protocol/errors.ts'
import { readRecords } from '../protocol/record.ts'
import { batchBytesOf, batchPositions, isControl, lastOffsetOf } from '../protocol/record-batch.ts'
import { CleaningStoppedError } from '../storage/log/compaction/segment-rewriter.ts'
import { type Expirable, RetentionScan } from '../storage/log/retention.ts'
import { findHeldStart, isHeld, type RetentionLimits } from '../storage/log/retention-hold.ts'
import type { LedPartition, LiveNodes, LiveReplica } from './live-nodes.ts'
import { awaitMarkers } from './visible-records.ts'

const READ_BYTES = 64 << 10
const CATCH_UP_MS = 4_000

export function compactTopic(nodes: LiveNodes, name: string): Promise<void> {
  return onEachPartition(nodes, name, async ({ partition }, replicas) => {
    const { isCompacted, tier } = partition.log.settings
    if (!isCompacted) throw wrongPolicy(name, 'compact', 'delete')
    if (tier) {
      const text =
        `topic ${name} has remote.storage.enable=true, so it is only compacted in its bucket, in the ` +
        'background. Create it without this setting'
      throw new KafkaError('POLICY_VIOLATION', text)
    }
    await awaitMarkers(nodes, partition)
    const bounds = await closeActiveSegments(nodes, partition, replicas)
    await onEach(replicas, ({ context, partition }) => context.cleaner.cleanNow(partition.log, bounds))
  })
}

export function applyRetention(nodes: LiveNodes, name: string): Promise<void> {
  return onEachPartition(nodes, name, async ({ partition, context }, replicas) => {
    if (!partition.log.settings.isDeleted) throw wrongPolicy(name, 'delete', 'compact')
    context.time.read()
    const findStart = () =>
      findHeldStart(partition.log, limits => findFirstKept(partition, context.time.ageOf, limits))
    // The first scan tells which records are old, and the second one sees which of them nobody needs.
    if (isHeld(partition.log.settings)) await findStart()
    await context.jobExpiry.runOn(partition)
    const startOffset = await findStart()
    if (startOffset > partition.logStartOffset) await partition.deleteRecordsBefore(startOffset)
    await untilAll(nodes, replicas, one => one.partition.logStartOffset >= startOffset)
    await onEach(replicas, ({ context, partition }) => context.retention.runOn(partition.log))
  })
}

function wrongPolicy(topic: string, needed: string, present: string): KafkaError {
  const text = `topic ${topic} has cleanup.policy=${present}. Create it with config: { 'cleanup.policy': ['${needed}'] }, or with both policies`
  return new KafkaError('POLICY_VIOLATION', text)
}

/** Calls `run` with the leader of each partition, and with all its replicas that can be reached. */
async function onEachPartition(
  nodes: LiveNodes,
  name: string,
  run: (leader: LedPartition, replicas: readonly LiveReplica[]) => Promise<void>,
): Promise<void> {
  const topic = await nodes.requireTopic(name)
  // The test may just have changed the topic's settings.
  const { replayedEnd } = nodes.newest.cluster.metadataLog
  const runs = topic.partitions.map((_, index) =>
    nodes.onLeader(topic, index, async leader => {
      leader.partition.requireOpenToClients()
      const replicas = nodes.reachableReplicasOf(topic, index)
      if (!replicas.some(({ partition }) => partition === leader.partition))
        throw new KafkaError('LEADER_NOT_AVAILABLE', `the leader of ${name}-${index} is cut off`)
      await untilAll(nodes, replicas, ({ context }) => context.cluster.metadataLog.replayedEnd >= replayedEnd)
      await run(leader, replicas)
    }),
  )
  await Promise.all(runs)
}

/**
 * Lets all replicas begin a new segment at the same offset, so that the cleaner may rewrite all before it.
 * Producers wait meanwhile. Returns the bounds with which all replicas get the same result.
 */
async function closeActiveSegments(nodes: LiveNodes, leader: Partition, replicas: readonly LiveReplica[]) {
  const resume = await leader.pauseAppends()
  try {
    const { endOffset } = leader.log
    await leader.log.whenCommitted(endOffset)
    await untilAll(nodes, replicas, ({ partition }) => partition.log.committedEnd >= endOffset)
    if (replicas.length === leader.replica.voters.members.length)
      await untilAll(nodes, replicas, () => leader.replica.heldByAllEnd >= endOffset)
    await onEach(replicas, ({ partition }) =>
      partition.replica.whileHeld(async () => {
        const { log } = partition
        if (log.endOffset !== endOffset)
          throw new KafkaError('NOT_LEADER_OR_FOLLOWER', `the leader of ${log.folder} has changed`)
        if (log.active) await log.rollEarly()
      }),
    )
    return { endOffset: leader.lastStableOffset, floor: leader.replica.heldByAllEnd }
  } finally {
    resume()
  }
}

/** Returns the offset of the first record that retention keeps, or else the high watermark. */
async function findFirstKept(partition: Partition, ageOf: AgeOf, limits: RetentionLimits): Promise<number> {
  const { logStartOffset, highWatermark } = partition
  let bytes = 0
  if (limits.retentionBytes >= 0)
    for await (const parts of partsOf(partition, highWatermark)) for (const part of parts) bytes += part.bytes
  const scan = new RetentionScan(limits, logStartOffset, bytes, ageOf)
  for await (const parts of partsOf(partition, highWatermark)) if (!parts.every(scan.expires)) break
  return scan.startOffset
}

/** Yields the records of each batch, also from a bucket. They share the bytes of their batch equally. */
async function* partsOf(partition: Partition, endOffset: number): AsyncGenerator<Expirable[]> {
  for (let next = 0; ;) {
    const offset = Math.max(next, partition.logStartOffset)
    if (offset >= endOffset) return
    const slice = await partition.read(offset, READ_BYTES, IsolationLevel.READ_UNCOMMITTED, true)
    const batches = Buffer.concat(slice.parts) // a copy, because the log reuses its buffers
    for (const ref of slice.refs) ref.release()
    if (slice.nextOffset <= offset) return
    next = slice.nextOffset
    for (const at of batchPositions(batches))
      yield partsOfBatch(batches, at).filter(part => part.endOffset > offset && part.endOffset <= endOffset)
  }
}

function partsOfBatch(batches: Buffer, at: number): Expirable[] {
  const records = isControl(batches, at) ? [] : readRecords(batches, at)
  const bytes = Math.ceil(batchBytesOf(batches, at) / Math.max(records.length, 1))
  // A marker has the broker's time. It must not keep the later records that a test has dated back.
  if (records.length === 0)
    return [{ endOffset: lastOffsetOf(batches, at) + 1, bytes, retainedFromMs: -Infinity }]
  return records.map(({ offset, timestamp }) => ({
    endOffset: offset + 1,
    bytes,
    retainedFromMs: timestamp >= 0 ? timestamp : Infinity,
  }))
}

/** Calls `run` for all replicas. If one of them ends meanwhile, the caller begins again. */
async function onEach(
  replicas: readonly LiveReplica[],
  run: (replica: LiveReplica) => Promise<void>,
): Promise<void> {
  await Promise.all(replicas.map(replica => replica.node.whileRunning(run(replica)))).catch(error => {
    throw error instanceof CleaningStoppedError
      ? new KafkaError('NOT_LEADER_OR_FOLLOWER', error.message)
      : error
  })
}

/** Waits until something is true of all replicas. If one dies or is cut off, the caller begins again. */
async function untilAll(
  nodes: LiveNodes,
  replicas: readonly LiveReplica[],
  isDone: (replica: LiveReplica) => boolean,
): Promise<void> {
  const deadline = nodes.clock.mono() + CATCH_UP_MS
  for (;;) {
    const late = replicas.find(replica => !isDone(replica))
    if (!late) return
    if (nodes.clock.mono() > deadline || !replicas.every(({ node }) => nodes.isReachable(node))) {
      const text = `the replica of ${late.partition.log.folder} on node ${late.context.cluster.nodeId} has not caught up`
      throw new KafkaError('NOT_ENOUGH_REPLICAS', text)
    }
    await pause(nodes.clock, 1, 'embedded-cleanup')
  }
}
