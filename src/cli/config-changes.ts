/** The options that change settings, shared by `topic alter` and `config set`. */
import type { Command } from 'commander'
import type { AdminConfigChange } from '../client/admin/configs.ts'
import { UsageError } from './failure.ts'
import { collectRepeated, parseSettingPair } from './repeated.ts'

/** The values of the options that change settings. */
export interface ChangeOptions {
  set: string[]
  delete: string[]
  append: string[]
  subtract: string[]
  dry?: boolean
}

export function withChangeOptions(command: Command): Command {
  return command
    .option('-s, --set <name=value>', 'change a setting; may be repeated', collectRepeated, [])
    .option('-d, --delete <name>', 'reset a setting to its default; may be repeated', collectRepeated, [])
    .option('--append <name=value>', 'add a value to a list; may be repeated', collectRepeated, [])
    .option('--subtract <name=value>', 'remove a value from a list; may be repeated', collectRepeated, [])
    .option('--dry', 'validate the changes without applying them')
}

/**
 * Returns the changes that the options ask for. `pairs` contains more settings to change, each as
 * `name=value`.
 */
export function changesFrom(options: ChangeOptions, pairs: readonly string[] = []): AdminConfigChange[] {
  const withValue = (operation: 'set' | 'append' | 'subtract', texts: readonly string[], what: string) =>
    texts.map((text): AdminConfigChange => {
      const [name, value] = parseSettingPair(text, what)
      return { operation, name, value }
    })
  const changes = [
    ...withValue('set', pairs, 'setting'),
    ...withValue('set', options.set, '--set'),
    ...options.delete.map((name): AdminConfigChange => ({ operation: 'delete', name, value: null })),
    ...withValue('append', options.append, '--append'),
    ...withValue('subtract', options.subtract, '--subtract'),
  ]
  if (changes.length === 0) throw new UsageError('nothing to change: specify name=value, or --delete name')
  return changes
}
