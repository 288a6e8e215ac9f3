/**
 * Finds security settings that have no effect without another one. An operator with such a setting believes
 * that the broker is protected.
 *
 * Kafka's own settings only get a warning, because many compose files for Apache Kafka have spare ones.
 */
import { findMeantSetting, namesFor } from '../listener-settings.ts'
import { hasSasl, hasTls, type ListenerConfig } from '../listeners.ts'
import { allListenersOf } from '../quorum.ts'
import type { StartupSettings } from '../startup-settings.ts'
import { usesSource } from './certificate-sources.ts'

const USE_SASL = 'use SASL_PLAINTEXT or SASL_SSL on a listener'

/** Returns a message if the settings have users, but nothing asks for a login. The broker must not start. */
export function validateUsersHaveLogin(settings: StartupSettings): string | undefined {
  if (!settings.value('loggerhead.users') || settings.listeners.some(hasSasl)) return undefined
  // Access rules make the ports for metrics and keys ask for passwords.
  if (hasRules(settings) && !settings.value('allow.everyone.if.no.acl.found')) return undefined
  const { origin } = settings.given.get('loggerhead.users')!
  const example = `listeners=SASL_PLAINTEXT://localhost:9092${origin.startsWith('create') ? ', or use the users option (--user with loggerhead run)' : ''}`
  return (
    `loggerhead.users (${origin}): no listener requires authentication, so anyone could connect without ` +
    `a password; ${USE_SASL}, as in ${example}`
  )
}

/** Returns a message if the S3 API is served with half of its fixed key. The broker must not start. */
export function validateS3Key(given: StartupSettings['given']): string[] {
  const names = ['loggerhead.s3.access.key.id', 'loggerhead.s3.secret.access.key']
  const [half, other] = names.flatMap(name => (given.get(name)?.text ? given.get(name)! : []))
  if (!half || other || !given.get('loggerhead.s3.listeners')?.text) return []
  const missing = names.find(name => name !== half.name)
  return [
    `${half.name} (${half.origin}): an access key consists of an id and a secret; set ${missing} too, or ` +
      'neither',
  ]
}

/** Returns a warning for each kind of protection that the settings prepare, but do not turn on. */
export function unusedSecurityWarnings(settings: StartupSettings): string[] {
  const all = allListenersOf(settings)
  const warn = (isIdle: boolean, isMeant: (name: string) => boolean, text: string): string[] => {
    const names = isIdle ? changedSettings(settings, isMeant) : []
    return names.length === 0 ? [] : [`${names.join(', ')}: no effect, because ${text}`]
  }
  const meant = (pattern: RegExp) => (name: string) =>
    pattern.test(findMeantSetting(name, settings.table)?.name ?? '')
  return [
    ...warn(
      !all.some(hasSasl),
      meant(/^sasl\.(enabled\.mechanisms|jaas\.config|oauthbearer\.jwks\.endpoint\.url)$/),
      `no listener requires authentication; ${USE_SASL}`,
    ),
    ...warn(
      !all.some(hasTls) && !hasPortWithTls(settings),
      meant(
        /^ssl\.(keystore\.(location|key)|truststore\.(location|certificates)|client\.auth)$|^loggerhead\.certificates\.source$/,
      ),
      'no listener uses TLS; use SSL or SASL_SSL on a listener',
    ),
    ...warn(
      !usesSource(settings, 'acme'),
      name => name.startsWith('loggerhead.acme.'),
      'no listener uses loggerhead.certificates.source=acme',
    ),
    ...warn(
      ignoresClientAuth(settings),
      name => name === 'ssl.client.auth',
      'a SASL_SSL listener requests client certificates only with listener.name.NAME.ssl.client.auth',
    ),
    ...warn(
      !hasRules(settings),
      name => name === 'super.users' || name === 'allow.everyone.if.no.acl.found',
      'ACLs are not enforced until authorizer.class.name is set',
    ),
    ...warn(
      true,
      name =>
        meant(/^(ssl|sasl)\.|^loggerhead\.certificates\.source$/)(name) &&
        isForUnknownListener(name, settings),
      'listeners does not define that name',
    ),
  ]
}

/** Returns the names and sources of some settings, except those that only repeat the default. */
function changedSettings({ given, table }: StartupSettings, isMeant: (name: string) => boolean): string[] {
  return [...given.values()]
    .filter(({ name, text }) => isMeant(name) && text !== findMeantSetting(name, table)?.setting.default)
    .map(({ name, origin }) => `${name} (${origin})`)
}

/** Returns whether `ssl.client.auth` is meant for listeners with SASL_SSL, which ignore it as in Kafka. */
function ignoresClientAuth({ listeners, given }: StartupSettings): boolean {
  const encrypted = listeners.filter(hasTls)
  const hasOwn = ({ name }: ListenerConfig) => given.has(namesFor(name, 'ssl.client.auth')[0]!)
  return encrypted.length > 0 && encrypted.every(listener => hasSasl(listener) && !hasOwn(listener))
}

/**
 * Returns whether a setting has the prefix of a listener that is neither Kafka's nor the port of a service.
 */
function isForUnknownListener(name: string, settings: StartupSettings): boolean {
  if (!name.startsWith('listener.name.')) return false
  const port = name.split('.')[2]
  if (port === 'http' || settings.table.get(`loggerhead.${port}.listeners`)?.setting.tlsScheme) return false
  return !settings.value('listeners').some(text => name.startsWith(namesFor(text.split(':')[0]!, '')[0]!))
}

/** Returns whether the port for metrics or that of a service has TLS. */
function hasPortWithTls(settings: StartupSettings): boolean {
  const isSecure = [...settings.given.values()].some(({ name, text }) => {
    const scheme = settings.table.get(name)?.setting.tlsScheme
    return scheme !== undefined && text.includes(`${scheme}://`)
  })
  return isSecure || settings.value('loggerhead.http.tls.enable')
}

function hasRules(settings: StartupSettings): boolean {
  return settings.value('authorizer.class.name') !== ''
}
