/**
 * @module-tag system
 */

import { describe, expect, test, vi } from 'vitest'
import { collectRpcMessage } from '../../../../test/support/clients/rpc-message.ts'
import { openMemoryRegion, storeOf } from '../../../../test/support/fakes/memory-region.ts'
import { MemoryAccounts } from '../../../../test/support/fakes/store-accounts.ts'
import type { RpcMessage } from '../../../base/rpc.ts'
import { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import type { KvLimitValues } from '../../../kv/limits.ts'
import { bumpRevision } from '../../../kv/machine/restore.ts'
import { EventType } from '../../../kv/messages.ts'
import {
  type DecodedMessage,
  decodeMessage,
  type EncodableMessage,
  encodeMessage,
} from '../../../protocol/protobuf/protobuf-message.ts'
import type { KvServingNode } from './kv-serving-node.ts'
import { rpcMethodOf } from './method.ts'
import { type WatchCreateRequest, WatchRequest, WatchResponse } from './watch-messages.ts'
import { watchMethods } from './watch-service.ts'

type Create = EncodableMessage<typeof WatchCreateRequest>
type Response = DecodedMessage<typeof WatchResponse>

const key = (text: string) => Buffer.from(text)
const PROGRESS_MS = 1_000

async function openStore(limits: Partial<KvLimitValues> = {}) {
  const { region, clock } = await openMemoryRegion()
  const store = storeOf(region, clock, { operations: 10_000, ...limits })
  const accounts = new MemoryAccounts(clock)
  const node = { store, clusterId: 1n, memberId: 1n, term: 1 } as KvServingNode
  const options = { clock, progressMs: PROGRESS_MS, authorizer: new KvAuthorizer(accounts) }
  const method = rpcMethodOf(watchMethods(node, options).Watch!)
  if (!('stream' in method)) throw new Error('Watch has no stream')

  /** Opens a stream whose client reads a response only when `next` is called. */
  const connect = (token?: string) => {
    const requests = new TransformStream<Buffer, Buffer>()
    const writer = requests.writable.getWriter()
    const unread: { readonly response: RpcMessage; readonly resolve: () => void }[] = []
    let arrived = Promise.withResolvers<void>()
    const end = new AbortController()
    const served = method.stream({
      headers: name => (name === 'token' ? token : undefined),
      requests: requests.readable,
      send: response =>
        new Promise(resolve => {
          unread.push({ response, resolve })
          arrived.resolve()
        }),
      signal: end.signal,
    })
    const send = (request: EncodableMessage<typeof WatchRequest>) =>
      void writer.write(encodeMessage(WatchRequest, request))
    const next = async () => {
      await arrived.promise
      arrived = Promise.withResolvers()
      const { response, resolve } = unread.shift()!
      const decoded = decodeMessage(WatchResponse, await collectRpcMessage(response))
      resolve()
      return decoded
    }
    /** Creates a watch. The same request can cancel another one. */
    const watch = (name: string, wanted: Create = {}, cancel?: { watchId: bigint }) =>
      send({ create: { key: key(name), ...wanted }, cancel })
    const create = (name: string, wanted?: Create) => {
      watch(name, wanted)
      return next()
    }
    /** Reads responses until none comes. */
    const drain = async () => {
      const responses: Response[] = []
      for (await clock.settle(); unread.length > 0; await clock.settle()) responses.push(await next())
      return responses
    }
    const close = async () => {
      end.abort()
      await served
    }
    return { send, watch, create, next, drain, unread, close }
  }
  const put = (name: string, value: string | Buffer = '') =>
    store.put({ key: key(name), value: Buffer.from(value) })
  /** Puts the keys `k0000`, `k0001` and so on, and returns their range. */
  const fill = async (count: number, bytes: number) => {
    for (let from = 0; from < count; from += 500) {
      const puts = Array.from({ length: Math.min(500, count - from) }, (_, i) => ({
        put: { key: key(`k${`${from + i}`.padStart(4, '0')}`), value: Buffer.alloc(bytes) },
      }))
      await region.propose({ txn: { success: puts } })
    }
    return { key: key('k'), rangeEnd: key('l') }
  }
  return { store, clock, accounts, connect, put, fill }
}

/** Opens a stream of watches for a client with some rights on `a`. */
async function openAsAlice() {
  const { store, accounts, connect } = await openStore()
  const credentials = [
    { mechanism: 1, salt: key('s'), storedKey: key('k'), serverKey: key('v'), iterations: 1 },
  ]
  accounts.decide({ addUser: { name: 'alice', credentials } })
  accounts.decide({ addUser: { name: 'root', credentials } })
  accounts.decide({ grantRole: { user: 'root', role: 'root' } })
  accounts.decide({ addRole: { name: 'r' } })
  accounts.decide({ grantPermission: { role: 'r', kind: 0, key: key('a') } })
  accounts.decide({ grantRole: { user: 'alice', role: 'r' } })
  accounts.decide({ login: { isEnabled: true } })
  return { accounts, store, ...connect(await accounts.tokens.issue('alice')) }
}

const revisionsOf = ({ events }: Response) => events.map(({ kv }) => kv!.modRevision)

test('the id of a watch keeps all of its 64 bits, and so large a start is in the future', async () => {
  const { connect, put } = await openStore()
  const { create, send, next, drain } = connect()
  const [one, other] = [2n ** 63n - 1n, 2n ** 63n - 2n]
  expect(await create('a', { watchId: one })).toMatchObject({ watchId: one, canceled: false })
  const future = { watchId: other, startRevision: 2 ** 63 - 1_024 }
  expect(await create('a', future)).toMatchObject({ watchId: other, canceled: false })
  await put('a')
  expect(await drain()).toMatchObject([{ watchId: one }])
  send({ cancel: { watchId: other } })
  expect(await next()).toMatchObject({ watchId: other, canceled: true })
})

describe('a watch from the compacted revision', () => {
  test.each([
    ['a put', EventType.PUT],
    ['a deletion', EventType.DELETE],
  ])('gets %s of that revision, without the previous value', async (_, type) => {
    const { store, connect, put } = await openStore()
    await put('a', '1')
    await put('a', '2')
    await (type === EventType.PUT ? put('a', '3') : store.deleteRange({ key: key('a') }))
    await store.compact(4)
    await store.region.cleaner.run()
    const { create, next } = connect()
    await create('a', { startRevision: 3 })
    expect(await next()).toMatchObject({ canceled: true, compactRevision: 4 })
    await create('a', { startRevision: 4, prevKv: true })
    expect((await next()).events).toMatchObject([{ type, kv: { modRevision: 4 }, prevKv: undefined }])
  })

  test('is told to go on with the next one if the changes of that revision are unknown', async () => {
    const { store, clock, connect, put } = await openStore()
    const { revision } = await store.region.propose({ restore: bumpRevision(1, clock.wall()) })
    const { create, next } = connect()
    await create('a', { startRevision: revision })
    expect(await next()).toMatchObject({ canceled: true, compactRevision: revision + 1 })
    await create('a', { startRevision: revision + 1 })
    await put('a')
    expect(revisionsOf(await next())).toEqual([revision + 1])
  })
})

describe('progress', () => {
  test('is never below an event that was sent, nor above one that is not', async () => {
    const { store, clock, connect, put } = await openStore()
    const { create, send, next, drain } = connect()
    for (let i = 0; i < 20; i++) await put('a')
    const responses = [await create('b', { progressNotify: true })]
    responses.push(await create('c', { progressNotify: true }))
    responses.push(await create('a', { progressNotify: true, startRevision: 2 }))
    for (let round = 0; round < 20; round++) {
      await put('abc'[round % 3]!)
      send({ progress: {} })
      await Promise.all([put('b'), put('a'), put('elsewhere')])
      if (round % 4 === 0) await clock.advance(PROGRESS_MS)
      responses.push(await next(), await next())
    }
    responses.push(...(await drain()))
    await clock.advance(2 * PROGRESS_MS)
    responses.push(...(await drain()))
    const progress = responses.filter(({ created, events }) => !created && events.length === 0)
    expect(new Set(progress.map(({ watchId }) => watchId))).toEqual(new Set([-1n, 0n, 1n, 2n]))
    for (const one of progress) {
      const { revision } = one.header!
      const at = responses.indexOf(one)
      const later = responses
        .slice(at)
        .filter(({ watchId }) => one.watchId === -1n || watchId === one.watchId)
      expect(Math.max(0, ...responses.slice(0, at).flatMap(revisionsOf))).toBeLessThanOrEqual(revision)
      expect(Math.min(...later.flatMap(revisionsOf))).toBeGreaterThan(revision)
    }
    expect(progress.at(-1)!.header!.revision).toBe(store.revision)
  })

  test('is told when a late watch has caught up, although it has no events', async () => {
    const { store, clock, connect, fill } = await openStore()
    await fill(3_000, 0)
    const { watch, send, next, drain } = connect()
    watch('a', { startRevision: 1 })
    send({ progress: {} })
    await next()
    await clock.advance(100)
    expect(await drain()).toMatchObject([{ watchId: -1n, header: { revision: store.revision } }])
  })

  test('is told again after a snapshot with a lower revision has replaced the store', async () => {
    const { store, connect, put } = await openStore()
    const { create, send, next } = connect()
    await create('a')
    await put('a')
    await next()
    await store.region.propose({ restore: { replaces: true, revision: 1 } })
    expect(await next()).toMatchObject({ canceled: true })
    await create('a')
    send({ progress: {} })
    expect(await next()).toMatchObject({ watchId: -1n, header: { revision: 1 } })
  })

  test('is not told while a watch begins in the future, as in etcd', async () => {
    const { clock, connect } = await openStore()
    const { create, send, drain } = connect()
    await create('a', { startRevision: 100, progressNotify: true })
    send({ progress: {} })
    await clock.advance(2 * PROGRESS_MS)
    expect(await drain()).toEqual([])
  })
})

describe('large answers', () => {
  test('100 watches get a value of 1 MB one after another, and it is in memory once', async () => {
    const { store, clock, connect, put } = await openStore({ watchMemory: 2 << 20 })
    const clients = [connect(), connect()]
    for (let i = 0; i < 50; i++) for (const { create } of clients) await create('a')
    await put('a', Buffer.alloc(1_000_000))
    await clock.settle()
    expect(clients.map(({ unread }) => unread.length)).toEqual([1, 1])
    expect(store.watches.pendingBytes).toBeLessThan(1_010_000)
    for (let i = 0n; i < 50n; i++) {
      for (const { next } of clients) {
        const { watchId, events } = await next()
        expect([watchId, events[0]!.kv!.value.length]).toEqual([i, 1_000_000])
      }
    }
    await clock.settle()
    expect([store.watches.pendingBytes, store.limits.hitsOf('watchMemory')]).toEqual([0, 0])
  })

  test.each([false, true])(
    'a revision larger than the memory is streamed (fragments: %s)',
    async fragment => {
      const { store, clock, connect, put, fill } = await openStore({ watchMemory: 100_000 })
      const range = await fill(250, 20_000)
      const { create, next } = connect()
      await create('', { ...range, prevKv: true, fragment })
      const { header } = await store.deleteRange(range)
      await put('k', 'after')
      const responses = [await next()]
      while (responses.at(-1)!.fragment) responses.push(await next())
      expect(responses.map(one => one.header!.revision)).toEqual(
        Array(fragment ? 3 : 1).fill(header!.revision),
      )
      const seen = responses.flatMap(({ events }) =>
        events.map(one => `${one.kv!.key} ${one.prevKv!.value.length}`),
      )
      expect(seen).toEqual(Array.from({ length: 250 }, (_, i) => `k${`${i}`.padStart(4, '0')} 20000`))
      expect(revisionsOf(await next())).toEqual([header!.revision! + 1])
      await clock.settle()
      expect(store.region.machine.engine.stats().openSnapshots).toBe(0)
    },
  )

  test('a client that goes away amid a streamed revision leaves no snapshot open', async () => {
    const { store, clock, connect, fill } = await openStore({ watchMemory: 0 })
    const range = await fill(100, 0)
    const { create, unread, close } = connect()
    await create('', range)
    await store.deleteRange(range)
    while (unread.length === 0) await clock.settle()
    const { engine } = store.region.machine
    expect(engine.stats().openSnapshots).toBe(1)
    const reading = expect(collectRpcMessage(unread[0]!.response)).rejects.toThrow()
    await close()
    await reading
    await clock.settle()
    expect(engine.stats().openSnapshots).toBe(0)
  })
})

test('a client cannot watch keys that it may not read, but others in the same stream', async () => {
  const { store, watch, next, close } = await openAsAlice()
  watch('b')
  const reason = 'rpc error: code = PermissionDenied desc = etcdserver: permission denied'
  expect(await next()).toMatchObject({ watchId: -1n, created: true, canceled: true, cancelReason: reason })
  watch('a')
  expect(await next()).toMatchObject({ watchId: 0n, created: true })
  await store.put({ key: key('b') })
  await store.put({ key: key('a') })
  expect((await next()).events).toMatchObject([{ kv: { key: key('a') } }])
  await close()
})

test('a watch is cancelled although the same request asks for a watch that is refused', async () => {
  const { accounts, store, watch, next, close } = await openAsAlice()
  watch('a')
  expect(await next()).toMatchObject({ watchId: 0n, created: true })
  watch('b', {}, { watchId: 0n })
  expect(await next()).toMatchObject({ watchId: -1n, canceled: true })
  accounts.decide({ revokeRole: { user: 'alice', role: 'r' } })
  await store.put({ key: key('a'), value: key('secret') })
  const last = await next()
  expect(last.events).toEqual([])
  expect(last).toMatchObject({ watchId: 0n, canceled: true })
  await close()
})

test('a watch keeps nothing of its request but the key, whose length is limited', async () => {
  const { accounts, store, watch, next, close } = await openAsAlice()
  accounts.decide({ grantRole: { user: 'alice', role: 'root' } })
  watch('a'.repeat(32_001))
  expect(await next()).toMatchObject({ canceled: true, cancelReason: 'etcdserver: request is too large' })
  const begin = vi.spyOn(store.watches, 'open')
  watch('', { key: Buffer.alloc(1 << 20, 'a').subarray(0, 1) })
  expect(await next()).toMatchObject({ watchId: 0n, created: true })
  expect(begin.mock.calls[0]![0].span.from.buffer.byteLength).toBe(1)
  await close()
})

test('all watches together have keys of a limited size, and a watch that ends makes room', async () => {
  const { store, close } = await openAsAlice()
  const options = { span: { from: Buffer.alloc(16 << 20) }, startRevision: 0, isWanted: () => true }
  const ends = [new AbortController(), new AbortController()]
  for (const { signal } of ends) store.watches.watch(options, signal)
  expect(store.watches.validateCapacity()).toMatchObject({ error: 'TOO_MANY_REQUESTS' })
  ends[0]!.abort()
  expect(store.watches.validateCapacity()).toBeUndefined()
  await close()
})

test.each([
  [
    'its client has lost the right to it',
    (accounts: MemoryAccounts) => accounts.decide({ revokeRole: { user: 'alice', role: 'r' } }),
  ],
  [
    'its user was deleted by a client of Kafka',
    ({ metadata }: MemoryAccounts) =>
      metadata.replayAll([{ type: 'scramCredential', user: 'alice', mechanism: 1, value: null }]),
  ],
])('a watch ends before the next event if %s', async (_, change) => {
  const { accounts, store, watch, next, close } = await openAsAlice()
  watch('a')
  expect(await next()).toMatchObject({ created: true })
  await store.put({ key: key('a') })
  expect((await next()).events).toHaveLength(1)
  change(accounts)
  await store.put({ key: key('a'), value: key('secret') })
  const last = await next()
  expect(last).toMatchObject({ watchId: 0n, canceled: true })
  expect(last.events).toEqual([])
  await close()
})
