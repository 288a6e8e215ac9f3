/**
 * Uses the schema registry through four clients. They log in with a password, their records go through
 * topics that check them, and each client reads what the others have written.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { goMissing } from '../../test/support/harness/go.ts'
import { freePort } from '../../test/support/harness/process.ts'
import { createTopic, errorOf, withProducer } from '../kafkajs/client.ts'
import { pythonMissing } from '../support/python.ts'
import {
  type Client,
  type Format,
  formats,
  ID_HEADER,
  money,
  type Serialized,
  schemaOfOrders,
  type Writing,
} from './clients/client.ts'
import { confluentJavaScript, kafkajs } from './clients/node-clients.ts'
import { startGo, startPython } from './clients/programs.ts'
import { type Registry, startRegistry } from './servers.ts'

const KAFKAJS = '@kafkajs/confluent-schema-registry'
const login = { username: 'shop', password: 'a secret' }
const order = { item: 'tea', price: { cents: 250 } }

const missing = goMissing ?? pythonMissing
if (missing) console.error(`SKIPPED the clients of the schema registry: ${missing}`)

const starts: Record<string, (logFile: string) => Promise<Client>> = {
  [KAFKAJS]: async () => kafkajs,
  '@confluentinc/schemaregistry': async () => confluentJavaScript,
  'confluent-kafka': startPython,
  'franz-go': startGo,
}
const names = Object.keys(starts)

const clients = new Map<string, Client>()
let registry: Registry
let kafka: Kafka
let folder: string
let topics = 0

describe.skipIf(missing)('clients of the schema registry', () => {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'loggerhead-registry-'))
    const start = async (name: string) => clients.set(name, await starts[name]!(join(folder, 'clients.log')))
    await Promise.all([startBrokerWithLogins(), ...names.map(start)])
    for (const schemaType of formats)
      await register(money[schemaType].name, { schemaType, schema: money[schemaType].schema })
  }, 600_000)

  afterAll(async () => {
    await registry?.remove()
    await rm(folder, { recursive: true, force: true })
  })

  describe.each(names)('%s', name => {
    const serialize = (job: Writing) => clients.get(name)!.serialize(job)

    describe.each(formats)('with %s', format => {
      // This client leaves out the indexes of the message, which the others and a check of payloads need.
      const isStandard = !(name === KAFKAJS && format === 'PROTOBUF')

      test('registers a schema with a reference, and writes a record that the clients read', async () => {
        const job = await newJob(format, { checksPayload: isStandard })
        const record = await serialize(job)
        await produce(job.topic, record)
        await expectOrder(isStandard ? names : [name], job, record)
      })

      if (name !== KAFKAJS)
        test('names the schema by its GUID in a header', async () => {
          const job = { ...(await newJob(format)), useHeader: true }
          const record = await serialize(job)
          expect(record.header).toBeDefined()
          await produce(job.topic, record)
          await expectOrder(
            names.filter(other => other !== KAFKAJS),
            job,
            record,
          )
        })

      test('without auto.register.schemas, writes only once the schema is registered', async () => {
        const job = { ...(await newJob(format)), autoRegister: false }
        await expect(serialize(job)).rejects.toSatisfy(hasStatus(404))
        const id = await register(`${job.topic}-value`, schemaOfOrders(format))
        expect(Buffer.from((await serialize(job)).value, 'base64').readInt32BE(1)).toBe(id)
      })
    })

    test('is refused with a wrong password', async () => {
      const job = { ...(await newJob('AVRO')), password: 'wrong' }
      await expect(serialize(job)).rejects.toSatisfy(hasStatus(401))
    })
  })

  test.each(formats)(
    'a topic refuses a record of %s that is cut short, or has the schema of another topic',
    async format => {
      const [job, other] = [await newJob(format), await newJob(format)]
      const { value } = await confluentJavaScript.serialize(job)
      const cut = Buffer.from(value, 'base64').subarray(0, -1).toString('base64')
      expect(await errorOf(produce(job.topic, { value: cut }))).toBe('INVALID_RECORD')
      expect(await errorOf(produce(other.topic, { value }))).toBe('INVALID_RECORD')
    },
  )
})

/** Starts a broker on which only `login` has any rights. */
async function startBrokerWithLogins(): Promise<void> {
  const address = `127.0.0.1:${await freePort()}`
  const settings = {
    'loggerhead.users': `${login.username}:${login.password}`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': `User:${login.username}`,
  }
  registry = await startRegistry(1, { settings, listeners: [`SASL_PLAINTEXT://${address}`] })
  kafka = new Kafka({
    brokers: [address],
    sasl: { mechanism: 'scram-sha-512', ...login },
    logLevel: logLevel.NOTHING,
  })
}

/** Creates a topic that checks its records, and returns a job for it. */
async function newJob(format: Format, { checksPayload = true } = {}): Promise<Writing> {
  const topic = `orders-${++topics}`
  await createTopic(kafka, topic, 1, {
    'confluent.value.schema.validation': 'true',
    'loggerhead.schema.validation.payload': String(checksPayload),
  })
  return { url: registry.urls[0]!, ...login, topic, format, order, autoRegister: true, useHeader: false }
}

async function register(subject: string, schema: object): Promise<number> {
  const authorization = `Basic ${btoa(`${login.username}:${login.password}`)}`
  const response = await fetch(`${registry.urls[0]}/subjects/${subject}/versions`, {
    method: 'POST',
    headers: { authorization, 'content-type': 'application/json' },
    body: JSON.stringify(schema),
  })
  expect(response.status).toBe(200)
  return ((await response.json()) as { id: number }).id
}

function produce(topic: string, { value, header }: Serialized): Promise<unknown> {
  const headers = header ? { [ID_HEADER]: Buffer.from(header, 'base64') } : {}
  const messages = [{ value: Buffer.from(value, 'base64'), headers }]
  return withProducer(kafka, producer => producer.send({ topic, messages }))
}

async function expectOrder(readers: readonly string[], { url, topic, format }: Writing, record: Serialized) {
  for (const reader of readers)
    expect(
      await clients.get(reader)!.deserialize({ url, ...login, topic, format, ...record }),
      reader,
    ).toEqual(order)
}

/** The clients for Node have the status in a field of the error, and the programs in its text. */
const hasStatus = (wanted: number) => (error: Error & { status?: number }) =>
  error.status === wanted || new RegExp(`status (?:code )?${wanted}`).test(error.message)
