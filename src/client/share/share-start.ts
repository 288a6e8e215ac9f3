/**
 * Prepares a share group for a new member: its topics exist, and it has the settings that the member wants.
 *
 * A share group begins where its setting `share.auto.offset.reset` says. No request of a member can override
 * that, so the client changes the setting. It changes only values that differ: a member that may read the
 * group's settings then needs no right to alter them.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { ShareFetch } from '../../protocol/messages/share-fetch.ts'
import { type AdminConfigChange, alterConfigs, describeConfigs } from '../admin/configs.ts'
import type { KafkaClient } from '../kafka-client.ts'

export const OFFSET_RESET = 'share.auto.offset.reset'
const resets = { start: 'earliest', end: 'latest' } as const

export interface ShareStart {
  readonly group: string
  readonly topics: readonly string[]
  /** Undefined leaves the group's setting as it is. */
  readonly from?: keyof typeof resets | undefined
  /** Further settings of the group, by name. */
  readonly config?: Readonly<Record<string, string | number | boolean>> | undefined
  /** Whether the broker may create missing topics. */
  readonly allowCreate: boolean
}

export async function prepareShareGroup(client: KafkaClient, start: ShareStart): Promise<void> {
  const { group, topics, from, config, allowCreate } = start
  const broker = await client.retry(() => client.toAny())
  // Kafka 4.1 lists version 1, but has share groups disabled by default, and cannot renew locks.
  if (!broker.supports(ShareFetch) || broker.versionFor(ShareFetch) < 2)
    throw new KafkaError(
      'UNSUPPORTED_VERSION',
      'this cluster lacks the share groups of Kafka 4.2: use Apache Kafka 4.2 or later, or Loggerhead without an older kafkaVersion (--kafka-version)',
    )
  for (const topic of topics) await requireNamedTopic(client, topic, allowCreate)
  const wanted = Object.entries({ ...config, ...(from && { [OFFSET_RESET]: resets[from] }) }).map(
    ([name, value]): AdminConfigChange => ({ operation: 'set', name, value: String(value) }),
  )
  if (wanted.length === 0) return
  const changes = (await missingOf(client, group, wanted)) ?? wanted
  if (changes.length > 0) await client.retry(() => alter(client, group, changes))
  // A leader that has not heard of the changes yet would begin at the wrong place, or skip a dead letter.
  // Another member may have made them a moment ago.
  const partitions = topics.flatMap(topic => client.view.topics.get(topic)!.partitions)
  for (const leader of new Set(partitions.map(({ leader }) => leader))) {
    const pauses = client.pauses()
    while ((await missingOf(client, group, wanted, leader))?.length)
      if (!(await pauses.next()))
        throw new KafkaError('REQUEST_TIMED_OUT', `broker ${leader} does not show ${textOf(wanted)} yet`)
  }
}

/** Waits for a topic as `KafkaClient.requireTopic` does. If it is missing, the error has its name. */
export async function requireNamedTopic(client: KafkaClient, topic: string, allowCreate: boolean) {
  try {
    return await client.requireTopic(topic, { allowCreate })
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error
    if (error.error === 'UNKNOWN_TOPIC_OR_PARTITION')
      throw new KafkaError(error.error, `there is no topic ${topic}: create it first`)
    const isBadName = error.error === 'INVALID_TOPIC_EXCEPTION'
    const text = `the name of the topic ${topic} may have only letters, digits, and any of ._-, and at most 249 of them`
    throw isBadName ? new KafkaError(error.error, text) : error
  }
}

async function alter(
  client: KafkaClient,
  group: string,
  changes: readonly AdminConfigChange[],
): Promise<void> {
  const error = await alterConfigs(client, { type: 'group', name: group }, changes)
  if (!error) return
  const remedy =
    'allow this user ALTER_CONFIGS on the group, or DESCRIBE_CONFIGS after somebody else has set it'
  const reason = error.error === 'GROUP_AUTHORIZATION_FAILED' ? remedy : error.message
  throw new KafkaError(error.error, `cannot set ${textOf(changes)} for the group ${group}: ${reason}`)
}

/**
 * Returns the changes that a broker does not have. Returns undefined if it does not tell, because it is down
 * or the client lacks the right.
 */
function missingOf(
  client: KafkaClient,
  group: string,
  changes: readonly AdminConfigChange[],
  nodeId?: number,
) {
  const names = changes.map(({ name }) => name)
  return describeConfigs(client, { type: 'group', name: group }, names, nodeId).then(
    settings =>
      changes.filter(({ name, value }) => !settings.some(one => one.name === name && one.value === value)),
    () => undefined,
  )
}

function textOf(changes: readonly AdminConfigChange[]): string {
  return changes.map(({ name, value }) => `${name}=${value}`).join(', ')
}
