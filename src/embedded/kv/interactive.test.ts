/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { createCluster } from '../../index.ts'

const start = async () => (await startLiveBroker()).broker

describe.each(['serializable', 'snapshot'] as const)('an interactive transaction that is %s', isolation => {
  test('reads one revision and its own writes, which others see after the commit', async () => {
    const { kv } = await start()
    await kv.put('a', '1')
    await kv.put('b', '1')
    const transaction = await kv.begin({ isolation })
    await kv.put('other', '1')
    transaction.put('c', '2')
    transaction.delete('a')
    expect([await transaction.get('a'), await transaction.get('c')]).toEqual([undefined, '2'])
    expect(await transaction.list({ prefix: 'b' })).toEqual([{ key: 'b', value: '1' }])
    expect(await kv.get('c')).toBeUndefined()
    expect(await transaction.commit()).toEqual({ revision: 5 })
    expect((await kv.list()).map(({ key }) => key)).toEqual(['b', 'c', 'other'])
    expect(() => transaction.put('d', '3')).toThrow('has already ended')
    await expect(transaction.commit()).rejects.toThrow('has already ended')
  })

  test.each(['put', 'deleted', 'created'])('does not overwrite a key that was %s meanwhile', async change => {
    const { kv } = await start()
    if (change !== 'created') await kv.put('a', '1')
    const transaction = await kv.begin({ isolation })
    transaction.put('a', `${await transaction.get('a')} and mine`)
    await (change === 'deleted' ? kv.delete('a') : kv.put('a', 'theirs'))
    expect(await transaction.commit()).toBeUndefined()
    expect((await kv.get('a'))?.value).toBe(change === 'deleted' ? undefined : 'theirs')
  })

  test(`${isolation === 'snapshot' ? 'allows' : 'refuses'} write skew`, async () => {
    const { kv } = await start()
    const both = [await kv.begin({ isolation }), await kv.begin({ isolation })]
    const commits = []
    for (const [index, transaction] of both.entries()) {
      expect(await transaction.list({ prefix: 'room/' })).toEqual([])
      transaction.put(`room/${index}`, 'booked')
      commits.push((await transaction.commit()) !== undefined)
    }
    expect(commits).toEqual([true, isolation === 'snapshot'])
  })
})

describe('snapshot isolation', () => {
  test('lets the first committer win, also if nobody has read the key', async () => {
    const { kv } = await start()
    const transaction = await kv.begin({ isolation: 'snapshot' })
    await kv.put('a', 'first')
    transaction.put('a', 'second')
    expect(await transaction.commit()).toBeUndefined()
  })

  test('lists more keys than fit into a page, also if it has deleted a whole page', async () => {
    const { kv } = await start()
    const large = Array.from({ length: 8 }, (_, index) => `a${index}`)
    const small = Array.from({ length: 1_200 }, (_, index) => `b${1_000 + index}`)
    await Promise.all(large.map(key => kv.put(key, Buffer.alloc(1 << 20))))
    await Promise.all(small.map(key => kv.put(key, '')))
    const transaction = await kv.begin({ isolation: 'snapshot' })
    for (const key of large) transaction.delete(key)
    expect((await transaction.list()).map(({ key }) => key)).toEqual(small)
  })

  test('loses no update of concurrent transactions in a cluster', async () => {
    await using cluster = await createCluster({ nodes: 3 })
    const add = async () => {
      for (;;) {
        const transaction = await cluster.kv.begin({ isolation: 'snapshot' })
        transaction.put('count', String(Number((await transaction.get('count')) ?? 0) + 1))
        if (await transaction.commit()) return
      }
    }
    await Promise.all(Array.from({ length: 5 }, add))
    expect((await cluster.kv.get('count'))?.value).toBe('5')
  })
})

test('an unknown isolation level is refused with the known ones', async () => {
  const { kv } = await start()
  await expect(kv.begin({ isolation: 'none' as 'snapshot' })).rejects.toThrow(/isolation.*snapshot/)
})
