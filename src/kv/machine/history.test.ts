import { expect, test } from 'vitest'
import { keyOf, MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { type EngineReader, viewAt } from '../mvcc/view.ts'
import { KvHistory } from './history.ts'

const HUGE_BYTES = 1 << 20
const key = keyOf(0)

/** Opens a store whose key has small versions, and then a huge one. */
async function openStore(smallVersions: number) {
  const one = await MemoryStore.open()
  await one.commit(Array(smallVersions).fill({ txn: { success: [{ put: { key } }] } }))
  await one.store.put({ key, value: Buffer.alloc(HUGE_BYTES) })
  const work = { readBytes: 0, paidEntries: 0 }
  const engine: EngineReader = {
    async get(engineKey) {
      const value = await one.engine.get(engineKey)
      work.readBytes += value?.length ?? 0
      return value
    },
    scan: (range, options) => one.engine.scan(range, options),
    async pause(entries) {
      work.paidEntries += entries
    },
  }
  return {
    engine,
    work,
    revisions: { revision: one.store.revision, compactedRevision: 0, partialChanges: 0 },
  }
}

test.each([5, 50])('the events of %i small versions do not read the huge one after them', async count => {
  const { engine, work, revisions } = await openStore(count)
  const history = new KvHistory(engine, revisions)
  for await (const changes of history.changes({ modRevision: 0, change: 0 }, revisions.revision))
    for (const change of changes) await history.eventOf(change, false)
  expect(Math.round(work.readBytes / HUGE_BYTES)).toBe(1)
})

test('a read of a small version pays for the huge one that it passes', async () => {
  const { engine, work, revisions } = await openStore(1)
  expect(await viewAt(revisions.revision - 1, engine, revisions).get(key)).toMatchObject({ version: 1 })
  expect(work.paidEntries).toBeGreaterThan(500)
})
