/**
 * Defines what a service is, and all that it can reach. A service is a server that people would otherwise run
 * beside Kafka. It is one folder here, and one line in `index`. docs/internals/services.md shows how to write
 * one.
 *
 * Invariants:
 * - A broker that starts loads only the `definition` of a service. The rest costs nothing until it is used.
 * - A service sees the broker only through `ServiceHost`, and another service only through its `contract`.
 * - A service uses topics as a Kafka client with its caller's name, so it has no more rights than the caller.
 */

import type { BackgroundTasks } from '../base/background-tasks.ts'
import type { FileExtent } from '../base/disk.ts'
import type { HealthCheck } from '../base/health-check.ts'
import type { HttpRequest, HttpResponse } from '../base/http/http.ts'
import type { Logger } from '../base/logger.ts'
import type { Metrics } from '../base/metrics.ts'
import type { Address, Network } from '../base/network.ts'
import type { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import type { Thread } from '../base/thread.ts'
import type { World } from '../base/world.ts'
import type { BlobLeadership, BlobLogs, BlobMachine } from '../blob-log/blob-log.ts'
import type { AppliedFault } from '../broker/dispatch/broker-context.ts'
import type { LeaderLog } from '../broker/fetching/leader-log.ts'
import type { Introspection } from '../broker/introspection/introspection.ts'
import type { CertificateCommand } from '../certificates/certificate-status.ts'
import type { KafkaClient } from '../client/kafka-client.ts'
import type { LeaderCallOptions } from '../cluster/leader-router.ts'
import type { PeerTraffic } from '../cluster/links/peer-links.ts'
import type { Peers } from '../cluster/links/peers.ts'
import type { MemberChange, MemberOutcome } from '../cluster/membership/member-changes.ts'
import type { TopicImage } from '../cluster/metadata/metadata-image.ts'
import type { Readiness } from '../cluster/readiness.ts'
import type { KvNode } from '../kv/node/kv-node.ts'
import type { PartitionAddress, PeerMethod } from '../protocol/peer-method.ts'
import type { AuditLog } from '../security/audit-log.ts'
import type { Principal } from '../security/authorizer.ts'
import type { UserSource } from '../security/credentials.ts'
import type { EffectiveName, SettingValueOf } from '../settings/broker-settings.ts'
import type { SchemaRules } from '../settings/schema-settings.ts'
import type { Setting } from '../settings/setting.ts'
import type { InternalTopic, StateMachine } from '../state-machines/internal-topic.ts'
import type { ReplicatedLog } from '../state-machines/replicated-log.ts'
import type { SharedLog, SharedLogTopic } from '../state-machines/shared-log.ts'
import type { SnapshotParticipant } from '../tiering/snapshot-participant.ts'
import type { Contract, ContractCaller, ContractImplementation } from './contract.ts'
import type { Endpoint } from './endpoints.ts'
import type { OutageControl } from './outages.ts'
import type { PortDescription, PortHandlers } from './port.ts'
import type { Routes } from './router.ts'

/** The settings of one service, by name. `settings/setting` has the functions that define them. */
export type SettingGroup = Readonly<Record<string, Setting>>

/**
 * The part of a service that every start loads. It must import the rest only with `import()` or as types.
 *
 * @example
 * export const guestbook = {
 *   name: 'guestbook',
 *   settings: { 'loggerhead.guestbook.listeners': endpoints('http://localhost:8400', { doc: '…' }) },
 *   port: { name: 'guestbook', title: 'the guestbook', setting: 'loggerhead.guestbook.listeners' },
 *   load: () => import('./guestbook.ts'),
 * } satisfies ServiceDefinition
 */
export interface ServiceDefinition {
  /** The name in health checks and log lines, and the client id of the service's Kafka clients. */
  readonly name: string
  /** They are checked, described and documented like those of the broker, and read when it starts. */
  readonly settings: SettingGroup
  /** Those of the settings that are limits. `loggerhead_limit_hits_total` has a series for each. */
  readonly limits?: readonly string[]
  readonly port?: PortDescription
  /** The paths that it serves on `loggerhead.http.port`, unless the console is switched off. */
  readonly httpPaths?: RegExp
  /** Answers on these paths while the broker does not run, and the service cannot be opened. */
  serveFallback?(request: HttpRequest, broker: IdleBroker): Promise<HttpResponse>
  /** Where it keeps its replicated state; see `ServiceHost.open`. */
  readonly state?: ServiceState
  /** Whether it has `Service.snapshotParticipant`. A snapshot loads it only if its internal topic exists. */
  readonly joinsSnapshots?: boolean
  /** Whether it has `Service.checkRecords`. It is then loaded with the first batch that needs the check. */
  readonly checksRecords?: boolean
  /** Internal topics of others. The service is loaded when one of them exists, as for its own. */
  readonly loadsWith?: readonly string[]
  /** Called once: for the first client, or when this broker has a replica of one of the topics. */
  load(): Promise<{
    open(host: ServiceHost<never>): Service | Promise<Service>
    readonly blobMachine?: BlobMachine
  }>
}

/** A broker that has not finished its start, or that ends. */
export interface IdleBroker extends Pick<ServiceHost, 'readAsset'> {
  /** The status in `/health/ready`: starting, stopping or failed. */
  readonly status: string
  /** Why the start waits for other brokers. */
  readonly reason: string | undefined
}

/** docs/internals/internal-topics.md says when to use which kind. */
export type ServiceState = ServiceTopic | ServiceBlobLogs | ServiceSharedTopic

/**
 * Any number of blob logs, whose topics are `PREFIXNAME`. The service's module exports their `blobMachine`.
 */
export interface ServiceBlobLogs<Machine extends BlobMachine = BlobMachine> {
  readonly kind: 'blob logs'
  readonly prefix: `__${string}.`
  /** What users call one of them. */
  readonly noun: string
  /** Never set. It only carries the type. */
  readonly machine?: Machine
}

/** An ordinary topic, which other programs may write too. */
export interface ServiceSharedTopic extends SharedLogTopic {
  readonly kind: 'shared topic'
}

/** An internal topic of a service. Only administrators can read it. */
export interface ServiceTopic<Machine extends StateMachine = StateMachine>
  extends Pick<InternalTopic, 'name' | 'placement'>,
    Required<Pick<InternalTopic, 'create'>> {
  readonly kind: 'internal topic'
  /**
   * Loads the module whose `open` returns the state machine of a partition, on each broker with a replica.
   * Without it, `Service.openMachine` returns the machine.
   */
  load?(): Promise<{ open(log: ReplicatedLog, context: ServiceContext<never>): Machine | Promise<Machine> }>
}

/** A running service. If it cannot be opened, its clients get status 503, and the broker goes on. */
export interface Service<Machine extends BlobMachine = BlobMachine> extends Partial<PortHandlers> {
  /** The routes behind `http`, by method and full path. The permission matrix calls each of them. */
  readonly routes?: Routes<{ readonly right: unknown }>
  /** Called when this broker begins to lead one of the service's blob logs. */
  leadBlobLog?(leadership: BlobLeadership<Machine>): void
  /** Returns further checks for `/health/ready`. One that is not `ok` makes the whole broker unready. */
  health?(): readonly HealthCheck[]
  /** Returns the state machine for a partition of its topic without `load`. This one can use the host. */
  openMachine?(log: ReplicatedLog): StateMachine
  /** Checks the records of a batch for a topic that demands schemas, as `CheckRecords` says. */
  checkRecords?(rules: SchemaRules, records: Buffer, count: number): Promise<void> | undefined
  /** What it offers to other services, and to the program that embeds the broker. */
  readonly contracts?: readonly ContractImplementation[]
  /** Saves its state in the snapshots of the cluster, and restores it. */
  readonly snapshotParticipant?: SnapshotParticipant
  /** Forgets what is in memory, after a full `reset()` of an embedded broker has deleted the topics. */
  reset?(): Promise<void> | void
  /** Called after its port has closed, and before the broker stops. */
  close?(): Promise<void> | void
}

/**
 * The facts that outlive a deleted shared topic. The brokers of an embedded cluster share them, so they also
 * reach those that start later.
 */
export class PastTopics {
  /** The highest id that each context has had. */
  readonly highestIds = new Map<string, number>()
  /** The ids of the topics that a reset has deleted, which is no accident. */
  readonly resetIds = new Set<string>()
}

/** The parts that a service shares with its state machines. `Settings` is the type of its settings. */
export interface ServiceContext<Settings extends SettingGroup = Record<never, Setting>>
  extends Pick<World, 'clock' | 'random'> {
  readonly settings: {
    value<Name extends keyof Settings>(
      name: Name,
    ): Settings[Name] extends Setting<infer Value> ? Value : never
    value<Name extends EffectiveName>(name: Name): SettingValueOf<Name>
  }
  readonly logger: Logger
}

/** The broker, as a service sees it. A function that needs only one of its groups takes that group. */
export interface ServiceHost<Settings extends SettingGroup = Record<never, Setting>>
  extends ServiceContext<Settings> {
  /** The name in the service's definition. */
  readonly name: string
  readonly metrics: Metrics
  /** Runs periodic work. The service stops its tasks when it closes. */
  readonly tasks: BackgroundTasks
  readonly membership: ServiceMembership
  readonly auth: HostAuth
  readonly topics: HostTopics
  readonly testing: HostTesting
  /** Returns the ports of all services, and whether this broker serves them. */
  servicePorts(): { name: string; isOn: boolean }[]
  readonly unchecked: UncheckedAccess
  /** Calls the service on a given broker. Its methods are named `SERVICE.method`, and `open` handles them. */
  readonly peers: Pick<Peers, 'call' | 'handle'>
  readonly leaders: HostLeaders
  /** The time in a turn of the event loop that all long loops of this service share. */
  readonly backgroundWork: SchedulingGroup
  /** Counts that a client has reached a limit: one in the definition, or one of the broker. */
  recordLimitHit(setting: (keyof Settings & string) | EffectiveName): void
  /**
   * Returns this broker's state machine for a partition of the definition's `state`, and creates the topic if
   * necessary. Ask for each request, because a machine ends with its replica. Rejects with
   * REPLICA_NOT_AVAILABLE if there is none. As with each kind of state, the service must check all rights.
   */
  open<Machine extends StateMachine>(state: ServiceTopic<Machine>, partition?: number): Promise<Machine>
  open<Machine extends BlobMachine>(state: ServiceBlobLogs<Machine>): Promise<BlobLogs<Machine>>
  /** This does not create the topic. */
  open(state: ServiceSharedTopic): Promise<SharedLog>
  /**
   * Returns the API of another service with the rights of a caller, and loads that service if necessary.
   * Rejects as `auth.requireReach` throws, unless the caller could use that service's port.
   */
  use<Api, Client extends ContractCaller>(
    contract: Contract<Api, Client>,
    caller: NoInfer<Client>,
  ): Promise<Api>
  /** Returns a static file of the package; see `World.readAsset`. */
  readAsset(name: string): Promise<Buffer | undefined>
  /** Returns a new thread for long computations. Close it. */
  openThread(): Thread
}

/** Authentication, authorization and auditing, with the users and ACLs of the Kafka listeners. */
export interface HostAuth {
  /** Whether `authenticate` takes nobody for ANONYMOUS. */
  readonly needsLogin: boolean
  /** Whether any Kafka listener demands a login, or ACLs are checked. */
  readonly isProtected: boolean
  /** Whether `loggerhead.console.read.only` forbids all changes through `loggerhead.http.port`. */
  readonly isHttpPortReadOnly: boolean
  /**
   * Returns who has sent a request, by the rules of the Kafka listeners. If they have no authentication, that
   * is the user ANONYMOUS. Otherwise the request needs a password (RFC 7617), a token (RFC 6750) or a client
   * certificate. Throws an `HttpError` with status 401, 403 or 429.
   *
   * A service with a port of its own passes `http` for its `httpPaths`, where other authorities may count.
   */
  authenticate(request: Pick<HttpRequest, 'header' | 'clientHost'>, port?: 'http'): Promise<Caller>
  /**
   * Returns whether a caller of the past could still log in as it did. For the user of an OAuth token or
   * a certificate, that is true until an administrator revokes it.
   */
  canLogIn(caller: Principal & Partial<Caller>): boolean
  /** Returns `Principal.userId`, for a service that has just authenticated a user by its own means. */
  userIdOf(user: string, source?: UserSource): string
  readonly sessions: Sessions
  /** The cluster's access keys, with which clients sign their requests. */
  readonly accessKeys: {
    /** Returns whether the cluster has a key, logins or access rules. */
    areNeeded(): boolean
    find(accessKeyId: string): { readonly user: string; readonly secret: string } | undefined
  }
  /**
   * Returns whether the ACLs grant a right, and logs a refusal. `api/rights` names the rights.
   *
   * @example
   * host.auth.authorize(principal, onTopic('orders', AclOperation.READ))
   */
  authorize(principal: Principal, right: RequiredRight): boolean
  /** Like `authorize`, but logs nothing. What a list hides from its reader is no refusal. */
  allows(principal: Principal, right: RequiredRight): boolean
  /**
   * Throws an `HttpError` with status 403 unless a caller could use a port, such as `kv`.
   * Only such a caller may see the data of that port's service.
   */
  requireReach(port: string, principal: Principal): void
  /** Hears of every request that has deleted something. */
  readonly audit: AuditLog
}

/** The way to topics with a caller's rights and quotas. */
export interface HostTopics {
  /** Returns a Kafka client with the rights and quotas of a principal; see `Broker.clientFor`. Close it. */
  client(principal: Principal): Promise<KafkaClient>
  /** Returns whether a Kafka listener serves a client's address. If not, the client must reach no topic. */
  hasListenerFor(clientHost: string): boolean
  /**
   * Counts bytes towards a user's `consumer_byte_rate`, because the service has fetched them once and sent
   * them several times. Returns the time in milliseconds for which it must send that user no more.
   */
  chargeFetch(principal: Principal, bytes: number): number
  /**
   * Returns where a thread of `openThread` finds the committed batches from an offset on, if this broker has
   * a replica; see `locateBatches`. Undefined means that the service must fetch them. That is always so if
   * the user lacks the right to read, or has a quota.
   */
  locate(
    principal: Principal,
    place: { topicId: string; partition: number; offset: number },
  ): Promise<FileExtent | undefined>
}

/** What only development mode and embedded brokers use. */
export interface HostTesting {
  /** Whether the broker runs in development mode, or is embedded. */
  readonly allowsFaults: boolean
  /** Returns the faults that apply to a request, and counts it. Undefined without any faults. */
  faultsFor(operation: string, resource: string): readonly AppliedFault[] | undefined
  /** The control over the brokers of a local cluster that allows faults. Undefined in any other. */
  readonly outages: OutageControl | undefined
  readonly pastTopics: PastTopics
  /** Whether `loggerhead demo` has started the broker. No setting makes it so. */
  readonly isDemo: boolean
}

/** The parts of the broker that check no rights. A service must check those of its caller before each use. */
export interface UncheckedAccess {
  /** Returns a topic as this broker knows it now. */
  findTopic(name: string): TopicImage | undefined
  /** Rejects as Produce would if a topic's settings refuse a batch, but stores nothing. */
  checkBatch(topic: string, batch: Buffer): Promise<void>
  /** Returns the log of a partition. Throws unless this broker leads it. */
  leaderLog(topic: string, partition: number): LeaderLog
  /** Returns the key-value store with its users. This loads its code, but does not create or open it. */
  kv(): Promise<KvNode>
  /** Asks any broker what it looks like inside. */
  readonly introspection: Pick<Introspection, 'ask' | 'askAll'>
  /** Renews or rotates certificates. Rejects with a `KafkaError` that says why not. */
  changeCertificates(command: CertificateCommand): Promise<void>
  /** The way to servers outside the cluster. The service must check an address that a client has chosen. */
  readonly network: Pick<Network, 'connect' | 'lookUp'>
  /** Changes the members; see `MemberChanges`. Undefined for a broker that runs alone. */
  readonly changeMember: ((change: MemberChange) => Promise<MemberOutcome>) | undefined
}

/** The client of a request. */
export interface Caller extends Principal {
  /** How it has proved its name. A `password` is one that the cluster stores. */
  readonly proof: 'none' | 'password' | 'jaas' | 'oauth' | 'certificate'
}

/** Logins for a page, which must not keep a password. No other service accepts their tokens. */
export interface Sessions {
  /** Returns whether the listeners take passwords and OAuth tokens from a client, and only with TLS. */
  methodsFor(clientHost: string): { takesPasswords: boolean; takesTokens: boolean; requiresTls: boolean }
  /** Returns a bearer token that ends with the password. Throws like `host.auth.authenticate`. */
  open(
    login: { user: string; password: string },
    request: Pick<HttpRequest, 'header' | 'clientHost'>,
  ): Promise<string>
  /** Revokes the token of a request on all brokers, if it has one. Rejects without a controller. */
  close(request: Pick<HttpRequest, 'header' | 'clientHost'>): Promise<void>
  /** Like `host.auth.authenticate`, but also accepts such a token until it is `lifetimeMs` old. */
  authenticate(request: Pick<HttpRequest, 'header' | 'clientHost'>, lifetimeMs: number): Promise<Caller>
  /**
   * Returns a token that a caller may pass on, and that proves its name for one subject only. It ends with
   * the user's password.
   */
  issueTicket(principal: Principal, subject: string, lifetimeMs: number): Promise<string>
  /** Returns for how long the OAuth token of an authenticated request stays valid. Infinity without one. */
  remainingMsOf(
    request: Pick<HttpRequest, 'header' | 'clientHost'>,
    caller: Principal & Partial<Caller>,
  ): Promise<number>
  /** Returns the principal for the holder of a ticket. Throws an `HttpError` with status 401. */
  redeemTicket(ticket: string, subject: string, clientHost: string): Promise<Principal>
}

/** Calls the service on whichever broker leads a partition; see docs/internals/peer-calls.md. */
export interface HostLeaders {
  /** Registers a handler that begins only while this broker leads the partition. */
  handle<Input, Output>(
    method: PeerMethod<Input, Output>,
    handler: NoInfer<(partition: PartitionAddress, input: Input) => Output | Promise<Output>>,
  ): void
  /** Needs no replica on this broker. Creates the topic if it is the service's internal one. */
  call<Input, Output>(
    partition: { readonly topic: string; readonly index: number },
    method: PeerMethod<Input, Output>,
    input: NoInfer<Input>,
    options: LeaderCallOptions,
  ): Promise<Output>
}

/** The brokers of the cluster. */
export interface ServiceMembership {
  readonly clusterId: string
  readonly nodeId: number
  readonly hasController: boolean
  /** Tells when this broker has caught up with the others after its start. */
  readonly readiness: Pick<Readiness, 'reason' | 'whenReady'>
  /** Throws UNSUPPORTED_VERSION below a feature level. Call it before you use what older builds lack. */
  requireLevel(level: number): void
  /** Returns the registered and the announced brokers in the order of their ids, this one included. */
  members(): readonly ServiceMember[]
  /**
   * Returns where nodes of the cluster listen, as far as this one knows: each of its own ports with each
   * address of its machine, and all that the others have registered. A host may be a name.
   */
  addresses(): Address[]
  /** Returns what this broker has exchanged with each of the others. */
  traffic(): readonly PeerTraffic[]
}

export interface ServiceMember {
  readonly nodeId: number
  /** The value of its `loggerhead.node.name`, or an empty text. */
  readonly name: string
  /** False if an operator has announced it, and it has never run. */
  readonly hasStarted: boolean
  /** Whether it is meant only to observe the metadata. */
  readonly isObserver: boolean
  /**
   * Where it serves this service. Those of other brokers are known only with `PortDescription.registeredAs`.
   * An empty host means the address to which the client has connected.
   */
  readonly endpoints: readonly Endpoint[]
  /** Where the other brokers reach it, with `https` for TLS. Undefined for a broker that runs alone. */
  readonly peerEndpoints: readonly Endpoint[] | undefined
}

export type { MemberChange, TopicImage }

/** An operation on a resource. `security/acl` has the numbers. */
export interface RequiredRight {
  readonly operation: number
  readonly resource: { readonly type: number; readonly name: string }
  /** Whether the resource is the topic of a blob log, whose ACLs count only for its service. */
  readonly isOnBlobLog?: boolean
}
