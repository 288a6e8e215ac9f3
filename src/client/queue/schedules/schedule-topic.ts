/**
 * Names, finds and creates the topic with the scheduled jobs of a queue.
 *
 * All records of an id must be in one partition for ever. So an id's partition depends on a constant, and not
 * on the size of the topic, which an operator can change.
 */
import { ErrorCode, type ErrorName, KafkaError } from '../../../protocol/errors.ts'
import { describeConfigs } from '../../admin/configs.ts'
import type { KnownTopic } from '../../cluster-view.ts'
import type { KafkaClient } from '../../kafka-client.ts'
import { partitionOfKey } from '../../murmur2.ts'
import { requireNamedTopic } from '../../share/share-start.ts'
import { createTopics, inheritedFactorOf, waitForMetadata } from '../../topics.ts'

export const SCHEDULE_PARTITIONS = [0, 1, 2, 3] as const

const SETTINGS = {
  'cleanup.policy': 'compact',
  // A worker reads the whole partition before it delivers, and only closed segments are compacted.
  'segment.bytes': String(16 << 20),
  'segment.ms': '3600000',
  'delete.retention.ms': '3600000',
}
/** The settings in which a schedule topic follows its queue. */
const INHERITED = ['max.message.bytes', 'min.insync.replicas']

export function scheduleTopicOf(queue: string): string {
  return `${queue}.schedules`
}

export function schedulePartitionOf(id: string): number {
  return partitionOfKey(Buffer.from(id), SCHEDULE_PARTITIONS.length)
}

/** Returns the schedule topic of a queue, or undefined if there is none. Throws if it cannot be used. */
export async function findScheduleTopic(client: KafkaClient, queue: string): Promise<KnownTopic | undefined> {
  const name = scheduleTopicOf(queue)
  const topic = await requireNamedTopic(client, name, false).catch(error => {
    if (!hasName(error, 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
  })
  if (!topic) return undefined
  const { length } = topic.partitions
  if (length < SCHEDULE_PARTITIONS.length) {
    const remedy = `loggerhead topic add-partitions ${name} --num ${SCHEDULE_PARTITIONS.length - length}`
    throw new Error(`${name} has too few partitions for scheduled jobs (${length}): run ${remedy}`)
  }
  return topic
}

/** Creates the schedule topic of a queue if it is missing. Throws if retention would delete its jobs. */
export async function ensureScheduleTopic(client: KafkaClient, queue: string): Promise<void> {
  const name = scheduleTopicOf(queue)
  if (!(await findScheduleTopic(client, queue))) await createScheduleTopic(client, queue)
  const policy = (await findCleanupPolicy(client, name)) ?? 'compact'
  if (policy === 'compact') return
  const remedy = `loggerhead config set topic ${name} cleanup.policy=compact`
  throw new Error(`${name} has cleanup.policy=${policy}, which would delete scheduled jobs: run ${remedy}`)
}

async function createScheduleTopic(client: KafkaClient, queue: string): Promise<void> {
  const name = scheduleTopicOf(queue)
  await requireNamedTopic(client, queue, true)
  // During a reassignment, a partition has more replicas than usual.
  const ofQueue = Math.min(...client.view.topics.get(queue)!.partitions.map(p => p.replicas.length))
  try {
    await client.retry(async () => {
      await client.refresh([]) // the controller may have changed
      const configs = new Map([...(await readInherited(client, queue)), ...Object.entries(SETTINGS)])
      const replicationFactor = await inheritedFactorOf(client, name, ofQueue, ofQueue)
      const topic = { name, partitions: SCHEDULE_PARTITIONS.length, replicationFactor, configs }
      const { error } = (await createTopics(client, [topic]))[0]!
      if (error && error.error !== 'TOPIC_ALREADY_EXISTS') throw error
    })
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    const rights = `this user needs CREATE on it, and DESCRIBE_CONFIGS on ${queue} to copy its settings`
    const reason = error.error === 'TOPIC_AUTHORIZATION_FAILED' ? rights : error.message
    throw new KafkaError(error.error, `cannot create ${name} for scheduled jobs: ${reason}`)
  }
  await waitForMetadata(client, [name], ({ errorCode }) => errorCode === ErrorCode.NONE)
  await requireNamedTopic(client, name, false)
}

/** Without them, scheduled jobs would be less durable than the others, or smaller. */
async function readInherited(client: KafkaClient, queue: string): Promise<[string, string][]> {
  const settings = await describeConfigs(client, { type: 'topic', name: queue }, INHERITED).catch(error => {
    // The broker that answers may not know a new topic yet.
    if (hasName(error, 'UNKNOWN_TOPIC_OR_PARTITION'))
      throw new KafkaError('LEADER_NOT_AVAILABLE', error.message)
    throw error
  })
  return settings.filter(({ source }) => source === 'topic').map(({ name, value }) => [name, String(value)])
}

/** Returns undefined if the user may not see the policy, or if the broker does not know the new topic yet. */
async function findCleanupPolicy(client: KafkaClient, name: string): Promise<string | undefined> {
  try {
    const [policy] = await client.retry(() =>
      describeConfigs(client, { type: 'topic', name }, ['cleanup.policy']),
    )
    return policy?.value ?? undefined
  } catch (error) {
    if (hasName(error, 'TOPIC_AUTHORIZATION_FAILED') || hasName(error, 'UNKNOWN_TOPIC_OR_PARTITION'))
      return undefined
    throw error
  }
}

function hasName(error: unknown, name: ErrorName): error is KafkaError {
  return error instanceof KafkaError && error.error === name
}
