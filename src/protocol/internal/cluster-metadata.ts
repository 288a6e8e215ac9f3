import { gapFields } from '../offset-gaps.ts'
import {
  arrayOf,
  bool,
  bytes,
  float64,
  int8,
  int32,
  int64,
  message,
  string,
  struct,
  uuid,
  ZERO_UUID,
} from '../schema.ts'

/**
 * The types of records in our metadata log, `__cluster_metadata-0`.
 *
 * Each object, such as a topic, a partition or a quota, has one record with its own key. So the log can be
 * compacted like any other log, and needs no snapshots. The records of a topic and its partitions are
 * appended in one batch. So a crash cannot leave a topic with only some of its partitions. A record with a
 * null value deletes the object.
 *
 * On disk, a key begins with the type of the record (int16), and a value begins with its version (int16).
 */
export const MetadataRecordType = {
  TOPIC: 1,
  CONFIG: 2,
  PRODUCER_IDS: 3,
  CLIENT_QUOTA: 4,
  PARTITION: 5,
  BROKER: 6,
  FEATURE_LEVEL: 7,
  SCRAM_CREDENTIAL: 8,
  ACL: 9,
  DELEGATION_TOKEN: 10,
  STORE_ROLE: 11,
  STORE_USER: 12,
  STORE_LOGIN: 13,
  CLUSTER_UUID: 14,
  TIER: 15,
  PURGE: 16,
  ACCESS_KEY: 17,
  CERTIFICATE: 18,
  LOGIN_KEYS: 19,
  LOGOUTS: 20,
  REVOCATIONS: 21,
  GAPS: 22,
} as const

export const TopicMetadataKey = message('TopicMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { topicId: uuid },
})

/** Since v1, each partition has a record of its own. */
export const TopicMetadataValue = message('TopicMetadataValue', {
  versions: [0, 1],
  flexibleSince: 0,
  fields: {
    name: string,
    partitions: arrayOf({
      incarnation: int32.default(0),
      replicas: arrayOf({ nodeId: int32, directoryId: uuid.default(ZERO_UUID) }),
    })
      .until(0)
      .default([]),
    owner: string.nullable().default(null).tagged(0),
  },
})

export const PartitionMetadataKey = message('PartitionMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { topicId: uuid, partitionIndex: int32 },
})

const replica = {
  nodeId: int32,
  directoryId: uuid,
  /** Version of the voters in which the replica joined. If it leaves and returns, it is another replica. */
  joinedVersion: int32,
}

/** Version 1 is written only while replicas are replaced. */
export const PartitionMetadataValue = message('PartitionMetadataValue', {
  versions: [0, 2],
  flexibleSince: 0,
  fields: {
    /**
     * Number of times that the Raft group of the partition was recovered by force. Each forced recovery
     * begins a new log, and this number distinguishes the new log from the old ones.
     */
    incarnation: int32,
    /** Grows with each change of the voters. */
    votersVersion: int32,
    voters: arrayOf(replica),
    /** Replicas that receive the log, but do not vote. */
    learners: arrayOf(replica),
    /** Replicas that no longer vote. They keep their copy until the new voters have everything. */
    leaving: arrayOf(replica),
    /** Ids of the brokers that shall have the partition, the preferred leader first. */
    wanted: arrayOf(int32).since(1).default([]),
    /** Ids of the brokers that had the partition before. */
    previous: arrayOf(int32).since(1).default([]),
    /** Replicas that receive the log, and are not meant to vote. Only logs that all brokers need have any. */
    observers: arrayOf(replica).since(2).default([]),
    /** The chooser of the brokers: 0 for the cluster, 1 for a person, 2 while the balancer moves it. */
    placedBy: int8.default(0).tagged(0),
  },
})

export const BrokerMetadataKey = message('BrokerMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { nodeId: int32 },
})

export const BrokerMetadataValue = message('BrokerMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    /** Ids of the log directories. */
    directories: arrayOf(uuid),
    listeners: arrayOf({ name: string, host: string, port: int32, securityProtocol: string }),
    rack: string.nullable(),
    /** The features that the broker supports. `level` is the newest supported level. */
    features: arrayOf({ name: string, level: int32, oldestLevel: int32.tagged(0).default(1) }),
    /** Random id of the broker's process. Zero if the broker has no others. */
    incarnationId: uuid.tagged(0),
    /**
     * Ids of all log directories, even of those that get no new replicas. Empty if one of them could not be
     * read. A replica in another directory is lost.
     */
    presentDirectories: arrayOf(uuid).default([]).tagged(1),
    /**
     * The replicas that the broker wants to have replaced. One that `isVoting` is damaged, but has forgotten
     * nothing. The others no longer take part in their groups.
     */
    lostReplicas: arrayOf({ topicId: uuid, partition: int32, joinedVersion: int32, isVoting: bool })
      .default([])
      .tagged(2),
    /** The machine on which the broker runs. Empty if it is not known. */
    host: string.default('').tagged(3),
    /** Where the other nodes connect to this one. Null if it has no others. */
    peerAddress: struct({ host: string, port: int32 }).nullable().default(null).tagged(4),
    /** A sum of `NodeRole`s. It is 0 for a node that an operator has announced, and that has never run. */
    roles: int8.default(3).tagged(5),
    /** The value of `loggerhead.node.name`. */
    name: string.default('').tagged(9),
    /** The number of nodes in `controller.quorum.voters`, or else in the bootstrap servers. */
    listedVoters: int32.default(0).tagged(10),
    /** The settings that must agree, unless they have their defaults. Null for an earlier build. */
    settings: arrayOf({ name: string, value: string }).nullable().default(null).tagged(12),
    /** Where the node's remote store is. Empty if it has none, and null for an earlier build. */
    store: string.nullable().default(null).tagged(13),
    /** Set by the controller if that is not the store of the cluster; see `cluster-object-store`. */
    lacksStore: bool.default(false).tagged(14),
    // Stored records may have tag 6, which must get no new meaning.
  },
})

export const FeatureLevelMetadataKey = message('FeatureLevelMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { name: string },
})

/** The level of a feature that the whole cluster uses. */
export const FeatureLevelMetadataValue = message('FeatureLevelMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { level: int32 },
})

export const ClusterUuidMetadataKey = message('ClusterUuidMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: {},
})

/** The UUID of a cluster that was founded without one, before release 1.0. No broker appends it any more. */
export const ClusterUuidMetadataValue = message('ClusterUuidMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { uuid },
})

export const ConfigMetadataKey = message('ConfigMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { resourceType: int32, resourceName: string },
})

export const ConfigMetadataValue = message('ConfigMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    configs: arrayOf({ name: string, value: string }),
    owner: string.nullable().default(null).tagged(0),
    runAs: struct({ user: string, host: string, userId: string.nullable().default(null) })
      .nullable()
      .default(null)
      .tagged(1),
  },
})

export const ProducerIdsMetadataKey = message('ProducerIdsMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: {},
})

export const ProducerIdsMetadataValue = message('ProducerIdsMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { nextProducerId: int64 },
})

/**
 * The key of a client quota. `entity` contains one or more names, such as a user and a client id, sorted by
 * type. A null name means the default for that type.
 */
export const ClientQuotaMetadataKey = message('ClientQuotaMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { entity: arrayOf({ entityType: string, entityName: string.nullable() }) },
})

export const ClientQuotaMetadataValue = message('ClientQuotaMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { values: arrayOf({ key: string, value: float64 }) },
})

export const ScramCredentialMetadataKey = message('ScramCredentialMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { user: string, mechanism: int8 },
})

export const ScramCredentialMetadataValue = message('ScramCredentialMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    salt: bytes,
    storedKey: bytes,
    serverKey: bytes,
    iterations: int32,
    userId: string.default('').tagged(0),
  },
})

/** An access rule. Everything is in the key, so that no rule can replace another one. */
export const AclMetadataKey = message('AclMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: {
    resourceType: int8,
    resourceName: string,
    patternType: int8,
    principal: string,
    host: string,
    operation: int8,
    permission: int8,
  },
})

export const AclMetadataValue = message('AclMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {},
})

export const DelegationTokenMetadataKey = message('DelegationTokenMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { tokenId: string },
})

export const DelegationTokenMetadataValue = message('DelegationTokenMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    owner: string,
    requester: string,
    renewers: arrayOf(string),
    issuedAt: int64,
    expiresAt: int64,
    endsAt: int64,
    jaasUsers: arrayOf(string).default([]).tagged(0),
  },
})

export const AccessKeyMetadataKey = message('AccessKeyMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { accessKeyId: string },
})

export const AccessKeyMetadataValue = message('AccessKeyMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    user: string,
    createdAt: int64,
    seed: bytes.nullable(),
    isJaasUser: bool.default(false).tagged(0),
  },
})

export const LoginKeysMetadataKey = message('LoginKeysMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { nodeId: int32 },
})

/** The public keys that verify the login tokens of a node. */
export const LoginKeysMetadataValue = message('LoginKeysMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { keys: arrayOf(string) },
})

export const LogoutsMetadataKey = message('LogoutsMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { account: string },
})

export const LogoutsMetadataValue = message('LogoutsMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { endedUpTo: int64, listed: arrayOf({ id: string, issuedAt: int64 }) },
})

export const RevocationsMetadataKey = message('RevocationsMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { user: string },
})

export const RevocationsMetadataValue = message('RevocationsMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { count: int32 },
})

export const CertificateMetadataKey = message('CertificateMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { name: string },
})

/** An authority, an account or an order with its certificate; see docs/formats/certificates.md. */
export const CertificateMetadataValue = message('CertificateMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { json: bytes },
})

export const KvRoleMetadataKey = message('KvRoleMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { name: string },
})

/** The permissions of a role in the key-value store. */
export const KvRoleMetadataValue = message('KvRoleMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { permissions: arrayOf({ kind: int8, key: bytes, rangeEnd: bytes }) },
})

export const KvUserMetadataKey = message('KvUserMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: { name: string },
})

/** The roles that a user has in the key-value store. The password is a credential for SCRAM. */
export const KvUserMetadataValue = message('KvUserMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { roles: arrayOf(string) },
})

export const KvLoginMetadataKey = message('KvLoginMetadataKey', {
  versions: [0, 0],
  flexibleSince: 1,
  fields: {},
})

/** Whether clients of the key-value store must log in. */
export const KvLoginMetadataValue = message('KvLoginMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { isEnabled: bool },
})

/** The part of a partition that is in the bucket. The key is `PartitionMetadataKey`. */
export const TierMetadataValue = message('TierMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    version: int64,
    /** The id of the manifest. Empty before the first upload. */
    manifest: string,
    /** The start of the partition. It may be above `endOffset`. */
    startOffset: int64,
    /** The end of the uploaded records, and the leader epoch of the last one. */
    endOffset: int64,
    epoch: int32,
    /** The size and the times of all pieces of the manifest together. */
    bytes: int64,
    largestTimestamp: int64,
    retainedFromMs: int64,
    /** Set from when tiering is switched on until the brokers of all replicas have heard of that. */
    awaitsReplicas: bool.tagged(0),
  },
})

/** The gaps in the offsets of a partition. The key is `PartitionMetadataKey`. */
export const GapsMetadataValue = message('GapsMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { gaps: arrayOf(gapFields), changedAtMs: int64.default(0).tagged(0) },
})

/** Objects of a topic that must leave the bucket. The key is `TopicMetadataKey`. */
export const PurgeMetadataValue = message('PurgeMetadataValue', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    name: string,
    /** For each partition, the last version that goes. Null if the topic was deleted, so that all go. */
    versions: arrayOf(int64).nullable(0),
    /** For each partition, the last manifest that this cluster has accepted. Null if that is unknown. */
    manifests: arrayOf(string).nullable(0).default(null).tagged(0),
    /** The part of the delete delay that controllers have counted. */
    waitedMs: int64.default(0).tagged(1),
  },
})
