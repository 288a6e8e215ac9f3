/**
 * Registers the metrics of limits. They show how often each limit was reached. For some limits, they also
 * show the current usage. docs/reference/limits.md lists all limits.
 */

import { type Metrics, samplesBy } from '../../base/metrics.ts'
import type { ProducerLimit } from '../../storage/log/producers/producer-limit.ts'
import { BLOCK_MS } from '../connections/connection-limits.ts'
import type { SocketServer } from '../connections/socket-server.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import type { LoopMonitor } from './loop-monitor.ts'

export interface LimitMetricSources {
  server: SocketServer
  producers: ProducerLimit
  context: BrokerContext
  loop: LoopMonitor
}

export function registerLimitMetrics(metrics: Metrics, parts: LimitMetricSources): void {
  readHits(parts)
  const { limitHits, responses, resources } = parts.context
  metrics.counter(
    'loggerhead_limit_hits_total',
    'Times that a limit was reached, by the setting that defines it.',
    () => samplesBy('limit', limitHits),
  )
  metrics.gauge(
    'loggerhead_response_bytes_held',
    'Bytes of responses in memory: read from disk for a response, or not yet received by the client.',
    () => responses.bytes,
  )
  metrics.gauge(
    'loggerhead_response_bytes_held_max',
    'The setting loggerhead.responses.memory.bytes.',
    () => responses.bytesMax,
  )
  metrics.gauge(
    'loggerhead_requests_waiting_for_memory',
    'Large requests that are waiting for other requests to finish or for clients to read their responses.',
    () => resources.serving.waitingCount + resources.polling.waitingCount,
  )
  metrics.counter(
    'loggerhead_event_loop_blocked_total',
    `Times that the event loop was blocked for longer than ${BLOCK_MS} ms, for any reason.`,
    () => parts.loop.timesBlocked,
  )
  metrics.gauge(
    'loggerhead_event_loop_blocked_seconds_max',
    'Longest time for which the event loop was blocked.',
    () => parts.loop.longestMs / 1_000,
  )
}

/**
 * Tells `LimitHits` where to read how often some limits were reached. These limits are counted by the code
 * that enforces them.
 */
function readHits({ context, server, producers }: LimitMetricSources) {
  const { limitHits, fetchSessions, directories, telemetry, responses } = context
  const { counters, memory } = server
  limitHits.readFrom('connections.max.idle.ms', () => counters.idle)
  limitHits.readFrom('loggerhead.requests.memory.bytes', () => memory.timesExhausted)
  limitHits.readFrom('loggerhead.responses.memory.bytes', () => responses.timesExhausted)
  limitHits.readFrom('max.incremental.fetch.session.cache.slots', () => fetchSessions.timesFull)
  limitHits.readFrom('loggerhead.producers.max', () => producers.forgottenCount)
  limitHits.readFrom('loggerhead.telemetry.series.max', () => telemetry.series.leftOutCount)
  limitHits.readFrom('loggerhead.open.files.max', () =>
    directories.reduce((sum, { environment }) => sum + environment.handles.timesFull, 0),
  )
}
