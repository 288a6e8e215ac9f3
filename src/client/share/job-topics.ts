/**
 * Names and creates the topics of a queue: those with its jobs, and the one with its dead letters. A topic
 * gets its settings in the request that creates it, so that it never exists with the broker's retention.
 */
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import {
  BROKER_RETENTION,
  DEAD_LETTER_CONSENT as CONSENT,
  DEAD_LETTER_CONFIGS,
  DEAD_LETTER_PREFIX,
  deadLetterTopicOf,
  FINISHED_RETENTION,
  KEEP_ALL_CONFIGS,
} from '../../protocol/queue-topics.ts'
import { alterConfigs } from '../admin/configs.ts'
import type { KnownTopic } from '../cluster-view.ts'
import type { KafkaClient, TopicLookup } from '../kafka-client.ts'
import { isTemporary } from '../retry.ts'
import { type AdminNewTopic, createTopics, inheritedFactorOf } from '../topics.ts'
import { findBrokerSetting, findSettings } from './share-settings.ts'

/** The bit of WRITE among the authorized operations of a topic. */
const WRITE = 1 << 4

/** Returns a topic of jobs. Creates it if it is missing, unless the broker forbids creation on first use. */
export function ensureJobTopic(client: KafkaClient, name: string, lookup?: TopicLookup): Promise<KnownTopic> {
  const createIt = async () => {
    // A user who may not read the setting is limited by the right to create the topic.
    if ((await findBrokerSetting(client, 'auto.create.topics.enable')) === 'false') return
    const topic = { name, partitions: -1, replicationFactor: -1 }
    // Loggerhead adds `KEEP_ALL_CONFIGS` itself, unless the topic is declared with other values.
    const configs = new Map([[FINISHED_RETENTION, String(BROKER_RETENTION)]])
    await create(client, { ...topic, configs }).catch(error => {
      if (!hasName(error, 'INVALID_CONFIG')) throw error
      return create(client, { ...topic, configs: KEEP_ALL_CONFIGS })
    })
  }
  return ensureTopic(client, name, createIt, lookup)
}

/** Returns the name of the dead-letter topic of a group that has not chosen one. */
export async function defaultDeadLetterTopicOf(
  client: KafkaClient,
  group: string,
  topics: readonly string[],
) {
  return deadLetterTopicOf(group, topics, await findBrokerSetting(client, DEAD_LETTER_PREFIX))
}

export interface DeadLetterTopic {
  readonly name: string
  /** The topics of the jobs. The client must know them. */
  readonly topics: readonly string[]
  readonly writer: 'broker' | 'member'
}

/** Creates a dead-letter topic if it is missing, and checks that its writer can use it. */
export async function ensureDeadLetterTopic(client: KafkaClient, { name, topics, writer }: DeadLetterTopic) {
  const configs = new Map(DEAD_LETTER_CONFIGS)
  if (writer === 'broker') configs.set(CONSENT, 'true')
  await requireWriteRight(client, name)
  // During a reassignment, a partition has more replicas than usual.
  const factors = topics.map(topic =>
    Math.min(...(client.view.topics.get(topic)?.partitions ?? []).map(({ replicas }) => replicas.length)),
  )
  const ofJobs = Math.max(1, ...factors.filter(Number.isFinite))
  await ensureTopic(client, name, async () => {
    const replicationFactor = await client.retry(() => inheritedFactorOf(client, name, ofJobs, ofJobs))
    await create(client, { name, partitions: 1, replicationFactor, configs })
  })
  await requireWriteRight(client, name)
  if (writer === 'broker') await adopt(client, name, configs)
}

/** For a missing topic, a broker tells only whether the user may describe it, which WRITE implies. */
async function requireWriteRight(client: KafkaClient, name: string): Promise<void> {
  const request = {
    topics: [{ name }],
    allowAutoTopicCreation: false,
    includeTopicAuthorizedOperations: true,
  }
  const { errorCode, topicAuthorizedOperations } = (await client.ask(Metadata, request)).topics[0]!
  if (errorCode === ErrorCode.NONE ? !(topicAuthorizedOperations & WRITE) : isDenial(errorCode))
    throw new KafkaError('TOPIC_AUTHORIZATION_FAILED', `this user needs WRITE on the topic ${name}`)
}

/**
 * Makes an ordinary topic fit for dead letters, and keeps its own values. A consumer that waits for the
 * letters may have created it first.
 */
async function adopt(client: KafkaClient, name: string, configs: ReadonlyMap<string, string>): Promise<void> {
  const resource = { type: 'topic', name } as const
  const settings = await findSettings(client, resource, [...configs.keys()])
  const consent = settings?.find(setting => setting.name === CONSENT)
  if (!settings || consent?.value === 'true') return
  if (consent?.source === 'topic')
    throw new KafkaError('INVALID_CONFIG', `the topic ${name} has ${CONSENT}=false`)
  const changes = settings
    .filter(({ source }) => source !== 'topic')
    .map(setting => ({ operation: 'set' as const, name: setting.name, value: configs.get(setting.name)! }))
  await client.retry(async () => {
    const error = await alterConfigs(client, resource, changes)
    if (!error) return
    const reason = isDenial(error.code) ? `this user needs ALTER_CONFIGS on the topic ${name}` : error.message
    throw new KafkaError(error.error, `cannot set ${CONSENT}=true: ${reason}`)
  })
}

/** Creates the topic again in each round, because the reset of a test may delete it at once. */
async function ensureTopic(
  client: KafkaClient,
  name: string,
  createIt: () => Promise<void>,
  lookup?: TopicLookup,
) {
  const pauses = client.pauses()
  for (let round = 0; ; round++) {
    try {
      return await client.requireTopic(name, lookup)
    } catch (error) {
      if (!hasName(error, 'UNKNOWN_TOPIC_OR_PARTITION') || (round > 0 && !(await pauses.next()))) throw error
    }
    await createIt()
  }
}

function create(client: KafkaClient, topic: AdminNewTopic): Promise<void> {
  return client.retry(async () => {
    const { error } = (await createTopics(client, [topic]))[0]!
    if (!error || error.error === 'TOPIC_ALREADY_EXISTS') return
    if (isTemporary(error)) throw error
    const reason = isDenial(error.code) ? 'this user needs CREATE on it' : error.message
    throw new KafkaError(error.error, `cannot create the topic ${topic.name}: ${reason}`)
  })
}

function isDenial(errorCode: number): boolean {
  return errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
}

function hasName(error: unknown, name: KafkaError['error']): boolean {
  return error instanceof KafkaError && error.error === name
}
