/** `loggerhead config`: prints the settings of a start and where each was set, without secrets. */
import type { Command } from 'commander'
import { type Config, isSecretSetting } from '../../settings/load.ts'
import { type ConfigOptions, configFrom, withConfigOptions } from '../config-options.ts'
import { printResult } from '../output/results.ts'
import type { Terminal } from '../terminal.ts'
import { registerGet, registerSet } from './config/resources.ts'

interface SettingRow {
  name: string
  /** Null if the setting has no value, or a secret one. Placeholders are not resolved. */
  value: string | null
  source: string
  sensitive: boolean
}

export function register(program: Command, terminal: Terminal): void {
  // `get` and `set` have options with the same names as this command.
  const command = program
    .enablePositionalOptions()
    .command('config')
    .description('show the effective configuration, or get and set the settings of a running cluster')
    .option('--all', 'include settings that have their default value')
    .option('--json', 'print JSON')
    .enablePositionalOptions()
  withConfigOptions(command).action(async (options: ConfigOptions & { all?: boolean; json?: boolean }) => {
    const config = await configFrom(options)
    const rows = rowsOf(config, options.all ?? false)
    await printResult({ terminal, options }, rows, () => linesOf(rows))
    // Also without a terminal, as in `docker exec`, where no output would look like a failure.
    if (rows.length === 0 && !options.json)
      terminal.note('all settings have their default values; use --all to show them')
    for (const { text } of config.notices) terminal.note(text)
  })
  registerGet(command, terminal)
  registerSet(command, terminal)
}

function rowsOf(config: Config, all: boolean): SettingRow[] {
  const { table, given } = config
  const names = all
    ? [...given.keys(), ...[...table.values()].flatMap(({ name, setting }) => (setting.internal ? [] : name))]
    : [...given.values()].flatMap(({ name, text }) => (text === table.get(name)?.setting.default ? [] : name))
  return [...new Set(names)].sort().map(name => {
    const sensitive = isSecretSetting(name, table) && given.has(name)
    const value = sensitive ? null : (given.get(name)?.withPlaceholders ?? config.text(name))
    return { name, value, source: config.origin(name) ?? 'default', sensitive }
  })
}

function linesOf(rows: readonly SettingRow[]): string[] {
  const texts = rows.map(({ name, value, sensitive }) => `${name}=${sensitive ? '[hidden]' : (value ?? '')}`)
  const width = Math.min(60, Math.max(...texts.map(({ length }) => length)))
  return rows.map(({ source }, index) => `${texts[index]!.padEnd(width)}  # ${source}`)
}
