/**
 * Defects that public reports describe for other implementations of tiered storage. The reports about reads
 * and compaction have their tests beside that code.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { reassignPartitions } from '../../client/admin/reassignments.ts'
import { deleteTopics } from '../../client/topics.ts'
import { buildBatch } from '../../protocol/record.ts'

const KILOBYTE = Buffer.alloc(1_000)
const THREE = { brokers: 3 }

const isOffDisks = (fixture: TierFixture) => fixture.replicas('t').every(({ log }) => log.sizeBytes === 0)
const piecesOf = ({ names }: TierFixture) => names.filter(name => name.endsWith('.log'))

test('KAFKA-17062: neither failed uploads nor local copies count towards retention.bytes', () =>
  TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    await fixture.createTopic('t', { 'retention.bytes': 3_000, 'local.retention.ms': -2 })
    bucket.fault = ({ name }) => (name.includes('manifest') ? 'loses-response' : undefined)
    await fixture.produce('t', [KILOBYTE, KILOBYTE])
    await cluster.until(() => piecesOf(fixture).length >= 4)
    bucket.fault = undefined
    const { tier, log } = fixture.leader('t')
    await cluster.until(() => tier!.record.endOffset === 2)
    await cluster.pause(2_000)
    expect([tier!.startOffset, log.startOffset]).toEqual([0, 0])

    await fixture.produce('t', [KILOBYTE, KILOBYTE, KILOBYTE])
    await cluster.until(() => tier!.startOffset > 0)
    expect(tier!.startOffset).toBe(2)
  }))

test('KAFKA-16511, Aiven 562: replicas with different segments leave no overlap, and all delete theirs', () =>
  TierFixture.play(async fixture => {
    const { cluster } = fixture
    await fixture.createTopic('t', { 'local.retention.ms': -2 })
    for (const nodeId of [1, 2, 3, 1]) {
      await fixture.moveLeader('t', nodeId)
      await fixture.produce('t', ['closed'])
      fixture.leader('t').log.roll()
      await fixture.produce('t', ['active'])
      await cluster.until(
        () => fixture.leader('t').tier!.record.endOffset >= fixture.leader('t').highWatermark - 1,
      )
    }
    const boundaries = fixture.replicas('t').map(({ log }) => log.segments.map(one => one.baseOffset).join())
    expect(new Set(boundaries).size).toBe(3)

    await fixture.alter('t', { 'local.retention.ms': 1 })
    await cluster.until(() => isOffDisks(fixture))
    expect(await fixture.consume('t')).toEqual(Array(4).fill(['closed', 'active']).flat())
    await fixture.alter('t', { 'retention.ms': 1 })
    await cluster.until(() => piecesOf(fixture).length === 0)
  }, THREE))

test('KAFKA-19952, Redpanda 26052: expired records leave the disk in an outage, and uploads go on after the gap', () =>
  TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    await fixture.createTopic('t', { 'retention.ms': 4_000 })
    await fixture.produce('t', ['uploaded'])
    await fixture.untilRemote('t')
    bucket.fault = 'down'
    await fixture.produce('t', ['never uploaded'])
    await cluster.until(() => isOffDisks(fixture) && fixture.leader('t').logStartOffset === 2)

    await fixture.alter('t', { 'retention.ms': -1 })
    bucket.fault = undefined
    await fixture.produce('t', ['after the gap'])
    await fixture.untilRemote('t')
    expect(await fixture.markedManifest('t')).toMatchObject({ pieces: [{ startOffset: 2, endOffset: 3 }] })
    expect(await fixture.consume('t')).toEqual(['after the gap'])
  }))

test('KAFKA-15695: a new replica that becomes the leader knows its local start, and serves the history', () =>
  TierFixture.play(async fixture => {
    const { cluster } = fixture
    await cluster.createTopic('t', [[1]])
    await fixture.alter('t', { 'remote.storage.enable': true, 'retention.ms': -1, 'local.retention.ms': 1 })
    await fixture.produce('t', ['a', 'b'])
    await fixture.untilRemote('t')
    await fixture.alter('t', { 'local.retention.ms': -2 })
    await fixture.produce('t', ['c'])
    await reassignPartitions(cluster.client, [{ topic: 't', partition: 0, nodes: [2] }])
    await cluster.until(() => fixture.nodeOf(2).partitions.find('t', 0)?.replica.isServing === true)
    const offsetAt = async (time: number) => (await fixture.leader('t').offsetAt(time, 0)).offset
    expect([await offsetAt(-2), await offsetAt(-4)]).toEqual([0, 2])
    expect(await fixture.consume('t')).toEqual(['a', 'b', 'c'])
  }, THREE))

test('KAFKA-20609: a timestamp in the future does not keep a segment on the disk', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('t', { 'local.retention.ms': 2_000 })
    const timestamp = fixture.cluster.client.clock.wall() + 1_800_000
    await (await fixture.leader('t').append(buildBatch([{ key: null, value: 'early', timestamp }]), null))
      .done
    await fixture.cluster.until(() => isOffDisks(fixture), 5_000)
    expect(await fixture.consume('t')).toEqual(['early'])
  }))

test.each(['delete', 'compact'])(
  'KAFKA-15047: an idle active segment leaves the disks of all replicas, with cleanup.policy=%s',
  policy =>
    TierFixture.play(async fixture => {
      await fixture.createTopic('t', { 'cleanup.policy': policy })
      await fixture.moveLeader('t', 1)
      const batch = buildBatch([{ key: 'k', value: 'v', timestamp: fixture.cluster.client.clock.wall() }])
      await (await fixture.leader('t').append(batch, null)).done
      await fixture.cluster.until(() => isOffDisks(fixture), 5_000)
      expect(await fixture.consume('t')).toEqual(['v'])
    }, THREE),
)

test.each(['manifest', 'marks/'])(
  'Redpanda 8959: readers of the bucket see the end without more traffic, after a crash before the PUT of %s',
  part =>
    TierFixture.play(async fixture => {
      await fixture.createTopic('t')
      await fixture.produce('t', ['first'])
      await fixture.untilRemote('t')
      await fixture.cluster.pause(100)
      await Promise.all([fixture.crashBefore('put', part), fixture.produce('t', ['last'])])
      await fixture.cluster.start(1)
      await fixture.cluster.pause(3_000)
      expect(await fixture.markedManifest('t')).toMatchObject({ endOffset: 2 })
    }),
)

test('Aiven 596: a store that refuses to delete does not slow the uploads down', () =>
  TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    await fixture.createTopic('t')
    bucket.fault = ({ method }) => (method === 'delete' ? 'refuses' : undefined)
    for (const value of ['a', 'b']) {
      await fixture.produce('t', [value])
      await fixture.untilRemote('t')
    }
    await cluster.pause(40_000)
    await fixture.produce('t', ['c'])
    await cluster.until(() => isOffDisks(fixture), 5_000)
    expect(fixture.problemOf()).toContain('t-0: s3://memory refuses')
    const { list } = bucket.requests
    await cluster.pause(10_000)
    expect(bucket.requests.list - list, 'the deletions back off').toBeLessThan(3)

    bucket.fault = undefined
    await cluster.until(() => fixture.problemOf() === undefined, 70_000)
    expect(fixture.names.filter(name => name.includes('manifest'))).toHaveLength(1)
  }))

test('Pulsar 16687: a deleted topic leaves the bucket although an earlier one cannot', () =>
  TierFixture.play(async fixture => {
    const { cluster, bucket } = fixture
    bucket.fault = ({ method, name }) =>
      method === 'delete' && name.includes('/held-') ? 'refuses' : undefined
    for (const topic of ['held', 'free']) {
      await fixture.createTopic(topic)
      await fixture.produce(topic, ['a'])
      await fixture.untilRemote(topic)
      await deleteTopics(cluster.client, [topic])
    }
    await cluster.until(() => fixture.nodeOf(1).metadata.tiers.purges.size === 1)
    expect([...bucket.objects.keys()].filter(name => name.includes('/free-'))).toEqual([])
    expect(fixture.problemOf()).toContain('purges')
  }))
