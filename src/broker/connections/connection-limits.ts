/** Reads the limits for each connection from the settings. */
import type { SettingsReader } from '../../settings/broker-settings.ts'

export interface ConnectionLimits {
  readonly frameBytesMax: number
  /** The largest size of a request before the client has logged in. */
  readonly loginFrameBytesMax: number
  readonly requestBytesMax: number
  readonly requestsMax: number
  readonly responseBytesMax: number
  /** The longest time that a connection may stay open without a request. */
  readonly idleMs: number
  /** The longest time that a request may take to arrive. Large requests get more time. */
  readonly receiveMs: number
  /** The longest time that a client may read nothing although responses wait for it. */
  readonly stalledMs: number
  /** The longest time that a request may block the event loop without being logged. */
  readonly blockMs: number
}

export function connectionLimitsOf(settings: SettingsReader): ConnectionLimits {
  const frameBytesMax = settings.value('socket.request.max.bytes')
  const idleMs = settings.value('connections.max.idle.ms')
  return {
    frameBytesMax,
    loginFrameBytesMax: Math.min(settings.value('sasl.server.max.receive.size'), frameBytesMax),
    requestBytesMax: settings.value('loggerhead.connection.request.bytes') ?? 2 * frameBytesMax,
    requestsMax: settings.value('loggerhead.connection.requests.max'),
    responseBytesMax: settings.value('loggerhead.connection.response.bytes'),
    // A negative time means no limit, as in Kafka.
    idleMs: idleMs < 0 ? Number.POSITIVE_INFINITY : idleMs,
    receiveMs: settings.value('loggerhead.request.receive.ms'),
    stalledMs: settings.value('loggerhead.response.stalled.ms'),
    blockMs: settings.value('loggerhead.request.block.ms'),
  }
}
