/**
 * Finds settings that apply to a single listener. Their names are those of the usual settings with a prefix:
 * `listener.name.internal.ssl.client.auth` is `ssl.client.auth` for the listener INTERNAL. A setting of a
 * login can also name the mechanism: `listener.name.internal.plain.sasl.jaas.config`.
 */
import { type SettingsTableEntry, settingsTable } from './broker-settings.ts'

const LISTENER_PREFIX = /^listener\.name\.[^.]*\.(.*)$/

/**
 * Returns the name of a setting without the prefix that limits it to one listener. Returns undefined if there
 * is no such prefix.
 */
export function withoutListener(name: string): string | undefined {
  return LISTENER_PREFIX.exec(name)?.[1]
}

/**
 * Returns the names under which a listener can have a setting, with the most specific one first. The last one
 * is the name for all listeners. The settings for tokens belong to one mechanism, so they need not name it.
 */
export function namesFor(
  listener: string,
  name: string,
  mechanism = name.startsWith('sasl.oauthbearer.') ? 'OAUTHBEARER' : undefined,
): readonly string[] {
  const prefix = `listener.name.${listener.toLowerCase()}.`
  const names = [`${prefix}${name}`, name]
  return mechanism === undefined ? names : [`${prefix}${mechanism.toLowerCase()}.${name}`, ...names]
}

/**
 * Returns the setting that a name means, with or without the prefixes of a listener and a mechanism. Returns
 * undefined if the setting is unknown.
 */
export function findMeantSetting(name: string, table = settingsTable): SettingsTableEntry | undefined {
  if (!name.startsWith('listener.name.')) return table.get(name)
  // The name of a listener may contain dots. So each part that follows a dot can be the setting.
  const parts = name.split('.').slice(3)
  for (; parts.length > 0; parts.shift()) {
    const entry = settingsTable.get(parts.join('.'))
    if (entry) return entry
  }
  return undefined
}
