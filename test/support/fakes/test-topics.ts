/** The topics of a coordinator that runs without a cluster. A test creates, grows and deletes them. */
import type { TopicDirectory, TopicLayout } from '../../../src/coordinator/groups/topic-directory.ts'

export class TestTopics implements TopicDirectory {
  readonly #ids: Record<string, string | undefined>
  readonly #counts = new Map<string, number>()
  readonly #changes: string[] = []
  /** How often a topic was looked up by its name. */
  lookups = 0

  /** `ids` has the first topics, with ten partitions each. */
  constructor(ids: Record<string, string | undefined> = {}) {
    this.#ids = ids
  }

  /** Creates a topic, or changes its number of partitions. With 0, deletes it. */
  set(name: string, partitions: number): void {
    const bytes = Buffer.alloc(16)
    bytes.writeUInt32BE(this.#changes.push(name))
    this.#ids[name] = partitions === 0 ? undefined : (this.#ids[name] ?? bytes.toString('base64url'))
    this.#counts.set(name, partitions)
  }

  findTopic(name: string) {
    this.lookups++
    const topicId = this.#ids[name]
    return topicId === undefined ? undefined : { topicId, partitions: this.#counts.get(name) ?? 10 }
  }

  findTopicName(topicId: string): string | undefined {
    return Object.keys(this.#ids).find(name => this.#ids[name] === topicId)
  }

  gapsOf() {
    return []
  }

  isRecentlyRestored() {
    return false
  }

  findLayout(name: string): TopicLayout | undefined {
    const topic = this.findTopic(name)
    if (!topic) return undefined
    const hash = topic.partitions * 2 ** 32 + Buffer.from(topic.topicId, 'base64url').readUInt32BE()
    return { ...topic, name, racks: [], hash }
  }

  names(): string[] {
    return Object.keys(this.#ids)
  }

  get revision(): number {
    return this.#changes.length
  }

  changedSince(revision: number): string[] {
    return this.#changes.slice(revision)
  }
}
