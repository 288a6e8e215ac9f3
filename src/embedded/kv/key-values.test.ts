/**
 * @module-tag system
 */
import { afterEach, describe, expect, expectTypeOf, test } from 'vitest'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import {
  createBroker,
  createCluster,
  type EmbeddedCluster,
  type KeyValues,
  type KvChange,
  type KvEntry,
  type KvLease,
} from '../../index.ts'
import type { LiveNodes } from '../live-nodes.ts'
import { LiveKeyValues } from './key-values.ts'

const start = async (options = {}) => (await startLiveBroker(options)).broker

/** Returns the next changes of a watch, as text. */
async function next(changes: AsyncIterator<KvChange>, count: number): Promise<string[]> {
  const texts: string[] = []
  while (texts.length < count) {
    const { value, done } = await changes.next()
    if (done) throw new Error('the watch has ended')
    texts.push(value.type === 'put' ? `${value.key}=${value.value}` : `-${value.key}`)
  }
  return texts
}

describe('the store of a broker', () => {
  test('takes revisions and limits of 63 bits', async () => {
    const { kv } = await start()
    const compare = [{ key: 'a', is: '<', revision: 2 ** 63 }] as const
    await kv.transaction({ compare, success: [{ put: 'a', value: '1' }] })
    expect(await kv.list({ limit: 2 ** 63 })).toHaveLength(1)
  })

  test('returns what was put, with its revisions', async () => {
    const { kv } = await start()
    expect(await kv.get('greeting')).toBeUndefined()
    expect(await kv.put('greeting', 'hello')).toEqual({ revision: 2, previous: undefined })
    const first = { key: 'greeting', value: 'hello', revision: 2, createRevision: 2, version: 1 }
    expect(await kv.get('greeting')).toEqual({ ...first, lease: undefined })
    expect(await kv.put('greeting', 'good evening')).toMatchObject({ revision: 3, previous: first })
    expect(await kv.get('greeting', { revision: 2 })).toMatchObject(first)
    expect(await kv.delete('greeting')).toBe(1)
    expect(await kv.delete('greeting')).toBe(0)
    await expect(kv.get('greeting', { revision: 99 })).rejects.toMatchObject({ error: 'FUTURE_REVISION' })
  })

  test('has bytes that are no text, and does not share them with the program', async () => {
    const { kv } = await start()
    const key = Buffer.of(0xff, 0xff)
    const value = Buffer.of(0, 200)
    const putting = kv.put(key, value)
    value.fill(1)
    await putting
    const entry = (await kv.buffers.get(key))!
    expectTypeOf(entry.value).toEqualTypeOf<Buffer>()
    expect(entry.value).toEqual(Buffer.of(0, 200))
    entry.value.fill(1)
    expect(await kv.buffers.list({ prefix: Buffer.of(0xff) })).toMatchObject([{ value: Buffer.of(0, 200) }])
    expect(await kv.delete({ prefix: Buffer.of(0xff) })).toBe(1)
  })

  test('lists keys by prefix, in order, up to a limit, and as they were', async () => {
    const { kv } = await start()
    for (const key of ['b/2', 'b/1', 'a', 'c']) await kv.put(key, key)
    const keysOf = (entries: KvEntry[]) => entries.map(({ key }) => key)
    expect(keysOf(await kv.list())).toEqual(['a', 'b/1', 'b/2', 'c'])
    expect(keysOf(await kv.list({ prefix: 'b/' }))).toEqual(['b/1', 'b/2'])
    expect(keysOf(await kv.list({ limit: 2 }))).toEqual(['a', 'b/1'])
    expect(keysOf(await kv.list({ revision: 3 }))).toEqual(['b/1', 'b/2'])
    expect(await kv.delete({ prefix: 'b/' })).toBe(2)
    expect(keysOf(await kv.list())).toEqual(['a', 'c'])
  })

  test('sets a key only if it has not changed, so that no concurrent update is lost', async () => {
    const { kv } = await start()
    const increment = async (): Promise<void> => {
      const before = await kv.get('counter')
      const value = String(Number(before?.value ?? 0) + 1)
      if (!(await kv.compareAndSet('counter', before, value))) return increment()
    }
    await Promise.all(Array.from({ length: 10 }, increment))
    expect(await kv.get('counter')).toMatchObject({ value: '10', version: 10 })
    expect(await kv.compareAndSet('counter', undefined, 'new')).toBeUndefined()
  })

  test('carries out one of two lists of operations, and types the results', async () => {
    const { kv } = await start()
    await kv.put('stock', '1')
    const buy = () =>
      kv.transaction({
        compare: [{ key: 'stock', is: '>', value: '0' }],
        success: [{ put: 'stock', value: '0' }, { put: 'sold/1', value: 'ann' }, { list: 'sold/' }],
        failure: [{ get: 'stock' }, { delete: 'missing' }],
      })
    const bought = await buy()
    if (!bought.succeeded) throw new Error('the first purchase has failed')
    expectTypeOf(bought.results[2]).toEqualTypeOf<KvEntry[]>()
    expect(bought).toMatchObject({ revision: 3, results: [undefined, undefined, [{ value: 'ann' }]] })
    const refused = await buy()
    if (refused.succeeded) throw new Error('the second purchase has succeeded')
    expectTypeOf(refused.results).toEqualTypeOf<readonly [KvEntry | undefined, number]>()
    expect(refused).toMatchObject({ revision: 3, results: [{ value: '0' }, 0] })
  })

  test.each([
    ['value', { value: 'v' }, { value: 'w' }],
    ['revision', { revision: 3 }, { revision: 2 }],
    ['createRevision', { createRevision: 2 }, { createRevision: 3 }],
    ['version', { version: 2 }, { version: 1 }],
    ['lease', { lease: 0n }, { lease: 1n }],
  ])('compares the %s of a key', async (_, right, wrong) => {
    const { kv } = await start()
    await kv.put('k', 'u')
    await kv.put('k', 'v')
    const compare = async (condition: typeof right) =>
      (await kv.transaction({ compare: [{ key: 'k', ...condition }] })).succeeded
    expect([await compare(right), await compare(wrong)]).toEqual([true, false])
  })

  test('is kept on disk', async () => {
    const dataDir = await temporaryFolder()
    const first = await start({ dataDir })
    await first.kv.put('greeting', 'hello')
    await first.close()
    const second = await start({ dataDir })
    expect(await second.kv.get('greeting')).toMatchObject({ value: 'hello', revision: 2 })
  })

  test('does not exist before it is used, and is empty after a reset', async () => {
    const broker = await start()
    await broker.reset()
    expect(broker.topics({ internal: true })).toEqual([])
    const lease = await broker.kv.lease(10)
    const { revision } = await broker.kv.put('old', '1', { lease })
    await broker.reset()
    expect(await broker.kv.list()).toEqual([])
    await expect(lease.renew()).rejects.toMatchObject({ error: 'LEASE_NOT_FOUND' })
    await expect(broker.kv.get('old', { revision })).rejects.toMatchObject({ error: 'COMPACTED' })
    await broker.reset()
    expect((await broker.kv.put('new', '1')).revision).toBeGreaterThan(revision)
  })

  test('refuses everything when the broker has closed', async () => {
    const broker = await createBroker()
    await broker.kv.put('k', 'v')
    await broker.close()
    await expect(broker.kv.get('k')).rejects.toThrow('the broker is closed')
  })

  test('has a port for clients of etcd only if the program asks for it', async () => {
    const closed = await start()
    expect(() => closed.kvUrl).toThrow('`kv: true`')
    expect((await start({ kv: true })).kvUrl).toMatch(/^http:\/\/127\.0\.0\.1:[1-9]\d+$/)
  })
})

describe('a wrong argument', () => {
  // A program in JavaScript can pass anything.
  type Loose = Record<keyof KeyValues, (...args: unknown[]) => Promise<unknown>>
  const BYTES = 'a string or a Uint8Array'
  const KEYS = 'a string, a Uint8Array or an object with a prefix'
  const ENTRY = 'an entry returned by kv.get, or undefined if the key must not exist'
  // There are no brokers, because a wrong call does not get so far.
  const kv = LiveKeyValues.of({} as LiveNodes) as unknown as Loose

  test.each<[string, (kv: Loose) => unknown]>([
    [`key is undefined, but must be ${BYTES}`, kv => kv.put(undefined, 'v')],
    [`value is undefined, but must be ${BYTES}`, kv => kv.put('k')],
    [`value is 5, but must be ${BYTES}`, kv => kv.put('k', 5)],
    [`value is an object, but must be ${BYTES}`, kv => kv.put('k', { total: 5 })],
    ['ttl is not an option of kv.put', kv => kv.put('k', 'v', { ttl: 5 })],
    [
      'lease is 0, but must be an object with an id, such as the result of kv.lease',
      kv => kv.put('k', 'v', { lease: 0n }),
    ],
    [`key is null, but must be ${BYTES}`, kv => kv.get(null)],
    ['revision is "1", but must be a whole number from 0', kv => kv.get('k', { revision: '1' })],
    [
      'the last argument of kv.list is "a/", but must be an object with prefix, limit or revision',
      kv => kv.list('a/'),
    ],
    ['prefx is not an option of kv.list, did you mean prefix?', kv => kv.list({ prefx: 'a/' })],
    [`prefix is 5, but must be ${BYTES}`, kv => kv.list({ prefix: 5 })],
    [
      'lease.id is 18446744073709551617, but must be a lease id, which is a 64-bit bigint',
      kv => kv.put('k', 'v', { lease: { id: 2n ** 64n + 1n } }),
    ],
    ['limit is -1, but must be a whole number from 0', kv => kv.list({ limit: -1 })],
    [`key is undefined, but must be ${KEYS}`, kv => kv.delete()],
    [`key is an object, but must be ${KEYS}`, kv => kv.delete({})],
    [`expected is "old", but must be ${ENTRY}`, kv => kv.compareAndSet('k', 'old', 'new')],
    [`value is undefined, but must be ${BYTES}`, kv => kv.compareAndSet('k', undefined)],
    [`key is undefined, but must be ${KEYS}`, kv => kv.watch()],
    ['from is NaN, but must be a whole number from 0', kv => kv.watch('k', { from: NaN })],
    ['signal is an object, but must be an AbortSignal', kv => kv.watch('k', { signal: {} })],
    ['seconds is undefined, but must be a whole number from 2 to 9000000000', kv => kv.lease()],
    ['keepAlive is 0, but must be true or false', kv => kv.lease(5, { keepAlive: 0 })],
    [
      'sucess is not an option of kv.transaction, did you mean success?',
      kv => kv.transaction({ sucess: [] }),
    ],
    ['success is an object, but must be an array', kv => kv.transaction({ success: { get: 'k' } })],
    [
      'success[1] has 0 of these fields, but must have one: get, list, put, delete',
      kv => kv.transaction({ success: [{ get: 'k' }, { set: 'k' }] }),
    ],
    [
      `failure[0].value is undefined, but must be ${BYTES}`,
      kv => kv.transaction({ failure: [{ put: 'k' }] }),
    ],
    [
      'compare[0].is is "==", but must be =, !=, > or <',
      kv => kv.transaction({ compare: [{ key: 'k', is: '==', value: 'v' }] }),
    ],
    [
      `compare[0].revision is "1", but must be a whole number from 0`,
      kv => kv.transaction({ compare: [{ key: 'k', revision: '1' }] }),
    ],
  ])('is named: %s', async (message, call) => {
    await expect((async () => call(kv))()).rejects.toThrow(new TypeError(message))
  })
})

describe('a watch', () => {
  test('yields every change after the call, also those before the loop', async () => {
    const { kv } = await start()
    const changes = kv.watch({ prefix: 'a/' })
    await kv.put('a/1', 'x')
    await kv.put('b', 'x')
    await kv.put('a/1', 'y')
    await kv.delete({ prefix: 'a/' })
    expect(await changes.next()).toMatchObject({ value: { type: 'put', key: 'a/1', previous: undefined } })
    expect(await changes.next()).toMatchObject({ value: { value: 'y', previous: { value: 'x' } } })
    expect(await changes.next()).toMatchObject({
      value: { type: 'delete', key: 'a/1', revision: 5, previous: { value: 'y' } },
    })
  })

  test('begins in the past, or with the keys that exist', async () => {
    const { kv } = await start()
    await kv.put('a', '1')
    await kv.put('a', '2')
    expect(await next(kv.watch('a', { from: 2 }), 2)).toEqual(['a=1', 'a=2'])
    const changes = kv.watch({ prefix: '' }, { existing: true })
    expect(await next(changes, 1)).toEqual(['a=2'])
    await kv.put('a', '3')
    expect(await next(changes, 1)).toEqual(['a=3'])
  })

  test('ends with its signal, with return, with the loop, and with the broker', async () => {
    const broker = await createBroker()
    const { kv } = broker
    const abort = new AbortController()
    const [aborted, returned, closed] = [
      kv.watch('k', { signal: abort.signal }),
      kv.watch('k'),
      kv.watch('k'),
    ]
    const waiting = [aborted, returned, closed].map(watch => watch.next())
    const looped = kv.watch('k')
    await kv.put('k', 'v')
    for await (const { key } of looped) {
      expect(key).toBe('k')
      break
    }
    const end = { done: true, value: undefined }
    expect(await Promise.all(waiting)).toMatchObject(Array(3).fill({ value: { value: 'v' } }))
    expect(await looped.next()).toEqual(end)
    const ending = [aborted, returned, closed].map(watch => watch.next())
    abort.abort()
    expect(await ending[0]).toEqual(end)
    await returned.return!()
    expect(await ending[1]).toEqual(end)
    expect(await kv.watch('k', { signal: abort.signal }).next()).toEqual(end)
    await broker.close()
    expect(await ending[2]).toEqual(end)
  })
})

describe('a lease', () => {
  test('is renewed until it is revoked', { timeout: 10_000 }, async () => {
    const { kv } = await start()
    const changes = kv.watch({ prefix: '' })
    const kept = await kv.lease(2)
    const left = await kv.lease(2, { keepAlive: false })
    await kv.put('kept', '1', { lease: kept })
    await kv.put('left', '1', { lease: left })
    expect(await kv.get('kept')).toMatchObject({ lease: kept.id })
    expect(await next(changes, 3)).toEqual(['kept=1', 'left=1', '-left'])
    await expect(left.renew()).rejects.toMatchObject({ error: 'LEASE_NOT_FOUND' })
    await kept.renew()
    await kept.revoke()
    await kept.revoke()
    expect(await next(changes, 1)).toEqual(['-kept'])
    await expect(kv.lease(1)).rejects.toThrow('seconds is 1, but must be a whole number from 2')
  })

  test('cannot be replaced by its id, which would keep the key forever', async () => {
    const { kv } = await start()
    const { id } = await kv.lease(2)
    const lease = id as unknown as KvLease
    const message = 'but must be an object with an id, such as the result of kv.lease'
    await expect(kv.put('k', '1', { lease })).rejects.toThrow(message)
    await expect(kv.compareAndSet('k', undefined, '1', { lease })).rejects.toThrow(message)
    expect(await kv.get('k')).toBeUndefined()
  })
})

describe('the store of a cluster', () => {
  let cluster: EmbeddedCluster
  afterEach(() => cluster.close())

  test('goes on when its leader is killed, and watches miss nothing', async () => {
    cluster = await createCluster()
    const { kv } = cluster
    const changes = kv.watch({ prefix: '' })
    const lease = await kv.lease(10)
    for (const round of ['1', '2', '3']) {
      await kv.put(`before ${round}`, round, { lease })
      const leader = cluster.leaderOf('__kv', 0)!
      await cluster.kill(leader)
      expect(await kv.get(`before ${round}`)).toMatchObject({ value: round })
      expect(await kv.compareAndSet('round', await kv.get('round'), round)).toBeDefined()
      await cluster.start(leader)
      expect(await cluster.node(leader).kv.get('round')).toMatchObject({ value: round })
    }
    expect(await next(changes, 6)).toEqual(
      ['1', '2', '3'].flatMap(round => [`before ${round}=${round}`, `round=${round}`]),
    )
    await lease.revoke()
    expect(await next(changes, 3)).toEqual(['-before 1', '-before 2', '-before 3'])
  })

  test.each([0, 3])('carries out writes once if the leader dies after %d ms', async afterMs => {
    cluster = await createCluster()
    const { kv } = cluster
    const keys = Array.from({ length: 20 }, (_, i) => `${i}`)
    await Promise.all(keys.map(key => kv.put(key, ''))) // opens sessions
    const putting = keys.map(key => kv.put(key, 'put'))
    const setting = keys.map(key => kv.compareAndSet(`set ${key}`, undefined, key))
    await new Promise(resolve => setTimeout(resolve, afterMs))
    await cluster.kill(cluster.leaderOf('__kv', 0)!)
    await Promise.all(putting)
    expect(await Promise.all(setting)).not.toContain(undefined)
    const versions = (await kv.list()).map(({ version }) => version)
    expect(versions.sort()).toEqual([...Array(20).fill(1), ...Array(20).fill(2)])
  })

  test('reports that a lease has ended, and opens new sessions after a reset', async () => {
    cluster = await createCluster()
    const { kv } = cluster
    const lease = await kv.lease(10)
    await kv.put('k', 'v', { lease })
    await cluster.reset()
    await expect(kv.put('k', 'v', { lease })).rejects.toMatchObject({ error: 'LEASE_NOT_FOUND' })
    await kv.put('k', 'v')
  })

  test('has a port on each broker if the program asks for it, also after a restart', async () => {
    cluster = await createCluster({ kv: true })
    const addresses = () => [1, 2, 3].map(id => cluster.node(id).kvUrl)
    const before = addresses()
    expect(new Set(before).size).toBe(3)
    const response = await fetch(`${before[0]}/v3/cluster/member/list`, { method: 'POST', body: '{}' })
    const { members } = (await response.json()) as { members: { clientURLs: string[] }[] }
    expect(members.flatMap(({ clientURLs }) => clientURLs)).toEqual(
      before.map(address => address.replace('127.0.0.1', 'localhost')),
    )
    await cluster.kill(2)
    await cluster.start(2)
    expect(addresses()).toEqual(before)
    await expect(createCluster({ kv: 65_535 })).rejects.toThrow('kv is 65535, but must be')
  })

  test('reports each change of a large revision once if the leader dies amid it', async () => {
    cluster = await createCluster()
    const { kv } = cluster
    const keys = ['a', 'b', 'c', 'd', 'e', 'f']
    // Together they are more than may wait for one watch, so the revision is read from disk in parts.
    for (const key of keys) await kv.put(`k/${key}`, 'x'.repeat(800_000))
    const changes = kv.watch({ prefix: 'k/' })
    await kv.delete({ prefix: 'k/' })
    const seen = await next(changes, 3)
    await cluster.kill(cluster.leaderOf('__kv', 0)!)
    await kv.put('k/last', '')
    expect([...seen, ...(await next(changes, 4))]).toEqual([...keys.map(key => `-k/${key}`), 'k/last='])
  })

  test('does not use a broker that is cut off', async () => {
    cluster = await createCluster()
    const { kv } = cluster
    await kv.put('k', 'old')
    cluster.cut(cluster.leaderOf('__kv', 0)!)
    expect(await kv.get('k')).toMatchObject({ value: 'old' })
    await kv.put('k', 'new')
    expect(await kv.get('k')).toMatchObject({ value: 'new' })
  })

  test('is empty after a reset, which starts dead brokers', async () => {
    cluster = await createCluster()
    await cluster.kv.put('old', '1')
    await cluster.kill(cluster.leaderOf('__kv', 0)!)
    await cluster.reset()
    expect(await cluster.kv.list()).toEqual([])
    await cluster.kv.put('new', '1')
  })
})
