/**
 * Defines all parts of the broker that request handlers see. The folders below this one never import it: each
 * declares the few parts that it needs, as the parameter of `RequestContext`.
 */

import type { BackgroundTasks } from '../../base/background-tasks.ts'
import type { ObjectStoreTraffic } from '../../base/objects/metered-object-store.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import type { Certificates } from '../../certificates/certificates.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import type { ShareHeartbeat } from '../../coordinator/groups/share/share-group.ts'
import type { TransactionCoordinator } from '../../coordinator/transaction-coordinator.ts'
import type { LazyKvNode } from '../../kv/node/lazy-kv-node.ts'
import type { KafkaRelease } from '../../protocol/kafka-releases.ts'
import type { ApiVersion } from '../../protocol/messages/api-versions.ts'
import type { NodeProblems } from '../../protocol/messages/describe-health.ts'
import type { BrokerServices } from '../../protocol/messages/describe-services.ts'
import type { AnyApi } from '../../protocol/schema.ts'
import type { SignedLogins } from '../../security/signed-login.ts'
import type { SettingsAgreement } from '../../settings/agreement.ts'
import type { ConfigAlterations } from '../../settings/config-alterations.ts'
import type { LogLevels } from '../../settings/log-levels.ts'
import type { StateMachines } from '../../state-machines/state-machines.ts'
import type { DiskSpaceMonitor } from '../../storage/directory/disk-space-monitor.ts'
import type { LogCleaner } from '../../storage/directory/log-cleaner.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { RetentionEnforcer } from '../../storage/directory/retention-enforcer.ts'
import type { ArchiverScheduler } from '../../tiering/leader/archiver-scheduler.ts'
import type { RemoteLogReader } from '../../tiering/leader/remote-log-reader.ts'
import type { SnapshotParticipant } from '../../tiering/snapshot-participant.ts'
import type { TopicCreation } from '../admin/topic-creation.ts'
import type { TopicEncoder } from '../admin/topic-encoder.ts'
import type { TopicKeyCounter } from '../admin/topic-key-counter.ts'
import type { DelegationTokenIssuer } from '../authentication/delegation-token-issuer.ts'
import type { Users } from '../authentication/users.ts'
import type { FetchParts } from '../fetching/fetch-parts.ts'
import type { FetchSessionPartition, FetchSessions } from '../fetching/fetch-sessions.ts'
import type { AckDeadlines } from '../requests/ack-deadlines.ts'
import type { AppendTraces } from '../requests/append-traces.ts'
import type { AnyBody, BrokerCore, PendingResponse, RequestContext } from '../requests/request-context.ts'
import type { JobExpiry } from '../share-groups/job-expiry.ts'
import type { ShareGroupRuntime } from '../share-groups/open-share-groups.ts'
import type { ClientTelemetry } from '../telemetry/client-telemetry.ts'
import type { TransactionParticipants } from '../transactions/transaction-participants.ts'

/** The parts of the broker that request handlers use. All requests share them. */
export interface BrokerContext extends BrokerCore, FetchParts {
  /** The settings of all brokers, for whatever deletes data. */
  readonly agreement: SettingsAgreement
  readonly alterations: ConfigAlterations
  readonly certificates: Pick<Certificates, 'renewer' | 'all' | 'byListener' | 'byPort' | 'lend' | 'run'>
  readonly logLevels: LogLevels
  /** Returns the APIs that ApiVersions currently lists. */
  readonly apis: (includeOwn?: boolean, release?: KafkaRelease) => readonly ApiVersion[]
  readonly tokens: DelegationTokenIssuer
  readonly users: Users
  readonly signedLogins: SignedLogins
  readonly directories: readonly LogDirectory[]
  readonly space: DiskSpaceMonitor
  readonly cleaner: Pick<LogCleaner, 'collectors' | 'wake' | 'cleanNow'>
  readonly retention: Pick<RetentionEnforcer, 'runOn'>
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  /** Connects transactions with the partitions in which they write. */
  readonly participants: TransactionParticipants
  readonly shareGroups: ShareGroupRuntime
  readonly jobExpiry: Pick<JobExpiry, 'runOn' | 'problem'>
  readonly fetchSessions: FetchSessions
  readonly store: LazyKvNode
  /** The state machines of the internal topics that services have added. */
  readonly machines: StateMachines
  readonly keys: TopicKeyCounter
  readonly topicCreation: TopicCreation
  readonly topicEncoder: TopicEncoder
  readonly telemetry: ClientTelemetry
  readonly tasks: BackgroundTasks
  /** The clock for whatever deletes data by its age. */
  readonly time: RetentionClock
  /**
   * Returns the reason why producers may not append to a partition at the moment, or undefined if they may.
   */
  readonly refusesAppends: (partition: Partition) => string | undefined
  /** Limits the time for which producers wait until their records are committed. */
  readonly ackDeadlines: AckDeadlines
  readonly traces: AppendTraces
  /** Undefined in a broker without services. */
  readonly subscriptions: SnapshotParticipant | undefined
  /** Returns the ports of the server around the broker. Undefined in a broker without services. */
  readonly describePorts: (() => Pick<BrokerServices, 'instanceId' | 'ports'>) | undefined
  /** Returns the health checks that have a reason. There are none until the broker has started. */
  health: () => NodeProblems['warnings']
  /** Asks another node what is wrong with it. Never rejects. */
  problemsOf: (nodeId: number) => Promise<NodeProblems>
  /** Undefined until tiered storage is loaded. */
  remote: RemoteStorage | undefined
  /** An object that can answer requests in place of their handlers. Tests use it to inject errors. */
  interceptor: Interceptor | undefined
  consumerObserver: ConsumerObserver | undefined
}

/** A request as its handler sees it, with all parts of the broker. */
export type HandlerContext = RequestContext<BrokerContext>

/** The parts of tiered storage that handlers, metrics and views use. */
export interface RemoteStorage {
  readonly tiers: ArchiverScheduler
  readonly reader: RemoteLogReader
  readonly traffic: ObjectStoreTraffic
  /** The text of the health check, if something is wrong. */
  readonly problem: string | undefined
}

/** A decoded request on its way to the handler. */
export interface KafkaCall {
  readonly api: AnyApi
  readonly request: AnyBody
  readonly context: HandlerContext
  /** Passes a request to the handler of this API, and returns the handler's response. */
  handle(request: AnyBody): PendingResponse
}

/** Sees what consumers do. With it, an embedded broker can tell a test that they have begun to read. */
export interface ConsumerObserver {
  onJoin(context: RequestContext, groupId: string): void
  /** Receives the partitions or the active tasks that a member says it owns. Null means "as before". */
  onHeartbeat(context: RequestContext, groupId: string, owned: object | null): void
  /** Receives each heartbeat of a member that stays in a share group, with the topics in its response. */
  onShareHeartbeat(
    context: RequestContext,
    request: ShareHeartbeat,
    assigned: readonly { topicId: string }[],
  ): void
  onShareLeave(context: RequestContext): void
  /** Returns the topics that were created since a connected member of a share group subscribed to them. */
  outdatedTopicsOf(context: RequestContext, groupId: string): ReadonlySet<string>
  /** Receives all partitions of a fetch, also those that only its session names. */
  onFetch(context: RequestContext, partitions: readonly FetchSessionPartition[]): void
}

/**
 * Intercepts requests before they reach their handlers. An interceptor can pass a request on, change the
 * response, or answer the request itself.
 */
export interface Interceptor {
  /** Returns the response, or null if there is none. Throws or rejects if the connection must be closed. */
  serve(call: KafkaCall): PendingResponse
  /** Implements `host.testing.faultsFor`. */
  faultsFor?(operation: string, bucket: string): readonly AppliedFault[]
}

/** A fault that a service carries out itself. */
export interface AppliedFault {
  readonly when: 'before' | 'after'
  readonly effect:
    | { readonly kind: 'error'; readonly error: string }
    | { readonly kind: 'delay' | 'disconnect' }
  /** Resolves when the fault's delay has passed, or `signal` is aborted. */
  wait(signal: AbortSignal): Promise<void>
}
