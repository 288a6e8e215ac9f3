import { expect, test } from 'vitest'
import { QueueMember } from '../../../test/support/clients/heartbeat-member.ts'
import {
  backUpHost,
  type KeptBackup,
  recoverPartitions,
  restoreHost,
  snapshotOf,
} from '../../../test/support/fixtures/simulated-restore.ts'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { alterConfigs } from '../../client/admin/configs.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'
import { alterShareOffsets, fetchShareOffsets } from '../../client/share/share-offsets.ts'
import { DeleteTopics } from '../../protocol/messages/delete-topics.ts'
import { baseOffsetOf, batchPositions, lastOffsetOf } from '../../protocol/record-batch.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { repairPartition } from '../../storage/directory/repair.ts'

const system = { tags: 'system' }
const FEW_PARTITIONS = {
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}
const ADOPT = expect.stringContaining('run: loggerhead remote adopt')

async function write(fixture: TierFixture, ...values: string[]): Promise<void> {
  await fixture.produce('orders', values)
  await fixture.untilRemote('orders')
}

async function stop({ cluster }: TierFixture, ...nodes: number[]): Promise<void> {
  for (const nodeId of nodes) {
    await cluster.brokers.get(nodeId)!.close()
    cluster.brokers.delete(nodeId)
  }
}

function backUp({ cluster }: TierFixture): Promise<KeptBackup> {
  return backUpHost(cluster.hosts.get(1)!, ['/data'])
}

/** Stops a broker, and returns a plain copy of its folder. */
async function copyStopped(fixture: TierFixture, nodeId = 1): Promise<KeptBackup> {
  await stop(fixture, nodeId)
  return snapshotOf(fixture.cluster.hosts.get(nodeId)!.disk, ['/data'])
}

async function startOn(fixture: TierFixture, copy: KeptBackup, nodeId = 1): Promise<void> {
  await stop(fixture, ...(fixture.cluster.brokers.has(nodeId) ? [nodeId] : []))
  await restoreHost(fixture.cluster.hosts.get(nodeId)!, copy)
  await fixture.cluster.start(nodeId)
}

test('no response has overlapping batches, although adopted records fill a part of the jump', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await write(fixture, 'before')
    const backup = await backUp(fixture)
    await write(fixture, 'adopted')
    await startOn(fixture, backup)
    await fixture.adopt()
    await write(fixture, 'after')
    expect(await fixture.consume('orders')).toEqual(['before', 'adopted', 'after'])
    const partition = fixture.leader('orders')
    for (let offset = 0; offset < partition.highWatermark;) {
      const slice = await partition.tryRead(offset, 1 << 20, 0, true)
      await slice.pending?.retry
      const bytes = Buffer.concat(slice.parts)
      for (const ref of slice.refs) ref.release()
      for (const at of batchPositions(bytes)) {
        if (at > 0) expect(baseOffsetOf(bytes, at)).toBeGreaterThanOrEqual(offset)
        offset = lastOffsetOf(bytes, at) + 1
      }
    }
  }))

test('a restored backup only reads the bucket, and has the records of both sides after the adoption', () =>
  TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    await fixture.createTopic('orders')
    await write(fixture, 'before')
    await fixture.produce('orders', ['in the tail'])
    const backup = await backUp(fixture)
    await write(fixture, 'only in the bucket')
    await cluster.pause(7_000) // the original deletes the manifest that the backup knows
    await startOn(fixture, backup)
    const { put, delete: deletes } = bucket.requests
    await fixture.produce('orders', ['only on the copy'])
    await cluster.pause(3_000)
    const tier = fixture.leader('orders').tier!
    await tier.awaitEpochOf(0) // a consumer's ListOffsets does this before its first fetch
    expect(tier.epochAt(0)).toBe(0)
    expect(await fixture.consume('orders')).toEqual(['before', 'in the tail'])
    expect(bucket.requests).toMatchObject({ put, delete: deletes })
    expect(fixture.problemOf()).toEqual(ADOPT)

    expect(await fixture.adopt()).toEqual(['the bucket ends at offset 3'])
    await write(fixture, 'after')
    const all = ['before', 'in the tail', 'only in the bucket', 'only on the copy', 'after']
    expect(await fixture.consume('orders')).toEqual(all)
    expect(fixture.problemOf()).toBeUndefined()
  }))

test('a worker that connects before the adoption gets the records that return', system, () =>
  TierFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('orders')
      await write(fixture, 'done')
      await alterShareOffsets(cluster.client, 'workers', [{ topic: 'orders', partition: 0, offset: 1 }])
      const backup = await backUp(fixture)
      await write(fixture, 'returns')
      await startOn(fixture, backup)
      await fixture.produce('orders', ['new'])
      const worker = await new QueueMember(cluster.client, 'workers', 'ann', 'orders').settle(1)
      expect(await worker.fetch(1, 3_000)).toEqual({})
      await fixture.adopt()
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
    TierFixture.play(
      async fixture => {
        const { cluster, bucket } = fixture
        await fixture.createTopic('orders')
        await write(fixture, 'common')
        await commitOffsets(cluster.client, 'idle', [{ topic: 'orders', partition: 0, offset: 1 }])
        const [backup, { names }] = [await backUp(fixture), fixture]
        await write(fixture, 'late')
        const late = [...bucket.objects].filter(([name]) => !names.some(one => name.endsWith(one)))
        for (const [name] of late) bucket.objects.delete(name)
        await startOn(fixture, backup)
        await fixture.produce('orders', ['new'])
        await cluster.pause(2_000)
        expect(await fixture.consume('orders')).toEqual(['common', 'new'])
        for (const [name, bytes] of late) bucket.objects.set(name, bytes)
        expect(await fixture.adopt()).toEqual([expect.stringContaining('groups may have skipped records')])
        expect(await fetchCommitted(cluster.client, 'idle')).toMatchObject([{ offset: 1 }])
      },
      { settings: FEW_PARTITIONS },
    ),
)

test('the copy of a stopped broker purges nothing, also after a restart', system, () =>
  TierFixture.play(async fixture => {
    const { cluster } = fixture
    await fixture.createTopic('orders')
    await write(fixture, 'a')
    await startOn(fixture, await copyStopped(fixture))
    const { names } = fixture
    await cluster.ask(1, DeleteTopics, { topics: [{ name: 'orders', topicId: ZERO_UUID }], timeoutMs: 5_000 })
    await stop(fixture, 1)
    await cluster.start(1)
    await cluster.pause(20_000)
    expect(fixture.names).toEqual(names)
    await fixture.adopt()
    await stop(fixture, 1)
    await cluster.start(1)
    await cluster.until(() => fixture.names.length === 0)
  }),
)

test('local retention keeps what a read-only bucket has', system, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders', { 'local.retention.ms': 20_000 })
    await fixture.produce('orders', ['a'])
    await fixture.cluster.until(() => fixture.leader('orders').tier!.copiedEnd === 1)
    const change = { operation: 'set', name: 'loggerhead.remote.read.only', value: 'true' } as const
    await alterConfigs(fixture.cluster.client, { type: 'broker', name: '' }, [change])
    await fixture.cluster.pause(30_000)
    expect(fixture.leader('orders').log.startOffset).toBe(0)
    expect(await fixture.adopt()).toEqual(['the bucket has nothing newer'])
    await fixture.untilRemote('orders')
  }),
)

test('refuses to drop records that have the same offsets and epochs as others in the bucket', system, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await write(fixture, 'common')
    const copy = await copyStopped(fixture)
    await fixture.cluster.start(1)
    await write(fixture, 'original 1', 'original 2')
    await startOn(fixture, copy)
    await fixture.produce('orders', ['copy'])
    expect(await fixture.adopt()).toEqual([
      'refused: the brokers and the bucket have different records in offsets 1 to 1',
    ])
    expect(fixture.problemOf()).toEqual(ADOPT)
    await fixture.produce('orders', ['after the refusal'])
    expect(await fixture.consume('orders', 1)).toEqual(['copy'])
    expect(await fixture.adopt({ isForced: true })).toEqual([expect.stringContaining('lost: ')])
    expect(await fixture.consume('orders')).toEqual([
      'common',
      'original 1',
      'original 2',
      'after the refusal',
    ])
  }),
)

test('a plain copy gets a leader epoch, offsets and producer ids above those of its original', system, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    const copy = await copyStopped(fixture)
    await fixture.cluster.start(1)
    fixture.leader('orders').replica.raiseTerm(50)
    await write(fixture, 'a')
    await startOn(fixture, copy)
    expect(await fixture.adopt()).toEqual(['the bucket ends at offset 1'])
    expect(fixture.leader('orders').leaderEpoch).toBeGreaterThan(50)
    expect(fixture.leader('orders').highWatermark).toBeGreaterThan(1e9)
    expect(await fixture.nodeOf(1).admin.takeProducerId()).toBeGreaterThan(1e12)
    expect(await fixture.consume('orders')).toEqual(['a'])
  }),
)

test('refuses to drop records of the backup that the original has deleted for good', system, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders', { 'local.retention.ms': -2 })
    await fixture.produce('orders', ['a', 'b'])
    await fixture.cluster.pause(3_000)
    const backup = await backUp(fixture)
    await fixture.leader('orders').deleteRecordsBefore(2)
    await fixture.cluster.pause(7_000)
    await startOn(fixture, backup)
    expect(await fixture.adopt()).toEqual([
      'refused: only the brokers have offsets 0 to 1, which were deleted from the bucket',
    ])
    expect(await fixture.consume('orders')).toEqual(['a', 'b'])
  }),
)

test('a partition whose objects are lost begins again only by force', system, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await write(fixture, 'lost')
    fixture.bucket.objects.clear()
    await fixture.produce('orders', ['kept'])
    await fixture.cluster.until(() => fixture.problemOf() !== undefined)
    expect(await fixture.adopt()).toEqual([expect.stringMatching(/^refused: manifest .* offsets 0 to 0$/)])
    await fixture.adopt({ isForced: true })
    await fixture.untilRemote('orders')
    expect(await fixture.consume('orders')).toEqual(['kept'])
  }),
)

test.for(['damaged', 'older'])('uploads go on after giving up a bucket that is %s', system, fate =>
  TierFixture.play(async fixture => {
    const { objects } = fixture.bucket
    await fixture.createTopic('orders')
    await write(fixture, 'lost')
    const older = new Map(objects)
    await write(fixture, 'lost too')
    await stop(fixture, 1)
    for (const name of objects.keys()) {
      if (fate === 'older' && !older.has(name)) objects.delete(name)
      else if (fate === 'damaged' && name.includes('/manifest-')) objects.set(name, Buffer.from('junk'))
    }
    await fixture.cluster.start(1)
    await fixture.produce('orders', ['kept'])
    expect(await fixture.adopt({ isForced: true })).toEqual([
      expect.stringContaining('the history starts over'),
    ])
    await fixture.untilRemote('orders')
    expect(await fixture.consume('orders')).toEqual(['kept'])
    expect(fixture.problemOf()).toBeUndefined()
  }),
)

test('a repair that cuts a damaged log keeps what the bucket has after the cut', system, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders', { 'local.retention.ms': -2 })
    await fixture.produce('orders', ['a', 'b'])
    await fixture.cluster.pause(3_000)
    await stop(fixture, 1)
    const { disk, clock } = fixture.cluster.hosts.get(1)!.boot()
    await repairPartition({
      disk,
      clock,
      root: '/data',
      folder: 'orders-0',
      cutAt: { segment: 0, position: 0 },
    })
    await fixture.cluster.start(1)
    await fixture.produce('orders', ['c'])
    expect(await fixture.consume('orders')).toEqual(['a', 'b', 'c'])
  }),
)

test('a moved broker needs no adoption, but a cluster that is restored from one does', system, () =>
  TierFixture.play(
    async fixture => {
      const { cluster } = fixture
      await fixture.createTopic('orders')
      await startOn(fixture, await copyStopped(fixture, 3), 3)
      await cluster.pause(5_000)
      await write(fixture, 'a')
      const backup = await backUp(fixture)
      await write(fixture, 'b')
      await stop(fixture, 2, 3)
      await startOn(fixture, backup)
      while (await recoverPartitions(cluster.client)) await cluster.pause(500)
      expect(fixture.problemOf()).toEqual(ADOPT)
      expect(await fixture.adopt()).toEqual(['the bucket ends at offset 2'])
      await write(fixture, 'c')
      expect(await fixture.consume('orders')).toEqual(['a', 'b', 'c'])
    },
    { brokers: 3 },
  ),
)

test('metadata that has lost a tier record gets the history back', system, () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders')
    await write(fixture, 'a')
    await write(fixture, 'b')
    // The metadata of a survivor may be older than its partitions.
    const { topicId } = fixture.leader('orders')
    const { cluster } = fixture.cluster.brokers.get(1)!.context
    const lost = { type: 'tier', topicId, index: 0, value: null } as const
    await cluster.metadataLog.change(() => ({ changes: [lost], result: undefined }))
    await fixture.produce('orders', ['c'])
    await fixture.cluster.until(() => fixture.problemOf() !== undefined)
    expect(fixture.leader('orders').logStartOffset).toBe(2)
    expect(await fixture.adopt()).toEqual(['the bucket ends at offset 2'])
    expect(await fixture.consume('orders')).toEqual(['a', 'b', 'c'])
  }),
)
