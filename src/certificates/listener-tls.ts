/**
 * The certificates of a listener, as its settings say. Their files are read again from time to time, so that
 * new connections use new certificates without a restart.
 *
 * Open connections hide a bad certificate until they close. So each one is checked before it is used:
 *
 * - On the links between brokers, a certificate must pass every check. Otherwise the broker does not start.
 * - On a listener for clients, a fault is only a warning at the start. The broker does not know what its
 *   clients check, and the cluster still needs its replicas.
 * - A renewal that would add a fault is refused, and the old certificate stays in use.
 *
 * A certificate that renews itself was checked by `certificate-renewer`. Until the first one arrives, the
 * listener uses its key store if it has one, and otherwise refuses handshakes.
 */

import type { BackgroundTask, BackgroundTasks } from '../base/background-tasks.ts'
import { subjectNameOf } from '../base/certificates/subject-name.ts'
import type { Clock } from '../base/clock.ts'
import { type Disk, hasCode, readWhole } from '../base/disk.ts'
import { findPermissionAdvice, unreadableText } from '../base/file-permission.ts'
import type { Logger } from '../base/logger.ts'
import type { Network } from '../base/network.ts'
import type { TlsContext, TlsServer } from '../base/tls.ts'
import {
  type CertificateViolation,
  validateCertificateUse,
} from '../security/key-store/certificate-validation.ts'
import {
  certificatesIn,
  type KeyStoreIdentity,
  parseAuthorities,
  parseIdentity,
  readAuthorities,
  readIdentity,
} from '../security/key-store/key-store.ts'
import { KeyStoreError } from '../security/key-store/key-store-error.ts'
import { PrincipalRules } from '../security/principal-rules.ts'
import type { EffectiveName, SettingValueOf } from '../settings/broker-settings.ts'
import type { SecurityProtocol } from '../settings/listeners.ts'
import { hasKeyStore } from '../settings/security/certificate-sources.ts'
import { translateRestrictions } from '../settings/tls-ciphers.ts'
import { tlsSettings } from '../settings/tls-settings.ts'
import { validateHandshake } from './trial-handshake.ts'

/** Time in milliseconds between two looks at the files. */
const REREAD_MS = 10_000
/** Time in milliseconds until a client must have finished the handshake. */
const HANDSHAKE_MS = 10_000
/** A client may name any file as a store, such as a segment. */
const STORE_BYTES_MAX = 4 << 20

export const TRUST_SETTINGS = ['ssl.truststore.location', 'ssl.truststore.certificates'] as const

/** Reads the settings of a listener, as `Config` and `EffectiveSettings` do. */
export interface ListenerSettings {
  valueFor<N extends EffectiveName>(listener: string, name: N): SettingValueOf<N>
  /** Returns whether the listener has a value of its own. */
  hasOwn(listener: string, name: EffectiveName): boolean
}

export interface ListenerTlsOptions {
  readonly settings: ListenerSettings
  readonly disk: Disk
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  readonly logger: Logger
  /** The certificate must be valid for one of these hosts, if there are any. */
  readonly hosts?: readonly string[]
  /** The network for a trial handshake. Only the listener for other brokers has one. */
  readonly trialNetwork?: Network | undefined
  /** Undefined if the certificate comes from files. */
  readonly managed?: ManagedCertificate | undefined
}

/** The source of a certificate that renews itself. */
export interface ManagedCertificate extends Pick<TlsServer, 'answerChallenge'> {
  readonly source: 'acme' | 'cluster'
  readonly identity: () => KeyStoreIdentity | undefined
}

/** The certificates and rules that the settings of a listener amount to. */
interface Loaded {
  readonly context: TlsContext
  readonly identity: KeyStoreIdentity | undefined
}

/** The validity of a certificate that an operator must replace, in milliseconds since 1970. */
export interface CertificateValidity {
  readonly store: 'keystore' | 'truststore'
  readonly subject: string
  readonly startsAt: number
  readonly endsAt: number
}

export class ListenerTls implements TlsServer {
  readonly listener: string
  readonly handshakeMs = HANDSHAKE_MS
  /** Number of clients that could not connect, because the handshake has failed. */
  failures = 0
  readonly #options: ListenerTlsOptions
  readonly #protocol: SecurityProtocol
  #settings: ListenerSettings
  #loaded: Loaded
  /** The settings and files from which `#loaded` was made. */
  #source = ''
  #problem = ''
  /** The faults of the certificate in use that were logged last. */
  #warned = ''
  #task: BackgroundTask | undefined
  #validities: { of: Loaded; list: readonly CertificateValidity[] } | undefined
  #rules: { text: string; parsed: PrincipalRules } | undefined

  private constructor(
    options: ListenerTlsOptions,
    listener: string,
    protocol: SecurityProtocol,
    loaded: Loaded,
  ) {
    this.#options = options
    this.#settings = options.settings
    this.listener = listener
    this.#protocol = protocol
    this.#loaded = loaded
  }

  /** Reads the certificates. Throws a `KeyStoreError` that names the setting if they cannot be used. */
  static async open(
    options: ListenerTlsOptions,
    listener: string,
    protocol: SecurityProtocol = 'SSL',
  ): Promise<ListenerTls> {
    const { settings } = options
    const source = await sourceOf(settings, options, listener)
    const loaded = await load(settings, options, listener, protocol)
    const tls = new ListenerTls(options, listener, protocol, loaded)
    await tls.#requireAcceptable(loaded, settings)
    tls.#source = source
    tls.#warnOfFaults()
    tls.#task = options.tasks.start('certificate-reload', { everyMs: REREAD_MS }, () => tls.reread())
    return tls
  }

  get clientCertificates(): TlsServer['clientCertificates'] {
    return clientCertificatesOf(this.#settings, this.listener, this.#protocol)
  }

  /** Time in milliseconds at which the certificate ends. Undefined before the first one. */
  get endsAt(): number | undefined {
    return this.#loaded.identity?.endsAt
  }

  /** The subject of the certificate, as others see it. Undefined before the first one. */
  get subject(): string | undefined {
    const [own] = certificatesIn(this.#loaded.identity?.certificate ?? '')
    return own && subjectNameOf(own.raw)
  }

  /** The certificates in use that do not renew themselves: the key store's chain, and the authorities. */
  get validities(): readonly CertificateValidity[] {
    const of = this.#loaded
    if (this.#validities?.of !== of) {
      const chain = this.#options.managed ? undefined : of.identity?.certificate
      const list = [...validitiesOf('keystore', chain), ...validitiesOf('truststore', of.context.authorities)]
      this.#validities = { of, list }
    }
    return this.#validities.list
  }

  /** The certificate in use, for operators. */
  get status() {
    const source = this.#options.managed?.source ?? ('file' as const)
    return {
      source,
      chain: this.#loaded.identity?.certificate,
      problem: this.#problem || this.#warned || undefined,
    }
  }

  get answerChallenge(): TlsServer['answerChallenge'] {
    return this.#options.managed?.answerChallenge
  }

  readonly context = (): TlsContext => this.#loaded.context

  readonly failed = (client: string, cause: string): void => {
    const reason = this.#loaded.identity ? cause : 'the listener has no certificate yet'
    this.failures++
    const fields = { event: 'tls-failed', listener: this.listener, client, reason }
    this.#options.logger.limited(`tls ${client}`, fields, 'a client could not connect with TLS')
  }

  /** Returns the user with this certificate, or undefined if no rule has a name for it. */
  findUser(subject: string): string | undefined {
    const text = this.#settings.valueFor(this.listener, 'ssl.principal.mapping.rules')
    if (this.#rules?.text !== text) this.#rules = { text, parsed: PrincipalRules.parse(text)! }
    return this.#rules.parsed.nameOf(subject)
  }

  /** Takes the settings from another source, which may change while the broker runs. */
  follow(settings: ListenerSettings): void {
    this.#settings = settings
  }

  /** Reads the certificates again. If they cannot be used, the old ones stay. */
  async reread(): Promise<void> {
    const { logger } = this.#options
    const { listener } = this
    try {
      // Decrypting a store takes many milliseconds, so an unchanged one is left alone.
      const source = await sourceOf(this.#settings, this.#options, listener)
      if (source !== this.#source) await this.#renew()
      this.#source = source
      this.#problem = ''
    } catch (error) {
      const reason = reasonOf(error)
      const fields = { event: 'certificates-refused', listener, reason }
      if (reason !== this.#problem)
        logger.error(fields, `cannot use the new certificates, so the old ones remain in use: ${reason}`)
      this.#problem = reason
    }
    this.#warnOfFaults()
  }

  /**
   * Throws a `KeyStoreError` if these settings would not work, or would replace the certificate by one with
   * another subject or for other hosts.
   */
  async requireUsable(settings: ListenerSettings): Promise<void> {
    const loaded = await load(settings, this.#options, this.listener, this.#protocol)
    await this.#requireAcceptable(loaded, settings)
    if (this.#options.managed) return
    const identity = loaded.identity!
    const { subject, hosts } = this.#loaded.identity!
    const allows = (name: 'ssl.allow.dn.changes' | 'ssl.allow.san.changes') =>
      settings.valueFor(this.listener, name)
    if (identity.subject !== subject && !allows('ssl.allow.dn.changes'))
      throw new KeyStoreError(
        'the new certificate has a different subject: set ssl.allow.dn.changes=true to allow it',
      )
    if (identity.hosts !== hosts && !allows('ssl.allow.san.changes'))
      throw new KeyStoreError(
        'the new certificate is for different hosts: set ssl.allow.san.changes=true to allow it',
      )
  }

  close(): void {
    this.#task?.stop()
  }

  async #renew(): Promise<void> {
    const { listener } = this
    const loaded = await load(this.#settings, this.#options, listener, this.#protocol)
    if (JSON.stringify(loaded) === JSON.stringify(this.#loaded)) return
    await this.#requireAcceptable(loaded, this.#settings)
    this.#loaded = loaded
    const until = loaded.identity && new Date(loaded.identity.endsAt).toISOString()
    const fields = { event: 'certificates-changed', listener, until }
    this.#options.logger.info(fields, 'new connections now use the new certificates')
  }

  /** Throws a `KeyStoreError` if a certificate must not be used, by the rules at the top of this file. */
  async #requireAcceptable(loaded: Loaded, settings: ListenerSettings): Promise<void> {
    const { trialNetwork, managed } = this.#options
    if (managed) return
    const value = <N extends EffectiveName>(name: N) => settings.valueFor(this.listener, name)
    const tolerated = trialNetwork ? [] : this.#faultsOf(this.#loaded, settings).map(({ kind }) => kind)
    const fault = this.#faultsOf(loaded, settings).find(({ kind }) => !tolerated.includes(kind))
    if (fault) throw new KeyStoreError(`${keyPlaceOf(value)}: ${fault.text}`)
    if (!trialNetwork) return
    const clientCertificates = clientCertificatesOf(settings, this.listener, this.#protocol)
    const rules = { clientCertificates, handshakeMs: HANDSHAKE_MS }
    const reason = await validateHandshake(trialNetwork, loaded.context, rules)
    if (reason === undefined) return
    const path = value('ssl.truststore.location')
    const trust = path === null ? 'the trust store' : `ssl.truststore.location=${path}`
    throw new KeyStoreError(
      `${keyPlaceOf(value)}: this broker cannot complete a handshake with itself (${reason}): use a certificate whose CA is in ${trust}`,
    )
  }

  #faultsOf({ identity }: Loaded, settings: ListenerSettings): CertificateViolation[] {
    const { hosts = [], trialNetwork, clock } = this.#options
    if (!identity) return []
    const checksName = settings.valueFor(this.listener, 'ssl.endpoint.identification.algorithm') !== ''
    const isClient =
      trialNetwork !== undefined && clientCertificatesOf(settings, this.listener, this.#protocol) !== 'none'
    return validateCertificateUse(
      identity.certificate,
      { hosts: checksName ? hosts : [], isClient },
      clock.wall(),
    )
  }

  /** Logs the faults of the certificate in use when they change, as they do when it expires. */
  #warnOfFaults(): void {
    const { listener } = this
    const reason = this.#faultsOf(this.#loaded, this.#settings)
      .map(({ text }) => text)
      .join('; ')
    if (reason !== '' && reason !== this.#warned) {
      const fields = { event: 'certificate-invalid', listener, reason }
      this.#options.logger.warn(fields, `new connections to listener ${listener} may fail: ${reason}`)
    }
    this.#warned = reason
  }
}

/** Of certificates with one subject, such as an authority and its renewal, the last to expire counts. */
function validitiesOf(store: CertificateValidity['store'], pem = ''): CertificateValidity[] {
  const all = certificatesIn(pem).map(({ subject = '', validFromDate, validToDate }) => ({
    store,
    subject: subject.replaceAll('\n', ','),
    startsAt: validFromDate.getTime(),
    endsAt: validToDate.getTime(),
  }))
  return [...new Map(all.sort((a, b) => a.endsAt - b.endsAt).map(one => [one.subject, one])).values()]
}

/** Returns a text that changes whenever a setting for TLS or one of the files changes. */
async function sourceOf(
  settings: ListenerSettings,
  { disk, managed }: ListenerTlsOptions,
  listener: string,
): Promise<string> {
  const names = Object.keys(tlsSettings) as (keyof typeof tlsSettings)[]
  const files = (['ssl.keystore.location', 'ssl.truststore.location'] as const).map(name => {
    const path = settings.valueFor(listener, name)
    return path && readWhole(disk, path, STORE_BYTES_MAX).then(file => file.toString('base64'), String)
  })
  const values = names.map(name => settings.valueFor(listener, name))
  return JSON.stringify([values, managed?.identity()?.certificate, await Promise.all(files)])
}

async function load(
  settings: ListenerSettings,
  { disk, managed }: ListenerTlsOptions,
  listener: string,
  protocol: SecurityProtocol,
): Promise<Loaded> {
  const value = <N extends EffectiveName>(name: N) => settings.valueFor(listener, name)
  const hasFile = !managed || hasKeyStore(settings, listener)
  const identity = managed?.identity() ?? (hasFile ? await loadIdentity(value, disk) : undefined)
  const authorities = await loadAuthorities(value, disk)
  const asks = clientCertificatesOf(settings, listener, protocol)
  if (asks !== 'none' && authorities === undefined) {
    const what = `ssl.client.auth=${asks} requires the CAs that sign client certificates`
    throw new KeyStoreError(`${what}: set ssl.truststore.location`)
  }
  const restrictions = translateRestrictions({
    versions: value('ssl.enabled.protocols'),
    newest: value('ssl.protocol'),
    ciphers: value('ssl.cipher.suites'),
  })
  if (typeof restrictions === 'string') throw new KeyStoreError(restrictions)
  const { key, certificate } = identity ?? {}
  return { identity, context: { key, certificate, authorities, ...restrictions } }
}

type ReadValue = <N extends EffectiveName>(name: N) => SettingValueOf<N>

/** Returns the setting that has the certificate, for a message. */
function keyPlaceOf(value: ReadValue): string {
  const path = value('ssl.keystore.location')
  return path === null ? 'ssl.keystore.certificate.chain' : `ssl.keystore.location=${path}`
}

async function loadIdentity(value: ReadValue, disk: Disk): Promise<KeyStoreIdentity> {
  const path = value('ssl.keystore.location')
  const key = value('ssl.keystore.key')
  const chain = value('ssl.keystore.certificate.chain')
  const keyPassword = value('ssl.key.password')
  if (path !== null && (key ?? chain) !== null)
    throw new KeyStoreError('ssl.keystore.location and ssl.keystore.key are both set: remove one of them')
  if (path !== null) {
    return readKeyStoreFile('ssl.keystore.location', path, disk, value('ssl.keystore.type'), file =>
      readIdentity(file, value('ssl.keystore.password'), keyPassword),
    )
  }
  if (key === null || chain === null)
    throw new KeyStoreError(
      'no certificate is configured: set ssl.keystore.location, or set loggerhead.certificates.source to acme or cluster',
    )
  return explained('ssl.keystore.key', () => parseIdentity(key, chain, keyPassword))
}

export async function loadAuthorities(value: ReadValue, disk: Disk): Promise<string | undefined> {
  const path = value('ssl.truststore.location')
  const text = value('ssl.truststore.certificates')
  if (path !== null) {
    return readKeyStoreFile('ssl.truststore.location', path, disk, value('ssl.truststore.type'), file =>
      readAuthorities(file, value('ssl.truststore.password')),
    )
  }
  return text === null ? undefined : explained('ssl.truststore.certificates', () => parseAuthorities(text))
}

/** Reads the file of a setting. Throws a `KeyStoreError` that names both. */
export async function readKeyStoreFile<T>(
  setting: string,
  path: string,
  disk: Disk,
  type: string,
  read: (file: Buffer) => T,
): Promise<T> {
  const place = `${setting}=${path}`
  let file: Buffer
  try {
    file = await readWhole(disk, path, STORE_BYTES_MAX)
  } catch (error) {
    if (findPermissionAdvice(error)) throw new KeyStoreError(`${place} ${unreadableText(error)}`)
    throw new KeyStoreError(`${place}: ${hasCode(error, 'ENOENT') ? 'the file does not exist' : error}`)
  }
  return explained(place, () => {
    const isPem = file.includes('-----BEGIN ')
    if (type.toUpperCase() === (isPem ? 'PKCS12' : 'PEM'))
      throw new KeyStoreError(`it is not in ${type} format`)
    return read(file)
  })
}

/** Adds the setting to the reason why a store cannot be used. */
function explained<T>(place: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw new KeyStoreError(`${place}: ${reasonOf(error)}`)
  }
}

function reasonOf(error: unknown): string {
  return error instanceof KeyStoreError ? error.message : String(error)
}

/**
 * Returns whether clients show a certificate. As in Kafka, those that log in need none, unless the settings
 * of this listener itself demand one.
 */
export function clientCertificatesOf(
  settings: ListenerSettings,
  listener: string,
  protocol: SecurityProtocol,
): TlsServer['clientCertificates'] {
  const isMeant = protocol !== 'SASL_SSL' || settings.hasOwn(listener, 'ssl.client.auth')
  return isMeant ? settings.valueFor(listener, 'ssl.client.auth') : 'none'
}
