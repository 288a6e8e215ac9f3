/**
 * Adds the settings for TLS and logins that Kafka's start scripts and container images take from files:
 *
 * - The images of Apache and Confluent have stores and passwords in `/etc/kafka/secrets`. Variables such as
 *   KAFKA_SSL_KEYSTORE_FILENAME and KAFKA_SSL_KEYSTORE_CREDENTIALS name the files.
 * - Bitnami's image has stores under fixed names, and variables of its own for passwords and users.
 * - KAFKA_OPTS names a JAAS file with users.
 * - `kafka-storage format --add-scram` leaves the first users in the data folder.
 *
 * A file is read only if a listener needs it. A setting that is given directly takes precedence.
 *
 * Loggerhead's own secrets have variables that end in _FILE. Only an option takes precedence over them.
 */

import { type Disk, hasCode, readWhole } from '../base/disk.ts'
import { unreadableText } from '../base/file-permission.ts'
import { environmentSettings } from './environment.ts'
import { formatJaasUsers, JaasError, parseJaasFile } from './jaas.ts'
import { findMeantSetting, namesFor } from './listener-settings.ts'
import { hasSasl, hasTls } from './listeners.ts'
import {
  type Config,
  ConfigError,
  type ConfigSources,
  loadConfig,
  rawSettings,
  type SettingFlag,
} from './load.ts'
import { allListenersOf } from './quorum.ts'
import { validateJavaRestriction } from './security/unenforced-settings.ts'

const SECRETS = '/etc/kafka/secrets'
/** The variables of Apache and Confluent whose value is the name of a store in `SECRETS`. */
const STORE_FILES = {
  KAFKA_SSL_KEYSTORE_FILENAME: 'ssl.keystore.location',
  KAFKA_SSL_TRUSTSTORE_FILENAME: 'ssl.truststore.location',
}
/** Their variables whose value is the name of a file with a password. */
const PASSWORD_FILES = {
  KAFKA_SSL_KEYSTORE_CREDENTIALS: 'ssl.keystore.password',
  KAFKA_SSL_KEY_CREDENTIALS: 'ssl.key.password',
  KAFKA_SSL_TRUSTSTORE_CREDENTIALS: 'ssl.truststore.password',
}
/** The folders in which Bitnami's image looks for files, by precedence. Older versions use the last. */
const BITNAMI_FOLDERS = ['/bitnami/kafka/config', '/opt/bitnami/kafka/config', '/opt/bitnami/kafka/conf']
const BITNAMI_JAAS = 'kafka_jaas.conf'
const BITNAMI = "default of Bitnami's image"
const OWN_SECRETS = {
  LOGGERHEAD_CLUSTER_SECRET_FILE: 'loggerhead.cluster.secret',
  LOGGERHEAD_CERTIFICATES_PASSPHRASE_FILE: 'loggerhead.certificates.passphrase',
  LOGGERHEAD_CERTIFICATES_PASSPHRASE_OLD_FILE: 'loggerhead.certificates.passphrase.old',
}
const JAAS_PROPERTY = 'java.security.auth.login.config'

/** Like `loadConfig`, but also reads the files. Throws a `ConfigError` if one of them cannot be used. */
export async function loadConfigWithSecrets(given: ConfigSources, disk: Disk): Promise<Config> {
  // The settings may be invalid without these secrets, so they come first.
  const own: SettingFlag[] = []
  for (const [flag, name] of Object.entries(OWN_SECRETS))
    if (given.env?.[flag]) own.push({ name, text: await readSecret(disk, given.env[flag], flag), flag })
  const sources = {
    ...given,
    env: await withoutPasswordsOfApply(given, disk),
    flags: [...own, ...(given.flags ?? [])],
  }
  const config = loadConfig(sources)
  const listeners = allListenersOf(config)
  const secrets = new SecretFiles(config, sources.env ?? {}, disk)
  if (listeners.some(hasTls)) {
    requireEnforceable(sources.env.KAFKA_OPTS ?? '')
    await secrets.addApacheTls()
    await secrets.addBitnamiTls()
  }
  if (listeners.some(hasSasl)) {
    await secrets.addBitnamiUsers()
    await secrets.addFormattedUsers()
    await secrets.addJaasUsers()
  }
  const { found } = secrets
  return found.size === 0 ? config : loadConfig({ ...sources, flags: [...found.values(), ...sources.flags] })
}

/** Returns the environment without the variables that `loggerhead.apply.file` names. They are no typos. */
async function withoutPasswordsOfApply(sources: ConfigSources, disk: Disk): Promise<NodeJS.ProcessEnv> {
  const env = { ...sources.env }
  const path = rawSettings(sources)
    .findLast(({ name }) => name === 'loggerhead.apply.file')
    ?.raw.trim()
  // The start reads the file again, and then reports if it cannot.
  const text = path ? await readWhole(disk, path).then(String, () => '') : ''
  const named = Array.from(text.matchAll(/\benv["']?\s*:\s*["']?(\w+)/g), ([, variable]) => variable)
  for (const { name, variable } of environmentSettings(env))
    if (named.includes(variable) && !findMeantSetting(name, sources.table)) delete env[variable]
  return env
}

/** Returns the file in which `kafka-storage format` leaves a value for `loggerhead.users`. */
export function firstUsersPathOf({ logDirs }: Config): string {
  return `${logDirs[0]}/first-users.json`
}

class SecretFiles {
  readonly found = new Map<string, SettingFlag>()
  readonly #config: Config
  readonly #env: NodeJS.ProcessEnv
  readonly #disk: Disk

  constructor(config: Config, env: NodeJS.ProcessEnv, disk: Disk) {
    this.#config = config
    this.#env = env
    this.#disk = disk
  }

  async addApacheTls(): Promise<void> {
    for (const [variable, name] of Object.entries(STORE_FILES)) {
      const file = this.#env[variable]
      if (file) this.#add(name, `${SECRETS}/${file}`, variable)
    }
    for (const [variable, name] of Object.entries(PASSWORD_FILES)) {
      const file = this.#env[variable]
      if (file && !this.#has(name))
        this.#add(name, await readSecret(this.#disk, `${SECRETS}/${file}`, variable), variable)
    }
  }

  async addBitnamiTls(): Promise<void> {
    const env = this.#env
    for (const [variable, text] of Object.entries(env)) {
      const [isMeant, listener] = /^KAFKA_TLS_(?:(.+)_)?CLIENT_AUTH$/.exec(variable) ?? []
      if (isMeant)
        this.#add(listener ? namesFor(listener, 'ssl.client.auth')[0]! : 'ssl.client.auth', text, variable)
    }
    const isPem = env.KAFKA_TLS_TYPE?.toUpperCase() === 'PEM'
    const ending = isPem ? 'pem' : 'jks'
    const store = await this.#findBitnamiFile(`certs/kafka.keystore.${ending}`)
    const password = await this.#bitnamiValue('KAFKA_CERTIFICATE_PASSWORD')
    if (!store && !password && !env.KAFKA_TLS_TYPE) return

    // Users of this image rely on its default, which is stricter than Kafka's.
    this.#add('ssl.client.auth', 'required', BITNAMI)
    for (const name of Object.values(PASSWORD_FILES)) this.#add(name, password, 'KAFKA_CERTIFICATE_PASSWORD')
    this.#add('ssl.truststore.location', env.KAFKA_TLS_TRUSTSTORE_FILE, 'KAFKA_TLS_TRUSTSTORE_FILE')
    this.#add(
      'ssl.truststore.location',
      await this.#findBitnamiFile(`certs/kafka.truststore.${ending}`),
      BITNAMI,
    )
    if (!store || this.#has('ssl.keystore.location') || this.#has('ssl.keystore.key')) return
    if (!isPem) return this.#add('ssl.keystore.location', store, BITNAMI)
    this.#add('ssl.keystore.certificate.chain', await readSecret(this.#disk, store, BITNAMI), BITNAMI)
    this.#add(
      'ssl.keystore.key',
      await readSecret(this.#disk, store.replace(/pem$/, 'key'), BITNAMI),
      BITNAMI,
    )
  }

  /** Bitnami's image also has a user with a published password by default. This one does not. */
  async addBitnamiUsers(): Promise<void> {
    const listOf = async (variable: string) => (await this.#bitnamiValue(variable))?.match(/[^\s,;]+/g) ?? []
    const [users, passwords] = [await listOf('KAFKA_CLIENT_USERS'), await listOf('KAFKA_CLIENT_PASSWORDS')]
    if (users.length !== passwords.length) {
      const counts = `KAFKA_CLIENT_USERS has ${users.length} entries, and KAFKA_CLIENT_PASSWORDS has ${passwords.length}`
      throw new ConfigError([`${counts}: give each user one password`])
    }
    const list = users.map((user, i) => `${user}:${passwords[i]}`).join()
    this.#add('loggerhead.users', list, 'KAFKA_CLIENT_USERS')
    const config = this.#config
    const hasItsVariables =
      config.value('loggerhead.container') && config.origin('listeners')?.startsWith('KAFKA_CFG_')
    if (list || hasItsVariables || (await this.#findBitnamiFile(BITNAMI_JAAS)))
      this.#add('sasl.enabled.mechanisms', 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512', BITNAMI)
  }

  async addFormattedUsers(): Promise<void> {
    const path = firstUsersPathOf(this.#config)
    if (await this.#disk.exists(path))
      this.#add('loggerhead.users', await readSecret(this.#disk, path, '--add-scram'), path)
  }

  /** Adds for each listener the users of the section `NAME.KafkaServer`, or else of `KafkaServer`. */
  async addJaasUsers(): Promise<void> {
    const config = this.#config
    const isPlainAdded = this.found.has('sasl.enabled.mechanisms')
    const listeners = config.listeners.filter(
      ({ name, protocol }) =>
        hasSasl({ protocol }) &&
        (isPlainAdded || config.valueFor(name, 'sasl.enabled.mechanisms').includes('PLAIN')) &&
        !config.hasOwn(name, 'sasl.jaas.config') &&
        !config.isGiven(jaasSettingOf(name)),
    )
    if (listeners.length === 0) return
    const properties = systemPropertiesOf(this.#env.KAFKA_OPTS ?? '')
    // Java also takes a URL, and a second equals sign that means "only this file".
    const named = properties.get(JAAS_PROPERTY)?.replace(/^=?(?:file:(?:\/\/)?)?/, '')
    // Bitnami's image generates its own file from the variables, unless one is mounted.
    const isBitnami =
      config.value('loggerhead.container') &&
      BITNAMI_FOLDERS.slice(1).some(folder => named === `${folder}/${BITNAMI_JAAS}`)
    const path = named === undefined || isBitnami ? await this.#findBitnamiFile(BITNAMI_JAAS) : named
    if (path === undefined) return
    const origin = named === undefined ? BITNAMI : 'KAFKA_OPTS'
    try {
      const sections = parseJaasFile(await readSecret(this.#disk, path, origin), properties)
      for (const { name } of listeners) {
        const own = `${name.toLowerCase()}.KafkaServer`
        const users = sections.get(sections.has(own) ? own : 'KafkaServer')
        if (users) this.#add(jaasSettingOf(name), formatJaasUsers(users), path)
      }
    } catch (error) {
      if (error instanceof JaasError) throw new ConfigError([`${path} (${origin}), ${error.message}`])
      throw error
    }
  }

  #has(name: string): boolean {
    return this.#config.isGiven(name) || this.found.has(name)
  }

  #add(name: string, text: string | undefined, origin: string): void {
    if (text && !this.#has(name)) this.found.set(name, { name, text, flag: origin })
  }

  /** Returns the value of a variable, or the content of the file that the same name with `_FILE` names. */
  async #bitnamiValue(variable: string): Promise<string | undefined> {
    const path = this.#env[`${variable}_FILE`]
    return path ? readSecret(this.#disk, path, `${variable}_FILE`) : this.#env[variable]
  }

  /** Only a container has these folders for this broker. On a machine, they belong to another program. */
  async #findBitnamiFile(name: string): Promise<string | undefined> {
    if (!this.#config.value('loggerhead.container')) return undefined
    for (const path of BITNAMI_FOLDERS.map(folder => `${folder}/${name}`)) {
      // A file that cannot be read counts as found, so that the start reports it.
      const exists = await readWhole(this.#disk, path).then(Boolean, error => !hasCode(error, 'ENOENT'))
      if (exists) return path
    }
    return undefined
  }
}

/** Returns the text in a file without the line ends at its end, as a shell does. */
async function readSecret(disk: Disk, path: string, origin: string): Promise<string> {
  try {
    return String(await readWhole(disk, path)).replace(/[\r\n]+$/, '')
  } catch (error) {
    const remedy = hasCode(error, 'ENOENT') ? ': put the file there' : ''
    throw new ConfigError([`${path} (${origin}) ${unreadableText(error)}${remedy}`])
  }
}

/** Throws if an option of Java restricts TLS. */
function requireEnforceable(options: string): void {
  const problems = [...systemPropertiesOf(options)].flatMap(([name, text]) => {
    const problem = validateJavaRestriction(name, text)
    return problem ? `-D${name} (KAFKA_OPTS) ${problem}` : []
  })
  if (problems.length > 0) throw new ConfigError(problems)
}

/** Returns the options `-Dname=value` of Java. */
function systemPropertiesOf(options: string): Map<string, string> {
  const pairs = options.matchAll(/(?:^|\s)["']?-D([^\s=]+)=["']?(\S*?)["']?(?=\s|$)/g)
  return new Map(Array.from(pairs, ([, name = '', value = '']) => [name, value]))
}

function jaasSettingOf(listener: string): string {
  return namesFor(listener, 'sasl.jaas.config', 'PLAIN')[0]!
}
