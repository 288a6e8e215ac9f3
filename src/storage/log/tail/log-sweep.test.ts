/**
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { openOneLog } from '../../../../test/support/fixtures/one-log.ts'
import { buildBatch } from '../../../protocol/record.ts'
import { DEFAULT_LOG_SETTINGS } from '../log-settings.ts'
import { TailCache } from '../tail-cache.ts'

async function openManyLogs(cacheBytes: number) {
  const cache = new TailCache(cacheBytes)
  const { directory, clock, disk, close } = await openOneLog({}, { cache })
  const open = (_: unknown, partition: number) =>
    directory.openLog(
      { topicId: Buffer.alloc(16, 9), partition, incarnation: 0 },
      'wide',
      DEFAULT_LOG_SETTINGS,
    )
  const logs = await Promise.all(Array.from({ length: 200 }, open))
  await Promise.all(logs.map(log => directory.beginTerm(log)))
  const appendToAll = () =>
    Promise.all(logs.map(log => log.append(buildBatch([{ key: 'k' }]), log.term).flight.committed))
  return { logs, appendToAll, cache, clock, disk, close }
}

test('logs take turns to write their segments, two at a time', async () => {
  const { logs, appendToAll, clock, disk, close } = await openManyLogs(8 << 20)
  const written = () => logs.filter(log => log.unwrittenBytes === 0)
  const slowDisk = Promise.withResolvers<void>()
  const wait = vi.fn(() => slowDisk.promise)
  disk.fail({ on: 'write', path: '.log', wait, times: Infinity })
  await appendToAll()
  await clock.advance(2_000)
  await vi.waitUntil(() => wait.mock.calls.length >= 2, { interval: 1 })
  expect(wait).toHaveBeenCalledTimes(2)
  slowDisk.resolve()
  await vi.waitUntil(() => written().length >= 128, { interval: 1 })
  const skipped = logs.filter(log => log.unwrittenBytes > 0)
  expect(skipped).toHaveLength(72)
  await appendToAll()
  await clock.advance(500)
  await vi.waitUntil(() => written().length >= 72, { interval: 1 })
  expect(written().map(log => log.folder)).toEqual(skipped.map(log => log.folder))
  await close()
})

test('a log with steady traffic is written to its segment every five seconds', async () => {
  const { log, clock, close } = await openOneLog({}, { cacheBytes: 1 << 20 })
  const writtenAt: number[] = []
  for (let ms = 500; ms <= 11_000; ms += 500) {
    await log.append(buildBatch([{ key: 'k' }]), log.term).flight.committed
    await clock.advance(500)
    if (log.unwrittenBytes === 0) writtenAt.push(ms)
  }
  expect(writtenAt).toEqual([500, 5_500, 10_500])
  await close()
})

test('logs that ask to be written at the same time take one thread', async () => {
  const { logs, appendToAll, clock, disk, close } = await openManyLogs(64 << 20)
  const busy = logs.slice(0, 2)
  await appendToAll()
  const slowDisk = Promise.withResolvers<void>()
  const wait = vi.fn(() => slowDisk.promise)
  disk.fail({ on: 'write', path: '.log', wait, times: Infinity })
  for (const log of busy) log.tailFrom(0)![0]!.owner.requestWriteOut()
  await clock.advance(100)
  expect(wait).toHaveBeenCalledTimes(1)
  slowDisk.resolve()
  await vi.waitUntil(() => busy.every(log => log.unwrittenBytes === 0), { interval: 1 })
  await close()
})

test('many logs with unwritten records get more room, until they are written', async () => {
  const { logs, appendToAll, cache, close } = await openManyLogs(128 << 10)
  await appendToAll()
  expect(cache).toMatchObject({ bytes: 256 << 10, isOverfull: false })
  for (const log of logs) await log.writeOut()
  expect(cache).toMatchObject({ unwrittenLogs: 0, isOverfull: true })
  await close()
})

test('one sweep writes all logs and empties the tail cache if their records exceed its limit', async () => {
  const { logs, appendToAll, cache, clock, close } = await openManyLogs(0)
  await appendToAll()
  await clock.advance(500)
  await vi.waitUntil(() => cache.bytes === 0, { interval: 1 })
  expect(logs.filter(log => log.unwrittenBytes > 0)).toHaveLength(0)
  await close()
})
