import { expect, test } from 'vitest'
import { QueueMember } from '../../../test/support/clients/heartbeat-member.ts'
import {
  backUpHost,
  type KeptBackup,
  recoverPartitions,
  restoreHost,
  snapshotOf,
} from '../../../test/support/fixtures/simulated-restore.ts'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'
import { alterShareOffsets, fetchShareOffsets } from '../../client/share/share-offsets.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { repairPartition } from '../../storage/directory/repair.ts'

const system = { tags: 'system' }
const FEW_PARTITIONS = {
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}
const ADOPT = expect.stringContaining('run: loggerhead remote adopt')

async function write(scene: TierScene, ...values: string[]): Promise<void> {
  await scene.produce('orders', values)
  await scene.untilRemote('orders')
}

async function stop({ cluster }: TierScene, ...nodes: number[]): Promise<void> {
  for (const nodeId of nodes) {
    await cluster.brokers.get(nodeId)!.close()
    cluster.brokers.delete(nodeId)
  }
}

function backUp({ cluster }: TierScene): Promise<KeptBackup> {
  return backUpHost(cluster.hosts.get(1)!, ['/data'])
}

/** Stops a broker, and returns a plain copy of its folder. */
async function copyStopped(scene: TierScene, nodeId = 1): Promise<KeptBackup> {
  await stop(scene, nodeId)
  return snapshotOf(scene.cluster.hosts.get(nodeId)!.disk, ['/data'])
}

async function startOn(scene: TierScene, copy: KeptBackup, nodeId = 1): Promise<void> {
  await stop(scene, ...(scene.cluster.brokers.has(nodeId) ? [nodeId] : []))
  await restoreHost(scene.cluster.hosts.get(nodeId)!, copy)
  await scene.cluster.start(nodeId)
}

test('a restored backup only reads the bucket, and has the records of both sides after the adoption', () =>
  TierScene.play(async scene => {
    const { cluster, bucket } = scene
    await scene.createTopic('orders')
    await write(scene, 'before')
    await scene.produce('orders', ['in the tail'])
    const backup = await backUp(scene)
    await write(scene, 'only in the bucket')
    await cluster.pause(7_000) // the original deletes the manifest that the backup knows
    await startOn(scene, backup)
    const { put, delete: deletes } = bucket.requests
    await scene.produce('orders', ['only on the copy'])
    await cluster.pause(3_000)
    const tier = scene.leader('orders').tier!
    await tier.awaitEpochOf(0) // a consumer's ListOffsets does this before its first fetch
    expect(tier.epochAt(0)).toBe(0)
    expect(await scene.consume('orders')).toEqual(['before', 'in the tail'])
    expect(bucket.requests).toMatchObject({ put, delete: deletes })
    expect(scene.problemOf()).toEqual(ADOPT)

    expect(await scene.adopt()).toEqual(['the bucket ends at offset 3'])
    await write(scene, 'after')
    const all = ['before', 'in the tail', 'only in the bucket', 'only on the copy', 'after']
    expect(await scene.consume('orders')).toEqual(all)
    expect(scene.problemOf()).toBeUndefined()
  }))

test('a worker that connects before the adoption gets the records that return', system, () =>
  TierScene.play(
    async scene => {
      const { cluster } = scene
      await scene.createTopic('orders')
      await write(scene, 'done')
      await alterShareOffsets(cluster.client, 'workers', [{ topic: 'orders', partition: 0, offset: 1 }])
      const backup = await backUp(scene)
      await write(scene, 'returns')
      await startOn(scene, backup)
      await scene.produce('orders', ['new'])
      const worker = await new QueueMember(cluster.client, 'workers', 'ann', 'orders').settle(1)
      expect(await worker.fetch(1, 3_000)).toEqual({})
      await scene.adopt()
      expect(await fetchShareOffsets(cluster.client, 'workers')).toMatchObject([{ lag: 2 }])
      expect(await worker.fetch(1, 3_000)).toEqual({ 1: 1 })
    },
    { settings: FEW_PARTITIONS },
  ),
)

test(
  'a copy that lacks nothing serves new records, and the adoption warns if the original has gone on',
  system,
  () =>
    TierScene.play(
      async scene => {
        const { cluster, bucket } = scene
        await scene.createTopic('orders')
        await write(scene, 'common')
        await commitOffsets(cluster.client, 'idle', [{ topic: 'orders', partition: 0, offset: 1 }])
        const [backup, { names }] = [await backUp(scene), scene]
        await write(scene, 'late')
        const late = [...bucket.objects].filter(([name]) => !names.some(one => name.endsWith(one)))
        for (const [name] of late) bucket.objects.delete(name)
        await startOn(scene, backup)
        await scene.produce('orders', ['new'])
        await cluster.pause(2_000)
        expect(await scene.consume('orders')).toEqual(['common', 'new'])
        for (const [name, bytes] of late) bucket.objects.set(name, bytes)
        expect(await scene.adopt()).toEqual([expect.stringContaining('groups may have passed records')])
        expect(await fetchCommitted(cluster.client, 'idle')).toMatchObject([{ offset: 1 }])
      },
      { settings: FEW_PARTITIONS },
    ),
)

test('the copy of a stopped broker purges nothing, also after a restart', system, () =>
  TierScene.play(async scene => {
    const { cluster } = scene
    await scene.createTopic('orders')
    await write(scene, 'a')
    await startOn(scene, await copyStopped(scene))
    const { names } = scene
    await cluster.ask(1, DeleteTopics, { topics: [{ name: 'orders', topicId: ZERO_UUID }], timeoutMs: 5_000 })
    await stop(scene, 1)
    await cluster.start(1)
    await cluster.pause(20_000)
    expect(scene.names).toEqual(names)
    await scene.adopt()
    await stop(scene, 1)
    await cluster.start(1)
    await cluster.until(() => scene.names.length === 0)
  }),
)

test('local retention keeps what a read-only bucket has', system, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders', { 'local.retention.ms': 20_000 })
    await scene.produce('orders', ['a'])
    await scene.cluster.until(() => scene.leader('orders').tier!.copiedEnd === 1)
    const change = { operation: 'set', name: 'loggerhead.remote.read.only', value: 'true' } as const
    await alterConfigs(scene.cluster.client, { type: 'broker', name: '' }, [change])
    await scene.cluster.pause(30_000)
    expect(scene.leader('orders').log.startOffset).toBe(0)
    expect(await scene.adopt()).toEqual(['the bucket has nothing newer'])
    await scene.untilRemote('orders')
  }),
)

test('refuses to drop records that have the same offsets and epochs as others in the bucket', system, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    await write(scene, 'common')
    const copy = await copyStopped(scene)
    await scene.cluster.start(1)
    await write(scene, 'original 1', 'original 2')
    await startOn(scene, copy)
    await scene.produce('orders', ['copy'])
    expect(await scene.adopt()).toEqual([
      'refused: the brokers and the bucket have different records among the offsets 1 to 1',
    ])
    expect(scene.problemOf()).toEqual(ADOPT)
    await scene.produce('orders', ['after the refusal'])
    expect(await scene.consume('orders', 1)).toEqual(['copy'])
    expect(await scene.adopt({ isForced: true })).toEqual([expect.stringContaining('given up: ')])
    expect(await scene.consume('orders')).toEqual(['common', 'original 1', 'original 2', 'after the refusal'])
  }),
)

test('a plain copy gets a leader epoch, offsets and producer ids above those of its original', system, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    const copy = await copyStopped(scene)
    await scene.cluster.start(1)
    scene.leader('orders').replica.raiseTerm(50)
    await write(scene, 'a')
    await startOn(scene, copy)
    expect(await scene.adopt()).toEqual(['the bucket ends at offset 1'])
    expect(scene.leader('orders').leaderEpoch).toBeGreaterThan(50)
    expect(scene.leader('orders').highWatermark).toBeGreaterThan(1e9)
    expect(await scene.nodeOf(1).admin.takeProducerId()).toBeGreaterThan(1e12)
    expect(await scene.consume('orders')).toEqual(['a'])
  }),
)

test('refuses to drop records of the backup that the original has deleted for good', system, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders', { 'local.retention.ms': -2 })
    await scene.produce('orders', ['a', 'b'])
    await scene.cluster.pause(3_000)
    const backup = await backUp(scene)
    await scene.leader('orders').deleteRecordsBefore(2)
    await scene.cluster.pause(7_000)
    await startOn(scene, backup)
    expect(await scene.adopt()).toEqual([
      'refused: only the brokers have the offsets 0 to 1, which are deleted in the bucket',
    ])
    expect(await scene.consume('orders')).toEqual(['a', 'b'])
  }),
)

test('a partition whose objects are lost begins again only by force', system, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    await write(scene, 'lost')
    scene.bucket.objects.clear()
    await scene.produce('orders', ['kept'])
    await scene.cluster.until(() => scene.problemOf() !== undefined)
    expect(await scene.adopt()).toEqual([expect.stringMatching(/^refused: the manifest .* offsets 0 to 0$/)])
    await scene.adopt({ isForced: true })
    await scene.untilRemote('orders')
    expect(await scene.consume('orders')).toEqual(['kept'])
  }),
)

test.for(['damaged', 'older'])('uploads go on after giving up a bucket that is %s', system, fate =>
  TierScene.play(async scene => {
    const { objects } = scene.bucket
    await scene.createTopic('orders')
    await write(scene, 'lost')
    const older = new Map(objects)
    await write(scene, 'lost too')
    await stop(scene, 1)
    for (const name of objects.keys()) {
      if (fate === 'older' && !older.has(name)) objects.delete(name)
      else if (fate === 'damaged' && name.includes('/manifest-')) objects.set(name, Buffer.from('junk'))
    }
    await scene.cluster.start(1)
    await scene.produce('orders', ['kept'])
    expect(await scene.adopt({ isForced: true })).toEqual([
      expect.stringContaining('the history begins again'),
    ])
    await scene.untilRemote('orders')
    expect(await scene.consume('orders')).toEqual(['kept'])
    expect(scene.problemOf()).toBeUndefined()
  }),
)

test('a repair that cuts a damaged log keeps what the bucket has after the cut', system, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders', { 'local.retention.ms': -2 })
    await scene.produce('orders', ['a', 'b'])
    await scene.cluster.pause(3_000)
    await stop(scene, 1)
    const { disk, clock } = scene.cluster.hosts.get(1)!.boot()
    await repairPartition({
      disk,
      clock,
      root: '/data',
      folder: 'orders-0',
      cutAt: { segment: 0, position: 0 },
    })
    await scene.cluster.start(1)
    await scene.produce('orders', ['c'])
    expect(await scene.consume('orders')).toEqual(['a', 'b', 'c'])
  }),
)

test('a moved broker needs no adoption, but a cluster that is restored from one does', system, () =>
  TierScene.play(
    async scene => {
      const { cluster } = scene
      await scene.createTopic('orders')
      await startOn(scene, await copyStopped(scene, 3), 3)
      await cluster.pause(5_000)
      await write(scene, 'a')
      const backup = await backUp(scene)
      await write(scene, 'b')
      await stop(scene, 2, 3)
      await startOn(scene, backup)
      while (await recoverPartitions(cluster.client)) await cluster.pause(500)
      expect(scene.problemOf()).toEqual(ADOPT)
      expect(await scene.adopt()).toEqual(['the bucket ends at offset 2'])
      await write(scene, 'c')
      expect(await scene.consume('orders')).toEqual(['a', 'b', 'c'])
    },
    { brokers: 3 },
  ),
)

test('metadata that has lost a tier record gets the history back', system, () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    await write(scene, 'a')
    await write(scene, 'b')
    // The metadata of a survivor may be older than its partitions.
    const { topicId } = scene.leader('orders')
    const { cluster } = scene.cluster.brokers.get(1)!.context
    const lost = { type: 'tier', topicId, index: 0, value: null } as const
    await cluster.metadataLog.change(() => ({ changes: [lost], result: undefined }))
    await scene.produce('orders', ['c'])
    await scene.cluster.until(() => scene.problemOf() !== undefined)
    expect(scene.leader('orders').logStartOffset).toBe(2)
    expect(await scene.adopt()).toEqual(['the bucket ends at offset 2'])
    expect(await scene.consume('orders')).toEqual(['a', 'b', 'c'])
  }),
)
