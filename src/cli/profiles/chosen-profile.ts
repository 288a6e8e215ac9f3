/**
 * Decides whether a command uses a profile. The first of these levels that names a cluster decides:
 *
 * 1. options: `--profile`, or else `--brokers`, `--command-config` and `-X bootstrap.servers`
 * 2. variables: LOGGERHEAD_PROFILE, or else LOGGERHEAD_BROKERS and LOGGERHEAD_COMMAND_CONFIG
 * 3. `loggerhead profile use`
 *
 * A profile counts as a whole or not at all, so its password never goes to another address. If one level
 * names both a profile and another cluster, or a profile that does not exist, the command fails. It never
 * guesses.
 */
import { ClientSettings, type ConnectFlags, namesBrokers } from '../connect/client-settings.ts'
import { UsageError } from '../failure.ts'
import type { Terminal } from '../terminal.ts'
import { ProfileFolder } from './profile-folder.ts'

/** The setting of a profile that works only where the command line names it. */
export const PROTECTED = 'loggerhead.protected'

interface Choice {
  readonly name: string
  readonly origin: '--profile' | 'LOGGERHEAD_PROFILE' | 'loggerhead profile use'
}

/** Returns the profile that a command with these options uses, or undefined if it uses none. */
export async function chooseProfile(
  options: ConnectFlags,
  env: Terminal['env'],
): Promise<Choice | undefined> {
  const option = rivalOption(options)
  if (options.profile !== undefined) return unrivalled({ name: options.profile, origin: '--profile' }, option)
  if (option) return undefined
  const variable = rivalVariable(env)
  if (env.LOGGERHEAD_PROFILE)
    return unrivalled({ name: env.LOGGERHEAD_PROFILE, origin: 'LOGGERHEAD_PROFILE' }, variable)
  const name = variable ? undefined : await new ProfileFolder(env).current()
  return name === undefined ? undefined : { name, origin: 'loggerhead profile use' }
}

function rivalOption({ brokers, commandConfig, property = [] }: ConnectFlags): string | undefined {
  if (brokers !== undefined) return '--brokers'
  if (commandConfig !== undefined) return '--command-config'
  return property.some(namesBrokers) ? '-X bootstrap.servers' : undefined
}

function rivalVariable(env: Terminal['env']): string | undefined {
  return ['LOGGERHEAD_BROKERS', 'LOGGERHEAD_COMMAND_CONFIG'].find(name => env[name])
}

function unrivalled(choice: Choice, rival: string | undefined): Choice {
  if (rival) throw new UsageError(`${choice.origin} and ${rival} both specify a cluster: remove one of them`)
  return choice
}

/**
 * Returns the settings of a command. Says so if it uses a profile that its command line does not name, or
 * if a variable takes the place of the profile in use. `addressSetting` has the address of the command's
 * service, if that needs no brokers.
 */
export async function settingsFor(
  options: ConnectFlags,
  terminal: Pick<Terminal, 'env' | 'note'>,
  addressSetting = 'bootstrap.servers',
): Promise<ClientSettings> {
  const { env } = terminal
  const choice = await chooseProfile(options, env)
  if (!choice) {
    const option = rivalOption(options)
    const rival = option ?? rivalVariable(env)
    const settings = await ClientSettings.load(options, env)
    const hasAddress = settings.namesCluster || settings.get(addressSetting)
    if (!rival || (option && hasAddress)) return settings
    // The command does not need the profiles, so an unreadable folder must not stop it.
    const unused = env.LOGGERHEAD_PROFILE || (await new ProfileFolder(env).current().catch(() => undefined))
    if (unused && !hasAddress)
      throw new UsageError(
        `${rival} overrides the profile ${unused}, but does not specify a cluster: add --brokers`,
      )
    if (unused) noteOnce(terminal, `${rival} takes precedence over the profile ${unused}`)
    return settings
  }
  const { name, origin } = choice
  const file = await new ProfileFolder(env).require(name, origin)
  const settings = await ClientSettings.loadProfile(file, options, env)
  const brokers = settings.text('bootstrap.servers')
  if (!brokers)
    throw new UsageError(`the profile ${name} does not specify a cluster: set bootstrap.servers in ${file}`)
  if (origin === '--profile') return settings
  if (settings.text(PROTECTED) === 'true') throw protectedError(name)
  noteOnce(terminal, `profile ${name} (${brokers})`)
  return settings
}

const printedNotes = new WeakMap<Terminal['note'], Set<string>>()

/** Prints a note only once, because a command may connect to the brokers and to their services. */
export function noteOnce({ note }: Pick<Terminal, 'note'>, line: string): void {
  const printed = printedNotes.getOrInsertComputed(note, () => new Set())
  if (!printed.has(line)) note(line)
  printed.add(line)
}

export function protectedError(name: string): UsageError {
  return new UsageError(`the profile ${name} is protected: pass --profile ${name} to each command`)
}
