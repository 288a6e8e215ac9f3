/**
 * Creates a topic during each fault, and deletes some of them again. At the end, every node must know the
 * topics whose creation was acknowledged, and no topic whose deletion was.
 */
import type { Address } from '../../src/base/network.ts'
import { createTopics, deleteTopics } from '../../src/client/topics.ts'
import { SCHEMAS_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import { RotatingClient } from '../support/clients/rotating-client.ts'
import type { MetadataHistory } from './metadata-history.ts'

/** The time to wait for an answer. The cluster may need a new controller first. */
const answerMs = 5_000
const deleteEvery = 3

export class TopicChurn {
  readonly #history: MetadataHistory
  readonly #rotating: RotatingClient
  readonly #prefix: string
  #count = 0

  constructor(
    addresses: readonly Address[],
    { prefix, history }: { prefix: string; history: MetadataHistory },
  ) {
    this.#rotating = new RotatingClient(addresses, { timeoutMs: answerMs })
    this.#prefix = prefix
    this.#history = history
  }

  /** Creates the next topic, and records the result. Every third topic is deleted immediately. */
  async next(): Promise<void> {
    const topic = `${this.#prefix}-${this.#count++}`
    const created = { name: topic, partitions: 1, replicationFactor: -1, configs: new Map() }
    const creation = await this.#rotating.insist(
      async client => (await createTopics(client, [created]))[0]?.error,
      'TOPIC_ALREADY_EXISTS',
    )
    const event = { topic, partitions: 1 }
    this.#history.topics.push({ ...event, action: 'create', outcome: creation.outcome })
    // A creation that was sent twice could still be delayed, and take effect after the deletion.
    if (this.#count % deleteEvery !== 0 || creation.attempts > 1) return
    await this.#delete(event)
  }

  /** Deletes the topics of earlier rounds. None of them may come back. The registry keeps its schemas. */
  async deleteAll(): Promise<void> {
    const topics = await this.#rotating.client.refresh(null)
    for (const { name, partitions, isInternal } of topics)
      if (!isInternal && name !== SCHEMAS_TOPIC)
        await this.#delete({ topic: name, partitions: partitions.length })
  }

  close(): void {
    this.#rotating.renew()
  }

  async #delete(event: { topic: string; partitions: number }): Promise<void> {
    const { topic } = event
    const { outcome } = await this.#rotating.insist(
      async client => (await deleteTopics(client, [topic]))[0]?.error,
      'UNKNOWN_TOPIC_OR_PARTITION',
    )
    this.#history.topics.push({ ...event, action: 'delete', outcome })
  }
}
