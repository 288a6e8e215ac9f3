import { arrayOf, bool, bytes, float64, int8, int32, int64, message, string, uuid } from '../schema.ts'

/**
 * The types of records in the metadata log of Apache Kafka. This list contains only the types that we need to
 * import a cluster from Apache Kafka. The records of our own metadata log are in `cluster-metadata.ts`.
 *
 * The records have no keys. A value begins with three unsigned varints: the version of this format, the type
 * of the record, and the version of its schema. The fields have the same names and types as in Kafka 4.4.
 */
export const KafkaRecordType = {
  TOPIC: 2,
  PARTITION: 3,
  CONFIG: 4,
  REMOVE_TOPIC: 9,
  DELEGATION_TOKEN: 10,
  USER_SCRAM_CREDENTIAL: 11,
  CLIENT_QUOTA: 14,
  PRODUCER_IDS: 15,
  ACCESS_CONTROL_ENTRY: 18,
  REMOVE_ACCESS_CONTROL_ENTRY: 19,
  REMOVE_USER_SCRAM_CREDENTIAL: 22,
  BEGIN_TRANSACTION: 23,
  END_TRANSACTION: 24,
  ABORT_TRANSACTION: 25,
  REMOVE_DELEGATION_TOKEN: 26,
} as const

export const TopicRecord = message('TopicRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { name: string, topicId: uuid },
})

/**
 * The leader and the replicas of a partition. v1 adds the log directories of the replicas. v2 adds the
 * replicas that may become leader although they are not in sync.
 */
export const PartitionRecord = message('PartitionRecord', {
  versions: [0, 2],
  flexibleSince: 0,
  fields: {
    partitionId: int32.default(-1),
    topicId: uuid,
    replicas: arrayOf(int32),
    isr: arrayOf(int32),
    removingReplicas: arrayOf(int32),
    addingReplicas: arrayOf(int32),
    leader: int32.default(-1),
    leaderRecoveryState: int8.default(0).tagged(0),
    leaderEpoch: int32.default(-1),
    partitionEpoch: int32.default(-1),
    directories: arrayOf(uuid).since(1).default([]),
    eligibleLeaderReplicas: arrayOf(int32).nullable().default(null).tagged(1, 2),
    lastKnownElr: arrayOf(int32).nullable().default(null).tagged(2, 2),
  },
})

/** The value of a setting. A null value removes the setting. */
export const ConfigRecord = message('ConfigRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { resourceType: int8, resourceName: string, name: string, value: string.nullable() },
})

export const RemoveTopicRecord = message('RemoveTopicRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { topicId: uuid },
})

export const ClientQuotaRecord = message('ClientQuotaRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    entity: arrayOf({ entityType: string, entityName: string.nullable() }),
    key: string,
    value: float64,
    remove: bool,
  },
})

export const ProducerIdsRecord = message('ProducerIdsRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { brokerId: int32, brokerEpoch: int64, nextProducerId: int64 },
})

export const UserScramCredentialRecord = message('UserScramCredentialRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    name: string,
    mechanism: int8,
    salt: bytes,
    storedKey: bytes,
    serverKey: bytes,
    iterations: int32,
  },
})

export const RemoveUserScramCredentialRecord = message('RemoveUserScramCredentialRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { name: string, mechanism: int8 },
})

export const AccessControlEntryRecord = message('AccessControlEntryRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    id: uuid,
    resourceType: int8,
    resourceName: string,
    patternType: int8,
    principal: string,
    host: string,
    operation: int8,
    permissionType: int8,
  },
})

export const RemoveAccessControlEntryRecord = message('RemoveAccessControlEntryRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { id: uuid },
})

export const DelegationTokenRecord = message('DelegationTokenRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    owner: string,
    requester: string,
    renewers: arrayOf(string),
    issueTimestamp: int64,
    maxTimestamp: int64,
    expirationTimestamp: int64,
    tokenId: string,
  },
})

export const RemoveDelegationTokenRecord = message('RemoveDelegationTokenRecord', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: { tokenId: string },
})
