/** Keeps the certificates of all listeners with TLS, from the start of the broker to its end. */

import type { Network } from '../../base/network.ts'
import type { PeerTls } from '../../cluster/links/peer-tls.ts'
import { KeyStoreError } from '../../security/key-store/key-store-error.ts'
import { type ListenerSettings, ListenerTls, type ListenerTlsOptions } from './listener-tls.ts'
import type { EffectiveName, ValueOf } from '../settings/broker-settings.ts'
import type { ListenerConfig } from '../settings/listeners.ts'
import type { Config } from '../settings/load.ts'
import { ConfigError } from '../settings/load.ts'
import { isWildcard, registeredAddress } from '../settings/quorum.ts'

export class Certificates {
  readonly byListener: ReadonlyMap<string, ListenerTls>

  readonly #config: Config

  private constructor(byListener: ReadonlyMap<string, ListenerTls>, config: Config) {
    this.byListener = byListener
    this.#config = config
  }

  /** How the brokers of the cluster encrypt the links between them, or null if they do not. */
  get ofBrokers(): PeerTls | null {
    const name = this.#config.quorum?.listener.name
    const server = name === undefined ? undefined : this.byListener.get(name)
    if (!server) return null
    const { context, handshakeMs, failed, clientCertificates } = server
    const isOptional = this.#config.value('loggerhead.cluster.tls.optional')
    const checksName = this.#config.valueFor(server.listener, 'ssl.endpoint.identification.algorithm') !== ''
    return {
      server: { context, handshakeMs, failed, clientCertificates, acceptsPlain: isOptional },
      client: { context, checksName },
      isOptional,
      needsSecret: this.#config.quorum?.listener.protocol === 'SASL_SSL',
    }
  }

  /** Reads the certificates. Throws a `ConfigError` with all problems if some of them cannot be used. */
  static async open(
    options: Omit<ListenerTlsOptions, 'settings'> & { config: Config; network: Network },
  ): Promise<Certificates> {
    const { config, network } = options
    const problems: string[] = []
    const byListener = new Map<string, ListenerTls>()
    const controller = config.quorum?.listener
    for (const listener of [...config.listeners, ...(controller ? [controller] : [])]) {
      const { name, protocol } = listener
      if (protocol !== 'SSL' && protocol !== 'SASL_SSL') continue
      const own = {
        settings: settingsOf(config, name, config),
        hosts: hostsOf(config, listener),
        trialNetwork: listener === controller ? network : undefined,
      }
      try {
        byListener.set(name, await ListenerTls.open({ ...options, ...own }, name, protocol))
      } catch (error) {
        if (!(error instanceof KeyStoreError)) throw error
        problems.push(`the listener ${name} needs TLS: ${error.message}`)
      }
    }
    const certificates = new Certificates(byListener, config)
    if (problems.length === 0) return certificates
    certificates.close()
    throw new ConfigError(problems)
  }

  /** Takes the settings from now on from a source that changes while the broker runs. */
  follow(settings: ListenerSettings): void {
    for (const tls of this.byListener.values()) tls.follow(settingsOf(this.#config, tls.listener, settings))
  }

  /** Reads all certificates again, because a setting has changed. */
  async reread(): Promise<void> {
    for (const tls of this.byListener.values()) await tls.reread()
  }

  /** Throws a `KeyStoreError` if a listener could not use the certificates in these settings. */
  async requireUsable(settings: ListenerSettings): Promise<void> {
    for (const tls of this.byListener.values())
      await tls.requireUsable(settingsOf(this.#config, tls.listener, settings))
  }

  close(): void {
    for (const tls of this.byListener.values()) tls.close()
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
function settingsOf({ quorum }: Config, listener: string, settings: ListenerSettings): ListenerSettings {
  if (listener !== quorum?.listener.name || quorum.listener.protocol !== 'SSL') return settings
  return {
    hasOwn: (listener, name) => settings.hasOwn(listener, name),
    valueFor: <N extends EffectiveName>(listener: string, name: N) =>
      name === 'ssl.client.auth' ? ('required' as ValueOf<N>) : settings.valueFor(listener, name),
  }
}
