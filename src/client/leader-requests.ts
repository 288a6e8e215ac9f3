/**
 * Sends each part of a request to the leader of its partition. Parts with a temporary error, for example
 * because the leader has moved, are retried with new metadata until the client's timeout.
 */
import { addToList } from '../base/collections/maps.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { BrokerConnection } from './broker-connection.ts'
import { ConnectionError } from './connection-error.ts'
import { errorOf } from './error-response.ts'
import type { KafkaClient } from './kafka-client.ts'
import { isSilence, isTemporary } from './retry.ts'
import { type TopicPartition, topicPartitionKey } from './topic-partition.ts'

/** The result for a partition, or the error. */
export type LeaderOutcome<Response> = Response | KafkaError

/** Sends the items of one leader in one request. Returns their outcomes by `topicPartitionKey`. */
type AskLeader<Item, Response> = (
  connection: BrokerConnection,
  items: readonly Item[],
) => Promise<ReadonlyMap<string, LeaderOutcome<Response>>>

/**
 * Sends each item to the leader of its partition. Returns an outcome for each item, in the order of the
 * items. With `trustsView`, the first attempt uses the leaders that the client already knows.
 */
export async function sendToLeaders<Item extends TopicPartition, Response>(
  client: KafkaClient,
  items: readonly Item[],
  ask: AskLeader<Item, Response>,
  { trustsView = false } = {},
): Promise<LeaderOutcome<Response>[]> {
  const outcomes = new Map<Item, LeaderOutcome<Response> | ConnectionError>()
  const pauses = client.pauses()
  for (let open = items; ;) {
    if (!trustsView || open !== items) await client.refresh([...new Set(open.map(({ topic }) => topic))])
    await Promise.all(
      [...byLeader(client, open, outcomes)].map(([leader, part]) =>
        askOne(client, leader, part, ask, outcomes),
      ),
    )
    open = open.filter(item => {
      const outcome = outcomes.get(item)
      return (isTemporary(outcome) || isSilence(outcome)) && !isLost(client, item, outcome)
    })
    const errors = open.map(item => outcomes.get(item))
    if (open.length === 0 || !(await pauses.after(errors.find(isSilence) ?? errors[0]))) break
  }
  return items.map(item => {
    const outcome = outcomes.get(item)
    if (!(outcome instanceof ConnectionError)) return outcome as LeaderOutcome<Response>
    client.view.forgetLeader(item.topic, item.partition)
    throw outcome
  })
}

/**
 * Returns whether a partition cannot be read until its broker is repaired: its disk has failed, and no other
 * replica can lead it.
 */
export function isLost(client: KafkaClient, { topic, partition }: TopicPartition, error: unknown): boolean {
  const isStorage = error instanceof KafkaError && error.error === 'KAFKA_STORAGE_ERROR'
  return isStorage && client.view.findPartition(topic, partition)?.replicas.length === 1
}

/**
 * Groups items by the leader of their partition. An item whose partition has no leader is in no group, and
 * its outcome is an error.
 */
function byLeader<Item extends TopicPartition>(
  client: KafkaClient,
  items: readonly Item[],
  outcomes: Map<Item, unknown>,
): Map<number, Item[]> {
  const leaders = new Map<number, Item[]>()
  for (const item of items) {
    const topic = client.view.topics.get(item.topic)
    const partition = client.view.findPartition(item.topic, item.partition)
    const error =
      errorOf(topic?.errorCode ?? 0) ??
      (partition === undefined ? unknownPartition(item) : undefined) ??
      (partition!.leader < 0 ? new KafkaError('LEADER_NOT_AVAILABLE') : undefined)
    if (error) {
      outcomes.set(item, error)
      continue
    }
    addToList(leaders, partition!.leader, item)
  }
  return leaders
}

function unknownPartition({ topic, partition }: TopicPartition): KafkaError {
  return new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `topic ${topic} has no partition ${partition}`)
}

async function askOne<Item extends TopicPartition, Response>(
  client: KafkaClient,
  leader: number,
  items: readonly Item[],
  ask: AskLeader<Item, Response>,
  outcomes: Map<Item, LeaderOutcome<Response> | ConnectionError>,
): Promise<void> {
  try {
    const answers = await ask(await client.toLeader(leader), items)
    for (const item of items) {
      outcomes.set(
        item,
        answers.get(topicPartitionKey(item)) ?? new KafkaError('UNKNOWN_SERVER_ERROR', 'no response'),
      )
    }
  } catch (error) {
    if (!(error instanceof ConnectionError) && !(error instanceof KafkaError)) throw error
    for (const item of items) outcomes.set(item, error)
  }
}
