/**
 * Prepares a share group for a new member: its topics exist, and it has the settings that the member wants.
 *
 * A share group begins where its setting `share.auto.offset.reset` says. No request of a member can override
 * that, so the client changes the setting. It changes only values that differ: a member that may read the
 * group's settings then needs no right to alter them.
 */
import { waitAtMost } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { ShareFetch } from '../../protocol/messages/share-fetch.ts'
import { type AdminConfigChange, alterConfigs, describeConfigs } from '../admin/configs.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { isTemporary } from '../retry.ts'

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

/** The time in which a healthy leader learns of a change, and answers. */
const LEADER_CHECK_MS = 1_000

export async function prepareShareGroup(client: KafkaClient, start: ShareStart): Promise<void> {
  const broker = await client.retry(() => client.toAny())
  // Kafka 4.1 lists version 1, but has share groups disabled by default, and cannot renew locks.
  if (!broker.supports(ShareFetch) || broker.versionFor(ShareFetch) < 2)
    throw new KafkaError(
      'UNSUPPORTED_VERSION',
      'this cluster lacks the share groups of Kafka 4.2: use Apache Kafka 4.2 or later, or Loggerhead without an older kafkaVersion (--kafka-version)',
    )
  for (const topic of start.topics) await requireNamedTopic(client, topic, start.allowCreate)
  await configureShareGroup(client, start)
}

/**
 * Changes the group's settings, and waits until the leaders in the client's view have them. With
 * `keepsChosen`, a setting for which the group has a value of its own stays as it is.
 */
export async function configureShareGroup(
  client: KafkaClient,
  { group, topics, from, config }: Omit<ShareStart, 'allowCreate'>,
  { keepsChosen = false } = {},
): Promise<void> {
  const given = Object.entries({ ...config, ...(from && { [OFFSET_RESET]: resets[from] }) })
  if (given.length === 0) return
  const names = given.map(([name]) => name)
  const read = (nodeId?: number) => describeConfigs(client, { type: 'group', name: group }, names, nodeId)
  // A member that may not read the settings tries to change them, and so learns which right it lacks.
  const present = await client.retry(read).catch(error => (isTemporary(error) ? Promise.reject(error) : []))
  const wanted = given.map(([name, value]): AdminConfigChange => {
    const chosen = keepsChosen ? present.find(one => one.name === name && one.source === 'group') : undefined
    return { operation: 'set', name, value: chosen?.value ?? String(value) }
  })
  const changes = missingIn(present, wanted)
  if (changes.length > 0) await client.retry(() => alter(client, group, changes))

  // A leader that has not heard of the changes yet would begin at the wrong place, or skip a dead letter.
  // Another member may have made them a moment ago. A leader that does not tell is down, or denies access.
  const changedMs = client.clock.mono()
  const limitMs = changes.length > 0 ? client.timeoutMs : LEADER_CHECK_MS
  const ask = (nodeId: number) =>
    waitAtMost(client.clock, limitMs, read(nodeId), 'share-settings').catch(() => {})
  const isBehind = async (leader: number) => {
    const shown = await ask(leader)
    const missing = shown ? missingIn(shown, wanted) : []
    if (missing.length === 0 || client.clock.mono() < changedMs + LEADER_CHECK_MS) return missing.length > 0
    // The broker may have stored another spelling, or another member may have changed the value since.
    const latest = (await ask(client.view.controllerId))?.filter(({ source }) => source === 'group') ?? []
    const isLatest = (name: string) => latest.some(one => one.name === name && isIn(shown!, one))
    return !missing.every(({ name }) => isLatest(name))
  }
  const partitions = topics.flatMap(topic => client.view.topics.get(topic)?.partitions ?? [])
  const leaders = new Set(partitions.map(({ leader }) => leader).filter(leader => leader >= 0))
  await Promise.all(
    Array.from(leaders, async leader => {
      for (const pauses = client.pauses(); await isBehind(leader); )
        if (!(await pauses.next()))
          throw new KafkaError('REQUEST_TIMED_OUT', `broker ${leader} does not show ${textOf(wanted)} yet`)
    }),
  )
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

type Setting = { readonly name: string; readonly value?: string | null }

function isIn(settings: readonly Setting[], { name, value }: Setting): boolean {
  return settings.some(one => one.name === name && one.value === value)
}

function missingIn(settings: readonly Setting[], wanted: readonly AdminConfigChange[]): AdminConfigChange[] {
  return wanted.filter(change => !isIn(settings, change))
}

function textOf(changes: readonly AdminConfigChange[]): string {
  return changes.map(({ name, value }) => `${name}=${value}`).join(', ')
}
