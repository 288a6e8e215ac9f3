/** Decides where each listener gets its certificate, and finds the settings that a source lacks. */
import type { SettingValueOf } from '../broker-settings.ts'
import { namesFor, withoutListener } from '../listener-settings.ts'
import { hasTls, parseProtocolMap } from '../listeners.ts'
import type { StartupSettings } from '../startup-settings.ts'
import { ACME_NAMES_MAX } from './certificate-settings.ts'

export type CertificateSource = SettingValueOf<typeof SOURCE>

const SOURCE = 'loggerhead.certificates.source'
const PASSPHRASE = 'loggerhead.certificates.passphrase'

/**
 * Returns the source of a listener or a port. The links between brokers never use ACME, because anybody can
 * get a certificate from a public authority. They use the cluster's authority, unless they have a key store.
 */
export function certificateSourceOf(settings: StartupSettings, listener: string): CertificateSource {
  const source = settings.valueFor(listener, SOURCE)
  const { quorum, given } = settings
  if (listener !== quorum?.listener.name || source === 'cluster' || given.has(namesFor(listener, SOURCE)[0]!))
    return source
  const isMapped = parseProtocolMap(settings.value('listener.security.protocol.map')).has(listener)
  return quorum.secret === null || (isMapped && hasKeyStore(settings, listener)) ? 'file' : 'cluster'
}

export function hasKeyStore(settings: Pick<StartupSettings, 'valueFor'>, listener: string): boolean {
  const key = settings.valueFor(listener, 'ssl.keystore.key')
  return (settings.valueFor(listener, 'ssl.keystore.location') ?? key) !== null
}

/**
 * Returns whether a listener for clients may have this source. A node that is only a controller has no such
 * listener, but must order for the others.
 */
export function usesSource(settings: StartupSettings, source: CertificateSource): boolean {
  const ofLinks = settings.quorum && namesFor(settings.quorum.listener.name, SOURCE)[0]
  return choicesOf(settings).some(({ name, text }) => text === source && name !== ofLinks)
}

/** Returns whether the links or a listener need the cluster's authority. */
export function usesAuthority(settings: StartupSettings): boolean {
  const links = settings.quorum?.listener
  const isForLinks = links && hasTls(links) && certificateSourceOf(settings, links.name) === 'cluster'
  return isForLinks === true || usesSource(settings, 'cluster')
}

/** Returns a message for each setting with which a source cannot work. The broker must not start. */
export function certificateProblems(settings: StartupSettings): string[] {
  const { quorum } = settings
  const needs = (source: CertificateSource, isMissing: unknown, text: string) => {
    const choice = choicesOf(settings).find(one => one.text === source)
    return choice && isMissing ? [`${choice.name}=${source} (${choice.origin}): ${text}`] : []
  }
  const links = quorum && hasTls(quorum.listener) && certificateSourceOf(settings, quorum.listener.name)
  const ofLinks = quorum && settings.given.get(namesFor(quorum.listener.name, SOURCE)[0]!)
  if (ofLinks?.text === 'acme')
    return [
      `${ofLinks.name}=acme (${ofLinks.origin}): anyone can get a certificate from a public CA, so it ` +
        'cannot protect connections between brokers: use cluster or file',
    ]
  const value = settings.value.bind(settings)
  const secret = value('loggerhead.cluster.secret')
  const names = value('loggerhead.acme.names')
  const usesDns = value('loggerhead.acme.challenge') === 'dns-01'
  const acme = (isMissing: unknown, text: string) => needs('acme', isMissing, text)
  return [
    ...needs(
      'cluster',
      links === 'cluster' && !secret,
      'connections between brokers require loggerhead.cluster.secret: set the same long random value ' +
        'on every node',
    ),
    ...needs(
      'cluster',
      links !== 'cluster' && !secret && !value(PASSPHRASE),
      `the CA's key is stored encrypted: set ${PASSPHRASE} to a long random value`,
    ),
    ...acme(
      !value(PASSPHRASE),
      `private keys are stored encrypted: set ${PASSPHRASE} to the same long random value on every node`,
    ),
    ...acme(
      !value('loggerhead.acme.terms.accepted'),
      `read the terms of service of ${URL.parse(value('loggerhead.acme.directory.url'))?.host}, and set loggerhead.acme.terms.accepted=true`,
    ),
    ...acme(
      usesDns && !value('loggerhead.acme.dns.command'),
      'the dns-01 challenge requires loggerhead.acme.dns.command',
    ),
    ...acme(
      !usesDns && names.some(name => name.startsWith('*')),
      'a wildcard in loggerhead.acme.names requires loggerhead.acme.challenge=dns-01',
    ),
    ...acme(
      names.length > ACME_NAMES_MAX,
      `loggerhead.acme.names has more than ${ACME_NAMES_MAX} names: use a wildcard`,
    ),
    ...acme(
      !value('loggerhead.acme.eab.key.id') !== !value('loggerhead.acme.eab.hmac.key'),
      'set both loggerhead.acme.eab.key.id and loggerhead.acme.eab.hmac.key, or neither',
    ),
  ]
}

/** Returns `loggerhead.certificates.source` as it is given for all listeners, and for single ones. */
function choicesOf({ given }: StartupSettings) {
  return [...given.values()].filter(({ name }) => (withoutListener(name) ?? name) === SOURCE)
}
