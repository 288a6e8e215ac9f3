/**
 * Brokers with tiered storage in virtual time, and their bucket. Uploads and local retention are quick, so a
 * record is only in the bucket after a few seconds.
 */
import type { Logger } from '../../src/base/logger.ts'
import type { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { adoptBucket } from '../../src/client/admin/adoption.ts'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { Reader, type ReaderOptions } from '../../src/client/reader.ts'
import type { Cluster } from '../../src/cluster/cluster.ts'
import { ConfigResource } from '../../src/cluster/metadata/metadata.ts'
import type { Partition } from '../../src/cluster/partitions/partition.ts'
import { errorName, KafkaError } from '../../src/protocol/errors.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { IncrementalAlterConfigs } from '../../src/protocol/messages/incremental-alter-configs.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import type { Services } from '../../src/services/catalogue.ts'
import { Archive, ArchiveCache } from '../../src/tiering/format/archive.ts'
import type { Manifest } from '../../src/tiering/format/manifest.ts'
import { topicPrefix } from '../../src/tiering/format/names.ts'
import { MemoryObjectStore, type StoreCall } from './memory-object-store.ts'
import { SimulatedCluster } from './simulated-cluster.ts'

type Configs = Readonly<Record<string, string | number | boolean>>

export const TIERING = {
  'remote.log.storage.system.enable': true,
  'loggerhead.remote.url': 's3://bucket/history',
  'loggerhead.remote.upload.interval.ms': 1_000,
  'loggerhead.remote.delete.delay.ms': 5_000,
  'remote.log.manager.task.interval.ms': 500,
  'log.retention.check.interval.ms': 500,
  'log.segment.delete.delay.ms': 0,
} as const

/** A topic that keeps everything, but nothing on the disk. */
export const TIERED: Configs = { 'remote.storage.enable': true, 'retention.ms': -1, 'local.retention.ms': 1 }

export interface TierSceneOptions {
  brokers?: number
  listed?: number
  settings?: object
  seed?: number
  services?: Services
  logger?: Logger
}

export class TierScene {
  readonly cluster: SimulatedCluster
  readonly bucket: MemoryObjectStore

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
    this.bucket = cluster.simulation.bucket
  }

  static play(story: (scene: TierScene) => Promise<void>, options: TierSceneOptions = {}): Promise<void> {
    const shape = { brokers: 1, services: [], ...options, settings: { ...TIERING, ...options.settings } }
    return SimulatedCluster.playOn(shape, cluster => story(new TierScene(cluster)))
  }

  /** The names of the bucket's objects, without the prefixes of their topics. */
  get names(): string[] {
    const inTopics = [...this.bucket.objects.keys()].map(name => /\/topics\/[^/]+\/(.*)/.exec(name)?.[1])
    return inTopics.filter(name => name !== undefined).sort()
  }

  /** Creates a topic with `TIERED` and further settings, on up to three brokers. */
  async createTopic(name: string, settings: Configs = {}, numPartitions = 1): Promise<void> {
    const configs = entriesOf({ ...TIERED, ...settings })
    const replicationFactor = Math.min(3, this.cluster.nodes.length)
    const topics = [{ name, numPartitions, replicationFactor, assignments: [], configs }]
    requireSuccess((await this.cluster.ask(1, CreateTopics, { topics, timeoutMs: 5_000 })).topics[0]!)
  }

  async alter(topic: string, settings: Configs, nodeId = 1): Promise<void> {
    const configs = entriesOf(settings).map(entry => ({ ...entry, configOperation: 0 }))
    const resources = [{ resourceType: ConfigResource.TOPIC, resourceName: topic, configs }]
    const request = { resources, validateOnly: false }
    requireSuccess((await this.cluster.ask(nodeId, IncrementalAlterConfigs, request)).responses[0]!)
  }

  /** Writes one record without a key for each value. */
  produce(topic: string, values: readonly (string | Buffer)[], partition = 0): Promise<void> {
    return this.cluster.produce(topic, values, partition)
  }

  /** Makes each value a piece that has left the disk. Its key is its first letter. */
  async upload(topic: string, ...values: string[]): Promise<void> {
    for (const value of values) {
      await this.cluster.until(() => this.replicas(topic).some(({ replica }) => replica.isServing))
      const batch = buildBatch([{ key: value[0]!, value, timestamp: this.cluster.client.clock.wall() }])
      await (await this.leader(topic).append(batch, null)).done
      await this.untilRemote(topic)
    }
  }

  /** Runs `loggerhead remote adopt`, and returns its sentence for each partition. */
  async adopt(options?: Parameters<typeof adoptBucket>[1]): Promise<string[]> {
    const adopted = await adoptBucket(this.cluster.client, options)
    return adopted.map(({ outcome }) => (outcome instanceof Error ? `refused: ${outcome.message}` : outcome))
  }

  /** Returns an image of the first broker's disk. Nothing in it shows that it is a copy. */
  cloneDisk(): MemoryDisk {
    return this.cluster.hosts.get(1)!.disk.afterCrash()
  }

  /** Kills the first broker, and starts it on another disk. Returns the disk that it had. */
  async swapDisk(disk: MemoryDisk): Promise<MemoryDisk> {
    const host = this.cluster.hosts.get(1)!
    host.kill()
    const before = host.disk
    host.disk = disk
    await this.cluster.start(1)
    await this.cluster.until(() => [...this.nodeOf(1).partitions].every(({ replica }) => replica.isServing))
    return before
  }

  /** Returns the values from an offset to the present end. The default is the start. */
  async consume(topic: string, from?: number, partition = 0, options: ReaderOptions = {}): Promise<string[]> {
    const { logStartOffset, lastStableOffset: endOffset } = this.leader(topic, partition)
    const position = { topic, partition, offset: from ?? logStartOffset, endOffset }
    const values: string[] = []
    for await (const { records } of new Reader(this.cluster.client, [position], options).batches())
      for (const { value } of records) values.push(String(value))
    return values
  }

  /** Returns the replica that leads a partition. Throws if none does. */
  leader(topic: string, index = 0): Partition {
    const leading = this.replicas(topic, index).filter(({ replica }) => replica.isServing)
    const newest = leading.sort((a, b) => b.leaderEpoch - a.leaderEpoch)[0]
    if (!newest) throw new Error(`${topic}-${index} has no leader`)
    return newest
  }

  replicas(topic: string, index = 0): Partition[] {
    const brokers = [...this.cluster.brokers.values()]
    return brokers.flatMap(({ context }) => context.cluster.partitions.find(topic, index) ?? [])
  }

  /** Lets another replica lead the first partition of a topic. */
  async moveLeader(topic: string, nodeId: number): Promise<void> {
    const { replica } = this.nodeOf(nodeId).partitions.require(topic, 0)
    await this.cluster.until(() => replica.isServing || this.leader(topic).replica.inSync.includes(nodeId))
    if (!replica.isServing) this.leader(topic).replica.transferLeadership(nodeId)
    await this.cluster.until(() => replica.isServing)
  }

  nodeOf(nodeId: number): Cluster {
    return this.cluster.brokers.get(nodeId)!.context.cluster
  }

  /** Cuts the power of a broker. `cluster.start` brings it back. */
  crash(nodeId = 1): void {
    this.cluster.hosts.get(nodeId)!.cutPower()
    this.cluster.brokers.delete(nodeId)
  }

  /** Resolves when a broker has crashed while it sends a request, which never reaches the store. */
  crashBefore(method: StoreCall['method'], part: string): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.bucket.fault = call => {
      if (call.method !== method || !call.name.includes(part)) return undefined
      this.bucket.fault = undefined
      this.crash(Number(call.caller.split('-')[1]))
      resolve()
      return 'hangs'
    }
    return promise
  }

  /** Returns the manifest of a topic's first partition that a reader of the bucket finds. */
  async markedManifest(topic: string): Promise<Manifest | undefined> {
    const copy = new MemoryObjectStore(this.cluster.client.clock)
    for (const [name, bytes] of this.bucket.objects) copy.objects.set(name.replace('history/', ''), bytes)
    const archive = new Archive(
      copy,
      topicPrefix(topic, this.replicas(topic)[0]!.topicId),
      0,
      new ArchiveCache(),
    )
    const id = await archive.newestMark()
    return id === '' ? undefined : archive.manifest(id)
  }

  /** Waits until all records of a partition have left the disk of its leader. */
  untilRemote(topic: string, index = 0): Promise<void> {
    return this.cluster.until(() => {
      const { log } = this.leader(topic, index)
      return log.startOffset === log.endOffset
    })
  }

  /** Returns what the health check of a broker says is wrong with tiering. */
  problemOf(nodeId = 1): string | undefined {
    const checks = this.cluster.brokers.get(nodeId)!.health()
    return checks.find(({ name }) => name === 'remote storage')?.reason
  }
}

/** Runs the `loggerhead topic alter` with which a refusal ends. */
export async function runAlterCommand(client: KafkaClient, refusal: string): Promise<void> {
  const [topic, ...settings] = refusal.split('loggerhead topic alter ')[1]!.split(' --set ')
  const changes = settings
    .map(one => one.split('='))
    .map(([name, value]) => ({ operation: 'set', name: name!, value: value! }) as const)
  const error = await alterConfigs(client, { type: 'topic', name: topic! }, changes)
  if (error) throw error
}

function entriesOf(settings: Configs) {
  return Object.entries(settings).map(([name, value]) => ({ name, value: String(value) }))
}

function requireSuccess({
  errorCode,
  errorMessage,
}: {
  errorCode: number
  errorMessage: string | null
}): void {
  if (errorCode !== 0) throw new KafkaError(errorName(errorCode)!, errorMessage ?? undefined)
}
