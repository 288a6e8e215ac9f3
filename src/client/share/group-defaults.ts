/**
 * Gives a new share group the settings with which it loses no job: it begins at the oldest one, skips those
 * of aborted transactions, waits between attempts, and keeps a copy of each job that it gives up. Kafka's
 * defaults do none of that. An existing group gets only what its member asks for.
 *
 * Invariants:
 *
 * - A value that the member or the group has chosen stays.
 * - The dead-letter topic comes first, then all settings in one request, and only a join creates the group.
 *   Each step can be repeated. So two first members may start at once, and either may die at any point.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { ConfigValue } from '../admin/configs.ts'
import { readFinalizedFeatures } from '../admin/features.ts'
import { findGroup } from '../groups.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { defaultDeadLetterTopicOf, ensureDeadLetterTopic } from './job-topics.ts'
import {
  chosenIn,
  configureShareGroup,
  findBrokerSetting,
  findSettings,
  ISOLATION,
  OFFSET_RESET,
  type ShareSettings,
  validateShareSettings,
} from './share-settings.ts'

export const DELIVERY_LIMIT = 'share.delivery.count.limit'
export const LETTER_TOPIC = 'errors.deadletterqueue.topic.name'
export const LETTER_COPIES = 'errors.deadletterqueue.copy.record.enable'
export const RETRY_BACKOFF = 'loggerhead.share.retry.backoff.ms'
export const RETRY_BACKOFF_MAX = 'loggerhead.share.retry.backoff.max.ms'
export const RETRY_FOREVER = 'loggerhead.share.retry.forever'
/** Five attempts then span 15 seconds. */
export const DEFAULT_BACKOFF_MS = 1_000

/** What the brokers can do for a group. The rest is left to its members (`RetryPolicy`). */
interface ShareSupport {
  readonly hasBackoff: boolean
  readonly hasDeadLetters: boolean
}

/** What decides about the failing records of a group. */
export interface GroupSetup {
  readonly support: ShareSupport
  /** Undefined if the user may not read them. */
  readonly settings: readonly ConfigValue[] | undefined
}

export async function readGroupSetup(
  client: KafkaClient,
  group: string,
  support?: ShareSupport,
): Promise<GroupSetup> {
  const names = [DELIVERY_LIMIT, LETTER_TOPIC, RETRY_BACKOFF, RETRY_FOREVER]
  return {
    support: support ?? (await readShareSupport(client)),
    settings: await findSettings(client, { type: 'group', name: group }, names),
  }
}

async function readShareSupport(client: KafkaClient): Promise<ShareSupport> {
  const levels = await readFinalizedFeatures(client)
  return { hasBackoff: levels.has('loggerhead.version'), hasDeadLetters: levels.get('share.version')! >= 2 }
}

export async function isNewGroup(client: KafkaClient, group: string): Promise<boolean> {
  try {
    return !(await findGroup(client, group))
  } catch (error) {
    // The group has members that read other topics.
    if (error instanceof KafkaError && error.error === 'TOPIC_AUTHORIZATION_FAILED') return false
    throw error
  }
}

/** Applies the settings of a member that is about to join, and the defaults if the group is new. */
export async function setUpShareGroup(
  client: KafkaClient,
  start: ShareSettings,
  isNew?: boolean,
): Promise<GroupSetup> {
  isNew ??= await isNewGroup(client, start.group)
  const support = await readShareSupport(client)
  if (isNew)
    await setUpNewGroup(client, start, support).catch(error => {
      if (!(error instanceof KafkaError && error.error.endsWith('AUTHORIZATION_FAILED'))) throw error
      const text = `the new group ${start.group} needs its settings and its dead-letter topic: ${error.message}`
      throw new KafkaError(error.error, text)
    })
  else await configureShareGroup(client, { ...start, config: supported(start.config, support) })
  const setup = await readGroupSetup(client, start.group, support)
  // The members of an existing group start even without the rights for this.
  if (!isNew && support.hasDeadLetters) await restoreLetterTopic(client, start, setup).catch(() => {})
  return setup
}

async function setUpNewGroup(client: KafkaClient, start: ShareSettings, support: ShareSupport) {
  const { group, topics, config = {} } = start
  const present = await findSettings(client, { type: 'group', name: group }, [LETTER_TOPIC, DELIVERY_LIMIT])
  const stored = chosenIn(present, LETTER_TOPIC)
  const name = String(
    config[LETTER_TOPIC] ?? stored ?? (await defaultDeadLetterTopicOf(client, group, topics)),
  )
  const defaults = {
    [OFFSET_RESET]: 'earliest',
    [ISOLATION]: 'read_committed',
    [RETRY_BACKOFF]: DEFAULT_BACKOFF_MS,
    [LETTER_TOPIC]: name,
    ...(name && { [LETTER_COPIES]: true }),
  }
  const change = { ...start, config: supported(config, support), defaults: supported(defaults, support) }
  // A member that is refused leaves no topic behind.
  await validateShareSettings(client, change)
  // Without the group's settings, the defaults could overwrite them.
  if (!present)
    throw new KafkaError('GROUP_AUTHORIZATION_FAILED', 'this user needs DESCRIBE_CONFIGS on the group')
  const writer = support.hasDeadLetters ? 'broker' : 'member'
  if (name && writer === 'member' && !present.some(setting => setting.name === DELIVERY_LIMIT))
    await requireBrokerLimit(client)
  if (name)
    await ensureDeadLetterTopic(client, { name, topics, writer }).catch(error => {
      // The topics of the groups `a.b` and `a_b` collide.
      if (error.error === 'INVALID_TOPIC_EXCEPTION')
        throw new KafkaError(
          error.error,
          `${error.message}; choose another name with the setting ${LETTER_TOPIC}`,
        )
      // Whoever has named the topic for the group is also the user who writes its letters.
      if (name !== stored || error.error !== 'TOPIC_AUTHORIZATION_FAILED') throw error
    })
  await configureShareGroup(client, change)
}

/** People delete the topic to empty it. Kafka then drops the letters, and Loggerhead may lack a right. */
async function restoreLetterTopic(client: KafkaClient, { group, topics }: ShareSettings, setup: GroupSetup) {
  const name = chosenIn(setup.settings, LETTER_TOPIC)
  if (name && name === (await defaultDeadLetterTopicOf(client, group, topics)))
    await ensureDeadLetterTopic(client, { name, topics, writer: 'broker' })
}

/** In Kafka 4.2, only brokers have a delivery limit. A member that guessed it could miss a dead letter. */
async function requireBrokerLimit(client: KafkaClient): Promise<void> {
  if (await findBrokerSetting(client, `group.${DELIVERY_LIMIT}`)) return
  const text = `this user needs DESCRIBE_CONFIGS on the cluster, to read group.${DELIVERY_LIMIT}`
  throw new KafkaError('CLUSTER_AUTHORIZATION_FAILED', text)
}

/** Leaves out the settings that the members carry out, because the brokers would refuse them. */
function supported(config: ShareSettings['config'] = {}, { hasBackoff, hasDeadLetters }: ShareSupport) {
  const lacking = [
    ...(hasBackoff ? [] : [RETRY_BACKOFF, RETRY_BACKOFF_MAX, RETRY_FOREVER]),
    ...(hasDeadLetters ? [] : [LETTER_TOPIC, LETTER_COPIES]),
  ]
  return Object.fromEntries(Object.entries(config).filter(([name]) => !lacking.includes(name)))
}
