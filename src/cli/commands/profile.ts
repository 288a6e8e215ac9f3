/** `loggerhead profile …`: saves the address and the login of a cluster under a name. */
import { resolve } from 'node:path'
import type { Command } from 'commander'
import { isDescriptorPath } from '../../base/node/input-file.ts'
import { formatProperty } from '../../settings/properties-file.ts'
import { ClientSettings, type ConnectFlags, FINGERPRINT, readFileOf } from '../connect/client-settings.ts'
import { fetchAuthorities } from '../connect/cluster-authorities.ts'
import { addressesIn, withSecurityOptions } from '../connect/cluster-flags.ts'
import { readNewPassword } from '../connect/passwords.ts'
import { CLI_SERVICES, urlsIn } from '../connect/services.ts'
import { UsageError } from '../failure.ts'
import { printList, printResult } from '../output/results.ts'
import { pairLines, tableLines } from '../output/table.ts'
import { withOwnCommand } from '../own-command.ts'
import { chooseProfile, PROTECTED, protectedError } from '../profiles/chosen-profile.ts'
import { ProfileFolder } from '../profiles/profile-folder.ts'
import type { Terminal } from '../terminal.ts'

interface CreateOptions extends ConnectFlags, OutputOptions {
  savePassword?: boolean
  protected?: boolean
  replace?: boolean
}

interface OutputOptions {
  json?: boolean
}

/** The settings whose values may be printed. An imported file can have secrets under any other name. */
const HARMLESS =
  /^(?:bootstrap\.servers|schema\.registry\.url|security\.protocol|sasl\.(?:mechanism|username|login\.module)|loggerhead\.(?:protected|kv\.endpoints|(?:events|http)\.url)|ssl\..*\.(?:location|type|algorithm|protocols))$/

const examples = `
Examples:
  loggerhead profile create staging -b kafka.staging.example:9092
  loggerhead profile create prod -b kafka.example:9093 --tls --user alice --protected
  loggerhead profile create lab -b lab.example:9092 --tls-fingerprint sha256:… --user alice
  loggerhead profile create cloud --command-config client.properties
  loggerhead topic list --profile prod
  loggerhead profile use staging            make it the default
  export LOGGERHEAD_PROFILE=staging         the same, but only in this shell`

export function register(program: Command, terminal: Terminal): void {
  const profile = program
    .command('profile')
    .description("save a cluster's address and credentials as a named profile")
    .addHelpText('after', examples)
  withSecurityOptions(
    profile
      .command('create')
      .description('save a profile, without making it the default')
      .argument('<name>', 'the profile name')
      .option('-b, --brokers <list>', 'host:port, separated by commas')
      .option('--schema-registry-url <url>', 'URL of an external schema registry')
      .option('--events-url <url>', 'URL of the event bus, if its port is remapped')
      .option('--http-url <url>', "URL of a broker's HTTP port, if it is remapped")
      .option('--endpoints <list>', 'endpoints of the key-value store, if its port is remapped')
      .option('--timeout <seconds>', 'with --tls-fingerprint: how long to wait for a broker (default: 10)')
      .option(
        '--save-password',
        "also save the user's password; prompts for it, or reads it from standard input",
      )
      .option('--protected', 'require an explicit --profile to use this profile; it cannot be the default')
      .option('--replace', 'replace the profile if it exists')
      .option('--json', 'print JSON'),
  ).action((name: string, options: CreateOptions) => createProfile(terminal, name, options))
  profile
    .command('list')
    .description('list the profiles, and mark the current one')
    .option('--json', 'print JSON')
    .action((options: OutputOptions) => listProfiles(terminal, options))
  profile
    .command('show')
    .description("show a profile's settings, without secrets")
    .argument('[profile]', 'the profile (default: the current one)')
    .option('--json', 'print JSON')
    .action((name: string | undefined, options: OutputOptions) => showProfile(terminal, name, options))
  profile
    .command('use')
    .description('set the default profile')
    .argument('[profile]', 'the profile')
    .option('--none', 'clear the default profile, and use localhost:9092')
    .option('--json', 'print JSON')
    .action(async (name: string | undefined, options: OutputOptions & { none?: boolean }) => {
      await useProfile(terminal, name, options.none ?? false)
      await printResult({ terminal, options }, { name: name ?? null }, () => [])
    })
  profile
    .command('delete')
    .description('delete a profile; does not affect its cluster')
    .argument('<profile>', 'the profile')
    .option('--json', 'print JSON')
    .action(async (name: string, options: OutputOptions) => {
      const folder = new ProfileFolder(terminal.env)
      await folder.delete(name)
      terminal.note(`deleted the profile ${name}`)
      const advice =
        'it was the default profile: choose another with loggerhead profile use, or pass --none to it to ' +
        'use localhost'
      if ((await folder.current()) === name) terminal.note(withOwnCommand(advice, terminal.command))
      await printResult({ terminal, options }, { name }, () => [])
    })
}

async function createProfile(terminal: Terminal, name: string, options: CreateOptions): Promise<void> {
  const folder = new ProfileFolder(terminal.env)
  const file = folder.fileOf(name)
  // Names that differ only in case are the same file on macOS and Windows.
  const taken = (await folder.names()).find(one => one.toLowerCase() === name.toLowerCase())
  if (taken !== undefined && !options.replace)
    throw new UsageError(`the profile ${taken} already exists: use --replace to overwrite it`)
  // The variables of this shell may belong to another cluster, so only the options count.
  const settings = await ClientSettings.load(options, {})
  if (settings.placeholderOrigin)
    throw new UsageError(
      `${settings.placeholderOrigin} has a placeholder, whose value the profile would store: to keep the ` +
        `placeholder, write the settings to ${file} yourself`,
    )
  const brokers = settings.get('bootstrap.servers')
  if (!brokers) throw new UsageError('a profile requires a cluster address: specify it with --brokers')
  addressesIn(brokers)
  for (const server of CLI_SERVICES) {
    const urls = settings.get(server.setting)
    if (urls) urlsIn(urls, server)
  }
  const saved = new Map([['bootstrap.servers', brokers.text]])
  for (const [setting, value] of settings.entries()) {
    const isFile = /^ssl\..*\.location$/.test(setting)
    if (isFile && (await isDescriptorPath(value.text)))
      throw new UsageError(`${value.origin}: ${value.text} exists only for this command: save it as a file`)
    if (isFile) await readFileOf(value)
    saved.set(setting, isFile ? resolve(value.text) : value.text)
  }
  saved.set('security.protocol', settings.protocol)
  if (options.savePassword) saved.set('sasl.password', await passwordToSave(terminal, settings))
  if (saved.delete(FINGERPRINT))
    saved.set(
      'ssl.truststore.certificates',
      await authoritiesToSave(terminal, options, saved.get('sasl.password')),
    )
  if (options.protected) saved.set(PROTECTED, 'true')
  await folder.save(name, [...saved].map(pair => `${formatProperty(...pair)}\n`).join(''))
  const next = options.protected ? '' : `, or make it the default with loggerhead profile use ${name}`
  terminal.note(`saved ${file}`)
  terminal.note(withOwnCommand(`add --profile ${name} to a command${next}`, terminal.command))
  await printResult({ terminal, options }, { name, file }, () => [])
}

/** A profile has the certificates and not their fingerprint, so that it can trust two during a rotation. */
async function authoritiesToSave(terminal: Terminal, options: CreateOptions, saved: string | undefined) {
  const given = await ClientSettings.load(options, {})
  const user = given.text('sasl.username')
  const password =
    saved ??
    terminal.env.LOGGERHEAD_PASSWORD ??
    (user && (await terminal.askSecret(`password for ${user}: `)))
  const settings = password ? await ClientSettings.load({ ...options, secret: { password } }, {}) : given
  return (
    await fetchAuthorities(settings, options, terminal, {
      logsIn: Boolean(password || given.get('sasl.token')),
    })
  )
    .map(({ chain }) => chain)
    .join('')
}

async function passwordToSave(terminal: Terminal, settings: ClientSettings): Promise<string> {
  const user = settings.text('sasl.username')
  if (user === undefined) throw new UsageError('--save-password requires --user')
  const password = await readNewPassword(terminal, user)
  if (password === '') throw new UsageError('the password must not be empty')
  return password
}

async function readProfile(folder: ProfileFolder, name: string): Promise<ClientSettings> {
  return ClientSettings.loadProfile(await folder.require(name), {}, {})
}

async function listProfiles(terminal: Terminal, options: OutputOptions): Promise<void> {
  const folder = new ProfileFolder(terminal.env)
  const chosen = await chooseProfile({}, terminal.env)
  const rows = await Promise.all(
    (await folder.names()).map(async name => {
      const settings = await readProfile(folder, name)
      return {
        name,
        current: name === chosen?.name,
        protected: settings.text(PROTECTED) === 'true',
        brokers: settings.text('bootstrap.servers') ?? null,
        protocol: settings.protocol,
        user: settings.text('sasl.username') ?? null,
      }
    }),
  )
  await printList({ terminal, options }, rows, 'there are no profiles', () =>
    tableLines(
      ['NAME', 'BROKERS', 'PROTOCOL', 'USER', 'STATE'],
      rows.map(row => {
        const state = row.protected ? 'protected' : row.current ? 'in use' : null
        return [row.name, row.brokers, row.protocol, row.user, state]
      }),
    ),
  )
}

async function showProfile(terminal: Terminal, given: string | undefined, options: OutputOptions) {
  const folder = new ProfileFolder(terminal.env)
  const name = given ?? (await chooseProfile({}, terminal.env))?.name
  if (name === undefined)
    throw new UsageError('no profile is in use: specify one of those shown by loggerhead profile list')
  const settings = [...(await readProfile(folder, name)).entries()].map(
    ([setting, { text }]) => [setting, HARMLESS.test(setting) ? text : '[hidden]'] as const,
  )
  const file = folder.fileOf(name)
  await printResult({ terminal, options }, { name, file, settings: Object.fromEntries(settings) }, () =>
    pairLines([['PROFILE', name], ['FILE', file], ...settings]),
  )
}

async function useProfile(terminal: Terminal, name: string | undefined, none: boolean): Promise<void> {
  if ((name === undefined) !== none) throw new UsageError('specify a profile, or --none to use no profile')
  const folder = new ProfileFolder(terminal.env)
  let cluster = 'localhost:9092'
  if (name !== undefined) {
    const settings = await readProfile(folder, name)
    if (settings.text(PROTECTED) === 'true') throw protectedError(name)
    cluster = `the profile ${name} (${settings.text('bootstrap.servers')})`
  }
  await folder.use(name)
  terminal.note(`commands now use ${cluster} by default, in all your shells`)
  for (const variable of ['LOGGERHEAD_PROFILE', 'LOGGERHEAD_BROKERS', 'LOGGERHEAD_COMMAND_CONFIG'])
    if (terminal.env[variable]) terminal.note(`in this shell, ${variable} is set, and takes precedence`)
}
