import { statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { expect, test } from 'vitest'
import { until } from '../../../test/support/checkers/limit-hits.ts'
import {
  createTopic,
  fetchAll,
  fetchOnce,
  produce,
  startLiveBroker,
  temporaryFolder,
} from '../../../test/support/fixtures/live-broker.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { Produce } from '../../protocol/messages/produce.ts'
import { type BatchOptions, buildBatch } from '../../protocol/record.ts'

const STORAGE_ERROR = 56
const HOUR = 3_600_000

function recordsAt(timestamp: number, ...entries: [key: string, value: string | null][]): Buffer {
  return buildBatch(entries.map(([key, value]) => ({ key, value, timestamp })))
}

test('a running broker deletes expired records', async () => {
  const { client } = await startLiveBroker({ config: { 'log.retention.check.interval.ms': 20 } })
  await createTopic(client, 'old', { configs: { 'retention.ms': '60000', 'file.delete.delay.ms': '0' } })
  await produce(client, 'old', recordsAt(Date.now() - HOUR, ['k', 'expired']))
  await until(async () => (await fetchOnce(client, 'old', 0)).errorCode === 1)
  await produce(client, 'old', ['fresh'])
  expect(await fetchAll(client, 'old', 1)).toEqual(['fresh'])
})

test('a running broker compacts its logs', async () => {
  const { client } = await startLiveBroker({ config: { 'log.cleaner.backoff.ms': 20 } })
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
  await createTopic(client, 'keyed', { configs })
  for (let i = 0; i < 5; i++) await produce(client, 'keyed', recordsAt(Date.now() + i * 10, ['k', `v${i}`]))
  await until(async () => (await fetchAll(client, 'keyed')).length === 2)
  expect(await fetchAll(client, 'keyed')).toEqual(['v3', 'v4'])
})

test('below the reserve, producing fails and everything else works', { tags: 'system' }, async () => {
  const folder = await temporaryFolder()
  const first = await startLiveBroker({ dataDir: folder })
  await createTopic(first.client, 't')
  await produce(first.client, 't', ['before'])
  await first.client.close()
  await first.broker.close()
  const config = { 'loggerhead.disk.reserve.bytes': 2 ** 50, 'loggerhead.disk.reserve.ratio': 1 }
  const { client } = await startLiveBroker({ dataDir: folder, config })
  const answer = await produce(client, 't', ['refused'])
  expect([answer.errorCode, answer.baseOffset]).toEqual([STORAGE_ERROR, -1])
  expect(answer.errorMessage).toMatch(/bytes free/)
  expect(await fetchAll(client, 't')).toEqual(['before'])
  const deleted = await client.request(DeleteTopics, 3, { topicNames: ['t'], timeoutMs: 1_000 })
  expect(deleted.responses[0]?.errorCode).toBe(0)
})

test('below the reserve, a compacted topic takes tombstones, and they free its space', {
  tags: 'system',
}, async () => {
  const dataDir = await temporaryFolder()
  const first = await startLiveBroker({ dataDir })
  await createTopic(first.client, 't', { configs: { 'cleanup.policy': 'compact' } })
  await produce(first.client, 't', recordsAt(Date.now(), ['large', 'x'.repeat(300_000)], ['small', 'x']))
  await produce(first.client, 't', recordsAt(Date.now(), ['large', null]))
  await first.client.close()
  await first.broker.close()
  const { bavail, bsize } = await statfs(tmpdir())
  const config = {
    'loggerhead.disk.reserve.bytes': Math.floor(bavail * bsize * 1.4),
    'loggerhead.disk.reserve.ratio': 1,
    'log.cleaner.backoff.ms': 20,
  }
  const { client } = await startLiveBroker({ dataDir, config })
  const mixed = recordsAt(Date.now(), ['large', null], ['small', 'y'])
  expect((await produce(client, 't', mixed)).errorCode).toBe(STORAGE_ERROR)
  expect((await produce(client, 't', recordsAt(Date.now(), ['other', null]))).errorCode).toBe(0)
  await until(async () => (await fetchAll(client, 't'))[0] === 'x')
  const send = async (value: string | null, options: BatchOptions) =>
    (await produce(client, 't', buildBatch([{ key: 'k', value, timestamp: Date.now() }], options))).errorCode
  expect.soft(await send(null, { compression: 'gzip' })).toBe(0)
  expect(await send('x'.repeat(300_000), { compression: 'gzip' })).toBe(STORAGE_ERROR)
  const producer = { producerId: 1, producerEpoch: 0 }
  expect(await send('x', { ...producer, baseSequence: 0 })).toBe(STORAGE_ERROR)
  expect(await send(null, { ...producer, baseSequence: 1 }), 'a tombstone overtakes nothing').toBe(
    ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  )
})

test('near the reserve, producers get a throttle time and are not read until it is over', {
  tags: 'system',
}, async () => {
  const { bavail, bsize } = await statfs(tmpdir())
  const config = {
    'loggerhead.disk.reserve.bytes': Math.floor(bavail * bsize * 0.7),
    'loggerhead.disk.reserve.ratio': 1,
  }
  const { client } = await startLiveBroker({ dataDir: await temporaryFolder(), config })
  await createTopic(client, 't')
  const records = buildBatch([{ key: 'k', value: 'v', timestamp: Date.now() }])
  const send = (version: number) =>
    client.request(Produce, version, {
      acks: -1,
      timeoutMs: 5_000,
      topicData: [{ name: 't', partitionData: [{ index: 0, records: Buffer.from(records) }] }],
    })
  const answer = await send(9)
  expect(answer.responses[0]?.partitionResponses[0]?.errorCode).toBe(0)
  expect(answer.throttleTimeMs).toBeGreaterThan(300)
  expect(answer.throttleTimeMs).toBeLessThan(900)
  const begun = performance.now()
  await send(9)
  expect(performance.now() - begun).toBeGreaterThan(300)
})
