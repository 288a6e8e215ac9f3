/** Searches the files of stores that nobody erases, after the times in docs/reference/store.md. */
import { describe, expect, test } from 'vitest'
import { contentsOf, filesWith } from '../../test/support/checkers/folder-contents.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { text } from './encodings.ts'
import { openStoreIn } from './open.ts'
import type { Store } from './store.ts'

const FOLDER = '/store'
const SECRET = 'the-secret'
const texts = { keys: text, values: text }

const secretsOn = (disk: MemoryDisk) => filesWith(SECRET, disk, FOLDER)

async function passMinutes(clock: ManualClock, minutes: number): Promise<void> {
  clock.freeze(minutes * 60_000)
  await clock.advance(0)
  for (let i = 0; i < 100; i++) await clock.settle()
}

async function forgetSecret(store: Store<string, string>): Promise<void> {
  await store.put(`a ${SECRET}`, 'value')
  await store.put('replaced', SECRET)
  await store.write([
    { type: 'delete', key: `a ${SECRET}` },
    { type: 'put', key: 'replaced', value: 'new' },
  ])
}

describe.each(['lsm', 'btree'] as const)('%s', engine => {
  const open = (disk: MemoryDisk, clock = new ManualClock()) =>
    openStoreIn({ disk, clock, folder: FOLDER }, texts, { engine })

  async function openLarge() {
    const [disk, clock] = [new MemoryDisk({ folders: [FOLDER] }), new ManualClock()]
    const store = await open(disk, clock)
    await store.put('large', 'x'.repeat(4_300_000))
    return { disk, clock, store }
  }

  test('an open store is erased once an hour', async () => {
    const [disk, clock] = [new MemoryDisk({ folders: [FOLDER] }), new ManualClock()]
    await using store = await open(disk, clock)
    for (let round = 0; round < 2; round++) {
      await forgetSecret(store)
      await passMinutes(clock, 55)
      expect(await secretsOn(disk)).not.toEqual([])
      await passMinutes(clock, 10)
      expect(await secretsOn(disk)).toEqual([])
    }
    expect(await Array.fromAsync(store.entries())).toEqual([['replaced', 'new']])
  })

  test('a store that only gets new keys is never rewritten, even while writes are under way', async () => {
    const [disk, clock] = [new MemoryDisk({ folders: [FOLDER] }), new ManualClock()]
    for (const run of ['a', 'b']) {
      await using store = await open(disk, clock)
      await store.put(run, '')
      const files = Object.keys(await contentsOf(disk, FOLDER))
      const passing = passMinutes(clock, 65)
      for (let i = 0; i < 30; i++) await store.put(`${run} ${i}`, '')
      await passing
      expect(Object.keys(await contentsOf(disk, FOLDER))).toEqual(files)
    }
    expect(await disk.list(`${FOLDER}/wal`)).toHaveLength(1)
    await using idle = await open(disk, clock)
    await passMinutes(clock, 65)
    expect(idle.stats()).toMatchObject({ reads: 0, diskWrittenBytes: 0 })
  })

  test('a small store is erased when it closes, also of a value from an earlier run', async () => {
    const [disk, clock] = [new MemoryDisk({ folders: [FOLDER] }), new ManualClock()]
    for (const value of [SECRET, 'new']) {
      await using store = await open(disk, clock)
      await store.put('key', value)
    }
    expect(await secretsOn(disk)).toEqual([])
    expect(clock.timers).toBe(0)
  })

  test('a small store that was not closed is erased when it opens', async () => {
    const first = new MemoryDisk({ folders: [FOLDER] })
    await (await open(first)).close()
    await forgetSecret(await open(first))
    const disk = first.crash()
    expect(await secretsOn(disk)).not.toEqual([])
    await using store = await open(disk)
    expect(await secretsOn(disk)).toEqual([])
    expect(await store.get('replaced')).toBe('new')
  })

  test('a large store neither opens nor closes slowly, and its hour runs on across a crash', async () => {
    const { disk, clock, store } = await openLarge()
    await forgetSecret(store)
    await store.close()
    clock.freeze(30 * 60_000)
    await open(disk, clock)
    const [killed, later] = [disk.kill(), new ManualClock(clock.wall())]
    await using _ = await open(killed, later)
    expect(await secretsOn(killed)).not.toEqual([])
    await passMinutes(later, 35)
    expect(await secretsOn(killed)).toEqual([])
  })

  test('a large store that is always closed at once completes its fourth attempt', async () => {
    const { disk, clock, store } = await openLarge()
    await forgetSecret(store)
    await store.close()
    clock.freeze(65 * 60_000)
    for (let attempt = 0; attempt < 4; attempt++) {
      expect(await secretsOn(disk)).not.toEqual([])
      await (await open(disk, clock)).close()
    }
    expect(await secretsOn(disk)).toEqual([])
  })

  test('an erasure that fails on a full disk is tried again', async () => {
    const [disk, clock] = [new MemoryDisk({ folders: [FOLDER] }), new ManualClock()]
    await using store = await open(disk, clock)
    await forgetSecret(store)
    const heal = disk.fail({ on: ['create'], code: 'ENOSPC', times: Infinity })
    await passMinutes(clock, 65)
    expect(await secretsOn(disk)).not.toEqual([])
    await store.delete('replaced') // the log still has room in its old segment
    heal()
    await passMinutes(clock, 5)
    expect(await secretsOn(disk)).toEqual([])
  })
})
