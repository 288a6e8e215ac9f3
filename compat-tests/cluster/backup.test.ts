/**
 * Backs up a broker while producers of kafkajs write each transaction to two topics, and a large topic is
 * between these in the alphabet. Then restores it under a consumer that keeps running.
 */
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import kafkajs, { type Kafka } from 'kafkajs'
import { expect, test } from 'vitest'
import { isServing } from '../../test/support/harness/broker.ts'
import {
  freePort,
  type Launched,
  lastLines,
  launch,
  runOrThrow,
  until,
} from '../../test/support/harness/process.ts'

const program = fileURLToPath(new URL('../../bin/loggerhead.js', import.meta.url))
const PRODUCERS = 4
const MEGABYTES = 100
const WAIT_MS = 60_000

process.env.KAFKAJS_NO_PARTITIONER_WARNING = '1'

/** Starts a consumer with isolation level read_committed. Returns the values that it gets, as they arrive. */
async function consume(kafka: Kafka, groupId: string, stops: (() => Promise<void>)[]) {
  const values: Record<string, string[]> = { a: [], c: [] }
  const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 100, heartbeatInterval: 200 })
  stops.push(() => consumer.disconnect())
  await consumer.subscribe({ topics: ['a', 'c'], fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ topic, message }) => void values[topic]!.push(String(message.value)),
  })
  return values
}

/** Writes values to both topics, one transaction for each. */
async function transact(kafka: Kafka, transactionalId: string, values: Iterable<string>): Promise<void> {
  const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  for (const value of values) {
    const transaction = await producer.transaction()
    for (const topic of ['a', 'c']) await transaction.send({ topic, messages: [{ value }] })
    await transaction.commit()
  }
  await producer.disconnect()
}

async function fill(kafka: Kafka): Promise<void> {
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  await admin.createTopics({ topics: ['a', 'b', 'c'].map(topic => ({ topic })) })
  await producer.connect()
  const messages = [{ value: Buffer.alloc(500_000) }]
  for (let i = 0; i < 2 * MEGABYTES; i++) await producer.send({ topic: 'b', messages })
  await Promise.all([admin.disconnect(), producer.disconnect()])
}

test('a backup has whole transactions, and a consumer that lives through its restore misses nothing new', {
  timeout: 300_000,
}, async () => {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-backup-'))
  const [data, backup, port] = [join(folder, 'data'), join(folder, 'backup'), await freePort()]
  const retry = { retries: 100, maxRetryTime: 500 }
  const kafka = new kafkajs.Kafka({
    brokers: [`localhost:${port}`],
    logLevel: kafkajs.logLevel.NOTHING,
    retry,
  })
  const stops: (() => Promise<void>)[] = []
  let broker: Launched | undefined
  const start = async () => {
    const settings = [
      'loggerhead.kv.listeners=',
      'loggerhead.schemas.listeners=',
      'group.initial.rebalance.delay.ms=0',
    ].map(one => `--set=${one}`)
    const args = [program, 'start', '--data', data, `--port=${port}`, '--http-port=0', ...settings]
    broker = launch(process.execPath, args, join(folder, 'log'))
    const isUp = () => {
      if (!broker!.isRunning) throw new Error(`the broker has ended:\n${lastLines(join(folder, 'log'), 8)}`)
      return isServing('localhost', port)
    }
    await until('the broker', isUp, WAIT_MS)
  }
  try {
    await start()
    await fill(kafka)
    const survivor = await consume(kafka, 'survivor', stops)
    let isStopped = false
    function* valuesOf(producer: number) {
      for (let i = 0; !isStopped; i++) yield `${producer} ${i}`
    }
    const writing = Array.from({ length: PRODUCERS }, (_, i) => transact(kafka, `writer-${i}`, valuesOf(i)))
    await until('some transactions', () => survivor.c!.length >= 20, WAIT_MS)
    const promised = [...survivor.c!]
    await runOrThrow(process.execPath, [program, 'backup', backup, '--data', data], { timeoutMs: WAIT_MS })
    isStopped = true
    await Promise.all(writing)

    for (const name of ['first', 'second']) {
      await transact(kafka, 'writer-0', [`lost ${name}`])
      await until('the last records', () => survivor.c!.includes(`lost ${name}`), WAIT_MS)
      broker!.kill('SIGKILL')
      await broker!.ended
      await rm(data, { recursive: true })
      await cp(backup, data, { recursive: true })
      await start()
      await transact(kafka, 'newcomer', [name])
      const fresh = await consume(kafka, name, stops)
      const hasNew = ({ a, c }: typeof fresh) => a!.includes(name) && c!.includes(name)
      await until('both consumers to get the new records', () => hasNew(fresh) && hasNew(survivor), WAIT_MS)
      expect(fresh.a!.toSorted()).toEqual(fresh.c!.toSorted())
      expect(fresh.a).toEqual(expect.arrayContaining(promised))
    }
  } finally {
    await Promise.allSettled(stops.map(stop => stop()))
    broker?.kill('SIGKILL')
    await broker?.ended
    await rm(folder, { recursive: true, force: true })
  }
})
