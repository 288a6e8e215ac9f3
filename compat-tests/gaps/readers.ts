/** The clients of the suite. Each reads some topics from their start, once for each run. */
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { Consumer, stringDeserializers } from '@platformatic/kafka'
import { readBounds } from '../../src/client/offsets.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { goMissing, goProgram } from '../../test/support/harness/go.ts'
import { ensureKafkaJars, javaArguments } from '../../test/support/harness/kafka-jars.ts'
import { launchLines } from '../../test/support/harness/process.ts'
import { connectClient } from '../kafkajs/client.ts'
import type { Command } from '../support/programs.ts'
import { ensurePython, pythonMissing } from '../support/python.ts'
import type { Stage } from './stage.ts'

export interface Run {
  /** The client id. */
  readonly id: string
  readonly isolation: 'read_committed' | 'read_uncommitted'
  /** The limit for each partition of a response. */
  readonly bytes: number
}

interface Reading {
  readonly stage: Stage
  readonly topics: string[]
  note(id: string, topic: string, value: unknown): void
}

/** Starts consumers, which end with the stage. */
type Start = (reading: Reading, runs: readonly Run[]) => Promise<unknown>

const here = (name: string) => fileURLToPath(new URL(name, import.meta.url))

export const readers: readonly { name: string; start: Start; missing?: string | undefined }[] = [
  { name: 'kafkajs', start: inProcess(startKafkajs) },
  {
    name: 'librdkafka',
    start: asProgram(async () => [await ensurePython(), here('read_topics.py')]),
    missing: pythonMissing,
  },
  { name: 'java', start: asProgram(javaCommand) },
  {
    name: 'franz-go',
    start: asProgram(async () => [await goProgram('franz-go', here('go'))]),
    missing: goMissing,
  },
  { name: 'platformatic', start: inProcess(startPlatformatic) },
  { name: 'loggerhead', start: inProcess(startOwn) },
]

function inProcess(start: (reading: Reading, run: Run) => Promise<void>): Start {
  return (reading, runs) => Promise.all(runs.map(run => start(reading, run)))
}

/** A program takes `ADDRESS TOPIC,… ID,ISOLATION,BYTES…`, and prints `ID TOPIC VALUE` for each record. */
function asProgram(commandOf: () => Promise<Command>): Start {
  return async ({ stage, topics, note }, runs) => {
    const [command, ...args] = await commandOf()
    args.push(
      stage.address,
      topics.join(),
      ...runs.map(({ id, isolation, bytes }) => [id, isolation, bytes].join()),
    )
    const program = launchLines(command, args, join(stage.folder, 'programs.log'), line =>
      note(...(line.split(' ') as [string, string, string])),
    )
    stage.defer(() => program.kill('SIGKILL'))
  }
}

async function javaCommand(): Promise<Command> {
  await ensureKafkaJars()
  return ['java', ...javaArguments(here('ReadTopics.java'), [])]
}

async function startKafkajs({ stage, topics, note }: Reading, { id, isolation, bytes }: Run): Promise<void> {
  const consumer = connectClient(stage.address, id).consumer({
    groupId: id,
    readUncommitted: isolation === 'read_uncommitted',
    maxBytesPerPartition: bytes,
    maxWaitTimeInMs: 500,
  })
  stage.defer(() => consumer.disconnect())
  await consumer.subscribe({ topics, fromBeginning: true })
  await consumer.run({
    autoCommit: false,
    eachMessage: async ({ topic, message }) => note(id, topic, message.value),
  })
}

async function startPlatformatic(
  { stage, topics, note }: Reading,
  { id, isolation, bytes }: Run,
): Promise<void> {
  const consumer = new Consumer({
    bootstrapBrokers: [stage.address],
    clientId: id,
    groupId: id,
    deserializers: stringDeserializers,
  })
  stage.defer(() => consumer.close(true))
  const stream = await consumer.consume({
    topics,
    mode: 'earliest',
    autocommit: false,
    isolationLevel: isolation === 'read_committed' ? 1 : 0,
    maxBytesPerPartition: bytes,
    maxWaitTime: 500,
  })
  stream.on('data', ({ topic, value }) => note(id, topic, value))
}

async function startOwn({ stage, topics, note }: Reading, { id, isolation, bytes }: Run): Promise<void> {
  const client = stage.connect(id)
  await client.refresh(topics)
  const bounds = await readBounds(
    client,
    topics.map(topic => ({ topic, partition: 0 })),
  )
  const reader = new PartitionFetcher(
    client,
    bounds.map(({ topic, partition, start }) => ({ topic, partition, offset: start, endOffset: Infinity })),
    {
      isolation: isolation === 'read_committed' ? 'read-committed' : 'read-uncommitted',
      partitionBytesMax: bytes,
    },
  )
  const read = async () => {
    for await (const { topic, records } of reader.batches())
      for (const { value } of records) note(id, topic, value)
  }
  const reading = read()
  stage.defer(async () => {
    reader.stop()
    await reading
    await client.close()
  })
}
