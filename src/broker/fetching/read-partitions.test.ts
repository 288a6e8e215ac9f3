import { expect, test, vi } from 'vitest'
import type { RawClient } from '../../../test/support/clients/raw-client.ts'
import { certificateText } from '../../../test/support/fixtures/certificates.ts'
import {
  createTopic,
  produce,
  startLiveBroker,
  valuesOf,
} from '../../../test/support/fixtures/live-broker.ts'
import type { File, FileOpenOptions } from '../../base/disk.ts'
import { forwardingFile } from '../../base/disks/forwarding-disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'

const WITHOUT_CACHE = { 'loggerhead.tail.cache.bytes': 0 }

/** Counts the reads of the segments of the topic `t`. */
class CountingDisk extends MemoryDisk {
  reads = 0
  underWay = 0
  mostAtOnce = 0

  override async open(path: string, options: FileOpenOptions): Promise<File> {
    const file = await super.open(path, options)
    if (!/\/t-\d+\/\d+\.log$/.test(path)) return file
    return forwardingFile(file, {
      read: (position, into) => {
        this.reads++
        this.mostAtOnce = Math.max(this.mostAtOnce, ++this.underWay)
        return file.read(position, into).finally(() => this.underWay--)
      },
    })
  }
}

/** Creates a topic with one record in each partition. Returns the values, which are large and all differ. */
async function fill(client: RawClient, topic: string, partitions: number, bytes: number): Promise<string[]> {
  await createTopic(client, topic, { partitions })
  const values = Array.from({ length: partitions }, (_, index) => ''.padEnd(bytes, `${topic}${index} `))
  for (const [partition, value] of values.entries()) await produce(client, topic, [value], { partition })
  return values
}

/** Fetches the first `count` partitions with one request, and returns their values. */
async function fetchMany(client: RawClient, topic: string, count: number, maxBytes = 50 << 20) {
  const partitions = Array.from({ length: count }, (_, partition) => ({
    partition,
    fetchOffset: 0,
    partitionMaxBytes: 1 << 20,
  }))
  const request = { maxWaitMs: 0, minBytes: 1, maxBytes, topics: [{ topic, partitions }] }
  const { responses } = await client.request(Fetch, 11, request)
  return responses[0]!.partitions.flatMap(({ records }) => valuesOf(records))
}

test('reads the files of four partitions at a time, each once, and answers in their order', async () => {
  const disk = new CountingDisk()
  const { client } = await startLiveBroker({ config: WITHOUT_CACHE }, disk)
  const values = await fill(client, 't', 10, 130 << 10)
  expect(await fetchMany(client, 't', 10)).toEqual(values)
  expect([disk.reads, disk.mostAtOnce]).toEqual([10, 4])
})

test('all consumers together read one large piece at a time, so that writers wait for no more', async () => {
  const disk = new CountingDisk()
  const { client, connect } = await startLiveBroker({ config: WITHOUT_CACHE }, disk)
  const values = await fill(client, 't', 3, 600 << 10)
  const answers = await Promise.all([client, await connect()].map(one => fetchMany(one, 't', 3)))
  expect(answers).toEqual([values, values])
  expect([disk.reads, disk.mostAtOnce]).toEqual([6, 1])
})

test('reads no more files when the response has no room for the next batch', async () => {
  const disk = new CountingDisk()
  const { client } = await startLiveBroker({ config: WITHOUT_CACHE }, disk)
  const values = await fill(client, 't', 10, 130 << 10)
  expect(await fetchMany(client, 't', 10, 300 << 10)).toEqual(values.slice(0, 2))
  expect(disk.reads).toBe(3)
})

test.each([
  { limit: 'the response', sizes: [[100], [9_900], [5_000]], partitionMaxBytes: 20_000, expected: [100] },
  { limit: 'the partition', sizes: [[600, 600]], partitionMaxBytes: 1_000, expected: [600] },
])('does not wait for minBytes if the next batch exceeds the limit of $limit', async example => {
  const { sizes, partitionMaxBytes, expected } = example
  const { client } = await startLiveBroker()
  await createTopic(client, 't', { partitions: sizes.length })
  for (const [partition, own] of sizes.entries())
    for (const size of own) await produce(client, 't', ['x'.repeat(size)], { partition })
  const partitions = sizes.map((_, partition) => ({ partition, fetchOffset: 0, partitionMaxBytes }))
  const topics = [{ topic: 't', partitions }]
  const request = { maxWaitMs: 600_000, minBytes: 1_000, maxBytes: 10_000, topics }
  const { responses } = await client.request(Fetch, 11, request)
  const values = responses[0]!.partitions.flatMap(({ records }) => valuesOf(records))
  expect(values.map(value => value.length)).toEqual(expected)
})

test.each(['PLAINTEXT', 'SSL'])(
  'a slow client over %s gets its own records, while others use the pool of buffers',
  { tags: 'system' },
  async protocol => {
    const server = certificateText('server.pem')
    const keys = { 'ssl.keystore.key': server, 'ssl.keystore.certificate.chain': server }
    const listeners = `${protocol}://127.0.0.1:0`
    const disk = new CountingDisk()
    const { connect } = await startLiveBroker({ config: { ...WITHOUT_CACHE, ...keys, listeners } }, disk)
    const tls = protocol === 'SSL' ? { ca: certificateText('authority.pem') } : undefined
    const [client, slow] = [await connect(tls), await connect(tls)]
    // The response must be larger than the buffers of the operating system.
    const values = await fill(client, 't', 16, 900_000)
    await fill(client, 'other', 16, 900_000)
    slow.stopReading()
    const answer = fetchMany(slow, 't', 16)
    await vi.waitFor(() => expect([disk.reads, disk.underWay]).toEqual([16, 0]))
    await fetchMany(client, 'other', 16)
    slow.resumeReading()
    expect((await answer).map((value, index) => value === values[index])).toEqual(values.map(() => true))
  },
)
