/**
 * Finds the groups of this coordinator whose next records were deleted. Retention cannot wait for a group,
 * and one without members never meets the gap, so nobody else would notice.
 *
 * Invariant: a health request only reads the result of the last round. A round reads each position once, and
 * the pause after it grows with their number.
 */
import type { BackgroundTask } from '../../base/background-tasks.ts'
import type { InterBrokerClient } from '../../cluster/inter-broker-client.ts'
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import type { GroupPartition } from '../../coordinator/groups/group-partition.ts'
import { sharedPartitionsOf } from '../../coordinator/groups/share/share-requests.ts'
import { ListOffsets } from '../../protocol/messages/list-offsets.ts'
import { offsetsBetween } from '../../protocol/offset-gaps.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'

type Parts = Pick<BrokerContext, 'tasks' | 'backgroundWork' | 'cluster' | 'groups' | 'shareGroups'>

type Position = readonly [topic: TopicImage, index: number, offset: number]

const ROUND_MS = 30_000
/** The further pause after a round, for each of its positions. */
const REST_MS = 10
const DESCRIBED_MAX = 5
const EARLIEST = -2

export class OvertakenGroups {
  /** Names the first groups that the last round has found, with the remedy. */
  problem: string | undefined
  readonly #parts: Parts
  readonly #leaders: InterBrokerClient
  /** The start offsets that this round has asked other brokers for. */
  readonly #starts = new Map<string, number>()
  #positions = 0
  readonly #task: BackgroundTask

  constructor(parts: Parts, leaders: InterBrokerClient) {
    this.#parts = parts
    this.#leaders = leaders
    const everyMs = () => ROUND_MS + REST_MS * this.#positions
    this.#task = parts.tasks.start('overtaken-groups', { everyMs }, () => this.#round())
  }

  close(): void {
    this.#task.stop()
  }

  async #round(): Promise<void> {
    const found: string[] = []
    this.#positions = 0
    for (const coordinator of [...this.#parts.groups.runtime.coordinators()])
      for (const { group } of [...coordinator.groups()]) {
        if (this.#task.isStopped || found.length === DESCRIBED_MAX) break
        const positions =
          group.type === 'share'
            ? this.#shared(coordinator, group.id)
            : this.#committed(coordinator, group.id)
        const loss = await this.#findLoss(positions).catch(() => undefined) // the coordinator may have moved
        if (loss) found.push(`${loss} were deleted before group ${JSON.stringify(group.id)} read them`)
        await this.#parts.backgroundWork.pause()
      }
    this.#starts.clear()
    const remedy = 'Increase retention.ms. This warning clears when the group resumes consuming or is deleted'
    this.problem = found.length > 0 ? `${found.join('; ')}. ${remedy}` : undefined
  }

  async #findLoss(positions: AsyncIterable<Position>): Promise<string | undefined> {
    const { cluster, backgroundWork } = this.#parts
    for await (const [topic, index, offset] of positions) {
      this.#positions++
      await backgroundWork.pause()
      if (this.#task.isStopped) break
      if (offset < 0 || !topic.partitions[index]) continue
      const start = await this.#startOf(topic, index)
      const count = offsetsBetween(offset, start, cluster.metadata.gaps.of(topic.topicId, index))
      if (count > 0) return `${count} offsets of ${topic.name}-${index}`
    }
    return undefined
  }

  async *#committed({ store }: GroupPartition, groupId: string): AsyncIterable<Position> {
    for await (const { topic: name, partitionIndex, committed } of store.offsets(groupId)) {
      const topic = this.#parts.cluster.metadata.findTopic(name)
      if (topic) yield [topic, partitionIndex, committed.offset]
    }
  }

  async *#shared(coordinator: GroupPartition, groupId: string): AsyncIterable<Position> {
    const { cluster, shareGroups } = this.#parts
    for (const { topicName, partitions } of sharedPartitionsOf(coordinator, groupId)) {
      const topic = cluster.metadata.findTopic(topicName)
      if (!topic) continue
      for (const { partitionIndex, startOffset } of await shareGroups.offsets.of(groupId, topic, partitions))
        yield [topic, partitionIndex, startOffset]
    }
  }

  /** Returns the first offset of a partition, or −1 if its leader does not tell. */
  async #startOf(topic: TopicImage, partitionIndex: number): Promise<number> {
    const key = `${topic.topicId} ${partitionIndex}`
    const own = this.#parts.cluster.partitions.findById(topic.topicId, partitionIndex)
    const known = own?.logStartOffset ?? this.#starts.get(key)
    if (known !== undefined) return known
    const topics = [{ name: topic.name, partitions: [{ partitionIndex, timestamp: EARLIEST }] }]
    const response = await this.#leaders
      .ask(this.#leaders.of(topic, partitionIndex), ListOffsets, { replicaId: -1, topics })
      .catch(() => undefined)
    const start = response?.topics[0]?.partitions[0]?.offset ?? -1
    this.#starts.set(key, start)
    return start
  }
}
