/**
 * Defects that public reports describe for other implementations of tiered storage. The reports about reads
 * and compaction have their tests beside that code.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { reassignPartitions } from '../../client/admin/reassignments.ts'
import { deleteTopics } from '../../client/topics.ts'
import { buildBatch } from '../../protocol/record.ts'

const KILOBYTE = Buffer.alloc(1_000)
const THREE = { brokers: 3 }

const isOffDisks = (scene: TierScene) => scene.replicas('t').every(({ log }) => log.sizeBytes === 0)
const piecesOf = ({ names }: TierScene) => names.filter(name => name.endsWith('.log'))

test('KAFKA-17062: neither failed uploads nor local copies count towards retention.bytes', () =>
  TierScene.play(async scene => {
    const { cluster, bucket } = scene
    await scene.createTopic('t', { 'retention.bytes': 3_000, 'local.retention.ms': -2 })
    bucket.fault = ({ name }) => (name.includes('manifest') ? 'loses-response' : undefined)
    await scene.produce('t', [KILOBYTE, KILOBYTE])
    await cluster.until(() => piecesOf(scene).length >= 4)
    bucket.fault = undefined
    const { tier, log } = scene.leader('t')
    await cluster.until(() => tier!.record.endOffset === 2)
    await cluster.pause(2_000)
    expect([tier!.startOffset, log.startOffset]).toEqual([0, 0])

    await scene.produce('t', [KILOBYTE, KILOBYTE, KILOBYTE])
    await cluster.until(() => tier!.startOffset > 0)
    expect(tier!.startOffset).toBe(2)
  }))

test('KAFKA-16511, Aiven 562: replicas with different segments leave no overlap, and all delete theirs', () =>
  TierScene.play(async scene => {
    const { cluster } = scene
    await scene.createTopic('t', { 'local.retention.ms': -2 })
    for (const nodeId of [1, 2, 3, 1]) {
      await scene.moveLeader('t', nodeId)
      await scene.produce('t', ['closed'])
      scene.leader('t').log.roll()
      await scene.produce('t', ['active'])
      await cluster.until(
        () => scene.leader('t').tier!.record.endOffset >= scene.leader('t').highWatermark - 1,
      )
    }
    const boundaries = scene.replicas('t').map(({ log }) => log.segments.map(one => one.baseOffset).join())
    expect(new Set(boundaries).size).toBe(3)

    await scene.alter('t', { 'local.retention.ms': 1 })
    await cluster.until(() => isOffDisks(scene))
    expect(await scene.consume('t')).toEqual(Array(4).fill(['closed', 'active']).flat())
    await scene.alter('t', { 'retention.ms': 1 })
    await cluster.until(() => piecesOf(scene).length === 0)
  }, THREE))

test('KAFKA-19952, Redpanda 26052: expired records leave the disk in an outage, and uploads go on after the gap', () =>
  TierScene.play(async scene => {
    const { cluster, bucket } = scene
    await scene.createTopic('t', { 'retention.ms': 4_000 })
    await scene.produce('t', ['uploaded'])
    await scene.untilRemote('t')
    bucket.fault = 'down'
    await scene.produce('t', ['never uploaded'])
    await cluster.until(() => isOffDisks(scene) && scene.leader('t').logStartOffset === 2)

    await scene.alter('t', { 'retention.ms': -1 })
    bucket.fault = undefined
    await scene.produce('t', ['after the gap'])
    await scene.untilRemote('t')
    expect(await scene.markedManifest('t')).toMatchObject({ pieces: [{ startOffset: 2, endOffset: 3 }] })
    expect(await scene.consume('t')).toEqual(['after the gap'])
  }))

test('KAFKA-15695: a new replica that becomes the leader knows its local start, and serves the history', () =>
  TierScene.play(async scene => {
    const { cluster } = scene
    await cluster.createTopic('t', [[1]])
    await scene.alter('t', { 'remote.storage.enable': true, 'retention.ms': -1, 'local.retention.ms': 1 })
    await scene.produce('t', ['a', 'b'])
    await scene.untilRemote('t')
    await scene.alter('t', { 'local.retention.ms': -2 })
    await scene.produce('t', ['c'])
    await reassignPartitions(cluster.client, [{ topic: 't', partition: 0, nodes: [2] }])
    await cluster.until(() => scene.nodeOf(2).partitions.find('t', 0)?.replica.isServing === true)
    const offsetAt = async (time: number) => (await scene.leader('t').offsetAt(time, 0)).offset
    expect([await offsetAt(-2), await offsetAt(-4)]).toEqual([0, 2])
    expect(await scene.consume('t')).toEqual(['a', 'b', 'c'])
  }, THREE))

test('KAFKA-20609: a timestamp in the future does not keep a segment on the disk', () =>
  TierScene.play(async scene => {
    await scene.createTopic('t', { 'local.retention.ms': 2_000 })
    const timestamp = scene.cluster.client.clock.wall() + 1_800_000
    await (await scene.leader('t').append(buildBatch([{ key: null, value: 'early', timestamp }]), null)).done
    await scene.cluster.until(() => isOffDisks(scene), 5_000)
    expect(await scene.consume('t')).toEqual(['early'])
  }))

test.each(['delete', 'compact'])(
  'KAFKA-15047: an idle active segment leaves the disks of all replicas, with cleanup.policy=%s',
  policy =>
    TierScene.play(async scene => {
      await scene.createTopic('t', { 'cleanup.policy': policy })
      await scene.moveLeader('t', 1)
      const batch = buildBatch([{ key: 'k', value: 'v', timestamp: scene.cluster.client.clock.wall() }])
      await (await scene.leader('t').append(batch, null)).done
      await scene.cluster.until(() => isOffDisks(scene), 5_000)
      expect(await scene.consume('t')).toEqual(['v'])
    }, THREE),
)

test.each(['manifest', 'marks/'])(
  'Redpanda 8959: readers of the bucket see the end without more traffic, after a crash before the PUT of %s',
  part =>
    TierScene.play(async scene => {
      await scene.createTopic('t')
      await scene.produce('t', ['first'])
      await scene.untilRemote('t')
      await scene.cluster.pause(100)
      await Promise.all([scene.crashBefore('put', part), scene.produce('t', ['last'])])
      await scene.cluster.start(1)
      await scene.cluster.pause(3_000)
      expect(await scene.markedManifest('t')).toMatchObject({ endOffset: 2 })
    }),
)

test('Aiven 596: a store that refuses to delete does not slow the uploads down', () =>
  TierScene.play(async scene => {
    const { cluster, bucket } = scene
    await scene.createTopic('t')
    bucket.fault = ({ method }) => (method === 'delete' ? 'refuses' : undefined)
    for (const value of ['a', 'b']) {
      await scene.produce('t', [value])
      await scene.untilRemote('t')
    }
    await cluster.pause(40_000)
    await scene.produce('t', ['c'])
    await cluster.until(() => isOffDisks(scene), 5_000)
    expect(scene.problemOf()).toContain('t-0: s3://memory refuses')
    const { list } = bucket.requests
    await cluster.pause(10_000)
    expect(bucket.requests.list - list, 'the deletions back off').toBeLessThan(3)

    bucket.fault = undefined
    await cluster.until(() => scene.problemOf() === undefined, 70_000)
    expect(scene.names.filter(name => name.includes('manifest'))).toHaveLength(1)
  }))

test('Pulsar 16687: a deleted topic leaves the bucket although an earlier one cannot', () =>
  TierScene.play(async scene => {
    const { cluster, bucket } = scene
    bucket.fault = ({ method, name }) =>
      method === 'delete' && name.includes('/held-') ? 'refuses' : undefined
    for (const topic of ['held', 'free']) {
      await scene.createTopic(topic)
      await scene.produce(topic, ['a'])
      await scene.untilRemote(topic)
      await deleteTopics(cluster.client, [topic])
    }
    await cluster.until(() => scene.nodeOf(1).metadata.tiers.purges.size === 1)
    expect([...bucket.objects.keys()].filter(name => name.includes('/free-'))).toEqual([])
    expect(scene.problemOf()).toContain('purges')
  }))
