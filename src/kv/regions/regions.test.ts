/**
 * Stories of a store with regions on simulated brokers. test/simulation/regions has the random ones.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { MemoryRegionLog } from '../../../test/support/fakes/memory-region-log.ts'
import { MemoryRegions } from '../../../test/support/fakes/memory-regions.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { backUpHost, recoverPartitions } from '../../../test/support/fixtures/simulated-restore.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { deleteTopics } from '../../client/topics.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { KvAuthState } from '../../security/kv-auth-state.ts'
import type { KvAccounts } from '../access/kv-accounts.ts'
import { restoreSnapshot } from '../backup/restore-snapshot.ts'
import { sendSnapshot } from '../backup/send-snapshot.ts'
import { SnapshotReader } from '../backup/snapshot-reader.ts'
import { PutRequest, RangeRequest, RequestOp } from '../messages.ts'
import { ALL_KEYS } from '../mvcc/spans.ts'
import type { KvStore } from '../server/kv-store.ts'

const ALL = { key: Buffer.of(0), rangeEnd: Buffer.of(0) }
const b = (text: string) => Buffer.from(text)
const storeOn = (cluster: SimulatedCluster, nodeId = 1) => cluster.brokers.get(nodeId)!.context.store.open()
const putOf = (key: string, lease = 0n) =>
  completeMessage(RequestOp, { put: completeMessage(PutRequest, { key: b(key), value: b('value'), lease }) })
const contentsOf = async (store: KvStore, revision = 0) =>
  (await store.range({ ...ALL, revision })).kvs!.map(
    kv => `${kv.key} ${kv.modRevision} ${kv.version} ${kv.lease}`,
  )

/** Plays a story with a store whose regions begin at "g" and "p". */
function playSplit(story: (store: KvStore, cluster: SimulatedCluster) => Promise<void>, settings = {}) {
  return SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
    const store = await storeOn(cluster)
    for (const key of ['g', 'p']) await store.regions.split(b(key))
    await story(store, cluster)
  })
}

/** Puts keys that begin with each letter, a hundred at a time. */
async function fill(store: KvStore, letters: string, count: number, lease = 0n): Promise<void> {
  for (const letter of letters)
    for (let first = 0; first < count; first += 100)
      await store.transact({
        success: Array.from({ length: 100 }, (_, at) => putOf(`${letter}${first + at}`, lease)),
      })
}

/** Returns a list that gets the revision and the key of each later change. */
function record(store: KvStore, span = ALL_KEYS): [number, string][] {
  const seen: [number, string][] = []
  const changes = store.watches.watch(
    { span, startRevision: 0, isWanted: () => true },
    new AbortController().signal,
  )
  const follow = async () => {
    for await (const { events } of changes)
      for (const { kv } of events) seen.push([kv.modRevision, String(kv.key)])
  }
  follow().catch(() => {}) // the story ends
  return seen
}

async function saveSnapshot(store: KvStore): Promise<SnapshotReader> {
  const file = await new MemoryDisk().open('/snapshot', { mode: 'create' })
  const blobs: Buffer[] = []
  const accounts = { access: new KvAuthState(), needsLogin: false } as KvAccounts
  await sendSnapshot(store, { term: 1, accounts, send: blob => blobs.push(blob) })
  await file.write(0, blobs)
  return SnapshotReader.open(file)
}

test('a deletion of many keys in three regions is one revision, in the order of the keys', () =>
  playSplit(async (store, cluster) => {
    await fill(store, 'ahq', 700)
    const seen = record(store)
    const { deleted, header, prevKvs } = await store.deleteRange({ ...ALL, prevKv: true })
    await cluster.until(() => seen.length === 2_100)
    expect([deleted, prevKvs!.length]).toEqual([2_100, 2_100])
    expect(seen).toEqual(prevKvs!.map(({ key }) => [header!.revision, String(key)]))
    expect(await contentsOf(store, header!.revision! - 1)).toHaveLength(2_100)
  }))

test('a lease whose time is over takes its keys in all regions with it, at one revision', () =>
  playSplit(async (store, cluster) => {
    await store.propose({ grant: { lease: 7n, ttl: 5 } })
    await fill(store, 'ahq', 100, 7n)
    await store.put({ key: b('h0') })
    await store.regions.merge(1, 2)
    const seen = record(store)
    await cluster.until(() => seen.length === 299)
    expect(new Set(seen.map(([revision]) => revision)).size).toBe(1)
    expect(await contentsOf(store)).toEqual([expect.stringMatching(/^h0 /)])
    await expect(store.put({ key: b('q'), lease: 7n })).rejects.toMatchObject({ error: 'LEASE_NOT_FOUND' })
  }))

test('a transaction with a missing lease and another mistake gets the error of the earlier one', () =>
  playSplit(async store => {
    await store.propose({ grant: { lease: 7n, ttl: 60 } })
    const errorOf = (...success: RequestOp[]) => store.transact({ success }).catch(({ error }) => error)
    const put = completeMessage(PutRequest, { key: b('q'), ignoreValue: true })
    const range = completeMessage(RangeRequest, { key: b('q'), revision: 2 ** 50 })
    for (const [operation, error] of [
      [completeMessage(RequestOp, { put }), 'KEY_NOT_FOUND'],
      [completeMessage(RequestOp, { range }), 'FUTURE_REVISION'],
    ] as const) {
      expect(await errorOf(putOf('a', 8n), operation)).toBe('LEASE_NOT_FOUND')
      expect(await errorOf(operation, putOf('a', 8n))).toBe(error)
      expect(await errorOf(putOf('a', 7n), operation)).toBe(error)
    }
  }))

test('a watch from before the first split goes on, and a compaction right after a write does not end it', () =>
  SimulatedCluster.play(async cluster => {
    const store = await storeOn(cluster)
    const seen = record(store)
    await store.put({ key: b('x') })
    await store.regions.split(b('m'))
    const { header } = await store.transact({ success: [putOf('a'), putOf('y')] })
    await store.compact((await store.put({ key: b('z') })).header!.revision!)
    await cluster.until(() => seen.length === 4)
    expect(seen.map(([, key]) => key)).toEqual(['x', 'a', 'y', 'z'])
    await expect(contentsOf(store, header!.revision)).rejects.toMatchObject({ error: 'COMPACTED' })
  }))

test('a snapshot has all regions at one revision, replaces them, and can be split again', () =>
  playSplit(async store => {
    await store.propose({ grant: { lease: 7n, ttl: 600 } })
    await fill(store, 'ahq', 100)
    // A snapshot lists no changes of its compacted revision, so a hand-over must find these keys elsewhere.
    const compacted = (await store.transact({ success: [putOf('b', 7n), putOf('z')] })).header!.revision!
    await store.compact(compacted)
    await store.deleteRange({ key: b('a5'), rangeEnd: b('h5') })
    const [before, past] = [await contentsOf(store), await contentsOf(store, compacted)]
    const snapshot = await saveSnapshot(store)
    await store.put({ key: b('later') })
    await restoreSnapshot(snapshot, { propose: command => store.region.propose(command), replaces: true })
    expect(await store.regions.list()).toHaveLength(1)
    expect(await contentsOf(store)).toEqual(before)
    expect(await store.regions.split(b('c'))).toBe(1)
    expect([await contentsOf(store), await contentsOf(store, compacted)]).toEqual([before, past])
    expect(store.region.leases.ids).toEqual([7n])
  }))

test('the backup of a broker has a snapshot with the regions of other brokers', () =>
  playSplit(
    async (store, cluster) => {
      await store.regions.move(1, [2, 3])
      await fill(store, 'ahq', 100)
      const before = await contentsOf(store)
      const world = cluster.hosts.get(1)!
      const { disk, flaws } = await backUpHost(world, ['/data'])
      await store.deleteRange(ALL)
      const snapshot = await SnapshotReader.open(await disk.open('/data/kv-snapshot.db', { mode: 'read' }))
      await restoreSnapshot(snapshot, { propose: command => store.region.propose(command), replaces: true })
      expect([flaws, await contentsOf(store)]).toEqual([[], before])
      expect((await world.disk.list('/data')).filter(name => name.startsWith('backup'))).toEqual([])
    },
    { 'log.dirs': '/data' },
  ))

test('a region without a majority stops its own keys and watches, and no others', () =>
  SimulatedCluster.playOn({ brokers: 5 }, async cluster => {
    const store = await storeOn(cluster)
    const region = await store.regions.split(b('m'))
    await store.regions.move(region, [5])
    const seen = record(store, { from: b('a'), to: b('c') })
    cluster.hosts.get(5)!.cutPower()
    await cluster.pause(5_000)
    await store.put({ key: b('b') })
    await cluster.until(() => seen.length === 1)
    await expect(store.put({ key: b('x') })).rejects.toMatchObject({ error: 'NO_LEADER' })
    expect((await store.regions.list()).map(({ problem }) => problem)).toEqual([
      undefined,
      'its leader is not responding',
    ])
    await expect(store.regions.move(region, [1, 5])).rejects.toThrow('broker 5 is down')
    await expect(store.regions.move(region, [1, 2])).rejects.toThrow('start a majority of its brokers')
  }))

test('a forced recovery of a region ends watches, and brings back no key whose lease is gone', () =>
  SimulatedCluster.playOn({ brokers: 5, listed: 3 }, async cluster => {
    const store = await storeOn(cluster)
    await store.regions.move(await store.regions.split(b('g')), [3, 4, 5])
    for (const lease of [7n, 8n]) await store.propose({ grant: { lease, ttl: 600 } })
    await store.transact({ success: [putOf('lock', 7n), putOf('held', 8n)] })
    await cluster.pause(500)
    cluster.hosts.get(3)!.kill()
    await store.revoke(7n)
    await cluster.pause(500)
    for (const nodeId of [4, 5]) cluster.hosts.get(nodeId)!.kill()
    await cluster.start(3)
    const options = { span: ALL_KEYS, startRevision: 0, isWanted: () => true }
    const watched = Array.fromAsync(store.watches.watch(options, new AbortController().signal)).catch(String)
    await cluster.pause(5_000)
    while (await recoverPartitions(cluster.client)) await cluster.pause(200)
    await cluster.pause(5_000)
    expect(await contentsOf(store)).toEqual([expect.stringMatching(/^held /)])
    expect(await watched).toMatch(/compacted/)
  }))

test('a region that has lost its log gets its span back, and the others keep their keys', async () => {
  const world = await MemoryRegions.open()
  for (const key of 'ahq') await world.finish(world.store.put({ key: b(key) }))
  await world.openReplica(1, new MemoryRegionLog())
  await world.finish(world.store.routing.forgetPast())
  await world.finish(world.store.put({ key: b('i') }))
  expect((await world.finish(contentsOf(world.store))).map(line => line[0])).toEqual(['a', 'i', 'q'])
})

test('health names a region whose keys differ from the map', () =>
  playSplit(async (_, cluster) => {
    const brokers = [...cluster.brokers.values()]
    const warnings = () => brokers.flatMap(one => one.health()).filter(({ name }) => name === 'regions')
    await cluster.pause(31_000)
    expect(warnings()).toEqual([])
    const opened = await Promise.all(brokers.map(({ context }) => context.store.open()))
    for (const store of opened)
      Object.assign(store.routing.serverOf(1)!.region.machine.shard!, { owned: ALL_KEYS })
    await cluster.pause(31_000)
    expect(warnings()).toMatchObject([{ reason: expect.stringContaining('region 1 differ') }])
  }))

test('the quota counts the writes of each region for that region only', () =>
  playSplit(
    async store => {
      const put = (key: string) => store.put({ key: b(key), value: Buffer.alloc(900_000) })
      for (const key of 'abcghipqr') await put(key)
      await expect(put('d').then(() => put('e'))).rejects.toMatchObject({ error: 'NO_SPACE' })
      await store.put({ key: b('z') })
    },
    { 'loggerhead.kv.quota.bytes': 3 << 20 },
  ))

test('a broker without a majority serves serializable reads, also after a write to another region', () =>
  playSplit(async (store, cluster) => {
    for (const key of 'hq') await store.put({ key: b(key) })
    await cluster.pause(500)
    for (const nodeId of [2, 3]) cluster.hosts.get(nodeId)!.cutPower()
    await cluster.pause(5_000)
    expect((await store.range({ key: b('h'), serializable: true })).kvs).toHaveLength(1)
  }))

test('the topic of the regions can be deleted only when it has no keys, and a split creates it again', () =>
  playSplit(async (store, cluster) => {
    const client = await cluster.brokers
      .get(1)!
      .clientFor({ user: 'ANONYMOUS', host: '127.0.0.1' }, { clientId: 'test' })
    const remove = async () => (await deleteTopics(client, ['__kv_regions']))[0]
    await store.put({ key: b('q') })
    expect(await remove()).toMatchObject({ error: { message: expect.stringMatching(/kv region merge/) } })
    for (const id of [1, 2]) await store.regions.merge(0, id)
    await cluster.pause(500)
    expect((await remove())!.error).toBeUndefined()
    await cluster.pause(500)
    await store.regions.split(b('m'))
    expect(await contentsOf(store)).toHaveLength(1)
  }))

test('a new region gets three replicas, also if the brokers share a machine and the first region has one', () =>
  SimulatedCluster.playOn({ brokers: 4, settings: { 'loggerhead.node.host': 'one' } }, async cluster => {
    const { regions } = await storeOn(cluster)
    const replicasOf = async (id: number) => (await regions.list()).find(one => one.id === id)!.replicas
    expect(await replicasOf(await regions.split(b('g')))).toHaveLength(3)
    await regions.move(1, [2])
    expect(await replicasOf(await regions.split(b('p')))).toHaveLength(3)
  }))

test('with loggerhead.kv.regions.mode=auto, small regions that are quiet merge by themselves', () =>
  playSplit(
    async (store, cluster) => {
      await fill(store, 'ahq', 100)
      await cluster.pause(590_000)
      expect(await store.regions.list()).toHaveLength(3)
      // A new leader of the root begins the ten minutes again.
      await cluster.until(() => store.routing.stats.regions === 2, 600_000)
      expect(await contentsOf(store)).toHaveLength(300)
    },
    { 'loggerhead.kv.regions.mode': 'auto' },
  ))

test('repeated scans across regions have a budget, although their filter returns no keys', () =>
  playSplit(async store => {
    for (const key of ['a', 'h', 'q']) await store.put({ key: b(key), value: Buffer.alloc(400_000) })
    const range = completeMessage(RangeRequest, { ...ALL, minModRevision: 1e9 })
    const success = Array(70).fill(completeMessage(RequestOp, { range }))
    await expect(store.transact({ success }).then(() => true)).rejects.toThrow('larger than max')
  }))
