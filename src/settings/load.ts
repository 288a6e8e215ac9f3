/**
 * Loads the settings with which a broker starts. They come from several sources, and later sources take
 * precedence: the defaults, development mode, files, the environment, command-line options, and the program
 * that embeds the broker.
 *
 * The text and the source of each setting are kept. If there are several problems, one error reports all of
 * them, each with the setting, its value, its source and the allowed values. This file reads no files or
 * environment variables itself, but gets their contents from the caller.
 */

import { didYouMean } from '../base/did-you-mean.ts'
import { validateLocalPath } from '../base/local-path.ts'
import type { SecretSources } from '../base/secret-sources.ts'
import { findUnit, toPlainNumber, UnitError } from '../protocol/setting-units.ts'
import { LONG_MAX } from '../storage/log/log-settings.ts'
import {
  type EffectiveName,
  type SettingsTable,
  type SettingsTableEntry,
  type SettingValueOf,
  settingsTable,
} from './broker-settings.ts'
import { clusterWarnings, originNoteOf } from './cluster-warnings.ts'
import { isOfProviders, placeholderKeysIn, resolvePlaceholders } from './config-providers.ts'
import {
  containerSettings,
  type EnvironmentSetting,
  environmentSettings,
  isComposeVariable,
  variableOf,
} from './environment.ts'
import { findMeantSetting, namesFor } from './listener-settings.ts'
import {
  controllerNamesOf,
  findController,
  hostsIn,
  isLoopback,
  type ListenerConfig,
  parseListeners,
  unservedEndpoints,
} from './listeners.ts'
import { loginProblems, loginWarnings } from './login-settings.ts'
import { PropertiesError, parseProperties } from './properties-file.ts'
import {
  areAllLocal,
  listedPortOf,
  parseQuorumServers,
  peerAddressOf,
  type QuorumConfig,
  type QuorumServer,
  registeredAddress,
  requireSecretForLogin,
} from './quorum.ts'
import { certificateProblems } from './security/certificate-sources.ts'
import { linkProblems } from './security/link-protection.ts'
import { validateBrokerRestriction } from './security/unenforced-settings.ts'
import { unusedSecurityWarnings, validateS3Key } from './security/unused-settings.ts'
import { userListProblems } from './security/user-list.ts'
import { switchedAddresses } from './service-switches.ts'
import { type ParsedSetting, type Setting, SettingError, type WrittenSetting } from './setting.ts'
import { findContextTypos, findTypos, findVariableTypos } from './setting-typos.ts'
import type { StartupSettings } from './startup-settings.ts'
import { objectStoreProblems, objectStoreWarnings } from './tiering/object-store-checks.ts'
import { withObjectStoreSynonyms } from './tiering/object-store-synonyms.ts'
import { validateTierDefaults } from './tiering/topic-rules.ts'

export interface ConfigFile {
  path: string
  text: string
}

export interface ConfigSources {
  /** The names of the settings to read. All others keep their defaults. */
  only?: readonly string[]
  /** The settings that exist. The default has none of a service. */
  table?: SettingsTable
  /** The files in the format of `server.properties`. Later ones take precedence. */
  files?: readonly ConfigFile[]
  env?: NodeJS.ProcessEnv
  flags?: readonly SettingFlag[]
  /** The settings from a program that embeds the broker. */
  overrides?: Readonly<Record<string, string | number | boolean>>
  /** What the placeholders of `config.providers` can read. By default, that is nothing. */
  secrets?: SecretSources | undefined
}

/** A setting from the command line. */
export interface SettingFlag {
  name: string
  text: string
  /** The option that was used, such as `--port`. */
  flag: string
  /** Whether another program has given it, and no user has asked for this value. */
  isDefault?: boolean
  /** Whether the text is one item of a list, even if it has commas. */
  isOneItem?: boolean
}

/** A setting that was checked. It can come from any source. */
export interface GivenSetting extends WrittenSetting {
  /** The value in Kafka's spelling. */
  text: string
  value: unknown
}

/** A message that the broker logs when it starts. */
export interface StartupNotice {
  level: 'info' | 'warn'
  text: string
}

/** Reports that the settings cannot be used. The message has one line for each problem. */
export class ConfigError extends Error {
  override name = 'ConfigError'
  readonly problems: readonly string[]
  constructor(problems: readonly string[]) {
    super(problems.join('\n'))
    this.problems = problems
  }
}

const NO_SECRETS: SecretSources = { env: {}, readText: noFile, realPath: noFile }

function noFile(): never {
  throw Object.assign(new Error('there are no files'), { code: 'ENOENT' })
}

const DEVELOPMENT = 'development mode'
const SYNCS = 'log.flush.interval.messages'
/** The defaults that development mode changes. */
const devSettings: readonly WrittenSetting[] = [
  { name: SYNCS, raw: LONG_MAX, origin: DEVELOPMENT },
  { name: 'group.initial.rebalance.delay.ms', raw: '0', origin: DEVELOPMENT },
  { name: 'group.consumer.heartbeat.interval.ms', raw: '100', origin: DEVELOPMENT },
  { name: 'group.share.heartbeat.interval.ms', raw: '100', origin: DEVELOPMENT },
  { name: 'group.streams.heartbeat.interval.ms', raw: '100', origin: DEVELOPMENT },
  { name: 'group.streams.initial.rebalance.delay.ms', raw: '5', origin: DEVELOPMENT },
]

/**
 * Returns whether a cluster whose nodes all run on one machine may skip its syncs. Only `loggerhead start
 * --nodes` and `createCluster` know that and ask, so no setting can make any other cluster skip them.
 */
export function skipsSyncsLocally(config: Config): boolean {
  const syncsAreWanted = config.isGiven(SYNCS) && config.value(SYNCS) !== Infinity
  return config.value('loggerhead.dev') && !syncsAreWanted
}

/** Reads and checks the settings of all sources. Throws a `ConfigError` that contains all problems. */
export function loadConfig(sources: ConfigSources = {}): Config {
  const { table = settingsTable, env = {} } = sources
  const problems: string[] = []
  const given = new Map<string, GivenSetting>()
  const all: readonly WrittenSetting[] = withObjectStoreSynonyms(rawSettings(sources, problems), problems)
  for (const { isOneItem, isDefault = false, problem, ...written } of all) {
    const { name, raw, origin, withPlaceholders } = written
    if (sources.only?.includes(name) === false) continue
    const entry = findMeantSetting(name, table)
    const unparsed = { text: raw, value: isOneItem ? [raw] : raw }
    // An unknown setting has no effect, and a plugin may have its own kind of placeholders.
    const parsed = entry ? (problem ?? (isOneItem ? unparsed : parseWithUnit(entry, written))) : unparsed
    const shown = isSecretSetting(name, table) ? '[hidden]' : (withPlaceholders ?? raw)
    if (typeof parsed !== 'string') given.set(name, { ...written, isDefault, ...parsed })
    else problems.push(`${name}=${shown} (${origin}): ${parsed}`)
  }
  // A command that only looks for the folder of a broker opens no port, so a typo must not stop it.
  if (!sources.only) problems.push(...findTypos(all, table), ...findVariableTypos(env, table))
  if (problems.length > 0) throw new ConfigError(problems)
  const config = new Config(given, table)
  const typos = findContextTypos(config, env)
  if (typos.length > 0) throw new ConfigError(typos)
  return config.quorum ? new Config(withClusterDefaults(given, config.quorum), table) : config
}

/** Adds the defaults that are different in a cluster. */
function withClusterDefaults(
  given: Map<string, GivenSetting>,
  { servers }: QuorumConfig,
): Map<string, GivenSetting> {
  const names = ['offsets.topic.replication.factor', 'transaction.state.log.replication.factor']
  if (given.get(SYNCS)?.origin === DEVELOPMENT) given.delete(SYNCS) // the brokers of a cluster always sync
  const value = Math.min(3, servers.length)
  const text = String(value)
  const origin = `default of a cluster with ${servers.length} nodes`
  for (const name of servers.length > 1 ? names : [])
    if (!given.has(name)) given.set(name, { name, raw: text, text, value, origin })
  return given
}

/** The settings with which a broker starts. */
export class Config implements StartupSettings {
  /**
   * All settings with a value from any source, including unknown settings and those that development mode
   * sets.
   */
  readonly given: ReadonlyMap<string, GivenSetting>
  readonly table: SettingsTable
  readonly listeners: readonly ListenerConfig[]
  /** The nodes of the cluster. Null if this node runs alone. */
  readonly quorum: QuorumConfig | null
  readonly logDirs: readonly string[]
  readonly nodeId: number
  /** Messages that the broker logs once when it starts. */
  readonly notices: readonly StartupNotice[]

  /** Throws `ConfigError` if settings contradict each other. */
  constructor(given: ReadonlyMap<string, GivenSetting>, table: SettingsTable) {
    this.given = given
    this.table = table
    this.nodeId =
      this.isGiven('broker.id') && !this.isGiven('node.id') ? this.value('broker.id') : this.value('node.id')
    this.logDirs = this.value('log.dirs') ?? this.value('log.dir')
    const problems = contradictions(this)
    const { listeners, quorum, notices } = this.#listen(problems)
    problems.push(
      ...loginProblems(listeners, this),
      ...unenforcedProblems(this),
      ...objectStoreProblems(this),
      ...validateS3Key(this.given),
      ...userListProblems(this.given.get('loggerhead.users')),
    )
    this.listeners = listeners
    this.quorum = quorum
    const lacks = certificateProblems(this)
    // A setting that is missing is often there, but misspelled.
    const unknown = lacks.length > 0 ? ignoredNotices(this).filter(({ text }) => /^unknown/.test(text)) : []
    problems.push(...linkProblems(this), ...lacks, ...unknown.map(({ text }) => text))
    if (problems.length > 0) throw new ConfigError(problems)
    const warnings = [
      ...loginWarnings(listeners, this),
      ...unusedSecurityWarnings(this),
      ...clusterWarnings(this),
      ...objectStoreWarnings(this),
    ]
    this.notices = [
      ...ignoredNotices(this),
      ...warnings.map(text => ({ level: 'warn', text }) as const),
      ...notices,
    ]
  }

  get isInCluster(): boolean {
    return this.quorum !== null
  }

  value<N extends EffectiveName>(name: N): SettingValueOf<N> {
    return this.anyValue(name) as SettingValueOf<N>
  }

  /** Returns the value of any setting in the table, also of one that the broker does not know. */
  anyValue(name: string): unknown {
    const given = this.given.get(name)
    return given ? given.value : defaultValue(this.table.get(name)!.setting)
  }

  /**
   * Returns the value for one listener: that of `listener.name.NAME.SETTING`, or else that of the setting
   * itself. With a SASL mechanism, `listener.name.NAME.MECHANISM.SETTING` takes precedence.
   */
  valueFor<N extends EffectiveName>(listener: string, name: N, mechanism?: string): SettingValueOf<N> {
    const given = namesFor(listener, name, mechanism).find(one => this.given.has(one))
    return given === undefined ? this.value(name) : (this.given.get(given)!.value as SettingValueOf<N>)
  }

  /** Returns whether a listener has its own value of a setting. */
  hasOwn(listener: string, name: EffectiveName): boolean {
    return this.given.has(namesFor(listener, name)[0]!)
  }

  text(name: string): string | null {
    return this.given.get(name)?.text ?? this.table.get(name)?.setting.default ?? null
  }

  isGiven(name: string): boolean {
    return this.given.has(name)
  }

  /** Returns whether the user has chosen the value. Without a default port, a broker can also run. */
  isChosen(name: string): boolean {
    return this.given.get(name)?.isDefault === false
  }

  /** Returns the source of a setting's value, or undefined if the value is the default. */
  origin(name: string): string | undefined {
    return this.given.get(name)?.origin
  }

  #listen(problems: string[]): Pick<Config, 'listeners' | 'quorum' | 'notices'> {
    try {
      const hasId = this.isGiven('node.id') || this.isGiven('broker.id')
      const secret = this.value('loggerhead.cluster.secret') || null
      const roles = this.value('process.roles')
      const own = {
        listeners: this.value('listeners'),
        advertised: this.value('advertised.listeners'),
        protocolMap: this.value('listener.security.protocol.map'),
      }
      const nodes = {
        voters: this.value('controller.quorum.voters'),
        bootstrapServers: this.value('controller.quorum.bootstrap.servers'),
        nodeId: hasId ? this.nodeId : null,
        ownHosts: [
          ...hostsIn('listeners', own.listeners),
          ...hostsIn('advertised.listeners', own.advertised),
        ],
      }
      const names = this.value('controller.listener.names') ?? []
      const isKraft =
        this.isGiven('process.roles') ||
        names.length + nodes.voters.length + nodes.bootstrapServers.length > 0
      const controllerNames = controllerNamesOf({
        ...own,
        controllerNames: names,
        listedPort: listedPortOf(nodes),
        kraftRoles: isKraft ? roles : undefined,
        namesZooKeeper: Boolean(this.text('zookeeper.connect')?.trim()),
      })
      const named = { ...own, controllerNames, interBrokerName: this.value('inter.broker.listener.name') }
      const cluster = parseQuorumServers({
        ...nodes,
        roles,
        controller: findController(named),
        hasSecret: secret !== null,
      })
      const { listeners, controller, notices } = parseListeners({
        ...named,
        advertisedHost: this.#advertisedHost(cluster?.servers ?? []),
        needsCertificate: name => this.valueFor(name, 'ssl.client.auth') === 'required',
        encryptsLinks: name => {
          const source = this.valueFor(name, 'loggerhead.certificates.source')
          return source === 'cluster' || (source === 'acme' && secret !== null)
        },
        isBroker: roles.includes('broker'),
        cluster: cluster ?? null,
      })
      const forBrokers =
        listeners.find(({ name }) => name === named.interBrokerName?.toUpperCase()) ?? listeners[0]
      const quorum = controller && {
        ...cluster!,
        address: peerAddressOf(controller, cluster!, this.nodeId, forBrokers?.advertised?.host),
        listener: controller,
        secret,
      }
      if (quorum) requireSecretForLogin(quorum)
      // Only a start can report a missing address clearly, so it is looked up here already.
      if (quorum) for (const one of listeners) registeredAddress(one, quorum, this.nodeId, one.port)
      const texts = notices.map(text => ({ level: 'info', text }) as const)
      return { listeners, quorum, notices: [...texts, ...this.#unreachable(listeners)] }
    } catch (error) {
      if (!(error instanceof SettingError)) throw error
      problems.push(`${error.setting}${originNoteOf(this, error.setting)} ${error.message}`)
      return { listeners: [], quorum: null, notices: [] }
    }
  }

  /**
   * Returns the host that listeners advertise if no other setting contains one. In a cluster, `localhost` is
   * ignored if the nodes are on different hosts: the container image sets it on each of them, and clients
   * would find only one of the nodes there.
   */
  #advertisedHost(servers: readonly QuorumServer[]): string | null {
    const host = this.value('loggerhead.advertised.host') || null
    const isRemote = servers.length > 0 && !areAllLocal({ servers })
    return isRemote && host !== null && isLoopback(host) ? null : host
  }

  /**
   * Returns a warning for each advertised port on which the broker does not listen. In a container such ports
   * are normal, because they can be published under other numbers, but they never reach its loopback.
   */
  #unreachable(listeners: readonly ListenerConfig[]): StartupNotice[] {
    if (this.value('loggerhead.container')) {
      if (
        listeners.length === 0 ||
        !this.isGiven('listeners') ||
        !listeners.every(({ host }) => isLoopback(host))
      )
        return []
      const text =
        `listeners${originNoteOf(this, 'listeners')} contains only loopback addresses, which published ` +
        'ports and other containers cannot reach: omit the host from the listener that they should use, ' +
        'as in NAME://:PORT'
      return [{ level: 'warn', text }]
    }
    const setting = `advertised.listeners${originNoteOf(this, 'advertised.listeners')}`
    return unservedEndpoints(listeners).map(({ advertised, listener }) => ({
      level: 'warn',
      text:
        `${setting} sends clients to ${advertised}, where the broker does not listen: set ` +
        `listeners=${listener}, unless that port is forwarded`,
    }))
  }
}

/** Returns the settings of all sources. If a name occurs more than once, the last entry takes precedence. */
export function rawSettings(sources: ConfigSources, problems: string[] = []): WrittenSetting[] {
  const { files = [], env = {}, flags = [], overrides = {}, table = settingsTable } = sources
  const byFile = files.map(file => fileSettings(file, problems))
  const ofProgram = [
    ...flags.map(({ text, flag, ...rest }) => ({ ...rest, raw: text, origin: flag })),
    ...Object.entries(overrides).map(([name, value]) => ({
      name,
      raw: String(value),
      origin: 'createBroker',
    })),
  ]
  const withEnvironment = (settings: readonly EnvironmentSetting[]) => [
    ...byFile.flat(),
    ...settings.map(({ name, text, variable }) => ({ name, raw: text, origin: variable })),
    ...ofProgram,
  ]
  const plain = withEnvironment(environmentSettings(env))
  const isContainer = isOn('loggerhead.container', plain)
  // The file that turns this mode on has the image's defaults.
  const mounted = byFile.filter(settings => !isOn('loggerhead.container', settings)).flat()
  const ofContainer = () => containerSettings(env, new Set(mounted.map(({ name }) => name)))
  const written = isContainer ? [...imageSettings(table), ...withEnvironment(ofContainer())] : plain
  // A variable with our prefix may hold a password only for a placeholder, and is no typo then.
  const keys = new Set(written.flatMap(({ raw }) => placeholderKeysIn(raw)))
  const meant = written.filter(({ name, origin }) => !keys.has(origin) || findMeantSetting(name, table))
  const all = resolvePlaceholders(meant, sources.secrets ?? NO_SECRETS)
  const withMode = isOn('loggerhead.dev', all) ? [...devSettingsOf(table, isContainer), ...all] : all
  return [...withMode, ...switchedAddresses(withMode, table, isContainer)]
}

function devSettingsOf(table: SettingsTable, isContainer: boolean): WrittenSetting[] {
  const ofTable = [...table.values()].flatMap(({ name, setting: { devDefault } }) => {
    const raw = isContainer ? devDefault?.inContainer : devDefault?.plain
    return raw === undefined ? [] : { name, raw, origin: DEVELOPMENT, isDefault: true }
  })
  return [...devSettings, ...ofTable]
}

function imageSettings(table: SettingsTable): WrittenSetting[] {
  return [...table.values()].flatMap(({ name, setting: { containerDefault: raw } }) =>
    raw === undefined ? [] : { name, raw, origin: 'default of the image', isDefault: true },
  )
}

function isOn(name: string, settings: readonly WrittenSetting[]): boolean {
  const last = settings.findLast(setting => setting.name === name)
  return last?.raw.trim().toLowerCase() === 'true'
}

function fileSettings({ path, text }: ConfigFile, problems: string[]): WrittenSetting[] {
  try {
    return parseProperties(text.replace(/^\uFEFF/, '')).map(({ name, text: raw, line }) => ({
      name,
      raw,
      origin: `${path}:${line}`,
    }))
  } catch (error) {
    if (!(error instanceof PropertiesError)) throw error
    problems.push(`${path}, ${error.message}`)
    return []
  }
}

/** Parses a value that may have a unit. If the value is not allowed, returns the reason. */
function parseWithUnit(
  { name, setting }: SettingsTableEntry,
  { raw, withPlaceholders }: WrittenSetting,
): ParsedSetting<unknown> | string {
  const isShown = withPlaceholders === undefined
  try {
    const plain = toPlainNumber(name, raw)
    const converted = plain === raw || !isShown ? '' : `is ${plain} ${findUnit(name)}, but `
    return setting.parse(plain) ?? `${converted}must be ${setting.allowed}`
  } catch (error) {
    if (!(error instanceof UnitError)) throw error
    return isShown ? error.problem : `must be ${setting.allowed}`
  }
}

/**
 * Returns whether the value of a setting must never be shown. This is the case for passwords, and for unknown
 * settings, because they might be passwords.
 */
export function isSecretSetting(name: string, table = settingsTable): boolean {
  const entry = findMeantSetting(name, table)
  return entry === undefined || entry.setting.type === 'PASSWORD'
}

const defaultValues = new Map<Setting, unknown>()

function defaultValue(setting: Setting): unknown {
  if (!defaultValues.has(setting))
    defaultValues.set(setting, setting.default === null ? null : setting.parse(setting.default)!.value)
  return defaultValues.get(setting)
}

function unenforcedProblems(config: Config): string[] {
  return [...config.given.values()].flatMap(({ name, text, origin }) => {
    const problem = validateBrokerRestriction(name, text, other => config.text(other))
    return problem ? `${name} (${origin}) ${problem}` : []
  })
}

/** Returns the problems with settings that are allowed individually, but not together. */
function contradictions(config: Config): string[] {
  const problems: string[] = []
  const shown = (name: EffectiveName) => `${name}=${config.text(name)}${originNoteOf(config, name)}`
  const refuse = (name: EffectiveName, why: string) => problems.push(`${shown(name)}: ${why}`)
  if (
    config.isGiven('node.id') &&
    config.isGiven('broker.id') &&
    config.text('node.id') !== config.text('broker.id')
  ) {
    refuse('broker.id', `must match node.id=${config.text('node.id')}; you only need to set one of them`)
  }
  if (config.nodeId < 0) refuse('broker.id', 'must be 0 or more')
  if (config.value('group.min.session.timeout.ms') > config.value('group.max.session.timeout.ms')) {
    refuse('group.min.session.timeout.ms', `must not exceed ${shown('group.max.session.timeout.ms')}`)
  }
  if (config.value('log.cleaner.min.compaction.lag.ms') > config.value('log.cleaner.max.compaction.lag.ms')) {
    refuse(
      'log.cleaner.min.compaction.lag.ms',
      `must not exceed ${shown('log.cleaner.max.compaction.lag.ms')}`,
    )
  }
  problems.push(...validateTierDefaults(config))
  const retention = 'loggerhead.kv.compaction.retention'
  if (config.value('loggerhead.kv.compaction.mode') === 'revision' && !/^\d+$/.test(config.value(retention)))
    refuse(retention, `must be a whole number, because of ${shown('loggerhead.kv.compaction.mode')}`)
  const dirs = config.isGiven('log.dirs') ? 'log.dirs' : 'log.dir'
  if (config.logDirs.length === 0) refuse(dirs, 'must list at least one directory')
  const asUrl = config.logDirs.map(validateLocalPath).find(problem => problem !== undefined)
  if (asUrl) refuse(dirs, asUrl)
  if (new Set(config.logDirs).size < config.logDirs.length) refuse(dirs, 'must not list a directory twice')
  const unknown = findUnknownLogDirs(config, config.value('cordoned.log.dirs'))
  if (unknown.length > 0) refuse('cordoned.log.dirs', `not in ${dirs}: ${unknown.join(', ')}`)
  return problems
}

/**
 * Returns the entries of `cordoned.log.dirs` that are not in `log.dirs`. A star is always valid, because it
 * means all directories.
 */
export function findUnknownLogDirs({ logDirs }: Config, cordoned: readonly string[]): string[] {
  return cordoned.filter(name => name !== '*' && !logDirs.includes(name))
}

/**
 * Returns one message for each kind of setting without effect. Settings whose value is the default are not
 * mentioned.
 */
function ignoredNotices({ given, table }: Config): StartupNotice[] {
  const changed = [...given.values()].filter(
    ({ name, text }) => text !== table.get(name)?.setting.default && !isOfProviders(name),
  )
  const notice = (
    level: StartupNotice['level'],
    what: string,
    isMeant: (entry?: SettingsTableEntry) => boolean,
  ): StartupNotice[] => {
    const names = changed
      .filter(({ name }) => isMeant(findMeantSetting(name, table)))
      .map(
        one => `${one.name} (${one.origin}${findMeantSetting(one.name, table) ? '' : adviceOn(one, table)})`,
      )
    return names.length === 0 ? [] : [{ level, text: `${what}: ${names.join(', ')}` }]
  }
  return [
    ...notice('warn', 'unknown settings, kept but ignored', entry => !entry),
    ...notice('warn', 'settings that have no effect in this version', entry => entry?.ignored === 'planned'),
    ...notice('info', 'settings that do not apply to Loggerhead', entry => entry?.ignored === 'unneeded'),
  ]
}

/** Returns what an unknown name may be meant to be, as the end of a sentence. */
function adviceOn({ name, origin }: GivenSetting, table: SettingsTable): string {
  // Confluent's own settings often end like one of Kafka's.
  if (name.startsWith('confluent.')) return ''
  if (!isComposeVariable(origin)) return didYouMean(name, table.keys())
  const listeners = name.replace(/\.port$/, '.listeners')
  return `, which only compose files read${table.has(listeners) ? `; the broker reads ${variableOf(listeners)}` : ''}`
}
