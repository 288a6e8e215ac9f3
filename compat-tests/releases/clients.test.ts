/**
 * Runs real clients against `kafkaVersion`, and against a real broker of that release. What works with one
 * must work with the other, and what fails must fail with the same error.
 */
import { fileURLToPath } from 'node:url'
import { createBroker } from 'loggerhead'
import { expect, test } from 'vitest'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { runOrThrow, until } from '../../test/support/harness/process.ts'
import { confluent, confluentMissing } from '../confluent/client.ts'
import * as kafkajs from '../kafkajs/client.ts'
import * as platformatic from '../platformatic/client.ts'
import { answerOfPeer } from '../support/peer-answers.ts'
import { withKafka } from './released-kafka.ts'

/** The oldest one, one before KIP-848, one that has it disabled, and one that has share groups disabled. */
const RELEASES = ['2.8.2', '3.6.2', '3.9.2', '4.1.2']
const ENDS = ['commit', 'abort', 'commit'] as const
const LIVE_MS = 600_000

if (confluentMissing) console.log(`SKIPPED releases/clients: NOT TESTED HERE: ${confluentMissing}`)

test.skipIf(confluentMissing).for(RELEASES)(
  'clients can do what they can do with Kafka %s, and no more',
  { timeout: LIVE_MS },
  async kafkaVersion => {
    await using broker = await createBroker({ kafkaVersion, host: '127.0.0.1' })
    const ours = await play(broker.port)
    expect(ours).toEqual(await answerOfPeer(kafkaVersion, () => withKafka(kafkaVersion, play)))
  },
)

async function play(port: number) {
  const bootstrap = `127.0.0.1:${port}`
  for (const topic of ['kafkajs', 'confluent', 'platformatic', 'java'])
    await kafkajs.createTopic(kafkajs.connectClient(bootstrap), topic)
  return {
    // It comes first, because it waits patiently until a new Apache Kafka has its coordinators.
    java: await playJava(bootstrap),
    kafkajs: await playKafkajs(bootstrap, 'kafkajs'),
    confluent: await playConfluent(bootstrap, 'confluent'),
    platformatic: await playPlatformatic(bootstrap, 'platformatic'),
    missingTopic: await useMissingTopics(bootstrap),
  }
}

/** kafkajs repeats a Metadata request after the error of ZooKeeper's brokers, but not after KRaft's. */
async function useMissingTopics(bootstrap: string) {
  const consumer = kafkajs.connectClient(bootstrap).consumer({ groupId: 'early' })
  const producer = kafkajs.connectClient(bootstrap).producer()
  const outcome = (call: Promise<unknown>) => call.then(() => 'done', String)
  await Promise.all([consumer.connect(), producer.connect()])
  const subscribe = await outcome(consumer.subscribe({ topic: 'unread' }))
  const send = await outcome(producer.send({ topic: 'unwritten', messages: [{ value: 'a' }] }))
  await Promise.all([consumer.disconnect(), producer.disconnect()])
  return { subscribe, send }
}

async function playJava(bootstrap: string): Promise<string[]> {
  await ensureKafkaJars()
  const program = fileURLToPath(new URL('Application.java', import.meta.url))
  const output = await runOrThrow('java', javaArguments(program, [bootstrap]), { timeoutMs: 120_000 })
  return output.trimEnd().split('\n')
}

async function playKafkajs(bootstrap: string, topic: string): Promise<string[]> {
  const client = kafkajs.connectClient(bootstrap)
  const producer = client.producer({ transactionalId: topic })
  await producer.connect()
  for (const end of ENDS) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value: end }] })
    await transaction[end]()
  }
  await producer.disconnect()
  const records = await kafkajs.consume(client, { topic, count: 2, groupId: topic })
  return records.map(({ offset, value }) => `${offset}: ${value}`)
}

async function playConfluent(bootstrap: string, topic: string): Promise<string[]> {
  const { Kafka, logLevel } = confluent.KafkaJS
  const kafka = new Kafka({ kafkaJS: { brokers: [bootstrap], logLevel: logLevel.NOTHING } })
  const producer = kafka.producer({ 'transactional.id': topic })
  await producer.connect()
  for (const end of ENDS) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: [{ value: end }] })
    await transaction[end]()
  }
  await producer.disconnect()
  const consumer = kafka.consumer({ 'group.id': topic, 'auto.offset.reset': 'earliest' })
  const records: string[] = []
  await consumer.connect()
  await consumer.subscribe({ topic })
  await consumer.run({
    eachMessage: async ({ message }) => void records.push(`${message.offset}: ${message.value}`),
  })
  await until('two records', () => records.length === 2).finally(() => consumer.disconnect())
  return records
}

async function playPlatformatic(bootstrap: string, topic: string): Promise<string[]> {
  await platformatic.produce(bootstrap, [{ topic, value: 'a' }], { idempotent: true })
  const records = await platformatic.consume(bootstrap, { topic, count: 1, groupId: topic })
  return records.map(({ offset, value }) => `${offset}: ${value}`)
}
