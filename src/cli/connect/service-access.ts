/**
 * Decides where a command finds a service, and which login the service gets. An option, a variable or a
 * profile may name its address; see `client-settings`. Otherwise the cluster says where it is.
 *
 * Invariants:
 * - The default address counts only if nothing names a cluster.
 * - The login of a profile, or that of the variables for a cluster, goes to the address in an option only if
 *   this address belongs to the same cluster.
 * - If the settings have TLS, the login for the brokers never leaves this machine without it.
 */
import { addressOfUrl } from '../../base/network.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import type { TlsClient } from '../../base/tls.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import type { ClientLogin } from '../../client/login.ts'
import type { BrokerIdentity } from '../../protocol/messages/describe-services.ts'
import { cliFailureOf } from '../failure.ts'
import { chooseProfile, noteOnce, settingsFor } from '../profiles/chosen-profile.ts'
import { loginFrom } from './client-login.ts'
import { ClientSettings, withoutClusterVariables } from './client-settings.ts'
import { tlsClientFrom } from './client-tls.ts'
import {
  brokersIn,
  type ClusterFlags,
  type ConnectTerminal,
  clientOptionsFrom,
  clientWorld,
  timeoutOptionsOf,
} from './cluster-flags.ts'
import { identityAt, isOnThisMachine, NoDiscoveryError, ServiceDiscovery } from './service-discovery.ts'
import { type CliService, KV_STORE, urlsIn } from './services.ts'

export class ServiceAccess {
  readonly settings: ClientSettings
  readonly #service: CliService
  readonly #options: ClusterFlags
  readonly #terminal: ConnectTerminal
  #discovery: Promise<ServiceDiscovery> | undefined
  #tls: Promise<TlsClient> | undefined
  /** Whether the named addresses have proved to be the cluster's own. */
  #isConfirmed = false

  private constructor(
    service: CliService,
    settings: ClientSettings,
    options: ClusterFlags,
    terminal: ConnectTerminal,
  ) {
    this.#service = service
    this.settings = settings
    this.#options = options
    this.#terminal = terminal
  }

  /** Reads the settings of a command for a service. If it uses a profile without `--profile`, says so. */
  static async open(
    service: CliService,
    options: ClusterFlags,
    terminal: ConnectTerminal,
  ): Promise<ServiceAccess> {
    const { env } = terminal
    const accessWith = (settings: ClientSettings) => new ServiceAccess(service, settings, options, terminal)
    const profile = await chooseProfile(options, env)
    const isInOption =
      options[service.option] !== undefined ||
      options.property?.some(pair => pair.trim().startsWith(service.setting))
    if (!isInOption && profile?.origin === 'loggerhead profile use' && env[service.variable]) {
      noteOnce(terminal, `${service.variable} takes precedence over the profile ${profile.name}`)
      const own = service === KV_STORE ? { ETCDCTL_ENDPOINTS: env.ETCDCTL_ENDPOINTS } : env
      return accessWith(await ClientSettings.load(options, own))
    }
    // Unlike our own variables, that of etcdctl may have been set for another program.
    const isOfEtcdctl = service === KV_STORE && !profile && Boolean(env[service.variable])
    if (!isInOption && !isOfEtcdctl) return accessWith(await settingsFor(options, terminal, service.setting))
    // The note about a profile is printed only if the command then uses it.
    const notes: string[] = []
    const ofCluster = accessWith(
      await settingsFor(options, { env, note: line => notes.push(line) }, service.setting),
    )
    if (!profile && !ofCluster.settings.hasClusterFromVariable) return ofCluster
    const chosen = await ofCluster.#orWithoutCluster()
    if (chosen === ofCluster) for (const line of notes) noteOnce(terminal, line)
    return chosen
  }

  /**
   * Returns this access if the named addresses belong to its cluster. Otherwise returns one without the
   * settings of the cluster's profile or variables.
   */
  async #orWithoutCluster(): Promise<ServiceAccess> {
    const env = { ...withoutClusterVariables(this.#terminal.env) }
    if (this.settings.get('sasl.token')?.origin === 'LOGGERHEAD_TOKEN') env.LOGGERHEAD_TOKEN = undefined
    const settings = await ClientSettings.load(this.#options, env)
    const alone = new ServiceAccess(this.#service, settings, this.#options, this.#terminal)
    const identities = await this.#identities()
    if (!identities) return alone
    if (settings.usesLogin) {
      // The user has named a login for this address. It must not go to the cluster's brokers either.
      alone.#tls = this.#tls
      return alone
    }
    this.#isConfirmed = await this.#hasBrokers(identities)
    return this.#isConfirmed ? this : alone
  }

  /** The addresses that the user has named, as they were typed. Undefined if the cluster is to be asked. */
  get named(): string | undefined {
    // As with etcdctl, the default is whatever has etcd's port, such as a node without a listener for Kafka.
    const fallback =
      this.#service === KV_STORE && !this.settings.namesCluster ? KV_STORE.defaultUrl : undefined
    return this.settings.text(this.#service.setting) ?? fallback
  }

  /**
   * Returns the addresses to try, in order. A later call asks the cluster again. Rejects with an `InputError`
   * that has the remedy, or with the error of the connection to the brokers.
   */
  async locate(): Promise<{ readonly urls: URL[]; readonly isGuess: boolean }> {
    const { settings } = this
    const service = this.#service
    const named = this.#namedUrls()
    if (named) return { urls: named, isGuess: false }
    const outranked = this.#terminal.env[service.variable]
    try {
      return { urls: [await (await this.#discover()).find(this.#urlsOfVariable(outranked))], isGuess: false }
    } catch (error) {
      const cannotAsk = error instanceof ConnectionError || error instanceof NoDiscoveryError
      if (cannotAsk && !settings.namesCluster) return { urls: [new URL(service.defaultUrl)], isGuess: true }
      if (outranked && error instanceof NoDiscoveryError)
        error.message += `. ${service.variable} is ignored, because it may belong to another cluster`
      throw error
    }
  }

  /**
   * Rejects unless an address that a server has named may be used. A member of the cluster may know itself by
   * an address that leads this machine to another cluster.
   */
  async verify(url: URL): Promise<void> {
    const isOfCluster = this.#isConfirmed || this.named === undefined
    if (isOfCluster && !this.#namedUrls()?.some(({ origin }) => origin === url.origin))
      await (await this.#discover()).verify(url)
  }

  /** Returns the certificates for an address with `https`. */
  tls(): Promise<TlsClient> {
    const { settings } = this
    const addresses = this.#namedUrls()?.map(addressOfUrl) ?? brokersIn(settings)
    this.#tls ??= tlsClientFrom(settings, this.#terminal, { addresses, ...timeoutOptionsOf(this.#options) })
    return this.#tls
  }

  /** Returns why these addresses get no login although the settings have one. Otherwise returns undefined. */
  loginRefusalFor(urls: readonly URL[]): string | undefined {
    const { usesTls, usesLogin } = this.settings
    // A server that the user has named with https:// may name other members with http://.
    const wantsTls = usesTls || this.#namedUrls()?.every(({ protocol }) => protocol === 'https:')
    const plain = wantsTls && usesLogin && urls.find(url => url.protocol === 'http:' && !isOnThisMachine(url))
    return plain
      ? `credentials were not sent to ${plain.origin}, because your settings require TLS: use https://`
      : undefined
  }

  /** Returns the login for these addresses. It may ask for a password. */
  async loginFor(urls: readonly URL[]): Promise<ClientLogin | undefined> {
    return this.loginRefusalFor(urls) ? undefined : loginFrom(this.settings, new NodeClock(), this.#terminal)
  }

  #namedUrls(): URL[] | undefined {
    const named = this.settings.get(this.#service.setting)
    return named && urlsIn(named, this.#service, this.settings.usesTls)
  }

  #discover(): Promise<ServiceDiscovery> {
    const { timeoutMs, waitsForStart } = timeoutOptionsOf(this.#options)
    // The default address of the service may work without any broker.
    const patience = { timeoutMs, waitsForStart: waitsForStart && this.settings.namesCluster }
    this.#discovery ??= clientOptionsFrom(this.settings, this.#terminal, patience).then(
      brokers => new ServiceDiscovery(this.#service, brokers, () => this.tls()),
    )
    return this.#discovery
  }

  /** A variable that the cluster's name outranks may still have the address of a mapped port. */
  #urlsOfVariable(text: string | undefined): URL[] {
    try {
      return text ? urlsIn({ text, origin: '' }, this.#service, this.settings.usesTls) : []
    } catch {
      return []
    }
  }

  /** Returns who is at the named addresses, if all are brokers and these settings have TLS or a login. */
  async #identities(): Promise<BrokerIdentity[] | undefined> {
    if (!this.settings.usesLogin && !this.settings.usesTls) return undefined
    const { urls } = await this.locate()
    const tls = urls.some(({ protocol }) => protocol === 'https:') ? await this.tls() : undefined
    const asking = { world: clientWorld(), ...timeoutOptionsOf(this.#options), tls }
    return Promise.all(urls.map(url => identityAt(url, asking))).catch(() => undefined)
  }

  async #hasBrokers(identities: readonly BrokerIdentity[]): Promise<boolean> {
    try {
      const discovery = await this.#discover()
      for (const identity of identities) if (!(await discovery.hasBroker(identity))) return false
      return true
    } catch (error) {
      const cluster = this.settings.text('bootstrap.servers')
      this.#terminal.note(`the credentials for ${cluster} are not used: ${cliFailureOf(error).lines[0]}`)
      return false
    }
  }
}
