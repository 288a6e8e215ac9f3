/**
 * Lifts the `RetentionHold` of each partition that this broker leads, as far as the share groups and the
 * subscriptions of its topic have finished its old records. Retention then deletes them.
 *
 * Invariant: it never passes the position of a reader. Nothing expires if a share group has not begun the
 * partition, or if any coordinator does not answer. The jobs of a queue also wait for its first share group.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { offsetsBetween } from '../../protocol/offset-gaps.ts'
import { holdOf, isHeld } from '../../storage/log/retention-hold.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import type { ShareStateClient } from './share-state-client.ts'
import { findTopicReaders, serveTopicReaders, type TopicReader } from './topic-readers.ts'

export interface JobExpiryParts extends Pick<BrokerCore, 'config' | 'clock' | 'cluster'> {
  readonly tasks: BackgroundTasks
  readonly groups: GroupCoordinator
  readonly states: ShareStateClient
}

const DESCRIBED_MAX = 5

export class JobExpiry {
  /** Names the readers that kept old records in the last round, with the remedy. */
  problem: string | undefined
  readonly #parts: JobExpiryParts
  readonly #work: SchedulingGroup
  readonly #task: BackgroundTask
  /** The readers that keep old records in a partition. */
  readonly #laggards = new Map<Partition, readonly string[]>()

  constructor(parts: JobExpiryParts) {
    this.#parts = parts
    this.#work = new SchedulingGroup(parts.clock, 'background')
    serveTopicReaders(parts.cluster, parts.groups, this.#work)
    const everyMs = parts.config.value('log.retention.check.interval.ms')
    this.#task = parts.tasks.start('job-expiry', { everyMs }, () => this.#round())
  }

  /** Lets the finished records of a partition that this broker leads expire. Rejects if it cannot tell. */
  async runOn(partition: Partition): Promise<void> {
    const oldEnd = heldEndOf(partition)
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
      for (const partition of partitions.filter(({ log }) => isHeld(log.settings))) {
        const oldEnd = heldEndOf(partition)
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

  async #readersOf(partitions: Iterable<Partition>): Promise<Map<string, TopicReader[]>> {
    const topics = new Map(Array.from(partitions, ({ topicId, topic }) => [topicId, topic]))
    return Map.groupBy(await findTopicReaders(this.#parts.cluster, [...topics]), ({ topicId }) => topicId)
  }

  async #expire(partition: Partition, oldEnd: number, readers: Map<string, TopicReader[]>): Promise<void> {
    const { topicId, index, log } = partition
    const own = readers.get(topicId) ?? []
    const ends = new Map<string, number>()
    for (const reader of own) {
      const [name, position] = await this.#positionOf(reader, index)
      ends.set(name, Math.min(Math.max(position, partition.logStartOffset), oldEnd))
    }
    const isQueue = log.settings.finishedRetentionMs !== undefined
    // A backlog is the purpose of a queue, so only a reader that is behind another one is worth a warning.
    const furthest = isQueue ? Math.max(partition.logStartOffset, ...ends.values()) : oldEnd
    const gaps = this.#parts.cluster.metadata.gaps.of(topicId, index)
    const laggards = ends.keys().filter(name => offsetsBetween(ends.get(name)!, furthest, gaps) > 0)
    // But a queue without any group may be a topic of events that somebody has written with `openQueue`.
    const lacksWorkers = isQueue && !own.some(reader => 'groupId' in reader)
    this.#laggards.set(partition, lacksWorkers ? ['a first worker'] : [...laggards])
    if (!lacksWorkers) holdOf(log).freeEnd = Math.min(furthest, ...ends.values())
  }

  /** Returns the name of a reader for a warning, and the first offset that it has not finished. */
  async #positionOf(reader: TopicReader, partition: number): Promise<[name: string, position: number]> {
    if (!('groupId' in reader)) return [`subscription "${reader.name}"`, reader.offsets[partition] ?? 0]
    // The start offset is −1 until the group has begun the partition.
    const { startOffset } = await this.#parts.states.call('summarize', { ...reader, partition }, {})
    return [`group ${JSON.stringify(reader.groupId)}`, startOffset]
  }

  #describe(): void {
    const found = new Set<string>()
    for (const [{ topic }, readers] of this.#laggards)
      for (const reader of readers) found.add(`${reader} in ${topic}`)
    const named = [...found].sort().slice(0, DESCRIBED_MAX).join(', ')
    const more = found.size > DESCRIBED_MAX ? ` and ${found.size - DESCRIBED_MAX} more` : ''
    const remedy =
      'Start its workers or repair its sink, or delete it if it is no longer used: loggerhead group delete ' +
      'NAME, or loggerhead subscription delete NAME. To let the records expire anyway, set retention.ms'
    this.problem = named
      ? `old records cannot expire, because they wait for ${named}${more}. ${remedy}`
      : undefined
  }
}

/** Returns the end of the records that retention would have deleted, or undefined without any. */
function heldEndOf({ log, replica, logStartOffset }: Partition): number | undefined {
  if (!isHeld(log.settings)) return undefined
  const hold = holdOf(log)
  if (replica.isServing && hold.oldEnd > logStartOffset) return hold.oldEnd
  // A follower may lose these records, and get others at their offsets.
  Object.assign(hold, { oldEnd: 0, freeEnd: 0 })
  return undefined
}
