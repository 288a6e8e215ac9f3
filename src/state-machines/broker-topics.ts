/** The internal topics of the broker itself. Services add theirs; see `StartOptions.extensions`. */
import {
  GROUP_TOPIC,
  KV_REGIONS_TOPIC,
  KV_TOPIC,
  SHARE_STATE_TOPIC,
  TRANSACTION_TOPIC,
} from '../protocol/internal/topic-names.ts'
import type { FactorSetting } from '../settings/default-replication.ts'
import type { Config } from '../settings/load.ts'
import type { InternalTopic } from './internal-topic.ts'

/**
 * The offsets of groups. As in Kafka, the topic is created when a client first looks for the coordinator of a
 * group.
 */
export const offsetsTopic: InternalTopic = {
  name: GROUP_TOPIC,
  placement: 'some brokers',
  clients: 'as in Kafka',
  hasOwnCounters: true,
  factorSettings: ['offsets.topic.replication.factor'],
  create: (config, hosts) => ({
    partitions: config.value('offsets.topic.num.partitions'),
    replicationFactor: factorOf(config, 'offsets.topic.replication.factor', hosts),
    configs: {
      'cleanup.policy': 'compact',
      'compression.type': 'producer',
      'segment.bytes': config.value('offsets.topic.segment.bytes'),
    },
  }),
}

export const transactionsTopic: InternalTopic = {
  name: TRANSACTION_TOPIC,
  placement: 'some brokers',
  clients: 'as in Kafka',
  hasOwnCounters: true,
  factorSettings: ['transaction.state.log.replication.factor'],
  growsWithVoters: config => mayGrow(config, 'transaction.state.log.replication.factor'),
  create: (config, hosts) => ({
    partitions: config.value('transaction.state.log.num.partitions'),
    replicationFactor: factorOf(config, 'transaction.state.log.replication.factor', hosts),
    configs: {
      'cleanup.policy': 'compact',
      'compression.type': 'uncompressed',
      'min.insync.replicas': config.value('transaction.state.log.min.isr'),
      'segment.bytes': config.value('transaction.state.log.segment.bytes'),
    },
  }),
}

const SHARE_FACTOR = 'share.coordinator.state.topic.replication.factor'

/** The coordinator deletes old records itself. Retention or compaction would destroy the states. */
export const shareStateTopic: InternalTopic = {
  name: SHARE_STATE_TOPIC,
  need: 'all queues would stop; to remove one, run loggerhead group delete',
  placement: 'some brokers',
  clients: 'as in Kafka',
  hasOwnCounters: true,
  factorSettings: [SHARE_FACTOR, 'offsets.topic.replication.factor'],
  growsWithVoters: config => !config.isGiven(SHARE_FACTOR) && growsLikeOffsets(config),
  create: (config, hosts) => ({
    partitions: config.value('share.coordinator.state.topic.num.partitions'),
    replicationFactor: config.isGiven(SHARE_FACTOR)
      ? config.value(SHARE_FACTOR)
      : factorOf(config, 'offsets.topic.replication.factor', hosts),
    configs: {
      'cleanup.policy': 'delete',
      'compression.type': 'producer',
      'min.insync.replicas': config.value('share.coordinator.state.topic.min.isr'),
      'retention.ms': -1,
      'segment.bytes': config.value('share.coordinator.state.topic.segment.bytes'),
    },
  }),
}

export const kvTopic: InternalTopic = {
  name: KV_TOPIC,
  placement: 'every broker',
  clients: 'administrators',
  hasOwnCounters: true,
  hasReadLeases: true,
  tailBytesMax: 4 << 20, // each replica reads a command once, soon after it was written
  create: config => ({
    partitions: 1,
    configs: {
      'compression.type': 'producer',
      'max.message.bytes': 16 << 20,
      // Only whole segments are deleted.
      'segment.bytes': Math.max(16 << 20, config.value('loggerhead.kv.log.bytes')),
    },
  }),
}

export const REGION_REPLICAS = 3

/** Each region of the store but the first has a partition here. A split adds one if none is spare. */
export const kvRegionsTopic: InternalTopic = {
  name: KV_REGIONS_TOPIC,
  placement: 'some brokers',
  clients: 'administrators',
  hasOwnCounters: true,
  tailBytesMax: 4 << 20,
  growsWithVoters: growsLikeTopics,
  create: (config, hosts, brokers) => ({
    ...kvTopic.create!(config, hosts, brokers),
    replicationFactor: Math.min(REGION_REPLICAS, brokers),
  }),
}

export const BROKER_TOPICS: readonly InternalTopic[] = [
  offsetsTopic,
  transactionsTopic,
  kvTopic,
  kvRegionsTopic,
  shareStateTopic,
]

/**
 * Returns a replication factor. Its default follows the settings' list of nodes, and a cluster can outgrow
 * that.
 */
function factorOf(config: Config, setting: FactorSetting, hosts: number): number {
  return config.isChosen(setting)
    ? config.value(setting)
    : Math.max(config.value(setting), Math.min(3, hosts))
}

/** The rule for logs that are small, and that a whole service needs. */
export function growsLikeOffsets(config: Config): boolean {
  const setting = 'offsets.topic.replication.factor'
  return config.value(setting) >= 5 || mayGrow(config, setting)
}

/**
 * The rule for logs that can fill disks. A large cluster has five voters by itself, which is no reason to
 * store two more copies. So the settings must ask for five.
 */
export function growsLikeTopics(config: Config): boolean {
  const setting = 'default.replication.factor'
  return config.value(setting) >= 5 || (mayGrow(config, setting) && (config.quorum?.servers.length ?? 0) >= 5)
}

/** Returns whether nobody has asked for a replication factor. The workers of one machine ask for one copy. */
function mayGrow(config: Config, setting: FactorSetting): boolean {
  return !config.isChosen(setting) && !(config.isGiven(setting) && config.value(setting) === 1)
}
