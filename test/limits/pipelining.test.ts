/**
 * @module-tag system
 */
import { connect } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Decompressor } from '../../src/protocol/decompressor.ts'
import { encodeRequest } from '../../src/protocol/header.ts'
import { ListOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { createTopic, produce, startLiveBroker } from '../support/fixtures/live-broker.ts'

const decompressing = () =>
  buildBatch([{ value: Buffer.alloc(300_000), timestamp: Date.now() }], { compression: 'gzip' })

test.each([
  ['many partitions', 130, () => buildBatch([{ value: 'v', timestamp: Date.now() }])],
  ['batches that inflate', 1, decompressing],
])(
  'a producer with acks=0 and %s loses nothing by leaving at once',
  { tags: 'system' },
  async (_, partitions, build) => {
    const { broker, client } = await startLiveBroker()
    await createTopic(client, 't', { partitions })
    const partitionData = Array.from({ length: partitions }, (_, index) => ({ index, records: build() }))
    const request = { acks: 0, timeoutMs: 1_000, topicData: [{ name: 't', partitionData }] }
    const frame = encodeRequest(Produce, 9, { correlationId: 1, clientId: 'c' }, request)
    connect(broker.port, '127.0.0.1').end(Buffer.concat(Array(20).fill(frame).flat()))
    const topics = [{ name: 't', partitions: [{ partitionIndex: partitions - 1, timestamp: -1 }] }]
    const endOffset = async () =>
      (await client.request(ListOffsets, 6, { replicaId: -1, topics })).topics[0]!.partitions[0]!.offset
    await expect.poll(endOffset, { timeout: 10_000 }).toBe(20)
  },
)

test('a connection puts only a few batches in the queue for decompression, and they keep their order', async () => {
  const { client } = await startLiveBroker({ topics: ['t'] })
  const inflate = vi.spyOn(Decompressor.prototype, 'decompress')
  onTestFinished(() => inflate.mockRestore())
  const batch = decompressing()
  const results = client.together(() => Array.from({ length: 40 }, () => produce(client, 't', batch)))
  await results[0]
  expect(inflate.mock.calls.length).toBeLessThanOrEqual(15)
  expect((await Promise.all(results)).map(({ baseOffset }) => baseOffset)).toEqual([...results.keys()])
})
