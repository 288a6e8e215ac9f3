/**
 * Connects with Confluent's client in one of the ways of the security suites. The callback API reports why a
 * broker refuses it. The promise API then creates a topic, produces, consumes in a group, and commits.
 */
import type { GlobalConfig } from '@confluentinc/kafka-javascript'
import { until } from '../../test/support/harness/process.ts'
import type { Case } from '../security/cases.ts'
import type { Answer } from '../security/node-clients.ts'
import { confluent, errorOf } from './client.ts'

const values = ['0', '1', '2']

export async function playConfluent(one: Case, name: string): Promise<Answer> {
  const refused = await refusalOf(one)
  if (refused) return { refused }
  const { Kafka, logLevel } = confluent.KafkaJS
  const kafka = new Kafka({
    ...configOf(one),
    kafkaJS: { brokers: [one.bootstrap], logLevel: logLevel.NOTHING },
  })
  const clients = [
    kafka.admin(),
    kafka.producer(),
    kafka.consumer({ kafkaJS: { groupId: name, fromBeginning: true } }),
  ] as const
  const [admin, producer, consumer] = clients
  try {
    for (const client of clients) await client.connect()
    await admin.createTopics({ topics: [{ topic: name, numPartitions: 1 }] })
    await until(`topic ${name}`, async () => !(await errorOf(admin.fetchTopicOffsets(name))))
    await producer.send({ topic: name, messages: values.map(value => ({ value })) })
    const read: string[] = []
    await consumer.subscribe({ topic: name })
    await consumer.run({ eachMessage: async ({ message }) => void read.push(String(message.value)) })
    await until('three records', () => read.length >= values.length, one.patienceMs)
    await consumer.commitOffsets()
    return { values: read, committed: Number((await consumer.committed())[0]!.offset) }
  } finally {
    await Promise.all(clients.map(client => client.disconnect()))
  }
}

function configOf({
  bootstrap,
  authority,
  certificate,
  key,
  mechanism,
  user,
  password,
  token,
}: Case): GlobalConfig {
  const provideToken = async () => ({
    tokenValue: token,
    principal: 'alice',
    lifetime: Date.now() + 3_600_000,
  })
  const config = {
    'bootstrap.servers': bootstrap,
    'security.protocol': `${mechanism ? 'sasl_' : ''}${authority ? 'ssl' : 'plaintext'}`,
    'ssl.ca.location': authority,
    'ssl.certificate.location': certificate,
    'ssl.key.location': key,
    'sasl.mechanism': mechanism,
    'sasl.username': user,
    'sasl.password': password,
    oauthbearer_token_refresh_cb: token && provideToken,
  }
  return Object.fromEntries(Object.entries(config).filter(([, value]) => value))
}

/**
 * Returns why a client cannot connect, or undefined if it can. librdkafka tries again for ever, and only its
 * log has the reason. The result is the broker's own text, or else the kind of failure.
 */
async function refusalOf(one: Case): Promise<string | undefined> {
  let failure: string | undefined
  const onLog = ({ fac, message }: { fac: string; message: string }) => {
    if (fac === 'FAIL') failure ??= message
  }
  const admin = confluent.AdminClient.create({ ...configOf(one), event_cb: true }, { 'event.log': onLog })
  // Each request occupies a thread of Node's small pool until it ends, so its timeout is short.
  const isServed = () =>
    new Promise<boolean>(resolve => admin.listTopics({ timeout: 200 }, error => resolve(!error)))
  try {
    await until('an answer', async () => (await isServed()) || failure, one.patienceMs)
  } finally {
    admin.disconnect()
  }
  const reason = /(?<=SASL authentication error: ).*(?= \(after)|certificate verify failed|Disconnected|alert/
  return failure && (reason.exec(failure)?.[0] ?? failure)
}
