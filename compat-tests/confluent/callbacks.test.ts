/** Tests the callback API of Confluent's client, which is that of node-rdkafka. */
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import type * as Confluent from '@confluentinc/kafka-javascript'
import { onTestFinished } from 'vitest'
import { until } from '../../test/support/harness/process.ts'
import { type Scene, suite } from '../support/scenario.ts'
import { confluent, confluentMissing, errorOf, nameOf, numbered } from './client.ts'

const timeoutMs = 20_000

/** Returns the result that `call` passes to its callback. */
const called = <Result = unknown>(call: (done: (error: unknown, result?: Result) => void) => unknown) =>
  new Promise<Result>((resolve, reject) =>
    call((error, result) => (error ? reject(error) : resolve(result!))),
  )

const configOf = ({ bootstrap }: Scene) => ({ 'bootstrap.servers': bootstrap, log_level: 0 })
const consumerConfigOf = (fixture: Scene) => ({
  ...configOf(fixture),
  'group.id': fixture.name(),
  'enable.auto.commit': false,
  'fetch.wait.max.ms': 50,
})
const fromBeginning = { 'auto.offset.reset': 'earliest' } as const

/** Connects a client, and disconnects it at the end of the test. */
async function connected<Client extends Confluent.Producer | Confluent.KafkaConsumer>(client: Client) {
  await called(done => client.connect({}, done))
  onTestFinished(async () => void (await called(done => client.disconnect(done))))
  return client
}

function adminOf(fixture: Scene): Confluent.IAdminClient {
  const admin = confluent.AdminClient.create(configOf(fixture))
  onTestFinished(() => admin.disconnect())
  return admin
}

/** Returns a producer, and a function that resolves with the delivery reports of the values that it sends. */
async function producerOf(fixture: Scene, config: Confluent.ProducerGlobalConfig = {}, acks = -1) {
  const producer = await connected(
    new confluent.Producer({ ...configOf(fixture), dr_cb: true, ...config }, { acks }),
  )
  producer.setPollInterval(10)
  const reports: (number | string)[] = []
  producer.on('delivery-report', (error, { offset }) => reports.push(error ? nameOf(error) : offset))
  const send = async (values: string[]) => {
    for (const value of values) producer.produce(fixture.name(), 0, Buffer.from(value))
    await until('the delivery reports', () => reports.length === values.length)
    return reports.splice(0)
  }
  return { producer, send }
}

/** Returns a member of the scenario's group, and a function that reads the next records of its topic. */
async function join(fixture: Scene, config: Confluent.ConsumerGlobalConfig = {}) {
  const consumer = new confluent.KafkaConsumer({ ...consumerConfigOf(fixture), ...config }, fromBeginning)
  await connected(consumer)
  consumer.setDefaultConsumeTimeout(50)
  consumer.subscribe([fixture.name()])
  const read = async (count: number) => {
    const messages: Confluent.Message[] = []
    await until(`${count} records`, async () => {
      messages.push(
        ...(await called<Confluent.Message[]>(done => consumer.consume(count - messages.length, done))),
      )
      return messages.length === count
    })
    return messages
  }
  const committed = async () => {
    const partitions = [{ topic: fixture.name(), partition: 0 }]
    const offsets = await called<Confluent.TopicPartitionOffset[]>(done =>
      consumer.committed(partitions, timeoutMs, done),
    )
    return offsets[0]!.offset
  }
  return { consumer, read, committed }
}

const shown = (messages: Confluent.Message[]) => messages.map(({ offset, value }) => `${offset}: ${value}`)

/** Creates the topic of a scenario, and waits until it has a leader. Apache Kafka responds before that. */
async function createTopic(fixture: Scene, config: Record<string, string> = {}): Promise<string> {
  const [admin, topic] = [adminOf(fixture), fixture.name()]
  await called(done => admin.createTopic({ topic, num_partitions: 1, replication_factor: 1, config }, done))
  const end = [{ topic, partition: 0, offset: confluent.OffsetSpec.LATEST }]
  await until(
    `topic ${topic}`,
    async () => !(await errorOf(called(done => admin.listOffsets(end, {}, done)))),
  )
  return topic
}

suite(
  'confluent-callbacks',
  scenario => {
    scenario('extends a topic, and reports errors of the admin client', async fixture => {
      const [admin, topic] = [adminOf(fixture), await createTopic(fixture)]
      const create = (fields: Partial<Confluent.NewTopic>) =>
        errorOf(
          called(done =>
            admin.createTopic({ topic, num_partitions: 1, replication_factor: 1, ...fields }, done),
          ),
        )
      const extend = (count: number) => errorOf(called(done => admin.createPartitions(topic, count, done)))
      return {
        extended: await extend(3),
        shrunk: await extend(2),
        again: await create({}),
        tooManyReplicas: await create({ topic: fixture.name('replicas'), replication_factor: 9 }),
        unknownSetting: await create({ topic: fixture.name('setting'), config: { colour: 'blue' } }),
        deleted: await errorOf(called(done => admin.deleteTopic(topic, done))),
      }
    })

    for (const acks of [0, 1, -1])
      scenario(`gets delivery reports with acks ${acks < 0 ? 'all' : acks}`, async fixture => {
        await createTopic(fixture)
        const reports = await (await producerOf(fixture, {}, acks)).send(numbered(5))
        // Without a response, the client knows no offsets.
        const offsets = acks === 0 ? reports.map(report => typeof report) : reports
        return { offsets, records: shown(await (await join(fixture)).read(5)) }
      })

    scenario('gets a delivery report for a record that the topic refuses', async fixture => {
      await createTopic(fixture, { 'cleanup.policy': 'compact', 'max.message.bytes': '1000' })
      const { send } = await producerOf(fixture)
      return { withoutKey: await send(['v']), tooLarge: await send(['x'.repeat(2_000)]) }
    })

    scenario('commits with a call that blocks, and with one that does not', async fixture => {
      await createTopic(fixture)
      await (await producerOf(fixture)).send(numbered(5))
      const { consumer, read, committed } = await join(fixture)
      const messages = await read(5)
      consumer.commitMessageSync(messages[1]!)
      const afterSync = await committed()
      consumer.commitMessage(messages[3]!)
      await until('the second commit', async () => (await committed()) !== afterSync)
      return { afterSync, afterAsync: await committed() }
    })

    scenario('reports the end of a partition, and its watermarks', async fixture => {
      const topic = await createTopic(fixture)
      await (await producerOf(fixture)).send(numbered(3))
      const { consumer } = await join(fixture, { 'enable.partition.eof': true })
      let end: Confluent.EofEvent | undefined
      consumer.on('partition.eof', event => (end = event))
      await until('the end', () => called(done => consumer.consume(10, done)).then(() => end))
      return {
        end,
        watermarks: await called(done => consumer.queryWatermarkOffsets(topic, 0, timeoutMs, done)),
      }
    })

    scenario('writes and reads with streams', async fixture => {
      const topic = await createTopic(fixture)
      const sink = confluent.createWriteStream(configOf(fixture), {}, { topic })
      await pipeline(Readable.from(numbered(5)), sink)
      const source = confluent.createReadStream(consumerConfigOf(fixture), fromBeginning, { topics: [topic] })
      return shown(await source.take(5).toArray())
    })

    scenario('aborts and commits transactions with offsets', async fixture => {
      const topic = await createTopic(fixture)
      const { producer, send } = await producerOf(fixture, { 'transactional.id': topic })
      await called(done => producer.initTransactions(timeoutMs, done))
      await called(done => producer.beginTransaction(done))
      await send(['first'])
      await called(done => producer.commitTransaction(timeoutMs, done))
      const { consumer, read, committed } = await join(fixture)
      const records = await read(1)
      const offsets = []
      for (const end of ['abortTransaction', 'commitTransaction'] as const) {
        await called(done => producer.beginTransaction(done))
        await send([end])
        await called(done =>
          producer.sendOffsetsToTransaction(consumer.position(), consumer, timeoutMs, done),
        )
        await called(done => producer[end](timeoutMs, done))
        offsets.push((await committed()) ?? null)
      }
      return { offsets, records: shown([...records, ...(await read(1))]) }
    })
  },
  confluentMissing,
)
