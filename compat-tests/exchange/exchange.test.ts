/**
 * Checks that every client can read the records that every client has written, both uncompressed and with
 * each codec.
 */
import { expect } from 'vitest'
import { fetch } from '../../test/support/clients/requests.ts'
import { Connection } from '../../test/support/clients/wire.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { kafkaTool } from '../../test/support/harness/kafka-jars.ts'
import { until } from '../../test/support/harness/process.ts'
import { compressions, connectClient, createTopic, seen, withProducer } from '../kafkajs/client.ts'
import { kcatProduce, kcatRead } from '../kcat/client.ts'
import { createConsumer, produce } from '../platformatic/client.ts'
import { suite } from '../support/scenario.ts'

const codecs = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
type Codec = (typeof codecs)[number]

const recordsPerTopic = 50
const lines = (topic: string) =>
  Array.from({ length: recordsPerTopic }, (_, index) => `${topic}|${index}|${'abc'.repeat(index)}`)

type Write = (endpoint: Endpoint, topic: string, codec: Codec) => Promise<void>

const writers: Record<string, Write> = {
  kafkajs: ({ bootstrap }, topic, codec) =>
    withProducer(connectClient(bootstrap), async producer => {
      const messages = lines(topic).map(value => ({ value }))
      await producer.send({ topic, messages, compression: compressions[codec] })
    }),
  // Because of `linger.ms`, kcat sends all lines in one batch. A batch with a single short line would stay
  // uncompressed, because kcat compresses a batch only if that makes it smaller.
  kcat: ({ bootstrap }, topic, codec) =>
    kcatProduce(bootstrap, topic, lines(topic), ['-z', codec, '-X', 'linger.ms=500']),
  platformatic: async ({ bootstrap }, topic, codec) => {
    const messages = lines(topic).map(value => ({ topic, value }))
    await produce(bootstrap, messages, { compression: codec })
  },
  java: async ({ bootstrap }, topic, codec) => {
    const args = ['--bootstrap-server', bootstrap, '--topic', topic, '--compression-codec', codec]
    const { code, stderr } = await kafkaTool('kafka-console-producer', args, {
      input: lines(topic).join('\n'),
    })
    expect({ code, stderr }).toMatchObject({ code: 0 })
  },
}

type Read = (endpoint: Endpoint, topics: readonly string[], reader: string) => Promise<(string | null)[]>

const readers: Record<string, Read> = {
  kafkajs: async ({ bootstrap }, topics, reader) => {
    const values: (string | null)[] = []
    const consumer = connectClient(bootstrap).consumer({ groupId: reader, maxWaitTimeInMs: 200 })
    await consumer.connect()
    await consumer.subscribe({ topics: [...topics], fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ partition, message }) => void values.push(seen(partition, message).value),
    })
    await until('kafkajs to read all', () => values.length >= recordsPerTopic * topics.length)
    await consumer.disconnect()
    return values
  },
  kcat: async ({ bootstrap }, topics) => {
    const records = await Promise.all(topics.map(topic => kcatRead(bootstrap, topic)))
    return records.flat().map(({ payload }) => payload)
  },
  platformatic: async ({ bootstrap }, topics, reader) => {
    const values: string[] = []
    const consumer = createConsumer(bootstrap, reader)
    const stream = await consumer.consume({ topics: [...topics], mode: 'earliest' })
    stream.on('data', ({ value }) => values.push(value))
    await until('platformatic to read all', () => values.length >= recordsPerTopic * topics.length)
    await consumer.close(true)
    return values
  },
  java: async ({ bootstrap }, topics) => {
    const count = `${recordsPerTopic * topics.length}`
    const args = ['--bootstrap-server', bootstrap, '--include', topics.join('|'), '--from-beginning']
    const { stdout } = await kafkaTool('kafka-console-consumer', [...args, '--max-messages', count])
    return stdout.trimEnd().split('\n')
  },
}

/** Returns the codec of the first batch in a topic, or `none` if the batch is not compressed. */
async function codecOnTheWire({ host, port }: Endpoint, topic: string): Promise<string | undefined> {
  const connection = await Connection.open(host, port)
  const { bytes } = await fetch(connection, { topic, partition: 0 }, 0)
  connection.close()
  // The attributes of a batch begin at byte 21. Their lowest three bits are the codec.
  return codecs[bytes.readInt16BE(21) & 7]
}

suite('exchange', scenario => {
  for (const [writer, write] of Object.entries(writers))
    scenario(
      `what ${writer} writes can be read by every client`,
      async fixture => {
        const topics = codecs.map(codec => fixture.name(codec))
        for (const [index, topic] of topics.entries()) {
          await createTopic(connectClient(fixture.bootstrap), topic)
          await write(fixture, topic, codecs[index]!)
          expect(await codecOnTheWire(fixture, topic)).toBe(codecs[index])
        }
        const expected = topics.flatMap(lines).sort()
        for (const [reader, read] of Object.entries(readers)) {
          const values = await read(fixture, topics, fixture.name(reader))
          expect(values.sort(), `read by ${reader}`).toEqual(expected)
        }
      },
      { timeoutMs: 120_000 },
    )
})
