/**
 * Tests the metrics that clients push to the broker (KIP-714). Apache Kafka supports these requests only with
 * a plugin, so this file starts its own brokers. It compares their responses to the same requests. It also
 * checks that Loggerhead shows the metrics of Java clients on its page /metrics.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { readPrometheusText } from '../../test/support/checkers/prometheus-text.ts'
import { Connection, Writer } from '../../test/support/clients/wire.ts'
import {
  type BrokerKind,
  type BrokerProcess,
  brokerKinds,
  startBroker,
} from '../../test/support/harness/broker.ts'
import {
  classpath,
  ensureKafkaJars,
  javaArguments,
  kafkaTool,
  kafkaVersion,
} from '../../test/support/harness/kafka-jars.ts'
import { freePort, runOrThrow } from '../../test/support/harness/process.ts'
import { answerOfPeer, expectAnswerOf, isLive } from '../support/peer-answers.ts'

const GET_SUBSCRIPTIONS = 71
const PUSH = 72
const ZERO = Buffer.alloc(16)
const source = (name: string) => fileURLToPath(new URL(name, import.meta.url))

const brokers = new Map<BrokerKind, BrokerProcess>()
let classes: string
let httpPort: number

beforeAll(async () => {
  await ensureKafkaJars()
  classes = await mkdtemp(join(tmpdir(), 'loggerhead-compat-receiver-'))
  await runOrThrow('javac', ['-cp', classpath, '-d', classes, source('Receiver.java')], {
    timeoutMs: 120_000,
  })
  httpPort = await freePort()
  const shared = { 'telemetry.max.bytes': '1000000', 'metric.reporters': 'Receiver' }
  const settings = { kafka: shared, loggerhead: { ...shared, 'loggerhead.http.port': String(httpPort) } }
  const kinds: readonly BrokerKind[] = isLive ? brokerKinds : ['loggerhead']
  await Promise.all(
    kinds.map(async kind => {
      brokers.set(kind, await startBroker(kind, { settings: settings[kind], classpath: classes }))
    }),
  )
}, 300_000)

afterAll(async () => {
  for (const broker of brokers.values()) await broker.remove()
  await rm(classes, { recursive: true, force: true })
})

async function ask(connection: Connection, id: Buffer) {
  const answer = await connection.request(GET_SUBSCRIPTIONS, 0, new Writer().raw(id).uvarint(0).done(), true)
  answer.uvarint()
  answer.int32()
  const errorCode = answer.int16()
  const clientInstanceId = Buffer.from(answer.raw(16))
  const subscriptionId = answer.int32()
  const codecs = Array.from({ length: answer.uvarint() - 1 }, () => answer.int8())
  const [intervalMs, bytesMax, wantsDeltas] = [answer.int32(), answer.int32(), answer.int8()]
  const metrics = Array.from({ length: answer.uvarint() - 1 }, () =>
    answer.raw(answer.uvarint() - 1).toString(),
  )
  return { errorCode, clientInstanceId, subscriptionId, codecs, intervalMs, bytesMax, wantsDeltas, metrics }
}

interface Push {
  id: Buffer
  subscriptionId: number
  metrics?: Buffer
  codec?: number
  isLast?: boolean
}

/** Pushes metrics, and returns the error code. */
async function push(
  connection: Connection,
  { id, subscriptionId, metrics, codec = 0, isLast = false }: Push,
) {
  const bytes = metrics ?? Buffer.alloc(0)
  const body = new Writer().raw(id).int32(subscriptionId).int8(Number(isLast)).int8(codec)
  body
    .uvarint(bytes.length + 1)
    .raw(bytes)
    .uvarint(0)
  const answer = await connection.request(PUSH, 0, body.done(), true)
  answer.uvarint()
  answer.int32()
  return answer.int16()
}

/**
 * Makes the mistakes that a client can make when it pushes metrics, such as a push that comes too early or is
 * too large. Returns the error code for each mistake.
 */
async function misbehave({ host, port }: BrokerProcess) {
  const connection = await Connection.open(host, port)
  const start = async () => {
    const { clientInstanceId: id, subscriptionId } = await ask(connection, ZERO)
    return { id, subscriptionId }
  }
  const { clientInstanceId, subscriptionId, ...first } = await ask(connection, ZERO)
  const answers: Record<string, unknown> = { first, isGivenAnId: !clientInstanceId.equals(ZERO) }
  answers['asks too early'] = (await ask(connection, clientInstanceId)).errorCode
  answers['pushes as asked'] = await push(connection, { id: clientInstanceId, subscriptionId })
  answers['pushes too early'] = await push(connection, { id: clientInstanceId, subscriptionId })
  answers['pushes its last'] = await push(connection, { id: clientInstanceId, subscriptionId, isLast: true })
  answers['pushes after its last'] = await push(connection, {
    id: clientInstanceId,
    subscriptionId,
    isLast: true,
  })
  answers['pushes without an id'] = await push(connection, { id: ZERO, subscriptionId })
  const reserved = Buffer.from('00000000000000000000000000000001', 'hex')
  answers['pushes with a reserved id'] = await push(connection, { id: reserved, subscriptionId })
  const lost = await start()
  answers['pushes for another subscription'] = await push(connection, {
    ...lost,
    subscriptionId: lost.subscriptionId + 1,
  })
  const odd = await start()
  answers['pushes in an unknown compression'] = await push(connection, {
    ...odd,
    codec: 9,
    metrics: Buffer.from('x'),
  })
  const large = await start()
  answers['pushes too much'] = await push(connection, { ...large, metrics: Buffer.alloc(1_000_001) })
  const unknown = await start()
  const stranger = Buffer.from('123456789abcdef0123456789abcdef0', 'hex')
  answers['pushes with an unknown id'] = await push(connection, { ...unknown, id: stranger })
  connection.close()
  return answers
}

test('both brokers respond to the same requests alike', { timeout: 120_000 }, async () => {
  const ours = await misbehave(brokers.get('loggerhead')!)
  const theirs = (await answerOfPeer('mistakes', () => misbehave(brokers.get('kafka')!))) as typeof ours
  // Unlike Apache Kafka, Loggerhead asks clients for the total of each metric, not for the change since the
  // last push. Totals stay correct if a push is lost.
  expect(ours).toEqual({ ...theirs, first: { ...(theirs.first as object), wantsDeltas: 0 } })
})

/** Creates, changes and deletes a subscription with Kafka's tool, and returns the output. */
async function keepSubscription({ bootstrap }: BrokerProcess) {
  const tool = async (...args: string[]) => {
    const { code, stdout } = await kafkaTool('kafka-client-metrics', [
      '--bootstrap-server',
      bootstrap,
      ...args,
    ])
    return { code, lines: stdout.trim().split('\n').toSorted() }
  }
  const alter = [
    '--alter',
    '--name',
    'mine',
    '--metrics',
    'org.apache.kafka.producer.',
    '--interval',
    '60000',
  ]
  return [
    await tool('--list'),
    await tool(...alter, '--match', 'client_id=a.*,client_software_name=apache-kafka-java'),
    await tool('--list'),
    await tool('--describe', '--name', 'mine'),
    await tool(...alter, '--match', 'client_colour=red'),
    await tool('--delete', '--name', 'mine'),
    await tool('--list'),
  ]
}

test("subscriptions can be managed with Kafka's tool", { timeout: 300_000 }, () =>
  expectAnswerOf('kafka', 'subscriptions', kind => keepSubscription(brokers.get(kind)!)),
)

test('metrics of a Java producer and consumer are on /metrics', { timeout: 300_000 }, async () => {
  const ids = new Map<BrokerKind, { producer: string; consumer: string; sent: number }>()
  for (const [kind, { bootstrap }] of brokers) {
    const stdout = await runOrThrow('java', javaArguments(source('Clients.java'), [bootstrap]), {
      timeoutMs: 120_000,
    })
    ids.set(kind, JSON.parse(stdout.trim().split('\n').at(-1)!))
  }
  for (const { producer, consumer } of ids.values()) {
    expect(producer).toMatch(/^[\w-]{22}$/)
    expect(consumer).not.toBe(producer)
  }
  const ours = ids.get('loggerhead')!
  const text = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text()
  const metrics = readPrometheusText(text)
  const sampleOf = (name: string, labels: Record<string, string>) =>
    metrics
      .get(name)
      ?.samples.find(one => Object.entries(labels).every(([label, value]) => one.labels[label] === value))
  const producer = {
    client_id: 'pushing-producer',
    client_instance_id: ours.producer,
    client_software_name: 'apache-kafka-java',
    client_software_version: kafkaVersion,
  }
  const sent = sampleOf('kafka_client_producer_record_send_total', producer)
  expect(metrics.get('kafka_client_producer_record_send_total')?.kind).toBe('counter')
  // A client normally pushes its metrics one last time when it is closed. If another push is in progress at
  // that moment, the client omits the last push, and the total does not include the newest records.
  expect(sent?.value).toBeGreaterThan(ours.sent / 2)
  expect(sent?.value).toBeLessThanOrEqual(ours.sent)
  expect(sampleOf('kafka_client_producer_connection_creation_total', producer)?.value).toBeGreaterThan(0)
  const consumer = {
    client_id: 'pushing-consumer',
    client_instance_id: ours.consumer,
    group_id: 'pushing-group',
  }
  expect(sampleOf('kafka_client_consumer_poll_idle_ratio_avg', consumer)).toBeDefined()
  expect([...metrics.keys()].filter(name => name.startsWith('kafka_client_')).length).toBeGreaterThan(30)
})
