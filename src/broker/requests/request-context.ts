/** Defines a request that is being served, and the parts of the broker that all requests share. */

import type { BufferRef } from '../../base/buffer-pool.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { RequestBudget } from '../../protocol/request-budget.ts'
import type { AuditLog } from '../../security/audit-log.ts'
import type { Authorizer } from '../../security/authorizer.ts'
import type { EffectiveSettings } from '../../settings/effective-settings.ts'
import type { LimitHits } from '../../settings/limit-hits.ts'
import { SERVICE_LISTENER } from '../../settings/listeners.ts'
import type { Config } from '../../settings/load.ts'
import type { InternalTopics } from '../../state-machines/internal-topics.ts'
import type { Throttle } from '../quotas/throttle.ts'
import type { RequestResources } from './request-resources.ts'
import type { ResponseMemory } from './response-memory.ts'
import type { ClientSession } from './session.ts'

/** The parts of the broker that every request needs, whatever its API. */
export interface BrokerCore extends ClientMemory {
  /** The settings that the broker was started with. */
  readonly config: Config
  /** The current settings. A value that was changed at run time overrides the one in `config`. */
  readonly settings: EffectiveSettings
  readonly cluster: Cluster
  readonly internalTopics: InternalTopics
  /** Decides what clients may do. Undefined if everyone may do everything. */
  readonly authorizer: Authorizer | undefined
  readonly audit: AuditLog
  readonly throttle: Throttle
  readonly limitHits: LimitHits
  /** The time in a turn for all requests that look at the whole cluster. */
  readonly foregroundWork: SchedulingGroup
  /** The same for work that no Kafka client waits for. */
  readonly backgroundWork: SchedulingGroup
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
  /** The memory for the clients of services; see `memoryOf`. */
  readonly serviceMemory: ClientMemory
}

export interface ClientMemory {
  readonly responses: ResponseMemory
  readonly resources: RequestResources
}

/**
 * The memory that a response refers to, such as records that were read from a log. It counts towards
 * `loggerhead.responses.memory.bytes` until the response has been sent.
 */
export interface HeldMemory {
  held: BufferRef[] | null
  /** The number of bytes for which this response counts towards `loggerhead.responses.memory.bytes`. */
  heldBytes: number
  /** Set if the request has queued work that other clients wait behind. Only a few others then overlap it. */
  isExpensive?: boolean
}

/** A request that is being served. `Parts` are the parts of the broker that it needs beside the core. */
export interface RequestContext<Parts = unknown> {
  readonly broker: BrokerCore & Parts
  readonly session: ClientSession
  readonly version: number
  readonly correlationId: number
  readonly clientId: string | null
  /** The size of the request's frame in bytes, without the length prefix. */
  readonly bytes: number
  /**
   * The reference that keeps the memory of the request's frame from being reused. Null if the garbage
   * collector frees this memory.
   */
  readonly ref: BufferRef | null
  /** The object in which the handler stores the references to the memory that its response refers to. */
  readonly holder: HeldMemory
  /** Only queries and large requests have one. Handlers call `budgetOf`. */
  budget?: RequestBudget
}

/** The clients of services have their own memory, so that they cannot take what Kafka's clients need. */
export function memoryOf({ broker, session }: Pick<RequestContext, 'broker' | 'session'>): ClientMemory {
  return session.listenerName === SERVICE_LISTENER ? broker.serviceMemory : broker
}

/** A decoded message whose API is known only at run time. */
export type AnyBody = Readonly<Record<string, unknown>>

/** A response body, or null if the client expects no response. It may also be a promise of either. */
export type PendingResponse = AnyBody | null | Promise<AnyBody | null>
