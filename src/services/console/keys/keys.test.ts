/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import {
  type Caller,
  ConsoleFixture,
  type ConsoleFixtureOptions,
} from '../../../../test/support/fixtures/console-fixture.ts'
import { PermissionKind } from '../../../kv/access/key-rights.ts'
import { spanOf } from '../../../kv/mvcc/keys.ts'
import { formatKey, parseKey } from './texts.ts'

const bytes = (text: string) => Buffer.from(text, 'latin1')
const storeOf = (fixture: ConsoleFixture) => fixture.cluster.brokers.get(1)!.context.store
const namesOf = async (caller: Caller, prefix = '') =>
  (await caller.call('GET /keys', { prefix })).entries.map(({ name, keys }) =>
    keys ? `${name} ${keys}` : name,
  )

function play(story: (fixture: ConsoleFixture) => Promise<void>, options: ConsoleFixtureOptions = {}) {
  return ConsoleFixture.play(story, { settings: { 'loggerhead.kv.listeners': 'http://:2379' }, ...options })
}

async function put(fixture: ConsoleFixture, ...keys: string[]) {
  const store = await storeOf(fixture).open()
  await Promise.all(keys.map(key => store.put({ key: bytes(key), value: bytes('v') })))
  return store
}

/** Enables etcd's logins. `ann` may read `app/a…` and `shared`. */
async function protect(fixture: ConsoleFixture) {
  const { accounts } = (await storeOf(fixture).node()).authorizer
  const credentials = await accounts.credentialsOf('secret')
  const allow = (key: string, rangeEnd = '') => ({
    grantPermission: { role: 'app', kind: PermissionKind.READ, key: bytes(key), rangeEnd: bytes(rangeEnd) },
  })
  for (const command of [
    ...['root', 'ann'].flatMap(name => (accounts.idOf(name) ? [] : { addUser: { name, credentials } })),
    { grantRole: { user: 'root', role: 'root' } },
    { addRole: { name: 'app' } },
    allow('app/a', 'app/b'),
    allow('shared'),
    { grantRole: { user: 'ann', role: 'app' } },
    { login: { isEnabled: true } },
  ])
    await accounts.change(command, undefined)
  return accounts
}

test('the text of a key leads back to its bytes, and has no invisible character', () => {
  const keys = [
    'a/b',
    '\xc3\xa9\xff\x00',
    '\\x41',
    '\xe2\x80\xae',
    '\xed\xa0\x80',
    '\xf0\x9f\x90\xa2\xc3',
  ].map(bytes)
  expect(keys.map(formatKey)).toEqual([
    'a/b',
    'é\\xff\\x00',
    '\\x5cx41',
    '\\xe2\\x80\\xae',
    '\\xed\\xa0\\x80',
    '🐢\\xc3',
  ])
  expect(keys.map(formatKey).map(parseKey)).toEqual(keys)
})

test('looking creates no store, and a feed begins when the first key is written', () =>
  play(async fixture => {
    const feed = fixture.stream('GET /keys/changes', {})
    await feed.next()
    expect(await fixture.call('GET /store', {})).toEqual({ isRoot: true })
    expect(await namesOf(fixture)).toEqual([])
    for (const route of ['GET /store/leases', 'GET /store/watchers', 'GET /store/regions'] as const)
      expect((await fixture.call(route, {})).rows).toEqual([])
    await expect(fixture.call('GET /key', { key: 'a' })).rejects.toMatchObject({ status: 404 })
    await expect(fixture.call('DELETE /key', { key: 'a', revision: 1 })).rejects.toMatchObject({
      status: 409,
    })
    expect((await storeOf(fixture).node()).isUsed).toBe(false)
    await fixture.call('PUT /key', { key: 'a', value: '1', revision: 0 })
    expect((await feed.next()).value).toMatchObject({ changes: [{ kind: 'created', key: 'a' }] })
    await feed.return()
  }))

test('the tree has each folder once, with binary and overlong keys, in pages, also across regions', () =>
  play(async fixture => {
    const many = Array.from({ length: 60 }, (_, index) => `big/${10 + index}`)
    const long = 'x'.repeat(1_024)
    const store = await put(
      fixture,
      ...many,
      '/a',
      'big',
      'big/',
      'big0',
      '\xff/\x00',
      '\xff\xff',
      `${long}1`,
      `${long}2`,
    )
    const top = ['/ 1', 'big', 'big/ 61', 'big0', `${long} 2`, '\\xff/ 1', '\\xff\\xff']
    expect(await namesOf(fixture)).toEqual(top)
    expect(await namesOf(fixture, '\\xff')).toEqual(top.slice(-2))
    await store.regions.split(bytes('big/30'))
    expect(await namesOf(fixture)).toEqual(top)
    const { entries, next } = await fixture.call('GET /keys', { prefix: 'big/' })
    const rest = await fixture.call('GET /keys', { prefix: 'big/', from: next })
    expect([...entries, ...rest.entries].map(({ name }) => name)).toEqual(['big/', ...many])
    expect(await fixture.call('GET /key', { key: '\\xff/\\x00' })).toMatchObject({ region: 1 })
    expect((await fixture.call('GET /store/regions', {})).rows).toMatchObject([
      { id: 0, from: '', to: 'big/30', leaderId: 1, replicas: [1] },
      { id: 1, from: 'big/30', bytes: expect.any(Number) },
    ])
  }))

test('a write replaces only the revision that it names, and the history ends at a compaction', () =>
  play(async fixture => {
    const write = (value: string, revision: number) => fixture.call('PUT /key', { key: 'k', value, revision })
    const history = async () =>
      (await fixture.call('GET /key/history', { key: 'k' })).versions.map(({ value }) => value.text)
    const first = await write('one', 0)
    const second = await write('two', first.revision)
    await expect(write('late', 0)).rejects.toMatchObject({ error: 'KEY_EXISTS' })
    await expect(write('late', first.revision)).rejects.toMatchObject({ error: 'KEY_CHANGED' })
    await expect(fixture.call('DELETE /key', { key: 'k', ...first })).rejects.toMatchObject({ status: 409 })
    const third = await fixture.call('PUT /key', { key: 'k', value: '00 ff', encoding: 'hex', ...second })
    expect(await history()).toEqual(['00ff', 'two', 'one'])
    await (await storeOf(fixture).open()).compact(second.revision)
    expect(await history()).toEqual(['00ff', 'two'])
    await expect(fixture.call('GET /key', { key: 'k', ...first })).rejects.toMatchObject({
      error: 'COMPACTED',
    })
    await fixture.call('DELETE /key', { key: 'k', ...third })
    expect(await namesOf(fixture)).toEqual([])
  }))

test('a lease keeps all digits of its id, stays with an edited key, and counts down', () =>
  play(async fixture => {
    const [store, lease] = [await put(fixture), 2n ** 63n - 1n]
    await store.propose({ grant: { lease, ttl: 5 } })
    const { header } = await store.put({ key: bytes('k'), lease })
    await fixture.call('PUT /key', { key: 'k', value: 'edited', revision: header!.revision! })
    await fixture.cluster.pause(2_500)
    expect((await fixture.call('GET /store/leases', {})).rows).toMatchObject([
      { id: '7fffffffffffffff', time: { left: 2, granted: 5 }, keys: [{ key: 'k' }] },
    ])
    await fixture.cluster.pause(4_000)
    expect(await namesOf(fixture)).toEqual([])
  }))

test('a feed counts the changes that it leaves out, and its watcher ends with it', () =>
  play(async fixture => {
    await put(fixture, 'other')
    for await (const { changes, skipped } of fixture.stream('GET /keys/changes', { prefix: 'a/' })) {
      if (changes.length === 0) await put(fixture, ...Array.from({ length: 40 }, (_, index) => `a/${index}`))
      else {
        expect([changes.length, skipped, changes[0]!.key]).toEqual([25, 15, 'a/39'])
        expect((await fixture.call('GET /store/watchers', {})).rows).toMatchObject([
          { kind: 'prefix', from: 'a/' },
        ])
        break
      }
    }
    await fixture.cluster.pause(100)
    expect((await fixture.call('GET /store/watchers', {})).watchers).toBe(0)
  }))

test("a caller who cannot reach the store's port is refused, and is told the setting", () =>
  play(
    async fixture => {
      await put(fixture, 'secret')
      const refusal = { status: 403, message: expect.stringContaining('loggerhead.kv.enable=true') }
      await expect(fixture.call('GET /keys', {})).rejects.toMatchObject(refusal)
      await expect(fixture.call('GET /key', { key: 'secret' })).rejects.toMatchObject(refusal)
      await expect(fixture.call('PUT /key', { key: 'k', value: '', revision: 0 })).rejects.toMatchObject(
        refusal,
      )
      await expect(fixture.call('POST /keys/login', { user: 'a', password: 'b' })).rejects.toMatchObject(
        refusal,
      )
    },
    { settings: { 'loggerhead.kv.listeners': '' } },
  ))

test("with etcd's logins and open listeners, a caller gets the rights of a user of the store", () =>
  play(async fixture => {
    await put(fixture, 'app/a1', 'app/a2', 'app/b', 'private', 'shared')
    const anonymous = fixture.stream('GET /keys/changes', { prefix: 'quiet/' })
    await anonymous.next()
    const accounts = await protect(fixture)
    const needsLogin = { status: 403, error: 'STORE_LOGIN_REQUIRED' }
    await expect(anonymous.next()).rejects.toMatchObject(needsLogin)
    // The listeners check no password, so this one proves nothing.
    for (const caller of [fixture, fixture.as('root'), fixture.sending({ token: 'made-up' })])
      await expect(caller.call('GET /keys', {})).rejects.toMatchObject(needsLogin)
    const logIn = (password: string) => fixture.call('POST /keys/login', { user: 'ann', password })
    await expect(logIn('wrong')).rejects.toMatchObject({ error: 'LOGIN_FAILED' })

    const ann = fixture.sending(await logIn('secret'))
    expect(await namesOf(ann)).toEqual(['app/ 2', 'shared'])
    expect(await ann.call('GET /key', { key: 'shared' })).not.toHaveProperty('region')
    for (const [route, input] of [
      ...['/key', '/key/value', '/key/history'].map(path => [`GET ${path}`, { key: 'app/b' }] as const),
      ...['leases', 'watchers', 'regions'].map(list => [`GET /store/${list}`, {}] as const),
      ['GET /keys', { prefix: 'private' }],
      ['PUT /key', { key: 'app/a3', value: '', revision: 0 }],
      ['DELETE /key', { key: 'shared', revision: 6 }],
    ] as const)
      expect(String((await ann.fetch(route, input)).body), route).toMatch('PERMISSION_DENIED')

    const feed = ann.stream('GET /keys/changes', {})
    await feed.next()
    expect((await feed.next()).value!.changes.map(({ key }) => key)).toEqual(['shared', 'app/a2', 'app/a1'])
    await accounts.change({ revokeRole: { user: 'ann', role: 'app' } }, undefined)
    await expect(feed.next()).rejects.toMatchObject({ error: 'PERMISSION_DENIED' })
  }))

test("the password of the console counts in the store, but Kafka's ACLs give no keys", () =>
  play(
    async fixture => {
      await put(fixture, 'private', 'shared')
      expect(await namesOf(fixture)).toEqual(['private', 'shared'])
      await expect(namesOf(fixture.as('ann'))).rejects.toMatchObject({ error: 'PERMISSION_DENIED' })
      await protect(fixture)
      expect(await namesOf(fixture.as('ann'))).toEqual(['shared'])
    },
    { users: { ann: ['ALL CLUSTER', 'ALL TOPIC *'] } },
  ))

test('a user whom only the listeners know does not become the user of the store with that name', () =>
  play(
    async fixture => {
      await put(fixture, 'private')
      await protect(fixture)
      await expect(namesOf(fixture.as('root'))).rejects.toMatchObject({ error: 'STORE_LOGIN_REQUIRED' })
    },
    {
      users: {},
      settings: {
        'loggerhead.kv.listeners': 'http://:2379',
        'sasl.jaas.config':
          'org.apache.kafka.common.security.plain.PlainLoginModule required user_root="secret of root";',
      },
    },
  ))

test('without a majority, a broker shows its keys, leases and regions, and names the silent brokers', () =>
  play(
    async fixture => {
      await fixture.call('PUT /key', { key: 'a/k', value: 'v', revision: 0, ttl: 600 })
      const store = await put(fixture)
      store.watches.open({ span: spanOf(bytes('a/k')), startRevision: 0, isWanted: () => true }, () => {})
      for (const nodeId of [2, 3]) fixture.cluster.hosts.get(nodeId)!.cutPower()
      await fixture.cluster.pause(5_000)
      expect(await namesOf(fixture)).toEqual(['a/ 1'])
      expect((await fixture.call('GET /key', { key: 'a/k' })).value.text).toBe('v')
      expect((await fixture.call('GET /store', {})).figures).toMatchObject({ leaderId: -1 })
      expect((await fixture.call('GET /store/leases', {})).rows[0]).not.toHaveProperty('time')
      expect((await fixture.call('GET /store/regions', {})).rows).toMatchObject([{ leaderId: -1 }])
      expect(await fixture.call('GET /store/watchers', {})).toMatchObject({
        rows: [{ nodeId: 1, kind: 'key', from: 'a/k' }],
        silent: [{ nodeId: 2 }, { nodeId: 3 }],
      })
    },
    { brokers: 3 },
  ))

test('without a majority, a store with regions shows them, and refuses reads in time', () =>
  play(
    async fixture => {
      await (await put(fixture, 'a')).regions.split(bytes('m'))
      for (const nodeId of [2, 3]) fixture.cluster.hosts.get(nodeId)!.clock.pause()
      await fixture.cluster.pause(5_000)
      expect((await fixture.call('GET /store', {})).figures).toMatchObject({ regions: 2 })
      const silent = { problem: 'its leader is not responding', replicas: [1, 2, 3] }
      expect((await fixture.call('GET /store/regions', {})).rows).toMatchObject([silent, silent])
      await expect(namesOf(fixture)).rejects.toMatchObject({ status: 503 })
      for (const nodeId of [2, 3]) fixture.cluster.hosts.get(nodeId)!.clock.resume()
    },
    { brokers: 3 },
  ))
