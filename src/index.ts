/**
 * The entry point of the package: starts a broker or a cluster inside this process, or connects to one.
 *
 * Modules are imported one after another: jest cannot link two at the same time if both need a third one.
 */
import type { DeclarationInputs } from './apply/load-declaration.ts'
import type { IssuedCertificate } from './base/certificates/certificate.ts'
import type { Logger, LogLevel } from './base/logger.ts'
import type { World } from './base/world.ts'
import type { BrokerOptions } from './embedded/broker-options.ts'
import type { ClusterOptions } from './embedded/cluster-options.ts'
import type { EmbeddedBroker } from './embedded/embedded-broker.ts'
import type { EmbeddedCluster } from './embedded/embedded-cluster.ts'
import type { RemoteBrokers } from './embedded/remote/remote-brokers.ts'

export type { Bytes } from './base/arguments.ts'
export type { LogLevel } from './base/logger.ts'
export type { Address } from './base/network.ts'
export type { ApiName } from './broker/faults/api-name.ts'
export type { Fault, FaultOptions } from './broker/faults/fault.ts'
export type { Faults } from './broker/faults/fault-injector.ts'
export type { S3ErrorName, S3FaultOptions, S3OperationName } from './broker/faults/s3-fault.ts'
export type { BrokerOptions } from './embedded/broker-options.ts'
export type { S3Options } from './embedded/buckets.ts'
export type {
  ClusterDeclaration,
  SchemaDeclaration,
  TopicDeclaration,
} from './embedded/cluster-declaration.ts'
export type { ClusterOptions } from './embedded/cluster-options.ts'
export type { Contents } from './embedded/contents.ts'
export type { EmbeddedBroker } from './embedded/embedded-broker.ts'
export type { EmbeddedCluster } from './embedded/embedded-cluster.ts'
export type { GroupMemberView, GroupOffset, GroupView } from './embedded/groups.ts'
export type { KvEntry, KvKeys } from './embedded/kv/entry.ts'
export type { KvBeginOptions, KvInteractiveTransaction } from './embedded/kv/interactive.ts'
export type { KeyValues, KvListOptions, KvWrite } from './embedded/kv/key-values.ts'
export type { KvLease, KvLeaseOptions } from './embedded/kv/lease.ts'
export type { KvRegion, KvRegions } from './embedded/kv/regions.ts'
export type {
  KvCondition,
  KvOperation,
  KvOutcome,
  KvResult,
  KvTransaction,
} from './embedded/kv/transaction.ts'
export type { KvChange, KvDeletion, KvPut, KvWatchOptions } from './embedded/kv/watch.ts'
export type { ReadOptions, RecordMetadata, TopicRecord } from './embedded/records.ts'
export type { ResetOptions } from './embedded/reset/resets.ts'
export type { BrokerSettings, TopicSettings } from './embedded/settings.ts'
export type { SharePartitionView } from './embedded/share-groups.ts'
export type { NewTopic, NewTopicOptions, PartitionView, TopicView } from './embedded/topics.ts'
export type { GroupWaitOptions, RecordWaitOptions, WaitOptions, Waits } from './embedded/waits.ts'
export { KvError, type KvErrorName } from './kv/errors.ts'
export { type ErrorName, KafkaError } from './protocol/errors.ts'
export type { NewRecord } from './protocol/new-record.ts'
export type { FilterCondition, SubscriptionOptions, SubscriptionStatus } from './services/bus/contract.ts'

/**
 * Starts a broker in this process, and resolves once clients can connect. Rejects if a setting is invalid or
 * the data directory cannot be used. One process can run several brokers.
 *
 * @example
 * ```ts
 * import { Kafka } from 'kafkajs'
 * import { createBroker } from 'loggerhead'
 *
 * await using broker = await createBroker({ topics: ['orders'], config: { 'num.partitions': 3 } })
 * const kafka = new Kafka({ brokers: [broker.address] })
 * ```
 */
export async function createBroker(options: BrokerOptions = {}): Promise<EmbeddedBroker> {
  if (options.thread || options.control) return (await remote()).start('broker', options)
  const { startEmbeddedBroker } = await import('./embedded/embedded-broker.ts')
  return startEmbeddedBroker(
    options,
    await openWorld(options),
    await issueFor(options),
    await declarationInputs(),
  )
}

/**
 * Starts a cluster in this process, with three brokers unless you set `nodes`. Resolves once clients can
 * connect to all of them. Rejects if an option or setting is invalid, or a data directory cannot be used.
 *
 * @example
 * ```ts
 * import { Kafka } from 'kafkajs'
 * import { createCluster } from 'loggerhead'
 *
 * await using cluster = await createCluster({ topics: ['orders'] })
 * const kafka = new Kafka({ brokers: cluster.brokers })
 * ```
 */
export async function createCluster(options: ClusterOptions = {}): Promise<EmbeddedCluster> {
  if (options.thread || options.control) return (await remote()).start('cluster', options)
  const { startEmbeddedCluster } = await import('./embedded/embedded-cluster.ts')
  const { NodeClock } = await import('./base/node/node-clock.ts')
  const world = await openWorld(options)
  // While the brokers elect a leader, only timers could keep the process alive.
  return startEmbeddedCluster(
    options,
    { ...world, clock: new NodeClock({ keepsAlive: true }) },
    await issueFor(options),
    await declarationInputs(),
  )
}

/**
 * Connects to a broker that another process started with `loggerhead run`, `loggerhead/global-setup` or the
 * `control` option, and returns its test helpers. Calling `close` is optional, and closes only this
 * connection.
 *
 * @example
 * ```ts
 * import { connectBroker } from 'loggerhead'
 *
 * const broker = await connectBroker()
 * await broker.reset()
 * ```
 */
export async function connectBroker(control = process.env.LOGGERHEAD_CONTROL): Promise<EmbeddedBroker> {
  return (await remote()).connect('broker', control)
}

/**
 * Connects to a cluster in another process, like `connectBroker`.
 *
 * @example
 * ```ts
 * import { connectCluster } from 'loggerhead'
 *
 * const cluster = await connectCluster() // under `loggerhead run --nodes 3 -- npm test`
 * await cluster.kill(1)
 * ```
 */
export async function connectCluster(control = process.env.LOGGERHEAD_CONTROL): Promise<EmbeddedCluster> {
  return (await remote()).connect('cluster', control)
}

async function remote(): Promise<RemoteBrokers> {
  const { threadWorld } = await import('./base/node/threads/blocking-channel.ts')
  const { RemoteBrokers } = await import('./embedded/remote/remote-brokers.ts')
  return new RemoteBrokers(threadWorld())
}

/** Returns the surroundings of the brokers. Without a data folder, they have a disk in memory. */
async function openWorld({
  dataDir,
  logLevel = 'silent',
}: Pick<BrokerOptions, 'dataDir' | 'logLevel'>): Promise<World & { logger: Logger }> {
  const { nodeWorld } = await import('./base/node/node-world.ts')
  const world = { ...nodeWorld(), logger: await openLogger(logLevel) }
  if (dataDir !== undefined) return world
  const { MemoryDisk } = await import('./base/memory/memory-disk.ts')
  return { ...world, disk: new MemoryDisk({ folders: ['/data'], crashable: false }) }
}

/** Returns a certificate for brokers with the option `tls`. */
async function issueFor({
  tls = false,
  host = 'localhost',
}: Pick<BrokerOptions, 'tls' | 'host'>): Promise<IssuedCertificate | undefined> {
  if (!tls) return undefined
  const { loadAsn1 } = await import('./base/certificates/der-reader.ts')
  loadAsn1() // must precede the next import
  const { newCertificate } = await import('./base/node/authority.ts')
  return newCertificate([host])
}

/** The option `apply` reads real files, even if the data is in memory. */
async function declarationInputs(): Promise<DeclarationInputs> {
  const { NodeDisk } = await import('./base/node/node-disk.ts')
  return { disk: new NodeDisk(), env: process.env }
}

async function openLogger(level: LogLevel): Promise<Logger> {
  if (level === 'silent') return (await import('./base/logger.ts')).silentLogger
  const { createLogger } = await import('./base/json-logger.ts')
  return createLogger({ level, pretty: false })
}
