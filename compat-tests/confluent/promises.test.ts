/** Tests the promise API of Confluent's client, which resembles that of kafkajs. */
import type { KafkaJS } from '@confluentinc/kafka-javascript'
import { expect, onTestFinished } from 'vitest'
import { until } from '../../test/support/harness/process.ts'
import { type Scene, suite } from '../support/scenario.ts'
import { storedCodecs } from '../support/stored-codecs.ts'
import { confluent, confluentMissing, errorOf, numbered } from './client.ts'

const kafkaOf = ({ bootstrap }: Scene) =>
  new confluent.KafkaJS.Kafka({
    kafkaJS: { brokers: [bootstrap], clientId: 'compat', logLevel: confluent.KafkaJS.logLevel.NOTHING },
  })

/** Connects a client, and disconnects it at the end of the test. */
async function connected<Client extends Pick<KafkaJS.Admin, 'connect' | 'disconnect'>>(client: Client) {
  await client.connect()
  onTestFinished(() => client.disconnect())
  return client
}

const adminOf = (fixture: Scene) => connected(kafkaOf(fixture).admin())
const producerOf = (fixture: Scene, config: KafkaJS.ProducerConstructorConfig = {}) =>
  connected(kafkaOf(fixture).producer(config))

/** Creates the topic of a scenario, and waits until it has leaders. Apache Kafka responds before that. */
async function createTopic(fixture: Scene, numPartitions = 1): Promise<string> {
  const [admin, topic] = [await adminOf(fixture), fixture.name()]
  await admin.createTopics({ topics: [{ topic, numPartitions }] })
  await until(`topic ${topic}`, async () => !(await errorOf(admin.fetchTopicOffsets(topic))))
  return topic
}

async function send(fixture: Scene, values: string[], config?: KafkaJS.ProducerConstructorConfig) {
  const producer = await producerOf(fixture, config)
  return producer.send({ topic: fixture.name(), messages: values.map(value => ({ value })) })
}

/** Starts a member of the scenario's group, which collects the records of the scenario's topic. */
async function join(fixture: Scene, config: Partial<KafkaJS.ConsumerConstructorConfig> = {}) {
  const consumer = await connected(
    kafkaOf(fixture).consumer({
      'group.id': fixture.name(),
      'auto.offset.reset': 'earliest',
      'fetch.wait.max.ms': 50,
      ...config,
    }),
  )
  const messages: KafkaJS.KafkaMessage[] = []
  await consumer.subscribe({ topic: fixture.name() })
  await consumer.run({ eachMessage: async ({ message }) => void messages.push(message) })
  const read = async (count: number) => {
    await until(`${count} records`, () => messages.length >= count)
    return messages.map(({ offset, value }) => `${offset}: ${value}`)
  }
  const assigned = () => consumer.assignment().map(({ partition }) => partition)
  return { consumer, messages, read, assigned }
}

async function committedOffsets(fixture: Scene) {
  const [topic] = await (await adminOf(fixture)).fetchOffsets({
    groupId: fixture.name(),
    topics: [fixture.name()],
  })
  return topic!.partitions.map(({ partition, offset, metadata }) => ({ partition, offset, metadata }))
}

const client = 'confluent-promises'

suite(
  client,
  scenario => {
    scenario('creates, describes and deletes a topic', async fixture => {
      const admin = await adminOf(fixture)
      const topic = await createTopic(fixture, 3)
      const [described] = await admin.fetchTopicMetadata({ topics: [topic] })
      const isCreatedAgain = await admin.createTopics({ topics: [{ topic }] })
      await admin.deleteTopics({ topics: [topic] })
      await until('the topic to be gone', async () => !(await admin.listTopics()).includes(topic))
      return {
        partitions: described!.partitions.map(({ partitionId }) => partitionId).sort(),
        isInternal: described!.isInternal,
        isCreatedAgain,
        deletedAgain: await errorOf(admin.deleteTopics({ topics: [topic] })),
        unknown: await errorOf(admin.fetchTopicMetadata({ topics: [topic] })),
        invalid: await errorOf(admin.createTopics({ topics: [{ topic: 'a/b' }] })),
      }
    })

    for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)
      scenario(`writes and reads records compressed with ${codec}`, async fixture => {
        await createTopic(fixture)
        // librdkafka compresses a batch only if that makes it smaller.
        const values = numbered(20).map(value => value.repeat(100))
        await send(fixture, values, { 'compression.codec': codec, 'enable.idempotence': true })
        expect(await (await join(fixture)).read(20)).toEqual(values.map((value, at) => `${at}: ${value}`))
        return storedCodecs(fixture, client, [codec])
      })

    scenario('keeps headers, nulls and timestamps', async fixture => {
      const topic = await createTopic(fixture)
      const records: KafkaJS.Message[] = [
        { key: 'k', value: 'v', headers: { twice: ['1', '2'], ü: 'ö' } },
        { value: 'no key' },
        { key: 'no value', value: null },
      ]
      const messages = records.map((record, at) => ({ ...record, timestamp: `${1_700_000_000_000 + at}` }))
      await (await producerOf(fixture)).send({ topic, messages })
      const member = await join(fixture)
      await member.read(3)
      return member.messages.map(({ key, value, headers, timestamp }) => ({ key, value, headers, timestamp }))
    })

    scenario('cannot write records that are too large', async fixture => {
      await createTopic(fixture)
      return errorOf(send(fixture, ['x'.repeat(1_100_000)], { 'message.max.bytes': 2_000_000 }))
    })

    scenario('continues at the committed offset, and seeks', async fixture => {
      const topic = await createTopic(fixture)
      await send(fixture, numbered(5))
      const first = await join(fixture, { 'enable.auto.commit': false })
      await first.read(5)
      await first.consumer.commitOffsets([{ topic, partition: 0, offset: '3', metadata: 'by hand' }])
      await first.consumer.disconnect()
      const committed = await committedOffsets(fixture)
      const second = await join(fixture)
      await second.read(2)
      second.consumer.seek({ topic, partition: 0, offset: '1' })
      const records = await second.read(6)
      await second.consumer.disconnect()
      return { committed, records, committedAtTheEnd: await committedOffsets(fixture) }
    })

    for (const assignor of ['range', 'cooperative-sticky'])
      scenario(`rebalances with the assignor ${assignor}`, async fixture => {
        const config = { 'partition.assignment.strategy': assignor, 'heartbeat.interval.ms': 200 }
        const groupId = await createTopic(fixture, 4)
        const first = await join(fixture, config)
        await until('all partitions', () => first.assigned().length === 4)
        const second = await join(fixture, config)
        await until('two partitions each', () => [first, second].every(one => one.assigned().length === 2))
        const together = [...first.assigned(), ...second.assigned()].sort()
        const admin = await adminOf(fixture)
        const { members, partitionAssignor, type } = await until('a stable group', async () => {
          const [group] = (await admin.describeGroups([groupId])).groups
          return group!.state === confluent.KafkaJS.ConsumerGroupStates.STABLE && group
        })
        await second.consumer.disconnect()
        await until('all partitions again', () => first.assigned().length === 4)
        const described = members.map(one => [one.clientId, one.assignment.topicPartitions.length])
        return { together, partitionAssignor, type, described }
      })

    scenario('commits and aborts transactions with offsets', async fixture => {
      const topic = await createTopic(fixture)
      const member = await join(fixture, { 'enable.auto.commit': false })
      await until('the partition', () => member.assigned().length === 1)
      const producer = await producerOf(fixture, { 'transactional.id': topic })
      const offsets = []
      for (const [at, end] of (['commit', 'abort', 'commit'] as const).entries()) {
        const transaction = await producer.transaction()
        await transaction.send({ topic, messages: [{ value: end }] })
        const partitions = [{ partition: 0, offset: `${at + 1}` }]
        await transaction.sendOffsets({ consumer: member.consumer, topics: [{ topic, partitions }] })
        await transaction[end]()
        offsets.push((await member.consumer.committed([{ topic, partition: 0 }], 10_000))[0]!.offset)
      }
      return { offsets, records: await member.read(2) }
    })

    scenario('fences the older producer of a transactional id', async fixture => {
      const topic = await createTopic(fixture)
      const older = await (await producerOf(fixture, { 'transactional.id': topic })).transaction()
      await older.send({ topic, messages: [{ value: 'older' }] })
      const newer = await (await producerOf(fixture, { 'transactional.id': topic })).transaction()
      const fenced = await errorOf(older.commit())
      await newer.send({ topic, messages: [{ value: 'newer' }] })
      await newer.commit()
      return { fenced, records: await (await join(fixture)).read(1) }
    })

    scenario('lists and deletes a group', async fixture => {
      const groupId = await createTopic(fixture)
      await send(fixture, numbered(1))
      const admin = await adminOf(fixture)
      const listed = async () => (await admin.listGroups()).groups.filter(group => group.groupId === groupId)
      const member = await join(fixture)
      await member.read(1)
      const running = { listed: await listed(), deleted: await errorOf(admin.deleteGroups([groupId])) }
      await member.consumer.disconnect()
      const empty = { listed: await listed(), deleted: await errorOf(admin.deleteGroups([groupId])) }
      const gone = { listed: await listed(), deleted: await errorOf(admin.deleteGroups([groupId])) }
      return { running, empty, gone }
    })

    scenario('finds offsets by time, and deletes records', async fixture => {
      const topic = await createTopic(fixture)
      const messages = numbered(10).map((value, at) => ({
        value,
        timestamp: `${1_700_000_000_000 + at * 10}`,
      }))
      await (await producerOf(fixture)).send({ topic, messages })
      const admin = await adminOf(fixture)
      return {
        between: await admin.fetchTopicOffsetsByTimestamp(topic, 1_700_000_000_051),
        later: await admin.fetchTopicOffsetsByTimestamp(topic, 1_800_000_000_000),
        deleted: await admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: '4' }] }),
        left: await admin.fetchTopicOffsets(topic),
      }
    })
  },
  confluentMissing,
)
