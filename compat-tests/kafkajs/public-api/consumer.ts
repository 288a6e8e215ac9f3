/** Tests how kafkajs's consumer subscribes, delivers records and commits. */
import type kafkajs from 'kafkajs'
import { until } from '../../../test/support/harness/process.ts'
import type { Declare } from '../../support/scenario.ts'
import { createTopic, errorOf, withAdmin, withProducer } from '../client.ts'
import { connectObserved } from './observation.ts'
import { fill, numbered, read, startReading } from './reading.ts'

type Client = ReturnType<typeof connectObserved>

const committed = (client: Client, groupId: string, topic: string) =>
  withAdmin(client, admin => admin.fetchOffsets({ groupId, topics: [topic] }))

export function consumerScenarios(scenario: Declare): void {
  scenario('subscribes to several topics, by name and by pattern', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topics = ['one', 'two', 'other'].map(name)
    for (const topic of topics) await fill(client, topic, 3)
    const seenBy = async (groupId: string, count: number, subscription: kafkajs.ConsumerSubscribeTopics) => {
      const seen: string[] = []
      await read(client, groupId, subscription, finish => ({
        eachMessage: async ({ topic, partition, message }) => {
          seen.push(`${topic}/${partition}: ${message.offset}=${message.value}`)
          if (seen.length === count) finish()
        },
      }))
      return seen.sort()
    }
    const subscribed = async (topic: string, allowAutoTopicCreation: boolean) => {
      const consumer = client.consumer({ groupId: topic, allowAutoTopicCreation, retry: { retries: 3 } })
      // Apache Kafka may still report a topic as unknown just after it has created the topic. This error is
      // ignored.
      const subscribe = consumer.connect().then(() => errorOf(consumer.subscribe({ topic })))
      await subscribe.finally(() => consumer.disconnect())
      const isListed = () => withAdmin(client, async admin => (await admin.listTopics()).includes(topic))
      return allowAutoTopicCreation ? until('the topic', isListed) : isListed()
    }
    const pattern = new RegExp(`^${name()}-(one|two)$`)
    return {
      names: await seenBy(name('names'), 6, { topics: topics.slice(1), fromBeginning: true }),
      pattern: await seenBy(name('pattern'), 6, { topics: [pattern], fromBeginning: true }),
      both: await seenBy(name('both'), 9, { topics: [pattern, topics[2]!], fromBeginning: true }),
      unknown: await subscribed(name('unknown'), false),
      made: await subscribed(name('made'), true),
      nothing: await errorOf(client.consumer({ groupId: name() }).subscribe({} as never)),
    }
  })

  scenario('reads only new records unless it begins at the beginning', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 5)
    const seen: string[] = []
    const { consumer, finished } = await startReading(
      client,
      topic,
      { topic, fromBeginning: false },
      finish => ({
        eachMessage: async ({ message }) => {
          seen.push(`${message.offset}=${message.value}`)
          finish()
        },
      }),
    )
    // After its first fetch, the consumer has found the end of the topic. It will therefore read the next
    // record that is sent.
    await new Promise<void>(resolve => consumer.on('consumer.fetch', () => resolve()))
    await withProducer(client, producer => producer.send({ topic, messages: [{ value: 'later' }] }))
    await finished.finally(() => consumer.disconnect())
    return seen
  })

  scenario('passes batches with all of their helper functions', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 10)
    const steps: unknown[] = []
    const handlers = (finish: () => void, consumer: kafkajs.Consumer): kafkajs.ConsumerRunConfig => ({
      eachBatchAutoResolve: false,
      eachBatch: async payload => {
        const { batch, resolveOffset, heartbeat, isRunning, isStale, pause } = payload
        const state = () => [isRunning(), isStale(), payload.uncommittedOffsets()]
        steps.push([
          batch.topic,
          batch.partition,
          batch.highWatermark,
          batch.isEmpty(),
          batch.messages.length,
        ])
        steps.push([batch.firstOffset(), batch.lastOffset(), batch.offsetLag(), batch.offsetLagLow()])
        steps.push(state())
        if (steps.length > 12) return finish()
        for (const { offset } of batch.messages.slice(0, 4)) resolveOffset(offset)
        await heartbeat()
        steps.push(state())
        await payload.commitOffsetsIfNecessary()
        steps.push(state())
        await payload.commitOffsetsIfNecessary({
          topics: [{ topic, partitions: [{ partition: 0, offset: '4' }] }],
        })
        steps.push(state())
        const resume = pause()
        steps.push(consumer.paused())
        resume()
        steps.push(consumer.paused())
        consumer.seek({ topic, partition: 0, offset: '7' })
        steps.push(state())
      },
    })
    await read(client, topic, { topic, fromBeginning: true }, handlers)
    return { steps, committed: await committed(client, topic, topic) }
  })

  scenario('pauses within a message, and sends heartbeats while it works', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 6, 2)
    const seen: string[] = []
    let paused: unknown
    await read(client, topic, { topic, fromBeginning: true }, (finish, consumer) => ({
      eachMessage: async ({ partition, message, heartbeat, pause }) => {
        await heartbeat()
        if (partition === 0 && message.offset === '1' && !paused) {
          const resume = pause()
          paused = consumer.paused()
          setTimeout(resume, 300)
          // Because of this error, kafkajs delivers the message again.
          throw new Error('not now')
        }
        seen.push(`${partition}:${message.offset}`)
        if (seen.length === 6) finish()
      },
    }))
    return { paused, seen: seen.sort() }
  })

  scenario('processes several partitions at once', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 9, 3)
    let [now, most, count] = [0, 0, 0]
    await read(client, topic, { topic, fromBeginning: true }, finish => ({
      partitionsConsumedConcurrently: 3,
      eachMessage: async () => {
        most = Math.max(most, ++now)
        await until('the others', () => most === 3)
        now--
        if (++count === 9) finish()
      },
    }))
    return { most, count }
  })

  scenario('commits by count, by time, or not at all', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 10)
    const played = async (title: string, config: kafkajs.ConsumerRunConfig, pauseMs = 0) => {
      const commits: string[] = []
      await read(client, name(title), { topic, fromBeginning: true }, (finish, consumer) => {
        consumer.on('consumer.commit_offsets', ({ payload }) => {
          commits.push(...payload.topics.flatMap(({ partitions }) => partitions.map(({ offset }) => offset)))
        })
        consumer.on('consumer.end_batch_process', finish)
        return {
          ...config,
          eachMessage: async () => new Promise(resolve => setTimeout(resolve, pauseMs)),
        }
      })
      return { commits, committed: await committed(client, name(title), topic) }
    }
    const byTime = await played('time', { autoCommitInterval: 100, autoCommitThreshold: null }, 30)
    return {
      byCount: await played('count', { autoCommitThreshold: 4 }),
      byTime: { committedEarly: Number(byTime.commits[0]) < 10, committed: byTime.committed },
      never: await played('never', { autoCommit: false }),
    }
  })

  scenario('commits explicitly, and refuses invalid offsets', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 6, 2)
    const { consumer, finished } = await startReading(
      client,
      topic,
      { topic, fromBeginning: true },
      finish => ({
        autoCommit: false,
        eachMessage: async () => finish(),
      }),
    )
    await finished
    const commit = (...offsets: Partial<kafkajs.TopicPartitionOffsetAndMetadata>[]) =>
      errorOf(Promise.resolve(consumer.commitOffsets(offsets as kafkajs.TopicPartitionOffsetAndMetadata[])))
    const answers = [
      await commit(
        { topic, partition: 0, offset: '2', metadata: 'a note' },
        { topic, partition: 1, offset: '3', metadata: null },
      ),
      await commit({ topic, partition: 0, offset: '1' }),
      await commit({ topic: name('none'), partition: 0, offset: '1' }),
      await commit({ topic, partition: 9, offset: '1' }),
      await commit({ topic, partition: 0, offset: '-5' }),
      await commit({ partition: 0, offset: '1' }),
    ]
    const left = await committed(client, topic, topic)
    await consumer.disconnect()
    return {
      answers,
      left,
      after: await errorOf(Promise.resolve().then(() => commit({ topic, partition: 0, offset: '1' }))),
    }
  })

  scenario('seeks to offsets, to both ends and beyond', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await fill(client, topic, 10)
    const readFrom = async (offset: string, first: string) => {
      const seen: string[] = []
      const { consumer, finished } = await startReading(
        client,
        name(`at-${offset}`),
        { topic, fromBeginning: true },
        finish => ({
          eachMessage: async ({ message }) => {
            seen.push(message.offset)
            // The consumer may first deliver records that it has fetched before the seek.
            if (seen.includes(first)) finish()
          },
        }),
      )
      consumer.seek({ topic, partition: 0, offset })
      await finished.finally(() => consumer.disconnect())
      return seen.at(-1)
    }
    const consumer = client.consumer({ groupId: name() })
    const seek = (offset: string) =>
      errorOf(Promise.resolve().then(() => consumer.seek({ topic, partition: 0, offset })))
    return {
      middle: await readFrom('6', '6'),
      beginning: await readFrom('-2', '0'),
      // The offset does not exist, so the consumer continues at the beginning of the topic.
      beyond: await readFrom('1000', '0'),
      negative: await seek('-3'),
      notRunning: await seek('1'),
      noOffset: await seek('offset'),
    }
  })

  scenario('pauses and resumes topics and partitions', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await createTopic(client, topic, 2)
    const seen: string[] = []
    const { consumer } = await startReading(client, topic, { topic, fromBeginning: true }, () => ({
      eachMessage: async ({ partition, message }) => void seen.push(`${partition}=${message.value}`),
    }))
    const send = (value: string) =>
      withProducer(client, producer =>
        producer.send({ topic, messages: [0, 1].map(partition => ({ partition, value })) }),
      )
    const got = (...wanted: string[]) => until(`${wanted}`, () => wanted.every(one => seen.includes(one)))
    await send('a')
    await got('0=a', '1=a')
    consumer.pause([{ topic, partitions: [0] }])
    const one = consumer.paused()
    await send('b')
    await got('1=b')
    const withoutFirst = [...seen].sort()
    consumer.resume([{ topic, partitions: [0] }])
    await got('0=b')
    consumer.pause([{ topic }])
    const all = consumer.paused()
    consumer.resume([{ topic }])
    const none = consumer.paused()
    await send('c')
    await got('0=c', '1=c')
    await consumer.disconnect()
    return { one, withoutFirst, all, none, seen: seen.sort() }
  })

  scenario('applies its limits for the bytes of a fetch', async ({ bootstrap, name }) => {
    const client = connectObserved(bootstrap)
    const topic = name()
    await createTopic(client, topic)
    const records = numbered(20).map(({ value }) => ({ value: value.padEnd(400) }))
    await withProducer(client, async producer => {
      for (const record of records) await producer.send({ topic, messages: [record] })
    })
    const counts = async (title: string, config: Partial<kafkajs.ConsumerConfig>) => {
      const batches: number[] = []
      await read(
        client,
        name(title),
        { topics: [topic], fromBeginning: true },
        finish => ({
          eachBatch: async ({ batch }) => {
            batches.push(batch.messages.length)
            if (batches.reduce((sum, count) => sum + count) === 20) finish()
          },
        }),
        config,
      )
      return batches
    }
    const began = performance.now()
    const waited = await counts('wait', { minBytes: 100_000, maxWaitTimeInMs: 700 })
    return {
      waited,
      waitedLong: performance.now() - began > 600,
      byPartition: await counts('partition', { maxBytesPerPartition: 1_000 }),
      byRequest: await counts('request', { maxBytes: 2_000, rackId: 'a rack', readUncommitted: true }),
      smallest: await counts('smallest', { maxBytes: 1, maxInFlightRequests: 2, metadataMaxAge: 1_000 }),
    }
  })
}
