/**
 * Limits how fast brokers fill new replicas (KIP-73). A throttle has two parts: a rate in the settings of
 * each broker, and the replicas to which it applies in the settings of their topics.
 */
import type { KafkaClient } from '../kafka-client.ts'
import { byTopic, type TopicPartition } from '../topic-partition.ts'
import { type AdminConfigChange, type AdminConfigResource, alterConfigs, describeConfigs } from './configs.ts'

/** A partition that is copied from some brokers to others. */
export interface ThrottledMove extends TopicPartition {
  readonly senders: readonly number[]
  readonly receivers: readonly number[]
}

const RATES = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']
const SENDERS = 'leader.replication.throttled.replicas'
const RECEIVERS = 'follower.replication.throttled.replicas'
/** The list that means all replicas. Only an operator sets it, so it is never changed here. */
const ALL_REPLICAS = '*'

/** Sets the rate of all running brokers, and adds the replicas of these copies to the throttled ones. */
export async function setThrottle(
  client: KafkaClient,
  copies: readonly ThrottledMove[],
  bytesPerSecond: number,
): Promise<void> {
  const rates = RATES.map(
    (name): AdminConfigChange => ({ operation: 'set', name, value: `${bytesPerSecond}` }),
  )
  for (const broker of brokersOf(client)) await change(client, broker, rates)
  for (const [name, some] of byTopic(copies)) {
    const topic = { type: 'topic', name } as const
    const lists = await describeConfigs(client, topic, [SENDERS, RECEIVERS])
    const changes = lists
      .filter(({ value }) => value !== ALL_REPLICAS)
      .map(({ name, value }): AdminConfigChange => {
        const added = some.flatMap(({ partition, senders, receivers }) =>
          (name === SENDERS ? senders : receivers).map(id => `${partition}:${id}`),
        )
        return {
          operation: 'set',
          name,
          value: [...new Set([...(value ? value.split(',') : []), ...added])].join(),
        }
      })
    await change(client, topic, changes)
  }
}

/**
 * Removes the rates of all running brokers, and the lists of all topics. Returns whether there was a rate.
 */
export async function removeThrottle(client: KafkaClient): Promise<boolean> {
  const throttled: AdminConfigResource[] = []
  for (const broker of brokersOf(client)) {
    const rates = await describeConfigs(client, broker, RATES)
    if (rates.some(({ source }) => source === 'broker')) throttled.push(broker)
  }
  if (throttled.length === 0) return false
  for (const { name } of await client.refresh(null)) {
    const topic = { type: 'topic', name } as const
    const lists = await describeConfigs(client, topic, [SENDERS, RECEIVERS])
    const own = lists.filter(({ source, value }) => source === 'topic' && value !== ALL_REPLICAS)
    await change(
      client,
      topic,
      own.map(({ name }) => deletionOf(name)),
    )
  }
  // The rates go last, so that the next call finds the throttle if this one is interrupted.
  for (const broker of throttled) await change(client, broker, RATES.map(deletionOf))
  return true
}

function brokersOf(client: KafkaClient): AdminConfigResource[] {
  return Array.from(client.view.brokers.keys(), id => ({ type: 'broker', name: `${id}` }))
}

function deletionOf(name: string): AdminConfigChange {
  return { operation: 'delete', name, value: null }
}

async function change(
  client: KafkaClient,
  resource: AdminConfigResource,
  changes: readonly AdminConfigChange[],
) {
  const error = changes.length > 0 ? await alterConfigs(client, resource, changes) : undefined
  if (error) throw error
}
