/** Hostile contents of record batches, which the message schemas describe only as bytes. */
import { once } from 'node:events'
import { connect } from 'node:net'
import { Compression, compress } from '../../src/protocol/compression.ts'
import { encodeRequest } from '../../src/protocol/header.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { ListOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { withRecords } from '../../src/protocol/record.ts'
import { batchOfHeaders, batchOfRecords } from '../support/fixtures/dense-batches.ts'
import type { ProbedBroker } from './probed-broker.ts'
import type { HostileSuite } from './suite.ts'

const HEADER = { correlationId: 1, clientId: 'hostile' }
const TOPICS = {
  wide: { numPartitions: 300 },
  searched: { numPartitions: 1, configs: [{ name: 'retention.ms', value: '-1' }] },
  compacted: { numPartitions: 1, configs: [{ name: 'cleanup.policy', value: 'compact' }] },
  converted: { numPartitions: 20, configs: [{ name: 'compression.type', value: 'lz4' }] },
}

const REQUESTS: Record<string, () => Buffer[]> = {
  'ListOffsets to the last of 400,000 records': () => {
    const topics = [{ name: 'searched', partitions: [{ partitionIndex: 0, timestamp: 2 }] }]
    return encodeRequest(ListOffsets, 7, HEADER, { replicaId: -1, topics })
  },
  'Produce of 9,000 batches with 125,000 headers': () => produceOf('wide', batchOfHeaders(125_000), 9_000),
  'Produce of 9,000 batches for unknown partitions': () =>
    produceOf('wide', batchOfHeaders(125_000), 9_000, Infinity),
  'Produce of 16 million headers': () => produceOf('wide', batchOfHeaders(16e6)),
  'Produce of uncompressed headers': () => produceOf('wide', batchOfHeaders(500_000, {})),
  'Produce of 400,000 invalid records': () => produceOf('compacted', batchOfRecords(400_000)),
  'Produce of batches that the topic converts': () => produceOf('converted', batchOfHeaders(120_000), 20),
  'Produce of tiny Snappy blocks': () => {
    const head = compress(Compression.snappy, Buffer.alloc(0))
    const blocks = Buffer.concat([head, Buffer.alloc(7 * 9_000, '00000003010061', 'hex')])
    return produceOf('wide', withRecords(batchOfHeaders(0), Compression.snappy, blocks), 15)
  },
}

export const batchSuite: HostileSuite = {
  name: 'batches',
  options: () => ({}),
  async generate(broker) {
    const topics = Object.entries(TOPICS).map(([name, topic]) => ({
      name,
      replicationFactor: 1,
      assignments: [],
      configs: [],
      ...topic,
    }))
    await exchange(broker, encodeRequest(CreateTopics, 5, HEADER, { topics, timeoutMs: 60_000 }))
    await exchange(broker, produceOf('searched', batchOfRecords(400_000)))
    return Object.entries(REQUESTS).map(([name, build]) => {
      let frame: Buffer[] | undefined
      const send = (signal: AbortSignal) => {
        frame ??= [Buffer.concat(build())]
        return exchange(broker, frame, signal)
      }
      return { name, send }
    })
  },
}

function produceOf(
  name: keyof typeof TOPICS,
  records: Buffer,
  length = 1,
  partitions = TOPICS[name].numPartitions,
): Buffer[] {
  const partitionData = Array.from({ length }, (_, index) => ({ index: index % partitions, records }))
  return encodeRequest(Produce, 9, HEADER, {
    acks: 1,
    timeoutMs: 30_000,
    topicData: [{ name, partitionData }],
  })
}

async function exchange({ host, port }: ProbedBroker, frame: Buffer[], signal?: AbortSignal): Promise<void> {
  const socket = connect({ host, port, signal })
  for (const part of frame) socket.write(part)
  await once(socket, 'readable').finally(() => socket.destroy())
}
