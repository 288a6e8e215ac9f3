/**
 * Starts a broker in stages. Each stage returns the parts that it has built:
 *
 *   openStorage         locks the log directories, reads their ids, and recovers their journals
 *   openCluster         reads the metadata log, opens all partitions, and starts retention and compaction
 *   openGroups          creates the coordinators, which own three internal topics, and the parts for queues
 *   openStateMachines   prepares the key-value store, and the owner of the internal topics of services
 *   contextOf           collects the parts that request handlers use
 *   listen              accepts connections
 *   registerMetrics     lets the first scrape register the metrics of all parts
 *
 * If a stage fails, everything that was started before is closed. Parts are closed in the reverse order of
 * their start: the broker stops accepting connections, answers the requests in progress, syncs all files, and
 * releases the locks.
 */

import { BackupRequests } from '../backup/backup-requests.ts'
import { BackgroundTasks } from '../base/background-tasks.ts'
import { BufferPool } from '../base/buffer-pool.ts'
import type { HealthCheck } from '../base/health-check.ts'
import type { Logger } from '../base/logger.ts'
import { MetricRegistry, type Metrics } from '../base/metrics.ts'
import type { Address, Network } from '../base/network.ts'
import { RetentionClock } from '../base/retention-clock.ts'
import { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import type { World } from '../base/world.ts'
import { Certificates } from '../certificates/certificates.ts'
import type { KafkaClient } from '../client/kafka-client.ts'
import { Cluster } from '../cluster/cluster.ts'
import { InterBrokerClient } from '../cluster/inter-broker-client.ts'
import type { LevelRange } from '../cluster/metadata/feature-level.ts'
import { MetadataImage } from '../cluster/metadata/metadata-image.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import type { Readiness } from '../cluster/readiness.ts'
import { LazyKvNode } from '../kv/node/lazy-kv-node.ts'
import { AuditLog } from '../security/audit-log.ts'
import type { Principal } from '../security/authorizer.ts'
import { SettingsAgreement } from '../settings/agreement.ts'
import { ConfigAlterations } from '../settings/config-alterations.ts'
import { EffectiveSettings, IgnoredSettings } from '../settings/effective-settings.ts'
import { LimitHits } from '../settings/limit-hits.ts'
import { type Config, ConfigError } from '../settings/load.ts'
import { LogLevels } from '../settings/log-levels.ts'
import { PartitionSettings, propagateSettings, type RecordChecks } from '../settings/reconfigurables.ts'
import { validateUsersHaveLogin } from '../settings/security/unused-settings.ts'
import { validateObjectStorePath } from '../settings/tiering/object-store-checks.ts'
import type { InternalTopic } from '../state-machines/internal-topic.ts'
import {
  clusterTopicsOf,
  type InternalTopicTable,
  topicTableOf,
} from '../state-machines/internal-topic-table.ts'
import { InternalTopics } from '../state-machines/internal-topics.ts'
import { TopicProtection } from '../state-machines/protection.ts'
import { StateMachines } from '../state-machines/state-machines.ts'
import { DataFolderError, ForeignFolderError } from '../storage/directory/data-folder.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import { DEFAULT_LOG_SETTINGS } from '../storage/log/log-settings.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'
import { ProducerLimit } from '../storage/log/producers/producer-limit.ts'
import { TailCache } from '../storage/log/tail-cache.ts'
import type { SnapshotParticipant } from '../tiering/snapshot-participant.ts'
import { Tiering } from '../tiering/tiering.ts'
import { openDiskSpace, openHousekeeping } from './admin/housekeeping.ts'
import { reportAssignment } from './admin/replica-assignment.ts'
import { type AskController, type DeclaredTopics, TopicCreation } from './admin/topic-creation.ts'
import { TopicEncoder } from './admin/topic-encoder.ts'
import { TopicKeyCounter } from './admin/topic-key-counter.ts'
import { createBootstrapUsers, type DeclaredAccess } from './authentication/bootstrap-users.ts'
import { DelegationTokenIssuer } from './authentication/delegation-token-issuer.ts'
import { openSignedLogins } from './authentication/login-recorder.ts'
import { Users } from './authentication/users.ts'
import { openAuthorizer } from './authorizer.ts'
import {
  balanceOf,
  controllerOf,
  quorumOf,
  readinessOf,
  registrationOf,
  type ServiceListeners,
} from './cluster-options.ts'
import { BrokerAuthenticator } from './connections/broker-authenticator.ts'
import { ConnectionLimiter } from './connections/connection-limiter.ts'
import { BLOCK_MS } from './connections/connection-limits.ts'
import { DescriptorBudget, openFilesMaxOf, unopenedFilesOf } from './connections/descriptor-budget.ts'
import { SocketServer } from './connections/socket-server.ts'
import { openCoordinators } from './coordinators.ts'
import type { BrokerContext } from './dispatch/broker-context.ts'
import { advertisedApis, Dispatcher } from './dispatch/dispatch.ts'
import { serveBrokerRequests } from './dispatch/forwarded-request.ts'
import { FetchSessions } from './fetching/fetch-sessions.ts'
import { COORDINATOR_TOPICS, StateEngines } from './groups/state-engines.ts'
import { handlers } from './handlers/index.ts'
import { RecentHistory } from './history/recent-history.ts'
import { Introspection } from './introspection/introspection.ts'
import { clusterIdOf, isCordoned, openDirectories, openFolders } from './log-directories.ts'
import { RebalanceTimes } from './metrics/group-metrics.ts'
import { healthOf, reasonsOf } from './metrics/health.ts'
import { InstallationMonitor } from './metrics/installation-monitor.ts'
import { loadMeter } from './metrics/load-meter.ts'
import { LoopMonitor } from './metrics/loop-monitor.ts'
import { OvertakenGroups } from './metrics/overtaken-groups.ts'
import { serveLags } from './metrics/partition-lags.ts'
import { RecentLosses } from './metrics/recent-losses.ts'
import { openThrottle } from './quotas/throttle.ts'
import { AckDeadlines } from './requests/ack-deadlines.ts'
import { AppendTraces } from './requests/append-traces.ts'
import { askController } from './requests/forward.ts'
import { RequestResources } from './requests/request-resources.ts'
import { INTERNAL_PRINCIPAL } from './requests/request-sender.ts'
import { ResponseMemory } from './requests/response-memory.ts'
import { LazyServiceClients } from './service-clients/lazy-service-clients.ts'
import type { ServiceClientOptions } from './service-clients/service-clients.ts'
import { openTelemetry } from './telemetry/open-telemetry.ts'

/** The parts that the server around a broker adds to it, for its services. */
export interface BrokerExtensions {
  readonly topics: readonly InternalTopic[]
  /** The settings whose hits `LimitHits` reports besides its own. */
  readonly limits: readonly string[]
  /**
   * Called after the log directories are locked, and before they are recovered, which might take a long time.
   * The caller can claim other resources here, such as ports. `limiter` decides which of their clients can
   * connect. Returns what the broker registers of them. If the callback throws, the broker does not start.
   */
  onLocked(limiter: ConnectionLimiter, certificates: Certificates): Promise<ServiceListeners>
  /** Called when the start begins to wait for other brokers. `reason` says what it waits for now. */
  readonly onJoining: (reason: () => string) => void
  /** Called whenever the broker begins to lead or to follow a partition of an internal topic. */
  onReplica(topic: string): void
  readonly describePorts: BrokerContext['describePorts']
  readonly recordChecks: RecordChecks
  readonly snapshotParticipant: SnapshotParticipant | undefined
  health(): readonly HealthCheck[]
}

export interface BrokerStartOptions extends World {
  config: Config
  logger: Logger
  /** The network between the brokers of a cluster, if it is not the one for clients. */
  peerNetwork?: Network
  extensions?: BrokerExtensions
  /** What a file for `apply` declares. */
  declared?: (DeclaredAccess & DeclaredTopics) | undefined
  /** Whether the broker runs inside a program, which is usually a test. */
  isEmbedded?: boolean
  /** The feature levels that the broker supports. Only tests set them, to act as another build. */
  levels?: LevelRange
}

export interface Broker {
  /**
   * The addresses to which clients can connect. If a listener is configured with port 0, its address contains
   * the port that the operating system has chosen.
   */
  readonly listeners: readonly Address[]
  readonly clusterId: string
  /**
   * A promise that resolves if the broker cannot continue, because all log directories are offline or an
   * assertion has failed. Its value is the reason.
   */
  readonly failed: Promise<Error>
  /** The parts that request handlers use. Programs that embed the broker also need them. */
  readonly context: BrokerContext
  /** Tells when a node of a cluster has caught up with the others. It accepts clients before that. */
  readonly readiness: Pick<Readiness, 'reason' | 'needsOperator' | 'whenReady'>
  /** The place where services register their metrics. */
  readonly registry: Metrics
  /** Checks the bearer tokens that clients send to a service. */
  readonly logins: Pick<BrokerAuthenticator, 'checkToken'>
  readonly tiering: Tiering
  readonly losses: RecentLosses
  /** Asks this broker and the others for the views that the console shows. */
  readonly introspection: Introspection
  /** The samples for the console's charts. Whoever serves the console starts it. */
  readonly history: Pick<RecentHistory, 'start' | 'clear'>
  /** Whether the console may inject faults: in development mode, and in an embedded broker. */
  readonly allowsFaults: boolean
  /** Returns all metrics in the Prometheus text format. */
  metrics(): Promise<string>
  /** Returns the checks that decide whether the broker is ready to serve clients, each with its result. */
  health(): readonly HealthCheck[]
  /**
   * Returns a Kafka client that acts for a user at a host, without a socket. The caller must have
   * authenticated the user, and closes the client. Access rules, quotas and the limits of a connection apply
   * as on a listener, on every broker. But the client gets no delegation tokens. A client is cheap: it
   * connects with its first request.
   *
   * Its requests fail with SASL_AUTHENTICATION_FAILED once the user is deleted, and with a `ConnectionError`
   * once this broker has stopped.
   *
   * @example
   * const client = await broker.clientFor({ user: 'alice', host: '10.0.0.7' }, { clientId: 'registry' })
   * const topic = await client.requireTopic('orders').finally(() => client.close())
   */
  clientFor(principal: Principal, options: ServiceClientOptions): Promise<KafkaClient>
  /** The network on which services reach other servers. It keeps them within their share of descriptors. */
  readonly outboundNetwork: ReturnType<ConnectionLimiter['limitOutbound']>
  close(): Promise<void>
}

/**
 * The longest time that requests in progress may take to finish when the broker closes. After that, the
 * broker syncs all files. Finishing the requests and syncing the files should together take less than five
 * seconds.
 */
const DRAIN_MS = 2_000
/**
 * Some requests wait for other clients. For example, a JoinGroup request waits until the other members have
 * joined. When the broker closes, it answers such requests with NOT_COORDINATOR after this time.
 */
const PARKED_MS = 100

type Stop = () => Promise<void> | void

/** The options with which the broker is started, and the objects that all stages of the start share. */
interface Start extends BrokerStartOptions {
  serviceListeners: ServiceListeners
  /** Functions that close the parts started so far. They run in reverse order. */
  stops: Stop[]
  /** The certificates of the listeners with TLS. */
  certificates: Certificates
  reportFailure: (error: Error) => void
  topicTable: InternalTopicTable
  limitHits: LimitHits
  losses: RecentLosses
  tasks: BackgroundTasks
  rebalances: RebalanceTimes
  limiter: ConnectionLimiter
  /** Undefined until they are open. */
  directories: readonly LogDirectory[] | undefined
  backups?: BackupRequests
}

type OpenStorage = Awaited<ReturnType<typeof openStorage>>
type OpenCluster = Awaited<ReturnType<typeof openCluster>>
type OpenGroups = ReturnType<typeof openGroups>
type OpenStateMachines = ReturnType<typeof openStateMachines>
type OpenServer = Awaited<ReturnType<typeof listen>>

export async function startBroker(options: BrokerStartOptions): Promise<Broker> {
  // Only a start checks this: other commands may see the users in the environment, but not the listeners.
  const idleUsers = validateUsersHaveLogin(options.config)
  const problem = idleUsers ?? validateObjectStorePath(options.config, path => options.disk.absolute(path))
  if (problem) throw new ConfigError([problem])
  const { promise: failed, resolve: reportFailure } = Promise.withResolvers<Error>()
  const { config, clock, logger } = options
  const losses = new RecentLosses(logger, clock)
  const tasks = new BackgroundTasks(clock, losses.logger, error => reportBroken(start, error))
  const certificates = await Certificates.open({ ...options, tasks })
  const limitHits = new LimitHits(options.extensions?.limits)
  const descriptors = descriptorsOf(options, () => start.directories)
  const tlsMemoryBytes = () =>
    certificates.hasTlsClients && !config.isGiven('max.connections') ? options.host.memoryBytesMax : Infinity
  const start: Start = {
    ...options,
    logger: losses.logger,
    losses,
    tasks,
    certificates,
    stops: [() => certificates.close()],
    reportFailure,
    limitHits,
    rebalances: new RebalanceTimes(),
    limiter: new ConnectionLimiter({
      settings: config,
      clock,
      logger,
      limitHits,
      descriptors,
      tlsMemoryBytes,
    }),
    directories: undefined,
    serviceListeners: [],
    topicTable: topicTableOf(options.extensions?.topics),
  }
  const close = onceInReverse(start.stops)
  // The broker may fail while it waits for the others of its cluster.
  const failure = failed.then(error => Promise.reject(error))
  try {
    return await Promise.race([openBroker(start, failed, close), failure])
  } catch (error) {
    await close()
    throw error
  }
}

async function openBroker(start: Start, failed: Promise<Error>, close: () => Promise<void>): Promise<Broker> {
  const storage = await openStorage(start)
  const cluster = await openCluster(start, storage)
  const readiness = readinessOf(start, cluster)
  start.stops.push(() => readiness.close())
  const { config, clock, disk, losses, topicTable: table } = start
  const { topicCreation, engines, housekeeping } = cluster
  const internalTopics = new InternalTopics({ table, config, clock, cluster: cluster.cluster, topicCreation })
  internalTopics.onReplica.subscribe(topic => start.extensions?.onReplica(topic))
  const groups = openGroups(start, storage, cluster, internalTopics)
  const machines = openStateMachines(start, storage, cluster, internalTopics)
  const context = contextOf(start, storage, cluster, { ...groups, ...machines })
  const tiering = new Tiering({ world: start, time: storage.time, pool: storage.pool, context }, running => {
    context.remote = running
  })
  start.stops.push(() => tiering.close())
  await tiering.start()
  const open = await listen(start, storage, context)
  await internalTopics.start()
  const allowsFaults = start.isEmbedded === true || start.config.value('loggerhead.dev')
  const metrics = registerMetrics(start, storage, cluster, context, open)
  const { server } = open
  const overtaken = new OvertakenGroups(context, new InterBrokerClient(context.cluster))
  start.stops.push(() => overtaken.close())
  const installation = new InstallationMonitor(start)
  installation.registerMetrics(metrics)
  start.stops.push(() => installation.close())
  const forClients = config.listeners.length > 0 ? server : undefined
  const health = () => [
    ...healthOf({ context, server: forClients, readiness, overtaken, installation, disk, losses }),
    ...[tiering, start.certificates, start.extensions].flatMap(part => part?.health() ?? []),
  ]
  const history = new RecentHistory(context)
  start.stops.push(() => history.close())
  const parts = { context, health, allowsFaults, server, engines, housekeeping, history }
  const introspection = new Introspection(parts)
  context.health = () => reasonsOf(health())
  context.problemsOf = nodeId => introspection.problemsOf(nodeId)
  return {
    listeners: server.addresses,
    clusterId: context.cluster.clusterId,
    failed,
    context,
    readiness,
    registry: metrics,
    logins: open.logins,
    tiering,
    losses,
    allowsFaults,
    introspection,
    history,
    metrics: () => metrics.text(),
    health,
    clientFor: (principal, options) => open.serviceClients.create(principal, options),
    outboundNetwork: start.limiter.limitOutbound(start.network),
    close,
  }
}

/** The pool has room for the buffers of a fetch response of the usual maximum size, 50 MiB. */
const POOL_BYTES = 64 << 20

async function openStorage(start: Start) {
  const { config, clock, logger, stops } = start
  const pool = new BufferPool(POOL_BYTES)
  const cache = new TailCache(config.value('loggerhead.tail.cache.bytes'))
  const limit = new ProducerLimit(config.value('loggerhead.producers.max'))
  const producers = { expirationMs: config.value('producer.id.expiration.ms'), limit }
  const time = new RetentionClock(clock, logger)
  const folders = await openFolders(start, stops)
  if (start.extensions)
    start.serviceListeners = await start.extensions.onLocked(start.limiter, start.certificates)
  const shared = { pool, cache, producers, time }
  const directories = await openDirectories(start, folders, shared, {
    stops,
    reportFailure: start.reportFailure,
    onLockChecked: root => start.backups?.check(root),
  })
  start.directories = directories
  stops.push(() => Promise.all(directories.map(directory => directory.close())).then(() => {}))
  return { ...shared, folders, directories }
}

async function openCluster(start: Start, { folders, directories, producers, time, pool }: OpenStorage) {
  const { config, certificates, disk, clock, random, logger, topicTable, stops } = start
  const engines = new StateEngines({ config, clock, logger, directories })
  stops.push(() => engines.close())
  await engines.prepare()
  const space = await openDiskSpace(start, directories)
  const metadata = new MetadataImage()
  const settings = new EffectiveSettings(config, metadata)
  const agreement = new SettingsAgreement(settings, metadata)
  const topics = new PartitionSettings(agreement, logger, start.extensions?.recordChecks)
  const protection = new TopicProtection(topicTable, config)
  const askAsBroker: AskController = (api, version, request, user = INTERNAL_PRINCIPAL.user) =>
    askController({ cluster, clock }, api, version, { ...INTERNAL_PRINCIPAL, user }, null, request)
  const cluster: Cluster = await Cluster.open({
    clock,
    tasks: start.tasks,
    random,
    logger,
    levels: start.levels,
    directories,
    metadata,
    clusterId: clusterIdOf(disk, folders),
    quorum: quorumOf(start, pool, time),
    onFailure: error => reportBroken(start, error),
    onJoining: start.extensions?.onJoining,
    controller: controllerOf(config),
    balance: () => balanceOf(settings, metadata),
    registration: registrationOf(start),
    metadataLog: {
      ...DEFAULT_LOG_SETTINGS,
      isCompacted: true,
      isDeleted: false,
      hasDeadline: true,
      segmentBytes: 16 << 20,
    },
    ...clusterTopicsOf(topicTable, config),
    chosenVoters: () => settings.value('loggerhead.metadata.voters'),
    isCordoned: ({ root }) => isCordoned(settings.value('cordoned.log.dirs'), root, disk),
    settingsOf: (name, overrides) => protection.settingsOf(name, overrides, topics),
    reportAssignment: (replica, directoryId) =>
      reportAssignment({ clock, askController: askAsBroker }, replica, directoryId),
  })
  stops.push(() => cluster.close())
  stops.push(() => cluster.moves.close())
  await engines.start([...COORDINATOR_TOPICS.keys()].flatMap(topic => cluster.partitions.ofTopic(topic)))
  start.backups = await BackupRequests.open({ cluster, directories, disk, clock, time, random, logger })
  stops.push(() => start.backups?.close())
  const floorOf = (log: PartitionLog) => Math.min(engines.floorOf(log), cluster.heldByAllEnd(log))
  const housekeeping = openHousekeeping({
    config,
    space,
    clock,
    logger,
    time,
    directories,
    cluster,
    agreement,
    floorOf,
  })
  stops.push(() => housekeeping.close())
  await certificates.start(cluster, settings)
  start.limiter.follow(settings)
  propagateSettings(settings, agreement, {
    cluster,
    topics,
    cleaner: housekeeping.cleaner,
    producers,
    certificates,
  })
  await housekeeping.start(start.tasks)
  const ignored = new IgnoredSettings(logger)
  const topicCreation = new TopicCreation(cluster, settings, ignored, protection, askAsBroker, start.declared)
  const { credentials } = metadata
  const users = new Users({ config, settings, credentials, clusterId: cluster.clusterId, clock, random })
  const signedLogins = openSignedLogins(cluster, start)
  const authorizer = openAuthorizer(config, metadata.acls, logger, clock)
  return {
    cluster,
    authorizer,
    settings,
    agreement,
    engines,
    housekeeping,
    ignored,
    protection,
    topicCreation,
    users,
    signedLogins,
    askAsBroker,
  }
}

function openGroups(
  start: Start,
  { time }: OpenStorage,
  opened: OpenCluster,
  internalTopics: InternalTopics,
) {
  const { config, clock, random, logger, limitHits, rebalances, tasks, stops } = start
  const { cluster, settings, engines, topicCreation, askAsBroker: askController } = opened
  const world = { config, clock, time, random, logger, limitHits, rebalances, tasks }
  const parts = { cluster, settings, engines, internalTopics, topicCreation, askController }
  const { close, ...coordinators } = openCoordinators({
    ...world,
    ...parts,
    agreement: opened.agreement,
    authorizer: opened.authorizer,
    users: opened.users,
    host: start.host,
  })
  stops.push(close)
  return coordinators
}

function openStateMachines(
  start: Start,
  { directories }: OpenStorage,
  { cluster, agreement, housekeeping: { space }, users, signedLogins }: OpenCluster,
  internalTopics: InternalTopics,
) {
  const { config, clock, random, logger, limitHits, stops } = start
  const shared = { config, clock, tasks: start.tasks, random, logger, limitHits, cluster, internalTopics }
  const store = new LazyKvNode({ ...shared, agreement, directories, space, users, signedLogins })
  stops.push(() => store.close())
  start.backups!.store = store
  const refusesAppends = ({ log }: Partition) => {
    const refusal = space.refusalOf(log.root)
    if (refusal) limitHits.record('loggerhead.disk.reserve.bytes')
    return refusal
  }
  const machines = new StateMachines({ internalTopics, cluster, logger, refusesAppends })
  stops.push(() => machines.close())
  for (const topic of start.topicTable.values()) if (topic.open) internalTopics.own(topic, machines)
  return { internalTopics, store, machines, refusesAppends }
}

function contextOf(
  start: Start,
  { directories, time }: OpenStorage,
  opened: OpenCluster,
  owners: OpenGroups & OpenStateMachines,
): BrokerContext {
  const { config, certificates, clock, tasks, random, logger, limitHits, stops } = start
  const { cluster, settings, housekeeping, ignored, protection, topicCreation, users } = opened
  const keys = TopicKeyCounter.open(start, cluster, owners.internalTopics)
  stops.push(() => keys.close())
  const tokens = new DelegationTokenIssuer({ config, cluster, users, clock, tasks, time, random, logger })
  stops.push(() => tokens.close())
  const logLevels = new LogLevels(logger)
  const audit = new AuditLog(logLevels.unmuted, clock)
  stops.push(() => audit.close())
  for (const written of [settings.shared, settings.own]) ignored.warnOfBroker(written)
  const sessionsMax = config.value('max.incremental.fetch.session.cache.slots')
  const clientMemory = (share: number) => {
    const responses = new ResponseMemory(Math.ceil(share * config.value('loggerhead.responses.memory.bytes')))
    return { responses, resources: new RequestResources(clock.scheduler.requests, responses) }
  }
  const context: BrokerContext = {
    config,
    settings,
    agreement: opened.agreement,
    alterations: new ConfigAlterations({ settings, cluster, logLevels, ignored, certificates, protection }),
    certificates,
    logLevels,
    audit,
    apis: (includeOwn, release) => advertisedApis(handlers, context, includeOwn, release),
    cluster,
    users,
    signedLogins: opened.signedLogins,
    authorizer: opened.authorizer,
    tokens,
    directories,
    space: housekeeping.space,
    retention: housekeeping.retention,
    cleaner: housekeeping.cleaner,
    ...owners,
    fetchSessions: new FetchSessions(sessionsMax, clock, random),
    keys,
    topicCreation,
    topicEncoder: new TopicEncoder(cluster, name => owners.internalTopics.isInternal(name)),
    foregroundWork: new SchedulingGroup(clock, 'foreground'),
    backgroundWork: new SchedulingGroup(clock, 'background'),
    ackDeadlines: new AckDeadlines(clock),
    traces: new AppendTraces(clock, start.disk),
    telemetry: openTelemetry(start, cluster),
    tasks,
    clock,
    time,
    random,
    logger,
    limitHits,
    ...clientMemory(1),
    serviceMemory: clientMemory(1 / 2),
    throttle: openThrottle(start, cluster.metadata.clientQuotas, () => housekeeping.space.throttleMs),
    subscriptions: start.extensions?.snapshotParticipant,
    describePorts: start.extensions?.describePorts,
    health: () => [],
    problemsOf: async nodeId => ({ nodeId, warnings: [], full: [], twins: [] }),
    remote: undefined,
    interceptor: undefined,
    consumerObserver: undefined,
    gaps: undefined,
  }
  return context
}

async function listen(start: Start, { pool }: OpenStorage, context: BrokerContext) {
  const { config, clock, random, network, readDocument, logger, limiter, limitHits, stops } = start
  const dispatcher = new Dispatcher(context, handlers)
  const { credentials } = context.cluster.metadata
  const { users, tokens } = context
  const logins = new BrokerAuthenticator({
    config,
    clock,
    random,
    logger,
    dispatcher,
    credentials,
    users,
    tokens,
    readDocument,
    onClose: close => stops.push(close),
  })
  const kafkaVersion = config.value('loggerhead.kafka.version')
  const release =
    kafkaVersion === null
      ? undefined
      : (await import('../protocol/kafka-releases.ts')).findKafkaRelease(kafkaVersion)
  const server = new SocketServer({
    config,
    clock,
    logger,
    limitHits,
    throttle: context.throttle,
    responses: context.responses,
    resources: context.resources,
    serviceMemory: context.serviceMemory,
    logins,
    network,
    certificates: start.certificates.byListener,
    dispatcher,
    release,
    pool,
    limiter,
    onBroken: error => reportBroken(start, error),
  })
  const serviceClients = new LazyServiceClients(context, server)
  stops.push(() => serviceClients.close())
  await createBootstrapUsers(context, start.declared)
  await server.listen()
  stops.push(async () => {
    context.shareGroups.sessions.stop()
    const parked = clock.after(PARKED_MS, () => context.groups.close(), 'close-parked')
    await server.close(DRAIN_MS)
    parked.cancel()
  })
  serveBrokerRequests(context, dispatcher)
  serveLags(context.cluster)
  if (config.quorum) {
    if (config.listeners.some(({ port }) => port === 0))
      await context.cluster.reregister(registrationOf(start, server.ports))
    // Clients learn who takes over while this broker still answers them.
    stops.push(() => context.cluster.transferLeadership())
  }
  return { server, dispatcher, logins, serviceClients }
}

function registerMetrics(
  start: Start,
  { pool, cache, producers }: OpenStorage,
  { engines, housekeeping }: OpenCluster,
  context: BrokerContext,
  { server, dispatcher, logins }: OpenServer,
): MetricRegistry {
  const { config, clock, logger, host, limiter, rebalances, stops } = start
  const loop = new LoopMonitor({ clock, logger, blockMs: BLOCK_MS })
  loop.start()
  stops.push(() => loop.close())
  const { quorum, partitions } = context.cluster
  if (quorum) quorum.gossip.measure = loadMeter({ clock, host, space: context.space, partitions })
  const metrics = new MetricRegistry({
    samplesMax: config.value('loggerhead.metrics.series.max'),
    pause: () => context.backgroundWork.yield(),
  })
  const sources = {
    startedAtMs: clock.wall(),
    context,
    host,
    server,
    dispatcher,
    logins,
    limiter,
    rebalances,
    pool,
    cache,
    producers: producers.limit,
    engines,
    housekeeping,
    loop,
  }
  // Nobody reads the metrics of most brokers in tests, and their definitions would make the start slower.
  metrics.defer(async () => {
    const { registerBrokerMetrics } = await import('./metrics/broker-metrics.ts')
    return () => registerBrokerMetrics(metrics, sources)
  })
  return metrics
}

/** Stops the broker, because its state may be wrong, or because it does not fit its cluster. */
function reportBroken({ logger, reportFailure }: Start, error: Error): void {
  const { message, stack } = error
  if (error instanceof ForeignFolderError) logger.error({ event: 'foreign-folder' }, message)
  else if (error instanceof DataFolderError) logger.error({ event: 'wrong-version' }, message)
  else logger.error({ event: 'broken', stack }, `stopping because an invariant was violated: ${message}`)
  reportFailure(error)
}

function descriptorsOf(
  { config, host }: BrokerStartOptions,
  directories: () => readonly LogDirectory[] | undefined,
): DescriptorBudget {
  const max = host.openFilesMax
  const folders = config.logDirs.length
  const filesMax = folders * openFilesMaxOf(config.value('loggerhead.open.files.max'), max, folders)
  return new DescriptorBudget({
    max,
    filesMax,
    reserve: config.value('loggerhead.open.files.reserve'),
    unopenedFiles: () => {
      const open = directories()
      return open ? unopenedFilesOf(open) : filesMax
    },
  })
}

/**
 * Returns a function that calls all of `stops` in reverse order. Only its first call has this effect. Later
 * calls return the same promise. Unlike an `AsyncDisposableStack`, it ends at a step that fails, because no
 * clean checkpoint may follow a failure.
 */
function onceInReverse(stops: readonly Stop[]): () => Promise<void> {
  let closing: Promise<void> | undefined
  const run = async () => {
    for (const stop of stops.toReversed()) await stop()
  }
  return () => {
    closing ??= run()
    return closing
  }
}
