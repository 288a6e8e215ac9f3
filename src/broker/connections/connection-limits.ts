/** Reads the limits for each connection from the settings. */
import type { SettingsReader } from '../../settings/broker-settings.ts'

export type ConnectionLimits = Readonly<ReturnType<typeof connectionLimitsOf>>

export function connectionLimitsOf(settings: SettingsReader) {
  const frameBytesMax = settings.value('socket.request.max.bytes')
  const idleMs = settings.value('connections.max.idle.ms')
  return {
    frameBytesMax,
    /** The largest size of a request before the client has logged in. */
    loginFrameBytesMax: Math.min(settings.value('sasl.server.max.receive.size'), frameBytesMax),
    requestBytesMax: settings.value('loggerhead.connection.request.bytes') ?? 2 * frameBytesMax,
    requestsMax: settings.value('loggerhead.connection.requests.max'),
    responseBytesMax: settings.value('loggerhead.connection.response.bytes'),
    /** The longest time that a connection may stay open without a request. */
    idleMs: idleMs < 0 ? Number.POSITIVE_INFINITY : idleMs, // a negative time means no limit, as in Kafka
    /** The longest time that a request may take to arrive. Large requests get more time. */
    receiveMs: settings.value('loggerhead.request.receive.ms'),
    /** The longest time that a client may read nothing although responses wait for it. */
    stalledMs: settings.value('loggerhead.response.stalled.ms'),
    /** The longest time that a request may block the event loop without being logged. */
    blockMs: settings.value('loggerhead.request.block.ms'),
  }
}
