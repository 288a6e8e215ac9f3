/**
 * Reads the records of a partition as a consumer gets them, and counts those that a group has yet to read.
 */
import { pause } from '../base/clock.ts'
import { readIsolated } from '../broker/fetching/read-committed.ts'
import { type FetchedRecords, readFetched } from '../client/fetched-records.ts'
import { IsolationLevel, type Partition } from '../cluster/partitions/partition.ts'
import { untilLoaded } from '../cluster/partitions/remote-reader.ts'
import type { LiveNodes } from './live-nodes.ts'

/** The values of a consumer's `isolation.level`. */
export const ISOLATIONS = ['read_committed', 'read_uncommitted'] as const
export type ReadIsolation = (typeof ISOLATIONS)[number]

const READ_BYTES = 64 << 10
/** Tests poll the lag, so a large one must not cost a pass over the log. */
const COUNTED_MAX = 1_000
const MARKER_WAIT_MS = 1_000

function endOf(partition: Partition, isolation: ReadIsolation): number {
  return isolation === 'read_committed' ? partition.lastStableOffset : partition.highWatermark
}

/** Yields the records from an offset on, in parts. Records that arrive meanwhile may be left out. */
export async function* visibleRecords(
  partition: Partition,
  from: number,
  isolation: ReadIsolation,
): AsyncGenerator<FetchedRecords> {
  const level = IsolationLevel[isolation === 'read_committed' ? 'READ_COMMITTED' : 'READ_UNCOMMITTED']
  const end = endOf(partition, isolation)
  for (let next = from; ;) {
    const offset = Math.max(next, partition.logStartOffset)
    if (offset >= end) return
    const slice = await untilLoaded(() => readIsolated(partition, offset, READ_BYTES, level, true))
    const bytes = Buffer.concat(slice.parts) // a copy, because the log reuses its buffers
    for (const ref of slice.refs) ref.release()
    if (slice.nextOffset <= offset) return
    if (bytes.length === 0) next = slice.nextOffset
    for await (const part of readFetched(bytes, offset, slice.aborted)) {
      yield part
      next = part.nextOffset
    }
  }
}

/**
 * Returns the number of visible records from an offset on. The distance to the end would not do: it also
 * counts markers, aborted records and the gaps of compaction, and most clients never commit past these.
 * After the first thousand records, the rest is estimated by that distance.
 */
export async function countUnread(
  partition: Partition,
  from: number,
  isolation: ReadIsolation = 'read_committed',
): Promise<number> {
  let count = 0
  for await (const { records, nextOffset } of visibleRecords(partition, from, isolation)) {
    count += records.length
    if (count >= COUNTED_MAX) return count + Math.max(0, endOf(partition, isolation) - nextOffset)
  }
  return count
}

/**
 * Waits a moment for the markers of decided transactions. A producer hears of its commit before they are
 * written, and its test expects the records at once.
 */
export async function awaitMarkers(nodes: LiveNodes, partition: Partition): Promise<void> {
  const { clock } = nodes
  const deadline = clock.mono() + MARKER_WAIT_MS
  const end = partition.highWatermark
  while (partition.lastStableOffset < end && clock.mono() < deadline) {
    const before = partition.lastStableOffset
    const isOngoing = await isHeldByOngoing(nodes, partition)
    if (partition.lastStableOffset > before) continue
    if (isOngoing) return
    await pause(clock, 1, 'embedded-markers')
  }
}

/** Returns whether the oldest open transaction of a partition is not decided yet. */
async function isHeldByOngoing(nodes: LiveNodes, partition: Partition): Promise<boolean> {
  const open = partition.producers().filter(({ currentTxnFirstOffset }) => currentTxnFirstOffset >= 0)
  const [oldest] = open.sort((a, b) => a.currentTxnFirstOffset - b.currentTxnFirstOffset)
  const request = {
    stateFilters: ['Ongoing'],
    producerIdFilters: [oldest!.producerId],
    durationFilter: -1,
    transactionalIdPattern: null,
  }
  const lists = nodes.running.map(({ context, whileRunning }) =>
    whileRunning(context.transactions.list(request, () => true)),
  )
  const answers = await Promise.allSettled(lists)
  return answers.some(answer => answer.status === 'fulfilled' && answer.value.transactionStates.length > 0)
}
