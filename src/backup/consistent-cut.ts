/**
 * Chooses where each log of this broker ends in a backup, so that all of them show the same moment.
 *
 * A broker alone reads the committed ends in one turn of the event loop. In a cluster, its replicas lag by
 * different amounts. So it takes the ends from the leaders (`append-pauses.ts`), and waits until its own
 * replicas have them. In both cases, the cut has only committed records, which no truncation removes.
 */
import { type Clock, nextTurn, pause } from '../base/clock.ts'
import { forEachConcurrently } from '../base/semaphore.ts'
import { type MetadataImage, nodesOf } from '../cluster/metadata/metadata-image.ts'
import type { MetadataLog } from '../cluster/metadata/metadata-log.ts'
import type { Partitions } from '../cluster/partitions/partitions.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'
import { guardedOf, type ReplicaCheckpoint } from '../storage/log/replica-checkpoint.ts'
import { findConsistentEnds, type PauseRequester, withinPause } from './append-pauses.ts'
import { type ClusterCut, replicaKey } from './backup-manifest.ts'
import type { ConsistentCut, CutLog } from './cut-files.ts'

/** The parts of a node that a cut reads. */
export interface CutNode extends PauseRequester {
  readonly nodeId: number
  readonly hasOthers: boolean
  readonly metadata: MetadataImage
  readonly metadataLog: MetadataLog
  readonly partitions: Pick<Partitions, typeof Symbol.iterator | 'isListed'>
}

export interface CutOptions {
  cluster: CutNode
  directories: readonly LogDirectory[]
  clock: Clock
  /** Returns a name that no other call returns, on any broker. */
  newId: () => string
  /** Returns whether retention and compaction have left a log alone since before the call of `takeCut`. */
  isPinned: (log: PartitionLog) => boolean
}

/** One log at the moment of the cut. */
interface Entry {
  readonly log: PartitionLog
  readonly directory: LogDirectory
  readonly replica: ReplicaCheckpoint
  /** True if the leader decides the end. The metadata and a damaged log end where they are. */
  readonly needsLeader: boolean
}

interface Moment {
  readonly entries: readonly Entry[]
  readonly followedTo: readonly number[]
  readonly flaws: string[]
  readonly otherEnds?: ClusterCut['otherEnds']
}

/** Time in which a follower must get the records of the cut. */
const CATCH_UP_MS = 10_000
const POLL_MS = 20
const CONCURRENT_WRITES = 16
/** The names of logs for `CutLog.lineage`. A log that is opened again gets another one. */
const names = new WeakMap<PartitionLog, string>()

/** Returns the ends of all logs at one moment. If the result has flaws, another call may have none. */
export async function findCutPoint(options: CutOptions): Promise<Moment> {
  const { cluster, clock, newId } = options
  if (!cluster.hasOthers) return ownMoment(options)
  let moment: Moment | undefined
  const ends = await findConsistentEnds(cluster, newId(), async metadataEnd => {
    await withinPause(clock, cluster.metadataLog.whenReplayed(metadataEnd))
    moment = ownMoment(options)
  }).catch(() => [])
  moment ??= { ...ownMoment(options), flaws: ["this broker's metadata is behind the cluster's"] }
  const byPartition = new Map(ends.map(end => [replicaKey(end.topicId, end.index), end]))
  for (const { log, replica } of moment.entries.filter(({ needsLeader }) => needsLeader)) {
    const end = byPartition.get(keyOf(replica))
    if (end)
      Object.assign(replica, {
        endOffset: end.endOffset,
        startOffset: Math.max(end.startOffset, replica.startOffset),
      })
    else moment.flaws.push(`${log.folder} has no reachable leader`)
  }
  const otherEnds = byPartition.entries().flatMap(([key, { topicId, index, ...offsets }]) => {
    const image = cluster.metadata.findTopicById(topicId)?.partitions[index]
    return image?.voters.some(({ nodeId }) => nodeId === cluster.nodeId) ? [] : [[key, offsets] as const]
  })
  return { ...moment, otherEnds: Object.fromEntries(otherEnds) }
}

function keyOf({ topicId, partition }: ReplicaCheckpoint): string {
  return replicaKey(topicId.toString('base64url'), partition)
}

/**
 * A compaction that began before the log was pinned may still run, and a blob log rewrites any segment. A log
 * that is not compacted has only lost records below its start, whatever has followed them.
 */
export function rewrittenEndOf(log: PartitionLog): number {
  const guarded = guardedOf(log)?.at(-1)
  if (log.damage || (guarded !== undefined && log.settings.isCompacted)) return log.endOffset
  if (log.isCleaning) return log.segments.at(-1)!.baseOffset
  return guarded === undefined ? log.cleanedTo : (log.findSegment(guarded)!.endOffset ?? log.endOffset)
}

/** Reads the metadata and the committed ends of this broker's logs, in one step. */
function ownMoment({ cluster, directories, isPinned }: CutOptions): Moment {
  const { metadata, metadataLog, partitions, nodeId } = cluster
  const entries: Entry[] = []
  const flaws: string[] = []
  const add = (log: PartitionLog, directory: LogDirectory, endOffset: number, needsLeader: boolean) => {
    const replica = { ...directory.catalogue.find(log.identity)!, startOffset: log.startOffset }
    if (!log.damage) Object.assign(replica, { endOffset, known: undefined, restart: undefined })
    entries.push({ log, directory, replica, needsLeader: needsLeader && !log.damage })
  }
  const holderOf = (log: PartitionLog) => directories.find(one => one.findLog(log.identity) === log)
  add(metadataLog.replica.log, holderOf(metadataLog.replica.log)!, metadataLog.replayedEnd, false)
  let closed = metadata.counts.byBroker.get(nodeId) ?? 0
  for (const { topic, topicId, index, log } of partitions) {
    const image = metadata.findTopicById(topicId)?.partitions[index]
    if (!image) continue
    const directory = holderOf(log)
    const isListed = directory && (log.damage || partitions.isListed(log.identity, directory))
    if (isListed) add(log, directory, log.committedEnd, true)
    // A replica that is still being filled counts too. Otherwise the backup would silently lack records.
    if (!nodesOf(image).includes(nodeId)) continue
    closed--
    // A lost replica may have records that were never committed, and so it can seem to have caught up.
    const isSettled = isListed && isPinned(log) && (log.damage || !directory.lossOf(log.identity))
    // A forced recovery does not count a new replica that has received nothing (`best-copy.ts`).
    const isBlank = log.committedEnd === 0 && image.learners.some(one => one.nodeId === nodeId)
    if (!isSettled || isBlank) flaws.push(`${topic}-${index} is being opened, moved or replaced`)
    else if (log.damage && nodesOf(image).length > 1)
      flaws.push(
        `${topic}-${index} is corrupt on this broker, and is missing records that its other replicas have ` +
          'received since',
      )
  }
  if (closed > 0) flaws.push(`this broker has not opened ${closed} of its replicas yet`)
  return { entries, followedTo: directories.map(({ followedTo }) => followedTo), flaws }
}

/** Waits until the segments' files of this broker have all records of a moment, and describes them. */
export async function completeCut(
  moment: Moment,
  options: CutOptions,
): Promise<Omit<ConsistentCut, 'timeMs'>> {
  const { directories, clock, newId } = options
  const { entries, flaws, otherEnds } = moment
  const isBehind = ({ log, replica, needsLeader }: Entry) =>
    needsLeader && !log.isClosed && log.committedEnd < replica.endOffset
  const deadline = clock.mono() + CATCH_UP_MS
  let behind = entries.filter(isBehind)
  for (; behind.length > 0 && clock.mono() < deadline; behind = behind.filter(isBehind))
    await pause(clock, POLL_MS, 'backup-catch-up')
  for (const { log, replica } of behind) {
    flaws.push(`${log.folder} lags behind its leader`)
    Object.assign(replica, { startOffset: log.startOffset, endOffset: log.committedEnd })
  }
  const unwritten = entries.filter(({ log }) => log.unwrittenBytes > 0 && !log.damage)
  await forEachConcurrently(CONCURRENT_WRITES, unwritten, ({ log }) => log.writeOut())
  await nextTurn(clock) // finding the ends and describing the logs each take a look at all replicas
  const describe = ({ log, replica }: Entry): CutLog => {
    if (!names.has(log)) names.set(log, newId())
    const { hasFolder, cleanedTo, rewinds, damage } = log
    const files = damage ? {} : { hasFolder: hasFolder || replica.endOffset > 0, cleanedTo }
    return { replica: { ...replica, ...files }, lineage: `${names.get(log)} ${rewinds}`, isDamaged: !!damage }
  }
  const byDirectory = Map.groupBy(entries, ({ directory }) => directory)
  const rewritten = entries.map(({ log, replica }) => [keyOf(replica), rewrittenEndOf(log)] as const)
  return {
    flaws,
    ofCluster: otherEnds && {
      otherEnds,
      rewrittenTo: Object.fromEntries(rewritten.filter(([, offset]) => offset > 0)),
    },
    directories: directories.map((directory, i) => ({
      root: directory.root,
      directoryId: directory.directoryId,
      followedTo: moment.followedTo[i]!,
      logs: (byDirectory.get(directory) ?? []).map(describe),
    })),
  }
}
