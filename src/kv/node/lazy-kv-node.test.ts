/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import type { SentHeaders } from '../../../test/support/clients/port-client.ts'
import { callStore } from '../../../test/support/clients/store-calls.ts'
import { DamagedPartition, restartAfter } from '../../../test/support/fixtures/damaged-partition.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { StoreBroker } from '../../../test/support/fixtures/store-broker.ts'
import { pause } from '../../base/clock.ts'
import {
  bool,
  type EncodableMessage,
  encodeMessage,
  int64,
} from '../../protocol/protobuf/protobuf-message.ts'
import { RestoreCommand } from '../machine/restore.ts'
import { PutRequest, PutResponse, RangeRequest, RangeResponse } from '../messages.ts'
import { eventRange } from '../mvcc/keys.ts'

const put = (cluster: SimulatedCluster, nodeId: number, key: string, value: string) =>
  callStore(cluster.portOf(nodeId), 'KV/Put', [PutRequest, PutResponse], {
    key: Buffer.from(key),
    value: Buffer.from(value),
  })

const get = async (cluster: SimulatedCluster, nodeId: number, key: string, level = 'index') => {
  const headers = { 'read-level': level }
  const request = { key: Buffer.from(key) }
  const { kvs } = await callStore(
    cluster.portOf(nodeId),
    'KV/Range',
    [RangeRequest, RangeResponse],
    request,
    headers,
  )
  return kvs[0] && String(kvs[0].value)
}

describe('the key-value store of three brokers', () => {
  test('takes writes through any broker, and every broker reads them at once', () =>
    SimulatedCluster.play(async cluster => {
      for (const writer of [1, 2, 3]) {
        await put(cluster, writer, 'key', `from ${writer}`)
        for (const reader of [1, 2, 3]) expect(await get(cluster, reader, 'key')).toBe(`from ${writer}`)
      }
    }))

  test('is open on every broker as soon as it exists, and after a restart, although no client asks', () =>
    SimulatedCluster.play(async cluster => {
      const isOpen = (nodeId: number) => cluster.brokers.get(nodeId)!.context.store.stats !== undefined
      await cluster.brokers.get(1)!.context.store.open()
      await cluster.pause(1_000)
      expect([1, 2, 3].filter(isOpen)).toEqual([1, 2, 3])
      await cluster.brokers.get(3)!.close()
      await cluster.start(3)
      await cluster.pause(3_000)
      expect(isOpen(3)).toBe(true)
    }))

  test('is built again on all brokers, although each has a flipped bit in its log', () =>
    SimulatedCluster.play(async cluster => {
      for (let i = 0; i < 12; i++) await put(cluster, 1, `key ${i}`, `value ${i}`)
      const partition = new DamagedPartition(cluster, '__kv')
      await partition.roll()
      await put(cluster, 1, 'key', 'last')
      const flips = await Promise.all([1, 2, 3].map(id => partition.aimAt(id, id * 3)))
      const loseEngines = [...cluster.hosts.values()].map(host => () => host.loseFolder('/data/engine-kv'))
      await restartAfter(cluster, [...flips, ...loseEngines])
      await cluster.pause(2_000)
      for (const id of [1, 2, 3]) {
        expect(await get(cluster, id, `key ${id * 3}`)).toBe(`value ${id * 3}`)
        expect(await cluster.brokers.get(id)!.metrics()).toContain('loggerhead_patched_batches_total 1\n')
      }
    }))

  test('takes a snapshot through any broker, but no part that it cannot apply', () =>
    SimulatedCluster.play(async cluster => {
      expect(await get(cluster, 1, 'key')).toBeUndefined()
      const restore = async (nodeId: number, changes: EncodableMessage<typeof RestoreCommand>['changes']) => {
        const request = encodeMessage(RestoreCommand, { after: 1, revision: 7, changes })
        await cluster.portOf(nodeId).call('/loggerhead.Snapshots/Restore', request)
      }
      const kv = { key: Buffer.from('key'), value: Buffer.from('saved'), modRevision: 7, createRevision: 5 }
      const invalid = [{}, { kv: {} }, { kv: { ...kv, modRevision: 8 } }, { kv, change: -1 }]
      for (const change of invalid) await expect(restore(1, [change])).rejects.toThrow(/invalid|not provided/)
      const leader = cluster.leadersOf('__kv', 1)[0]!
      await restore((leader % 3) + 1, [{ kv }])
      for (const reader of [1, 2, 3]) expect(await get(cluster, reader, 'key')).toBe('saved')
      await expect(restore(leader, [{ kv }])).rejects.toThrow('into an empty store')
    }))

  test('answers at once, although nothing else is written', () =>
    SimulatedCluster.play(async cluster => {
      const { clock } = cluster.client
      await put(cluster, 1, 'key', 'first')
      for (const nodeId of [1, 2, 3]) {
        await cluster.pause(1_000)
        const begin = clock.mono()
        await put(cluster, nodeId, 'key', `from ${nodeId}`)
        for (const reader of [1, 2, 3]) await get(cluster, reader, 'key')
        expect(clock.mono() - begin).toBeLessThan(50)
      }
    }))

  test('tells every broker of a change within a moment, so that watchers hear of it', () =>
    SimulatedCluster.play(async cluster => {
      await put(cluster, 1, 'key', 'old')
      for (const nodeId of [1, 2, 3]) await get(cluster, nodeId, 'key')
      await cluster.pause(1_000)
      await put(cluster, cluster.leadersOf('__kv', 1)[0]!, 'key', 'new')
      await cluster.pause(30)
      for (const nodeId of [1, 2, 3]) expect(await get(cluster, nodeId, 'key', 'local')).toBe('new')
    }))

  test('begins a watch after the writes that were answered, on every broker', () =>
    SimulatedCluster.play(async cluster => {
      await put(cluster, 1, 'key', 'first')
      for (const nodeId of [1, 2, 3]) {
        const watch = await StoreBroker.of(cluster, nodeId).watch()
        await put(cluster, (nodeId % 3) + 1, 'key', 'old')
        await watch.create('key')
        expect(await watch.next()).toMatchObject({ created: true })
        await put(cluster, nodeId, 'key', 'new')
        const { events } = await watch.next()
        expect(events.map(({ kv }) => String(kv!.value))).toEqual(['new'])
        watch.close()
      }
    }))

  test('reads what the other brokers have committed while the disk of the leader is slow', () =>
    SimulatedCluster.play(async cluster => {
      await put(cluster, 1, 'key', 'old')
      const leader = cluster.leadersOf('__kv', 1)[0]!
      const other = (leader % 3) + 1
      expect(await get(cluster, other, 'key')).toBe('old')
      const { disk, clock } = cluster.hosts.get(leader)!
      const wait = () => pause(clock, 100, 'slow disk')
      const heal = disk.fail({ on: ['write', 'sync'], times: Infinity, wait })
      for (let number = 0; number < 5; number++) {
        await put(cluster, other, 'key', `${number}`)
        expect(await get(cluster, leader, 'key')).toBe(`${number}`)
      }
      heal()
    }))

  test('forgets a watch whose client goes before it begins', () =>
    SimulatedCluster.play(async cluster => {
      await put(cluster, 1, 'key', 'value')
      const follower = cluster.leadersOf('__kv', 1)[0] === 1 ? 2 : 1
      const store = StoreBroker.of(cluster, follower)
      const { broker } = store
      const watch = await store.watch()
      await cluster.pause(100)
      // The broker gets both at once.
      const { clock } = cluster.hosts.get(follower)!
      clock.pause()
      await watch.create('key')
      watch.close()
      await cluster.pause(10)
      clock.resume()
      await cluster.pause(1_000)
      expect(broker.context.store.stats!.watchers).toBe(0)
    }))

  test('goes on when its leader dies', () =>
    SimulatedCluster.play(async cluster => {
      await put(cluster, 1, 'key', 'before')
      const leader = cluster.leadersOf('__kv', 1)[0]!
      cluster.hosts.get(leader)!.kill()
      const [one, other] = [1, 2, 3].filter(id => id !== leader) as [number, number]
      await cluster.until(() => cluster.leadersOf('__kv', one)[0] !== leader)
      expect(await get(cluster, one, 'key')).toBe('before')
      await put(cluster, one, 'key', 'after')
      expect(await get(cluster, other, 'key')).toBe('after')
    }))

  test('answers from a broker that is cut off only if the client does not mind old values', () =>
    SimulatedCluster.play(async cluster => {
      await put(cluster, 1, 'key', 'old')
      const leader = cluster.leadersOf('__kv', 1)[0]!
      const [away, other] = [1, 2, 3].filter(id => id !== leader) as [number, number]
      expect(await get(cluster, away, 'key')).toBe('old')
      for (const id of [leader, other]) cluster.simulation.network.cut(`broker-${away}`, `broker-${id}`)
      await put(cluster, leader, 'key', 'new')
      expect(await get(cluster, away, 'key', 'local')).toBe('old')
      await expect(get(cluster, away, 'key')).rejects.toThrow(/etcdserver: (no leader|request timed out)/)
      cluster.simulation.network.heal()
      await cluster.until(() => cluster.leadersOf('__kv', away)[0] === leader)
      expect(await get(cluster, away, 'key')).toBe('new')
    }))
})

describe('a client that sends hasleader', () => {
  const hasLeader: SentHeaders = { hasleader: 'true' }

  /** Opens a stream without requests. Its `end` says how it has ended. */
  async function openStream(cluster: SimulatedCluster, nodeId: number, path: string, headers: SentHeaders) {
    const { responses } = await cluster.portOf(nodeId).converse(path, headers)
    const stream: { end?: string } = {}
    responses.next().catch(({ code, message }) => (stream.end = `${code} ${message}`))
    return stream
  }
  const paths = ['/etcdserverpb.Watch/Watch', '/etcdserverpb.Lease/LeaseKeepAlive']
  const readLocally = (cluster: SimulatedCluster, nodeId: number, headers: SentHeaders) => {
    const request = { key: Buffer.from('key'), serializable: true }
    return callStore(cluster.portOf(nodeId), 'KV/Range', [RangeRequest, RangeResponse], request, headers)
  }

  test.each(['follower', 'leader'])('is sent away from a %s that is cut off, and only from there', role =>
    SimulatedCluster.play(async cluster => {
      await readLocally(cluster, 1, hasLeader) // creates the store
      await put(cluster, 1, 'key', 'value')
      const leader = cluster.leadersOf('__kv', 1)[0]!
      const away = role === 'leader' ? leader : (leader % 3) + 1
      const others = [1, 2, 3].filter(id => id !== away)
      const open = (id: number, headers = hasLeader) =>
        Promise.all(paths.map(path => openStream(cluster, id, path, headers)))
      const ending = await open(away)
      const staying = [...(await open(others[0]!)), ...(await open(away, {}))]
      for (const id of others) cluster.simulation.network.cut(`broker-${away}`, `broker-${id}`)
      await cluster.until(() => ending.every(({ end }) => end !== undefined), 10_000)
      ending.push(...(await open(away)))
      await cluster.pause(1_100)
      expect(ending).toEqual(Array(4).fill({ end: '14 etcdserver: no leader' }))
      await expect(readLocally(cluster, away, hasLeader)).rejects.toThrow('etcdserver: no leader')
      await readLocally(cluster, away, {})
      await cluster.pause(4_000)
      expect(staying).toEqual([{}, {}, {}, {}])
    }),
  )

  test('can open a stream during an election', () =>
    SimulatedCluster.play(async cluster => {
      await put(cluster, 1, 'key', 'value')
      const leader = cluster.leadersOf('__kv', 1)[0]!
      const other = (leader % 3) + 1
      await readLocally(cluster, other, hasLeader)
      cluster.hosts.get(leader)!.kill()
      while (cluster.leadersOf('__kv', other)[0] === leader) await cluster.pause(0.1)
      const stream = await openStream(cluster, other, paths[0]!, hasLeader)
      await cluster.pause(2_000)
      expect(stream).toEqual({})
    }))
})

describe('a read by lease', () => {
  const leaderOf = (cluster: SimulatedCluster, nodeId: number) => cluster.leadersOf('__kv', nodeId)[0]!

  test('sees every write, and asks the other brokers only once in a while', () =>
    SimulatedCluster.play(async cluster => {
      await put(cluster, 1, 'key', 'first')
      const leader = leaderOf(cluster, 1)
      const { readIndex } = cluster.brokers.get(leader)!.context.cluster.quorum!.replicas
      expect(await get(cluster, leader, 'key', 'lease')).toBe('first')
      const { rounds } = readIndex
      for (let i = 0; i < 20; i++) {
        await put(cluster, 1, 'key', `${i}`)
        for (const reader of [1, 2, 3]) expect(await get(cluster, reader, 'key', 'lease')).toBe(`${i}`)
      }
      expect(readIndex.rounds - rounds).toBeLessThan(10)
    }))

  test('is not answered by a leader that was paused and replaced', () =>
    SimulatedCluster.play(async cluster => {
      await put(cluster, 1, 'key', 'old')
      const paused = leaderOf(cluster, 1)
      expect(await get(cluster, paused, 'key', 'lease')).toBe('old')
      const store = await cluster.brokers.get(paused)!.context.store.open()
      const { clock } = cluster.hosts.get(paused)!
      clock.pause()
      const other = (paused % 3) + 1
      await cluster.until(() => ![paused, -1].includes(leaderOf(cluster, other)))
      await put(cluster, other, 'key', 'new')
      // Through the network, the read would arrive after the news of the successor.
      const reading = store.range({ key: Buffer.from('key') }, { level: 'lease' })
      clock.resume()
      expect(String((await reading).kvs![0]!.value)).toBe('new')
    }))

  test('lets a successor wait until the lease has ended', () =>
    SimulatedCluster.play(async cluster => {
      const { clock } = cluster.client
      const killLeader = async (level: string) => {
        const [alive] = [1, 2, 3].filter(id => cluster.brokers.has(id))
        const leader = leaderOf(cluster, alive!)
        await get(cluster, leader, 'key', level)
        const killedAt = clock.mono()
        cluster.hosts.get(leader)!.kill()
        const other = (leader % 3) + 1
        await cluster.until(() => ![leader, -1].includes(leaderOf(cluster, other)))
        return clock.mono() - killedAt
      }
      await put(cluster, 1, 'key', 'value')
      expect(await killLeader('lease')).toBeGreaterThan(440)
    }))
})

describe('a lease', () => {
  const LEASE = 7n
  const TTL = 5
  const leaderOf = (cluster: SimulatedCluster, nodeId: number) => cluster.leadersOf('__kv', nodeId)[0]!
  const storeOf = (cluster: SimulatedCluster, nodeId: number) =>
    cluster.brokers.get(nodeId)!.context.store.open()
  const renew = async (cluster: SimulatedCluster, nodeId: number) =>
    (await storeOf(cluster, nodeId)).region.askForLease(LEASE, true)

  /** Grants a lease, and pauses the leader until another broker leads. */
  async function replaceLeader(cluster: SimulatedCluster) {
    await put(cluster, 1, 'key', 'value')
    await (await storeOf(cluster, 1)).propose({ grant: { lease: LEASE, ttl: TTL } })
    const paused = leaderOf(cluster, 1)
    const { clock } = cluster.hosts.get(paused)!
    clock.pause()
    const other = (paused % 3) + 1
    await cluster.until(() => ![paused, -1].includes(leaderOf(cluster, other)))
    return { paused, other, resume: () => clock.resume() }
  }

  test('is not renewed by a leader that was paused and replaced', () =>
    SimulatedCluster.play(async cluster => {
      const { paused, other, resume } = await replaceLeader(cluster)
      const { region } = await storeOf(cluster, other)
      await cluster.until(() => region.leases.count === 1)
      await cluster.until(() => region.leases.count === 0)
      const stale = await storeOf(cluster, paused)
      const before = stale.region.askForLease(LEASE, true)
      resume()
      const after = stale.region.askForLease(LEASE, true)
      expect([(await before).left, (await after).left]).toEqual([-1, -1])
    }))

  test('is not ended by a leader that was paused and replaced', () =>
    SimulatedCluster.play(async cluster => {
      const { other, resume } = await replaceLeader(cluster)
      const renewFor = async (seconds: number) => {
        for (let second = 0; second < seconds; second++) {
          expect((await renew(cluster, other)).left).toBeGreaterThan(0)
          await pause(cluster.client.clock, 1_000)
        }
      }
      await renewFor(2 * TTL)
      resume()
      await renewFor(2)
    }))
})

test('messages may be as large as the largest request, with room for the framing as in etcd', () =>
  SimulatedCluster.play(async cluster => {
    const put = (bytes: number) =>
      cluster
        .portOf(1)
        .call(
          '/etcdserverpb.KV/Put',
          encodeMessage(PutRequest, { key: Buffer.from('a'), value: Buffer.alloc(bytes) }),
        )
    await expect(put((2 << 20) - 10)).rejects.toThrow('etcdserver: request is too large')
    await expect(put(2 << 20)).rejects.toThrow('larger than max (2097160 vs. 2097152)')
  }))

test('a physical compaction is answered when the old revisions are removed', async () => {
  const store = await StoreBroker.start()
  await Promise.all(Array.from({ length: 1_000 }, () => store.put('key')))
  await store.call(
    'KV/Compact',
    { revision: int64(1), physical: bool(2) },
    { revision: 1_001, physical: true },
    {},
  )
  const { engine } = (await store.broker.context.store.open()).region.machine
  expect(await Array.fromAsync(engine.scan(eventRange(0, 1_001)))).toHaveLength(0)
})
