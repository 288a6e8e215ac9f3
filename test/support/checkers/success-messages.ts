/**
 * Sends a successful request in each version of each API whose response has an error message, and collects
 * the messages. It works with any single broker that has id 1 and an authorizer, also with Apache Kafka.
 */
import { AlterClientQuotas } from '../../../src/protocol/messages/alter-client-quotas.ts'
import { AlterConfigs } from '../../../src/protocol/messages/alter-configs.ts'
import { AlterPartitionReassignments } from '../../../src/protocol/messages/alter-partition-reassignments.ts'
import { AlterUserScramCredentials } from '../../../src/protocol/messages/alter-user-scram-credentials.ts'
import { CreateAcls } from '../../../src/protocol/messages/create-acls.ts'
import { CreatePartitions } from '../../../src/protocol/messages/create-partitions.ts'
import { CreateTopics } from '../../../src/protocol/messages/create-topics.ts'
import { DeleteAcls } from '../../../src/protocol/messages/delete-acls.ts'
import { DeleteTopics } from '../../../src/protocol/messages/delete-topics.ts'
import { DescribeAcls } from '../../../src/protocol/messages/describe-acls.ts'
import { DescribeClientQuotas } from '../../../src/protocol/messages/describe-client-quotas.ts'
import { DescribeCluster } from '../../../src/protocol/messages/describe-cluster.ts'
import { DescribeConfigs } from '../../../src/protocol/messages/describe-configs.ts'
import { DescribeGroups } from '../../../src/protocol/messages/describe-groups.ts'
import { DescribeProducers } from '../../../src/protocol/messages/describe-producers.ts'
import { DescribeQuorum } from '../../../src/protocol/messages/describe-quorum.ts'
import { DescribeUserScramCredentials } from '../../../src/protocol/messages/describe-user-scram-credentials.ts'
import { FindCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { IncrementalAlterConfigs } from '../../../src/protocol/messages/incremental-alter-configs.ts'
import { ListPartitionReassignments } from '../../../src/protocol/messages/list-partition-reassignments.ts'
import { OffsetCommit } from '../../../src/protocol/messages/offset-commit.ts'
import { Produce } from '../../../src/protocol/messages/produce.ts'
import { UpdateFeatures } from '../../../src/protocol/messages/update-features.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import { type Api, type Encodable, type Fields, ZERO_UUID } from '../../../src/protocol/schema.ts'
import type { RawClient } from '../clients/raw-client.ts'

/** Sends a request in each of the versions, by default in all. */
type Ask = <Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  body: (version: number) => Encodable<Request>,
  versions?: readonly [since: number, until?: number],
) => Promise<void>

const timeoutMs = 10_000

/**
 * Returns a line for each API and each run of versions with the same messages, such as
 * `DeleteAcls 1-3: null ""`. The messages are in the order of the response. `settle` is awaited after each
 * API, because Apache Kafka shows a change a little later.
 */
export async function successMessages(client: RawClient, settle = async () => {}): Promise<string[]> {
  const runs: { name: string; since: number; until: number; messages: string }[] = []
  const ask: Ask = async (api, body, [since, until = api.versions[1]] = api.versions) => {
    for (let version = since; version <= until; version++) {
      const found: string[] = []
      JSON.stringify(await client.request(api, version, body(version)), (key, value) => {
        if (key === 'errorCode' && value !== 0) throw new Error(`${api.name} ${version} has error ${value}`)
        if (key === 'errorMessage') found.push(JSON.stringify(value))
        return value
      })
      const [last, messages] = [runs.at(-1), found.join(' ')]
      if (last?.name === api.name && last.messages === messages) last.until = version
      else runs.push({ name: api.name, since: version, until: version, messages })
    }
    await settle()
  }
  for (const fixture of [topics, groups, settings, security, cluster]) await fixture(ask)
  return runs
    .filter(({ messages }) => messages !== '')
    .map(({ name, since, until, messages }) => `${name} ${since}-${until}: ${messages}`)
}

async function topics(ask: Ask): Promise<void> {
  const topic = (name: string) => ({
    name,
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  })
  await ask(CreateTopics, version => ({ topics: [topic(`t${version}`)], timeoutMs }))
  await ask(CreatePartitions, version => {
    return { topics: [{ name: 't2', count: version + 2, assignments: null }], timeoutMs, validateOnly: false }
  })
  await ask(
    DeleteTopics,
    v => ({ topics: [{ name: `t${v}`, topicId: ZERO_UUID }], topicNames: [`t${v}`], timeoutMs }),
    [5],
  )
  const records = buildBatch([{ value: 'a', timestamp: Date.now() }])
  const topicData = [{ name: 't2', partitionData: [{ index: 0, records }] }]
  await ask(Produce, () => ({ transactionalId: null, acks: -1, timeoutMs, topicData }), [8, 12])
  await ask(DescribeProducers, () => ({ topics: [{ name: 't2', partitionIndexes: [0] }] }))
}

async function groups(ask: Ask): Promise<void> {
  await ask(FindCoordinator, () => ({ key: 'g', coordinatorKeys: ['g'] }), [1])
  const partitions = [{ partitionIndex: 0, committedOffset: 0, committedMetadata: '' }]
  const commit = {
    groupId: 'g',
    generationIdOrMemberEpoch: -1,
    memberId: '',
    topics: [{ name: 't2', partitions }],
  }
  await ask(OffsetCommit, () => commit, [2, 2])
  await ask(DescribeGroups, () => ({ groups: ['g'] }), [6])
}

async function settings(ask: Ask): Promise<void> {
  const resource = { resourceType: 2, resourceName: 't2' }
  const configs = [{ name: 'retention.ms', configOperation: 0, value: '60000' }]
  await ask(AlterConfigs, () => ({ resources: [{ ...resource, configs }], validateOnly: false }))
  await ask(IncrementalAlterConfigs, () => ({ resources: [{ ...resource, configs }], validateOnly: false }))
  await ask(DescribeConfigs, () => ({ resources: [{ ...resource, configurationKeys: ['retention.ms'] }] }))
  const entity = [{ entityType: 'client-id', entityName: 'a' }]
  const ops = [{ key: 'producer_byte_rate', value: 1_000_000, remove: false }]
  await ask(AlterClientQuotas, () => ({ entries: [{ entity, ops }], validateOnly: false }))
  await ask(DescribeClientQuotas, () => ({ components: [], strict: false }))
}

async function security(ask: Ask): Promise<void> {
  const right = { operation: 3, permissionType: 3 }
  const rule = (version: number) => ({
    resourceType: 2,
    resourceName: `a${version}`,
    principal: 'User:a',
    host: '*',
    ...right,
  })
  const filter = (version: number) => {
    return {
      resourceTypeFilter: 2,
      resourceNameFilter: `a${version}`,
      principalFilter: null,
      hostFilter: null,
      ...right,
    }
  }
  await ask(CreateAcls, version => ({ creations: [rule(version)] }))
  await ask(DescribeAcls, filter)
  await ask(DeleteAcls, version => ({ filters: [filter(version)] }))
  const secret = { salt: Buffer.alloc(16, 1), saltedPassword: Buffer.alloc(32, 1) }
  const upsertions = [{ name: 'a', mechanism: 1, iterations: 4_096, ...secret }]
  await ask(AlterUserScramCredentials, () => ({ deletions: [], upsertions }))
  await ask(DescribeUserScramCredentials, () => ({ users: [{ name: 'a' }] }))
}

async function cluster(ask: Ask): Promise<void> {
  await ask(DescribeCluster, () => ({ includeClusterAuthorizedOperations: false }))
  const quorum = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  await ask(DescribeQuorum, () => ({ topics: quorum }), [2])
  const moves = [{ name: 't2', partitions: [{ partitionIndex: 0, replicas: [1] }] }]
  await ask(AlterPartitionReassignments, () => ({ topics: moves, timeoutMs }))
  await ask(ListPartitionReassignments, () => ({ topics: null, timeoutMs }))
  await ask(UpdateFeatures, () => ({
    featureUpdates: [{ feature: 'transaction.version', maxVersionLevel: 2 }],
  }))
}
