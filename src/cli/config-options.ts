/** The command-line options for a broker's settings, and the `Config` that results from them. */

import type { Command } from 'commander'
import { readWhole } from '../base/disk.ts'
import { unreadableText } from '../base/file-permission.ts'
import { formatAddress } from '../base/network.ts'
import { isDescriptorPath } from '../base/node/input-file.ts'
import { NodeDisk } from '../base/node/node-disk.ts'
import { processSecrets } from '../base/node/process-secrets.ts'
import { allSettings } from '../services/catalogue.ts'
import {
  type Config,
  type ConfigFile,
  type ConfigSources,
  loadConfig,
  type SettingFlag,
} from '../settings/load.ts'
import { loadConfigWithSecrets } from '../settings/secret-files.ts'
import { findSecuredListener } from '../settings/security/secured-listener.ts'
import { switchedServicesOf, switchOf } from '../settings/service-switches.ts'
import { splitCommaList } from '../settings/setting.ts'
import { UsageError } from './failure.ts'
import { collectRepeated } from './repeated.ts'

/** The values of the options for settings. `config` has the paths of settings files. */
export interface ConfigOptions {
  config: string[]
  set: SettingFlag[]
  host?: string
  port?: string
  data?: string
  httpPort?: string
  dev?: boolean
  logLevel?: string
  /** The names of the services to switch on, and to switch off. */
  enable?: string[]
  disable?: string[]
}

export function withConfigOptions(command: Command): Command {
  return withFolderOptions(command)
    .option('-p, --port <port>', 'listen on this port; 0 for any free port')
    .option(
      '--host <host>',
      'listen on this address; 0.0.0.0 or :: for all, localhost for both loopback addresses',
    )
    .option('--http-port <port>', 'serve health checks and metrics on this port; 0 for any free port')
    .option('--enable <services>', `enable services: ${serviceNames().join(', ')}`, collectServices)
    .option('--disable <services>', 'disable services, such as kv,schemas', collectServices)
    .option(
      '--dev',
      'development mode: skips fsync and the initial rebalance delay, and enables the event bus and ' +
        'fault injection in the console',
    )
    .option('--log-level <level>', 'trace, debug, info, warn, error or silent')
}

/** Explains an argument of a command that has none. `check` and `repair` take their folder in this way. */
export function withoutFolderArgument(command: Command): Command {
  return command.allowExcessArguments().hook('preAction', ({ args }) => {
    if (args.length > 0) throw new UsageError(`${args[0]}: specify the data directory with --data`)
  })
}

/** Adds the options that determine where a broker stores its data. */
export function withFolderOptions(command: Command): Command {
  return withSettingsOptions(command).option('-d, --data <dir>', 'the data directory')
}

export function withSettingsOptions(command: Command): Command {
  return command
    .option(
      '-c, --config <file>',
      'read settings from a file such as server.properties; may be repeated, the last file wins',
      collectRepeated,
      [],
    )
    .option('-s, --set <name=value>', 'override a setting; may be repeated', collectSetting, [])
}

/**
 * Loads the settings from files, environment variables and options. Environment variables take precedence
 * over files, and options take precedence over both.
 */
export async function configFrom(options: ConfigOptions): Promise<Config> {
  return configFromSources(await sourcesOf(options))
}

export function configFromSources(sources: ConfigSources): Promise<Config> {
  return loadConfigWithSecrets(sources, new NodeDisk())
}

/** Returns whether the settings have a secret for the cluster. The other settings need not be valid. */
export async function hasClusterSecret(options: ConfigOptions): Promise<boolean> {
  const name = 'loggerhead.cluster.secret'
  const config = await configFromSources({ ...(await sourcesOf(options)), only: [name] })
  return Boolean(config.value(name))
}

/** Loads only a broker's id and folders, and `others`. So a command needs neither secrets nor key files. */
export async function folderConfigFrom(
  options: ConfigOptions,
  others: readonly string[] = [],
): Promise<Config> {
  return loadConfig({
    ...(await sourcesOf(options)),
    only: ['node.id', 'broker.id', 'log.dirs', 'log.dir', ...others],
  })
}

export async function sourcesOf(options: ConfigOptions): Promise<ConfigSources> {
  const files = await Promise.all(options.config.map(readConfigFile))
  const sources = {
    files,
    env: process.env,
    flags: flagsOf(options),
    table: allSettings(),
    secrets: processSecrets,
  }
  const { flag } = sources.flags.findLast(({ name }) => name === 'listeners') ?? {}
  const secured =
    (flag === '--port' || flag === '--host') && findSecuredListener({ ...sources, flags: options.set })
  // The new listener has this name, and so keeps all that the settings say about it.
  if (secured && secured.name !== 'PLAINTEXT')
    throw new UsageError(
      `${secured.text}, but ${flag} would replace the listeners with an unsecured one: change the address ` +
        'in that setting instead',
    )
  return sources
}

async function readConfigFile(path: string): Promise<ConfigFile> {
  // The processes of --detach and --workers read the files again, and would find an empty one.
  if (await isDescriptorPath(path))
    throw new UsageError(`--config ${path} exists only for this process: save it as a file`)
  try {
    return { path, text: (await readWhole(new NodeDisk(), path)).toString('utf8') }
  } catch (error) {
    throw new UsageError(`--config ${path} ${unreadableText(error)}`)
  }
}

/** Returns the options with further settings, which take precedence. `flag` is what has chosen them. */
export function withSettings<Options extends ConfigOptions>(
  options: Options,
  settings: Readonly<Record<string, string | number>>,
  flag: string,
): Options {
  const added = Object.entries(settings).map(([name, value]) => ({ name, text: String(value), flag }))
  return { ...options, set: [...options.set, ...added] }
}

function flagsOf(options: ConfigOptions): SettingFlag[] {
  const { set, host, port, httpPort, data, dev, logLevel } = options
  const flags: SettingFlag[] = []
  if (host !== undefined || port !== undefined) {
    const text = `PLAINTEXT://${formatAddress({ host: host ?? 'localhost', port: port ?? 9092 })}`
    flags.push({ name: 'listeners', text, flag: host === undefined ? '--port' : '--host' })
  }
  if (httpPort !== undefined)
    flags.push({ name: 'loggerhead.http.port', text: httpPort, flag: '--http-port' })
  if (data !== undefined) flags.push({ name: 'log.dirs', text: data, flag: '--data' })
  if (dev) flags.push({ name: 'loggerhead.dev', text: 'true', flag: '--dev' })
  if (logLevel !== undefined)
    flags.push({ name: 'loggerhead.log.level', text: logLevel, flag: '--log-level' })
  return [...flags, ...switchesOf(options), ...set]
}

/** Returns the settings that `--enable` and `--disable` stand for. */
export function switchesOf({ enable = [], disable = [] }: ConfigOptions): SettingFlag[] {
  const both = enable.find(name => disable.includes(name))
  if (both) throw new UsageError(`${both} is in both --enable and --disable: choose one`)
  return [
    ...enable.map(name => ({ name: switchOf(name), text: 'true', flag: '--enable' })),
    ...disable.map(name => ({ name: switchOf(name), text: 'false', flag: '--disable' })),
  ]
}

function serviceNames(): string[] {
  return switchedServicesOf(allSettings())
}

function collectServices(text: string, earlier: string[] = []): string[] {
  const names = splitCommaList(text)
  const unknown = names.find(name => !serviceNames().includes(name))
  if (unknown) throw new UsageError(`${unknown} is not a service: choose from ${serviceNames().join(', ')}`)
  return [...earlier, ...names]
}

export function collectSetting(pair: string, earlier: SettingFlag[]): SettingFlag[] {
  const split = pair.indexOf('=')
  if (split < 1) throw new UsageError(`--set ${pair}: must be name=value, such as num.partitions=3`)
  return [...earlier, { name: pair.slice(0, split).trim(), text: pair.slice(split + 1), flag: '--set' }]
}
