import { expect, onTestFinished, test, vi } from 'vitest'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { ResponseMemory } from '../../src/broker/requests/response-memory.ts'
import { until } from '../support/checkers/limit-hits.ts'
import { fetchOnce, produce, startLiveBroker } from '../support/fixtures/live-broker.ts'

const MIB = 1 << 20

test('concurrent reads from a slow disk do not all use the memory that is available for one', async () => {
  const disk = new MemoryDisk({ folders: ['/data'] })
  const config = { 'loggerhead.responses.memory.bytes': MIB, 'loggerhead.tail.cache.bytes': 0 }
  const { client, connect } = await startLiveBroker({ topics: ['t'], config, dev: false }, disk)
  for (let i = 0; i < 8; i++) await produce(client, 't', ['x'.repeat(300_000)])
  const clients = [client, await connect(), await connect(), await connect()]

  const reserve = vi.spyOn(ResponseMemory.prototype, 'reserve')
  onTestFinished(() => reserve.mockRestore())
  const { promise: released, resolve: release } = Promise.withResolvers<void>()
  disk.fail({ on: 'read', path: /t-0\/.*\.log$/, times: 100, wait: () => released })
  const responses = clients.map(one => fetchOnce(one, 't', 0, { maxBytes: 50 * MIB }))
  await until(async () => reserve.mock.calls.length >= clients.length)
  release()

  const sizes = (await Promise.all(responses)).map(({ records }) => records!.length)
  // One response contains three batches, which use all the memory for responses. Each of the other responses
  // therefore contains only one batch.
  expect(sizes.toSorted((a, b) => a - b).map(bytes => Math.round(bytes / 300_000))).toEqual([1, 1, 1, 3])
})
