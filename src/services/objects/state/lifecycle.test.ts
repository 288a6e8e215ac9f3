import { expect, test } from 'vitest'
import { MemoryBucket } from '../../../../test/support/fakes/memory-bucket.ts'
import { scopesOf } from './lifecycle.ts'
import { DAY_MS, type LifecycleRule } from './lifecycle-rules.ts'
import type { S3Tags } from './model.ts'

const cause = { user: 'ann' }
const NOON = DAY_MS / 2

class Scene extends MemoryBucket {
  override nowMs = NOON
  #ids = 0

  newId = () => (++this.#ids).toString(16).padStart(32, '0')

  put(key: string, etag = '', size = 0, tags?: S3Tags) {
    const blob = { content: { id: this.newId(), size, etag }, data: Buffer.alloc(size) }
    return this.write('putObject', { key, cause, via: 'Put', headers: {}, tags, ...blob })
  }

  async setRules(...rules: Partial<LifecycleRule>[]) {
    const value = rules.map((rule, i) => ({ id: `${i}`, isEnabled: true, tags: [], ...rule }))
    await this.write('configure', { kind: 'lifecycle', value })
  }

  /** Applies the rules at a time, and returns the versions that are left. A marker ends with `×`. */
  async expireAt(nowMs: number): Promise<string[]> {
    this.nowMs = nowMs
    const { lifecycle } = await this.read('configuration', { kinds: ['lifecycle'] })
    for (const scope of scopesOf(lifecycle!))
      for (let { next } = await this.write('expire', scope); next;)
        ({ next } = await this.write('expire', { ...scope, from: next }))
    const { items } = await this.read('listVersions', { max: 1_000 })
    return items.map(({ key, content }) => key + (content?.etag ?? '×'))
  }
}

test.each<[string, Partial<LifecycleRule>, string[]]>([
  ['a prefix', { prefix: 'a/' }, ['b']],
  [
    'all its tags',
    {
      tags: [
        ['k', 'v'],
        ['l', 'w'],
      ],
    },
    ['a/1', 'b'],
  ],
  ['sizes without their bounds', { sizeAbove: 1, sizeBelow: 3 }, ['a/1', 'b']],
  ['nothing if it is disabled', { isEnabled: false }, ['a/1', 'a/2', 'b']],
])('a rule expires objects at the midnight after their days, by %s', async (_, filter, left) => {
  const fixture = new Scene()
  await fixture.setRules({ days: 2, ...filter }, { days: 9 })
  await fixture.put('a/1', '', 1, [['k', 'v']])
  await fixture.put('a/2', '', 2, [
    ['k', 'v'],
    ['l', 'w'],
  ])
  await fixture.put('b', '', 3, [
    ['k', 'v'],
    ['l', 'x'],
  ])
  expect(await fixture.expireAt(3 * DAY_MS - 1)).toHaveLength(3)
  expect(await fixture.expireAt(3 * DAY_MS)).toEqual(left)
})

test('an object that is overwritten between two pages stays', async () => {
  const fixture = new Scene()
  await fixture.setRules({ days: 1 })
  for (let i = 100; i < 250; i++) await fixture.put(`${i}`)
  fixture.nowMs = 2 * DAY_MS
  expect((await fixture.write('expire', { letter: 'c', prefix: '' })).next).toBeDefined()
  await fixture.put('249')
  expect(await fixture.expireAt(2 * DAY_MS)).toEqual(['249'])
})

test('with versioning, an object becomes a marker, then loses its version, and then the marker', async () => {
  const fixture = new Scene()
  await fixture.put('a', '0')
  await fixture.write('configure', { kind: 'versioning', value: 'Enabled' })
  await fixture.put('a', '1')
  await fixture.setRules({ days: 1, noncurrentDays: 3 })
  expect(await fixture.expireAt(2 * DAY_MS)).toEqual(['a×', 'a1', 'a0'])
  expect(await fixture.expireAt(4 * DAY_MS)).toEqual(['a×', 'a1'])
  expect(await fixture.expireAt(5 * DAY_MS)).toEqual(['a×'])
  expect(await fixture.expireAt(5 * DAY_MS)).toEqual([])
  expect(fixture.keys).toEqual(['slifecycle', 'sversioning'])
})

test('the newest noncurrent versions stay, also across pages, and the others go when they are old', async () => {
  const fixture = new Scene()
  await fixture.write('configure', { kind: 'versioning', value: 'Enabled' })
  for (let i = 0; i < 60; i++) for (const _ of 'ab') await fixture.put(`0${i}`)
  for (let i = 0; i < 350; i++) {
    fixture.nowMs = NOON + (i < 120 ? 0 : 5 * DAY_MS)
    await fixture.put('a', `${i}`)
  }
  await fixture.setRules({ noncurrentDays: 1, noncurrentKept: 70 })
  // The successor of version 119 is young.
  expect((await fixture.expireAt(6 * DAY_MS)).slice(120).at(-1)).toBe('a119')
  const left = await fixture.expireAt(7 * DAY_MS)
  expect([left.length, left.at(-1)]).toEqual([120 + 71, 'a279'])
})

test('a marker that hides a version stays, and an old upload under the prefix goes', async () => {
  const fixture = new Scene()
  await fixture.write('configure', { kind: 'versioning', value: 'Enabled' })
  await fixture.put('a1')
  for (const key of ['a1', 'a2', 'b']) {
    await fixture.write('deleteObject', { key, cause })
    await fixture.write('createUpload', { key, uploadId: fixture.newId(), initiator: 'ann', headers: {} })
    fixture.nowMs += key === 'a1' ? DAY_MS : 0
  }
  await fixture.setRules({ prefix: 'a', expiresMarkers: true, uploadDays: 1 })
  expect(await fixture.expireAt(2 * DAY_MS)).toEqual(['a1×', 'a1', 'b×'])
  expect((await fixture.read('listUploads', { max: 9 })).items.map(({ key }) => key)).toEqual(['a2', 'b'])
})
