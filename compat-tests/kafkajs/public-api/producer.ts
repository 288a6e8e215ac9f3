/** Tests all functions of kafkajs's producer except transactions, which transactions.ts tests. */
import type kafkajs from 'kafkajs'
import { until } from '../../../test/support/harness/process.ts'
import type { Declare } from '../../support/scenario.ts'
import { consume, consumeUntil, createTopic, errorOf, withAdmin, withProducer } from '../client.ts'
import { connectObserved, observedTable } from './observation.ts'

const CompressionTypes = observedTable('CompressionTypes')
const Partitioners = observedTable('Partitioners')

export function producerScenarios(scenario: Declare): void {
  scenario('sends with every option of send and sendBatch', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const [one, two] = [name('one'), name('two')]
    await createTopic(client, one, 2)
    await createTopic(client, two)
    const answers = await withProducer(client, async producer => [
      await producer.send({
        topic: one,
        acks: -1,
        timeout: 5_000,
        compression: CompressionTypes.GZIP,
        messages: [
          {
            key: Buffer.from([0xff, 0]),
            value: Buffer.from('bytes'),
            partition: 1,
            headers: { text: 'a', bytes: Buffer.from('b'), many: ['c', Buffer.from('d')] },
            timestamp: '1700000000123',
          },
          { key: 'text', value: 'text', partition: 0 },
          { key: null, value: null, partition: 0, timestamp: '1' },
        ],
      }),
      await producer.sendBatch({
        acks: 1,
        timeout: 5_000,
        compression: CompressionTypes.None,
        topicMessages: [
          { topic: one, messages: [{ value: 'later', partition: 0 }] },
          { topic: two, messages: [{ value: 'x' }, { value: 'y' }] },
          { topic: one, messages: [{ value: 'same topic again', partition: 0 }] },
        ],
      }),
      await producer.sendBatch({ acks: 0, topicMessages: [{ topic: two, messages: [{ value: 'z' }] }] }),
    ])
    for (const type of [CompressionTypes.Snappy, CompressionTypes.LZ4, CompressionTypes.ZSTD])
      await withProducer(client, producer =>
        producer.send({ topic: two, compression: type, messages: [{ value: `compressed by ${type}` }] }),
      )
    const times: string[] = []
    const consumer = client.consumer({ groupId: name('times'), maxWaitTimeInMs: 100 })
    await consumeUntil(consumer, one, async ({ message, partition }) => {
      if (Number(message.timestamp) < 1_700_000_000_124) times.push(`${partition} ${message.timestamp}`)
      return times.length === 2
    })
    return {
      answers: answers.map(answer => answer.toSorted((a, b) => (a.topicName < b.topicName ? -1 : 1))),
      one: await consume(client, { topic: one, count: 5, groupId: name('one') }),
      two: await consume(client, { topic: two, count: 6, groupId: name('two') }),
      times: times.sort(),
    }
  })

  scenario('chooses partitions with each partitioner', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const asked: unknown[] = []
    const byLength: kafkajs.ICustomPartitioner =
      () =>
      ({ topic, partitionMetadata, message }) => {
        const { partitionErrorCode, leader, replicas, isr, offlineReplicas } = partitionMetadata[0]!
        asked.push([
          topic,
          partitionMetadata.length,
          partitionErrorCode,
          leader,
          replicas,
          isr,
          offlineReplicas,
        ])
        return String(message.key).length % partitionMetadata.length
      }
    const partitioners: Record<string, kafkajs.ICustomPartitioner> = {
      standard: Partitioners.DefaultPartitioner,
      legacy: Partitioners.LegacyPartitioner,
      java: Partitioners.JavaCompatiblePartitioner,
      own: byLength,
    }
    const placed: Record<string, unknown> = {}
    const messages = Array.from({ length: 30 }, (_, index) => ({ key: 'k'.repeat(index), value: `${index}` }))
    for (const [title, createPartitioner] of Object.entries(partitioners)) {
      const topic = name(title)
      await createTopic(client, topic, 5)
      await withProducer(client, producer => producer.send({ topic, messages }), { createPartitioner })
      const records = await consume(client, { topic, count: 30, groupId: topic })
      placed[title] = records.map(({ partition, value }) => `${partition}:${value}`)
    }
    return { placed, asked: asked[0] }
  })

  scenario(
    'is idempotent if configured, and only with acks from all replicas',
    async ({ bootstrap, name }) => {
      const client = connectObserved(bootstrap)
      const topic = name()
      await createTopic(client, topic)
      const idempotent = {
        idempotent: true,
        maxInFlightRequests: 1,
        transactionTimeout: 30_000,
        metadataMaxAge: 60_000,
        retry: { retries: 3 },
      }
      const told = await withProducer(
        client,
        async producer => {
          const answers = []
          for (const value of ['a', 'b', 'c'])
            answers.push(await producer.send({ topic, messages: [{ value }] }))
          const lesser = await errorOf(producer.send({ topic, acks: 1, messages: [{ value: 'd' }] }))
          return { isIdempotent: producer.isIdempotent(), answers, lesser }
        },
        idempotent,
      )
      const plain = await withProducer(client, async producer => producer.isIdempotent())
      return { told, plain, records: await consume(client, { topic, count: 3, groupId: topic }) }
    },
  )

  scenario('reports why a record cannot be sent', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap, { retry: { retries: 1, initialRetryTime: 50 } })
    const topic = name()
    await createTopic(client, topic, 1, { 'max.message.bytes': '1000' })
    const send = (record: kafkajs.ProducerRecord) =>
      errorOf(withProducer(client, producer => producer.send(record), { allowAutoTopicCreation: false }))
    return {
      large: await send({ topic, messages: [{ value: 'x'.repeat(1_000) }] }),
      unknownTopic: await send({ topic: name('none'), messages: [{ value: 'x' }] }),
      wrongTopic: await send({ topic: 'a b', messages: [{ value: 'x' }] }),
      unknownPartition: await send({ topic, messages: [{ value: 'x', partition: 7 }] }),
      wrongAcks: await send({ topic, acks: 5, messages: [{ value: 'x' }] }),
      notConnected: await errorOf(client.producer().send({ topic, messages: [{ value: 'x' }] })),
      nothing: await errorOf(withProducer(client, producer => producer.sendBatch({ topicMessages: [] }))),
    }
  })

  scenario(
    'sends from many callers at once, and finds all when it disconnects',
    async ({ bootstrap, name }) => {
      const client = connectObserved(bootstrap)
      const topic = name()
      await createTopic(client, topic, 3)
      await withProducer(
        client,
        producer =>
          Promise.all(
            Array.from({ length: 200 }, (_, index) =>
              producer.send({
                topic,
                acks: [0, 1, -1][index % 3]!,
                messages: [{ key: `${index}`, value: 'x' }],
              }),
            ),
          ),
        { maxInFlightRequests: 5 },
      )
      return await withAdmin(client, admin =>
        until('all records', async () => {
          const offsets = await admin.fetchTopicOffsets(topic)
          return offsets.reduce((sum, { high }) => sum + Number(high), 0) === 200 && offsets
        }),
      )
    },
  )
}
