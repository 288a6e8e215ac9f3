/**
 * @module-tag system
 *
 * Checks what a broker keeps in memory after work that it repeats for its whole life.
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { nextTurn } from '../src/base/clock.ts'
import { Unsynced } from '../src/storage/log/unsynced.ts'
import { createTopic, startLiveBroker } from './support/live-broker.ts'
import { ManualClock } from './support/manual-clock.ts'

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
  const unsynced = new Unsynced(new ManualClock())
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
