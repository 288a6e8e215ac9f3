/**
 * The former names of the settings that a metadata log can contain: those that clients can change, and those
 * that brokers register. A stored value keeps its effect under the present name. Never remove an entry.
 */

export const RENAMED_STORED_SETTINGS: ReadonlyMap<string, string> = new Map([
  ['loggerhead.balance', 'loggerhead.balance.mode'],
  ['loggerhead.balance.rebuild.ms', 'loggerhead.balance.rebuild.delay.ms'],
  ['loggerhead.kv.regions', 'loggerhead.kv.regions.mode'],
  ['loggerhead.readiness.ignore.lost.partitions', 'loggerhead.readiness.lost.partitions.ignored'],
  ['loggerhead.remote.copy.secrets', 'loggerhead.remote.copy.secrets.enable'],
])

/** Returns the stored settings of a broker under their present names. */
export function withPresentNames(stored: ReadonlyMap<string, string>): Map<string, string> {
  return new Map(Array.from(stored, ([name, value]) => [RENAMED_STORED_SETTINGS.get(name) ?? name, value]))
}
