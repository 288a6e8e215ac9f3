import { exportJWK, generateKeyPair } from 'jose'
import { beforeAll, expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { type Logger, silentLogger } from '../base/logger.ts'
import { JwksCache } from './jwks-cache.ts'

const signature = { payload: '', signature: '' }
const headerOf = (kid: string) => ({ alg: 'ES256', kid })
let jwk: Awaited<ReturnType<typeof exportJWK>>

beforeAll(async () => {
  jwk = await exportJWK((await generateKeyPair('ES256')).publicKey)
})

/** Opens a set of keys whose provider has the keys `ids`, or fails if there are none. */
function openKeySet(ids: string[]) {
  const provider: { ids: string[]; text?: string; reads: number } = { ids, reads: 0 }
  const clock = new ManualClock()
  const lines: string[] = []
  const limited: Logger['limited'] = (_, { event }, text) => void lines.push(`${event}: ${text}`)
  const read = async () => {
    provider.reads++
    if (provider.ids.length === 0) throw new Error('no route')
    if (provider.text !== undefined) return provider.text
    return JSON.stringify({ keys: provider.ids.map(kid => ({ ...jwk, kid })) })
  }
  const times = { refreshMs: 60_000, retryMs: 100, retryMsMax: 300 }
  const keys = new JwksCache({
    url: 'https://id.example/keys',
    read,
    ...times,
    clock,
    logger: { ...silentLogger, limited },
  })
  return { provider, clock, lines, keys }
}

test('finds keys by their id, and reads them again at intervals', async () => {
  const { provider, clock, keys } = openKeySet(['a'])
  await keys.refresh()
  await expect(keys.findKey(headerOf('a'), signature)).resolves.toBeDefined()
  provider.ids = ['b']
  await clock.advance(60_000)
  await clock.settle()
  expect(provider.reads).toBe(2)
  await expect(keys.findKey(headerOf('b'), signature)).resolves.toBeDefined()
  await expect(keys.findKey(headerOf('a'), signature)).rejects.toThrow()
})

test('reads the keys for a token with an unknown one, but not for each such token', async () => {
  const { provider, clock, keys } = openKeySet(['a'])
  await keys.refresh()
  provider.ids = ['a', 'b']
  await expect(keys.findKey(headerOf('b'), signature)).rejects.toThrow()
  clock.freeze(10_000)
  const found = await Promise.all([1, 2, 3].map(() => keys.findKey(headerOf('b'), signature)))
  expect(found).toHaveLength(3)
  for (let i = 0; i < 5; i++) await expect(keys.findKey(headerOf('c'), signature)).rejects.toThrow()
  expect(provider.reads).toBe(2)
})

test('tries again more and more slowly while the provider is down, and keeps the last keys', async () => {
  const { provider, clock, keys } = openKeySet([])
  await keys.refresh()
  await expect(keys.findKey(headerOf('a'), signature)).rejects.toThrow('not been loaded yet')
  await clock.advance(100 + 200 + 300 + 299)
  expect(provider.reads).toBe(4)
  provider.ids = ['a']
  await clock.advance(1)
  await clock.settle()
  provider.ids = []
  await clock.advance(60_000)
  await clock.settle()
  expect(provider.reads).toBe(6)
  await expect(keys.findKey(headerOf('a'), signature)).resolves.toBeDefined()
})

test.each(['', '<html>', '{}', '{"keys":7}'])('keeps the last keys if the document is %j', async text => {
  const { provider, lines, keys } = openKeySet(['a'])
  await keys.refresh()
  expect(lines).toEqual([])
  provider.text = text
  await keys.refresh()
  expect(lines).toEqual([expect.stringContaining('token-keys-not-read')])
  await expect(keys.findKey(headerOf('a'), signature)).resolves.toBeDefined()
})

test('has no timer after it was closed', async () => {
  const { clock, keys } = openKeySet(['a'])
  const reading = keys.refresh()
  keys.close()
  await reading
  expect(clock.timers).toBe(0)
})

test('a token that arrives while the first keys are read waits for them', async () => {
  const { keys } = openKeySet(['a'])
  void keys.refresh()
  await expect(keys.findKey(headerOf('a'), signature)).resolves.toBeDefined()
})
