/**
 * Converts between `MetadataChange` and the records of the metadata log.
 *
 * `protocol/internal/cluster-metadata` describes the formats of the records.
 */

import { type BrokerMetadataValue, MetadataRecordType } from '../../protocol/internal/cluster-metadata.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import { DataFolderError } from '../../storage/directory/data-folder.ts'
import type { AccessChange } from './access-records.ts'
import type { QuotaEntity, QuotaValues } from './client-quotas.ts'
import type { GapsChange } from './gap-table.ts'
import { flatCodec, type KeyedBytes, type MetadataCodec, mappedCodec, plainCodec } from './record-bytes.ts'
import type { ResourceConfigChange } from './resource-configs.ts'
import type { TierChange } from './tier-table.ts'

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

/** A partition as of the last replayed record; see `MetadataRecordType.PARTITION`. */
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
  /** One of `FactorBy`. */
  readonly factorBy: number
}

/** The ways in which a partition has got its brokers. */
export const PlacedBy = {
  CLUSTER: 0,
  /** The balancer leaves such a partition where it is. */
  PERSON: 1,
  /** The balancer is moving the partition. When the move ends, this becomes `CLUSTER`. */
  BALANCER: 2,
} as const

/** The ways in which a partition has got its number of replicas; see `followsCluster`. */
export const FactorBy = {
  /** The creator of the topic or a setting has stated it, or the partition is from an earlier build. */
  CREATOR: 0,
  /** Nobody has stated it. */
  CLUSTER: 1,
  /** A person has asked for it after the creation. */
  PERSON: 2,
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
  factorBy: number = FactorBy.CREATOR,
): PartitionImage {
  const voters = replicas.map(replica => ({ ...replica, joinedVersion: 0 }))
  return { incarnation: 0, votersVersion: 0, voters, ...STABLE, placedBy, factorBy }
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

type Codecs = { readonly [Change in MetadataChange as Change['type']]: MetadataCodec<Omit<Change, 'type'>> }

const CODECS: Codecs = {
  broker: plainCodec(MetadataRecordType.BROKER),
  tier: plainCodec(MetadataRecordType.TIER),
  purge: plainCodec(MetadataRecordType.PURGE),
  gaps: plainCodec(MetadataRecordType.GAPS),
  scramCredential: plainCodec(MetadataRecordType.SCRAM_CREDENTIAL),
  delegationToken: plainCodec(MetadataRecordType.DELEGATION_TOKEN),
  accessKey: plainCodec(MetadataRecordType.ACCESS_KEY),
  logouts: plainCodec(MetadataRecordType.LOGOUTS),

  featureLevel: flatCodec(MetadataRecordType.FEATURE_LEVEL),
  clusterUuid: flatCodec(MetadataRecordType.CLUSTER_UUID),
  producerIds: flatCodec(MetadataRecordType.PRODUCER_IDS),
  storeLogin: flatCodec(MetadataRecordType.STORE_LOGIN),

  topic: mappedCodec(MetadataRecordType.TOPIC, {
    write: ({ topicId, value }) => ({
      key: { topicId },
      value: value && { name: value.name, owner: value.owner ?? null },
      version: TOPIC_VERSION,
    }),
    read({ topicId }, value) {
      if (!value) return { topicId, value }
      const { name, owner } = value
      const partitions = value.partitions.map(({ replicas, incarnation }) => ({
        ...newPartition(replicas),
        incarnation,
      }))
      return { topicId, value: { name, ...(owner !== null && { owner }), partitions } }
    },
  }),
  partition: mappedCodec(MetadataRecordType.PARTITION, {
    write: ({ value, ...key }) => ({ key, value, version: value ? versionOf(value) : VERSION }),
    read: ({ topicId, index }, image, version) => ({
      topicId,
      index,
      value: image && version === VERSION ? { ...image, ...STABLE } : image,
    }),
  }),
  config: mappedCodec(MetadataRecordType.CONFIG, {
    write({ value, owner = null, runAs = null, ...key }) {
      const configs = value && Array.from(value, ([name, text]) => ({ name, value: text }))
      return { key, value: configs && { configs, owner, runAs } }
    },
    read(key, value) {
      if (!value) return { ...key, value }
      const { configs, owner, runAs } = value
      return {
        ...key,
        value: new Map(configs.map(config => [config.name, config.value])),
        ...(owner !== null && { owner }),
        ...(runAs && { runAs: { ...runAs, userId: runAs.userId ?? undefined } }),
      }
    },
  }),
  clientQuota: mappedCodec(MetadataRecordType.CLIENT_QUOTA, {
    write: ({ entity, value: quotas }) => ({
      key: { entity: Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName })) },
      value: quotas && { values: Array.from(quotas, ([key, value]) => ({ key, value })) },
    }),
    read: ({ entity }, quotas) => ({
      entity: new Map(entity.map(({ entityType, entityName }) => [entityType, entityName])),
      value: quotas && new Map(quotas.values.map(({ key, value }) => [key, value])),
    }),
  }),
  acl: mappedCodec(MetadataRecordType.ACL, {
    write: ({ acl, isRemoved }) => ({ key: acl, value: isRemoved ? null : {} }),
    read: (acl, value) => ({ acl, isRemoved: value === null }),
  }),
  loginKeys: mappedCodec(MetadataRecordType.LOGIN_KEYS, {
    write: ({ value: keys, ...key }) => ({ key, value: keys && { keys } }),
    read: (key, value) => ({ ...key, value: value?.keys ?? null }),
  }),
  revocations: mappedCodec(MetadataRecordType.REVOCATIONS, {
    write: ({ value: count, ...key }) => ({ key, value: count === null ? null : { count } }),
    read: (key, value) => ({ ...key, value: value?.count ?? null }),
  }),
  certificate: mappedCodec(MetadataRecordType.CERTIFICATE, {
    write: ({ value, ...key }) => ({ key, value: value && { json: Buffer.from(JSON.stringify(value)) } }),
    read: (key, value) => ({ ...key, value: value && JSON.parse(String(value.json)) }),
  }),
  storeRole: mappedCodec(MetadataRecordType.STORE_ROLE, {
    write: ({ value: permissions, ...key }) => ({ key, value: permissions && { permissions } }),
    read: (key, value) => ({ ...key, value: value?.permissions ?? null }),
  }),
  storeUser: mappedCodec(MetadataRecordType.STORE_USER, {
    write: ({ value: roles, ...key }) => ({ key, value: roles && { roles } }),
    read: (key, value) => ({ ...key, value: value?.roles ?? null }),
  }),
}

const BY_NUMBER = new Map(Object.entries(CODECS).map(([type, codec]) => [codec.number, { type, ...codec }]))

export function encodeMetadataChange(change: MetadataChange): KeyedBytes {
  return (CODECS[change.type] as MetadataCodec<MetadataChange, unknown>).encode(change)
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
  const version = value?.readInt16BE(0) ?? VERSION
  const codec = BY_NUMBER.get(type)
  if (version > (codec?.newestVersion ?? VERSION))
    throw tooOld(`version ${version} of records of type ${type}`)
  if (!codec) throw tooOld(`records of type ${type}`)
  return { type: codec.type, ...codec.decode({ key, value }, version) } as MetadataChange
}

function tooOld(unknown: string): DataFolderError {
  return new DataFolderError(
    `the metadata contains ${unknown}, which this version of Loggerhead does not support: start the newer version that ran here before`,
  )
}
