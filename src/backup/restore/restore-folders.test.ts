/**
 * Restores clusters of three brokers in virtual time. Nobody runs a command after the start.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import { copyFolder } from '../../../test/support/fixtures/copied-folder.ts'
import { OperatedCluster } from '../../../test/support/fixtures/operated-cluster.ts'
import { backUpHost, type KeptBackup, snapshotOf } from '../../../test/support/fixtures/simulated-restore.ts'
import { withFile } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { reassignPartitions } from '../../client/admin/reassignments.ts'
import { readFetched } from '../../client/fetched-records.ts'
import { targetNodesOf } from '../../cluster/metadata/metadata-image.ts'
import { PutRequest, RequestOp } from '../../kv/messages.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { findFolderOwner } from '../../storage/directory/data-folder.ts'
import { findAborted } from '../../storage/log/aborted-index.ts'
import { inspectTargets, restoreFolders } from './restore-folders.ts'
import { planRestore } from './restore-plan.ts'
import { openBackups } from './stored-backup.ts'
import { readTopic } from './stored-topic.ts'

const ALL = [1, 2, 3]
const backUp = (world: OperatedCluster, id: number, roots = ['/data']) =>
  backUpHost({ disk: world.host(id).disk, clock: world.cluster.client.clock }, roots)

/** Gives a host a new disk, on which there are only the backups. */
async function replaceDisk(world: OperatedCluster, id: number, backups: readonly KeptBackup[]) {
  const disk = new MemoryDisk()
  for (const [at, { disk: kept, roots }] of backups.entries())
    for (const [index, root] of roots.entries())
      await copyFolder(kept, root, disk, `/backups/of-${at}${roots.length > 1 ? `/${index + 1}` : ''}`)
  await syncAll(disk, '/')
  world.host(id).disk = disk
}

async function syncAll(disk: MemoryDisk, path: string): Promise<void> {
  const names = await disk.list(path).catch(() => undefined)
  for (const name of names ?? []) await syncAll(disk, `${path}/${name}`)
  await (names ? disk.syncDirectory(path) : withFile(disk, path, 'write', file => file.sync()))
}

/** Does what `loggerhead restore /backups` does. */
async function restore(world: OperatedCluster, id: number, roots = ['/data']) {
  const { disk, clock, random } = world.host(id).boot()
  const plan = planRestore(await openBackups({ disk, clock }, ['/backups'], () => {}))
  const targets = [{ nodeId: id, roots }]
  if ((await inspectTargets(disk, plan, targets)) !== undefined)
    await restoreFolders({ disk, clock, random, onBytes() {} }, plan, targets)
  world.host(id).kill()
  return plan
}

async function restoreAll(world: OperatedCluster, backups: readonly KeptBackup[], roots?: string[]) {
  world.kill(...ALL)
  for (const id of ALL) await replaceDisk(world, id, backups)
  for (const id of [1, 2]) await restore(world, id, roots)
  return restore(world, 3, roots)
}

const replicasOf = (world: OperatedCluster, topic: string) =>
  world.node(1).metadata.findTopic(topic)!.partitions.map(targetNodesOf)

async function expectWorking(world: OperatedCluster): Promise<void> {
  await world.expectNothingLost()
  expect(replicasOf(world, 't')).toEqual([ALL])
  await world.write()
  await world.expectNothingLost()
}

test('the same restore on each host brings back all replicas, and offsets jump', () =>
  OperatedCluster.play(async world => {
    await restoreAll(world, [await backUp(world, 3)])
    expect(await world.host(1).disk.exists('/data/meta.properties')).toBe(false)
    await world.start(...ALL)
    await expectWorking(world)
    expect(world.node(1).partitions.require('t', 0).log.endOffset).toBeGreaterThan(1e9)
  }))

test('the other brokers get their replicas although they start much later, and the first has restarted', () =>
  OperatedCluster.play(async world => {
    await restoreAll(world, [await backUp(world, 2)])
    await world.start(2)
    await world.cluster.pause(3_000)
    world.kill(2)
    await world.start(2)
    await world.cluster.pause(20_000)
    await world.start(3)
    await world.start(1)
    await expectWorking(world)
  }))

test('of the backups of all brokers, one is enough if it has every partition', () =>
  OperatedCluster.play(async world => {
    const older = [await backUp(world, 1), await backUp(world, 3)]
    await world.write()
    const plan = await restoreAll(world, [...older, await backUp(world, 2)])
    expect(plan.backups.map(({ nodeId }) => nodeId)).toEqual([2])
    await world.start(...ALL)
    await expectWorking(world)
  }))

test('partitions that the newest backup lacks continue from those of other brokers', () =>
  OperatedCluster.play(async world => {
    const placed = { one: [1], two: [2], pair: [2, 1] }
    for (const [name, nodes] of Object.entries(placed)) {
      await world.cluster.createTopic(name, [nodes])
      await world.append(name, 'kept')
    }
    const backups = [await backUp(world, 1), await backUp(world, 2), await backUp(world, 3)]
    expect(await restoreAll(world, backups)).toMatchObject({ primary: { nodeId: 3 }, missing: [] })
    await world.start(...ALL)
    await expectWorking(world)
    for (const [name, nodes] of Object.entries(placed)) {
      expect(replicasOf(world, name)).toEqual([nodes])
      for (const id of nodes) expect(await world.countOn(id, name)).toBe(1)
    }
  }))

describe('backups that were taken at different times', () => {
  const PLACES = [0, 1, 2].map(partition => ({ topic: 'spread', partition }))
  const play = (
    story: (world: OperatedCluster, producer: TransactionalClient) => Promise<void>,
    placed = [[1], [2], [2]],
  ) =>
    OperatedCluster.play(
      async world => {
        await world.cluster.createTopic('spread', placed)
        const times = { transactionTimeoutMs: 60_000, requestTimeoutMs: 5_000 }
        const options = { transactionalId: 'payer', protocol: 'new' as const, ...times }
        const producer = new TransactionalClient(world.cluster.client, options)
        await producer.start()
        await transact(producer, 'whole')
        await story(world, producer)
      },
      { 'transaction.state.log.num.partitions': 1 },
    )

  async function transact(producer: TransactionalClient, value: string, halfway?: () => Promise<unknown>) {
    for (const place of PLACES) await producer.send(place, [Buffer.from(value)])
    await halfway?.()
    await producer.end(true)
  }

  /** Returns the values that a consumer with `read_committed` gets from each partition. */
  async function committedIn(world: OperatedCluster): Promise<string[]> {
    await world.cluster.pause(2_000)
    const read = async (leader: number, index: number) => {
      const { log, lastStableOffset } = world.node(leader).partitions.require('spread', index)
      const values: string[] = []
      for (let offset = 0; offset < lastStableOffset;) {
        const { parts, refs, nextOffset } = await log.read(offset, 1 << 20, lastStableOffset, true)
        const bytes = Buffer.concat(parts)
        for (const ref of refs) ref.release()
        for await (const { records } of readFetched(
          bytes,
          offset,
          await findAborted(log, offset, nextOffset),
        ))
          values.push(...records.map(({ value }) => String(value)))
        offset = nextOffset
      }
      return values.join()
    }
    return Promise.all(world.cluster.leadersOf('spread', 1).map(read))
  }

  test.each([
    { placed: [[1], [2], [3]] },
    {
      placed: [
        [1, 2],
        [2, 3],
        [3, 2],
      ],
    },
  ])('return to one point, without torn transactions: $placed', ({ placed }) =>
    play(async (world, producer) => {
      await world.cluster.createTopic('needed', [[1]])
      const backups: KeptBackup[] = []
      await transact(producer, 'open', async () => backups.push(await backUp(world, 1)))
      await transact(producer, 'later')
      await world.cluster.createTopic('newer', [[2]])
      await world.append('newer', 'later')
      await world.append('needed', 'later')
      backups.push(await backUp(world, 3), await backUp(world, 2))
      const plan = await restoreAll(world, backups)

      const topic = plan.primary.metadata.findTopic('spread')!
      const copied = await readTopic(world.host(3).boot(), plan, topic, async partitions => {
        const parts = await Promise.all(partitions.map(one => Array.fromAsync(one.records())))
        return parts.map(one =>
          one
            .flat()
            .map(({ value }) => String(value))
            .join(),
        )
      })
      world.host(3).kill()
      expect(copied).toEqual(['whole', 'whole', 'whole'])

      await world.start(...ALL)
      await expectWorking(world)
      await world.cluster.createTopic('newer', [[2]])
      await world.append('newer', 'again')
      expect(await world.countOn(2, 'newer')).toBe(1)
      for (const partition of [0, 1, 2]) {
        const leader = world.cluster.leadersOf('spread', 1)[partition]!
        const { producers } = world.node(leader).partitions.require('spread', partition).log
        await world.cluster.until(() => producers.inTransaction().length === 0)
      }
      expect(await committedIn(world)).toEqual(['whole', 'whole', 'whole'])
      await world.stop(...ALL)
      await world.start(...ALL)
      expect(await committedIn(world)).toEqual(['whole', 'whole', 'whole'])
    }, placed),
  )

  test('bring back the regions of the key-value store at one revision', () =>
    OperatedCluster.play(async world => {
      const open = () => world.cluster.brokers.get(1)!.context.store.open()
      const keys = ['a', 'z'].map(key => Buffer.from(key))
      const store = await open()
      const putOf = (key: Buffer, value: string) =>
        completeMessage(RequestOp, { put: completeMessage(PutRequest, { key, value: Buffer.from(value) }) })
      const putAll = (value: string) => store.transact({ success: keys.map(key => putOf(key, value)) })
      await store.regions.move(await store.regions.split(Buffer.from('s')), [2])
      await world.cluster.createTopic('one', [[1]])
      await world.whenWhole()
      await putAll('first')
      const first = await backUp(world, 1)
      await putAll('second')
      await world.append('one', 'later')
      await restoreAll(world, [first, await backUp(world, 2)])
      await world.start(...ALL)
      await world.whenWhole()
      const restored = await open()
      for (const key of keys) expect(String((await restored.range({ key })).kvs![0]!.value)).toBe('first')
    }))

  test('need consent if a later one has lost records of that point', () =>
    play(async (world, producer) => {
      await world.cluster.createTopic('purged', [[2]])
      const config = { resourceType: 2, resourceName: 'purged', value: new Map([['retention.ms', '-1']]) }
      await world
        .node(world.node(1).controllerId)
        .metadataLog.change(() => ({ changes: [{ type: 'config', ...config }], result: undefined }))
      await world.append('purged', 'input')
      const first = await backUp(world, 1)
      await transact(producer, 'later')
      await world.node(2).partitions.require('purged', 0).deleteRecordsBefore(1)
      const { skew } = await restoreAll(world, [first, await backUp(world, 2)])
      expect(skew).toEqual({ needsConsent: true, text: expect.stringContaining('purged-0 were deleted') })
    }))

  test('need consent if the brokers were stopped, and have had transactions', () =>
    play(async world => {
      await world.stop(...ALL)
      const backups: KeptBackup[] = []
      for (const id of ALL) backups.push(await snapshotOf(world.host(id).boot().disk, ['/data']))
      expect((await restoreAll(world, backups)).skew).toMatchObject({ needsConsent: true })
      await world.start(...ALL)
      await expectWorking(world)
    }))

  test.each([1, 2])('refuse the folder of broker %d from an earlier restore', left =>
    play(async world => {
      const backups = [await backUp(world, 1), await backUp(world, 2)]
      await restoreAll(world, backups)
      await world.start(...ALL)
      await world.whenWhole()
      await world.stop(...ALL)
      const restoreOn = async (id: number) => {
        await replaceDisk(world, id, backups)
        await restore(world, id)
      }
      for (const id of ALL.filter(one => one !== left)) await restoreOn(id)
      world.start(left).catch(() => {})
      await world.expectRefusal(3 - left, new RegExp(`node ${left} is left over from an earlier restore`))
      world.kill(left)
      await restoreOn(left)
      await world.start(...ALL)
      await expectWorking(world)
    }),
  )
})

test('a partition that no backup has is named, and begins again if the restore goes on', () =>
  OperatedCluster.play(async world => {
    await world.cluster.createTopic('elsewhere', [[1, 2]])
    await world.append('elsewhere', 'lost')
    expect((await restoreAll(world, [await backUp(world, 3)])).missing).toEqual(['elsewhere-0'])
    await world.start(...ALL)
    await expectWorking(world)
    await world.append('elsewhere', 'new')
    expect(replicasOf(world, 'elsewhere')[0]).toHaveLength(2)
  }))

test('a partition is named if its only copy is from a broker that stopped while it was being filled', () =>
  OperatedCluster.play(async world => {
    await world.cluster.createTopic('moving', [[1, 2]])
    for (let count = 0; count < 4; count++) await world.append('moving', 'x'.repeat(900_000))
    await reassignPartitions(world.cluster.client, [{ topic: 'moving', partition: 0, nodes: [1, 2, 3] }])
    const filled = () => [...world.node(3).partitions].find(({ topic }) => topic === 'moving')?.log.endOffset
    await world.cluster.until(() => (filled() ?? 0) > 0)
    world.kill(1, 2)
    await world.stop(3)
    const plan = await restoreAll(world, [await snapshotOf(world.host(3).boot().disk, ['/data'])])
    expect(plan).toMatchObject({ missing: [], unfilled: ['moving-0'] })
  }))

test('brokers with two log directories are restored', () =>
  OperatedCluster.play(
    async world => {
      const roots = ['/data', '/b']
      await restoreAll(world, [await backUp(world, 2, roots)], roots)
      await world.start(...ALL)
      await expectWorking(world)
    },
    { 'log.dirs': '/data,/b' },
  ))

test.each(['stop', 'kill'] as const)('the copy of a broker after a %s is restored like a backup', end =>
  OperatedCluster.play(async world => {
    await world[end](1)
    await restoreAll(world, [await snapshotOf(world.host(1).boot().disk, ['/data'])])
    await world.start(...ALL)
    await expectWorking(world)
    expect(world.node(1).partitions.require('t', 0).log.endOffset).toBeGreaterThan(1e9)
  }),
)

test('hosts that each restore their own backup do not become several clusters', () =>
  OperatedCluster.play(async world => {
    const backups = [await backUp(world, 1), await backUp(world, 2)]
    world.kill(...ALL)
    for (const id of [1, 2]) {
      await replaceDisk(world, id, [backups[id - 1]!])
      await restore(world, id)
    }
    await world.start(1)
    await world.expectRefusal(2, /was restored from a backup, but node 1 is running with different data/)
    for (const id of [2, 3]) await replaceDisk(world, id, [])
    await world.start(2, 3)
    await expectWorking(world)
  }))

test('after a power cut at any step, no broker starts on a part of the data, and a second run finishes', () =>
  OperatedCluster.play(async world => {
    const backup = await backUp(world, 1)
    world.kill(...ALL)
    await replaceDisk(world, 1, [backup])
    const host = world.host(1)
    const identify = () => findFolderOwner(host.disk, '/data').then(({ kind }) => kind, String)
    const found = new Set<string>()
    for (let skip = 0; !found.has('loggerhead'); skip += 1 + (skip >> 3)) {
      const reached = Promise.withResolvers<void>()
      const wait = () => new Promise(() => reached.resolve())
      const cancel = host.disk.fail({ on: ['write', 'rename', 'syncDirectory'], skip, wait })
      await Promise.race([restore(world, 1), reached.promise])
      cancel()
      host.cutPower()
      found.add(await identify())
    }
    expect([...found]).toEqual(['none', expect.stringContaining('unfinished restore'), 'loggerhead'])
    for (const id of [2, 3]) await replaceDisk(world, id, [])
    await world.start(...ALL)
    await expectWorking(world)
  }))
