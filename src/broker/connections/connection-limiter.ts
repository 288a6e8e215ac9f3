/**
 * Decides which new connections may stay open.
 *
 * Invariant: no service can use up what Kafka's clients need. The limits on connections apply to Kafka's
 * listeners together, and to the port of each service separately. File descriptors belong to the whole
 * process, so services get only a share of them; see `descriptors`. The same holds for TLS memory.
 *
 * A listener can have its own `max.connections` and `max.connection.creation.rate`, which apply in addition.
 *
 * A connection above a limit for each address or for new connections waits, because many clients may share an
 * address. It counts towards no limit meanwhile. These limits do not apply to loopback addresses. But
 * `max.connections.per.ip.overrides` can limit the number of connections from a loopback address.
 */
import type { Clock } from '../../base/clock.ts'
import { adjustCount } from '../../base/collections/maps.ts'
import { ConnectionQueue, QUEUED_CONNECTIONS_MAX } from '../../base/connection-queue.ts'
import { isLoopbackIp, networkOf } from '../../base/ip-address.ts'
import type { Logger } from '../../base/logger.ts'
import type {
  Admission,
  AdmitConnection,
  Connection,
  ConnectionEvents,
  DelayedAdmission,
  Network,
} from '../../base/network.ts'
import type { SettingsReader } from '../../settings/broker-settings.ts'
import type { BrokerLimit, LimitHits } from '../../settings/limit-hits.ts'
import { namesFor } from '../../settings/listener-settings.ts'
import { ConnectionRate } from './connection-rate.ts'
import { type DescriptorBudget, serviceRoomOf } from './descriptor-budget.ts'

export interface ConnectionLimiterOptions {
  settings: SettingsReader
  clock: Clock
  logger: Logger
  limitHits: LimitHits
  descriptors: DescriptorBudget
  /** Returns the memory of the process if it must bound the default of `max.connections`, or Infinity. */
  tlsMemoryBytes: () => number
}

/**
 * Node reads and decrypts 64 KiB at a time, and keeps both buffers of a connection that is paused. No budget
 * can refuse such a read, so only the number of connections bounds this memory.
 */
const TLS_CONNECTION_BYTES = 200 << 10
/** The share of the memory beyond `BROKER_BYTES`, which the broker and the requests of one user need. */
const TLS_MEMORY_SHARE = 0.5
const BROKER_BYTES = 256 << 20
const TLS_CONNECTIONS_MIN = 300

const RATE = 'max.connection.creation.rate'

type NewConnection = Pick<Connection, 'remote' | 'descriptor'>

/** The open connections to which one set of limits applies. */
class ConnectionCounts {
  total = 0
  readonly byAddress = new Map<string, number>()
  readonly rate: ConnectionRate

  constructor(clock: Clock) {
    this.rate = new ConnectionRate(clock)
  }

  add(host: string, change: 1 | -1): void {
    this.total += change
    adjustCount(this.byAddress, host, change)
    if (change > 0 && !isLoopbackIp(host)) this.rate.count(host)
  }
}

export class ConnectionLimiter {
  readonly #options: ConnectionLimiterOptions
  #settings: SettingsReader
  readonly #kafka: ConnectionCounts
  readonly #byPort = new Map<string, ConnectionCounts>()
  readonly #byListener = new Map<string, ConnectionCounts>()
  readonly #waiting: ConnectionQueue
  /** The connections that services have opened to other servers, or are opening. */
  #outbound = 0
  #overrides: { text: string; byAddress: ReadonlyMap<string, number> } = { text: '', byAddress: new Map() }

  constructor(options: ConnectionLimiterOptions) {
    this.#options = options
    this.#settings = options.settings
    this.#kafka = new ConnectionCounts(options.clock)
    const waitingMax = Math.min(QUEUED_CONNECTIONS_MAX, options.descriptors.waitingMax)
    this.#waiting = new ConnectionQueue(options.clock, waitingMax)
  }

  /** The number of connections to all ports that wait for a limit. */
  get waitingCount(): number {
    return this.#waiting.size
  }

  /** Returns the number of open connections to the port of a service. */
  connectionsTo(port: string): number {
    return this.#byPort.get(port)?.total ?? 0
  }

  /** The number of connections that Kafka's listeners may have now. */
  get connectionsMax(): number {
    return this.#connectionsMaxOf(this.#kafka, 0)
  }

  /** Reads the limits from settings that may change while the broker runs. */
  follow(settings: SettingsReader): void {
    this.#settings = settings
  }

  /**
   * Returns the function that admits clients to the port of a service. `streams` is the number of endless
   * responses that the port may serve in addition to `max.connections`.
   */
  admitTo(port: string, streams = 0): AdmitConnection {
    const counts = new ConnectionCounts(this.#options.clock)
    this.#byPort.set(port, counts)
    return connection =>
      this.#admit(connection, port, [counts], () =>
        this.#hasDescriptorFor(counts.total)
          ? this.#findLimit(connection, counts, streams)
          : 'loggerhead.open.files.reserve',
      )
  }

  /** Admits a client to Kafka's listeners. `onRefused` is called at once, or after the client has waited. */
  admitClient(
    connection: NewConnection,
    listener: string,
    mustWaitForLogins: () => boolean,
    onRefused: () => void,
  ): Admission | DelayedAdmission {
    const own = this.#byListener.getOrInsertComputed(
      listener,
      () => new ConnectionCounts(this.#options.clock),
    )
    const ownLimit = (name: BrokerLimit) =>
      Number(this.#settings.text(namesFor(listener, name)[0]!) ?? Infinity)
    const { host } = connection.remote
    const findLimit = (): BrokerLimit | undefined => {
      if (own.total >= ownLimit('max.connections')) return 'max.connections'
      const limit = this.#findLimit(connection, this.#kafka, 0, mustWaitForLogins)
      return limit ?? (isLoopbackIp(host) || own.rate.hasRoom(host, ownLimit(RATE)) ? undefined : RATE)
    }
    return this.#admit(connection, '', [this.#kafka, own], findLimit, onRefused)
  }

  #admit(
    { remote: { host } }: NewConnection,
    port: string,
    counted: readonly ConnectionCounts[],
    findLimit: () => BrokerLimit | undefined,
    onRefused?: () => void,
  ): Admission | DelayedAdmission {
    const enter = () => {
      for (const counts of counted) counts.add(host, 1)
      return () => {
        for (const counts of counted) counts.add(host, -1)
      }
    }
    const limit = findLimit()
    if (!limit) return enter()
    const refuse = () => {
      this.#refused(host, limit)
      onRefused?.()
      return undefined
    }
    if (!this.#mayWait(host, limit)) return refuse()
    return {
      wait: decided =>
        this.#waiting.add(`${port} ${networkOf(host)}`, {
          tryAdmit() {
            if (findLimit()) return false
            decided(enter())
            return true
          },
          drop: () => decided(refuse()),
        }),
    }
  }

  /** An operator who names an address, or allows no connections, wants to keep clients out. */
  #mayWait(host: string, limit: BrokerLimit): boolean {
    if (limit === 'max.connections.per.ip')
      return !this.#addressLimits().has(host) && this.#settings.value(limit) > 0
    if (limit === RATE) return this.#settings.value(limit) > 0
    return limit === 'loggerhead.logins.per.ip.max'
  }

  /** Returns the network on which services reach other servers, within their share of the descriptors. */
  limitOutbound(network: Network): Pick<Network, 'connect' | 'lookUp'> {
    const connect: Network['connect'] = async (address, begin, signal, tls) => {
      if (!this.#hasDescriptorFor(this.#outbound)) {
        this.#options.limitHits.record('loggerhead.open.files.reserve')
        const message = 'services have used up their share of the file descriptors: increase ulimit -n'
        throw Object.assign(new Error(message), { code: 'EMFILE' })
      }
      this.#outbound++
      let isCounted = true
      const release = () => {
        if (isCounted) this.#outbound--
        isCounted = false
      }
      const beginCounted = (connection: Connection): ConnectionEvents => {
        const events = begin(connection)
        return {
          secured: () => events.secured?.(),
          data: bytes => events.data(bytes),
          drain: () => events.drain(),
          close(reason) {
            release()
            events.close(reason)
          },
        }
      }
      try {
        return await network.connect(address, beginCounted, signal, tls)
      } catch (error) {
        release()
        throw error
      }
    }
    return { connect, lookUp: host => network.lookUp(host) }
  }

  /** Lowers the number of connections of a port that uses `admitFromReserve`, if descriptors are scarce. */
  fitReserve(connectionsMax: number): number {
    return Math.min(connectionsMax, this.#options.descriptors.healthPortMax)
  }

  /** Admits clients even if others have used up the limits. Their port must limit their number itself. */
  readonly admitFromReserve: AdmitConnection = ({ remote, descriptor }) => {
    if (this.#options.descriptors.mayBeTakenByHttp(descriptor)) return () => {}
    this.#refused(remote.host, 'loggerhead.open.files.reserve')
    return undefined
  }

  #hasDescriptorFor(own: number): boolean {
    return this.#options.descriptors.mayBeTakenByService(own, this.#toServices + this.#outbound - own)
  }

  get #toServices(): number {
    return this.#byPort.values().reduce((sum, { total }) => sum + total, 0)
  }

  #connectionsMaxOf(counts: ConnectionCounts, streams: number): number {
    const wanted = this.#settings.value('max.connections')
    // An operator who changes the setting overrules the estimate.
    if (wanted !== this.#options.settings.value('max.connections')) return wanted + streams
    const tlsBytes = TLS_MEMORY_SHARE * (this.#options.tlsMemoryBytes() - BROKER_BYTES)
    const fitting = Math.max(TLS_CONNECTIONS_MIN, tlsBytes / TLS_CONNECTION_BYTES)
    const room =
      counts === this.#kafka
        ? fitting - this.#toServices
        : serviceRoomOf(fitting, this.#toServices - counts.total)
    return Math.min(wanted + streams, Math.ceil(room))
  }

  #findLimit(
    { remote: { host }, descriptor }: NewConnection,
    counts: ConnectionCounts,
    streams: number,
    mustWaitForLogins?: () => boolean,
  ): BrokerLimit | undefined {
    const { descriptors } = this.#options
    const settings = this.#settings
    if (!descriptors.mayBeTaken(descriptor)) return 'loggerhead.open.files.reserve'
    if (counts.total >= this.#connectionsMaxOf(counts, streams)) return 'max.connections'
    const count = counts.byAddress.get(host) ?? 0
    const own = this.#addressLimits().get(host)
    if (own !== undefined && count >= own) return 'max.connections.per.ip'
    if (isLoopbackIp(host)) return undefined
    if (own === undefined && count >= settings.value('max.connections.per.ip'))
      return 'max.connections.per.ip'
    if (mustWaitForLogins?.()) return 'loggerhead.logins.per.ip.max'
    return counts.rate.hasRoom(host, settings.value(RATE)) ? undefined : RATE
  }

  /** Notes that a connection is closed because it exceeds a limit. */
  #refused(host: string, limit: BrokerLimit): void {
    const { limitHits, logger } = this.#options
    limitHits.record(limit)
    const fields = { event: 'connection-limit', client: host, limit }
    logger.limited(`limit ${host}`, fields, 'too many connections: closing one')
  }

  /**
   * Returns the limits in `max.connections.per.ip.overrides`. Parses the setting again only if it has
   * changed.
   */
  #addressLimits(): ReadonlyMap<string, number> {
    const text = this.#settings.value('max.connections.per.ip.overrides')
    if (text === this.#overrides.text) return this.#overrides.byAddress
    const pairs = text === '' ? [] : text.split(',').map(pair => pair.trim())
    const byAddress = pairs.map((pair): [string, number] => {
      const colon = pair.lastIndexOf(':') // not the first colon, because an IPv6 address contains colons
      return [pair.slice(0, colon), Number(pair.slice(colon + 1))]
    })
    this.#overrides = { text, byAddress: new Map(byAddress) }
    return this.#overrides.byAddress
  }
}
