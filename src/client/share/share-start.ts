/**
 * Prepares a share group for a new member: its topics exist, and it has the settings that the member wants.
 *
 * A share group begins where its setting `share.auto.offset.reset` says. No request of a member can override
 * that, so the client changes the setting. If the group has the values already, a member that may read its
 * settings needs no right to alter them.
 */
import { waitAtMost } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { ShareFetch } from '../../protocol/messages/share-fetch.ts'
import { type AdminConfigChange, alterConfigs, type ConfigValue, describeConfigs } from '../admin/configs.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { isFinalResponse } from '../retry.ts'

export const OFFSET_RESET = 'share.auto.offset.reset'
export const ISOLATION = 'share.isolation.level'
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

interface GroupSettings extends Omit<ShareStart, 'allowCreate'> {
  /** Whether the values are only defaults, so that any value of the group's own will do. */
  readonly keepsChosen?: boolean
}

type WantedSetting = AdminConfigChange & { readonly keepsChosen: boolean }

/** Returns the ids of the topics, for `ShareConsumer.start`. */
export async function prepareShareGroup(client: KafkaClient, start: ShareStart): Promise<string[]> {
  const topicIds = await requireShareTopics(client, start)
  await configureShareGroup(client, start)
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

/** Changes the group's settings, and waits until the leaders in the client's view have them. */
export async function configureShareGroup(
  client: KafkaClient,
  { group, topics, from, config, keepsChosen = false }: GroupSettings,
): Promise<void> {
  const wanted = Object.entries({ ...config, ...(from && { [OFFSET_RESET]: resets[from] }) }).map(
    ([name, value]): WantedSetting => ({ operation: 'set', name, value: String(value), keepsChosen }),
  )
  if (wanted.length === 0) return
  await store(client, group, wanted)
  const leaders = leadersOf(client, topics)
  await Promise.all(Array.from(leaders, leader => awaitSettingsAt(client, leader, { group, topics }, wanted)))
}

function leadersOf({ view }: KafkaClient, topics: readonly string[]): Set<number> {
  const partitions = topics.flatMap(topic => view.topics.get(topic)?.partitions ?? [])
  return new Set(partitions.map(({ leader }) => leader).filter(leader => leader >= 0))
}

async function store(client: KafkaClient, group: string, wanted: readonly WantedSetting[]): Promise<void> {
  const present = await client
    .retry(() => describe(client, group, wanted))
    // A member that may not read the settings tries to change them, and so learns which right it lacks.
    .catch(error => (isFinalResponse(error) ? [] : Promise.reject(error)))
  // Other members, and the health check, ask whether somebody has chosen these two. So if the member may, it
  // stores them even if the broker's default is equal.
  const settled = present.filter(one => isChosen(one) || ![OFFSET_RESET, ISOLATION].includes(one.name))
  const changes = missingIn(settled, wanted)
  if (changes.length === 0) return
  await client
    .retry(() => alter(client, group, changes))
    .catch(error => {
      if (!isFinalResponse(error) || missingIn(present, wanted).length > 0) throw error
    })
}

/**
 * A leader that has not heard of a change yet would begin at the wrong place, or skip a dead letter. Another
 * member may have made it a moment ago. A leader that does not tell is down, or denies access.
 */
async function awaitSettingsAt(
  client: KafkaClient,
  leader: number,
  { group, topics }: GroupSettings,
  wanted: readonly WantedSetting[],
): Promise<void> {
  const pauses = client.pauses()
  for (;;) {
    const read = describe(client, group, wanted, leader)
    const shown = await waitAtMost(client.clock, client.timeoutMs, read, 'share-settings').catch(() => {})
    if (shown === undefined || missingIn(shown, wanted).length === 0) return
    const text =
      `broker ${leader} does not report ${textOf(wanted)}: it is lagging, or another member is setting ` +
      'different values'
    if (!(await pauses.next())) throw new KafkaError('REQUEST_TIMED_OUT', text)
    // The default of another member may have overtaken the change.
    await store(client, group, wanted)
    // A broker that is cut off still answers, but never hears of the change.
    await client.refresh(topics)
    if (!leadersOf(client, topics).has(leader)) return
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
    const text = `invalid topic name ${topic}: use at most 249 letters, digits, dots, underscores and hyphens`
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
    'grant this user ALTER_CONFIGS on the group, or DESCRIBE_CONFIGS if someone else has already set it'
  const reason = error.error === 'GROUP_AUTHORIZATION_FAILED' ? remedy : error.message
  throw new KafkaError(error.error, `cannot set ${textOf(changes)} for the group ${group}: ${reason}`)
}

function describe(client: KafkaClient, group: string, wanted: readonly WantedSetting[], nodeId?: number) {
  const names = wanted.map(({ name }) => name)
  return describeConfigs(client, { type: 'group', name: group }, names, nodeId)
}

function isChosen({ source }: ConfigValue): boolean {
  return source === 'group'
}

function missingIn(settings: readonly ConfigValue[], wanted: readonly WantedSetting[]): WantedSetting[] {
  return wanted.filter(({ name, value, keepsChosen }) => {
    const one = settings.find(setting => setting.name === name)
    return !one || !((keepsChosen && isChosen(one)) || canonical(one.value) === canonical(value))
  })
}

/** Brokers show `TRUE` as `true`, and `07` as `7`. */
function canonical(value: string | null | undefined): string | undefined {
  return value
    ?.trim()
    .replace(/^(true|false)$/i, word => word.toLowerCase())
    .replace(/^\+?0*(\d+)$/, '$1')
}

function textOf(changes: readonly AdminConfigChange[]): string {
  return changes.map(({ name, value }) => `${name}=${value}`).join(', ')
}
