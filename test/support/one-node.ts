/** Opens a node of a cluster, without its network part. */
import { BufferPool } from '../../src/base/buffer-pool.ts'
import { silentLogger } from '../../src/base/logger.ts'
import type { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { SeededRandom } from '../../src/base/random.ts'
import { Cluster } from '../../src/cluster/cluster.ts'
import type { ClusterOptions } from '../../src/cluster/cluster-options.ts'
import { ClusterId } from '../../src/cluster/links/cluster-id.ts'
import { type LevelRange, OWN_LEVELS } from '../../src/cluster/metadata/feature-level.ts'
import { Metadata, type TopicImage } from '../../src/cluster/metadata/metadata.ts'
import { LogDirectory } from '../../src/storage/directory/log-directory.ts'
import { DEFAULT_LOG_SETTINGS } from '../../src/storage/log/log-settings.ts'
import { ProducerLimit } from '../../src/storage/log/producers/producer-limit.ts'
import { TailCache } from '../../src/storage/log/tail-cache.ts'
import { ManualClock } from './manual-clock.ts'
import { PLAIN_RULES } from './partition-rules.ts'

export interface OneNode {
  disk: MemoryDisk
  clock: ManualClock
  directories: LogDirectory[]
  cluster: Cluster
}

export interface NodeOptions {
  settingsOf?: ClusterOptions['settingsOf']
  registration?: ClusterOptions['registration']
  levels?: LevelRange
  nodeId?: number
  roots?: readonly string[]
  seed?: number
}

/**
 * Opens a node with two log directories on one disk. The metadata log of a new node is in /a. The first
 * partition goes to /b, because /b has fewer logs.
 */
export async function openOneNode(
  disk: MemoryDisk,
  {
    settingsOf = () => ({ log: DEFAULT_LOG_SETTINGS, rules: PLAIN_RULES }),
    registration = { listeners: [], rack: null, host: '', roles: 3, name: '', settings: [], store: '' },
    levels = OWN_LEVELS,
    nodeId = 1,
    roots = ['/a', '/b'],
    seed = 1,
  }: NodeOptions = {},
): Promise<OneNode> {
  const clock = new ManualClock()
  const cache = new TailCache(1_000)
  const producers = { expirationMs: 86_400_000, limit: new ProducerLimit(1_000) }
  const directories: LogDirectory[] = []
  for (const root of roots) {
    directories.push(
      await LogDirectory.open({
        disk,
        clock,
        logger: silentLogger,
        pool: new BufferPool(),
        cache,
        producers,
        root,
        directoryId: Buffer.alloc(16, root),
        journalBytes: 64 << 10,
        directBytes: 2_000,
        onOffline: () => {},
      }),
    )
  }
  const cluster = await Cluster.open({
    directories,
    metadata: new Metadata(),
    clusterId: new ClusterId('cluster'),
    clock,
    random: new SeededRandom(seed),
    logger: silentLogger,
    controller: {
      nodeId,
      defaultPartitions: 1,
      defaultReplicationFactor: 1,
      topicsMax: 100,
      partitionsMax: 1_000,
    },
    balance: () => ({ mode: 'off', delayMs: 1, rebuildMs: 1, bytesPerSecond: 1, returnMs: null }),
    registration,
    levels,
    metadataLog: DEFAULT_LOG_SETTINGS,
    settingsOf,
  })
  return { disk, clock, directories, cluster }
}

export async function createTopic({ cluster }: OneNode, name: string, partitions = 1): Promise<TopicImage> {
  const topic = { name, partitions, replicationFactor: 1, assignments: new Map(), configs: () => new Map() }
  const [created] = await cluster.admin.createTopics([topic], false)
  if (created instanceof Error) throw created
  return created!
}

/**
 * Moves the first partition of a topic to another log directory. Resolves when the move has ended, even if it
 * has failed.
 */
export async function move({ cluster, directories }: OneNode, topic: string, root: string): Promise<void> {
  cluster.moves.begin(cluster.partitions.require(topic, 0), directories.find(one => one.root === root)!)
  while (cluster.moves.count > 0) await new Promise(setImmediate)
}
