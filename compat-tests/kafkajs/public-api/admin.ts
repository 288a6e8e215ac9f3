/** Calls each method of kafkajs's admin client with all its options. */
import type kafkajs from 'kafkajs'
import { until } from '../../../test/support/harness/process.ts'
import type { Declare } from '../../support/scenario.ts'
import { consume, createTopic, errorOf, withAdmin, withProducer } from '../client.ts'
import { connectObserved, observedTable } from './observation.ts'
import { fill, startReading } from './reading.ts'

const ConfigResourceTypes = observedTable('ConfigResourceTypes')
const ConfigSource = observedTable('ConfigSource')
const AclResourceTypes = observedTable('AclResourceTypes')
const AclOperationTypes = observedTable('AclOperationTypes')
const AclPermissionTypes = observedTable('AclPermissionTypes')
const ResourcePatternTypes = observedTable('ResourcePatternTypes')

const sorted = (partitions: readonly kafkajs.PartitionMetadata[]) =>
  partitions.toSorted((a, b) => a.partitionId - b.partitionId)

export function adminScenarios(scenario: Declare): void {
  scenario('creates, extends and deletes topics with every option', async ({ bootstrap, name }) =>
    withAdmin(connectObserved(bootstrap), async admin => {
      const [plain, assigned, checked] = [name('plain'), name('assigned'), name('checked')]
      const configEntries = [{ name: 'retention.ms', value: '90000' }]
      const created = await admin.createTopics({
        waitForLeaders: false,
        timeout: 10_000,
        topics: [
          { topic: plain, numPartitions: 2, replicationFactor: 1, configEntries },
          {
            topic: assigned,
            replicaAssignment: [0, 1].map(partition => ({ partition, replicas: [1] })),
            numPartitions: -1,
            replicationFactor: -1,
          },
        ],
      })
      const checkedOnly = await admin.createTopics({
        validateOnly: true,
        waitForLeaders: false,
        topics: [{ topic: checked }],
      })
      const refused = await errorOf(
        admin.createTopics({
          topics: [{ topic: plain }, { topic: 'a/b' }, { topic: name('copies'), replicationFactor: 3 }],
        }),
      )
      await until('the topics', () =>
        admin.fetchTopicMetadata({ topics: [plain, assigned] }).catch(() => undefined),
      )
      const extend = (topicPartitions: kafkajs.ITopicPartitionConfig[], validateOnly = false) =>
        errorOf(admin.createPartitions({ topicPartitions, validateOnly, timeout: 10_000 }))
      const extended = [
        await extend([{ topic: plain, count: 9 }], true),
        await extend([{ topic: plain, count: 3, assignments: [[1]] }]),
        await extend([{ topic: assigned, count: 3, assignments: [[7]] }]),
        await extend([{ topic: plain, count: 1 }]),
        await extend([{ topic: name('none'), count: 3 }]),
      ]
      const { topics } = await until('the partition', async () => {
        const found = await admin.fetchTopicMetadata({ topics: [plain, assigned] })
        return found.topics.some(({ partitions }) => partitions.length === 3) && found
      })
      const unknown = await errorOf(admin.fetchTopicMetadata({ topics: [name('none')] }))
      const all = (await admin.fetchTopicMetadata()).topics.filter(topic => topic.name.startsWith(name()))
      const listed = (await admin.listTopics()).filter(topic => topic.startsWith(name())).sort()
      await admin.deleteTopics({ topics: [plain, assigned], timeout: 10_000 })
      const deletedAgain = await errorOf(admin.deleteTopics({ topics: [plain] }))
      return {
        created,
        checkedOnly,
        refused,
        extended,
        topics: topics
          .map(topic => ({ ...topic, partitions: sorted(topic.partitions) }))
          .sort((a, b) => (a.name < b.name ? -1 : 1)),
        unknown,
        all: all.map(topic => `${topic.name} ${topic.partitions.length}`).sort(),
        listed,
        deletedAgain,
        left: (await admin.listTopics()).filter(topic => topic.startsWith(name())),
      }
    }),
  )

  scenario(
    'waits for the leaders of a new topic',
    async ({ bootstrap, name }) =>
      withAdmin(connectObserved(bootstrap), async admin => {
        const topics = [{ topic: name(), numPartitions: 20 }]
        const created = await admin.createTopics({ topics, waitForLeaders: true })
        const again = await admin.createTopics({ topics, waitForLeaders: true })
        const found = await admin.fetchTopicMetadata({ topics: [name()] })
        return { created, again, leaders: found.topics[0]!.partitions.map(({ leader }) => leader) }
      }),
    {
      only: {
        kind: 'loggerhead',
        reason: 'Apache Kafka may not know the topic for a moment (kafkajs issues 1008 and 1769)',
      },
    },
  )

  scenario('fetches, sets and resets offsets of topics and groups', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await createTopic(client, topic, 2)
    const start = 1_700_000_000_000
    const messages = [10, 30, 20].map(time => ({
      partition: 0,
      value: `${time}`,
      timestamp: `${start + time}`,
    }))
    await withProducer(client, producer => producer.send({ topic, messages }))
    return withAdmin(client, async admin => {
      const offsets = await admin.fetchTopicOffsets(topic)
      const byTime = []
      for (const time of [0, 10, 15, 30, 31])
        byTime.push(await admin.fetchTopicOffsetsByTimestamp(topic, start + time))
      const latest = await admin.fetchTopicOffsetsByTimestamp(topic)
      const unknown = await errorOf(admin.fetchTopicOffsets(name('none')))
      // kafkajs waits for five seconds in each of these calls, so they run at the same time.
      const changes = {
        nothing: async () => {},
        set: (own: kafkajs.Admin, groupId: string) =>
          own.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: '2' }] }),
        earliest: (own: kafkajs.Admin, groupId: string) =>
          own.resetOffsets({ groupId, topic, earliest: true }),
        latest: (own: kafkajs.Admin, groupId: string) =>
          own.resetOffsets({ groupId, topic, earliest: false }),
        resolved: (own: kafkajs.Admin, groupId: string) =>
          own.fetchOffsets({ groupId, topics: [topic], resolveOffsets: true }),
      }
      const changed = Object.entries(changes).map(([title, change]) =>
        withAdmin(client, async own => {
          const groupId = name(title)
          const answer = await change(own, groupId)
          const stored = [
            await own.fetchOffsets({ groupId, topics: [topic] }),
            await own.fetchOffsets({ groupId }),
          ]
          return { title, answer, stored }
        }),
      )
      return { offsets, byTime, latest, unknown, groups: await Promise.all(changed) }
    })
  })

  scenario('describes the cluster and settings, and alters settings', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    await createTopic(client, name())
    return withAdmin(client, async admin => {
      const { brokers, controller, clusterId } = await admin.describeCluster()
      const topic = { type: ConfigResourceTypes.TOPIC, name: name() }
      const broker = { type: ConfigResourceTypes.BROKER, name: String(brokers[0]!.nodeId) }
      const alter = (
        resource: kafkajs.ResourceConfigQuery,
        entry: string,
        value: string,
        validateOnly = false,
      ) =>
        errorOf(
          admin.alterConfigs({
            validateOnly,
            resources: [{ ...resource, configEntries: [{ name: entry, value }] }],
          }),
        )
      const altered = [
        await alter(topic, 'retention.ms', '1', true),
        await alter(topic, 'retention.ms', '70000'),
        await alter(topic, 'retention.ms', 'long'),
        await alter(broker, 'num.partitions', '3'),
        await alter({ ...topic, name: name('none') }, 'retention.ms', '1'),
      ]
      const describe = (includeSynonyms: boolean, ...resources: kafkajs.ResourceConfigQuery[]) =>
        admin.describeConfigs({ resources, includeSynonyms })
      const names = ['retention.ms', 'cleanup.policy']
      const described = await until('the change', async () => {
        const found = await describe(
          true,
          { ...topic, configNames: names },
          { ...broker, configNames: ['num.partitions'] },
        )
        return JSON.stringify(found).includes('70000') && found
      })
      const whole = (await describe(false, topic)).resources[0]!.configEntries
      const level = (await describe(false, { ...broker, type: ConfigResourceTypes.BROKER_LOGGER }))
        .resources[0]!
      const sources = new Map(Object.entries(ConfigSource).map(([title, value]) => [value as number, title]))
      return {
        cluster: [brokers.length, controller === brokers[0]!.nodeId, clusterId.length],
        altered,
        described: described.resources,
        count: whole.length,
        sources: whole
          .filter(({ configName }) => configName !== 'min.insync.replicas')
          .map(({ configName, configSource }) => `${configName} ${sources.get(configSource)}`)
          .sort(),
        ofLoggers: [level.errorCode, level.configEntries.some(({ configName }) => configName === 'root')],
        unknown: await errorOf(describe(false, { ...topic, name: name('none') })),
      }
    })
  })

  scenario('lists, describes and deletes groups', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 2, 2)
    const { consumer, finished } = await startReading(
      client,
      topic,
      { topic, fromBeginning: true },
      finish => ({
        eachMessage: async () => finish(),
      }),
    )
    await finished
    return withAdmin(client, async admin => {
      const { groups } = await admin.describeGroups([topic, name('none')])
      const described = groups.map(({ members, ...group }) => ({
        ...group,
        members: members.map(member => [
          member.clientId,
          member.clientHost,
          member.memberId.startsWith('compat-'),
        ]),
      }))
      const listed = (await admin.listGroups()).groups.filter(({ groupId }) => groupId.startsWith(name()))
      const inUse = await errorOf(admin.deleteGroups([topic]))
      await consumer.disconnect()
      const deleted = await admin.deleteGroups([topic])
      const again = await errorOf(admin.deleteGroups([topic, name('none')]))
      described.sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
      return { described, listed, inUse, deleted, again }
    })
  })

  scenario('deletes records and reassigns partitions', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 10)
    return withAdmin(client, async admin => {
      const beforeMetadata = await errorOf(
        admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '1' }] }),
      )
      const before = await admin.fetchTopicOffsets(topic)
      const remove = (offset: string, partition = 0) =>
        errorOf(admin.deleteTopicRecords({ topic, partitions: [{ partition, offset }] }))
      const removed = [await remove('3'), await remove('11'), await remove('-1', 5)]
      const assign = (replicas: number[], partition = 0) =>
        errorOf(
          admin.alterPartitionReassignments({
            topics: [{ topic, partitionAssignment: [{ partition, replicas }] }],
            timeout: 5_000,
          }),
        )
      const reassigned = [await assign([1]), await assign([2]), await assign([1, 2]), await assign([1], 9)]
      const listed = [
        await admin.listPartitionReassignments({ timeout: 5_000 }),
        await admin.listPartitionReassignments({ topics: [{ topic, partitions: [0] }] }),
      ]
      const records = await consume(client, { topic, count: 7, groupId: topic })
      return {
        beforeMetadata,
        before,
        removed,
        reassigned,
        listed,
        after: await admin.fetchTopicOffsets(topic),
        records,
      }
    })
  })

  scenario('cannot use access lists that the broker does not check', async ({ bootstrap, name }) =>
    withAdmin(connectObserved(bootstrap), async admin => {
      const resource = {
        resourceType: AclResourceTypes.TOPIC,
        resourceName: name(),
        resourcePatternType: ResourcePatternTypes.LITERAL,
      }
      const access = {
        principal: 'User:nobody',
        host: '*',
        operation: AclOperationTypes.ALL,
        permissionType: AclPermissionTypes.ALLOW,
      }
      return {
        describe: await errorOf(admin.describeAcls({ ...resource, ...access })),
        create: await errorOf(admin.createAcls({ acl: [{ ...resource, ...access }] })),
        remove: await errorOf(admin.deleteAcls({ filters: [{ ...resource, ...access }] })),
      }
    }),
  )
}
