/**
 * Says what a client must be allowed to do, for every API. `guard` enforces the table, and
 * `docs/reference/apis.md` shows it. The build fails if an API that is served has no entry.
 *
 * Where a response has more than an error for each refused entry, the handler itself asks for the rights
 * (`inHandler`). For example, a list of all topics lacks those that the client may not see. Such a handler
 * passes a request to the controller only if the client has the rights on this broker too.
 */
import { assert } from '../../base/assert.ts'
import { AclOperation } from '../../security/acl.ts'

/** The operations that an API needs. All of them must be allowed. */
export interface ApiRight {
  /** The operation on the cluster. */
  readonly cluster?: number
  /** The operation on the group that the whole request is about. */
  readonly group?: number
  /** The operation on each topic that the request names. */
  readonly topics?: number
  /** The operation on each group that the request names. */
  readonly groups?: number
  /** The operation on each topic, group or broker whose settings are concerned. */
  readonly settings?: number
  /** The operation on the transactional id that the request names. */
  readonly transaction?: number
  /** An operation on the cluster that makes those on topics or groups unnecessary. */
  readonly clusterSuffices?: number
  /** Further rights, for the documentation. */
  readonly notes?: string
  /** Whether the handler asks for the rights. */
  readonly inHandler?: true
  /**
   * Whether the response can be long in coming, and has what others have sent. Then the client must still be
   * allowed to see it.
   */
  readonly waits?: true
}

const { READ, WRITE, CREATE, DELETE, ALTER, DESCRIBE } = AclOperation
const { CLUSTER_ACTION, DESCRIBE_CONFIGS, ALTER_CONFIGS } = AclOperation

const EVERYONE: ApiRight = {}

const rights = {
  AddOffsetsToTxn: { transaction: WRITE, notes: 'READ on the group', inHandler: true },
  AddPartitionsToTxn: { transaction: WRITE, topics: WRITE, inHandler: true },
  AddRaftVoter: { cluster: ALTER },
  AdoptPartitions: { cluster: ALTER, notes: 'DESCRIBE on all topics, to pass `validateOnly`' },
  AlterClientQuotas: { cluster: ALTER_CONFIGS },
  AlterConfigs: { settings: ALTER_CONFIGS },
  AlterPartitionReassignments: { cluster: ALTER },
  AlterReplicaLogDirs: { cluster: ALTER, inHandler: true },
  AlterShareGroupOffsets: { group: READ, topics: READ },
  AlterUserScramCredentials: { cluster: ALTER, inHandler: true },
  ApiVersions: EVERYONE,
  AssignReplicasToDirs: { cluster: CLUSTER_ACTION },
  ConsumerGroupDescribe: { groups: DESCRIBE, notes: 'DESCRIBE on the topics of the group' },
  ConsumerGroupHeartbeat: { group: READ, notes: 'DESCRIBE on the topics of the subscription' },
  CreateAccessKey: { notes: 'ALTER on the cluster, unless the key is your own and your password is stored' },
  CreateAcls: { cluster: ALTER, inHandler: true },
  CreateDelegationToken: { notes: 'CREATE_TOKENS on the user, if the token is for another user' },
  CreatePartitions: { topics: ALTER },
  CreateTopics: {
    topics: CREATE,
    clusterSuffices: CREATE,
    notes:
      'DESCRIBE_CONFIGS on the topic, to see its settings in the response; ALTER on the cluster, to mount or restore a topic, or to create an internal one',
  },
  DeleteAccessKey: { notes: 'ALTER on the cluster, if the key is not your own' },
  DeleteAcls: { cluster: ALTER, inHandler: true },
  DeleteGroups: { groups: DELETE },
  DeleteRecords: { topics: DELETE },
  DeleteShareGroupOffsets: { group: DELETE, topics: READ },
  DeleteShareGroupState: { cluster: CLUSTER_ACTION },
  DeleteTopics: { topics: DELETE, notes: 'ALTER on the cluster, for an internal topic or `_schemas`' },
  DescribeAcls: { cluster: DESCRIBE, inHandler: true },
  DescribeClientQuotas: { cluster: DESCRIBE_CONFIGS },
  DescribeCluster: EVERYONE,
  DescribeConfigs: { settings: DESCRIBE_CONFIGS },
  DescribeDelegationToken: {
    notes: 'DESCRIBE on the token, or DESCRIBE_TOKENS on its owner, if it is not your own',
  },
  DescribeGroups: { groups: DESCRIBE },
  DescribeHealth: { cluster: DESCRIBE },
  DescribeLogDirs: { cluster: DESCRIBE },
  DescribeProducers: { topics: READ },
  DescribeQuorum: { cluster: DESCRIBE },
  DescribeServices: EVERYONE,
  DescribeShareGroupOffsets: { groups: DESCRIBE, topics: DESCRIBE, inHandler: true },
  DescribeTransactions: { transaction: DESCRIBE, topics: DESCRIBE, inHandler: true },
  DescribeTopicPartitions: { topics: DESCRIBE, inHandler: true },
  DescribeUserScramCredentials: { cluster: DESCRIBE },
  ElectLeaders: { cluster: ALTER },
  EndTxn: { transaction: WRITE, inHandler: true },
  ExpireDelegationToken: { notes: 'you must own the token or be one of its renewers' },
  Fetch: { topics: READ, inHandler: true, waits: true },
  FindCoordinator: {
    groups: DESCRIBE,
    transaction: DESCRIBE,
    notes: 'CLUSTER_ACTION for a share coordinator',
    inHandler: true,
  },
  GetTelemetrySubscriptions: EVERYONE,
  Heartbeat: { group: READ },
  IncrementalAlterConfigs: { settings: ALTER_CONFIGS },
  InitializeShareGroupState: { cluster: CLUSTER_ACTION },
  InitProducerId: {
    notes:
      'with a transactional id: WRITE on it; otherwise: IDEMPOTENT_WRITE on the cluster, or WRITE on any topic',
    inHandler: true,
  },
  JoinGroup: { group: READ, waits: true },
  LeaveGroup: { group: READ },
  ListAccessKeys: { notes: "ALTER on the cluster, to see other users' keys" },
  ListConfigResources: { cluster: DESCRIBE_CONFIGS },
  ListGroups: { groups: DESCRIBE, clusterSuffices: DESCRIBE, inHandler: true },
  ListOffsets: { topics: DESCRIBE },
  ListPartitionReassignments: { cluster: DESCRIBE },
  ListTransactions: { transaction: DESCRIBE, inHandler: true },
  Metadata: {
    topics: DESCRIBE,
    notes: 'CREATE on the topic or the cluster, if the request creates the topic',
    inHandler: true,
  },
  OffsetCommit: { group: READ, topics: READ },
  OffsetDelete: { group: DELETE, topics: READ },
  OffsetFetch: { groups: DESCRIBE, topics: DESCRIBE, inHandler: true },
  OffsetForLeaderEpoch: { topics: DESCRIBE },
  Produce: { topics: WRITE, notes: 'in a transaction: WRITE on the transactional id', inHandler: true },
  PushTelemetry: EVERYONE,
  ReadShareGroupState: { cluster: CLUSTER_ACTION },
  ReadShareGroupStateSummary: { cluster: CLUSTER_ACTION },
  RemoveRaftVoter: { cluster: ALTER },
  RenewDelegationToken: { notes: 'you must own the token or be one of its renewers' },
  RestoreSubscription: { cluster: ALTER },
  RevokeUsers: { cluster: ALTER, inHandler: true },
  SaslAuthenticate: EVERYONE,
  SaslHandshake: EVERYONE,
  ShareAcknowledge: { group: READ, topics: READ, inHandler: true },
  ShareFetch: { group: READ, topics: READ, inHandler: true, waits: true },
  ShareGroupDescribe: { groups: DESCRIBE, notes: 'DESCRIBE on the topics of the group' },
  ShareGroupHeartbeat: { group: READ, notes: 'DESCRIBE on the topics of the subscription' },
  StreamsGroupDescribe: { groups: DESCRIBE, notes: 'DESCRIBE on the topics of the topology' },
  StreamsGroupHeartbeat: {
    group: READ,
    notes: 'DESCRIBE on the topics of the topology, and CREATE on any missing internal topics',
  },
  StreamsGroupTopologyDescriptionUpdate: { group: READ },
  SyncGroup: { group: READ, waits: true },
  TxnOffsetCommit: { transaction: WRITE, topics: READ, notes: 'READ on the group', inHandler: true },
  UnregisterBroker: { cluster: ALTER },
  UnregisterController: { cluster: ALTER },
  UpdateFeatures: { cluster: ALTER },
  WriteShareGroupState: { cluster: CLUSTER_ACTION },
  WriteTxnMarkers: {
    cluster: CLUSTER_ACTION,
    notes: 'ALTER on the cluster is also sufficient',
    inHandler: true,
  },
} as const satisfies Readonly<Record<string, ApiRight>>

/** The name of an API that the table has. */
export type ApiWithRight = keyof typeof rights

/** The APIs that can harm the log of a service. Their rights are checked even without access rules. */
export const ALWAYS_CHECKED: ReadonlySet<string> = new Set<ApiWithRight>([
  'AlterConfigs',
  'DeleteTopics',
  'IncrementalAlterConfigs',
])

const byName: Readonly<Record<string, ApiRight>> = rights

export function rightOf(api: string): ApiRight {
  const right = byName[api]
  assert(right !== undefined, `the table of rights lacks ${api}`)
  return right
}
