/**
 * Implements `Network` in memory, for several hosts in one process. Tests and simulations can cut the way
 * between two hosts, delay what is sent, limit its rate, and make a host fail.
 *
 * - A host is reachable by its name. `localhost` and the loopback addresses mean the host itself. All
 *   listeners of a host are reachable by all these names.
 * - Everything that a host notices happens in a turn of its own clock. So if that clock is paused, the host
 *   notices nothing, as if its process were stopped.
 * - A cut holds back bytes, new connections and the news that a connection has closed. It does not hold back
 *   acknowledgements: if only one direction is cut, a host can go on sending in the other one.
 * - TLS is pretended: nothing is encrypted, and no certificate is checked. So a server that asks for
 *   certificates of clients cannot listen. `MemoryConnection.session` tells what a server has shown.
 */
import type { Clock } from '../clock.ts'
import type { Address, Connection, ConnectionEvents, Listener, Network } from '../network.ts'
import { type TlsClient, TlsError, type TlsServer } from '../tls.ts'
import type { Bottleneck } from './bottleneck.ts'
import { type ConnectionHost, MemoryConnection } from './memory-connection.ts'
import { MemoryPipe, MemoryRoute } from './memory-route.ts'

export interface MemoryNetworkOptions {
  /** The clock of all hosts that have none of their own. */
  clock: Clock
  /** Returns the number of milliseconds that the next bytes need from one host to the other. */
  delay?: (from: string, to: string) => number
}

/** The first port of those that the network chooses itself. */
const FREE_PORT_MIN = 49_152
const PORT_MAX = 65_535

export class MemoryNetwork {
  readonly #options: MemoryNetworkOptions
  readonly #hosts = new Map<string, MemoryHost>()
  readonly #routes = new Map<string, MemoryRoute>()
  /** Names that stand for several hosts, as a DNS name with several addresses does. */
  readonly aliases = new Map<string, readonly string[]>()

  constructor(options: MemoryNetworkOptions) {
    this.#options = options
  }

  /** Returns the network as a host sees it. If a clock is given, the host uses it from now on. */
  host(name: string, clock?: Clock): MemoryHost {
    const host = this.#hostOf(name)
    if (clock) host.clock = clock
    return host
  }

  /**
   * Cuts the way between two hosts, as if a cable were pulled out: connections stay open, but nothing
   * arrives. New connections wait as well. With `oneWay`, `from` still receives what `to` sends.
   */
  cut(from: string, to: string, { oneWay = false }: { oneWay?: boolean } = {}): void {
    this.#routeOf(from, to).cut()
    if (!oneWay) this.#routeOf(to, from).cut()
  }

  /**
   * Lets everything that `from` sends to `to` pass a bottleneck, which other routes may share. Without one,
   * the route is fast again.
   */
  throttle(from: string, to: string, bottleneck?: Bottleneck): void {
    this.#routeOf(from, to).bottleneck = bottleneck
  }

  /** Repairs the way between two hosts in both directions. What was held back arrives. */
  heal(one: string, other: string): void
  /** Repairs all ways. */
  heal(): void
  heal(one?: string, other?: string): void {
    const isAll = one === undefined || other === undefined
    const routes = isAll ? this.#routes.values() : [this.#routeOf(one, other), this.#routeOf(other, one)]
    for (const route of routes) route.heal()
  }

  /**
   * Closes all connections and listeners of a host, as if its process had been killed or its power cut. What
   * it has sent is lost, unless it has already arrived. Other hosts cannot connect until it listens again.
   */
  kill(name: string): void {
    const host = this.#hostOf(name)
    host.fail()
    // The clock of the failed host may have stopped. But other hosts must still learn that nobody listens.
    host.clock = this.#options.clock
  }

  #hostOf(name: string): MemoryHost {
    const surroundings: Surroundings = {
      lookUp: other => [...(this.aliases.get(other) ?? [other])],
      find: other => this.#hostOf(other),
      lineTo: to => new MemoryPipe(this.#routeOf(name, to)),
    }
    return this.#hosts.getOrInsertComputed(
      name,
      () => new MemoryHost(name, this.#options.clock, surroundings),
    )
  }

  #routeOf(from: string, to: string): MemoryRoute {
    const delayMs = () => this.#options.delay?.(from, to) ?? 0
    return this.#routes.getOrInsertComputed(`${from} ${to}`, () => new MemoryRoute(this.#hostOf(to), delayMs))
  }
}

/** The functions with which a host reaches other hosts. */
interface Surroundings {
  lookUp(name: string): string[]
  find(name: string): MemoryHost
  lineTo(name: string): MemoryPipe
}

type Accept = (connection: Connection) => ConnectionEvents
type Listening = { address: Address; accept: Accept; tls: TlsServer | undefined }

class MemoryHost implements Network, ConnectionHost {
  clock: Clock
  readonly connections = new Set<MemoryConnection>()
  readonly #name: string
  readonly #surroundings: Surroundings
  readonly #listeners = new Set<Listening>()
  #sessions = 0
  #lastPort = FREE_PORT_MIN - 1

  constructor(name: string, clock: Clock, surroundings: Surroundings) {
    this.#name = name
    this.clock = clock
    this.#surroundings = surroundings
  }

  async listen(
    { host, port }: Address,
    accept: Accept,
    _failed?: (error: Error) => void,
    tls?: TlsServer,
  ): Promise<Listener> {
    if (tls && tls.clientCertificates !== 'none')
      throw new Error('a network in memory checks no certificates')
    const address = { host, port: port || this.#freePort() }
    for (const { address: used } of this.#listeners) {
      if (used.port === port && used.host === host) throw networkError('EADDRINUSE', 'listen', address)
    }
    const listener = { address, accept, tls }
    this.#listeners.add(listener)
    return { address, close: async () => void this.#listeners.delete(listener) }
  }

  async lookUp(host: string): Promise<string[]> {
    return this.#surroundings.lookUp(host)
  }

  connect(
    wanted: Address & { readonly ip?: string },
    begin: Accept,
    signal?: AbortSignal,
    tls?: TlsClient,
  ): Promise<Connection> {
    const address = { host: wanted.ip ?? this.#surroundings.lookUp(wanted.host)[0]!, port: wanted.port }
    return new Promise((resolve, reject) => {
      if (signal?.aborted) return reject(signal.reason)
      const [client, server, target] = this.#joinedEnds(address)
      const abort = () => {
        reject(signal!.reason)
        client.destroy()
      }
      signal?.addEventListener('abort', abort)
      let refusal: Error | undefined
      client.events.close = () => {
        signal?.removeEventListener('abort', abort)
        reject(refusal ?? networkError('ECONNREFUSED', 'connect', address))
      }
      client.tell(() => {
        const listener = target.#findListener(address.port)
        refusal = listener && target.#shakeHands(listener.tls, tls, client, server)
        if (!listener || refusal) return server.destroy()
        server.tell(() => {
          signal?.removeEventListener('abort', abort)
          client.events = begin(client)
          resolve(client)
        })
        server.events = listener.accept(server)
        if (tls) server.events.secured?.()
      })
    })
  }

  fail(): void {
    this.#listeners.clear()
    for (const connection of this.connections) connection.fail()
  }

  /** Begins a session if both sides want one. Returns the client's error if they cannot talk. */
  #shakeHands(own: TlsServer | undefined, other: TlsClient | undefined, ...ends: MemoryConnection[]) {
    if (!other && (!own || own.acceptsPlain)) return undefined
    if (!own) return new TlsError('no-tls', 'it is not using TLS')
    const { certificate } = own.context()
    if (!other || !certificate) {
      const reason = other ? 'the server has no certificate' : 'the client is not using TLS'
      own.failed?.(ends[0]!.local.host, reason)
      return other
        ? new TlsError('nothing-in-common', reason)
        : networkError('ECONNRESET', 'read', ends[0]!.remote)
    }
    const session = { binding: Buffer.from(`${this.#name} ${++this.#sessions}`), certificate }
    for (const end of ends) end.session = session
    return undefined
  }

  #joinedEnds(address: Address): [client: MemoryConnection, server: MemoryConnection, target: MemoryHost] {
    const isOwn = /^(?:|localhost|127\.[\d.]+|::1)$/.test(address.host)
    const target = isOwn ? this : this.#surroundings.find(address.host)
    const own = { host: isOwn ? address.host : this.#name, port: this.#freePort() }
    const remote = { host: address.host, port: address.port }
    const client = new MemoryConnection(this, this.#surroundings.lineTo(target.#name), own, remote)
    const server = new MemoryConnection(target, target.#surroundings.lineTo(this.#name), remote, own)
    MemoryConnection.join(client, server)
    return [client, server, target]
  }

  #findListener(port: number): Listening | undefined {
    for (const listener of this.#listeners) if (listener.address.port === port) return listener
    return undefined
  }

  #freePort(): number {
    do {
      this.#lastPort = this.#lastPort === PORT_MAX ? FREE_PORT_MIN : this.#lastPort + 1
    } while (this.#findListener(this.#lastPort))
    return this.#lastPort
  }
}

function networkError(code: string, operation: string, { host, port }: Address): Error {
  return Object.assign(new Error(`${operation} ${code} ${host}:${port}`), { code })
}
