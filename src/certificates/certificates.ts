/** Keeps the certificates of all listeners and ports with TLS, from the start of the broker to its end. */

import type { BackgroundTasks } from '../base/background-tasks.ts'
import { loadAsn1 } from '../base/certificates/der-reader.ts'
import type { HostProcess } from '../base/host-process.ts'
import { LOCAL_HOSTS } from '../base/ip-address.ts'
import type { Logger } from '../base/logger.ts'
import { canonicalName } from '../base/network.ts'
import type { World } from '../base/world.ts'
import type { PeerTls } from '../cluster/links/peer-tls.ts'
import { KafkaError } from '../protocol/errors.ts'
import { certificatesIn, type KeyStoreIdentity, parseAuthorities } from '../security/key-store/key-store.ts'
import { KeyStoreError } from '../security/key-store/key-store-error.ts'
import type { EffectiveName, SettingValueOf } from '../settings/broker-settings.ts'
import type { ListenerConfig } from '../settings/listeners.ts'
import type { Config } from '../settings/load.ts'
import { ConfigError } from '../settings/load.ts'
import { allListenersOf, isWildcard, registeredAddress } from '../settings/quorum.ts'
import {
  certificateSourceOf,
  hasKeyStore,
  usesAuthority,
  usesSource,
} from '../settings/security/certificate-sources.ts'
import { superUsersOf } from '../settings/security/super-users.ts'
import type { CertificateRenewer, ManagedNode } from './certificate-renewer.ts'
import type { CertificateCommand } from './certificate-status.ts'
import {
  type ListenerSettings,
  ListenerTls,
  loadAuthorities,
  type ManagedCertificate,
  readKeyStoreFile,
  TRUST_SETTINGS,
} from './listener-tls.ts'

export interface CertificatesOptions
  extends Pick<World, 'disk' | 'clock' | 'random' | 'network' | 'openDns'> {
  readonly tasks: BackgroundTasks
  readonly config: Config
  readonly logger: Logger
  readonly host?: Pick<HostProcess, 'machineName'>
}

/** The ports that answer before the cluster has a certificate: those for health, and for challenges. */
const EARLY_PORTS = ['http', 'acme']

type FixedSettings = { readonly [N in EffectiveName]?: SettingValueOf<N> }

/**
 * The settings of links with the cluster's authority. Only the proof of the secret lets a broker in, and only
 * TLS 1.3 always binds that proof to one session (RFC 9266).
 */
const BOUND_LINKS: FixedSettings = {
  'ssl.client.auth': 'none',
  'ssl.enabled.protocols': ['TLSv1.3'],
  'ssl.protocol': 'TLSv1.3',
}

const NO_KEY_STORE: FixedSettings = { 'ssl.keystore.location': null, 'ssl.keystore.key': null }

export class Certificates {
  readonly byListener = new Map<string, ListenerTls>()
  /** The certificates of the ports for HTTP and of services, by the name of the port. */
  readonly byPort = new Map<string, ListenerTls>()
  /** Undefined if all certificates come from files. */
  renewer: CertificateRenewer | undefined
  readonly #options: CertificatesOptions
  readonly #config: Config
  readonly #hostsOfPorts = new Set<string>()
  /** On a dedicated controller, the general trust store, which the brokers usually use for clients. */
  #generalAuthorities: string | undefined
  #lend: (() => void) | undefined
  #borrowed: KeyStoreIdentity | undefined

  /** Has no listeners, and only certificates from files. A broker needs `open`. */
  constructor(options: CertificatesOptions) {
    this.#options = options
    this.#config = options.config
  }

  /** The certificates of all listeners and ports. */
  get all(): ListenerTls[] {
    return [...this.byListener.values(), ...this.byPort.values()]
  }

  /** Whether clients can connect with TLS, to a listener or to a port. */
  get hasTlsClients(): boolean {
    return this.byPort.size > 0 || this.#config.listeners.some(({ name }) => this.byListener.has(name))
  }

  /** How the brokers of the cluster encrypt the links between them, or null if they do not. */
  get ofBrokers(): PeerTls | null {
    const name = this.#config.quorum?.listener.name
    const server = name === undefined ? undefined : this.byListener.get(name)
    if (!server) return null
    const { context, handshakeMs, failed, clientCertificates } = server
    const isOptional = this.#config.value('loggerhead.cluster.tls.optional')
    const checksName = this.#config.valueFor(server.listener, 'ssl.endpoint.identification.algorithm') !== ''
    const acceptsAnyCertificate = certificateSourceOf(this.#config, server.listener) === 'cluster'
    return {
      server: { context, handshakeMs, failed, clientCertificates, acceptsPlain: isOptional },
      client: { context, checksName, acceptsAnyCertificate },
      isOptional,
      needsSecret: acceptsAnyCertificate || this.#config.quorum?.listener.protocol === 'SASL_SSL',
      isBroker: subject => this.#mayJoin(server, subject),
    }
  }

  /**
   * Returns whether a trusted certificate may join as a broker, which is above all access rules. If the links
   * may accept the certificate of a client, only that of a super user may.
   */
  #mayJoin(links: ListenerTls, subject: string): boolean {
    const config = this.#config
    const isSuperUser = (name: string) => superUsersOf(config).has(`User:${links.findUser(name)}`)
    if (config.value('authorizer.class.name') === '' || isSuperUser(subject)) return true
    // A dedicated controller cannot see the brokers' stores. But if they share a CA with their clients, they
    // have admitted this node only because it is a super user.
    if (config.listeners.length === 0) {
      if (links.subject !== undefined && isSuperUser(links.subject)) return false
      if (TRUST_SETTINGS.every(name => config.valueFor('', name) === config.valueFor(links.listener, name)))
        return false
    }
    const ofClients = this.all
      .filter(tls => tls !== links && tls.clientCertificates !== 'none')
      .map(tls => tls.context().authorities)
      .concat(this.#generalAuthorities)
      .flatMap(pem => certificatesIn(pem ?? ''))
    return !certificatesIn(links.context().authorities ?? '').some(own =>
      ofClients.some(other => other.publicKey.equals(own.publicKey) || other.checkIssued(own)),
    )
  }

  /** Reads the certificates. Throws a `ConfigError` with all problems if some of them cannot be used. */
  static async open(options: CertificatesOptions): Promise<Certificates> {
    const { config, network } = options
    const problems: string[] = []
    const certificates = new Certificates(options)
    if (usesSource(config, 'acme') || usesAuthority(config)) await certificates.#openRenewer()
    const controller = config.quorum?.listener
    for (const listener of allListenersOf(config)) {
      const { name, protocol } = listener
      if (protocol !== 'SSL' && protocol !== 'SASL_SSL') continue
      const managed = certificates.#managedOf(name, listener === controller)
      const own = {
        settings: settingsOf(config, name, config),
        hosts: hostsOf(config, listener),
        trialNetwork: listener === controller && !managed ? network : undefined,
        managed,
      }
      try {
        certificates.byListener.set(name, await ListenerTls.open({ ...options, ...own }, name, protocol))
      } catch (error) {
        if (!(error instanceof KeyStoreError)) throw error
        problems.push(`listener ${name} requires TLS: ${error.message}`)
      }
    }
    // The settings may be shared with the brokers, and name a store that only those have.
    if (config.listeners.length === 0)
      certificates.#generalAuthorities = await loadAuthorities(
        name => config.valueFor('', name),
        options.disk,
      ).catch(() => undefined)
    if (problems.length === 0) return certificates
    certificates.close()
    throw new ConfigError(problems)
  }

  /**
   * Reads the certificates of a port whose clients use these hosts. They are those of the listeners, unless
   * `listener.name.NAME.*` has others. Throws a `KeyStoreError`.
   */
  async openPort(name: string, hosts: readonly string[]): Promise<ListenerTls> {
    for (const host of hosts) this.#hostsOfPorts.add(host)
    const managed = this.#managedOf(name, EARLY_PORTS.includes(name))
    // Clients log in here with a password. So they show a certificate only if the settings with the prefix
    // demand it, as for a listener with logins.
    const { disk, clock, tasks, logger } = this.#options
    const tls = await ListenerTls.open(
      { settings: this.#config, disk, clock, tasks, logger, managed },
      name,
      'SASL_SSL',
    )
    this.byPort.set(name, tls)
    return tls
  }

  /** Calls `send` with each managed certificate of the HTTP port, which the supervisor of workers serves. */
  lend(send: (identity: KeyStoreIdentity) => void): void {
    const managed = this.#config.value('loggerhead.http.tls.enable')
      ? this.#managedOf('http', true)
      : undefined
    this.#lend = () => {
      const identity = managed?.identity()
      if (identity) send(identity)
    }
    this.#lend()
  }

  /** Uses the certificate that a worker lends. The supervisor has no metadata, and so no renewer. */
  borrow(identity: KeyStoreIdentity): Promise<void> {
    this.#borrowed = identity
    return this.reread()
  }

  /** Returns the check of the certificates that renew themselves. A broker without one is not ready. */
  health(): { name: string; ok: boolean; reason?: string }[] {
    if (!this.renewer) return []
    const lacking = this.all.filter(({ endsAt }) => endsAt === undefined).map(({ listener }) => listener)
    const reasons = this.renewer.status().flatMap(({ source, problem, leftOut }) => {
      const names = Object.keys(leftOut)
      const reason = problem ?? (names.length > 0 ? `${names.join(', ')} not covered` : undefined)
      return reason === undefined ? [] : `${source}: ${reason}`
    })
    if (lacking.length > 0) reasons.unshift(`no certificate yet for ${lacking.join(', ')}`)
    const check = { name: 'certificates', ok: lacking.length === 0 }
    return [reasons.length === 0 ? check : { ...check, reason: reasons.join('; ') }]
  }

  /**
   * Follows the metadata from now on: the settings that change while the broker runs, and the certificates
   * that renew themselves. Throws a `ConfigError` if the passphrase is wrong.
   */
  async start(node: ManagedNode, settings: ListenerSettings): Promise<void> {
    for (const tls of this.byListener.values()) tls.follow(settingsOf(this.#config, tls.listener, settings))
    await this.renewer?.start(node)
    await this.reread()
  }

  /** Carries out the request of an operator. Rejects with a `KafkaError` that says why it cannot. */
  async run(command: CertificateCommand): Promise<void> {
    if (this.renewer) return this.renewer.run(command)
    const text =
      'automatic certificate renewal is not enabled: replace the files, or set ' +
      'loggerhead.certificates.source'
    throw new KafkaError('INVALID_REQUEST', text)
  }

  /** Reads all certificates again, because a setting has changed. */
  async reread(): Promise<void> {
    for (const tls of this.all) await tls.reread()
    this.#lend?.()
  }

  /** Throws a `KeyStoreError` if a listener could not use the certificates in these settings. */
  async requireUsable(settings: ListenerSettings): Promise<void> {
    for (const tls of this.byListener.values())
      await tls.requireUsable(settingsOf(this.#config, tls.listener, settings))
  }

  close(): void {
    this.renewer?.close()
    for (const tls of this.byListener.values()) tls.close()
  }

  async #openRenewer(): Promise<void> {
    const { config, disk } = this.#options
    loadAsn1() // must precede the import
    const { CertificateRenewer } = await import('./certificate-renewer.ts')
    const path = usesSource(config, 'acme') ? config.value('loggerhead.acme.ca.file') : null
    const read = (file: Buffer) => parseAuthorities(String(file))
    const authorities = path
      ? await readKeyStoreFile('loggerhead.acme.ca.file', path, disk, 'PEM', read).catch(({ message }) => {
          throw new ConfigError([message])
        })
      : undefined
    const own = { authorities, hosts: () => this.#hosts(), onChange: () => this.reread() }
    this.renewer = new CertificateRenewer({ ...this.#options, ...own })
  }

  /** `isEarly` says that the listener must work before the cluster has a certificate. */
  #managedOf(listener: string, isEarly: boolean): ManagedCertificate | undefined {
    const { renewer } = this
    const source = listener === 'acme' ? 'acme' : certificateSourceOf(this.#config, listener)
    if (source === 'file') return undefined
    if (!renewer) return { source, identity: () => this.#borrowed }
    const needsFallback = isEarly && !hasKeyStore(settingsOf(this.#config, listener, this.#config), listener)
    // Links have a key store only while they change over. Nodes that still use files accept nothing else.
    if (listener === this.#config.quorum?.listener.name && !needsFallback)
      return { source, identity: () => undefined }
    const answers = source === 'acme' && this.#config.value('loggerhead.acme.challenge') === 'tls-alpn-01'
    return {
      source,
      identity: () =>
        (source === 'acme' ? renewer.acme : renewer.authority)?.identity ??
        (needsFallback ? renewer.fallback : undefined),
      answerChallenge: answers ? name => renewer.acme?.answerTls(name) : undefined,
    }
  }

  /** Returns the names and addresses under which others may reach this broker. */
  #hosts(): string[] {
    const { config, host } = this.#options
    const hosts = [
      ...allListenersOf(config).flatMap(listener => [...hostsOf(config, listener), listener.host]),
      ...this.#hostsOfPorts,
      // A worker does not open the HTTP port itself.
      config.value('loggerhead.http.host'),
      ...config.value('loggerhead.http.allowed.hosts').filter(name => !name.startsWith('*')),
      ...config.value('loggerhead.certificates.names'),
      host?.machineName ?? '',
      ...LOCAL_HOSTS,
    ]
    return [...new Set(hosts.filter(one => !isWildcard(one)).map(canonicalName))]
  }
}

/** Returns the hosts of which one is the name by which others reach a listener. Empty if it is not known. */
function hostsOf({ quorum, nodeId }: Config, listener: ListenerConfig): string[] {
  if (!quorum) return listener.advertised?.host ? [listener.advertised.host] : []
  if (listener !== quorum.listener) return [registeredAddress(listener, quorum, nodeId, listener.port).host]
  // Bootstrap servers have no ids, so each of them may be this node.
  const own = quorum.mayFound ? quorum.servers.filter(server => (server.nodeId ?? nodeId) === nodeId) : []
  return [...new Set([...own, quorum.address].map(({ host }) => host))].filter(host => !isWildcard(host))
}

/**
 * Returns the settings that a listener follows. On links with the protocol SSL, both sides must always show a
 * certificate. So a listener without trusted authorities is refused. Otherwise, those of the operating system
 * would count, and anybody can get a certificate from one of them. With SASL_SSL, it is the secret that
 * lets a broker in.
 */
function settingsOf(config: Config, listener: string, settings: ListenerSettings): ListenerSettings {
  if (listener !== config.quorum?.listener.name) return settings
  const isManaged = certificateSourceOf(config, listener) === 'cluster'
  if (!isManaged && config.quorum.listener.protocol !== 'SSL') return settings
  const bound = {
    ...BOUND_LINKS,
    ...(config.value('loggerhead.cluster.tls.optional') ? {} : NO_KEY_STORE),
    // A list that is meant for clients may have only ciphers of TLS 1.2, and must not stop the links.
    get 'ssl.cipher.suites'() {
      return settings.valueFor(listener, 'ssl.cipher.suites').filter(name => /^TLS_(?!.*_WITH_)/.test(name))
    },
  }
  const fixed: FixedSettings = isManaged ? bound : { 'ssl.client.auth': 'required' }
  return {
    hasOwn: (listener, name) => settings.hasOwn(listener, name),
    valueFor: <N extends EffectiveName>(listener: string, name: N) =>
      name in fixed ? (fixed[name] as SettingValueOf<N>) : settings.valueFor(listener, name),
  }
}
