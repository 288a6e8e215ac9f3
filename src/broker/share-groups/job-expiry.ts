/**
 * Deletes old jobs from the topics that have `loggerhead.finished.retention.ms`. The leader of each partition
 * moves its start as DeleteRecords does, so followers and the bucket need no rule of their own.
 *
 * Invariant: the start never passes the start offset of a share group of the topic. It stays where it is if
 * the topic has no share group, if one has not begun the partition, or if any coordinator does not answer.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { offsetsBetween } from '../../protocol/offset-gaps.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import type { ShareStateClient } from './share-state-client.ts'
import { findTopicReaders, serveTopicReaders, type TopicReader } from './topic-readers.ts'

export interface JobExpiryParts extends Pick<BrokerCore, 'config' | 'clock' | 'cluster'> {
  readonly tasks: BackgroundTasks
  readonly time: RetentionClock
  readonly groups: GroupCoordinator
  readonly states: ShareStateClient
}

const DESCRIBED_MAX = 5

export class JobExpiry {
  /** Names the groups that held the others back in the last round, with the remedy. */
  problem: string | undefined
  readonly #parts: JobExpiryParts
  readonly #work: SchedulingGroup
  readonly #task: BackgroundTask
  /** The groups that keep old jobs in a partition, although another group has finished these. */
  readonly #laggards = new Map<Partition, readonly string[]>()

  constructor(parts: JobExpiryParts) {
    this.#parts = parts
    this.#work = new SchedulingGroup(parts.clock, 'background')
    serveTopicReaders(parts.cluster, parts.groups, this.#work)
    const everyMs = parts.config.value('log.retention.check.interval.ms')
    this.#task = parts.tasks.start('job-expiry', { everyMs }, () => this.#round())
  }

  /** Deletes the expired jobs of a partition that this broker leads. Rejects if it cannot tell which. */
  async runOn(partition: Partition): Promise<void> {
    const oldEnd = await this.#findOldEnd(partition)
    if (oldEnd === undefined) this.#laggards.delete(partition)
    else await this.#expire(partition, oldEnd, await this.#readersOf([partition]))
    this.#describe()
  }

  close(): void {
    this.#task.stop()
  }

  async #round(): Promise<void> {
    const { cluster } = this.#parts
    // A broker that is cut off does not learn that somebody has raised the limit.
    if (cluster.controllerId < 0) return
    const oldEnds = new Map<Partition, number>()
    for (const partitions of [...cluster.partitions.byTopic.values()])
      for (const partition of partitions.filter(hasExpiringJobs)) {
        const oldEnd = await this.#findOldEnd(partition).catch(this.#putOff)
        if (oldEnd !== undefined) oldEnds.set(partition, oldEnd)
        await this.#work.pause()
      }
    for (const partition of this.#laggards.keys())
      if (!oldEnds.has(partition)) this.#laggards.delete(partition)
    const readers = oldEnds.size > 0 ? await this.#readersOf(oldEnds.keys()).catch(this.#putOff) : undefined
    for (const [partition, oldEnd] of oldEnds)
      if (readers && !this.#task.isStopped) await this.#expire(partition, oldEnd, readers).catch(this.#putOff)
    this.#describe()
  }

  /** Leaves work to the next round. Leaders and coordinators move at every restart, which is no news. */
  readonly #putOff = (error: unknown): undefined => {
    if (error instanceof KafkaError) this.#task.countFailure()
    else this.#task.reportFailure(error)
  }

  /** Returns the end of the jobs that are old enough to expire, or undefined if there are none. */
  async #findOldEnd(partition: Partition): Promise<number | undefined> {
    if (!hasExpiringJobs(partition)) return undefined
    const { time } = this.#parts
    const { highWatermark } = partition
    const retentionMs = partition.log.settings.finishedRetentionMs!
    const firstAt = (timestamp: number) => partition.offsetAt(timestamp, IsolationLevel.READ_UNCOMMITTED)
    const first = await firstAt(0)
    const keptFromMs = Math.max(0, Math.floor(time.read() - retentionMs))
    // A job that was stamped while the clock was behind is younger than its timestamp says.
    if (first.offset >= 0 && time.ageOf(first.timestamp) <= retentionMs) return undefined
    const { offset } = await firstAt(keptFromMs)
    return offset < 0 ? highWatermark : offset
  }

  async #readersOf(partitions: Iterable<Partition>): Promise<Map<string, TopicReader[]>> {
    const topics = new Map(Array.from(partitions, ({ topicId, topic }) => [topicId, topic]))
    return Map.groupBy(await findTopicReaders(this.#parts.cluster, [...topics]), ({ topicId }) => topicId)
  }

  async #expire(partition: Partition, oldEnd: number, readers: Map<string, TopicReader[]>): Promise<void> {
    const { cluster, states } = this.#parts
    const { topicId, index } = partition
    const ends = new Map<string, number>()
    for (const { groupId } of readers.get(topicId) ?? []) {
      // The start offset is −1 until the group has begun the partition.
      const { startOffset } = await states.call('summarize', { groupId, topicId, partition: index }, {})
      ends.set(groupId, Math.min(Math.max(startOffset, partition.logStartOffset), oldEnd))
    }
    const furthest = Math.max(partition.logStartOffset, ...ends.values())
    const gaps = cluster.metadata.gaps.of(topicId, index)
    const laggards = ends.keys().filter(groupId => offsetsBetween(ends.get(groupId)!, furthest, gaps) > 0)
    this.#laggards.set(partition, [...laggards])
    const finishedEnd = Math.min(furthest, ...ends.values())
    if (finishedEnd > partition.logStartOffset) await partition.deleteRecordsBefore(finishedEnd)
  }

  #describe(): void {
    const found = new Set<string>()
    for (const [{ topic }, groupIds] of this.#laggards)
      for (const groupId of groupIds) found.add(`group ${JSON.stringify(groupId)} in ${topic}`)
    const named = [...found].sort().slice(0, DESCRIBED_MAX).join(', ')
    const more = found.size > DESCRIBED_MAX ? ` and ${found.size - DESCRIBED_MAX} more` : ''
    const remedy = 'Start its workers, or delete it if it is no longer used: loggerhead group delete NAME'
    this.problem = named
      ? `old jobs that other groups have finished cannot expire, because they wait for ${named}${more}. ${remedy}`
      : undefined
  }
}

function hasExpiringJobs({ log: { settings }, replica, logStartOffset, highWatermark }: Partition): boolean {
  const isWritable = !settings.tier?.source && !settings.tier?.isRestoring
  const expires = settings.finishedRetentionMs !== undefined && settings.isDeleted && isWritable
  return expires && replica.isServing && logStartOffset < highWatermark
}
