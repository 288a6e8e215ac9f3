/** Prepares a share group for a new member: its topics exist, and it has its settings. */
import { KafkaError } from '../../protocol/errors.ts'
import { ShareFetch } from '../../protocol/messages/share-fetch.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { setUpShareGroup } from './group-defaults.ts'
import { ensureJobTopic } from './job-topics.ts'
import type { ShareSettings } from './share-settings.ts'

export interface ShareStart extends ShareSettings {
  /** Whether to create missing topics. */
  readonly allowCreate: boolean
}

/** Returns the ids of the topics, for `ShareConsumer.start`. */
export async function prepareShareGroup(client: KafkaClient, start: ShareStart): Promise<string[]> {
  const topicIds = await requireShareTopics(client, start)
  await setUpShareGroup(client, start)
  return topicIds
}

/** Returns the ids of the topics. Rejects unless they have leaders, and the cluster has share groups. */
export async function requireShareTopics(
  client: KafkaClient,
  { topics, allowCreate }: Pick<ShareStart, 'topics' | 'allowCreate'>,
): Promise<string[]> {
  const broker = await client.retry(() => client.toAny())
  // Kafka 4.1 lists version 1, but has share groups disabled by default, and cannot renew locks.
  if (!broker.supports(ShareFetch) || broker.versionFor(ShareFetch) < 2)
    throw new KafkaError(
      'UNSUPPORTED_VERSION',
      'this cluster does not support the share groups of Kafka 4.2: use Apache Kafka 4.2 or later, or ' +
        'Loggerhead without an older kafkaVersion (--kafka-version)',
    )
  const topicIds: string[] = []
  for (const topic of topics) topicIds.push((await requireNamedTopic(client, topic, allowCreate)).topicId)
  return topicIds
}

/**
 * Waits for a topic as `KafkaClient.requireTopic` does. If it is missing, the error has its name. With
 * `allowCreate`, it is created as a topic of jobs. With `addsJobs` too, an existing one may become that.
 */
export async function requireNamedTopic(
  client: KafkaClient,
  topic: string,
  allowCreate: boolean,
  { addsJobs = false } = {},
) {
  try {
    return await (allowCreate ? ensureJobTopic(client, topic, { addsJobs }) : client.requireTopic(topic))
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    if (error.error === 'UNKNOWN_TOPIC_OR_PARTITION')
      throw new KafkaError(error.error, `there is no topic ${topic}: create it first`)
    const isBadName = error.message === 'INVALID_TOPIC_EXCEPTION'
    const text = `invalid topic name ${topic}: use at most 249 letters, digits, dots, underscores and hyphens`
    throw isBadName ? new KafkaError(error.error, text) : error
  }
}
