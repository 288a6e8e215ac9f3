import type { LookupAddress } from 'node:dns'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { DnsCache, NAMES_MAX, STALE_AFTER_MS } from './dns-cache.ts'

const at = (address: string) => [{ address, family: 4 }]

/** Returns a cache whose look-ups end when the test says so, after one that has found 10.0.0.1 for `a`. */
async function openCache() {
  const clock = new ManualClock()
  const lookups: PromiseWithResolvers<LookupAddress[]>[] = []
  const cache = new DnsCache(() => {
    lookups.push(Promise.withResolvers())
    return lookups.at(-1)!.promise
  }, clock)
  const first = cache.addressesOf('a')
  lookups.pop()!.resolve(at('10.0.0.1'))
  await first
  return { cache, clock, lookups }
}

test('callers share the look-up of a name, and other names do not wait for it', async () => {
  const { cache, clock, lookups } = await openCache()
  const waiting = [cache.addressesOf('slow'), cache.addressesOf('slow')]
  await clock.advance(60_000)
  waiting.push(cache.addressesOf('slow'))
  const other = cache.addressesOf('other')
  expect(lookups).toHaveLength(2)
  lookups[1]!.resolve(at('10.0.0.3'))
  expect(await other).toEqual(at('10.0.0.3'))
  lookups[0]!.resolve(at('10.0.0.2'))
  expect(await Promise.all(waiting)).toEqual(Array(3).fill(at('10.0.0.2')))
})

test('a changed address serves at once if the name server is quick', async () => {
  const { cache, lookups } = await openCache()
  const addresses = cache.addressesOf('a')
  lookups[0]!.resolve(at('10.0.0.2'))
  expect(await addresses).toEqual(at('10.0.0.2'))
})

test('the last good address serves while a look-up is late, and its result serves afterwards', async () => {
  const { cache, clock, lookups } = await openCache()
  const addressesSoon = async () => {
    const addresses = cache.addressesOf('a')
    await clock.advance(STALE_AFTER_MS)
    return addresses
  }
  expect([await addressesSoon(), await addressesSoon()]).toEqual([at('10.0.0.1'), at('10.0.0.1')])
  expect(lookups).toHaveLength(1)
  lookups[0]!.resolve(at('10.0.0.2'))
  await clock.settle()
  expect(await addressesSoon()).toEqual(at('10.0.0.2'))
})

test('a failed look-up is an error only for a name that was never found', async () => {
  const { cache, lookups } = await openCache()
  const [known, unknown] = [cache.addressesOf('a'), cache.addressesOf('b')]
  for (const { reject } of lookups) reject(new Error('no answer'))
  await expect(unknown).rejects.toThrow('no answer')
  expect(await known).toEqual(at('10.0.0.1'))
})

test('the oldest name is forgotten when there are too many', async () => {
  let isDown = false
  const lookUp = async () => (isDown ? Promise.reject(new Error('no answer')) : at('10.0.0.1'))
  const cache = new DnsCache(lookUp, new ManualClock())
  for (let i = 0; i <= NAMES_MAX; i++) await cache.addressesOf(`host${i}`)
  isDown = true
  await expect(cache.addressesOf('host0')).rejects.toThrow('no answer')
  expect(await cache.addressesOf('host1')).toEqual(at('10.0.0.1'))
})
