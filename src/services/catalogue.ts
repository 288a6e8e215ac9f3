/** Derives from a list of services what other parts need to know before any broker runs. */

import { type SettingsTable, settingsTableWith } from '../settings/broker-settings.ts'
import { portSwitch, switchOf } from '../settings/service-switches.ts'
import type { Setting } from '../settings/setting.ts'
import { BROKER_TOPICS } from '../state-machines/broker-topics.ts'
import { SERVICES } from './index.ts'
import type { PortDescription } from './port.ts'
import type { ServiceDefinition } from './service.ts'

export type Services = readonly ServiceDefinition[]

type Intersection<Union> = (Union extends unknown ? (one: Union) => void : never) extends (
  all: infer All,
) => void
  ? All
  : never

/**
 * The table of settings of each service. The package's declarations need this type. With the type of
 * `SERVICES` in its place, they would contain all that a service can reach: nearly the whole broker.
 */
const SERVICE_TABLES = SERVICES.map(({ settings }) => settings)

/** The settings of all services, by name. */
export type ServiceSettings = DeclaredSettings & {
  [N in keyof DeclaredSettings as SwitchName<N>]: Setting<boolean | null>
}
type DeclaredSettings = Intersection<(typeof SERVICE_TABLES)[number]>
type SwitchName<N> = N extends `loggerhead.${infer Port}.${infer Rest}`
  ? Rest extends 'listeners'
    ? `loggerhead.${Port}.enable`
    : never
  : never

const tables = new WeakMap<Services, SettingsTable>()

/** Returns the settings of the broker and its services, for `ConfigSources.table`. */
export function allSettings(services: Services = SERVICES): SettingsTable {
  if (!tables.has(services)) tables.set(services, settingsTableWith(services.map(settingsOf)))
  return tables.get(services)!
}

/** Returns the settings that a service declares, and the switch of its port. */
function settingsOf({ settings, port }: ServiceDefinition): Record<string, Setting> {
  if (!port) return settings
  const on = settings[port.setting]!.usualAddress
  const doc =
    `Whether to serve ${port.title}, on ${port.setting} or else on ${on?.plain}. ` +
    'If unset, it is enabled when that setting has an address.'
  return { ...settings, [switchOf(port.name)]: portSwitch({ setting: port.setting, on }, doc) }
}

export function allPorts(services: Services = SERVICES): PortDescription[] {
  return services.flatMap(({ port }) => port ?? [])
}

/** Returns the settings with which no service listens. */
export function closedPorts(services: Services = SERVICES): Record<string, ''> {
  return Object.fromEntries(allPorts(services).map(({ setting }) => [setting, '']))
}

/** Returns whether a service keeps its state in an ordinary topic with this name. */
export function isSharedTopic(topic: string, services: Services = SERVICES): boolean {
  return services.some(({ state }) => state?.kind === 'shared topic' && state.name === topic)
}

/** Returns the service of a topic that is a blob log, and a title such as `bucket photos`. */
export function findBlobLog(topic: string, services: Services = SERVICES) {
  for (const { name, state } of services)
    if (state?.kind === 'blob logs' && topic.startsWith(state.prefix))
      return { service: name, title: `${state.noun} ${topic.slice(state.prefix.length)}` }
  return undefined
}

/** Returns whether a topic is an internal one of which every broker has a replica. */
export function isOnEveryBroker(topic: string): boolean {
  return placementOf(topic) === 'every broker'
}

/** Returns whether the cluster may give a topic five replicas by itself; see `growsWithVoters`. */
export function mayGrowWithVoters(topic: string): boolean {
  return placementOf(topic) === 'some brokers' || isSharedTopic(topic) || findBlobLog(topic) !== undefined
}

function placementOf(topic: string, services: Services = SERVICES) {
  const ofServices = services.flatMap(({ state }) => (state?.kind === 'internal topic' ? state : []))
  return [...BROKER_TOPICS, ...ofServices].find(({ name }) => name === topic)?.placement
}
