/** Creates and reads the topics of a workload. */

import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import type { FetchedRecord } from '../../src/client/fetched-records.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { type Isolation, OffsetSpec, requireOffsets } from '../../src/client/offsets.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { createTopics } from '../../src/client/topics.ts'

export function partitionsOf(topic: string, count: number) {
  return Array.from({ length: count }, (_, partition) => ({ topic, partition }))
}

/** Returns the settings of a topic whose segments get as many records at a slower pace. */
export function atPace(configs: Readonly<Record<string, string>>, pace = 1): Record<string, string> {
  const ms = configs['segment.ms']
  return ms ? { ...configs, 'segment.ms': String(Number(ms) * pace) } : configs
}

/** Creates a topic, unless it exists. */
export async function createTopic(
  client: KafkaClient,
  name: string,
  partitions: number,
  configs: Record<string, string>,
): Promise<void> {
  const topic = { name, partitions, replicationFactor: -1, configs: new Map(Object.entries(configs)) }
  const { error } = (await createTopics(client, [topic]))[0]!
  if (error && error.error !== 'TOPIC_ALREADY_EXISTS') throw error
}

/** Waits until a topic is known. A node that was away learns of it a little later. */
export async function waitForTopic(client: KafkaClient, topic: string, random: Random): Promise<void> {
  for (;;) {
    try {
      await client.requireTopic(topic)
      return
    } catch {
      await pause(client.clock, random.below(200))
    }
  }
}

/** Sets some settings of a topic or a group. */
export async function configure(
  client: KafkaClient,
  type: 'topic' | 'group',
  name: string,
  settings: Readonly<Record<string, unknown>>,
): Promise<void> {
  const changes = Object.entries(settings).map(
    ([name, value]) => ({ operation: 'set', name, value: String(value) }) as const,
  )
  const error = await alterConfigs(client, { type, name }, changes)
  if (error) throw error
}

/** Returns the records of a topic with `count` partitions, by default only the committed ones. */
export async function readAll(
  client: KafkaClient,
  topic: string,
  count: number,
  isolation: Isolation = 'read-committed',
) {
  const partitions = partitionsOf(topic, count)
  const ends = await requireOffsets(client, partitions, OffsetSpec.END, isolation)
  const positions = partitions.map((one, index) => ({ ...one, offset: 0, endOffset: ends[index]! }))
  const found: (FetchedRecord & { partition: number })[] = []
  const reader = new PartitionFetcher(client, positions, { isolation })
  for await (const { partition, records } of reader.batches())
    for (const record of records) found.push({ ...record, partition })
  return found
}
