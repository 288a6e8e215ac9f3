/**
 * Reads and changes the settings of a share group.
 *
 * A share group begins where its setting `share.auto.offset.reset` says. No request of a member can override
 * that, so the client changes the setting. If the group has the values already, a member that may read its
 * settings needs no right to alter them.
 */
import { waitAtMost } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import {
  type AdminConfigChange,
  type AdminConfigResource,
  alterConfigs,
  type ConfigValue,
  describeConfigs,
} from '../admin/configs.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { isFinalResponse } from '../retry.ts'

export const OFFSET_RESET = 'share.auto.offset.reset'
export const ISOLATION = 'share.isolation.level'
const resets = { start: 'earliest', end: 'latest' } as const

export interface ShareSettings {
  readonly group: string
  readonly topics: readonly string[]
  /** Undefined leaves the group's setting as it is. */
  readonly from?: keyof typeof resets | undefined
  /** Further settings of the group, by name. */
  readonly config?: Readonly<Record<string, string | number | boolean>> | undefined
}

interface SettingsChange extends ShareSettings {
  /** Values for the settings that neither the member nor the group has chosen. */
  readonly defaults?: ShareSettings['config']
}

type WantedSetting = AdminConfigChange & {
  /** Whether any value of the group's own will do. */
  readonly keepsChosen: boolean
  /** Whether to store the value even if the broker's default is equal, so that it counts as chosen. */
  readonly isPinned: boolean
}

/** Changes the group's settings, and waits until the leaders in the client's view have them. */
export async function configureShareGroup(client: KafkaClient, change: SettingsChange): Promise<void> {
  const { group, topics } = change
  const wanted = wantedIn(change)
  if (wanted.length === 0) return
  await store(client, group, wanted)
  const leaders = leadersOf(client, topics)
  await Promise.all(Array.from(leaders, leader => awaitSettingsAt(client, leader, { group, topics }, wanted)))
}

/** Rejects if the broker would refuse `configureShareGroup`. Changes nothing. */
export function validateShareSettings(client: KafkaClient, change: SettingsChange): Promise<void> {
  return store(client, change.group, wantedIn(change), true)
}

/** Returns undefined if the broker refuses to tell, as it does without DESCRIBE_CONFIGS. */
export function findSettings(client: KafkaClient, resource: AdminConfigResource, names: readonly string[]) {
  return client
    .retry(() => describeConfigs(client, resource, names))
    .catch(error => (isFinalResponse(error) ? undefined : Promise.reject(error)))
}

/** Returns a setting of the broker that answers, if it has one and the user may read it. */
export function findBrokerSetting(client: KafkaClient, name: string): Promise<string | undefined> {
  return client.retry(async () => {
    await client.refresh([])
    const { brokers, controllerId } = client.view
    const nodeId = brokers.has(controllerId) ? controllerId : brokers.keys().next().value
    const read = describeConfigs(client, { type: 'broker', name: String(nodeId) }, [name])
    const [setting] = await read.catch(error => (isFinalResponse(error) ? [] : Promise.reject(error)))
    return setting?.value ?? undefined
  })
}

/** Returns the value of a setting if somebody has set it for the group. */
export function chosenIn(settings: readonly ConfigValue[] | undefined, name: string): string | undefined {
  return settings?.find(setting => setting.name === name && isChosen(setting))?.value ?? undefined
}

function wantedIn({ from, config, defaults = {} }: SettingsChange): WantedSetting[] {
  const own = { ...config, ...(from && { [OFFSET_RESET]: resets[from] }) }
  return Object.entries({ ...own, ...defaults, ...own }).map(([name, value]) => ({
    operation: 'set',
    name,
    value: String(value),
    keepsChosen: !(name in own),
    // Other members ask whether somebody has chosen these, and the health check asks about the start.
    isPinned: name in defaults || name === OFFSET_RESET || name === ISOLATION,
  }))
}

function leadersOf({ view }: KafkaClient, topics: readonly string[]): Set<number> {
  const partitions = topics.flatMap(topic => view.topics.get(topic)?.partitions ?? [])
  return new Set(partitions.map(({ leader }) => leader).filter(leader => leader >= 0))
}

async function store(client: KafkaClient, group: string, wanted: WantedSetting[], validateOnly = false) {
  const names = wanted.map(({ name }) => name)
  // A member that may not read the settings tries to change them, and so learns which right it lacks.
  const present = (await findSettings(client, { type: 'group', name: group }, names)) ?? []
  const settled = present.filter(
    one => isChosen(one) || !wanted.find(({ name }) => name === one.name)?.isPinned,
  )
  const changes = missingIn(settled, wanted)
  if (changes.length === 0) return
  await client
    .retry(() => alter(client, group, changes, validateOnly))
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
  { group, topics }: ShareSettings,
  wanted: WantedSetting[],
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

async function alter(client: KafkaClient, group: string, changes: WantedSetting[], validateOnly: boolean) {
  const error = await alterConfigs(client, { type: 'group', name: group }, changes, { validateOnly })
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

function textOf(changes: readonly WantedSetting[]): string {
  const own = changes.filter(({ keepsChosen }) => !keepsChosen)
  const text = (own.length > 0 ? own : changes).map(({ name, value }) => `${name}=${value}`).join(', ')
  return own.length > 0 && own.length < changes.length ? `${text} and the defaults` : text
}
