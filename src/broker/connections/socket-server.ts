/**
 * Listens for connections, and serves those that the limits allow.
 *
 * A connection above a limit waits, or is closed immediately; `connection-limiter` decides. A connection
 * above the quota of its address (`connection_creation_rate`) is closed after a delay, so that the client
 * gains nothing by reconnecting immediately.
 */

import { NO_EVENTS, serveWhenAdmitted } from '../../base/admitted-connection.ts'
import { InvariantError } from '../../base/assert.ts'
import type { BufferPool } from '../../base/buffer-pool.ts'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import { EventRing } from '../../base/collections/event-ring.ts'
import { adjustCount } from '../../base/collections/maps.ts'
import { ConnectionFault, guardEvents, logListenerError } from '../../base/connection-fault.ts'
import { listenOnAll } from '../../base/listen-on-all.ts'
import type { Logger } from '../../base/logger.ts'
import type { Address, Connection, ConnectionEvents, Listener, Network } from '../../base/network.ts'
import { ReceivedBytes } from '../../base/received-bytes.ts'
import type { ListenerTls } from '../../certificates/listener-tls.ts'
import type { KafkaRelease } from '../../protocol/kafka-releases.ts'
import type { UserIdentity } from '../../security/credentials.ts'
import type { LimitHits } from '../../settings/limit-hits.ts'
import { type ListenerConfig, SERVICE_LISTENER } from '../../settings/listeners.ts'
import type { Config } from '../../settings/load.ts'
import { announcedAddress } from '../../settings/quorum.ts'
import type { Dispatcher } from '../dispatch/dispatch.ts'
import type { Throttle } from '../quotas/throttle.ts'
import type { ClientMemory } from '../requests/request-context.ts'
import type { BrokerAuthenticator } from './broker-authenticator.ts'
import {
  ClientConnection,
  type ClientConnectionOptions,
  type ConnectionSummary,
} from './client-connection.ts'
import type { ConnectionLimiter } from './connection-limiter.ts'
import { type ConnectionLimits, connectionLimitsOf } from './connection-limits.ts'
import { RequestMemory } from './request-memory.ts'
import { SlowReaderEvictor } from './slow-readers.ts'

/**
 * The largest number of connections whose closing is delayed. The delay slows down clients that open
 * connections faster than their quota allows. Any further connection above a quota is closed immediately.
 */
const HELD_MAX = 1_000
const LOGIN_MEMORY_BYTES = 8 << 20
const FAILED_CONNECTIONS_MAX = 20

/** The events of a connection that can show a chunk before it hands it over. */
export interface ServiceEvents extends ConnectionEvents {
  /** Called before `data`. If it pauses the connection, the chunk stays unread, and is shown again later. */
  peek?(chunk: Buffer): void
}

export interface SocketServerOptions extends ClientMemory {
  config: Config
  network: Network
  /** The certificates of the listeners with TLS, by their names. */
  certificates?: ReadonlyMap<string, ListenerTls>
  dispatcher: Dispatcher
  /** The release of Apache Kafka to which the clients of the listeners are limited. */
  release?: KafkaRelease | undefined
  /** Creates the gates of connections to listeners with logins. */
  logins: BrokerAuthenticator
  pool: BufferPool
  clock: Clock
  logger: Logger
  throttle: Pick<Throttle, 'connected'>
  serviceMemory: ClientMemory
  limitHits: LimitHits
  limiter: ConnectionLimiter
  /** Called if an assertion fails, after the server has closed all connections and stopped listening. */
  onBroken: (error: InvariantError) => void
}

/** The connections that share memory: those of the listeners, or those of services. */
interface ConnectionGroup extends ClientMemory {
  readonly requests: RequestMemory
  readonly open: Set<ClientConnection>
  readonly evictor: SlowReaderEvictor
  /** The open connections, and the closed ones whose requests still run. */
  unsettledCount: number
}

function connectionGroup(
  clock: Clock,
  requests: RequestMemory,
  { responses, resources }: ClientMemory,
): ConnectionGroup {
  const open = new Set<ClientConnection>()
  const evictor = new SlowReaderEvictor(clock, responses, open)
  return { requests, responses, resources, open, evictor, unsettledCount: 0 }
}

/** Manages all listeners and connections of the broker. */
export class SocketServer {
  readonly #options: SocketServerOptions
  readonly memory: RequestMemory
  readonly #ofListeners: ConnectionGroup
  readonly #ofServices: ConnectionGroup
  readonly #loginMemory = new RequestMemory(LOGIN_MEMORY_BYTES)
  readonly #received: ReceivedBytes
  readonly #connections = new Set<ClientConnection>()
  /** The last closed connections that were sent an error. A client that fails is often gone soon. */
  readonly failedConnections: EventRing<ConnectionSummary>
  readonly #listeners: Listener[] = []
  readonly #ports: number[] = []
  /** Connections that exceed a quota, and are closed after a delay. */
  readonly #held = new Set<Connection>()
  /** Connections that wait for a limit. */
  readonly #waiting = new Set<Connection>()
  #isClosing = false
  #whenEmpty: (() => void) | undefined
  readonly #connectionLimits: ConnectionLimits
  readonly counters = { accepted: 0, refused: 0, refusedRequests: 0, idle: 0, slowRequests: 0, stalled: 0 }

  constructor(options: SocketServerOptions) {
    this.#options = options
    this.#connectionLimits = connectionLimitsOf(options.config)
    this.failedConnections = new EventRing(FAILED_CONNECTIONS_MAX, options.clock)
    this.#received = new ReceivedBytes(options.pool)
    this.memory = new RequestMemory(options.config.value('loggerhead.requests.memory.bytes'))
    this.#ofListeners = connectionGroup(options.clock, this.memory, options)
    this.#ofServices = connectionGroup(
      options.clock,
      new RequestMemory(this.memory.bytesMax / 2),
      options.serviceMemory,
    )
  }

  get addresses(): Address[] {
    return this.#listeners.map(listener => listener.address)
  }

  /** The ports of the listeners, in the order of the configuration. */
  get ports(): readonly number[] {
    return this.#ports
  }

  /** Whether clients can connect. Becomes false when the server closes or an assertion fails. */
  get isListening(): boolean {
    return this.#listeners.length > 0 && !this.#isClosing
  }

  get connections(): ReadonlySet<ClientConnection> {
    return this.#connections
  }

  get connectionCount(): number {
    return this.#connections.size
  }

  /** The number of response bytes that clients have not read yet. */
  get pendingBytes(): number {
    return this.#connections.values().reduce((sum, { pendingBytes }) => sum + pendingBytes, 0)
  }

  /** The number of connections from which the broker does not read because a limit is reached. */
  get pausedCount(): number {
    return [...this.#connections].filter(({ isPaused }) => isPaused).length
  }

  /** The number of connections from which the broker does not read because their client is throttled. */
  get mutedCount(): number {
    return [...this.#connections].filter(({ isMuted }) => isMuted).length
  }

  /** Returns the number of open connections for each listener, by the listener's name. */
  connectionCounts(): Map<string, number> {
    const counts = new Map(this.#options.config.listeners.map(({ name }) => [name, 0]))
    for (const { listenerName } of this.#connections) adjustCount(counts, listenerName, 1)
    return counts
  }

  /** Opens all listeners. If one cannot be opened, closes the others and throws. */
  async listen(): Promise<void> {
    try {
      for (const listener of this.#options.config.listeners) await this.#bind(listener)
    } catch (error) {
      await Promise.all(this.#listeners.map(listener => listener.close()))
      throw error
    }
  }

  /**
   * Stops accepting connections, and waits until the requests in progress are answered. Connections that are
   * still open after `deadlineMs` milliseconds are closed without waiting for their requests.
   */
  async close(deadlineMs: number): Promise<void> {
    this.#isClosing = true
    this.#ofListeners.evictor.close()
    this.#ofServices.evictor.close()
    await Promise.all(this.#listeners.map(listener => listener.close()))
    for (const connection of [...this.#held, ...this.#waiting]) connection.destroy()
    for (const connection of this.#connections) connection.end()
    if (this.#connections.size === 0) return
    const empty = new Promise<void>(resolve => (this.#whenEmpty = resolve))
    await waitAtMost(this.#options.clock, deadlineMs, empty, 'server-close')
    for (const connection of this.#connections) connection.destroy()
  }

  async #bind(config: ListenerConfig): Promise<void> {
    const listen = (address: Address) =>
      this.#options.network.listen(
        address,
        connection => this.#accept(connection, config),
        error => this.#onListenerError(error),
        this.#options.certificates?.get(config.name),
      )
    const listeners = await listenOnAll(config.bindHosts, config.port, listen)
    this.#listeners.push(...listeners)
    this.#ports.push(listeners[0]!.address.port)
  }

  #accept(connection: Connection, listener: ListenerConfig): ConnectionEvents {
    const { limiter, logins } = this.#options
    const mustWaitForLogins = () => logins.isFull(listener.name, connection.remote.host)
    const onRefused = () => void this.counters.refused++
    const admission = this.#isClosing
      ? onRefused()
      : limiter.admitClient(connection, listener.name, mustWaitForLogins, onRefused)
    return serveWhenAdmitted(connection, admission, this.#waiting, leave =>
      this.#begin(connection, listener, leave),
    )
  }

  #begin(connection: Connection, listener: ListenerConfig, leave: () => void): ConnectionEvents {
    const { config, throttle } = this.#options
    const heldMs = throttle.connected(connection.remote.host)
    if (heldMs > 0 || this.#isClosing) {
      leave()
      return this.#closeLater(connection, heldMs)
    }
    const client = this.#serve(connection, {
      gate: this.#options.logins.gateFor(listener.name),
      listenerName: listener.name,
      advertised: announcedAddress(listener, config, connection.local),
      onSettled: leave,
    })
    client.release = this.#options.release
    return { secured: () => this.#nameUser(client, connection, listener), ...eventsOf(client) }
  }

  /**
   * Serves a connection on which a service acts for a user whom it has authenticated. The limits on the
   * number of connections do not apply, because the user's own connection to the service has been counted.
   */
  acceptService(
    connection: Connection,
    { user, userId }: UserIdentity,
    waitMsOf: ClientConnectionOptions['waitMsOf'],
  ): ServiceEvents {
    if (!this.isListening) {
      connection.destroy()
      return NO_EVENTS
    }
    const { config } = this.#options
    const advertised = announcedAddress(config.listeners[0]!, config, this.#listeners[0]!.address)
    const client = this.#serve(connection, {
      listenerName: SERVICE_LISTENER,
      advertised,
      waitMsOf,
      onSettled() {},
    })
    client.admit({ user, userId })
    // A tunnel has no socket whose guard would do this.
    const events = guardEvents(
      () => eventsOf(client),
      error => this.#fail(connection, error),
    )
    return { ...events, peek: chunk => client.peek(chunk) }
  }

  #serve(
    connection: Connection,
    own: Pick<ClientConnectionOptions, 'gate' | 'waitMsOf' | 'listenerName' | 'advertised' | 'onSettled'>,
  ): ClientConnection {
    const { dispatcher, pool, clock, logger, limitHits } = this.#options
    const group = own.listenerName === SERVICE_LISTENER ? this.#ofServices : this.#ofListeners
    const { responses, resources } = group
    const client = new ClientConnection({
      connection,
      dispatcher: own.gate ?? dispatcher,
      gate: own.gate,
      waitMsOf: own.waitMsOf,
      pool,
      clock,
      logger,
      memory: group.requests,
      loginMemory: this.#loginMemory,
      scheduler: resources.scheduler,
      activity: group === this.#ofListeners ? clock.scheduler.clients : undefined,
      responses,
      counters: this.counters,
      limitHits,
      received: this.#received,
      limits: this.#connectionLimits,
      listenerName: own.listenerName,
      advertised: own.advertised,
      onClosed: () => {
        group.open.delete(client)
        this.#forget(client)
      },
      onSettled: () => {
        own.onSettled()
        resources.setConnectionCount(--group.unsettledCount)
      },
      onBroken: error => this.#halt(error),
    })
    this.counters.accepted++
    this.#connections.add(client)
    group.open.add(client)
    resources.setConnectionCount(++group.unsettledCount)
    return client
  }

  /** Names the user after the certificate of the client, unless the client logs in. */
  #nameUser(
    client: ClientConnection,
    { certificateSubject }: Connection,
    { name, protocol }: ListenerConfig,
  ): void {
    if (certificateSubject === undefined || protocol !== 'SSL') return
    const tls = this.#options.certificates!.get(name)!
    const user = tls.findUser(certificateSubject)
    if (user !== undefined) client.admit(this.#options.logins.certificateLoginOf(user))
    else {
      tls.failed(client.clientHost, `no rule in ssl.principal.mapping.rules matches ${certificateSubject}`)
      client.destroy()
    }
  }

  #closeLater(connection: Connection, delayMs: number): ConnectionEvents {
    this.counters.refused++
    if (this.#held.size >= HELD_MAX || this.#isClosing) {
      connection.destroy()
      return NO_EVENTS
    }
    this.#held.add(connection)
    connection.pause() // with TLS, this also saves the handshake
    const timer = this.#options.clock.after(delayMs, () => connection.destroy(), 'connection-quota')
    const close = () => {
      timer.cancel()
      this.#held.delete(connection)
    }
    return { ...NO_EVENTS, close }
  }

  /**
   * Closes all connections and listeners after a broken invariant, so that no client gets another response.
   */
  #halt(error: InvariantError): void {
    this.#isClosing = true
    for (const listener of this.#listeners.splice(0)) void listener.close()
    for (const connection of [...this.#connections, ...this.#held, ...this.#waiting]) connection.destroy()
    this.#options.onBroken(error)
  }

  #fail(connection: Connection, error: unknown): void {
    if (error instanceof InvariantError) this.#halt(error)
    else logListenerError(this.#options.logger, ConnectionFault.from(error))
    connection.destroy()
  }

  #onListenerError(error: Error): void {
    logListenerError(this.#options.logger, error)
    if (error instanceof ConnectionFault) return
    this.counters.refused++
    if (/E[MN]FILE/.test(error.message)) this.#options.limitHits.record('loggerhead.open.files.reserve')
  }

  #forget(client: ClientConnection): void {
    this.#connections.delete(client)
    if (client.usage.errors.length > 0 && client.listenerName !== SERVICE_LISTENER)
      this.failedConnections.add(client.summarize())
    if (this.#connections.size === 0) this.#whenEmpty?.()
  }
}

function eventsOf(client: ClientConnection): ConnectionEvents {
  return {
    data: bytes => client.receive(bytes),
    drain: () => client.drained(),
    close: () => client.disconnected(),
  }
}
