/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { loggedLines } from '../../../test/support/fakes/logged-lines.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { SLOW_LINK, slowDown } from '../../../test/support/harness/simulation/slow-links.ts'
import type { Logger } from '../../base/logger.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode, errorName } from '../../protocol/errors.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { ConsumerGroupDescribe } from '../../protocol/messages/consumer-group-describe.ts'
import { ConsumerGroupHeartbeat } from '../../protocol/messages/consumer-group-heartbeat.ts'
import { CreateAcls } from '../../protocol/messages/create-acls.ts'
import { IncrementalAlterConfigs } from '../../protocol/messages/incremental-alter-configs.ts'
import { StreamsGroupDescribe } from '../../protocol/messages/streams-group-describe.ts'
import { StreamsGroupHeartbeat } from '../../protocol/messages/streams-group-heartbeat.ts'
import type { Api, Encodable, EncodableRequestOf, Fields } from '../../protocol/schema.ts'
import { AclOperation, AclPermission, PatternType, ResourceType } from '../../security/acl.ts'

const SETTINGS = { 'offsets.topic.num.partitions': 1, 'group.streams.initial.rebalance.delay.ms': 0 }
const WITH_RULES = {
  ...SETTINGS,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'allow.everyone.if.no.acl.found': true,
} as const

/** Sends a request to the coordinator, when it has loaded its groups. */
async function ask<Request extends Fields, Response extends Fields>(
  cluster: SimulatedCluster,
  api: Api<Request, Response>,
  request: Encodable<Request>,
) {
  const nodeId = await cluster.client.findCoordinator('g')
  await cluster.until(
    () => [...cluster.brokers.get(nodeId)!.context.groups.runtime.coordinators()].length > 0,
  )
  return await cluster.ask(nodeId, api, request)
}

function consumer(
  cluster: SimulatedCluster,
  change: Partial<EncodableRequestOf<typeof ConsumerGroupHeartbeat>>,
) {
  const join = { groupId: 'g', memberId: 'a', memberEpoch: 0, rebalanceTimeoutMs: 9_000, topicPartitions: [] }
  return ask(cluster, ConsumerGroupHeartbeat, { ...join, subscribedTopicNames: [], ...change })
}

function thread(cluster: SimulatedCluster) {
  const changelog = {
    name: 'log',
    partitions: 0,
    replicationFactor: 0,
    topicConfigs: [{ key: 'cleanup.policy', value: 'compact' }],
  }
  const none = {
    sourceTopicRegex: [],
    repartitionSinkTopics: [],
    repartitionSourceTopics: [],
    copartitionGroups: [],
  }
  return ask(cluster, StreamsGroupHeartbeat, {
    ...{
      groupId: 'g',
      memberId: 'a',
      memberEpoch: 0,
      rebalanceTimeoutMs: 9_000,
      endpointInformationEpoch: 0,
    },
    ...{ activeTasks: [], standbyTasks: [], warmupTasks: [] },
    topology: {
      epoch: 0,
      subtopologies: [
        { ...none, subtopologyId: '0', sourceTopics: ['t'], stateChangelogTopics: [changelog] },
      ],
    },
  })
}

async function targetsOf(cluster: SimulatedCluster) {
  const { groups } = await ask(cluster, ConsumerGroupDescribe, {
    groupIds: ['g'],
    includeAuthorizedOperations: false,
  })
  const { errorCode, members } = groups[0]!
  const targets = members.map(one =>
    one.targetAssignment.topicPartitions.map(t => `${t.topicName} ${t.partitions}`),
  )
  return errorCode === ErrorCode.NONE ? targets : errorName(errorCode)
}

/** Adds a rule. Others then lose the rights on the resource that they had because it had no rules. */
async function allow(
  cluster: SimulatedCluster,
  user: string,
  operation: number,
  resourceType: number,
  resourceName: string,
) {
  const rule = { resourcePatternType: PatternType.LITERAL, host: '*', permissionType: AclPermission.ALLOW }
  const creations = [{ ...rule, principal: `User:${user}`, operation, resourceType, resourceName }]
  expect((await cluster.ask(1, CreateAcls, { creations })).results[0]!.errorCode).toBe(ErrorCode.NONE)
  await cluster.pause(500)
}

test('a member gets the partitions that have a replica in its rack', () =>
  SimulatedCluster.play(
    async cluster => {
      await cluster.createTopic('t', [[2], [1], [2], [1]])
      await consumer(cluster, { subscribedTopicNames: ['t'], rackId: 'rack-1' })
      await consumer(cluster, { subscribedTopicNames: ['t'], rackId: 'rack-2', memberId: 'b' })
      expect(await targetsOf(cluster)).toEqual([['t 1,3'], ['t 0,2']])
    },
    nodeId => ({ ...SETTINGS, 'broker.rack': `rack-${nodeId}` }),
  ))

test('the settings of a group take effect at once', () =>
  SimulatedCluster.play(async cluster => {
    await consumer(cluster, {})
    const configs = [
      { name: 'consumer.session.timeout.ms', configOperation: 0, value: '1000' },
      { name: 'consumer.heartbeat.interval.ms', configOperation: 0, value: '200' },
    ]
    const resources = [{ resourceType: ConfigResourceCode.GROUP, resourceName: 'g', configs }]
    await cluster.ask(1, IncrementalAlterConfigs, { resources, validateOnly: false })
    await cluster.pause(3_000)
    expect(await consumer(cluster, { memberEpoch: 2 })).toMatchObject({
      errorCode: 0,
      heartbeatIntervalMs: 200,
    })
    await cluster.pause(1_100)
    expect(await targetsOf(cluster)).toEqual([])
  }, SETTINGS))

test('a consumer needs the right to describe its topics, and an expression follows the rules', () =>
  SimulatedCluster.play(async cluster => {
    for (const name of ['open', 'secret']) await cluster.createTopic(name, [[1]])
    await consumer(cluster, { subscribedTopicRegex: 'open|secret' })
    await allow(cluster, 'other', AclOperation.READ, ResourceType.TOPIC, 'secret')
    expect(await targetsOf(cluster)).toBe('TOPIC_AUTHORIZATION_FAILED')
    await consumer(cluster, { subscribedTopicRegex: 'open|secret' })
    expect(await targetsOf(cluster)).toEqual([['open 0']])
    const { errorCode } = await consumer(cluster, { memberId: 'b', subscribedTopicNames: ['open', 'secret'] })
    expect(errorName(errorCode)).toBe('TOPIC_AUTHORIZATION_FAILED')
    await allow(cluster, 'ANONYMOUS', AclOperation.DESCRIBE, ResourceType.GROUP, 'g')
    expect(errorName((await consumer(cluster, {})).errorCode)).toBe('GROUP_AUTHORIZATION_FAILED')
  }, WITH_RULES))

test('the internal topics of a streams group are created with the rights of its member', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1], [2]])
    await cluster.client.findCoordinator('g')
    await allow(cluster, 'ANONYMOUS', AclOperation.DESCRIBE, ResourceType.TOPIC, 'log')
    await allow(cluster, 'ANONYMOUS', AclOperation.ALTER, ResourceType.CLUSTER, 'kafka-cluster')
    await thread(cluster)
    expect((await thread(cluster)).status![0]!.statusDetail).toContain(
      'is not authorized to create topic log',
    )
    await allow(cluster, 'ANONYMOUS', AclOperation.CREATE, ResourceType.TOPIC, 'log')
    await cluster.pause(1_000)
    await thread(cluster)
    await cluster.pause(1_000)
    expect(await thread(cluster)).toMatchObject({ status: [], activeTasks: [{ partitions: [0, 1] }] })
    const { metadata } = cluster.brokers.get(1)!.context.cluster
    expect([...metadata.configsOf(ConfigResourceCode.TOPIC, 'log')]).toEqual([['cleanup.policy', 'compact']])
    await allow(cluster, 'other', AclOperation.READ, ResourceType.TOPIC, 't')
    expect(errorName((await thread(cluster)).errorCode)).toBe('TOPIC_AUTHORIZATION_FAILED')
    const { groups } = await ask(cluster, StreamsGroupDescribe, {
      groupIds: ['g'],
      includeAuthorizedOperations: false,
    })
    expect(groups).toMatchObject([
      { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, topology: null, members: [] },
    ])
  }, WITH_RULES))

/** Returns the list of all lines that brokers log from their next start on. */
function keepLines(cluster: SimulatedCluster): string[] {
  const { lines, logger } = loggedLines()
  const causes = new Set<string>()
  const limited: Logger['limited'] = (cause, fields, text) => {
    if (causes.size < causes.add(cause).size) logger.warn(fields, text)
  }
  cluster.logger = { ...logger, limited }
  return lines
}

test('the log says why a member is refused, because librdkafka does not', () =>
  SimulatedCluster.play(async cluster => {
    const lines = keepLines(cluster)
    for (const nodeId of cluster.nodes) {
      await cluster.brokers.get(nodeId)!.close()
      await cluster.start(nodeId)
    }
    await consumer(cluster, { serverAssignor: 'mine' })
    expect(lines).toContainEqual(
      expect.stringMatching(/^warn member-refused: .*assignor mine is not supported/),
    )
    await consumer(cluster, { subscribedTopicRegex: '(' })
    expect(lines.filter(line => line.includes('member-refused'))).toHaveLength(2)
  }, SETTINGS))

test('a member of @platformatic/kafka that the group has lost gets the error after which it joins again', () =>
  SimulatedCluster.play(async cluster => {
    const errorOf = async (memberEpoch: number) =>
      errorName((await consumer(cluster, { memberId: 'lost', memberEpoch })).errorCode)
    await consumer(cluster, {})
    expect(await errorOf(2)).toBe('UNKNOWN_MEMBER_ID')
    await ask(cluster, ApiVersions, { clientSoftwareName: 'platformatic-kafka', clientSoftwareVersion: '2' })
    expect([await errorOf(2), await errorOf(-1)]).toEqual(['FENCED_MEMBER_EPOCH', 'UNKNOWN_MEMBER_ID'])
  }, SETTINGS))

test('librdkafka gets an interval that covers two round trips, because its heartbeats time out after it', () =>
  SimulatedCluster.play(async cluster => {
    slowDown(cluster.simulation, 'client', ['broker-1', 'broker-2', 'broker-3'])
    const intervalFor = async (clientSoftwareName: string) => {
      await ask(cluster, ApiVersions, { clientSoftwareName, clientSoftwareVersion: '2' })
      return (await consumer(cluster, {})).heartbeatIntervalMs
    }
    expect(await intervalFor('apache-kafka-java')).toBe(100)
    expect(await intervalFor('librdkafka')).toBeGreaterThan(4 * SLOW_LINK.delayMs)
  }, SETTINGS))

test('the description of a large group waits, and that of a small one does not, while responses take far more memory than they may', () =>
  SimulatedCluster.play(async cluster => {
    await consumer(cluster, {
      subscribedTopicNames: Array.from({ length: 2_000 }, (_, i) => `${i}`.padEnd(199)),
    })
    await consumer(cluster, { groupId: 'small' })
    const { responses, resources } = cluster.brokers.get(await cluster.client.findCoordinator('g'))!.context
    const errorOf = async (groupId: string) => {
      const request = { groupIds: [groupId], includeAuthorizedOperations: false }
      return errorName((await ask(cluster, ConsumerGroupDescribe, request)).groups[0]!.errorCode)
    }
    responses.add(5 * responses.bytesMax)
    expect(await errorOf('small')).toBe('NONE')
    const large = errorOf('g')
    await cluster.until(() => resources.serving.waitingCount === 1)
    responses.add(-5 * responses.bytesMax)
    expect(await large).toBe('NONE')
    await cluster.until(() => responses.bytes === 0)
  }, SETTINGS))
