/** Describes a proxy with its brokers, and reaches the brokers with Kafka's protocol. */
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { readRecords } from '../../src/protocol/record.ts'
import { batchBytesOf } from '../../src/protocol/record-batch.ts'
import { fetch as fetchBatches } from '../../test/support/clients/requests.ts'
import { Connection } from '../../test/support/clients/wire.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { ask, partitionsOf } from '../../test/support/harness/kraft-cluster.ts'
import { until } from '../../test/support/harness/process.ts'
import { GIVEN_TIMES_END_MS } from './comparable.ts'

export interface Stage {
  /** The addresses of the proxy. The requests go to all of them in turn. */
  readonly urls: readonly string[]
  readonly clusterId: string
  /** The brokers in the order of their ids, which begin at 1. */
  readonly brokers: readonly Endpoint[]
  /** Gets each request with its whole answer. */
  readonly trace?: (text: string) => void
}

/** Asks the proxy for the id of its cluster. */
export async function stageOf(urls: readonly string[], brokers: readonly Endpoint[]): Promise<Stage> {
  const { data } = (await (await fetch(`${urls[0]}/v3/clusters`)).json()) as {
    data: [{ cluster_id: string }]
  }
  return { urls, brokers, clusterId: data[0].cluster_id }
}

/** Creates a topic whose only replicas are on broker 1, so that one broker and three describe it alike. */
export async function createTopic(
  { brokers }: Stage,
  name: string,
  partitions: number,
  settings: Record<string, string>,
) {
  const assignments = Array.from({ length: partitions }, (_, partitionIndex) => ({
    partitionIndex,
    brokerIds: [1],
  }))
  const configs = Object.entries(settings).map(([setting, value]) => ({ name: setting, value }))
  const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await ask(brokers[0]!, CreateTopics, 7, { topics, timeoutMs: 30_000 })
  for (const broker of brokers) {
    const led = async () => (await partitionsOf(broker, name)).filter(({ leaderId }) => leaderId === 1)
    await until(`${name} to have its leaders`, async () => (await led()).length === partitions, 30_000, 5)
  }
}

/** Returns the records of a small topic. Bytes are shown as in a URL, but with all printable ASCII. */
export async function readTopic({ host, port }: Endpoint, topic: string): Promise<object[]> {
  const connection = await Connection.open(host, port)
  const records: object[] = []
  for (let partition = 0; ; partition++) {
    const { errorCode, bytes } = await fetchBatches(connection, { topic, partition }, 0)
    if (errorCode !== 0) break
    for (let at = 0; at < bytes.length; at += batchBytesOf(bytes, at))
      for (const { key, value, headers, timestamp } of readRecords(bytes, at))
        records.push({
          partition,
          key: shown(key),
          value: shown(value),
          ...(headers.length > 0 && {
            headers: headers.map(header => [shown(header.key), shown(header.value)]),
          }),
          ...(timestamp < GIVEN_TIMES_END_MS && { timestamp }),
        })
  }
  connection.close()
  return records
}

const shown = (bytes: Uint8Array | null) =>
  bytes &&
  Buffer.from(bytes)
    .toString('latin1')
    .replace(/[^ -$&-~]/g, byte => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`)
