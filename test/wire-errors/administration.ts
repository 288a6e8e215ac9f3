/** The error codes of requests that change or describe the cluster, each with requests that cause it. */
import { AddRaftVoter } from '../../src/protocol/messages/add-raft-voter.ts'
import { AlterClientQuotas } from '../../src/protocol/messages/alter-client-quotas.ts'
import { AlterPartitionReassignments } from '../../src/protocol/messages/alter-partition-reassignments.ts'
import { AlterReplicaLogDirs } from '../../src/protocol/messages/alter-replica-log-dirs.ts'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { CreatePartitions } from '../../src/protocol/messages/create-partitions.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { DeleteTopics } from '../../src/protocol/messages/delete-topics.ts'
import { DescribeCluster } from '../../src/protocol/messages/describe-cluster.ts'
import { DescribeQuorum } from '../../src/protocol/messages/describe-quorum.ts'
import { DescribeUserScramCredentials } from '../../src/protocol/messages/describe-user-scram-credentials.ts'
import { ElectLeaders } from '../../src/protocol/messages/elect-leaders.ts'
import { GetTelemetrySubscriptions } from '../../src/protocol/messages/get-telemetry-subscriptions.ts'
import { PushTelemetry } from '../../src/protocol/messages/push-telemetry.ts'
import { RemoveRaftVoter } from '../../src/protocol/messages/remove-raft-voter.ts'
import { UnregisterBroker } from '../../src/protocol/messages/unregister-broker.ts'
import { UnregisterController } from '../../src/protocol/messages/unregister-controller.ts'
import { UpdateFeatures } from '../../src/protocol/messages/update-features.ts'
import { type EncodableRequestOf, ZERO_UUID } from '../../src/protocol/schema.ts'
import type { WireEnvironment, WireError } from './environment.ts'

type Ask = Awaited<ReturnType<WireEnvironment['start']>>
type NewTopic = EncodableRequestOf<typeof CreateTopics>['topics'][number]

const create = (ask: Ask, change: Partial<NewTopic>, version = 6) =>
  ask(CreateTopics, version, {
    topics: [{ name: 'n', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [], ...change }],
  })

const withTopic =
  (use: (ask: Ask) => Promise<unknown>, config = {}) =>
  async (stage: WireEnvironment) =>
    use(await stage.start(config, { topics: ['t'] }))

const describeUsers = (...names: string[]) =>
  withTopic(ask => ask(DescribeUserScramCredentials, 0, { users: names.map(name => ({ name })) }))

const describeCluster = (endpointType: number) =>
  withTopic(ask => ask(DescribeCluster, 1, { includeClusterAuthorizedOperations: false, endpointType }))

const push = (change: { subscriptionId?: number; metrics?: Buffer }) =>
  withTopic(
    async ask => {
      const { clientInstanceId, subscriptionId } = await ask(GetTelemetrySubscriptions, 0, {
        clientInstanceId: ZERO_UUID,
      })
      const given = { clientInstanceId, subscriptionId, terminating: false, compressionType: 0 }
      await ask(PushTelemetry, 0, { ...given, metrics: Buffer.alloc(0), ...change })
    },
    { 'telemetry.max.bytes': 500 },
  )

const removeVoter = (change: { clusterId?: string }) =>
  withTopic(ask =>
    ask(RemoveRaftVoter, 0, { clusterId: null, voterId: 9, voterDirectoryId: ZERO_UUID, ...change }),
  )

export const administrationErrors: readonly WireError[] = [
  {
    error: 'INVALID_PARTITIONS',
    when: 'a request reduces the number of partitions',
    make: withTopic(ask =>
      ask(CreatePartitions, 3, {
        topics: [{ name: 't', count: 1, assignments: null }],
        timeoutMs: 1_000,
        validateOnly: false,
      }),
    ),
  },
  {
    error: 'INVALID_REPLICATION_FACTOR',
    when: 'a topic is created with three replicas',
    make: withTopic(ask => create(ask, { replicationFactor: 3 })),
  },
  {
    error: 'INVALID_CONFIG',
    when: 'the value of a setting is not a number',
    make: withTopic(ask => create(ask, { configs: [{ name: 'retention.ms', value: 'soon' }] })),
  },
  {
    error: 'INVALID_REQUEST',
    when: 'a topic is created with both assignments and a number of partitions',
    make: withTopic(ask => create(ask, { assignments: [{ partitionIndex: 0, brokerIds: [1] }] })),
  },
  {
    error: 'POLICY_VIOLATION',
    when: 'the broker would have too many partitions',
    make: withTopic(ask => create(ask, { numPartitions: 1_000_000 })),
  },
  {
    error: 'THROTTLING_QUOTA_EXCEEDED',
    when: 'a client exceeds its quota for creating partitions',
    make: withTopic(async ask => {
      const entity = [{ entityType: 'user', entityName: null }]
      const ops = [{ key: 'controller_mutation_rate', value: 0.001, remove: false }]
      await ask(AlterClientQuotas, 1, { entries: [{ entity, ops }], validateOnly: false })
      await create(ask, { numPartitions: 10 })
      await create(ask, { name: 'm', numPartitions: 10 })
    }),
  },
  {
    error: 'TOPIC_DELETION_DISABLED',
    when: 'the deletion of topics is disabled',
    make: withTopic(ask => ask(DeleteTopics, 5, { topicNames: ['t'], timeoutMs: 1_000 }), {
      'delete.topic.enable': false,
    }),
  },
  {
    error: 'INVALID_REPLICA_ASSIGNMENT',
    when: 'a partition is assigned to an unknown broker',
    make: withTopic(ask =>
      ask(AlterPartitionReassignments, 0, {
        topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [9] }] }],
      }),
    ),
  },
  {
    error: 'NO_REASSIGNMENT_IN_PROGRESS',
    when: 'a reassignment is cancelled that is not in progress',
    make: withTopic(ask =>
      ask(AlterPartitionReassignments, 0, {
        topics: [{ name: 't', partitions: [{ partitionIndex: 0, replicas: null }] }],
      }),
    ),
  },
  {
    error: 'ELECTION_NOT_NEEDED',
    when: 'there is no other leader to elect',
    make: withTopic(ask => ask(ElectLeaders, 2, { topicPartitions: [{ topic: 't', partitions: [0] }] })),
  },
  {
    error: 'LOG_DIR_NOT_FOUND',
    when: 'a partition is moved to a folder that is not in log.dirs',
    make: withTopic(ask =>
      ask(AlterReplicaLogDirs, 2, { dirs: [{ path: '/c', topics: [{ name: 't', partitions: [0] }] }] }),
    ),
  },
  {
    error: 'INVALID_UPDATE_VERSION',
    when: 'a feature is unknown',
    make: withTopic(ask =>
      ask(UpdateFeatures, 1, { featureUpdates: [{ feature: 'f', maxVersionLevel: 1 }] }),
    ),
  },
  {
    error: 'BROKER_ID_NOT_REGISTERED',
    when: 'an unknown broker is removed from the cluster',
    make: withTopic(ask => ask(UnregisterBroker, 0, { brokerId: 9 })),
  },
  {
    error: 'CONTROLLER_ID_NOT_REGISTERED',
    when: 'an unknown controller is removed from the cluster',
    make: withTopic(ask => ask(UnregisterController, 0, { controllerId: 9 })),
  },
  {
    error: 'REBOOTSTRAP_REQUIRED',
    when: 'it expects another cluster at this address',
    make: withTopic(ask => {
      const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
      return ask(ApiVersions, 5, { ...software, clusterId: 'other', nodeId: 1 })
    }),
  },
  { error: 'VOTER_NOT_FOUND', when: 'a broker without others removes a voter', make: removeVoter({}) },
  {
    error: 'INCONSISTENT_CLUSTER_ID',
    when: 'a request is meant for another cluster',
    make: removeVoter({ clusterId: 'other' }),
  },
  {
    error: 'DUPLICATE_VOTER',
    when: 'a voter is added that votes already',
    make: withTopic(async ask => {
      const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
      const quorum = await ask(DescribeQuorum, 2, { topics })
      const voter = quorum.topics[0]!.partitions[0]!.currentVoters[0]!
      const named = { voterId: voter.replicaId, voterDirectoryId: voter.replicaDirectoryId }
      await ask(AddRaftVoter, 0, { clusterId: null, timeoutMs: 1_000, listeners: [], ...named })
    }),
  },
  { error: 'RESOURCE_NOT_FOUND', when: 'a user has no credentials', make: describeUsers('u') },
  { error: 'DUPLICATE_RESOURCE', when: 'a request names a user twice', make: describeUsers('u', 'u') },
  { error: 'MISMATCHED_ENDPOINT_TYPE', when: 'a request asks for controllers', make: describeCluster(2) },
  {
    error: 'UNSUPPORTED_ENDPOINT_TYPE',
    when: 'a request asks for an unknown endpoint type',
    make: describeCluster(9),
  },
  {
    error: 'UNKNOWN_SUBSCRIPTION_ID',
    when: 'a client uses an outdated subscription',
    make: push({ subscriptionId: 5 }),
  },
  { error: 'TELEMETRY_TOO_LARGE', when: 'a push is too large', make: push({ metrics: Buffer.alloc(600) }) },
]
