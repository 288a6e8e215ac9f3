/**
 * Defines what request handlers see: the parts of the broker, the client's connection, and the request
 * itself.
 */

import type { BufferRef } from '../base/buffer-pool.ts'
import type { Clock, TurnBudget } from '../base/clock.ts'
import type { Logger } from '../base/logger.ts'
import type { Address } from '../base/network.ts'
import type { StoreTraffic } from '../base/objects/metered-store.ts'
import type { Random } from '../base/random.ts'
import type { RetentionClock } from '../base/retention-clock.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import type { BucketReader } from '../cluster/tier/bucket-reader.ts'
import type { Tiers } from '../cluster/tier/tiers.ts'
import type { GroupCoordinator } from '../coordinator/group-coordinator.ts'
import type { TransactionCoordinator } from '../coordinator/transaction-coordinator.ts'
import type { ApiVersion } from '../protocol/messages/api-versions.ts'
import type { NodeProblems } from '../protocol/messages/describe-log-dirs.ts'
import type { RequestBudget } from '../protocol/request-budget.ts'
import type { AnyApi } from '../protocol/schema.ts'
import type { AuditLog } from '../security/audit-log.ts'
import type { Authorizer } from '../security/authorizer.ts'
import type { SignedLogins } from '../security/signed-login.ts'
import type { Cleaner } from '../storage/directory/cleaner.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import type { Certificates } from './certificates/certificates.ts'
import type { ConnectionUsage } from './connections/connection-usage.ts'
import type { ResponseMemory } from './connections/response-memory.ts'
import type { DiskSpace } from './disk-space.ts'
import type { FetchSessions, SessionPartition } from './fetching/fetch-sessions.ts'
import type { AppendTraces } from './insight/append-traces.ts'
import type { InternalTopics } from './internal-topics/internal-topics.ts'
import type { StateMachines } from './internal-topics/state-machines.ts'
import type { KeyCounter } from './key-counter.ts'
import type { KeyValueStore } from './kv/key-value-store.ts'
import type { Users } from './logins/users.ts'
import type { RecentLosses } from './metrics/recent-losses.ts'
import type { Throttle } from './quotas/throttle.ts'
import type { AckDeadlines } from './requests/ack-deadlines.ts'
import type { LimitHits } from './requests/limit-hits.ts'
import type { RequestResources } from './requests/request-resources.ts'
import type { TopicEncoder } from './requests/topic-encoder.ts'
import type { SettingsAgreement } from './settings/agreement.ts'
import type { ConfigAlterations } from './settings/alter.ts'
import type { SettingsInForce } from './settings/in-force.ts'
import { SERVICE_LISTENER } from './settings/listeners.ts'
import type { Config } from './settings/load.ts'
import type { LogLevels } from './settings/log-levels.ts'
import type { Sharing } from './sharing/open-sharing.ts'
import type { SubscriptionStates } from './subscription-states.ts'
import type { ClientTelemetry } from './telemetry/client-telemetry.ts'
import type { TokenIssuer } from './token-issuer.ts'
import type { TopicCreation } from './topic-creation.ts'
import type { Participants } from './transactions/participants.ts'

/** The parts of the broker that request handlers use. All requests share them. */
export interface BrokerContext {
  /** The settings that the broker was started with. */
  readonly config: Config
  /** The current settings. A value that was changed at run time overrides the one in `config`. */
  readonly settings: SettingsInForce
  /** The settings of all brokers, for whatever deletes data. */
  readonly agreement: SettingsAgreement
  readonly alterations: ConfigAlterations
  readonly certificates: Pick<Certificates, 'renewer' | 'all' | 'byListener' | 'byPort' | 'lend' | 'run'>
  readonly logLevels: LogLevels
  /** Returns the APIs that ApiVersions currently lists. */
  readonly apis: () => readonly ApiVersion[]
  readonly cluster: Cluster
  /** Decides what clients may do. Undefined if everyone may do everything. */
  readonly authorizer: Authorizer | undefined
  readonly tokens: TokenIssuer
  readonly users: Users
  readonly signedLogins: SignedLogins
  readonly directories: readonly LogDirectory[]
  readonly space: DiskSpace
  readonly cleaner: Pick<Cleaner, 'collectors' | 'wake'>
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  /** Connects transactions with the partitions in which they write. */
  readonly participants: Participants
  readonly sharing: Sharing
  readonly fetchSessions: FetchSessions
  readonly internalTopics: InternalTopics
  readonly store: KeyValueStore
  /** The state machines of the internal topics that services have added. */
  readonly machines: StateMachines
  readonly keys: KeyCounter
  readonly topicCreation: TopicCreation
  readonly topicEncoder: TopicEncoder
  /** The time in a turn for all requests that look at the whole cluster. */
  readonly turnBudget: TurnBudget
  readonly telemetry: ClientTelemetry
  readonly clock: Clock
  /** The clock for whatever deletes data by its age. */
  readonly time: RetentionClock
  readonly random: Random
  readonly logger: Logger
  readonly audit: AuditLog
  /**
   * Returns the reason why producers may not append to a partition at the moment, or undefined if they may.
   */
  readonly refusesAppends: (partition: Partition) => string | undefined
  readonly throttle: Throttle
  readonly limitHits: LimitHits
  /** Limits the time for which producers wait until their records are committed. */
  readonly ackDeadlines: AckDeadlines
  readonly traces: AppendTraces
  readonly responses: ResponseMemory
  readonly resources: RequestResources
  /** Takes the place of the two above for the clients of services; see `memoryOf`. */
  readonly serviceMemory: ClientMemory
  /** Undefined in a broker without services. */
  readonly subscriptions: SubscriptionStates | undefined
  readonly losses: RecentLosses
  /** Returns the health checks that have a reason. There are none until the broker has started. */
  health: () => NodeProblems['warnings']
  /** Asks another node what is wrong with it. Never rejects. */
  problemsOf: (nodeId: number) => Promise<NodeProblems>
  /** Undefined until tiered storage is loaded. */
  remote: RemoteStorage | undefined
  /** An object that can answer requests in place of their handlers. Tests use it to inject errors. */
  interceptor: Interceptor | undefined
  consumerObserver: ConsumerObserver | undefined
  /** Records that fetches skip. An embedded broker has them, for the consumers that outlive a reset. */
  gaps: { skip(partition: Partition, fetchOffset: number): number } | undefined
}

export type ClientMemory = Pick<BrokerContext, 'responses' | 'resources'>

/** The clients of services have their own memory, so that they cannot take what Kafka's clients need. */
export function memoryOf({ broker, session }: Pick<RequestContext, 'broker' | 'session'>): ClientMemory {
  return session.listenerName === SERVICE_LISTENER ? broker.serviceMemory : broker
}

/** The parts of tiered storage that handlers, metrics and views use. */
export interface RemoteStorage {
  readonly tiers: Tiers
  readonly reader: BucketReader
  readonly traffic: StoreTraffic
  /** The text of the health check, if something is wrong. */
  readonly problem: string | undefined
}

/** The user name of all clients that have not logged in. */
export const ANONYMOUS = 'ANONYMOUS'

export interface ClientSoftware {
  readonly name: string
  readonly version: string
}

/** The answer to a client that begins to log in. */
export interface HandshakeResponse {
  readonly errorCode: number
  /** The names of the mechanisms with which clients can log in. */
  readonly mechanisms: readonly string[]
}

/** The answer to a message of a login. */
export interface LoginResponse {
  readonly errorCode: number
  readonly errorMessage: string | null
  readonly authBytes: Buffer
  /** Time in milliseconds after which the client must log in again. 0 if it need not. */
  readonly sessionLifetimeMs: number
}

/** The logins on one connection. */
export interface LoginDialog {
  /** Whether the client has logged in with a delegation token. */
  readonly isByToken: boolean
  /** Begins a login with a mechanism. */
  handshake(mechanism: string, version: number): Promise<HandshakeResponse>
  /** Takes in a message of the login. */
  authenticate(message: Buffer): Promise<LoginResponse>
}

/** A client's connection, as handlers see it. */
export interface Session {
  readonly listenerName: string
  /** Whether a broker of the cluster asks on its own behalf. It may do everything; see `requests/sender`. */
  readonly isInternal: boolean
  /** The client's address in Kafka's notation, for example `/127.0.0.1`. */
  readonly clientHost: string
  /** The user whose quotas apply to this client. */
  readonly user: string
  /** See `UserIdentity`. Missing if the client has not authenticated. */
  readonly userId?: string | undefined
  /** How clients log in. Missing if the listener has no logins. */
  readonly login?: LoginDialog | undefined
  readonly clientPort: number
  /** The name and version that the client sent in ApiVersions (KIP-511), or `unknown` if it sent none. */
  software: ClientSoftware
  /**
   * The time between the first two requests. Clients wait for the response to ApiVersions, and then go on at
   * once, so this estimates the round trip. Missing before the second request.
   */
  readonly roundTripMs?: number | undefined
  /** Missing if another broker has passed the request on. That one has the connection. */
  readonly usage?: ConnectionUsage
  /** The address of this broker that the client gets in responses. */
  readonly advertised: Address
  /** Whether the connection is closed. Responses to a closed connection are dropped. */
  readonly isClosed: boolean
  /**
   * Registers a callback for an operation that waits on the client's behalf, such as a long poll. The
   * callback runs when the connection closes, or when the broker begins to close it. Returns a function that
   * removes the callback.
   */
  onClose(run: () => void): () => void
  /**
   * Throttles the client for `ms` milliseconds. During this time, the broker reads nothing from the client
   * and starts none of its requests. Requests in progress are still answered.
   */
  mute(ms: number): void
  /**
   * Starts no further request of the connection until the returned function is called. With `outlivesClient`,
   * the session stays open meanwhile, even if the client disconnects. Missing if another broker has passed
   * the request on.
   */
  suspend?(outlivesClient: boolean): () => void
  /** Whether the client has gone, although requests that it has sent may still start. */
  readonly isDisconnected?: boolean
  /** Set by Produce with acks=0. Such a client may leave before its requests have started. */
  producesWithoutAcks?: boolean
}

/**
 * The memory that a response refers to, such as records that were read from a log. It counts towards
 * `loggerhead.response.memory.bytes` until the response has been sent.
 */
export interface Held {
  held: BufferRef[] | null
  /** The number of bytes for which this response counts towards `loggerhead.response.memory.bytes`. */
  heldBytes: number
  /** Set if the request has queued work that other clients wait behind. Only a few others then overlap it. */
  isExpensive?: boolean
}

/** A request that is being served. */
export interface RequestContext {
  readonly broker: BrokerContext
  readonly session: Session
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
  readonly holder: Held
  /** Only queries and large requests have one. Handlers call `budgetOf`. */
  budget?: RequestBudget
}

/** A decoded message whose API is known only at run time. */
export type AnyBody = Readonly<Record<string, unknown>>
/** A response body, or null if the client expects no response. It may also be a promise of either. */
export type PendingResponse = AnyBody | null | Promise<AnyBody | null>

/** A decoded request on its way to the handler. */
export interface Call {
  readonly api: AnyApi
  readonly request: AnyBody
  readonly context: RequestContext
  /** Passes a request to the handler of this API, and returns the handler's response. */
  handle(request: AnyBody): PendingResponse
}

/** Sees what consumers do. With it, an embedded broker can tell a test that they have begun to read. */
export interface ConsumerObserver {
  onJoin(context: RequestContext, groupId: string): void
  /** Receives the partitions or the active tasks that a member says it owns. Null means "as before". */
  onHeartbeat(context: RequestContext, groupId: string, owned: object | null): void
  /** Receives all partitions of a fetch, also those that only its session names. */
  onFetch(context: RequestContext, partitions: readonly SessionPartition[]): void
}

/**
 * Intercepts requests before they reach their handlers. An interceptor can pass a request on, change the
 * response, or answer the request itself.
 */
export interface Interceptor {
  /** Returns the response, or null if there is none. Throws or rejects if the connection must be closed. */
  serve(call: Call): PendingResponse
  /** Implements `ServiceHost.faultsFor`. */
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
