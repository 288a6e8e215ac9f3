/**
 * A broker with every service, and callers with an address and credentials. Sockets and TLS are real, and
 * stay on 127.0.0.1. The broker is only told another address, so that a caller can be on another machine.
 */
import { silentLogger } from '../../src/base/logger.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import type { Address, Network } from '../../src/base/network.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import type { TlsClient } from '../../src/base/tls.ts'
import { BrokerConnection } from '../../src/client/broker-connection.ts'
import type { ClientLogin } from '../../src/client/login.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { type ServedBroker, startServedBroker } from '../../src/server/served-broker.ts'
import { allPorts, allSettings } from '../../src/services/catalogue.ts'
import { isLoopback } from '../../src/settings/listeners.ts'
import { loadConfig } from '../../src/settings/load.ts'
import { PortClient, type SentHeaders } from '../support/clients/port-client.ts'
import { MemoryHttpServer } from '../support/fakes/memory-http-server.ts'
import { certificateText } from '../support/fixtures/certificates.ts'
import { basicLogin, passwordOf } from '../support/fixtures/console-users.ts'

export const LOCAL = '127.0.0.1'
export const REMOTE = '192.0.2.7'

export interface Identity {
  readonly host: string
  /** The user whose password the caller sends. */
  readonly user?: string
  /** The OAuth token that it sends. */
  readonly token?: string
  /** Whether it shows the certificate of `CN=alice`. */
  readonly hasCertificate?: boolean
  readonly headers?: SentHeaders
}

const world = nodeWorld()

/** Every port listens on all addresses, and those with HTTP accept client certificates. */
const SETTINGS = {
  listeners: 'PLAINTEXT://:0',
  'connection.failed.authentication.delay.ms': 0,
  'offsets.topic.num.partitions': 1,
  'log.dirs': '/data',
  'ssl.keystore.key': certificateText('server.pem'),
  'ssl.keystore.certificate.chain': certificateText('server.pem'),
  'ssl.truststore.certificates': certificateText('authority.pem'),
  'ssl.principal.mapping.rules': 'RULE:^.*CN=(.*)$/certified-$1/',
  'loggerhead.http.host': '0.0.0.0',
  'loggerhead.http.port': 0,
  'loggerhead.http.tls.enable': true,
  'listener.name.http.ssl.client.auth': 'requested',
  ...Object.fromEntries(
    allPorts().flatMap(({ name, setting, scheme = 'https' }) => [
      [setting, `${scheme}://:0`],
      ...(scheme === 'https' ? [[`listener.name.${name}.ssl.client.auth`, 'requested']] : []),
    ]),
  ),
}

export class Target {
  served!: ServedBroker
  /** The address that the broker sees for the next connection. So only one caller may connect at a time. */
  clientHost = LOCAL
  readonly #disk = new MemoryDisk({ folders: ['/data'] })

  /** Starts the broker, or restarts it with the same data. */
  async start(settings: object = {}): Promise<this> {
    await this.served?.close()
    const network: Network = {
      connect: () => Promise.reject(new Error('this broker must not connect to anybody')),
      lookUp: async () => [LOCAL],
      listen: ({ host, port }, accept, ...rest) =>
        world.network.listen(
          { host: LOCAL, port },
          connection => {
            Object.assign(connection.remote, { host: this.clientHost })
            if (!isLoopback(host) || isLoopback(this.clientHost)) return accept(connection)
            connection.destroy()
            return { data() {}, drain() {}, close() {} }
          },
          ...rest,
        ),
    }
    this.served = await startServedBroker({
      ...world,
      network,
      http: new MemoryHttpServer(network, world.clock),
      disk: this.#disk,
      logger: silentLogger,
      config: loadConfig({ table: allSettings(), overrides: { ...SETTINGS, ...settings } }),
    })
    return this
  }

  /** A text that changes with each write, because all state of a broker is in its logs. */
  get state(): string {
    const logs = this.served.broker.context.directories.flatMap(({ logs }) => [...logs])
    return logs.map(log => `${log.startOffset}-${log.endOffset}`).join()
  }

  as(identity: Identity): Visitor {
    return new Visitor(this, identity)
  }
}

/** The connections of one caller. They end with the broker. */
export class Visitor {
  /** Connects without TLS. */
  readonly network: Pick<Network, 'connect'>
  readonly #served: ServedBroker
  readonly #identity: Identity
  readonly #tls: TlsClient
  readonly #clients = new Map<string, PortClient>()

  constructor(target: Target, identity: Identity) {
    const pem = identity.hasCertificate ? certificateText('alice.pem') : undefined
    const versions = { oldest: 'TLSv1.2', newest: 'TLSv1.3' } as const
    const context = { key: pem, certificate: pem, authorities: certificateText('authority.pem'), versions }
    this.#served = target.served
    this.#identity = identity
    this.#tls = { context: () => context, checksName: false }
    this.network = {
      connect(...args) {
        target.clientHost = identity.host
        return world.network.connect(...args)
      },
    }
  }

  addressOf(port: string): Address {
    return (port === 'http' ? this.#served.http : this.#served.ports[port]!)[0]!
  }

  /** Sends a request such as `PUT /a` with the caller's credentials, and leaves the response unread. */
  async open(port: string, line: string, body: string | Buffer = '', headers: SentHeaders = {}) {
    if (!this.#clients.has(port)) {
      const connect: Network['connect'] = (address, begin) =>
        this.network.connect(address, begin, undefined, this.#tls)
      this.#clients.set(port, new PortClient({ connect } as Network, this.addressOf(port)))
    }
    const { user, token, headers: own } = this.#identity
    const authorization = user ? basicLogin(user) : token && `Bearer ${token}`
    // S3 knows neither passwords nor tokens.
    const login = authorization && port !== 's3' && { authorization }
    const exchange = await this.#clients
      .get(port)!
      .open(line, { 'content-type': 'application/json', ...login, ...own, ...headers })
    void exchange.write(Buffer.from(body), true)
    return exchange
  }

  async fetch(port: string, line: string, body?: unknown): Promise<{ status: number; text: string }> {
    const response = await (await this.open(port, line, JSON.stringify(body))).whole()
    return { status: response.status, text: String(response.body) }
  }

  /** Asks the first Kafka listener about a topic. Any other listener stands for one on a private network. */
  async askKafka(topic: string): Promise<'admitted' | 'unauthorized' | 'refused'> {
    const { listeners, context } = this.#served.broker
    const { protocol } = context.config.listeners[0]!
    let connection: BrokerConnection | undefined
    try {
      connection = await BrokerConnection.open(
        { host: LOCAL, port: listeners[0]!.port },
        {
          clientId: 'visitor',
          timeoutMs: 30_000,
          world: { ...world, network: this.network },
          tls: protocol.endsWith('SSL') ? this.#tls : undefined,
          login: protocol.startsWith('SASL') ? saslLoginOf(this.#identity) : undefined,
        },
      )
      const { topics } = await connection.request(Metadata, { topics: [{ name: topic }] })
      return topics[0]!.errorCode === 0 ? 'admitted' : 'unauthorized'
    } catch {
      return 'refused'
    } finally {
      connection?.close()
    }
  }
}

function saslLoginOf({ user, token }: Identity): ClientLogin | undefined {
  if (token) return { mechanism: 'OAUTHBEARER', token: async () => token }
  return user ? { mechanism: 'SCRAM-SHA-256', user, password: passwordOf(user) } : undefined
}
