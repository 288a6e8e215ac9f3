/** The options of `createBroker`, and the settings of the broker that result from them. */
import { isObject, rejectArgument } from '../base/arguments.ts'
import type { IssuedCertificate } from '../base/certificates/certificate.ts'
import { didYouMean } from '../base/did-you-mean.ts'
import type { LogLevel } from '../base/logger.ts'
import { formatAddress } from '../base/network.ts'
import type { SecretSources } from '../base/secret-sources.ts'
import { allPorts, allSettings, closedPorts, type Services } from '../services/catalogue.ts'
import type { SecurityProtocol } from '../settings/listeners.ts'
import { type Config, loadConfig } from '../settings/load.ts'
import { loggerheadSettings } from '../settings/loggerhead-settings.ts'
import { parseUsers } from '../settings/security/user-list.ts'
import { fixedKeyOf } from './buckets.ts'
import type { ClusterDeclaration } from './cluster-declaration.ts'
import { type BrokerSettings, settingTextsOf } from './settings.ts'
import { type NewTopic, newTopicOf } from './topics.ts'

/** Options for `createBroker`. */
export interface BrokerOptions {
  /** The data directory. Without one, data is kept in memory and is lost when the broker closes. */
  dataDir?: string
  /** The port for Kafka clients. The default, 0, picks a free port. */
  port?: number
  /** The host to listen on. The default, `localhost`, listens on both loopback addresses. */
  host?: string
  /** Enables TLS. Clients must trust the certificate in `broker.authority`. */
  tls?: boolean
  /**
   * Usernames and passwords, such as `{ app: 'secret' }`. Kafka clients must then authenticate with PLAIN,
   * SCRAM-SHA-256 or SCRAM-SHA-512. The key-value store, schema registry and event bus also require
   * authentication. For S3, the first user's name and password become the access key in `broker.s3`.
   */
  users?: Readonly<Record<string, string>>
  /**
   * Development mode: writes are not synced to disk, and groups start without a delay. The default is true if
   * the data is in memory, and false if it is on disk.
   */
  dev?: boolean
  /**
   * The port for health checks and metrics at `broker.httpUrl`, or 0 for a free port. By default, they are
   * not served.
   */
  httpPort?: number
  /**
   * Serves the etcd API at `broker.kvUrl`. Pass `true` for a free port, or a port number. The default is
   * false. The `broker.kv` helpers work without this option.
   */
  kv?: boolean | number
  /**
   * Serves the schema registry at `broker.schemaRegistryUrl`. Pass `true` for a free port, or a port number.
   * The default is false.
   */
  schemaRegistry?: boolean | number
  /**
   * Serves the event bus at `broker.eventsUrl`. Pass `true` for a free port, or a port number. The default is
   * false.
   */
  events?: boolean | number
  /**
   * Serves the S3 API, with client options in `broker.s3`. Pass `true` for a free port, or a port number. The
   * default is true if `buckets` is set, and false otherwise.
   */
  s3?: boolean | number
  /** Buckets to create before `createBroker` resolves, such as `['uploads']`. */
  buckets?: readonly string[]
  /**
   * Serves volumes over NBD at `broker.volumesUrl`. Pass `true` for a free port, or a port number. The
   * default is false. `loggerhead volume create` also requires the `console` option.
   */
  volumes?: boolean | number
  /**
   * Serves file systems over NFS at `broker.filesUrl`. Pass `true` for a free port, or a port number. The
   * default is false. `loggerhead files create` also requires the `console` option.
   */
  files?: boolean | number
  /**
   * Serves the console at `broker.consoleUrl`, on the same port as health checks and metrics. Pass `true` for
   * a free port, or a port number. The default is false.
   */
  console?: boolean | number
  /** Topics to create before `createBroker` resolves. A plain name uses the broker's default settings. */
  topics?: readonly (string | NewTopic)[]
  /**
   * The path of a YAML file for `loggerhead apply`, or the same contents as an object. The topics, schemas,
   * group settings, users, ACLs and quotas that it declares exist when `createBroker` resolves, and again
   * after each `reset`. If the declaration is invalid, the error includes the line number. This option does
   * not enable authentication or authorization.
   */
  apply?: string | ClusterDeclaration
  /**
   * The Apache Kafka version that you run in production, such as `'3.6'` or `'3.6.1'`. The oldest supported
   * is `'2.8'`. Clients are offered only that version's APIs, so a test that relies on a newer feature fails.
   * The helpers and services are not restricted, and settings keep Loggerhead's names and defaults.
   */
  kafkaVersion?: string | undefined
  /** Broker settings, using Kafka's names, such as `{ 'num.partitions': 3 }`. */
  config?: BrokerSettings
  /** Settings that Loggerhead does not recognize. They are reported to clients but have no effect. */
  extraConfig?: Readonly<Record<string, string | number | boolean>>
  /** The minimum level of messages to log. The default is `silent`. */
  logLevel?: LogLevel
  /**
   * Runs the broker in a worker thread, so that it keeps responding while your program is blocked, for
   * example in `spawnSync`. The helpers work the same way.
   */
  thread?: boolean
  /**
   * Lets other processes on this machine use the helpers, through `connectBroker` and the variables in
   * `broker.env`. The broker then runs in a worker thread, and opens a port protected by a random token.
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
  requireKnown(Object.keys(options), Object.keys(known), `an option of ${caller}`)
  requireKnown(Object.keys(options.config ?? {}), [...allSettings(services).keys()], 'a setting')
}

function requireKnown(names: Iterable<string>, known: readonly string[], what: string): void {
  for (const name of names) {
    if (!known.includes(name)) throw new TypeError(`${name} is not ${what}${didYouMean(name, known)}`)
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
      "users must map each name to a password, as in { app: 'secret' }, and neither may be empty",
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
  secrets?: SecretSources,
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
  return loadConfig({ overrides, table: allSettings(services), secrets })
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
