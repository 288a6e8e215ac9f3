/**
 * Names, finds and creates the topic with the scheduled jobs of a queue.
 *
 * All records of an id must be in one partition for ever. So an id's partition depends on a constant, and not
 * on the size of the topic, which an operator can change.
 */
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import { describeConfigs } from '../../admin/configs.ts'
import type { KnownTopic } from '../../cluster-view.ts'
import type { KafkaClient } from '../../kafka-client.ts'
import { partitionOfKey } from '../../murmur2.ts'
import { requireNamedTopic } from '../../share/share-start.ts'
import { createTopics, waitForMetadata } from '../../topics.ts'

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
    if (!(error instanceof KafkaError && error.error === 'UNKNOWN_TOPIC_OR_PARTITION')) throw error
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
  const policy = (await readSettings(client, name, ['cleanup.policy'])).get('cleanup.policy') ?? 'compact'
  if (policy === 'compact') return
  const remedy = `loggerhead config set topic ${name} cleanup.policy=compact`
  throw new Error(`${name} has cleanup.policy=${policy}, which would delete scheduled jobs: run ${remedy}`)
}

async function createScheduleTopic(client: KafkaClient, queue: string): Promise<void> {
  const name = scheduleTopicOf(queue)
  await requireNamedTopic(client, queue, true)
  const topic = {
    name,
    partitions: SCHEDULE_PARTITIONS.length,
    // During a reassignment, a partition has more replicas than usual.
    replicationFactor: Math.min(...client.view.topics.get(queue)!.partitions.map(p => p.replicas.length)),
    configs: new Map([...(await readSettings(client, queue, INHERITED)), ...Object.entries(SETTINGS)]),
  }
  await client.retry(async () => {
    await client.refresh([]) // the controller may have changed
    const { error } = (await createTopics(client, [topic]))[0]!
    if (error && error.error !== 'TOPIC_ALREADY_EXISTS')
      throw new KafkaError(error.error, `cannot create ${name} for scheduled jobs: ${error.message}`)
  })
  await waitForMetadata(client, [name], ({ errorCode }) => errorCode === ErrorCode.NONE)
  await requireNamedTopic(client, name, false)
}

/** Returns the settings that were chosen for a topic, or none if the user may not see them. */
async function readSettings(client: KafkaClient, name: string, names: readonly string[]) {
  try {
    const settings = await client.retry(() => describeConfigs(client, { type: 'topic', name }, names))
    const chosen = settings.filter(setting => setting.source === 'topic' || !INHERITED.includes(setting.name))
    return new Map(chosen.map(setting => [setting.name, String(setting.value)]))
  } catch (error) {
    // The broker that answers may not know a new topic yet.
    const isHidden = /^(TOPIC_AUTHORIZATION_FAILED|UNKNOWN_TOPIC_OR_PARTITION)$/
    if (error instanceof KafkaError && isHidden.test(error.error)) return new Map<string, string>()
    throw error
  }
}
