/** The options of `createBroker`, and the settings of the broker that result from them. */
import { isObject, rejectArgument } from '../base/arguments.ts'
import type { IssuedCertificate } from '../base/certificates/certificate.ts'
import { didYouMean } from '../base/did-you-mean.ts'
import type { LogLevel } from '../base/logger.ts'
import { formatAddress } from '../base/network.ts'
import { allPorts, allSettings, closedPorts, type Services } from '../services/catalogue.ts'
import type { SecurityProtocol } from '../settings/listeners.ts'
import { type Config, loadConfig } from '../settings/load.ts'
import { loggerheadSettings } from '../settings/loggerhead-settings.ts'
import { parseUsers } from '../settings/security/user-list.ts'
import { fixedKeyOf } from './buckets.ts'
import type { ClusterDeclaration } from './cluster-declaration.ts'
import { type BrokerSettings, settingTextsOf } from './settings.ts'
import { type NewTopic, newTopicOf } from './topics.ts'

/** The options of `createBroker`. */
export interface BrokerOptions {
  /** The data folder. Without a data folder, the data is in memory, and is lost when the broker closes. */
  dataDir?: string
  /** The port for clients. The default, 0, chooses any free port. */
  port?: number
  /** The host to listen on. The default, `localhost`, means both loopback addresses. */
  host?: string
  /** Whether clients connect with TLS. They must then trust the certificate in `authority`. */
  tls?: boolean
  /**
   * The password of each user, such as `{ app: 'secret' }`. Clients must then log in, with PLAIN,
   * SCRAM-SHA-256 or SCRAM-SHA-512. Clients of etcd, the schema registry and the event bus must log in, too.
   * For S3, the name and the password of the first user are the key in `broker.s3`.
   */
  users?: Readonly<Record<string, string>>
  /**
   * Development mode: writes are not synced to disk, and groups start without delay. By default, development
   * mode is on if the data is in memory, and off if it is on disk.
   */
  dev?: boolean
  /**
   * The port for health and metrics, at the URL in `broker.httpUrl`, or 0 for any free port. By default, they
   * are not served.
   */
  httpPort?: number
  /**
   * Whether the key-value store listens for clients of etcd, at the URL in `broker.kvUrl`. `true` means any
   * free port, and a number means that port. The default is false, and `broker.kv` works even so.
   */
  kv?: boolean | number
  /**
   * Whether the schema registry listens, at the URL in `broker.schemaRegistryUrl`. `true` means any free
   * port, and a number means that port. The default is false.
   */
  schemaRegistry?: boolean | number
  /**
   * Whether the event bus listens, at the URL in `broker.eventsUrl`. `true` means any free port, and a number
   * means that port. The default is false.
   */
  events?: boolean | number
  /**
   * Whether S3's API is served, with the options for a client in `broker.s3`. `true` means any free port, and
   * a number means that port. The default is true with `buckets`, and otherwise false.
   */
  s3?: boolean | number
  /** Buckets to create before `createBroker` resolves, such as `['uploads']`. */
  buckets?: readonly string[]
  /**
   * Whether volumes are served over NBD, at the URL in `broker.volumesUrl`. `true` means any free port, and a
   * number means that port. `loggerhead volume create` also needs `console`. The default is false.
   */
  volumes?: boolean | number
  /**
   * Whether file systems are served over NFS, at the URL in `broker.filesUrl`. `true` means any free port,
   * and a number means that port. `loggerhead files create` also needs `console`. The default is false.
   */
  files?: boolean | number
  /**
   * Whether the console is served, at the URL in `broker.consoleUrl`. `true` means any free port, and a
   * number means that port. Health and metrics share it. The default is false.
   */
  console?: boolean | number
  /**
   * Topics to create before `createBroker` resolves. If only a name is given, the topic has the broker's
   * default settings.
   */
  topics?: readonly (string | NewTopic)[]
  /**
   * The path of a YAML file for `loggerhead apply`, or its contents as an object. Its topics, schemas, group
   * settings, users, ACLs and quotas exist when `createBroker` resolves, and again after each `reset`. An
   * invalid declaration rejects with its line. The option turns on neither logins nor the authorizer.
   */
  apply?: string | ClusterDeclaration
  /**
   * The release of Apache Kafka that you run in production, from `'2.8'` on, such as `'3.6'` or `'3.6.1'`.
   * Clients then get only its APIs and their versions, so a test fails if it needs a later feature. The
   * helpers and the services still have everything. Settings and their defaults stay those of Loggerhead.
   */
  kafkaVersion?: string | undefined
  /** Settings with Kafka's names, such as `{ 'num.partitions': 3 }`. */
  config?: BrokerSettings
  /** Settings that Loggerhead does not know. They are reported to clients but have no effect. */
  extraConfig?: Readonly<Record<string, string | number | boolean>>
  /** The lowest level of messages that are logged. The default is `silent`. */
  logLevel?: LogLevel
  /**
   * Whether the broker runs in a thread of its own. It then answers while the program blocks, as in
   * `spawnSync`. The helpers are the same.
   */
  thread?: boolean
  /**
   * Whether other processes of this machine can use the helpers, with `connectBroker` and the variables in
   * `broker.env`. The broker then runs in a thread of its own, and opens a port with a random token.
   */
  control?: boolean
}

/** The options that `createCluster` has too. */
export const COMMON_OPTIONS: Record<Exclude<keyof BrokerOptions, 'host' | 'httpPort'>, true> = {
  dataDir: true,
  port: true,
  tls: true,
  users: true,
  dev: true,
  kv: true,
  schemaRegistry: true,
  events: true,
  s3: true,
  buckets: true,
  volumes: true,
  files: true,
  console: true,
  topics: true,
  apply: true,
  kafkaVersion: true,
  config: true,
  extraConfig: true,
  logLevel: true,
  thread: true,
  control: true,
}

/**
 * Throws if a program that is not checked by TypeScript has misspelled an option of `caller`, or a setting.
 */
export function requireKnownOptions(
  options: Pick<BrokerOptions, 'config'>,
  known: Readonly<Record<string, true>>,
  caller: string,
  services?: Services,
): void {
  requireKnown(Object.keys(options), Object.keys(known), `option of ${caller}`)
  requireKnown(Object.keys(options.config ?? {}), [...allSettings(services).keys()], 'setting')
}

function requireKnown(names: Iterable<string>, known: readonly string[], what: string): void {
  for (const name of names) {
    if (!known.includes(name)) throw new TypeError(`${name} is no ${what}${didYouMean(name, known)}`)
  }
}

/** Returns the protocol of the listener for clients, and the settings for its certificate and its users. */
export function securityOf(
  { users }: Pick<BrokerOptions, 'users'>,
  issued: IssuedCertificate | undefined,
): { protocol: SecurityProtocol; settings: Record<string, string> } {
  const transport = issued ? 'SSL' : 'PLAINTEXT'
  const certificate = issued && {
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.key': issued.key,
    'ssl.keystore.certificate.chain': issued.certificate,
  }
  if (users === undefined) return { protocol: transport, settings: { ...certificate } }
  // The message does not show the value, because it has passwords.
  if (!isObject(users) || !parseUsers(JSON.stringify(users)))
    throw new TypeError(
      "users must have a password for each name, as in { app: 'secret' }, and none may be empty",
    )
  const logins = {
    'loggerhead.users': JSON.stringify(users),
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
  }
  return { protocol: `SASL_${transport}`, settings: { ...certificate, ...logins } }
}

/** Returns the setting that the option `kafkaVersion` stands for. Throws if there is no such release. */
export function releaseSettingsOf({ kafkaVersion }: BrokerOptions): Record<string, string> {
  if (kafkaVersion === undefined) return {}
  // As numbers, 4.0 would be 4, and 3.10 would be 3.1.
  if (typeof kafkaVersion !== 'string') rejectArgument('kafkaVersion', kafkaVersion, "a string such as '3.6'")
  const name = 'loggerhead.kafka.version'
  const { parse, allowed } = loggerheadSettings[name]
  if (!parse(kafkaVersion)) rejectArgument('kafkaVersion', kafkaVersion, allowed)
  return { [name]: kafkaVersion }
}

/** The options that are `true`, `false` or a port. */
export const PORT_OPTIONS = ['kv', 'schemaRegistry', 'events', 's3', 'volumes', 'files', 'console'] as const

/** Returns the port that an option asks for, which is 0 for any free one. Undefined if it stays closed. */
export function optionalPortOf(
  options: BrokerOptions,
  name: (typeof PORT_OPTIONS)[number],
): number | undefined {
  const { [name]: value = name === 's3' && options.buckets !== undefined } = options
  if (typeof value === 'boolean') return value ? 0 : undefined
  if (!Number.isInteger(value)) rejectArgument(name, value, 'true, false or a port')
  return value
}

/** The ports of the services, by name. 0 means any free port, and undefined that the port stays closed. */
export type ServicePorts = Readonly<Record<string, number | undefined>>

export function servicePortsOf(options: BrokerOptions): ServicePorts {
  return {
    kv: optionalPortOf(options, 'kv'),
    schemas: optionalPortOf(options, 'schemaRegistry'),
    events: optionalPortOf(options, 'events'),
    s3: optionalPortOf(options, 's3'),
    volumes: optionalPortOf(options, 'volumes'),
    files: optionalPortOf(options, 'files'),
  }
}

/** Returns the settings that open these ports. */
export function serviceListenersOf(host: string, ports: ServicePorts): Record<string, string> {
  const entries = allPorts().flatMap(({ name, setting, scheme = 'http' }) => {
    const port = ports[name]
    return port === undefined ? [] : [[setting, `${scheme}://${formatAddress({ host, port })}`]]
  })
  return Object.fromEntries(entries)
}

/** Returns the settings of the port for health and metrics, which is closed unless one is chosen. */
export function httpSettingsOf(
  port: number | undefined,
  { config, extraConfig }: Pick<BrokerOptions, 'config' | 'extraConfig'>,
): Record<string, number | boolean> {
  const name = 'loggerhead.http.port'
  if (port !== undefined) return { [name]: port }
  return { 'loggerhead.http.enable': (config?.[name] ?? extraConfig?.[name]) !== undefined }
}

/** Returns the settings of a broker with these options. */
export function brokerConfigOf(
  options: BrokerOptions,
  issued?: IssuedCertificate,
  services?: Services,
): Config {
  requireKnownOptions(options, { ...COMMON_OPTIONS, host: true, httpPort: true }, 'createBroker', services)
  const consolePort = optionalPortOf(options, 'console')
  const {
    dataDir,
    port = 0,
    host = 'localhost',
    httpPort = consolePort,
    dev = dataDir === undefined,
  } = options
  if (consolePort && consolePort !== httpPort)
    rejectArgument('console', consolePort, `true or ${httpPort}, because it shares httpPort`)
  const security = securityOf(options, issued)
  const overrides = {
    listeners: `${security.protocol}://${formatAddress({ host, port })}`,
    ...security.settings,
    'log.dirs': dataDir ?? '/data',
    'loggerhead.dev': dev,
    ...(dataDir === undefined && { 'loggerhead.offsets.engine': 'memory' }),
    ...httpSettingsOf(httpPort, options),
    ...(options.console === false && { 'loggerhead.console.enable': false }),
    ...closedPorts(services),
    ...serviceListenersOf(host, servicePortsOf(options)),
    ...fixedKeyOf(options, optionalPortOf(options, 's3')),
    ...releaseSettingsOf(options),
    ...options.extraConfig,
    ...settingTextsOf(options.config ?? {}),
  }
  return loadConfig({ overrides, table: allSettings(services) })
}

/** Returns the topics of the options. Throws a `TypeError` if they have another shape. */
export function newTopicsOf({ topics = [] }: Pick<BrokerOptions, 'topics'>): NewTopic[] {
  const expected = "an array such as ['orders', { name: 'invoices', partitions: 3 }]"
  if (!Array.isArray(topics)) rejectArgument('topics', topics, expected)
  return topics.map(topic => {
    const { name, ...options } = isObject(topic) ? (topic as NewTopic) : { name: topic }
    return newTopicOf(name, options)
  })
}
