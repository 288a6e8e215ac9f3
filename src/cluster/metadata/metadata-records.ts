/**
 * Converts between `MetadataChange` and the records of the metadata log.
 *
 * `protocol/internal/cluster-metadata` describes the formats of the records.
 */

import { decode } from '../../protocol/codec.ts'
import {
  BrokerMetadataKey,
  BrokerMetadataValue,
  ClientQuotaMetadataKey,
  ClientQuotaMetadataValue,
  ClusterUuidMetadataKey,
  ClusterUuidMetadataValue,
  ConfigMetadataKey,
  ConfigMetadataValue,
  FeatureLevelMetadataKey,
  FeatureLevelMetadataValue,
  MetadataRecordType,
  PartitionMetadataKey,
  PartitionMetadataValue,
  ProducerIdsMetadataKey,
  ProducerIdsMetadataValue,
  TopicMetadataKey,
  TopicMetadataValue,
} from '../../protocol/internal/cluster-metadata.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import { DataFolderError } from '../../storage/directory/data-folder.ts'
import { type AccessChange, decodeAccessChange, encodeAccessChange } from './access-records.ts'
import type { QuotaEntity, QuotaValues } from './client-quotas.ts'
import { decodeGaps, encodeGaps, type GapsChange } from './gap-table.ts'
import { encodeMetadataKey, encodeMetadataValue, type KeyedBytes } from './record-bytes.ts'
import type { ResourceConfigChange } from './resource-configs.ts'
import { decodeTierChange, encodeTierChange, type TierChange } from './tier-table.ts'

/** One change of the metadata. A null value removes the object. */
export type MetadataChange =
  | {
      type: 'topic'
      topicId: string
      value: { name: string; owner?: string; partitions?: readonly PartitionImage[] } | null
    }
  | { type: 'partition'; topicId: string; index: number; value: PartitionImage | null }
  | { type: 'broker'; nodeId: number; value: BrokerImage | null }
  | { type: 'featureLevel'; name: string; level: number }
  | { type: 'clusterUuid'; uuid: string }
  | ResourceConfigChange
  | { type: 'producerIds'; nextProducerId: number }
  | { type: 'clientQuota'; entity: QuotaEntity; value: QuotaValues | null }
  | AccessChange
  | TierChange
  | GapsChange

/** A replica of a partition. If it leaves the partition and returns, `joinedVersion` is another one. */
export interface ReplicaImage {
  readonly nodeId: number
  /** The log directory that has the replica. */
  readonly directoryId: string
  readonly joinedVersion: number
}

/** A partition as of the last replayed record; see `PartitionMetadataValue`. */
export interface PartitionImage {
  readonly incarnation: number
  readonly votersVersion: number
  readonly voters: readonly ReplicaImage[]
  readonly learners: readonly ReplicaImage[]
  readonly leaving: readonly ReplicaImage[]
  /** Ids of the brokers that shall have the partition. Empty unless its replicas are being replaced. */
  readonly wanted: readonly number[]
  /** Ids of the brokers that had it before. */
  readonly previous: readonly number[]
  /** Replicas that are not meant to vote. Raft treats them as learners; see `observers`. */
  readonly observers: readonly ReplicaImage[]
  /** One of `PlacedBy`. */
  readonly placedBy: number
}

/** The ways in which a partition has got its brokers. */
export const PlacedBy = {
  CLUSTER: 0,
  /** The balancer leaves such a partition where it is. */
  PERSON: 1,
  /** The balancer is moving the partition. When the move ends, this becomes `CLUSTER`. */
  BALANCER: 2,
} as const

/** Shared by all partitions, because there can be very many of them. */
export const NO_REPLICAS: readonly ReplicaImage[] = []
export const NO_IDS: readonly number[] = []
const STABLE = {
  learners: NO_REPLICAS,
  leaving: NO_REPLICAS,
  wanted: NO_IDS,
  previous: NO_IDS,
  observers: NO_REPLICAS,
}

/** Returns a partition whose replicas have all joined in the first version of its voters. */
export function newPartition(
  replicas: readonly { readonly nodeId: number; readonly directoryId: string }[],
  placedBy: number = PlacedBy.CLUSTER,
): PartitionImage {
  const voters = replicas.map(replica => ({ ...replica, joinedVersion: 0 }))
  return { incarnation: 0, votersVersion: 0, voters, ...STABLE, placedBy }
}

/** A broker of the cluster, as it has registered itself. */
export type BrokerImage = DecodedOf<typeof BrokerMetadataValue>

/** The values of `process.roles`, as bits. */
export const NodeRole = { BROKER: 1, CONTROLLER: 2 } as const

/** Returns whether a node has registered itself with a `NodeRole`. */
export function hasRole({ roles }: Pick<BrokerImage, 'roles'>, role: number): boolean {
  return (roles & role) !== 0
}

const VERSION = 0
/** Version in which topics are written. Version 0 has the partitions in the record of the topic. */
const TOPIC_VERSION = 1
/** Version in which partitions are written while their replicas are replaced. */
const REASSIGNED_VERSION = 1
/** Version in which partitions with observers are written. */
const OBSERVED_VERSION = 2
/** Newest known version of each type of record. */
const versions: Readonly<Partial<Record<number, number>>> = {
  [MetadataRecordType.TOPIC]: TOPIC_VERSION,
  [MetadataRecordType.PARTITION]: OBSERVED_VERSION,
}

export function encodeMetadataChange(change: MetadataChange): KeyedBytes {
  switch (change.type) {
    case 'topic': {
      const key = encodeMetadataKey(MetadataRecordType.TOPIC, TopicMetadataKey, { topicId: change.topicId })
      const value = change.value && { name: change.value.name, owner: change.value.owner ?? null }
      return { key, value: value && encodeMetadataValue(TopicMetadataValue, value, TOPIC_VERSION) }
    }
    case 'partition': {
      const { topicId, index: partitionIndex, value } = change
      const key = encodeMetadataKey(MetadataRecordType.PARTITION, PartitionMetadataKey, {
        topicId,
        partitionIndex,
      })
      const version = value ? versionOf(value) : VERSION
      return { key, value: value && encodeMetadataValue(PartitionMetadataValue, value, version) }
    }
    case 'broker': {
      const { nodeId, value } = change
      const key = encodeMetadataKey(MetadataRecordType.BROKER, BrokerMetadataKey, { nodeId })
      return { key, value: value && encodeMetadataValue(BrokerMetadataValue, value) }
    }
    case 'featureLevel': {
      const { name, level } = change
      const key = encodeMetadataKey(MetadataRecordType.FEATURE_LEVEL, FeatureLevelMetadataKey, { name })
      return { key, value: encodeMetadataValue(FeatureLevelMetadataValue, { level }) }
    }
    case 'clusterUuid': {
      const key = encodeMetadataKey(MetadataRecordType.CLUSTER_UUID, ClusterUuidMetadataKey, {})
      return { key, value: encodeMetadataValue(ClusterUuidMetadataValue, change) }
    }
    case 'config': {
      const { value, owner = null, runAs = null } = change
      const key = encodeMetadataKey(MetadataRecordType.CONFIG, ConfigMetadataKey, change)
      const configs = value && Array.from(value, ([name, text]) => ({ name, value: text }))
      return { key, value: configs && encodeMetadataValue(ConfigMetadataValue, { configs, owner, runAs }) }
    }
    case 'producerIds': {
      const key = encodeMetadataKey(MetadataRecordType.PRODUCER_IDS, ProducerIdsMetadataKey, {})
      const { nextProducerId } = change
      return { key, value: encodeMetadataValue(ProducerIdsMetadataValue, { nextProducerId }) }
    }
    case 'clientQuota': {
      const entity = Array.from(change.entity, ([entityType, entityName]) => ({ entityType, entityName }))
      const key = encodeMetadataKey(MetadataRecordType.CLIENT_QUOTA, ClientQuotaMetadataKey, { entity })
      const values = change.value && Array.from(change.value, ([name, value]) => ({ key: name, value }))
      return { key, value: values && encodeMetadataValue(ClientQuotaMetadataValue, { values }) }
    }
    case 'gaps':
      return encodeGaps(change)
    case 'tier':
    case 'purge':
      return encodeTierChange(change)
    default:
      return encodeAccessChange(change)
  }
}

/** Returns the oldest version that can describe a partition, which is also the shortest. */
function versionOf({ wanted, observers }: PartitionImage): number {
  if (observers.length > 0) return OBSERVED_VERSION
  return wanted.length > 0 ? REASSIGNED_VERSION : VERSION
}

/**
 * Decodes a record. Throws if its type or version is unknown, because skipping the record would lose a
 * change.
 */
export function decodeMetadataChange(key: Buffer, value: Buffer | null): MetadataChange {
  const type = key.readInt16BE(0)
  const body = key.subarray(2)
  const version = value?.readInt16BE(0) ?? VERSION
  if (version > (versions[type] ?? VERSION)) throw tooOld(`version ${version} of records of type ${type}`)
  const content = value?.subarray(2)
  switch (type) {
    case MetadataRecordType.TOPIC: {
      const { topicId } = decode(TopicMetadataKey, VERSION, body)
      if (!content) return { type: 'topic', topicId, value: null }
      const { name, owner, partitions } = decode(TopicMetadataValue, version, content)
      const topic = { name, ...(owner !== null && { owner }), partitions: partitions.map(partitionOf) }
      return { type: 'topic', topicId, value: topic }
    }
    case MetadataRecordType.PARTITION: {
      const { topicId, partitionIndex: index } = decode(PartitionMetadataKey, VERSION, body)
      const image = content && decode(PartitionMetadataValue, version, content)
      const value = image && (version === VERSION ? { ...image, ...STABLE } : image)
      return { type: 'partition', topicId, index, value: value ?? null }
    }
    case MetadataRecordType.BROKER: {
      const { nodeId } = decode(BrokerMetadataKey, VERSION, body)
      return { type: 'broker', nodeId, value: content ? decode(BrokerMetadataValue, VERSION, content) : null }
    }
    case MetadataRecordType.FEATURE_LEVEL: {
      const { name } = decode(FeatureLevelMetadataKey, VERSION, body)
      const { level } = decode(FeatureLevelMetadataValue, VERSION, content ?? Buffer.alloc(0))
      return { type: 'featureLevel', name, level }
    }
    case MetadataRecordType.CLUSTER_UUID:
      return { type: 'clusterUuid', ...decode(ClusterUuidMetadataValue, VERSION, content ?? Buffer.alloc(0)) }
    case MetadataRecordType.CONFIG: {
      const { resourceType, resourceName } = decode(ConfigMetadataKey, VERSION, body)
      if (!content) return { type: 'config', resourceType, resourceName, value: null }
      const { configs, owner, runAs } = decode(ConfigMetadataValue, VERSION, content)
      const values = new Map(configs.map(config => [config.name, config.value]))
      const authorship = {
        ...(owner !== null && { owner }),
        ...(runAs && { runAs: { ...runAs, userId: runAs.userId ?? undefined } }),
      }
      return { type: 'config', resourceType, resourceName, value: values, ...authorship }
    }
    case MetadataRecordType.PRODUCER_IDS: {
      const { nextProducerId } = decode(ProducerIdsMetadataValue, VERSION, content ?? Buffer.alloc(0))
      return { type: 'producerIds', nextProducerId }
    }
    case MetadataRecordType.CLIENT_QUOTA: {
      const { entity } = decode(ClientQuotaMetadataKey, VERSION, body)
      const values = content ? decode(ClientQuotaMetadataValue, VERSION, content).values : null
      return {
        type: 'clientQuota',
        entity: new Map(entity.map(({ entityType, entityName }) => [entityType, entityName])),
        value: values && new Map(values.map(one => [one.key, one.value])),
      }
    }
    case MetadataRecordType.GAPS:
      return decodeGaps(body, content)
    default: {
      const change = decodeAccessChange(type, body, content) ?? decodeTierChange(type, body, content)
      if (!change) throw tooOld(`records of type ${type}`)
      return change
    }
  }
}

function tooOld(unknown: string): DataFolderError {
  return new DataFolderError(
    `the metadata has ${unknown}, which this version of Loggerhead does not know: start a newer version, as before`,
  )
}

/** Converts a partition from version 0 of a topic's record. */
function partitionOf({
  incarnation,
  replicas,
}: DecodedOf<typeof TopicMetadataValue>['partitions'][number]): PartitionImage {
  return { ...newPartition(replicas), incarnation }
}
