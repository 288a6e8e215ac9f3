/** Defines a view: a function that describes a part of this broker, for the console of any broker. */
import type { HealthCheck } from '../../base/health-check.ts'
import type { Housekeeping } from '../admin/housekeeping.ts'
import type { SocketServer } from '../connections/socket-server.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import type { StateEngines } from '../groups/state-engines.ts'
import type { RecentHistory } from '../history/recent-history.ts'

/** The parts of the broker that views look at. */
export interface ViewContext {
  readonly context: BrokerContext
  readonly server: SocketServer
  /** Returns the checks of `/health/ready`. */
  health(): readonly HealthCheck[]
  readonly engines: StateEngines
  readonly housekeeping: Housekeeping
  readonly history: RecentHistory
  readonly allowsFaults: boolean
}

/**
 * Returns JSON, or a promise of it. The input is JSON too. A view checks no rights, because the console's
 * routes do. It bounds the size of its output. To refuse, it throws a `KafkaError`.
 */
export type IntrospectionView = (parts: ViewContext, input: never) => unknown
