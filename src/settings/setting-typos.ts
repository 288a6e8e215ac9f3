/**
 * Finds misspelled settings that must stop the start, because a broker that ignored them could be less
 * protected than its operator believes.
 *
 * - Every unknown name that begins with `loggerhead.`, or nearly so, is an error. No other program has such
 *   settings.
 * - Any other unknown name is an error only if it is close to a security setting. Files and variables that
 *   were written for Kafka have many names of plugins, clients and other versions, and must keep working.
 *
 * No message contains a value, because the value of an unknown setting may be a secret.
 */
import { editDistance, similarNames } from '../base/did-you-mean.ts'
import type { SettingsTable } from './broker-settings.ts'
import { isComposeVariable, isForeignVariable, variableOf } from './environment.ts'
import { jaasUsers, validateJaasConfig } from './jaas.ts'
import { findMeantSetting, namesFor } from './listener-settings.ts'
import { splitCommaList, type WrittenSetting } from './setting.ts'
import type { StartupSettings } from './startup-settings.ts'

const OWN = 'loggerhead'
const KAFKA_SECURITY =
  /^(?:ssl|sasl|authorizer|super|allow|listener)\.|^(?:listeners|controller\.listener\.names|connections\.max\.reauth\.ms|delegation\.token\.secret\.key)$/
/** Our settings that protect a port. They are also recognized without their prefix. */
const OWN_SECURITY =
  /^loggerhead\.(?:(?:s3|console|certificates)\.|(?:cluster\.secret|users)$|http\.tls\.|\w+\.enable$)/
/** Close to `sasl.enabled.mechanisms`, and copied into many compose files, where Kafka ignores it too. */
const TOLERATED = 'ssl.enabled.mechanisms'
/** The settings that limit what a listener accepts, apart from its users. */
const LIMITS_CLIENTS =
  /^ssl\.(?:client\.auth|enabled\.protocols|cipher\.suites|principal\.|truststore\.(?:location|certificates))|^sasl\.(?:enabled\.mechanisms|oauthbearer\.(?:expected|jwks\.endpoint\.url))|^connections\.max\.reauth/
/** The variables with which MinIO also takes its key. */
const MINIO_KEY = /^MINIO_(?:ROOT_(?!USER$|PASSWORD$)(?:US|PA)|(?:ACCESS|SECRET)_KEY(?:_FILE)?$)/

/** Returns one message for each setting that is misspelled, or that is part of another one's value. */
export function findTypos(settings: readonly WrittenSetting[], table: SettingsTable): string[] {
  const given = new Set(settings.map(({ name }) => name))
  return settings.flatMap(setting => {
    const { name, raw, origin } = setting
    const swallowed = isOfFile(origin) ? findSwallowed(raw, table) : undefined
    if (swallowed)
      return (
        `${swallowed} (${origin}) has no effect, because it is parsed as part of another value: put it ` +
        'at the start of a line, and remove any backslash at the end of the previous line'
      )
    if (findMeantSetting(name, table) || isComposeVariable(origin)) return []
    if (isOwnName(name)) return `${name} (${origin}) ${unknownOwnText(name, table, origin)}`
    const meant = findMeantSecuritySetting(name, table)
    if (meant === undefined) return []
    const isDefault = !given.has(meant) && raw.trim() === findMeantSetting(meant, table)!.setting.default
    // Many compose files have KAFKA_LISTENER_SECURITY_PROTOCOL=PLAINTEXT, which asks for no protection.
    const isHarmless = isDefault || (meant === 'listener.security.protocol.map' && isAllPlaintext(raw))
    return isHarmless ? [] : `${name} (${origin}) is not a setting${suggestionOf(name, [meant], origin)}`
  })
}

function isAllPlaintext(protocolMap: string): boolean {
  return protocolMap.split(',').every(entry => /^\s*(?:[\w-]+:)?PLAINTEXT\s*$/.test(entry))
}

/** Returns one message for each variable whose prefix is misspelled, so that it is not read at all. */
export function findVariableTypos(env: NodeJS.ProcessEnv, table: SettingsTable): string[] {
  return Object.entries(env).flatMap(([variable, text = '']) => {
    if (/^(?:KAFKA|LOGGERHEAD)_/.test(variable) || isForeignVariable(variable.toUpperCase(), text)) return []
    const meant = findMeantVariable(variable, table)
    return meant === undefined ? [] : `${variable} is not read, did you mean ${variableOf(meant)}?`
  })
}

function findMeantVariable(variable: string, table: SettingsTable): string | undefined {
  if (isOwnName(variable)) return findSimilarOwn(variable, table)[0]
  const [prefix = '', ...rest] = wordsOf(variable)
  if (prefix.startsWith(OWN)) return findWithOtherSeparators([prefix, ...rest], table)
  return rest.length > 0 && isTypo(prefix, 'kafka', 1)
    ? findMeantSecuritySetting(rest.join('.'), table)
    : undefined
}

/** Returns the typos that only the other settings reveal: in the name of a listener, and in MinIO's key. */
export function findContextTypos(settings: StartupSettings, env: NodeJS.ProcessEnv): string[] {
  const listeners = settings.value('listeners').map(text => text.split(':')[0]!.toLowerCase())
  const ofListeners = [...settings.given.values()].flatMap(({ name, text, origin }) => {
    const intended = listeners.map(one => findSplitName({ name, text }, one, settings)).find(Boolean)
    if (intended)
      return `${name} (${origin}) refers to an unknown listener${suggestionOf(name, [intended], origin)}`
    const [, typed = '', rest = ''] = /^listener\.name\.([^.]+)\.(.+)$/.exec(name) ?? []
    if (!KAFKA_SECURITY.test(findMeantSetting(name)?.name ?? '') || listeners.includes(typed)) return []
    if (settings.table.has(`${OWN}.${typed}.enable`)) return []
    // The brokers may share a file that has settings for the listeners BROKER1 and BROKER2.
    const letters = (text: string) => text.replace(/\d/g, '0')
    const meant = listeners.find(
      one =>
        one === typed.toLowerCase() ||
        (letters(one) !== letters(typed) && one.length > 4 && isTypo(typed, one, 1)),
    )
    const suggestion = meant && suggestionOf(name, [`listener.name.${meant}.${rest}`], origin)
    return suggestion ? `${name} (${origin}) refers to an unknown listener${suggestion}` : []
  })
  const { given } = settings
  const lacksKey = given.get(`${OWN}.s3.listeners`)?.text && !given.get(`${OWN}.s3.access.key.id`)?.text
  // Clients of MinIO use such variables too, so the port that development mode opens is no reason to stop.
  const isChosen = lacksKey && settings.isChosen(`${OWN}.s3.listeners`)
  const ofMinio = Object.keys(isChosen ? env : {})
    .filter(variable => env[variable] && MINIO_KEY.test(variable))
    .map(
      variable =>
        `${variable} is ignored, so S3 has no access key: set MINIO_ROOT_USER and MINIO_ROOT_PASSWORD`,
    )
  return [...ofListeners, ...ofMinio]
}

/**
 * Returns the intended name of a setting that would restrict a listener, if that name had not been split: in
 * a variable, the underscore of SASL_SSL must be doubled, and a hyphen is three underscores.
 */
function findSplitName(
  { name, text }: { name: string; text: string },
  listener: string,
  settings: StartupSettings,
): string | undefined {
  const prefix = `listener.name.${listener}.`
  const split = (words: string) => words.replace(/[_-]/g, '.')
  if (name.startsWith(prefix) || !split(name).startsWith(split(prefix))) return undefined
  const intended = prefix + name.slice(prefix.length)
  const meant = findMeantSetting(intended)
  if (meant?.name === 'sasl.jaas.config') {
    const general = namesFor(listener, meant.name, 'PLAIN').flatMap(one => settings.text(one) ?? [])[0]
    const usersOf = (config = '') => (validateJaasConfig(config) ? [] : [...jaasUsers(config).keys()])
    const own = usersOf(text)
    return own.length > 0 && usersOf(general).some(user => !own.includes(user)) ? intended : undefined
  }
  if (!meant || !LIMITS_CLIENTS.test(meant.name)) return undefined
  // A listener with SASL_SSL ignores the general setting for certificates.
  const fallback = meant.name === 'ssl.client.auth' ? 'none' : settings.text(meant.name)
  const inForce = splitCommaList(settings.text(intended) ?? fallback ?? '')
  const isAsStrict = inForce.length > 0 && inForce.every(item => splitCommaList(text).includes(item))
  return isAsStrict || text.trim() === '' ? undefined : intended
}

/** Returns why a client cannot set an unknown name, or undefined if the name may be a plugin's. */
export function validateUnknownName(name: string, table: SettingsTable): string | undefined {
  if (isOwnName(name)) return unknownOwnText(name, table)
  const meant = findMeantSecuritySetting(name, table)
  return meant && `is not a setting${suggestionOf(name, [meant], '')}`
}

/** Returns whether a name has our prefix, also misspelled, or after the prefix of a listener. */
function isOwnName(name: string): boolean {
  return ownWordsOf(name) !== undefined
}

/** Returns the words that follow our prefix. */
function ownWordsOf(name: string): string[] | undefined {
  const words = wordsOf(name)
  const at = words[0] === 'listener' || words[0] === 'kafka' ? Math.max(0, words.indexOf(OWN)) : 0
  const length = [1, 2].find(count => isTypo(words.slice(at, at + count).join(''), OWN, count === 1 ? 2 : 0))
  return length === undefined || words.length === at + length ? undefined : words.slice(at + length)
}

/** Says what to do about an unknown name with our prefix. The name and this text form a sentence. */
function unknownOwnText(name: string, table: SettingsTable, origin = ''): string {
  const similar = findSimilarOwn(name, table).map(one => withListenerOf(name, one))
  return `is not a setting${suggestionOf(name, similar, origin) || ': loggerhead config --all lists them'}`
}

function withListenerOf(typed: string, meant: string): string {
  return `${/^listener\.name\..+?\.(?=loggerhead\.)/.exec(typed)?.[0] ?? ''}${meant}`
}

/** Returns our settings that a name may mean, the most likely first. */
function findSimilarOwn(name: string, table: SettingsTable): string[] {
  const words = ownWordsOf(name)!
  const exact = [OWN, ...words].join('.')
  const known = [exact, words.join('.')].find(one => table.has(one))
  if (known) return [known]
  const tails = [...table.values()].flatMap(({ name, setting }) =>
    name.startsWith(`${OWN}.`) && !setting.internal ? name.slice(OWN.length + 1) : [],
  )
  const near = nearest(words, tails, 2)
  return (near.length > 0 ? near : similarNames(words.join('.'), tails))
    .slice(0, 2)
    .map(one => `${OWN}.${one}`)
}

/** Returns the security setting that an unknown name is meant to be, with the prefix of its listener. */
function findMeantSecuritySetting(name: string, table: SettingsTable): string | undefined {
  const all = wordsOf(name)
  // These are left over from the prefix of a variable: KAFKA_CGF_, or KAFKA_ in a file.
  const words = all.slice(all.findIndex(word => !/^(?:kafka|c[fg]{1,3}|conf(?:ig)?)$/.test(word)))
  if (words[0] === 'tls') words[0] = 'ssl'
  const plain = words.join('.')
  if (plain === TOLERATED) return undefined
  // KAFKA_USERS is a variable of applications.
  if (plain !== 'users' && OWN_SECURITY.test(`${OWN}.${plain}`) && table.has(`${OWN}.${plain}`))
    return `${OWN}.${plain}`
  if (isTypo(words[0] ?? '', 'authorizer', 2) || /\bauthori[sz]\w+\.class\b/.test(plain))
    return 'authorizer.class.name'
  if (plain === 'client.auth') return 'ssl.client.auth'
  const names = securityNamesOf(table).filter(one => KAFKA_SECURITY.test(one))
  const meant = nearest(words, names, 3)[0] ?? findWithOtherSeparators(words, table)
  if (meant !== undefined || !isTypo(words[0] ?? '', 'listener', 1)) return meant
  // The name of the listener and that of a mechanism may both have several words.
  const first = isTypo(words[1] ?? '', 'name', 1) ? 2 : 1
  for (let at = first + 1; at < words.length - 1; at++) {
    const [own] = words.slice(at).join('.') === TOLERATED ? [] : nearest(words.slice(at), names, 3)
    if (own?.match(/^(?:ssl|sasl|connections)\./))
      return `listener.name.${words.slice(first, at).join('.')}.${own}`
  }
  return undefined
}

/** Finds names such as `allowEveryoneIfNoAclFound` and `loggerheadcluster.secret`. */
function findWithOtherSeparators(words: readonly string[], table: SettingsTable): string | undefined {
  return securityNamesOf(table).find(name => isTypo(words.join(''), wordsOf(name).join(''), 1))
}

function securityNamesOf(table: SettingsTable): string[] {
  return [...table.values()].flatMap(({ name, ignored }) =>
    !ignored && (KAFKA_SECURITY.test(name) || OWN_SECURITY.test(name)) ? name : [],
  )
}

/**
 * Returns the names that differ from some words by a typo, by the order of the words, by a further word at
 * the end, or by one missing word. Fewer than `wordsMin` words say too little about the missing one.
 */
function nearest(words: readonly string[], names: readonly string[], wordsMin: number): string[] {
  const typed = words.join('.')
  const isNear = (name: string) => {
    if (isTypo(typed, name, name.length < 12 ? 1 : 2)) return true
    const wanted = name.split('.')
    const hasOnly = (some: readonly string[]) =>
      new Set(some.map(word => wanted.findIndex(one => isSameWord(word, one))).filter(at => at >= 0)).size ===
      some.length
    if (words.length === wanted.length + 1) return wanted.length > 1 && hasOnly(words.slice(0, -1))
    return words.length >= Math.min(wanted.length, Math.max(wordsMin, wanted.length - 1)) && hasOnly(words)
  }
  return names.filter(isNear).sort((a, b) => editDistance(typed, a) - editDistance(typed, b))
}

/** Returns whether two words are the same, but for a typo or an abbreviation such as `auth`. */
function isSameWord(a: string, b: string): boolean {
  return (
    a === b || (Math.min(a.length, b.length) > 3 && (a.startsWith(b) || b.startsWith(a) || isTypo(a, b, 1)))
  )
}

function isTypo(typed: string, word: string, changesMax: number): boolean {
  return Math.abs(typed.length - word.length) <= changesMax && editDistance(typed, word) <= changesMax
}

/**
 * Returns the security setting that is assigned inside a value. That happens after a backslash too many, and
 * after a word such as `export`. The options in `sasl.jaas.config` have such names too, but quoted values.
 */
function findSwallowed(raw: string, table: SettingsTable): string | undefined {
  const assigned = Array.from(raw.matchAll(/(?<![\w.])([\w.]{9,200}) ?=(?! ?")/g), ([, name]) => name!)
  if (assigned.length === 0) return undefined
  return securityNamesOf(table).find(name =>
    assigned.some(one => one.endsWith(name) || one === variableOf(name)),
  )
}

function suggestionOf(typed: string, meant: readonly string[], origin: string): string {
  if (meant.length === 0) return ''
  const spelled = meant.map(name => spelledFor(origin, name))
  // Otherwise the path would become the secret.
  if (wordsOf(typed).join('.') === `${meant[0]}.file`) return `: put the value itself into ${spelled[0]}`
  return `, did you mean ${spelled.join(' or ')}?`
}

/** Returns a name as a variable, if the typo was in one. */
function spelledFor(origin: string, name: string): string {
  if (!/^(?:KAFKA|LOGGERHEAD)_\w+$/.test(origin)) return name
  return variableOf(name, origin.startsWith('KAFKA_CFG_') ? 'KAFKA_CFG_' : 'KAFKA_')
}

function isOfFile(origin: string): boolean {
  return /:\d+$/.test(origin)
}

function wordsOf(name: string): string[] {
  return name.toLowerCase().match(/[a-z\d]+/g) ?? []
}
