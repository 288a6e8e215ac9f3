/**
 * Manages topics, partitions and settings with kafkajs's admin client, and checks the errors of invalid
 * requests.
 */
import kafkajs from 'kafkajs'
import { expect } from 'vitest'
import { until } from '../../test/support/harness/process.ts'
import { suite } from '../support/scenario.ts'
import { connectClient, createTopic, errorOf, withAdmin, withProducer } from './client.ts'

suite('kafkajs topics', scenario => {
  scenario('creates, lists, describes, extends and deletes a topic', async ({ bootstrap, name }) =>
    withAdmin(connectClient(bootstrap), async admin => {
      const topic = name()
      const create = () =>
        admin.createTopics({ topics: [{ topic, numPartitions: 3 }], waitForLeaders: false })
      const describe = () => admin.fetchTopicMetadata({ topics: [topic] })
      const created = await create()
      const again = await create()
      const described = await until('the topic', () => describe().catch(() => undefined))
      const listed = (await admin.listTopics()).includes(topic)
      const extended = await admin.createPartitions({ topicPartitions: [{ topic, count: 5 }] })
      const shrunk = await errorOf(admin.createPartitions({ topicPartitions: [{ topic, count: 2 }] }))
      // The brokers of Apache Kafka learn of a change a little after its response.
      const extendedPartitions = await until('the new partitions', async () => {
        const { partitions } = (await describe()).topics[0]!
        return partitions.length === 5 ? partitions : undefined
      })
      await admin.deleteTopics({ topics: [topic] })
      const isGone = await until('the deletion', async () => !(await admin.listTopics()).includes(topic))
      const deletedAgain = await errorOf(admin.deleteTopics({ topics: [topic] }))
      return {
        created,
        again,
        listed,
        described: described.topics.map(found => ({
          name: found.name,
          partitions: found.partitions
            .map(({ partitionId, partitionErrorCode, replicas, isr, leader }) => ({
              partitionId,
              partitionErrorCode,
              copies: replicas.length,
              inSync: isr.length,
              isLed: replicas.includes(leader),
            }))
            .sort((a, b) => a.partitionId - b.partitionId),
        })),
        extended,
        shrunk,
        partitions: extendedPartitions.map(({ partitionId }) => partitionId).sort(),
        isGone,
        deletedAgain,
      }
    }),
  )

  scenario('refuses invalid topics', async ({ bootstrap, name }) =>
    withAdmin(connectClient(bootstrap), async admin => {
      const refusal = (topic: string, more: object = {}) =>
        errorOf(admin.createTopics({ topics: [{ topic, ...more }] }))
      const setting = (entry: string, value: string) => ({ configEntries: [{ name: entry, value }] })
      return {
        dots: await refusal('..'),
        slash: await refusal('a/b'),
        empty: await refusal(''),
        long: await refusal('x'.repeat(250)),
        // These two names are valid. They differ from those of the suite `odd-values`, which may use the same
        // Kafka.
        longest: await refusal('y'.repeat(249)),
        prototype: await refusal('constructor'),
        space: await refusal('a b'),
        noPartitions: await refusal(name('none'), { numPartitions: 0 }),
        copies: await refusal(name('copies'), { replicationFactor: 2 }),
        unknownSetting: await refusal(name('setting'), setting('no.such.setting', '1')),
        badSetting: await refusal(name('setting'), setting('retention.ms', 'soon')),
        settingOutOfRange: await refusal(name('setting'), setting('max.message.bytes', '-1')),
        badPolicy: await refusal(name('setting'), setting('cleanup.policy', 'burn')),
        assigned: await refusal(name('assigned'), {
          numPartitions: -1,
          replicationFactor: -1,
          replicaAssignment: [{ partition: 0, replicas: [987] }],
        }),
      }
    }),
  )

  scenario('checks a topic without creating it', async ({ bootstrap, name }) =>
    withAdmin(connectClient(bootstrap), async admin => {
      const topics = [{ topic: name() }]
      const checked = await admin.createTopics({ topics, validateOnly: true, waitForLeaders: false })
      return { checked, listed: (await admin.listTopics()).includes(name()) }
    }),
  )

  scenario('creates a topic for its first record, unless that is disabled', async ({ bootstrap, name }) => {
    const client = connectClient(bootstrap)
    const record = (topic: string) => ({ topic, messages: [{ value: 'x' }] })
    const [metadata] = await withProducer(client, producer => producer.send(record(name('wanted'))))
    const refused = await errorOf(
      withProducer(client, producer => producer.send(record(name('unwanted'))), {
        allowAutoTopicCreation: false,
        retry: { retries: 1 },
      }),
    )
    return withAdmin(client, async admin => {
      const listed = await admin.listTopics()
      const { topics } = await admin.fetchTopicMetadata({ topics: [name('wanted')] })
      return {
        partition: metadata!.partition,
        errorCode: metadata!.errorCode,
        baseOffset: metadata!.baseOffset,
        partitions: topics[0]!.partitions.length,
        refused,
        unwantedListed: listed.includes(name('unwanted')),
      }
    })
  })

  scenario('describes every setting of a topic with its source', async ({ bootstrap, name }) => {
    const client = connectClient(bootstrap)
    await createTopic(client, name(), 1, { 'retention.ms': '1234567', 'cleanup.policy': 'compact,delete' })
    const { resources } = await withAdmin(client, admin =>
      admin.describeConfigs({
        includeSynonyms: false,
        resources: [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: name() }],
      }),
    )
    const entries = resources[0]!.configEntries.map(({ configName, ...entry }) => [configName, entry])
    return { errorCode: resources[0]!.errorCode, settings: Object.fromEntries(entries) }
  })

  scenario('describes the broker settings that tools read', async ({ bootstrap }) => {
    const wanted = [
      'num.partitions',
      'default.replication.factor',
      'auto.create.topics.enable',
      'delete.topic.enable',
      'log.retention.hours',
      'log.segment.bytes',
      'message.max.bytes',
      'min.insync.replicas',
      'offsets.topic.num.partitions',
      'group.max.session.timeout.ms',
      'group.initial.rebalance.delay.ms',
      'compression.type',
    ]
    return withAdmin(connectClient(bootstrap), async admin => {
      const { brokers } = await admin.describeCluster()
      const { resources } = await admin.describeConfigs({
        includeSynonyms: false,
        resources: [
          {
            type: kafkajs.ConfigResourceTypes.BROKER,
            name: String(brokers[0]!.nodeId),
            configNames: wanted,
          },
        ],
      })
      const entries = resources[0]!.configEntries.map(({ configName, configValue }) => [
        configName,
        configValue,
      ])
      return Object.fromEntries(entries)
    })
  })

  scenario('describes the brokers', async ({ bootstrap, port }) =>
    withAdmin(connectClient(bootstrap), async admin => {
      const { brokers, controller, clusterId } = await admin.describeCluster()
      expect(clusterId).toMatch(/^[\w-]{22}$/)
      expect(brokers.map(broker => broker.port)).toContain(port)
      return {
        hosts: [...new Set(brokers.map(({ host }) => host))],
        controlled: controller === brokers[0]!.nodeId,
      }
    }),
  )

  scenario(
    'can use a topic at once after it is created',
    async ({ bootstrap, name }) =>
      withAdmin(connectClient(bootstrap), async admin => {
        for (let count = 0; count < 20; count++) {
          const topic = name(`${count}`)
          await admin.createTopics({ topics: [{ topic, numPartitions: 10 }], waitForLeaders: false })
          const { topics } = await admin.fetchTopicMetadata({ topics: [topic] })
          expect(topics[0]!.partitions.map(({ partitionErrorCode }) => partitionErrorCode)).toEqual(
            Array(10).fill(0),
          )
        }
      }),
    {
      only: {
        kind: 'loggerhead',
        reason: 'Apache Kafka may not know it for a moment (kafkajs issues 1008 and 1769)',
      },
    },
  )

  scenario('deletes records up to an offset', async ({ bootstrap, name }) => {
    const client = connectClient(bootstrap)
    const topic = name()
    await createTopic(client, topic)
    const messages = Array.from({ length: 10 }, (_, index) => ({ value: `${index}` }))
    await withProducer(client, producer => producer.send({ topic, messages }))
    return withAdmin(client, async admin => {
      const remove = (offset: string) =>
        admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset }] })
      const offsets = () => admin.fetchTopicOffsets(topic)
      // `deleteTopicRecords` fails unless an earlier call has loaded the metadata of the topic.
      await offsets()
      await remove('4')
      const middle = await offsets()
      const beyond = await errorOf(remove('11'))
      await remove('-1')
      return { middle, beyond, all: await offsets() }
    })
  })
})
