/** Checks the settings for logins, for each listener with SASL. */
import { hasSasl, isLoopback, type ListenerConfig } from './listeners.ts'
import type { StartupSettings } from './startup-settings.ts'

/** The mechanisms that the broker knows. */
const KNOWN = ['OAUTHBEARER', 'PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512']

/** Returns what is wrong with the mechanisms of the listeners. */
export function loginProblems(listeners: readonly ListenerConfig[], settings: StartupSettings): string[] {
  return listeners.filter(hasSasl).flatMap(({ name }) => {
    const names = settings.valueFor(name, 'sasl.enabled.mechanisms')
    const unknown = names.filter(one => !KNOWN.includes(one))
    if (names.length > 0 && unknown.length === 0)
      return names.includes('OAUTHBEARER') ? tokenProblems(name, settings) : []
    const given = `sasl.enabled.mechanisms=${names.join(',')}`
    return [`${given} for the listener ${name}: must be a list of ${KNOWN.join(', ')}`]
  })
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
  const remedy = `For development, ${unsigned} accepts tokens without a signature`
  return [`${keys} for the listener ${listener}: must be set, because of OAUTHBEARER. ${remedy}`]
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
      : `${expected} for the listener ${listener}: must be set, because of ${waiver}=false`,
  )
}

/** Returns what is unsafe, but is not refused, because many compose files for Apache Kafka have it. */
export function loginWarnings(listeners: readonly ListenerConfig[], settings: StartupSettings): string[] {
  return [...passwordWarnings(listeners, settings), ...audienceWarnings(listeners, settings)]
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
        `the listener ${name} accepts tokens that were made for other services. To prevent that, set ${expected}`,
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
      return `${given}: others in the network can read the passwords of clients. To prevent that, ${remedy}`
    })
}
