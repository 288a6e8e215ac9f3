/**
 * Says which APIs, versions and features each release of Apache Kafka offers its clients, so that the broker
 * can limit itself to them (`loggerhead.kafka.version`).
 *
 * The table describes a new cluster with the default settings: with ZooKeeper up to 3.5, and with KRaft from
 * 3.6, in which KRaft has got the last APIs that it lacked. It leaves out the APIs between brokers, and the
 * lower bounds that 4.0 has raised, because Loggerhead has no older versions. `compat-tests/releases`
 * compares it with real brokers.
 */
import { ErrorCode } from './errors.ts'
import type * as apis from './messages/index.ts'

type ApiName = keyof typeof apis
type VersionRange = readonly [first: number, last: number]

/** What a release has changed. */
interface Changes {
  /** The last version of each new or changed API, or its first and last one. */
  readonly apis?: Partial<Record<ApiName, number | VersionRange>>
  /** The APIs that ApiVersions lists, but that answer UNSUPPORTED_VERSION. It replaces the earlier list. */
  readonly disabled?: readonly ApiName[]
  /** The finalized levels of the features that Loggerhead has too. */
  readonly features?: Readonly<Record<string, number>>
}

// biome-ignore format: one line for each API would hide the releases
const CHANGES: Readonly<Record<string, Changes>> = {
  '2.8': {
    apis: {
      Produce: 9, Fetch: 12, ListOffsets: 6, Metadata: 11, OffsetCommit: 8, OffsetFetch: 7,
      FindCoordinator: 3, JoinGroup: 7, Heartbeat: 4, LeaveGroup: 4, SyncGroup: 5, DescribeGroups: 5,
      ListGroups: 4, SaslHandshake: 1, ApiVersions: 3, CreateTopics: 7, DeleteTopics: 6, DeleteRecords: 2,
      InitProducerId: 4, OffsetForLeaderEpoch: 4, AddPartitionsToTxn: 3, AddOffsetsToTxn: 3, EndTxn: 3,
      WriteTxnMarkers: 1, TxnOffsetCommit: 3, DescribeAcls: 2, CreateAcls: 2, DeleteAcls: 2,
      DescribeConfigs: 4, AlterConfigs: 2, AlterReplicaLogDirs: 2, DescribeLogDirs: 2, SaslAuthenticate: 2,
      CreatePartitions: 3, CreateDelegationToken: 2, RenewDelegationToken: 2, ExpireDelegationToken: 2,
      DescribeDelegationToken: 2, DeleteGroups: 2, ElectLeaders: 2, IncrementalAlterConfigs: 1,
      AlterPartitionReassignments: 0, ListPartitionReassignments: 0, OffsetDelete: 0,
      DescribeClientQuotas: 1, AlterClientQuotas: 1, DescribeUserScramCredentials: 0,
      AlterUserScramCredentials: 0, UpdateFeatures: 0, DescribeCluster: 0, DescribeProducers: 0,
    },
  },
  '3.0': {
    apis: {
      ListOffsets: 7, OffsetFetch: 8, FindCoordinator: 4, DescribeTransactions: 0, ListTransactions: 0,
    },
  },
  '3.1': { apis: { Fetch: 13, Metadata: 12 } },
  '3.2': { apis: { JoinGroup: 9, LeaveGroup: 5, DescribeLogDirs: 3 } },
  '3.3': {
    apis: {
      DescribeAcls: 3, CreateAcls: 3, DeleteAcls: 3, DescribeLogDirs: 4, CreateDelegationToken: 3,
      DescribeDelegationToken: 3, UpdateFeatures: 1,
    },
  },
  '3.4': {},
  '3.5': { apis: { Fetch: 15, ListOffsets: 8 } },
  '3.6': {
    apis: { AddPartitionsToTxn: 4, DescribeQuorum: 1, UnregisterBroker: 0 },
    features: { 'metadata.version': 14 },
  },
  '3.7': {
    apis: {
      Produce: 10, Fetch: 16, OffsetCommit: 9, OffsetFetch: 9, DescribeCluster: 1, ConsumerGroupHeartbeat: 0,
      GetTelemetrySubscriptions: 0, PushTelemetry: 0, ListConfigResources: 0,
    },
    disabled: ['ConsumerGroupHeartbeat'],
    features: { 'metadata.version': 19 },
  },
  '3.8': {
    apis: {
      Produce: 11, FindCoordinator: 5, ListGroups: 5, InitProducerId: 5, AddPartitionsToTxn: 5,
      AddOffsetsToTxn: 4, EndTxn: 4, TxnOffsetCommit: 4, ListTransactions: 1, ConsumerGroupDescribe: 0,
      DescribeTopicPartitions: 0,
    },
    disabled: ['ConsumerGroupHeartbeat', 'ConsumerGroupDescribe'],
    features: { 'metadata.version': 20 },
  },
  '3.9': {
    apis: {
      Fetch: 17, ListOffsets: 9, FindCoordinator: 6, ApiVersions: 4, DescribeQuorum: 2, AddRaftVoter: 0,
      RemoveRaftVoter: 0,
    },
    features: { 'metadata.version': 21 },
  },
  '4.0': {
    apis: {
      Produce: 12, ListOffsets: 10, Metadata: 13, JoinGroup: [2, 9], DescribeGroups: 6, EndTxn: 5,
      TxnOffsetCommit: 5, UpdateFeatures: 2, DescribeCluster: 2, ConsumerGroupHeartbeat: 1,
      ConsumerGroupDescribe: 1,
    },
    disabled: [],
    features: { 'metadata.version': 25, 'transaction.version': 2, 'group.version': 1 },
  },
  '4.0.1': { apis: { JoinGroup: 9 } },
  '4.1': {
    apis: {
      Produce: 13, Fetch: 18, AlterPartitionReassignments: 1, ListTransactions: 2, ListConfigResources: 1,
      ShareGroupHeartbeat: 1, ShareGroupDescribe: 1, ShareFetch: 1, ShareAcknowledge: 1,
      InitializeShareGroupState: 0, ReadShareGroupState: 0, WriteShareGroupState: 0,
      DeleteShareGroupState: 0, ReadShareGroupStateSummary: 0, DescribeShareGroupOffsets: 0,
      AlterShareGroupOffsets: 0, DeleteShareGroupOffsets: 0,
    },
    disabled: [
      'ShareGroupHeartbeat', 'ShareGroupDescribe', 'ShareFetch', 'ShareAcknowledge',
      'DescribeShareGroupOffsets', 'AlterShareGroupOffsets', 'DeleteShareGroupOffsets',
    ],
    features: { 'metadata.version': 27 },
  },
  '4.2': {
    apis: {
      ListOffsets: 11, OffsetCommit: 10, OffsetFetch: 10, WriteTxnMarkers: 2, ShareFetch: 2,
      ShareAcknowledge: 2, AddRaftVoter: 1, WriteShareGroupState: 1, ReadShareGroupStateSummary: 1,
      StreamsGroupHeartbeat: 0, StreamsGroupDescribe: 0, DescribeShareGroupOffsets: 1,
    },
    disabled: [],
    features: { 'metadata.version': 29, 'streams.version': 1, 'share.version': 1 },
  },
  '4.3': { apis: { DescribeLogDirs: 5 }, features: { 'metadata.version': 30 } },
  '4.4': {
    apis: {
      ApiVersions: 5, TxnOffsetCommit: 6, DeleteGroups: 3, StreamsGroupHeartbeat: 1, StreamsGroupDescribe: 1,
      StreamsGroupTopologyDescriptionUpdate: 0, UnregisterController: 0,
    },
    disabled: ['StreamsGroupTopologyDescriptionUpdate'],
    features: { 'metadata.version': 33, 'share.version': 2 },
  },
}

/** What one release of Apache Kafka offers its clients. */
export interface KafkaRelease {
  /** The release as the user has written it, such as `3.6` or `3.6.1`. */
  readonly name: string
  /** The versions of each API, by its name. */
  readonly apis: ReadonlyMap<string, VersionRange>
  /** The names of the APIs that ApiVersions lists, but that answer UNSUPPORTED_VERSION. */
  readonly disabled: ReadonlySet<string>
  /** The finalized level of each feature, by its name. */
  readonly features: ReadonlyMap<string, number>
  /** The error that a Metadata request gets for a topic that it has just created. */
  readonly newTopicError: number
}

/** Returns a release such as `3.6.1`, or undefined if it is unknown. `3.6` means its latest patch release. */
export function findKafkaRelease(name: string): KafkaRelease | undefined {
  const [major, minor, patch = Infinity] = name.split('.').map(Number)
  if (!Object.hasOwn(CHANGES, `${major}.${minor}`)) return undefined
  const hasZooKeeper = (major! - 3 || minor! - 6) < 0
  const newTopicError = hasZooKeeper ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
  const release = { name, apis: new Map(), disabled: new Set<string>(), features: new Map(), newTopicError }
  for (const [since, { apis = {}, disabled, features = {} }] of Object.entries(CHANGES)) {
    const [sinceMajor, sinceMinor, sincePatch = 0] = since.split('.').map(Number)
    if ((sinceMajor! - major! || sinceMinor! - minor! || sincePatch - patch) > 0) break
    for (const [api, versions] of Object.entries(apis))
      release.apis.set(api, typeof versions === 'number' ? [0, versions] : versions)
    if (disabled) release.disabled = new Set(disabled)
    for (const [feature, level] of Object.entries(features)) release.features.set(feature, level)
  }
  return release
}
