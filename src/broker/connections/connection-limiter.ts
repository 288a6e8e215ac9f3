/**
 * Decides which new connections of clients may stay open. The limits count those of Kafka's listeners and
 * those of the services together, so that no port is a way around them.
 *
 * The limits for each address and for new connections do not apply to loopback addresses. But
 * `max.connections.per.ip.overrides` can limit the number of connections from a loopback address.
 */
import type { Clock } from '../../base/clock.ts'
import { isLoopbackIp } from '../../base/ip-address.ts'
import type { Logger } from '../../base/logger.ts'
import type { AdmitConnection, Connection } from '../../base/network.ts'
import type { Limit, LimitHits } from '../requests/limit-hits.ts'
import type { SettingsReader } from '../settings/broker-settings.ts'
import { ConnectionRate } from './connection-rate.ts'
import type { Descriptors } from './descriptors.ts'

export interface ConnectionLimiterOptions {
  settings: SettingsReader
  clock: Clock
  logger: Logger
  limitHits: LimitHits
  descriptors: Descriptors
}

export class ConnectionLimiter {
  readonly #options: ConnectionLimiterOptions
  #settings: SettingsReader
  readonly #perAddress = new Map<string, number>()
  #count = 0
  readonly #perPort = new Map<string, number>()
  #overrides: { text: string; byAddress: ReadonlyMap<string, number> } = { text: '', byAddress: new Map() }
  readonly #rate: ConnectionRate

  constructor(options: ConnectionLimiterOptions) {
    this.#options = options
    this.#settings = options.settings
    this.#rate = new ConnectionRate(options.clock)
  }

  /** Returns the number of open connections to the port of a service. */
  connectionsTo(port: string): number {
    return this.#perPort.get(port) ?? 0
  }

  /** Reads the limits from settings that may change while the broker runs. */
  follow(settings: SettingsReader): void {
    this.#settings = settings
  }

  /** Returns the function that admits clients to the port of a service. */
  admitTo(port: string): AdmitConnection {
    const count = (change: number) => this.#perPort.set(port, this.connectionsTo(port) + change)
    return connection => {
      const { host } = connection.remote
      const limit = this.findLimit(connection)
      if (limit) {
        this.refused(host, limit)
        return undefined
      }
      this.enter(host)
      count(1)
      return () => {
        this.leave(host)
        count(-1)
      }
    }
  }

  /** Admits clients even if others have used up the limits. Their port must limit their number itself. */
  readonly admitFromReserve: AdmitConnection = ({ remote, descriptor }) => {
    if (this.#options.descriptors.mayBeTakenByHttp(descriptor)) return () => {}
    this.refused(remote.host, 'loggerhead.open.files.reserve')
    return undefined
  }

  /** Returns the limit that a new connection exceeds, or undefined if the connection may stay open. */
  findLimit({ remote: { host }, descriptor }: Pick<Connection, 'remote' | 'descriptor'>): Limit | undefined {
    const { descriptors } = this.#options
    const settings = this.#settings
    if (!descriptors.mayBeTaken(descriptor)) return 'loggerhead.open.files.reserve'
    if (this.#count >= settings.value('max.connections')) return 'max.connections'
    const count = this.#perAddress.get(host) ?? 0
    const own = this.#addressLimits().get(host)
    if (own !== undefined && count >= own) return 'max.connections.per.ip'
    if (isLoopbackIp(host)) return undefined
    if (own === undefined && count >= settings.value('max.connections.per.ip'))
      return 'max.connections.per.ip'
    const isWithinRate = this.#rate.accepts(host, settings.value('max.connection.creation.rate'))
    return isWithinRate ? undefined : 'max.connection.creation.rate'
  }

  /** Notes that a connection is closed because it exceeds a limit. */
  refused(host: string, limit: Limit): void {
    const { limitHits, logger } = this.#options
    limitHits.note(limit)
    const fields = { event: 'connection-limit', client: host, limit }
    logger.limited(`limit ${host}`, fields, 'too many connections: closing one')
  }

  /** Counts a connection that stays open. The caller calls `leave` when it has closed. */
  enter(host: string): void {
    this.#count++
    this.#perAddress.set(host, (this.#perAddress.get(host) ?? 0) + 1)
  }

  leave(host: string): void {
    this.#count--
    const count = this.#perAddress.get(host)! - 1
    if (count > 0) this.#perAddress.set(host, count)
    else this.#perAddress.delete(host)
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
