/** Parses the setting `super.users`. */
import type { SettingsReader } from '../broker-settings.ts'

/** Returns the principals that may do everything, each as `User:NAME`. */
export function superUsersOf(settings: SettingsReader): ReadonlySet<string> {
  const principals = settings.value('super.users').split(';')
  return new Set(principals.map(one => one.trim()).filter(one => one !== ''))
}
