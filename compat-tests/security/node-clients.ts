/**
 * Connects with the clients that run in Node, and with kcat. Each client creates a topic, produces to it,
 * consumes as a member of a group, and commits. kcat cannot create topics, so the broker does it.
 */
import { readFile } from 'node:fs/promises'
import { Admin, Consumer, Producer, stringDeserializers, stringSerializers } from '@platformatic/kafka'
import kafkajs, { type SASLOptions } from 'kafkajs'
import { until } from '../../test/support/harness/process.ts'
import { complaint, kcat, kcatOrThrow } from '../kcat/client.ts'
import type { Case } from './cases.ts'

/** The result of a client: the values that it has read, or the error that it got. */
export interface Answer {
  values?: readonly string[]
  committed?: number
  refused?: string
}

const values = ['0', '1', '2']

async function tlsOf({ authority, certificate, key }: Case) {
  if (!authority) return undefined
  const files = [authority, certificate, key].map(path => path && readFile(path, 'utf8'))
  const [ca, cert, ownKey] = await Promise.all(files)
  return { ca: ca!, ...(cert && { cert, key: ownKey! }) }
}

/** Returns the result of `work`, or the error that the broker's refusal caused. Always calls `close`. */
async function unlessRefused(
  connect: () => Promise<unknown>,
  work: () => Promise<Answer>,
  close: () => Promise<unknown>,
): Promise<Answer> {
  try {
    const refused = await connect().then(() => undefined, innermost)
    return refused === undefined ? await work() : { refused }
  } finally {
    await close()
  }
}

/** Returns the reason for an error. Some clients wrap errors in others. */
function innermost(error: Error): string {
  const inner = error instanceof AggregateError ? error.errors[0] : error.cause
  return inner instanceof Error ? innermost(inner) : `${error.name}: ${error.message}`
}

export async function playKafkajs(one: Case, name: string): Promise<Answer> {
  const { bootstrap, mechanism, user, password, token, patienceMs } = one
  const ssl = await tlsOf(one)
  const sasl =
    mechanism === 'OAUTHBEARER'
      ? { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: token! }) }
      : { mechanism: mechanism?.toLowerCase(), username: user, password }
  const kafka = new kafkajs.Kafka({
    clientId: 'compat',
    brokers: [bootstrap],
    connectionTimeout: patienceMs,
    authenticationTimeout: patienceMs,
    logLevel: kafkajs.logLevel.NOTHING,
    ...(ssl && { ssl }),
    ...(mechanism && { sasl: sasl as SASLOptions }),
  })
  const admin = kafka.admin({ retry: { retries: 0 } })
  const producer = kafka.producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  const consumer = kafka.consumer({ groupId: name })
  const work = async () => {
    await admin.createTopics({ topics: [{ topic: name, numPartitions: 1 }], waitForLeaders: false })
    const isKnown = () =>
      admin.fetchTopicMetadata({ topics: [name] }).then(
        () => true,
        () => false,
      )
    await until(`topic ${name}`, isKnown)
    await producer.connect()
    await producer.send({ topic: name, messages: values.map(value => ({ value })) })
    await consumer.connect()
    await consumer.subscribe({ topic: name, fromBeginning: true })
    const read: string[] = []
    await consumer.run({ eachMessage: async ({ message }) => void read.push(String(message.value)) })
    await until('three records', () => read.length >= values.length)
    await consumer.stop()
    const [offsets] = await admin.fetchOffsets({ groupId: name, topics: [name] })
    return { values: read, committed: Number(offsets!.partitions[0]!.offset) }
  }
  const close = () => Promise.all([consumer, producer, admin].map(client => client.disconnect()))
  // kafkajs connects without a login if none is configured. Only its next request shows whether it is needed.
  const connect = async () => {
    await admin.connect()
    await admin.listTopics()
  }
  return unlessRefused(connect, work, close)
}

export async function playPlatformatic(one: Case, name: string): Promise<Answer> {
  const { bootstrap, mechanism, user, password, token, patienceMs } = one
  const tls = await tlsOf(one)
  const login = mechanism === 'OAUTHBEARER' ? { token: token! } : { username: user!, password: password! }
  const options = {
    clientId: 'compat',
    bootstrapBrokers: [bootstrap],
    retries: 5,
    retryDelay: 200,
    connectTimeout: patienceMs,
    ...(tls && { tls }),
    ...(mechanism && { sasl: { mechanism, ...login } }),
  }
  const admin = new Admin({ ...options, retries: 0 })
  const producer = new Producer({ ...options, serializers: stringSerializers })
  const consumer = new Consumer({
    ...options,
    groupId: name,
    deserializers: stringDeserializers,
    maxWaitTime: 100,
  })
  const work = async () => {
    await admin.createTopics({ topics: [name], partitions: 1, replicas: 1 })
    const isKnown = () =>
      admin.metadata({ topics: [name], forceUpdate: true }).then(
        () => true,
        () => false,
      )
    await until(`topic ${name}`, isKnown)
    await producer.send({ messages: values.map(value => ({ topic: name, key: '', value })) })
    const stream = await consumer.consume({ topics: [name], mode: 'earliest', autocommit: false })
    const read: string[] = []
    for await (const message of stream) {
      read.push(message.value)
      await message.commit()
      if (read.length === values.length) break
    }
    const offsets = await consumer.listCommittedOffsets({ topics: [{ topic: name, partitions: [0] }] })
    return { values: read, committed: Number(offsets.get(name)![0]) }
  }
  const close = () => Promise.all([consumer.close(true), producer.close(), admin.close()])
  return unlessRefused(() => admin.metadata({ topics: [] }), work, close)
}

/** Returns kcat's options for a case. Tokens need a callback, which kcat does not have. */
function kcatOptions(one: Case): string[] {
  const { authority, certificate, key, mechanism, user, password } = one
  const protocol = [mechanism && 'SASL', authority ? 'SSL' : 'PLAINTEXT'].filter(Boolean).join('_')
  const settings = {
    'security.protocol': protocol,
    'ssl.ca.location': authority,
    'ssl.certificate.location': certificate,
    'ssl.key.location': key,
    'sasl.mechanism': mechanism,
    'sasl.username': user,
    'sasl.password': password,
  }
  return Object.entries(settings).flatMap(([name, value]) => (value ? ['-X', `${name}=${value}`] : []))
}

export async function playKcat(one: Case, name: string): Promise<Answer> {
  const { bootstrap, patienceMs } = one
  const options = kcatOptions(one)
  const listed = await kcat(bootstrap, ['-L', '-m', String(patienceMs / 1000), ...options])
  if (listed.code !== 0) {
    const [, reason] = /FAIL\|.*?\/bootstrap: (.*)/.exec(listed.stderr) ?? []
    return { refused: reason ?? complaint(listed).reasons.join(', ') }
  }
  await kcatOrThrow(bootstrap, ['-P', '-t', name, ...options], values.map(value => `${value}\n`).join(''))
  const reading = ['-G', name, '-e', '-q', '-X', 'auto.offset.reset=earliest', ...options, name]
  return { values: (await kcatOrThrow(bootstrap, reading)).trim().split('\n') }
}
