/**
 * Starts consumers of the real clients, all in the same way. Those for Node run in this process. For each of
 * the other clients, one program runs all consumers, because it takes longer to start than a scenario runs.
 *
 * Such a program reads the lines `start ID TOPIC NAME=VALUE…` and `stop ID`, and ends with its input. It
 * prints `ID PARTITION OFFSET [NOTE]` for each record, and at last `ID stopped` or `ID failed REASON`.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Consumer } from '@platformatic/kafka'
import { goProgram } from '../../test/support/harness/go.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { lastLines, launchLines } from '../../test/support/harness/process.ts'
import { confluent } from '../confluent/client.ts'
import { connectClient } from '../kafkajs/client.ts'
import { ensurePython } from '../support/python.ts'

/** Settings by the names of Apache Kafka. kafkajs, platformatic and franz-go take only these three. */
export type Settings = Record<'bootstrap.servers' | 'group.id' | 'client.id', string> & Record<string, string>

export interface Listener {
  onRecord(partition: number, offset: number, note?: string): void
  onFailure(error: Error): void
}

/**
 * Starts a consumer. A topic that begins with `^` is a regular expression. Returns a function that lets the
 * consumer commit its offsets and leave.
 */
export type Client = (topic: string, settings: Settings, listener: Listener) => Promise<() => Promise<void>>

const here = (name: string) => join(import.meta.dirname, name)

export function program(commandOf: () => Promise<[command: string, args: string[]]>): Client {
  const consumers: (Listener & { onEnd(): void })[] = []
  const fail = (id: number, reason: string) => {
    consumers[id]!.onFailure(new Error(reason))
    consumers[id]!.onEnd()
  }
  const onLine = (line: string) => {
    const [id, word, offset, note] = line.split(' ')
    if (word === 'failed') fail(Number(id), line)
    else if (word === 'stopped') consumers[Number(id)]!.onEnd()
    else consumers[Number(id)]!.onRecord(Number(word), Number(offset), note)
  }
  const launch = async () => {
    const folder = mkdtempSync(join(tmpdir(), 'loggerhead-compat-consumers-'))
    process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
    const log = join(folder, 'consumers.log')
    const launched = launchLines(...(await commandOf()), log, onLine)
    void launched.ended.then(() => {
      for (const id of consumers.keys()) fail(id, `the program has ended\n${lastLines(log)}`)
    })
    return launched
  }
  let launching: ReturnType<typeof launch> | undefined
  return async (topic, settings, listener) => {
    launching ??= launch()
    const { write } = await launching
    const { promise: ended, resolve: onEnd } = Promise.withResolvers<void>()
    const id = consumers.push({ ...listener, onEnd }) - 1
    const words = Object.entries(settings).map(setting => setting.join('='))
    write(`start ${id} ${topic} ${words.join(' ')}\n`)
    return () => {
      write(`stop ${id}\n`)
      return ended
    }
  }
}

export const java = program(async () => {
  await ensureKafkaJars()
  return ['java', javaArguments(here('Consumers.java'), [])]
})

export const python = program(async () => [await ensurePython(), [here('confluent_consumers.py')]])

export const franzGo = program(async () => [await goProgram('franz-go', here('go')), []])

export const confluentNode: Client = async (topic, settings, { onRecord }) => {
  const kafkaJS = { groupId: settings['group.id'], logLevel: confluent.KafkaJS.logLevel.NOTHING }
  const reading = { 'auto.offset.reset': 'earliest', 'fetch.wait.max.ms': 100 } as const
  const consumer = new confluent.KafkaJS.Kafka().consumer({ ...settings, ...reading, kafkaJS })
  await consumer.connect()
  await consumer.subscribe({ topic })
  await consumer.run({ eachMessage: async ({ partition, message }) => onRecord(partition, +message.offset) })
  return () => consumer.disconnect()
}

export const platformatic: Client = async (topic, settings, { onRecord, onFailure }) => {
  const consumer = new Consumer({
    bootstrapBrokers: settings['bootstrap.servers'].split(','),
    clientId: settings['client.id'],
    groupId: settings['group.id'],
    groupProtocol: 'consumer',
    maxWaitTime: 100,
    autocommit: true,
  })
  const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest' })
  stream.on('data', ({ partition, offset }) => onRecord(partition, Number(offset))).on('error', onFailure)
  return async () => {
    await stream.close()
    await consumer.close()
  }
}

/** kafkajs knows only the classic protocol. */
export const kafkajs: Client = async (topic, settings, { onRecord }) => {
  const client = connectClient(settings['bootstrap.servers'], settings['client.id'])
  const consumer = client.consumer({
    groupId: settings['group.id'],
    heartbeatInterval: 200,
    maxWaitTimeInMs: 100,
  })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ partition, message }) => onRecord(partition, +message.offset) })
  return () => consumer.disconnect()
}
