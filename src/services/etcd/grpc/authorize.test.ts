import { describe, expect, test, vi } from 'vitest'
import { openMemoryRegion, storeOf } from '../../../../test/support/fakes/memory-region.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { MemoryAccounts } from '../../../../test/support/fakes/store-accounts.ts'
import { pause } from '../../../base/clock.ts'
import { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError, KvStatus } from '../../../kv/errors.ts'
import { type RequestOp, TxnRequest } from '../../../kv/messages.ts'
import {
  decodeMessage,
  type EncodableMessage,
  encodeMessage,
  type ProtobufFields,
} from '../../../protocol/protobuf/protobuf-message.ts'
import { etcdServices } from './etcd-services.ts'
import type { EtcdMethod } from './method.ts'

/** The procedures that need no login. */
const FOR_EVERYONE = ['Auth.AuthStatus', 'Auth.Authenticate', 'Health.Check', 'Health.Watch', 'Watch.Watch']
/** The procedures that any user may call. */
const FOR_USERS = [
  ...['Lease.LeaseGrant', 'Lease.LeaseRevoke', 'Lease.LeaseKeepAlive', 'Lease.LeaseTimeToLive'],
  ...['Cluster.MemberList', 'Maintenance.Status', 'Maintenance.Alarm'],
  // It has two versions.
  ...['ServerReflection.ServerReflectionInfo', 'ServerReflection.ServerReflectionInfo'],
  // Without anything in the request, these name no key.
  ...['KV.Txn', 'Election.Proclaim', 'Election.Resign'],
]

const DENIED = 'PERMISSION_DENIED'
const DENIED_PATTERN = /^PERMISSION_DENIED$|permission denied$/

/** A store in which `alice` may read `a` to `c`, and write `b` to `d`. */
async function openStore() {
  const { region, clock } = await openMemoryRegion()
  const store = storeOf(region, clock)
  const accounts = new MemoryAccounts(clock)
  const credentials = [
    { mechanism: 1, salt: key('s'), storedKey: key('k'), serverKey: key('v'), iterations: 1 },
  ]
  for (const name of ['root', 'alice', 'nobody']) accounts.decide({ addUser: { name, credentials } })
  accounts.decide({ addRole: { name: 'r' } })
  accounts.decide({ grantPermission: { role: 'r', kind: 0, key: key('a'), rangeEnd: key('c') } })
  accounts.decide({ grantPermission: { role: 'r', kind: 1, key: key('b'), rangeEnd: key('d') } })
  accounts.decide({ grantRole: { user: 'alice', role: 'r' } })
  accounts.decide({ grantRole: { user: 'root', role: 'root' } })
  const node = {
    ...{ store, clusterId: 1n, memberId: 1n, term: 1, leaderId: 1, transferLeadership: () => {} },
    readiness: { reason: undefined, whenReady: Promise.resolve() },
    members: () => [],
  }
  const authorizer = new KvAuthorizer(accounts)
  const options = { clock, random: new SeededRandom(1), progressMs: 1_000, authorizer }
  const services = etcdServices(node, options)

  /** All responses of streams. */
  const streamed: unknown[] = []
  /** Calls a procedure, and returns its response, or the name or text of its error. */
  const call = async (
    name: string,
    user?: string,
    request: EncodableMessage<ProtobufFields> = {},
    signal = AbortSignal.abort(),
  ) => {
    const [service, method] = name.split('.') as [string, string]
    const [, methods] = Object.entries(services).find(([one]) => one.endsWith(`.${service}`))!
    const token = user && (await accounts.tokens.issue(user))
    const headers = (header: string) => (header === 'token' ? token : undefined)
    const calling = callMethod(methods[method]!, request, { headers, signal, responses: streamed })
    let isDone = false
    const done = calling.then(
      response => response,
      error => (error instanceof KvError ? error.error : String(error.message)),
    )
    void done.then(() => {
      isDone = true
    })
    while (!isDone) await clock.advance(100)
    return done
  }
  return { accounts, services, call, store, streamed, clock }
}

async function callMethod(
  method: EtcdMethod,
  body: EncodableMessage<ProtobufFields>,
  {
    headers,
    signal,
    responses,
  }: {
    readonly headers: (name: string) => string | undefined
    readonly signal: AbortSignal
    readonly responses: unknown[]
  },
) {
  const request = decodeMessage(method.request, encodeMessage(method.request, body))
  if ('unary' in method) return method.unary(request, headers)
  if ('wait' in method) return method.wait(request, signal, headers)
  const requests = (async function* () {
    yield request
  })()
  await method.stream({ headers, requests, send: async one => void responses.push(one), signal })
  return responses
}

const key = (text: string) => Buffer.from(text)

test('no procedure does anything for a client without a login, or for a user without rights', async () => {
  const { accounts, services, call, store } = await openStore()
  accounts.decide({ login: { isEnabled: true } })
  const { changes } = accounts.access
  const { revision } = store
  const names = Object.entries(services).flatMap(([service, methods]) =>
    Object.keys(methods).map(method => `${service.split('.').at(-1)}.${method}`),
  )
  expect(names.length).toBeGreaterThan(50)
  const outcomes: [name: string, stranger: unknown, user: unknown][] = []
  for (const name of names.filter(one => !FOR_EVERYONE.includes(one)))
    outcomes.push([name, await call(name), FOR_USERS.includes(name) ? DENIED : await call(name, 'nobody')])
  const wrong = outcomes.filter(([, ...errors]) => {
    const [stranger, user] = errors.map(String)
    return !/^USER_EMPTY$|user name is empty$/.test(stranger!) || !DENIED_PATTERN.test(user!)
  })
  expect(wrong).toEqual([])
  expect([accounts.access.changes, store.revision]).toEqual([changes, revision])
})

test('a user reads and writes only what the roles allow, also in transactions', async () => {
  const { accounts, call } = await openStore()
  accounts.decide({ login: { isEnabled: true } })
  const nested = (one: EncodableMessage<typeof TxnRequest>) => ({
    success: [{ txn: encodeMessage(TxnRequest, one) }] satisfies EncodableMessage<typeof RequestOp>[],
  })
  const allowed: [string, object][] = [
    ['KV.Range', { key: key('a'), rangeEnd: key('c') }],
    ['KV.Put', { key: key('c') }],
    ['KV.Put', { key: key('b'), prevKv: true }],
    ['KV.DeleteRange', { key: key('b'), rangeEnd: key('d') }],
    ['KV.Txn', { compare: [{ key: key('a') }], failure: [{ put: { key: key('c') } }] }],
    ['KV.Txn', nested({ success: [{ range: { key: key('a') } }] })],
    ['Lock.Unlock', { key: key('b') }],
    ['Auth.UserGet', { name: 'alice' }],
    ['Auth.RoleGet', { role: 'r' }],
  ]
  const refused: [string, object][] = [
    ['KV.Range', { key: key('a'), rangeEnd: key('c\0') }],
    ['KV.RangeStream', { key: key('a'), rangeEnd: Buffer.of(0) }],
    ['KV.Put', { key: key('a') }],
    ['KV.Put', { key: key('c'), prevKv: true }],
    ['KV.DeleteRange', { key: key('a'), rangeEnd: key('d') }],
    ['KV.DeleteRange', { key: key('b'), rangeEnd: key('d'), prevKv: true }],
    ['KV.Txn', { compare: [{ key: key('c') }] }],
    ['KV.Txn', { failure: [{ put: { key: key('a') } }] }],
    ['KV.Txn', nested({ success: [{ deleteRange: { key: key('a') } }] })],
    ['KV.Txn', nested(nested({ failure: [{ range: { key: key('d') } }] }))],
    ['KV.Compact', { revision: 1 }],
    ['Lock.Unlock', { key: key('a') }],
    ['Auth.UserGet', { name: 'root' }],
    ['Auth.RoleGet', { role: 'root' }],
  ]
  for (const [name, request] of allowed)
    expect(await call(name, 'alice', request), `${name} ${JSON.stringify(request)}`).toBeTypeOf('object')
  for (const [name, request] of refused)
    expect(await call(name, 'alice', request), `${name} ${JSON.stringify(request)}`).toMatch(DENIED_PATTERN)
})

test('the rights of a transaction are checked within its limits, and once for each lease', async () => {
  const { accounts, call, store } = await openStore()
  await call('Lease.LeaseGrant', undefined, { ttl: 60, id: 7n })
  accounts.decide({ login: { isEnabled: true } })
  const looks = vi.spyOn(store, 'keysOf')
  const puts = (length: number) => ({
    success: Array.from({ length }, (_, nth) => ({ put: { key: key(`b${nth}`), lease: 7n } })),
  })
  expect(await call('KV.Txn', 'alice', puts(200))).toBe('TOO_MANY_OPERATIONS')
  expect(await call('KV.Txn', 'alice', puts(3))).toMatchObject({ succeeded: true })
  expect(looks).toHaveBeenCalledOnce()
})

test('a user cannot end, renew or use a lease that has a key of others', async () => {
  const { accounts, call } = await openStore()
  await call('Lease.LeaseGrant', undefined, { ttl: 60, id: 7n })
  await call('KV.Put', undefined, { key: key('x'), lease: 7n })
  await call('KV.Put', undefined, { key: key('b') })
  accounts.decide({ grantPermission: { role: 'r', kind: 2, key: key('e/'), rangeEnd: key('e0') } })
  accounts.decide({ login: { isEnabled: true } })
  const { header } = (await call('KV.Range', 'root', { key: key('b') })) as {
    header: { revision: number }
  }
  const put = { put: { key: key('b'), lease: 7n } }
  for (const [name, request] of [
    ['Lease.LeaseRevoke', { id: 7n }],
    ['Lease.LeaseKeepAlive', { id: 7n }],
    ['Lease.LeaseTimeToLive', { id: 7n, keys: true }],
    ['Lease.LeaseLeases', {}],
    ['KV.Put', { key: key('b'), lease: 7n }],
    ['KV.Txn', { failure: [put] }],
    ['KV.Txn', { success: [{ txn: encodeMessage(TxnRequest, { success: [put] }) }] }],
    ['Lock.Lock', { name: key('e'), lease: 7n }],
    ['Election.Campaign', { name: key('e'), lease: 7n }],
    ['Election.Proclaim', { leader: { key: key('b'), rev: header.revision, lease: 7n } }],
  ] as const)
    expect(await call(name, 'alice', request), name).toMatch(DENIED_PATTERN)
  expect(await call('Lease.LeaseRevoke', 'root', { id: 7n })).toBeTypeOf('object')
})

test('while keys are open to everyone, users and roles can be protected', async () => {
  const { accounts, call } = await openStore()
  expect(await call('Auth.RoleAdd', undefined, { name: 'new' })).toBeTypeOf('object')
  accounts.protectsUsers = true
  expect(await call('KV.Put', undefined, { key: key('x') })).toBeTypeOf('object')
  expect(await call('Auth.RoleAdd', undefined, { name: 'other' })).toBe('USER_EMPTY')
  expect(await call('Auth.RoleAdd', 'alice', { name: 'other' })).toBe(DENIED)
  accounts.superUsers.add('alice')
  expect(await call('Auth.RoleAdd', 'alice', { name: 'other' })).toBeTypeOf('object')
})

test('the errors of locks and elections have no status code, also if a login is not valid', async () => {
  const { accounts, services } = await openStore()
  accounts.decide({ login: { isEnabled: true } })
  const calling = callMethod(
    services['v3lockpb.Lock']!.Lock!,
    { name: key('a') },
    {
      headers: name => (name === 'token' ? 'wrong' : undefined),
      ...{ signal: AbortSignal.abort(), responses: [] },
    },
  )
  const message = 'etcdserver: invalid auth token'
  await expect(calling).rejects.toMatchObject({ code: KvStatus.UNKNOWN, message })
})

describe('a client that loses its right while it waits', () => {
  /** Opens a store in which `alice` may take part in the election `e`, and `root` leads it. */
  async function openElection() {
    const { accounts, call, store, streamed } = await openStore()
    accounts.decide({ grantPermission: { role: 'r', kind: 2, key: key('e/'), rangeEnd: key('e0') } })
    accounts.decide({ login: { isEnabled: true } })
    for (const id of [1n, 2n]) await call('Lease.LeaseGrant', 'root', { ttl: 100_000, id })
    const { signal } = new AbortController()
    const election = { name: key('e') }
    const led = await call('Election.Campaign', 'root', { ...election, lease: 1n }, signal)
    const { leader } = led as { leader: EncodableMessage<ProtobufFields> }
    const places = async () => (await store.range({ key: key('e/'), rangeEnd: key('e0') })).kvs!.length
    const revoke = () => accounts.decide({ revokeRole: { user: 'alice', role: 'r' } })
    return { call, signal, election, leader, places, revoke, streamed }
  }

  test.each(['Election.Campaign', 'Lock.Lock'])('loses its place as well (%s)', async name => {
    const { call, signal, election, leader, places, revoke } = await openElection()
    const waiting = call(name, 'alice', { ...election, lease: 2n }, signal)
    while ((await places()) < 2);
    revoke()
    await call('Election.Resign', 'root', { leader })
    expect(await waiting).toMatch(DENIED_PATTERN)
    expect(await places()).toBe(0)
  })

  test('does not learn who leads', async () => {
    const { call, signal, election, leader, places, revoke, streamed } = await openElection()
    const observing = call('Election.Observe', 'alice', election, signal)
    while (streamed.length === 0) await places()
    revoke()
    await call('Election.Proclaim', 'root', { leader, value: key('secret') })
    expect(await observing).toMatch(DENIED_PATTERN)
    expect(streamed).toHaveLength(1)
  })
})

describe('while the keys of a lease are slow to list, as in a busy region', () => {
  /** Renews the leases 1 to `count` in one stream of `alice`. Only `foreign` has a key of others. */
  async function renewAll(count: number, foreign?: bigint, listMs = 1_000) {
    const { accounts, services, store, clock } = await openStore()
    const ids = Array.from({ length: count }, (_, index) => BigInt(index + 1))
    await Promise.all(ids.map(lease => store.propose({ grant: { lease, ttl: 5 } })))
    accounts.decide({ login: { isEnabled: true } })
    vi.spyOn(store, 'keysOf').mockImplementation(async function* (lease) {
      await pause(clock, listMs, 'region')
      yield [key(lease === foreign ? 'x' : 'b')]
    })
    vi.spyOn(store.region, 'ask').mockImplementation(question => store.region.answer(question))
    const renew = vi.spyOn(store.region.leases, 'renew')
    const method = services['etcdserverpb.Lease']!.LeaseKeepAlive as Extract<EtcdMethod, { stream: unknown }>
    const token = await accounts.tokens.issue('alice')
    const responses: unknown[] = []
    let outcome: string | undefined
    method
      .stream({
        headers: name => (name === 'token' ? token : undefined),
        requests: ReadableStream.from(ids.map(id => ({ id }))),
        send: async response => void responses.push(response),
        signal: new AbortController().signal,
      })
      .then(
        () => (outcome = 'done'),
        (error: KvError) => (outcome = error.error),
      )
    while (!outcome) await clock.advance(100)
    return { ids, outcome, responses, renewed: renew.mock.calls.flat(), tookMs: clock.mono() }
  }

  test.each([20, 200])('%i renewals of a stream are checked together, and answered in order', async count => {
    const { ids, responses, tookMs } = await renewAll(count)
    expect(responses).toMatchObject(ids.map(id => ({ id, ttl: 5 })))
    expect(tookMs).toBeLessThan(4_000)
  })

  test('a renewal without permission ends the stream, and none after it takes effect', async () => {
    expect(await renewAll(20, 4n)).toMatchObject({ outcome: DENIED, renewed: [1n, 2n, 3n] })
  })

  test('a lease does not expire during the check of its renewal', async () => {
    expect((await renewAll(1, undefined, 10_000)).responses).toMatchObject([{ id: 1n, ttl: 5 }])
  })
})
