/**
 * Tests what applications see while the broker's disk is full, and after there is free space again. Producers
 * wait, and then continue by themselves. Consumers can read all the time. An operator can free space by
 * deleting a topic. The tests run only against Loggerhead, because Apache Kafka exits if its disk is full.
 */
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createTopic as createRawTopic, produce } from '../../test/support/clients/requests.ts'
import { Connection, recordBatch } from '../../test/support/clients/wire.ts'
import { type BrokerProcess, startBroker } from '../../test/support/harness/broker.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { launchLines, sleep, until } from '../../test/support/harness/process.ts'
import { SmallDisk } from '../../test/support/harness/small-disk.ts'
import {
  type Client,
  connectClient,
  consume,
  createTopic,
  withAdmin,
  withProducer,
} from '../kafkajs/client.ts'

const diskMegabytes = 96
/**
 * Number of free bytes after a test has filled the disk. The broker keeps more space than this in reserve, so
 * it refuses the records of producers. The space is enough for the records that the broker writes itself.
 */
const leftBytes = 5 << 20
const settings = { 'loggerhead.disk.reserve.ratio': '0.1', 'loggerhead.journal.bytes': `${8 << 20}` }
/**
 * Time limit for a producer to continue after there is free space again. The broker notices free space within
 * a second. The rest is a margin for a busy machine and for the client's delays between retries.
 */
const resumeMs = 10_000
const storageError = 56

const obstacle = await SmallDisk.obstacle('tmpfs')
if (obstacle) console.log(`SKIPPED full disk: NOT TESTED HERE: no tmpfs can be mounted (${obstacle})`)

describe.skipIf(obstacle !== undefined)('a full disk', { timeout: 90_000 }, () => {
  let disk: SmallDisk
  let broker: BrokerProcess

  beforeAll(async () => {
    disk = await SmallDisk.create('tmpfs', diskMegabytes)
    const folder = `${disk.mountPoint}/broker`
    broker = await startBroker('loggerhead', { folder, settings, logFile: `${disk.mountPoint}.log` })
  })

  afterAll(async () => {
    await broker?.remove()
    await disk?.remove()
  })

  /**
   * Fills the disk until the broker refuses the records of producers. The broker can still store committed
   * offsets.
   */
  async function fill(): Promise<void> {
    await disk.fill(leftBytes)
    const connection = await Connection.open(broker.host, broker.port)
    await createRawTopic(connection, 'probe', 1)
    const send = () => produce(connection, { topic: 'probe', partition: 0 }, recordBatch([{ value: null }]))
    await until('a producer to be refused', async () => (await send()).errorCode === storageError)
    connection.close()
  }

  test('is an error for a kafkajs producer without retries', async () => {
    const client = connectClient(broker.bootstrap)
    await createTopic(client, 'told')
    await fill()
    const retry = { retries: 0 }
    const sent = withProducer(client, one => one.send({ topic: 'told', messages: [{ value: 'x' }] }), {
      retry,
    })
    await expect(sent).rejects.toMatchObject({
      message: expect.stringMatching(/disk error|KAFKA_STORAGE_ERROR/i),
    })
    await disk.free()
  })

  test.each([false, true])(
    'makes a kafkajs producer (idempotent: %s) wait and continue by itself, while consumers read',
    async idempotent => {
      const client = connectClient(broker.bootstrap)
      const topic = `waits-${idempotent}`
      await createTopic(client, topic)
      const values = Array.from({ length: 40 }, (_, index) => `${index}`)
      const retry = { initialRetryTime: 100, maxRetryTime: 500, retries: 100 }
      const send = async (one: Pick<ReturnType<Client['producer']>, 'send'>, value: string) =>
        void (await one.send({ topic, messages: [{ value }] }))
      await withProducer(
        client,
        async producer => {
          for (const value of values.slice(0, 20)) await send(producer, value)
          await fill()
          let isSent = false
          const waiting = send(producer, values[20]!).then(() => (isSent = true))
          const read = await consume(client, { topic, count: 20, groupId: `${topic}-while-full` })
          expect(read.map(({ value }) => value)).toEqual(values.slice(0, 20))
          await sleep(500)
          expect(isSent).toBe(false)
          await disk.free()
          const began = performance.now()
          await waiting
          expect(performance.now() - began).toBeLessThan(resumeMs)
          for (const value of values.slice(21)) await send(producer, value)
        },
        { idempotent, maxInFlightRequests: 1, retry },
      )
      const all = await consume(client, { topic, count: 40, groupId: `${topic}-after` })
      expect(all.map(({ value }) => value)).toEqual(values)
    },
  )

  test('ends when an operator deletes a topic', async () => {
    const client = connectClient(broker.bootstrap)
    await createTopic(client, 'large')
    await createTopic(client, 'waits')
    const messages = Array.from({ length: 8 }, () => ({ value: Buffer.alloc(100_000) }))
    await withProducer(client, async one => {
      for (let sent = 0; sent < 30; sent++) await one.send({ topic: 'large', messages })
    })
    await fill()
    const retry = { initialRetryTime: 100, maxRetryTime: 500, retries: 100 }
    await withProducer(
      client,
      async producer => {
        const waiting = producer.send({ topic: 'waits', messages: [{ value: 'x' }] })
        await sleep(500)
        const began = performance.now()
        await withAdmin(client, admin => admin.deleteTopics({ topics: ['large'] }))
        await waiting
        expect(performance.now() - began).toBeLessThan(resumeMs)
      },
      { retry },
    )
    await disk.free()
  })

  test('is an error for the Java client, which continues by itself too', async () => {
    await ensureKafkaJars()
    const program = fileURLToPath(new URL('FullDisk.java', import.meta.url))
    const lines: string[] = []
    const logFile = `${disk.mountPoint}.java.log`
    const java = launchLines('java', javaArguments(program, [broker.bootstrap]), logFile, line =>
      lines.push(line),
    )
    const said = (what: string) =>
      until(`the Java client to say ${what}`, () => {
        if (!java.isRunning && !lines.includes(what)) throw new Error(`it ended: ${lines.join('\n')}`)
        return lines.includes(what)
      })
    await said('ready')
    await fill()
    java.write('full\n')
    await said('waiting')
    await disk.free()
    java.write('free\n')
    expect(await java.ended).toBe(0)
    const answer = JSON.parse(lines.find(line => line.startsWith('{'))!)
    expect(answer).toMatchObject({
      'without retries': 'KafkaStorageException',
      'read while full': 20,
      'sent while full': 0,
      'offsets afterwards': [20, 21, 22, 23, 24],
      'read afterwards': 25,
    })
    expect(answer['ms until sent']).toBeLessThan(resumeMs)
  })
})
