/**
 * Hands over the groups that this broker leads on a full or slow disk, the metadata included.
 *
 * Each broker tells the others about its disks when their state changes, and `disk-state` compares them. A
 * hand-over is Raft's transfer of leadership, so a wrong or stale report can cost time, but no record.
 *
 * Invariant: while the disks of this broker are healthy, it looks at no partition.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import type { LeaderClaim } from '../links/leader-table.ts'
import { encodePeerMessage, FrameKind, groupKey } from '../links/peer-frame.ts'
import { DiskStates } from '../links/peer-messages.ts'
import type { Quorum } from '../membership/quorum.ts'
import type { MetadataImage } from '../metadata/metadata-image.ts'
import { METADATA_LOG, METADATA_TOPIC_ID } from '../metadata/metadata-log.ts'
import { type DiskState, findSuccessors, HEALTHY_DISK, isWorse, mayBeWorse } from './disk-state.ts'

export interface DiskHealthMonitorOptions {
  nodeId: number
  metadata: MetadataImage
  directories: readonly LogDirectory[]
  quorum: Quorum
  clock: Clock
  logger: Logger
}

type Report = DecodedOf<typeof DiskStates>['disks']

const CHECK_MS = 500
/** Time for which other disks must be better. If all fill or slow down together, the reports arrive in it. */
const HOLD_MS = 1_500
/** Times are rounded up to this step, so that a report changes rarely. Shorter ones count as 0. */
const STEP_MS = 50
/** Time for which a disk counts as full after it has refused a write, whatever free space it reports. */
const REFUSAL_MS = 10_000
/** Number of groups that one check hands over. */
const BATCH = 500

export class DiskHealthMonitor {
  readonly #options: DiskHealthMonitorOptions
  /** The disks of each broker that are not healthy. */
  readonly #reports = new Map<number, Report>()
  /** The number of writes of each journal at the last check. */
  readonly #rounds = new Map<LogDirectory, number>()
  /** Since when each group that this broker leads has had a successor with a better disk. */
  #dueSince = new Map<string, number>()
  #task: BackgroundTask | undefined

  constructor(options: DiskHealthMonitorOptions) {
    this.#options = options
    const { onIntroduced, onDisks } = options.quorum
    onIntroduced.subscribe(nodeId => this.#tell(nodeId))
    onDisks.subscribe((nodeId, { reader }) =>
      this.#reports.set(nodeId, decodeFrom(reader, DiskStates, 0).disks),
    )
  }

  /** Begins to watch. `isFull` returns whether the broker refuses producers in a log directory. */
  start(tasks: BackgroundTasks, isFull: (root: string) => boolean): void {
    const check = () => {
      this.#measure(isFull)
      this.#handOver()
    }
    check()
    this.#task = tasks.start('disk-health', { everyMs: CHECK_MS }, check)
  }

  close(): void {
    this.#task?.stop()
  }

  /** Returns whether the disk of a broker is good enough to take a group over from its present leader. */
  mayTakeOver({ group, nodeId: leader }: LeaderClaim, successor: number): boolean {
    return !mayBeWorse(this.#diskOf(group, successor), this.#diskOf(group, leader))
  }

  get #own(): Report {
    return this.#reports.get(this.#options.nodeId) ?? []
  }

  #measure(isRefusing: (root: string) => boolean): void {
    const { nodeId, directories, quorum, clock } = this.#options
    const report = directories.flatMap(directory => {
      const { directoryId, root, journal, environment, isOffline } = directory
      if (isOffline) return []
      this.#probe(directory)
      const isFull = isRefusing(root) || clock.mono() - (environment.outOfSpaceAt ?? -Infinity) < REFUSAL_MS
      const ms = Math.max(journal.syncMs, journal.stalledMs)
      const syncMs = ms < STEP_MS ? 0 : Math.ceil(ms / STEP_MS) * STEP_MS
      if (!isFull && syncMs === 0) return []
      return { directoryId, hasMetadata: directory.holds(METADATA_LOG), isFull, syncMs }
    })
    if (JSON.stringify(report) === JSON.stringify(this.#own)) return
    this.#reports.set(nodeId, report)
    for (const other of quorum.introduced.keys()) this.#tell(other)
  }

  /** Writes to an idle disk that was slow. Otherwise nobody would learn whether it still is. */
  #probe(directory: LogDirectory): void {
    const { journal } = directory
    const isIdle = this.#rounds.get(directory) === journal.counters.rounds && journal.stalledMs === 0
    this.#rounds.set(directory, journal.counters.rounds)
    const slowest = { isFull: false, syncMs: Math.max(...journal.recentSyncMs) }
    if (isIdle && mayBeWorse(slowest, HEALTHY_DISK)) journal.advance().catch(() => {}) // it may be full too
  }

  #tell(nodeId: number): void {
    this.#options.quorum.send(nodeId, encodePeerMessage(FrameKind.DISKS, DiskStates, { disks: this.#own }))
  }

  #handOver(): void {
    const { nodeId, quorum, clock } = this.#options
    const { leaders, transfers } = quorum.replicas
    const before = this.#dueSince
    this.#dueSince = new Map()
    if (!this.#own.some(disk => isWorse(disk, HEALTHY_DISK))) return
    const now = clock.mono()
    let count = 0
    for (const claim of leaders.ledBy(nodeId)) {
      const successors = this.#successorsOf(claim)
      if (successors.length === 0) continue
      const key = groupKey(claim.group)
      const since = before.get(key) ?? now
      if (now - since < HOLD_MS || count === BATCH) this.#dueSince.set(key, since)
      else {
        this.#log(claim)
        transfers.ask([claim], successors[count++ % successors.length]!)
      }
    }
  }

  #successorsOf({ group, nodeId: own, inSync }: LeaderClaim): number[] {
    const { replicas, patchPeers } = this.#options.quorum
    const replica = replicas.find(groupKey(group))
    if (!replica?.isServing) return []
    const followers = new Map(inSync.flatMap(id => (id === own ? [] : [[id, this.#diskOf(group, id)]])))
    const successors = findSuccessors(this.#diskOf(group, own), followers, replica.voters.members.length)
    // A replica with damaged segments, or without the remote store, would hand the group back.
    return successors.filter(id => !patchPeers.damagedIn(group).includes(id) && replicas.canServe(group, id))
  }

  /** Returns the state of the disk on which a broker has its replica of a group. */
  #diskOf({ topicId, partition }: LogIdentity, nodeId: number): DiskState {
    const report = this.#reports.get(nodeId)
    if (!report?.length) return HEALTHY_DISK
    if (topicId.equals(METADATA_TOPIC_ID)) return report.find(disk => disk.hasMetadata) ?? HEALTHY_DISK
    const image = this.#options.metadata.findTopicById(topicId.toString('base64url'))?.partitions[partition]
    const voter = image?.voters.find(one => one.nodeId === nodeId)
    return report.find(disk => disk.directoryId === voter?.directoryId) ?? HEALTHY_DISK
  }

  #log({ group, nodeId }: LeaderClaim): void {
    const { quorum, logger } = this.#options
    const directory = quorum.replicas.find(groupKey(group))!.log.root
    const { isFull, syncMs } = this.#diskOf(group, nodeId)
    const problem = isFull ? 'is full' : `takes about ${syncMs} ms per write`
    logger.limited(
      `hand-over from ${directory}`,
      { event: 'disk-hand-over', directory, isFull, syncMs },
      `the disk of ${directory} ${problem}, so leadership of its partitions is moving to brokers with ` +
        'healthier disks',
    )
  }
}
