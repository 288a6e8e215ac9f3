/** Contains the tests that every implementation of `ObjectStore` must pass. */
import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { listPages, type ObjectStore } from './object-store.ts'
import { probeObjectStore } from './probe-object-store.ts'

/** `open` returns a new client for the objects below a prefix. Each test has a prefix of its own. */
export function describeObjectStore(title: string, open: (prefix: string) => ObjectStore): void {
  let count = 0
  const fresh = async (...names: string[]) => {
    const store = open(`contract/${++count}`)
    await Promise.all(names.map(name => store.put(name, [Buffer.from(name)])))
    return store
  }
  const namesIn = async (store: ObjectStore, prefix: string, limit = 100, after?: string) =>
    (await store.list(prefix, limit, after)).map(({ name }) => name)

  describe(`${title} as an object store`, () => {
    test('joins the parts of a PUT, and no longer needs their memory afterwards', async () => {
      const store = await fresh()
      const bytes = Buffer.alloc(600_000, new SeededRandom(1).bytes(1_001))
      const copy = Buffer.from(bytes)
      await store.put('a/b', [bytes.subarray(0, 10), Buffer.alloc(0), bytes.subarray(10)])
      bytes.fill(0)
      expect((await store.get('a/b')).equals(copy)).toBe(true)
      const part = await store.get('a/b', { position: 100_000, length: 300_000 })
      expect(part.equals(copy.subarray(100_000, 400_000))).toBe(true)
    })

    test('returns fewer bytes than a range has only at the end of the object', async () => {
      const store = await fresh('012345')
      const read = async (position: number, length: number) =>
        String(await store.get('012345', { position, length }))
      const ranges = [read(1, 2), read(4, 10), read(2, 0), read(6, 1), read(9, 1)]
      expect(await Promise.all(ranges)).toEqual(['12', '45', '', '', ''])
      const into = Buffer.alloc(20)
      expect(String(await store.get('012345', { position: 1, length: 2, into }))).toBe('12')
      expect(String(await store.get('012345', { position: 4, length: 10, into }))).toBe('45')
    })

    test('keeps an empty object, also if it is put twice', async () => {
      const store = await fresh()
      await store.put('marks/1', [])
      await store.put('marks/1', [])
      expect(await store.get('marks/1')).toHaveLength(0)
      expect(await store.list('', 10)).toEqual([{ name: 'marks/1', bytes: 0 }])
    })

    test('reports an object as missing before its PUT and after its DELETE, which can be repeated', async () => {
      const store = await fresh()
      await expect(store.get('a/b')).rejects.toMatchObject({ kind: 'missing' })
      await store.delete('a/b')
      await store.put('a/b', [Buffer.of(1)])
      await store.delete('a/b')
      await store.delete('a/b')
      await expect(store.get('a/b', { position: 0, length: 1 })).rejects.toMatchObject({ kind: 'missing' })
      expect(await store.list('', 10)).toEqual([])
    })

    test('lists by prefix, up to a limit, and after any name', async () => {
      const all = ['t/1/a.log', 't/1/marks/9', 't/1/page', 't/10/a.log', 't/2/a.log', 'u']
      const store = await fresh(...all)
      expect(await store.list('', 100)).toEqual(all.map(name => ({ name, bytes: name.length })))
      expect(await namesIn(store, 't/1/')).toEqual(all.slice(0, 3))
      expect(await namesIn(store, 't/1')).toEqual(all.slice(0, 4))
      expect(await namesIn(store, 't/1/m')).toEqual(['t/1/marks/9'])
      expect(await namesIn(store, 'v/')).toEqual([])
      for (const [at, name] of all.entries())
        expect(await namesIn(store, '', 2, name)).toEqual(all.slice(at + 1, at + 3))
      expect(await namesIn(store, 't/', 1, 't/1/b')).toEqual(['t/1/marks/9'])
      expect(await namesIn(store, 't/', 1, 't/1/~')).toEqual(['t/10/a.log'])
      expect((await Array.fromAsync(listPages(store, 't/'))).flat()).toHaveLength(5)
    })

    test('pages through every name once, also if the name of a folder begins other names', async () => {
      const all = ['a-1/x', 'a.b', 'a/x', 'a0']
      const store = await fresh(...all)
      const listed = await namesIn(store, '')
      expect(listed.toSorted()).toEqual(all)
      for (const [at, name] of listed.entries())
        expect(await namesIn(store, '', 1, name)).toEqual(listed.slice(at + 1, at + 2))
    })

    test('takes every character that the name or the id of a topic can have', async () => {
      const name = 'topics/._Az09-__-/0/x'
      const store = await fresh(name)
      expect(await namesIn(store, 'topics/')).toEqual([name])
      expect(String(await store.get(name))).toBe(name)
    })

    test('passes the probe, which leaves nothing', async () => {
      const store = await fresh()
      expect(await probeObjectStore(store, 'probes/1')).toBeUndefined()
      expect(await store.list('', 10)).toEqual([])
    })

    test('rejects the calls of a closed client, and goes on serving the others', async () => {
      const store = await fresh('a')
      const other = open(`contract/${count}`)
      store.close()
      await expect(store.get('a')).rejects.toMatchObject({ kind: 'unavailable' })
      expect(String(await other.get('a'))).toBe('a')
    })
  })
}
