/**
 * Collects the settings with which a command connects to brokers. They have the names of Kafka's own clients,
 * or those of librdkafka, which kcat uses. They come from these sources, and later ones take precedence:
 *
 * 1. a file in the format of client.properties: a profile, `--command-config` or LOGGERHEAD_COMMAND_CONFIG
 * 2. `-X name=value`
 * 3. options such as `--brokers` and `--user`, and the variables LOGGERHEAD_USER, LOGGERHEAD_PASSWORD and
 *    LOGGERHEAD_TOKEN
 *
 * LOGGERHEAD_BROKERS and the variables with the addresses of services count more than the file of a variable,
 * and less than the file of an option. If an option names the brokers, the addresses of services from
 * variables do not count, because they may belong to another cluster.
 */

import { unreadableText } from '../../base/file-permission.ts'
import { readInputFile } from '../../base/node/input-file.ts'
import { processSecrets } from '../../base/node/process-secrets.ts'
import { resolvePlaceholders } from '../../settings/config-providers.ts'
import { parseJaasConfig, validateJaasConfig } from '../../settings/jaas.ts'
import { PropertiesError, parseProperties } from '../../settings/properties-file.ts'
import { UsageError } from '../failure.ts'

/** The values of the options that say which cluster a command connects to, and how. */
export interface ConnectFlags {
  brokers?: string
  schemaRegistryUrl?: string
  eventsUrl?: string
  httpUrl?: string
  endpoints?: string
  profile?: string
  commandConfig?: string
  property?: readonly string[]
  user?: string
  tls?: boolean
  tlsCa?: string
  tlsFingerprint?: string
  tlsCert?: string
  tlsKey?: string
  /** The password or the token from the options of etcdctl. Our own options have neither. */
  secret?: { readonly password?: string | undefined; readonly token?: string | undefined }
}

/** A setting, and its source as it appears in messages: `client.properties:3` or `--user`. */
export interface ClientSetting {
  readonly text: string
  readonly origin: string
}

type Variables = Readonly<Record<string, string | undefined>>
type Entry = readonly [name: string, text: string | undefined, origin: string]

/** Other names of the same settings. Most are those of librdkafka. */
const otherNames: Readonly<Record<string, string>> = {
  'metadata.broker.list': 'bootstrap.servers',
  'schema.registry.basic.auth.user.info': 'basic.auth.user.info',
  'schema.registry.bearer.auth.token': 'bearer.auth.token',
  'sasl.mechanisms': 'sasl.mechanism',
  'ssl.ca.location': 'ssl.truststore.location',
  'ssl.ca.pem': 'ssl.truststore.certificates',
  'ssl.certificate.pem': 'ssl.keystore.certificate.chain',
  'ssl.key.pem': 'ssl.keystore.key',
}

export const REGISTRY_URL = 'schema.registry.url'
export const EVENTS_URL = 'loggerhead.events.url'
export const HTTP_URL = 'loggerhead.http.url'
export const KV_ENDPOINTS = 'loggerhead.kv.endpoints'
export const FINGERPRINT = 'loggerhead.tls.fingerprint'
export const TOKEN_URL = 'sasl.oauthbearer.token.endpoint.url'

const SERVICE_ADDRESSES = [REGISTRY_URL, EVENTS_URL, HTTP_URL, KV_ENDPOINTS]
const CREDENTIALS = ['sasl.username', 'sasl.password', 'sasl.tokenauth', 'sasl.token', 'sasl.unsecured.user']
const TRUST = [
  'ssl.truststore.location',
  'ssl.truststore.certificates',
  'ssl.truststore.password',
  FINGERPRINT,
]
const CERTIFICATE = [
  'ssl.keystore.location',
  'ssl.keystore.password',
  'ssl.keystore.certificate.chain',
  'ssl.keystore.key',
  'ssl.certificate.location',
  'ssl.key.location',
  'ssl.key.password',
]
/** If a source has one of the first settings, those of earlier sources in the same group no longer count. */
const groups: readonly (readonly [leaders: readonly string[], members: readonly string[]])[] = [
  [['sasl.username', 'sasl.token', 'sasl.unsecured.user'], CREDENTIALS],
  [['ssl.truststore.location', 'ssl.truststore.certificates', FINGERPRINT], TRUST],
  [['ssl.keystore.location', 'ssl.keystore.certificate.chain', 'ssl.certificate.location'], CERTIFICATE],
]

/** Settings that only a client with a login has. A password alone may belong to another cluster. */
const LOGIN = ['sasl.username', 'sasl.token', 'sasl.login.module', 'sasl.mechanism'] as const

export class ClientSettings {
  readonly #settings = new Map<string, ClientSetting>()
  /** Demands of the options, which count more than `security.protocol`. */
  readonly #wanted: { readonly tls: boolean; readonly login: boolean }

  /** Whether a variable has named the cluster, and no option. */
  hasClusterFromVariable = false
  /** The source of a setting that had a placeholder of `config.providers`, if there is any. */
  placeholderOrigin: string | undefined

  private constructor(
    { tls, tlsCa, tlsFingerprint, tlsCert, user, secret }: ConnectFlags,
    hasVariable: boolean,
  ) {
    const hasTls = tls === true || (tlsCa ?? tlsFingerprint ?? tlsCert) !== undefined
    this.#wanted = { tls: hasTls, login: (user ?? secret?.token) !== undefined || hasVariable }
  }

  static load(options: ConnectFlags, env: Variables): Promise<ClientSettings> {
    const { commandConfig } = options
    const file = commandConfig === undefined ? undefined : { text: commandConfig, origin: '--command-config' }
    return ClientSettings.#load(file, options, env)
  }

  /**
   * Loads the file of a profile. The variables may belong to another cluster, so they supply only a password
   * or a token that the profile needs and lacks.
   */
  static async loadProfile(path: string, options: ConnectFlags, env: Variables): Promise<ClientSettings> {
    const settings = await ClientSettings.#load({ text: path, origin: '--profile' }, options, {})
    const needsToken =
      /^OAUTHBEARER$/i.test(settings.text('sasl.mechanism') ?? '') && !settings.get(TOKEN_URL)
    const [name, origin] = needsToken
      ? ['sasl.token', 'LOGGERHEAD_TOKEN']
      : ['sasl.password', 'LOGGERHEAD_PASSWORD']
    const text = env[origin]
    if (text && !settings.get(name)) settings.#settings.set(name, { text, origin })
    return settings
  }

  static async #load(file: ClientSetting | undefined, options: ConnectFlags, env: Variables) {
    const settings = new ClientSettings(options, Boolean(env.LOGGERHEAD_USER || env.LOGGERHEAD_TOKEN))
    const { brokers, property = [], user, tlsCa, tlsCert, tlsKey, secret = {} } = options
    if (tlsCa !== undefined && options.tlsFingerprint !== undefined)
      throw new UsageError('--tls-ca and --tls-fingerprint both specify the CA: remove one of them')
    const variable = env.LOGGERHEAD_COMMAND_CONFIG
    const used = file ?? (variable ? { text: variable, origin: 'LOGGERHEAD_COMMAND_CONFIG' } : undefined)
    // The providers of the file also serve `-X`, and the other way round.
    const written = settings.#resolve([...(used ? await readSettings(used) : []), ...property.map(entryOf)])
    const ofFile = written.filter(([, , origin]) => origin !== '-X')
    if (!file) settings.#add(ofFile)
    settings.#add([
      ['bootstrap.servers', env.LOGGERHEAD_BROKERS || undefined, 'LOGGERHEAD_BROKERS'],
      [REGISTRY_URL, env.LOGGERHEAD_SCHEMA_REGISTRY_URL || undefined, 'LOGGERHEAD_SCHEMA_REGISTRY_URL'],
      [EVENTS_URL, env.LOGGERHEAD_EVENTS_URL || undefined, 'LOGGERHEAD_EVENTS_URL'],
      [HTTP_URL, env.LOGGERHEAD_HTTP_URL || undefined, 'LOGGERHEAD_HTTP_URL'],
      [KV_ENDPOINTS, env.ETCDCTL_ENDPOINTS || undefined, 'ETCDCTL_ENDPOINTS'],
    ])
    const ofVariables = new Map(settings.#settings)
    if (file) settings.#add(ofFile)
    settings.#add(written.filter(([, , origin]) => origin === '-X'))
    settings.#checkProtocol()
    settings.#add([
      ['bootstrap.servers', brokers, '--brokers'],
      [KV_ENDPOINTS, options.endpoints, '--endpoints'],
      [REGISTRY_URL, options.schemaRegistryUrl, '--schema-registry-url'],
      [EVENTS_URL, options.eventsUrl, '--events-url'],
      [HTTP_URL, options.httpUrl, '--http-url'],
      user === undefined
        ? ['sasl.username', env.LOGGERHEAD_USER || undefined, 'LOGGERHEAD_USER']
        : ['sasl.username', user, '--user'],
      ['sasl.password', env.LOGGERHEAD_PASSWORD || undefined, 'LOGGERHEAD_PASSWORD'],
      ['sasl.token', user === undefined ? env.LOGGERHEAD_TOKEN || undefined : undefined, 'LOGGERHEAD_TOKEN'],
      ['sasl.password', secret.password, '--password'],
      ['sasl.token', secret.token, '--auth-jwt-token'],
      ['ssl.truststore.location', tlsCa, '--tls-ca'],
      [FINGERPRINT, options.tlsFingerprint, '--tls-fingerprint'],
      ['ssl.certificate.location', tlsCert, '--tls-cert'],
      ['ssl.key.location', tlsKey, '--tls-key'],
    ])
    const isOfVariable = (name: string) => settings.get(name) === ofVariables.get(name)
    if (isOfVariable('bootstrap.servers')) settings.hasClusterFromVariable = settings.namesCluster
    else for (const name of SERVICE_ADDRESSES.filter(isOfVariable)) settings.#settings.delete(name)
    return settings
  }

  get(name: string): ClientSetting | undefined {
    return this.#settings.get(name)
  }

  text(name: string): string | undefined {
    return this.#settings.get(name)?.text
  }

  entries(): Iterable<[name: string, setting: ClientSetting]> {
    return this.#settings.entries()
  }

  get namesCluster(): boolean {
    return this.#settings.has('bootstrap.servers')
  }

  /** The value of `security.protocol` that has the same effect as these settings and the options. */
  get protocol(): string {
    return `${this.usesLogin ? 'SASL_' : ''}${this.usesTls ? 'SSL' : 'PLAINTEXT'}`
  }

  get usesTls(): boolean {
    const protocol = this.text('security.protocol')
    if (this.#wanted.tls) return true
    return protocol === undefined
      ? [...this.#settings.keys()].some(name => name.startsWith('ssl.') || name === FINGERPRINT)
      : /SSL$/i.test(protocol)
  }

  get usesLogin(): boolean {
    const protocol = this.text('security.protocol')
    if (this.#wanted.login) return true
    return protocol === undefined ? LOGIN.some(name => this.#settings.has(name)) : /^SASL_/i.test(protocol)
  }

  #checkProtocol(): void {
    const { text, origin } = this.get('security.protocol') ?? {}
    if (text === undefined || /^(?:SASL_)?(?:PLAINTEXT|SSL)$/i.test(text)) return
    throw new UsageError(
      `security.protocol=${text} (${origin}): must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL`,
    )
  }

  #resolve(entries: readonly Entry[]): Entry[] {
    const written = entries.map(([name, raw = '', origin]) => ({ name, raw, origin }))
    return resolvePlaceholders(written, processSecrets).map(({ name, raw, origin, ...outcome }) => {
      if (outcome.problem) throw new UsageError(`${name} (${origin}): ${outcome.problem}`)
      if (outcome.withPlaceholders) this.placeholderOrigin = origin
      return [name, raw, origin]
    })
  }

  /** Adds the settings of one source. */
  #add(entries: readonly Entry[]): void {
    const given = new Map<string, ClientSetting>()
    for (const [name, text, origin] of entries.flatMap(withJaasOptions))
      if (text !== undefined) given.set(otherNames[name] ?? name, { text, origin })
    for (const [leaders, members] of groups)
      if (leaders.some(name => given.has(name))) for (const name of members) this.#settings.delete(name)
    for (const [name, setting] of given) this.#settings.set(name, setting)
  }
}

/** Returns the variables for a server outside the named cluster. A password alone is for `--user`. */
export function withoutClusterVariables(env: Variables): Variables {
  if (!env.LOGGERHEAD_BROKERS && !env.LOGGERHEAD_COMMAND_CONFIG) return env
  const password = env.LOGGERHEAD_USER ? undefined : env.LOGGERHEAD_PASSWORD
  return { ETCDCTL_ENDPOINTS: env.ETCDCTL_ENDPOINTS, LOGGERHEAD_PASSWORD: password }
}

async function readSettings(file: ClientSetting): Promise<Entry[]> {
  const path = file.text
  const text = String(await readFileOf(file))
  try {
    return parseProperties(text).map(({ name, text, line }) => [name, text, `${path}:${line}`])
  } catch (error) {
    if (error instanceof PropertiesError) throw new UsageError(`${path}: ${error.message}`)
    throw error
  }
}

/** Reads a file that a setting names. */
export async function readFileOf({ text: path, origin }: ClientSetting): Promise<Buffer> {
  try {
    return await readInputFile(path)
  } catch (error) {
    throw new UsageError(`${origin}: ${path} ${unreadableText(error)}`)
  }
}

/** Tells whether the value of an option `-X` has the addresses of brokers. */
export function namesBrokers(pair: string): boolean {
  const [name] = entryOf(pair)
  return (otherNames[name] ?? name) === 'bootstrap.servers'
}

function entryOf(pair: string): Entry {
  const split = pair.indexOf('=')
  if (split < 1) throw new UsageError('-X: must be name=value, such as security.protocol=SSL')
  return [pair.slice(0, split).trim(), pair.slice(split + 1), '-X']
}

/** Returns the setting. If it is `sasl.jaas.config`, also returns the settings that it contains. */
function withJaasOptions(entry: Entry): readonly Entry[] {
  const [name, text, origin] = entry
  if (name !== 'sasl.jaas.config' || text === undefined) return [entry]
  const [module, second] = validateJaasConfig(text) ? [] : parseJaasConfig(text)
  if (!module || second)
    throw new UsageError(
      `sasl.jaas.config (${origin}): must have the form MODULE required username="…" password="…";`,
    )
  const { options } = module
  return [
    ['sasl.login.module', module.name.split('.').at(-1), origin],
    ['sasl.username', options.get('username'), origin],
    ['sasl.password', options.get('password'), origin],
    ['sasl.tokenauth', options.get('tokenauth'), origin],
    ['sasl.unsecured.user', options.get('unsecuredLoginStringClaim_sub'), origin],
  ]
}
