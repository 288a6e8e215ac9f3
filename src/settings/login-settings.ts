/** Checks the settings for logins, for each listener with SASL. */
import { validateJaasConfig } from './jaas.ts'
import { namesFor } from './listener-settings.ts'
import { hasSasl, isLoopback, type ListenerConfig } from './listeners.ts'
import type { StartupSettings } from './startup-settings.ts'

/** The mechanisms that the broker knows. */
const KNOWN = ['OAUTHBEARER', 'PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']

/**
 * Returns the mechanisms that a listener offers. In a container, these are not all that its settings name: a
 * compose file for Kafka may enable Kerberos, or tokens without a signature, beside the logins that it is
 * used for. Such a mechanism stays off, so that nobody gets in with it.
 */
export function offeredMechanisms(listener: string, settings: StartupSettings): readonly string[] {
  const names = settings.valueFor(listener, 'sasl.enabled.mechanisms')
  return names.filter(name => findReasonForOff(listener, name, settings) === undefined)
}

function findReasonForOff(
  listener: string,
  mechanism: string,
  settings: StartupSettings,
): string | undefined {
  if (!settings.value('loggerhead.container')) return undefined
  if (mechanism === 'GSSAPI') return `Kerberos is not supported. Use one of ${KNOWN.join(', ')}`
  // Only Kafka needs this setting. Without it, the operator has more likely forgotten the keys.
  const isForKafka = settings.given.has(namesFor(listener, 'sasl.jaas.config', mechanism)[0]!)
  const isConfigured =
    settings.valueFor(listener, 'sasl.oauthbearer.jwks.endpoint.url') ||
    settings.valueFor(listener, 'loggerhead.oauthbearer.unsigned.enable')
  if (mechanism !== 'OAUTHBEARER' || !isForKafka || isConfigured) return undefined
  return (
    'set sasl.oauthbearer.jwks.endpoint.url. For development, ' +
    'LOGGERHEAD_OAUTHBEARER_UNSIGNED_ENABLE=true accepts unsigned tokens'
  )
}

/** Returns what is wrong with the mechanisms of the listeners. */
export function loginProblems(listeners: readonly ListenerConfig[], settings: StartupSettings): string[] {
  const servesSomeone = listeners.some(
    one => !hasSasl(one) || offeredMechanisms(one.name, settings).length > 0,
  )
  return listeners.filter(hasSasl).flatMap(({ name }) => {
    const names = settings.valueFor(name, 'sasl.enabled.mechanisms')
    const checked = servesSomeone ? offeredMechanisms(name, settings) : names
    if (names.length > 0 && checked.every(one => KNOWN.includes(one)))
      return [
        ...(checked.includes('PLAIN') ? jaasProblems(name, settings) : []),
        ...(checked.includes('OAUTHBEARER') ? tokenProblems(name, settings) : []),
      ]
    const given = `sasl.enabled.mechanisms=${names.join(',')}`
    return [`${given} for the listener ${name}: must be a list of ${KNOWN.join(', ')}`]
  })
}

function jaasProblems(listener: string, { given }: StartupSettings): string[] {
  const [config] = namesFor(listener, 'sasl.jaas.config', 'PLAIN').flatMap(name => given.get(name) ?? [])
  const problem = config && validateJaasConfig(config.text)
  if (!problem) return []
  const form = 'PlainLoginModule required user_NAME="PASSWORD";'
  return [`${config.name} (${config.origin}) for the listener ${listener}, ${problem}: the form is ${form}`]
}

/**
 * Returns the problem with the tokens that a listener accepts. It must be clear whether they need a
 * signature: a broker with a forgotten setting must not accept forged ones.
 */
function tokenProblems(listener: string, settings: StartupSettings): string[] {
  const keys = 'sasl.oauthbearer.jwks.endpoint.url'
  const unsigned = 'loggerhead.oauthbearer.unsigned.enable=true'
  const isUnsigned = settings.valueFor(listener, 'loggerhead.oauthbearer.unsigned.enable')
  if (!settings.valueFor(listener, keys) === isUnsigned)
    return isUnsigned ? [] : claimProblems(listener, settings)
  if (isUnsigned) return [`${keys} for the listener ${listener}: must not be set together with ${unsigned}`]
  const remedy = `For development, ${unsigned} accepts unsigned tokens`
  return [`${keys} for the listener ${listener}: must be set when OAUTHBEARER is enabled. ${remedy}`]
}

/** The claims of a signed token that the broker checks only if it knows what to expect. */
const CLAIMS = [
  { expected: 'sasl.oauthbearer.expected.audience', waiver: 'sasl.oauthbearer.allow.unverified.audience' },
  { expected: 'sasl.oauthbearer.expected.issuer', waiver: 'sasl.oauthbearer.allow.unverified.issuer' },
] as const

/** Returns a problem for each claim that a listener must check, but cannot. */
function claimProblems(listener: string, settings: StartupSettings): string[] {
  return CLAIMS.flatMap(({ expected, waiver }) =>
    settings.valueFor(listener, waiver) || settings.valueFor(listener, expected)?.length
      ? []
      : `${expected} for the listener ${listener}: must be set, or tokens meant for others would ` +
        `be accepted. To accept them anyway, set ${waiver}=true`,
  )
}

/** Returns what the operator has chosen although it is unsafe, and the mechanisms that stay off. */
export function loginWarnings(listeners: readonly ListenerConfig[], settings: StartupSettings): string[] {
  return [passwordWarnings, audienceWarnings, mechanismWarnings].flatMap(of => of(listeners, settings))
}

function mechanismWarnings(listeners: readonly ListenerConfig[], settings: StartupSettings): string[] {
  return listeners.filter(hasSasl).flatMap(({ name }) =>
    settings.valueFor(name, 'sasl.enabled.mechanisms').flatMap(mechanism => {
      const reason = findReasonForOff(name, mechanism, settings)
      return reason
        ? `the listener ${name} rejects authentication with ${mechanism} (sasl.enabled.mechanisms): ` +
            `${reason}`
        : []
    }),
  )
}

function audienceWarnings(listeners: readonly ListenerConfig[], settings: StartupSettings): string[] {
  const { expected } = CLAIMS[0]
  return listeners
    .filter(hasSasl)
    .filter(({ name }) => settings.valueFor(name, 'sasl.enabled.mechanisms').includes('OAUTHBEARER'))
    .filter(({ name }) => settings.valueFor(name, 'sasl.oauthbearer.jwks.endpoint.url'))
    .filter(({ name }) => !settings.valueFor(name, expected)?.length)
    .map(
      ({ name }) =>
        `the listener ${name} accepts tokens that were issued for other services. To prevent that, set ` +
        `${expected}`,
    )
}

/** Returns a warning for each listener on which others in the network can read passwords. */
function passwordWarnings(listeners: readonly ListenerConfig[], settings: StartupSettings): string[] {
  return listeners
    .filter(({ protocol, host }) => protocol === 'SASL_PLAINTEXT' && !isLoopback(host))
    .filter(({ name }) => settings.valueFor(name, 'sasl.enabled.mechanisms').includes('PLAIN'))
    .map(({ name, host, port }) => {
      const mechanisms = settings.valueFor(name, 'sasl.enabled.mechanisms').join(',')
      const given = `listeners=${name}://${host}:${port} with sasl.enabled.mechanisms=${mechanisms}`
      const remedy = 'use the protocol SASL_SSL instead of SASL_PLAINTEXT, or SCRAM-SHA-512 instead of PLAIN'
      return `${given}: client passwords are sent over the network unencrypted. To prevent that, ${remedy}`
    })
}
