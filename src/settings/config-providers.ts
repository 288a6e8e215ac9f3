/**
 * Replaces placeholders such as `${env:PASSWORD}` as Kafka's built-in configuration providers do (KIP-421):
 *
 *     config.providers=env
 *     config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
 *     config.providers.env.param.allowlist.pattern=APP_.*
 *
 * Invariants:
 * - Only the settings with which a process starts come here. A client that could set a placeholder could read
 *   the broker's files and variables.
 * - A placeholder that cannot be resolved is a problem. Kafka keeps it, and it may then be a valid password.
 * - No problem quotes a resolved value, or a text that may be a password and only looks like a placeholder.
 */
import { unreadableText } from '../base/file-permission.ts'
import type { SecretSources } from '../base/secret-sources.ts'
import { PropertiesError, parseProperties } from './properties-file.ts'
import { splitCommaList, type WrittenSetting } from './setting.ts'

/** Returns the value for the parts of a placeholder. Throws `Unresolved` if there is none. */
type Provider = (path: string, key: string) => string

interface BuiltInProvider {
  readonly className: string
  /** The parameter that restricts what the provider reads. */
  readonly parameter: string
  create(sources: SecretSources, restriction: string | undefined): Provider
}

/** Reports why a provider or a placeholder cannot be used. */
class Unresolved extends Error {}

const PROVIDERS = 'config.providers'
const PACKAGE = 'org.apache.kafka.common.config.provider'
/** `${PROVIDER:KEY}` or `${PROVIDER:PATH:KEY}`. The path may begin with a drive of Windows. */
const PLACEHOLDER = /\$\{([^}:]*):(?:((?:[a-z]:(?=[\\/]))?[^}:]*):)?([^}]*)\}/gi

/** The providers by their usual names, for which no class needs to be set. */
const BUILT_IN = new Map<string, BuiltInProvider>([
  ['env', { className: 'EnvVarConfigProvider', parameter: 'allowlist.pattern', create: envProvider }],
  ['file', { className: 'FileConfigProvider', parameter: 'allowed.paths', create: fileProvider }],
  ['directory', { className: 'DirectoryConfigProvider', parameter: 'allowed.paths', create: folderProvider }],
])

export function hasPlaceholder(text: string): boolean {
  return text.search(PLACEHOLDER) >= 0
}

/** Returns whether a setting declares or configures a provider. */
export function isOfProviders(name: string): boolean {
  return name === PROVIDERS || name.startsWith(`${PROVIDERS}.`)
}

/** Returns the last part of each placeholder, which for `env` is the name of a variable. */
export function placeholderKeysIn(text: string): string[] {
  return Array.from(text.matchAll(PLACEHOLDER), ({ 3: key }) => key!)
}

/**
 * Returns the settings with their placeholders resolved, or with a `problem`. Of several settings with one
 * name the last counts, so an earlier one with a placeholder is dropped.
 */
export function resolvePlaceholders(
  settings: readonly WrittenSetting[],
  sources: SecretSources,
): WrittenSetting[] {
  const latest = new Map(settings.map(setting => [setting.name, setting]))
  const providers = new Map<string, Provider>()
  const declared = latest.get(PROVIDERS)
  const faulty = catchUnresolved(() => {
    for (const name of splitCommaList(declared?.raw))
      providers.set(name, createProvider(name, latest, sources))
  })
  const resolve = (_: string, name: string, path: string | undefined, key: string) => {
    const provider = providers.get(name)
    if (provider) return provider(path ?? '', key)
    const which = BUILT_IN.has(name) ? `the provider ${name}` : 'a provider'
    throw new Unresolved(`has a placeholder for ${which}, which ${PROVIDERS} does not declare`)
  }
  return settings.flatMap(setting => {
    if (setting === declared && faulty) return { ...setting, problem: faulty }
    if (!hasPlaceholder(setting.raw)) return setting
    if (latest.get(setting.name) !== setting) return []
    if (faulty) return { ...setting, problem: `has a placeholder, but ${PROVIDERS} is invalid` }
    const resolved = { ...setting, withPlaceholders: setting.raw }
    const problem = catchUnresolved(() => {
      resolved.raw = setting.raw.replaceAll(PLACEHOLDER, resolve)
    })
    return problem ? { ...setting, problem } : resolved
  })
}

function catchUnresolved(run: () => void): string | undefined {
  try {
    return void run()
  } catch (error) {
    if (!(error instanceof Unresolved)) throw error
    return error.message
  }
}

function createProvider(
  name: string,
  settings: ReadonlyMap<string, WrittenSetting>,
  sources: SecretSources,
): Provider {
  const prefix = `${PROVIDERS}.${name}.`
  const given = settings.get(`${prefix}class`)?.raw.trim()
  const builtIn =
    given === undefined
      ? BUILT_IN.get(name)
      : BUILT_IN.values().find(({ className }) => given === `${PACKAGE}.${className}`)
  if (!builtIn) {
    const classes = Array.from(BUILT_IN.values(), ({ className }) => className).join(', ')
    throw new Unresolved(
      `the provider ${name} is unknown, and Loggerhead does not run Java classes: set ${prefix}class to ` +
        `one of ${classes} in ${PACKAGE}`,
    )
  }
  const parameter = `${prefix}param.${builtIn.parameter}`
  // A misspelled restriction would let the provider read everything.
  const other = settings
    .keys()
    .find(one => one.startsWith(prefix) && ![parameter, `${prefix}class`].includes(one))
  if (other) throw new Unresolved(`${other} is not a setting, did you mean ${parameter}?`)
  return builtIn.create(sources, settings.get(parameter)?.raw)
}

function envProvider({ env }: SecretSources, pattern = '.*'): Provider {
  let allowed: RegExp
  try {
    allowed = new RegExp(`^(?:${pattern})$`)
  } catch {
    throw new Unresolved(`allowlist.pattern=${pattern} is not a regular expression`)
  }
  return (path, name) => {
    if (path !== '') throw new Unresolved('has a placeholder with a path, but a variable has only a name')
    if (!allowed.test(name)) throw new Unresolved(`allowlist.pattern does not allow the variable ${name}`)
    return present(Object.hasOwn(env, name) ? env[name] : undefined, `the variable ${name}`)
  }
}

function fileProvider(sources: SecretSources, allowedPaths: string | undefined): Provider {
  const read = restrictedReader(sources, allowedPaths)
  return (path, key) => {
    if (path === '') throw new Unresolved('has a placeholder without the path of a file')
    try {
      return present(
        parseProperties(read(path)).findLast(({ name }) => name === key)?.text,
        `${key} in ${path}`,
      )
    } catch (error) {
      throw error instanceof PropertiesError ? new Unresolved(`${path}, ${error.message}`) : error
    }
  }
}

function folderProvider(sources: SecretSources, allowedPaths: string | undefined): Provider {
  const read = restrictedReader(sources, allowedPaths)
  return (folder, name) => {
    if (folder === '' || /[\\/]/.test(name))
      throw new Unresolved('has a placeholder that does not name a directory and a file in it')
    const path = `${folder}/${name}`
    // Kafka trims the whole value later, so such files often end in a line break.
    return present(read(path).replace(/[\r\n]+$/, ''), `the file ${path}`)
  }
}

/** An empty secret would often turn its protection off, as for the cluster and for S3. */
function present(value: string | undefined, what: string): string {
  if (value) return value
  throw new Unresolved(`${what} is ${value === undefined ? 'not set' : 'empty'}`)
}

/** Returns a function that reads a file, unless `..` or a link leads out of the allowed paths. */
function restrictedReader(sources: SecretSources, allowedPaths: string | undefined) {
  const attempt = (path: string, use: (path: string) => string) => {
    try {
      return use(path)
    } catch (error) {
      throw new Unresolved(`${path} ${unreadableText(error)}`)
    }
  }
  const roots = splitCommaList(allowedPaths).map(path => {
    if (!/^(?:[a-z]:)?[\\/]/i.test(path))
      throw new Unresolved(`${path} in allowed.paths is not an absolute path`)
    return attempt(path, sources.realPath)
  })
  return (path: string): string => {
    const real = attempt(path, sources.realPath)
    const isInside = (root: string) => `${real}/`.startsWith(root.replace(/\/?$/, '/'))
    if (roots.length > 0 && !roots.some(isInside))
      throw new Unresolved(`allowed.paths does not allow ${path}`)
    return attempt(real, sources.readText)
  }
}
