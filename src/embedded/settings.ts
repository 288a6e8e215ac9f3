/**
 * The types of the settings that a program passes to `createBroker`. Their names and types come from the
 * tables with which the broker reads its settings. Every value may also be given as text, as it would be in
 * `server.properties`.
 */

import type { ServiceSettings } from '../services/catalogue.ts'
import type { kafkaSettings } from '../settings/broker-settings.ts'
import type { plannedSettings, unneededSettings } from '../settings/ignored-settings.ts'
import type { loggerheadSettings } from '../settings/loggerhead-settings.ts'
import type { schemaSettings } from '../settings/schema-settings.ts'
import type { Setting } from '../settings/setting.ts'
import type { TopicSettingName, TopicValueOf } from '../settings/topic-settings.ts'

type AllSettings = typeof kafkaSettings &
  typeof loggerheadSettings &
  typeof plannedSettings &
  typeof unneededSettings &
  ServiceSettings

type Unit = 'B' | `${'K' | 'M' | 'G' | 'T'}iB` | 'ms' | 's' | 'm' | 'h' | 'd'

type Written<T> = T extends null
  ? never
  : T extends boolean
    ? boolean | `${boolean}`
    : T extends number
      ? number | bigint | `${number}` | `${number}${Unit}`
      : T extends readonly (infer Word)[]
        ? readonly Word[] | string
        : T

type WrittenFor<S> = S extends Setting<infer T> ? Written<T> : never

/**
 * Broker settings, using Kafka's names. Any value can also be a string, as in `server.properties`. Sizes and
 * durations can have a unit, such as `'4GiB'` or `'7d'`.
 *
 * @example
 * ```ts
 * import type { BrokerSettings } from 'loggerhead'
 *
 * const config: BrokerSettings = { 'num.partitions': 3, 'auto.create.topics.enable': false }
 * ```
 */
export type BrokerSettings = { readonly [N in keyof AllSettings]?: WrittenFor<AllSettings[N]> | undefined }

/** Topic settings, using Kafka's names, such as `{ 'retention.ms': '7d' }`. */
export type TopicSettings = { readonly [N in TopicSettingName]?: Written<TopicValueOf<N>> | undefined } & {
  readonly [N in keyof typeof schemaSettings]?: WrittenFor<(typeof schemaSettings)[N]> | undefined
} & {
  readonly 'loggerhead.finished.retention.ms'?: Written<number> | undefined
  readonly 'loggerhead.retention.wait'?: 'auto' | 'always' | 'never' | undefined
}

/**
 * Converts the value of each setting to text, as it would be in `server.properties`. Undefined settings are
 * left out.
 */
export function settingTextsOf(settings: Readonly<Record<string, unknown>>): Record<string, string> {
  const given = Object.entries(settings).filter(([, value]) => value !== undefined)
  return Object.fromEntries(
    given.map(([name, value]) => [name, Array.isArray(value) ? value.join(',') : String(value)]),
  )
}
