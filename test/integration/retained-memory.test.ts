/**
 * @module-tag system
 *
 * Checks what a broker keeps in memory after work that it repeats for its whole life.
 */

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { nextTurn } from '../../src/base/clock.ts'
import { TelemetrySeries } from '../../src/broker/telemetry/telemetry-series.ts'
import { EndTxn } from '../../src/protocol/messages/end-txn.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { openQueue, work } from '../../src/queue.ts'
import { UnsyncedWrites } from '../../src/storage/log/unsynced-writes.ts'
import { ManualClock } from '../support/fakes/manual-clock.ts'
import { createTopic, startLiveBroker, temporaryFolder } from '../support/fixtures/live-broker.ts'

setFlagsFromString('--expose-gc')
const collect: () => void = runInNewContext('gc')

/** Returns how many more bytes are in use after some work. */
async function retainedBy(kind: 'heapUsed' | 'arrayBuffers', work: () => Promise<void>): Promise<number> {
  const measure = async () => {
    // V8 frees the memory of buffers only after a collection.
    for (let count = 0; count < 3; count++) await nextTurn(new ManualClock()).then(() => collect())
    return process.memoryUsage()[kind]
  }
  const before = await measure()
  await work()
  return (await measure()) - before
}

test('a log keeps nothing of its earlier syncs', async () => {
  const unsynced = new UnsyncedWrites(new ManualClock())
  const bytes = await retainedBy('heapUsed', async () => {
    for (let count = 0; count < 100_000; count++) await unsynced.sync(0)
  })
  expect([bytes < 2 << 20, unsynced.hasDirect]).toEqual([true, false])
})

test("partitions that were created at different times keep none of Node's pools of small buffers", async () => {
  const { client } = await startLiveBroker()
  const create = async (prefix: string, count: number) => {
    for (let index = 0; index < count; index++) {
      await createTopic(client, `${prefix}${index}`)
      for (let part = 0; part < 4; part++) Buffer.allocUnsafe(Buffer.poolSize / 4) // uses the pool up
    }
  }
  await create('warm', 5)
  expect((await retainedBy('arrayBuffers', () => create('t', 200))) / 200).toBeLessThan(Buffer.poolSize / 2)
})

test("the labels of clients' metrics keep nothing of the long texts from which they were cut", async () => {
  const series = new TelemetrySeries(1_000)
  const bytes = await retainedBy('heapUsed', async () => {
    for (let index = 0; index < 100; index++) {
      const attributes = [['label', Buffer.alloc(500_000, `${index}`).toString()] as const]
      series.replace(`${index}`, {}, [{ name: 'm', kind: 'gauge', value: 1, attributes }])
    }
  })
  expect([series.count, bytes < 5 << 20]).toEqual([100, true])
})

test('a coordinator keeps only a few of the long transactional ids that clients have named', async () => {
  const { client } = await startLiveBroker({ config: { 'transaction.state.log.num.partitions': 1 } })
  await client.request(FindCoordinator, 4, { keyType: 1, coordinatorKeys: ['any'] })
  const bytes = await retainedBy('heapUsed', async () => {
    for (let index = 0; index < 500; index++) {
      const transactionalId = `${index}`.padEnd(32_000)
      await client.request(EndTxn, 3, { transactionalId, producerId: 1, producerEpoch: 0, committed: true })
    }
  })
  expect(bytes).toBeLessThan(5 << 20)
})

test('a worker keeps no values of scheduled jobs', async () => {
  const { broker } = await startLiveBroker({ dataDir: await temporaryFolder() })
  const brokers = [broker.address]
  await using queue = await openQueue({ brokers, topic: 'mails' })
  const value = Buffer.alloc(50_000)
  await Promise.all(Array.from({ length: 2_000 }, () => queue.add({ value, delayMs: 3_600_000 })))
  // One job that is due in each partition shows that the worker has read them all.
  const due = await Promise.all(Array.from('abcdefgh', id => queue.add({ id, delayMs: 0 })))
  await using stack = new AsyncDisposableStack()
  const bytes = await retainedBy('arrayBuffers', async () => {
    let left = due.length
    stack.use(await work({ brokers, group: 'mailer', topics: ['mails'], from: 'start' }, () => left--))
    await expect.poll(() => left).toBe(0)
  })
  expect(bytes).toBeLessThan(20e6)
})
