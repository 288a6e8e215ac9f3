/**
 * Starts brokers in the test process, and sends requests to them through real sockets. After each test, all
 * its brokers and clients are closed.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ConnectionOptions } from 'node:tls'
import { onTestFinished } from 'vitest'
import type { Clock } from '../../src/base/clock.ts'
import { silentLogger } from '../../src/base/logger.ts'
import type { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { startEmbeddedBroker } from '../../src/embedded/embedded-broker.ts'
import { type BrokerOptions, createBroker, type EmbeddedBroker } from '../../src/index.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { type BatchOptions, buildBatch, readRecords } from '../../src/protocol/record.ts'
import { batchPositions } from '../../src/protocol/record-batch.ts'
import { RawClient } from './raw-client.ts'

export interface LiveBroker {
  broker: EmbeddedBroker
  client: RawClient
  /** Opens another connection, with TLS if there are options for it. */
  connect(tls?: ConnectionOptions): Promise<RawClient>
}

const open: { close(): Promise<void> }[] = []

async function closeAll(): Promise<void> {
  for (const one of open.splice(0).reverse()) await one.close()
}

/** Starts a broker. If a test passes a disk, the test can make this disk slow or make it fail. */
export async function startLiveBroker(
  options: BrokerOptions = {},
  disk?: MemoryDisk,
  clock?: Clock,
): Promise<LiveBroker> {
  const local = { host: '127.0.0.1', ...options }
  const broker = disk
    ? await startEmbeddedBroker(local, {
        ...nodeWorld(),
        ...(clock && { clock }),
        disk,
        logger: silentLogger,
      })
    : await createBroker(local)
  open.push(broker)
  onTestFinished(closeAll)
  const connect = async (tls?: ConnectionOptions) => {
    const client = await RawClient.connect(broker.port, '127.0.0.1', tls)
    open.push(client)
    return client
  }
  return { broker, client: await connect(), connect }
}

/** Creates a folder. The folder is removed after the test, when its brokers have closed. */
export async function temporaryFolder(): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'loggerhead-test-'))
  // A process that the test has just killed may still create a file.
  open.unshift({ close: () => rm(path, { recursive: true, force: true, maxRetries: 5 }) })
  onTestFinished(closeAll)
  return path
}

export async function createTopic(
  client: RawClient,
  name: string,
  { partitions = 1, configs = {} }: { partitions?: number; configs?: { [name: string]: string } } = {},
) {
  const answer = await client.request(CreateTopics, 5, {
    topics: [
      {
        name,
        numPartitions: partitions,
        replicationFactor: 1,
        assignments: [],
        configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
      },
    ],
    timeoutMs: 1_000,
  })
  return answer.topics[0]!
}

/** Sends one batch to a partition, and returns the result for this partition. */
export async function produce(
  client: RawClient,
  topic: string,
  records: Buffer | readonly string[],
  options: { partition?: number; acks?: number; batch?: BatchOptions; version?: number } = {},
) {
  const { partition = 0, acks = -1, batch, version = 9 } = options
  const timestamp = Date.now()
  const bytes = Buffer.isBuffer(records)
    ? records
    : buildBatch(
        records.map(value => ({ value, timestamp })),
        batch,
      )
  const answer = await client.request(Produce, version, {
    acks,
    timeoutMs: 5_000,
    topicData: [{ name: topic, partitionData: [{ index: partition, records: bytes }] }],
  })
  return answer.responses[0]!.partitionResponses[0]!
}

/** Sends one Fetch request for a partition, and returns the result for this partition. */
export async function fetchOnce(
  client: RawClient,
  topic: string,
  offset: number,
  options: {
    partition?: number
    maxBytes?: number
    maxWaitMs?: number
    minBytes?: number
    version?: number
  } = {},
) {
  const { partition = 0, maxBytes = 1 << 20, maxWaitMs = 0, minBytes = 1, version = 11 } = options
  const answer = await client.request(Fetch, version, {
    maxWaitMs,
    minBytes,
    maxBytes: 50 << 20,
    topics: [{ topic, partitions: [{ partition, fetchOffset: offset, partitionMaxBytes: maxBytes }] }],
  })
  return answer.responses[0]!.partitions[0]!
}

/**
 * Returns the values of all records from an offset to the end of a partition. Sends several Fetch requests if
 * necessary.
 */
export async function fetchAll(
  client: RawClient,
  topic: string,
  offset = 0,
  partition = 0,
): Promise<string[]> {
  const values: string[] = []
  for (let next = offset; ; ) {
    const { records, errorCode, highWatermark } = await fetchOnce(client, topic, next, { partition })
    if (errorCode !== 0) throw new Error(`fetch answers ${errorCode}`)
    const found = recordsOf(records).filter(record => record.offset >= next)
    values.push(...found.map(record => record.value?.toString() ?? 'null'))
    next = (found.at(-1)?.offset ?? next - 1) + 1
    if (next >= highWatermark || found.length === 0) return values
  }
}

/** Returns all records of the batches in a fetch response. */
export function recordsOf(bytes: Buffer | null): ReturnType<typeof readRecords> {
  if (!bytes) return []
  return [...batchPositions(bytes)].flatMap(at => readRecords(bytes, at))
}

export function valuesOf(bytes: Buffer | null): string[] {
  return recordsOf(bytes).map(record => record.value?.toString() ?? 'null')
}
