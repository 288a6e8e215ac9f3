import { gapFields } from '../offset-gaps.ts'
import {
  arrayOf,
  bool,
  bytes,
  float64,
  int8,
  int32,
  int64,
  string,
  struct,
  uuid,
  ZERO_UUID,
} from '../schema.ts'
import { recordType } from './record-schema.ts'

const partitionKey = { topicId: uuid, index: int32 }

const replica = {
  nodeId: int32,
  directoryId: uuid,
  /** Version of the voters in which the replica joined. If it leaves and returns, it is another replica. */
  joinedVersion: int32,
}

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
  /** Since v1, each partition has a record of its own. */
  TOPIC: recordType(1, 'TopicMetadata', {
    versions: [0, 1],
    key: { topicId: uuid },
    value: {
      name: string,
      partitions: arrayOf({
        incarnation: int32.default(0),
        replicas: arrayOf({ nodeId: int32, directoryId: uuid.default(ZERO_UUID) }),
      })
        .until(0)
        .default([]),
      owner: string.nullable().default(null).tagged(0),
    },
  }),

  CONFIG: recordType(2, 'ConfigMetadata', {
    key: { resourceType: int32, resourceName: string },
    value: {
      configs: arrayOf({ name: string, value: string }),
      owner: string.nullable().default(null).tagged(0),
      runAs: struct({ user: string, host: string, userId: string.nullable().default(null) })
        .nullable()
        .default(null)
        .tagged(1),
    },
  }),

  PRODUCER_IDS: recordType(3, 'ProducerIdsMetadata', { key: {}, value: { nextProducerId: int64 } }),

  /**
   * `entity` contains one or more names, such as a user and a client id, sorted by type. A null name means
   * the default for that type.
   */
  CLIENT_QUOTA: recordType(4, 'ClientQuotaMetadata', {
    key: { entity: arrayOf({ entityType: string, entityName: string.nullable() }) },
    value: { values: arrayOf({ key: string, value: float64 }) },
  }),

  /** Version 1 is written only while replicas are replaced. */
  PARTITION: recordType(5, 'PartitionMetadata', {
    versions: [0, 2],
    key: partitionKey,
    value: {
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
      /** Replicas that get the log but are not meant to vote. Only logs that all brokers need have any. */
      observers: arrayOf(replica).since(2).default([]),
      /** The chooser of the brokers: 0 for the cluster, 1 for a person, 2 while the balancer moves it. */
      placedBy: int8.default(0).tagged(0),
      /**
       * The chooser of the number of replicas: 0 for the topic's creator, 1 for the cluster, 2 for a person.
       * An earlier build drops this when it changes a partition, so a choice made there is not undone.
       */
      factorBy: int8.default(0).tagged(1),
    },
  }),

  BROKER: recordType(6, 'BrokerMetadata', {
    key: { nodeId: int32 },
    value: {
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
       * The replicas that the broker wants to have replaced. One that `isVoting` is damaged, but has
       * forgotten nothing. The others no longer take part in their groups.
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
      /** Whether `host` is only the default. Workers, which share their disks, state theirs. */
      isSeparate: bool.default(false).tagged(15),
      // Stored records may have tag 6, which must get no new meaning.
    },
  }),

  /** The level of a feature that the whole cluster uses. */
  FEATURE_LEVEL: recordType(7, 'FeatureLevelMetadata', { key: { name: string }, value: { level: int32 } }),

  SCRAM_CREDENTIAL: recordType(8, 'ScramCredentialMetadata', {
    key: { user: string, mechanism: int8 },
    value: {
      salt: bytes,
      storedKey: bytes,
      serverKey: bytes,
      iterations: int32,
      userId: string.default('').tagged(0),
    },
  }),

  /** An access rule. Everything is in the key, so that no rule can replace another one. */
  ACL: recordType(9, 'AclMetadata', {
    key: {
      resourceType: int8,
      resourceName: string,
      patternType: int8,
      principal: string,
      host: string,
      operation: int8,
      permission: int8,
    },
    value: {},
  }),

  DELEGATION_TOKEN: recordType(10, 'DelegationTokenMetadata', {
    key: { tokenId: string },
    value: {
      owner: string,
      requester: string,
      renewers: arrayOf(string),
      issuedAt: int64,
      expiresAt: int64,
      endsAt: int64,
      jaasUsers: arrayOf(string).default([]).tagged(0),
    },
  }),

  /** The permissions of a role in the key-value store. */
  STORE_ROLE: recordType(11, 'KvRoleMetadata', {
    key: { name: string },
    value: { permissions: arrayOf({ kind: int8, key: bytes, rangeEnd: bytes }) },
  }),

  /** The roles that a user has in the key-value store. The password is a credential for SCRAM. */
  STORE_USER: recordType(12, 'KvUserMetadata', { key: { name: string }, value: { roles: arrayOf(string) } }),

  /** Whether clients of the key-value store must log in. */
  STORE_LOGIN: recordType(13, 'KvLoginMetadata', { key: {}, value: { isEnabled: bool } }),

  /** The UUID of a cluster that was founded without one, before release 1.0. No broker appends it now. */
  CLUSTER_UUID: recordType(14, 'ClusterUuidMetadata', { key: {}, value: { uuid } }),

  /** The part of a partition that is in the bucket. */
  TIER: recordType(15, 'TierMetadata', {
    key: partitionKey,
    value: {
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
  }),

  /** Objects of a topic that must leave the bucket. */
  PURGE: recordType(16, 'PurgeMetadata', {
    key: { topicId: uuid },
    value: {
      name: string,
      /** For each partition, the last version that goes. Null if the topic was deleted, so that all go. */
      versions: arrayOf(int64).nullable(0),
      /** For each partition, the last manifest that this cluster has accepted. Null if that is unknown. */
      manifests: arrayOf(string).nullable(0).default(null).tagged(0),
      /** The part of the delete delay that controllers have counted. */
      waitedMs: int64.default(0).tagged(1),
    },
  }),

  ACCESS_KEY: recordType(17, 'AccessKeyMetadata', {
    key: { accessKeyId: string },
    value: {
      user: string,
      createdAt: int64,
      seed: bytes.nullable(),
      isJaasUser: bool.default(false).tagged(0),
    },
  }),

  /** An authority, an account or an order with its certificate; see docs/formats/certificates.md. */
  CERTIFICATE: recordType(18, 'CertificateMetadata', { key: { name: string }, value: { json: bytes } }),

  /** The public keys that verify the login tokens of a node. */
  LOGIN_KEYS: recordType(19, 'LoginKeysMetadata', {
    key: { nodeId: int32 },
    value: { keys: arrayOf(string) },
  }),

  LOGOUTS: recordType(20, 'LogoutsMetadata', {
    key: { account: string },
    value: { endedUpTo: int64, listed: arrayOf({ id: string, issuedAt: int64 }) },
  }),

  REVOCATIONS: recordType(21, 'RevocationsMetadata', { key: { user: string }, value: { count: int32 } }),

  /** The gaps in the offsets of a partition. */
  GAPS: recordType(22, 'GapsMetadata', {
    key: partitionKey,
    value: { gaps: arrayOf(gapFields), changedAtMs: int64.default(0).tagged(0) },
  }),
}

/** A broker also introduces itself to the others with this message. */
export const BrokerMetadataValue = MetadataRecordType.BROKER.value
