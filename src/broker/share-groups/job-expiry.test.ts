/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { QueueFixture, type QueueShape } from '../../../test/support/fixtures/queue-fixture.ts'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { interceptCalls } from '../../../test/support/harness/intercept-calls.ts'
import { deleteGroup } from '../../client/groups.ts'
import { alterShareOffsets } from '../../client/share/share-offsets.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { GROUP_TOPIC } from '../../protocol/internal/topic-names.ts'
import { peerMethod } from '../../protocol/peer-method.ts'
import { BROKER_RETENTION, FINISHED_RETENTION } from '../../protocol/queue-topics.ts'

const DAY_MS = 86_400_000
const ROUNDS_MS = 12_000

/** Plays a story with a queue that has four jobs of eight days ago, and a new one. */
function play(shape: QueueShape, story: (fixture: QueueFixture) => Promise<void>) {
  const settings = { 'log.retention.check.interval.ms': 3_000, 'log.segment.delete.delay.ms': 0 }
  return QueueFixture.play({ ...shape, settings }, async fixture => {
    await fixture.configure(
      { 'retention.ms': -1, [FINISHED_RETENTION]: BROKER_RETENTION },
      ConfigResourceCode.TOPIC,
      'jobs',
    )
    const timestamp = fixture.cluster.client.clock.wall() - 8 * DAY_MS
    await fixture.produce(Array(4).fill({ value: 'old', timestamp }))
    await fixture.produce(1)
    await story(fixture)
  })
}

const replicasOf = ({ cluster }: QueueFixture) =>
  [...cluster.brokers.values()].flatMap(({ context }) => context.cluster.partitions.find('jobs', 0) ?? [])

/** Returns the start of each replica, after some rounds. */
async function startsOf(fixture: QueueFixture): Promise<number[]> {
  await fixture.cluster.pause(ROUNDS_MS)
  return replicasOf(fixture).map(({ logStartOffset }) => logStartOffset)
}

const seek = ({ cluster }: QueueFixture | TierFixture, group: string, offset: number) =>
  alterShareOffsets(cluster.client, group, [{ topic: 'jobs', partition: 0, offset }])

const warningOf = (fixture: QueueFixture) =>
  fixture.leader.health().find(({ name }) => name === 'queue retention')?.reason

test('an old job stays until it is finished, and a finished one until it is old', () =>
  play({ brokers: 3 }, async fixture => {
    expect(await startsOf(fixture), 'without a group').toEqual([0, 0, 0])
    const worker = await fixture.worker('a')
    expect(await worker.fetch()).toBe('0-4')
    await worker.send('accept', 0, 1)
    await worker.send('accept', 3, 4)
    expect([await startsOf(fixture), warningOf(fixture)]).toEqual([[2, 2, 2], undefined])
    await worker.send('reject', 2)
    expect(await startsOf(fixture)).toEqual([4, 4, 4])
    await fixture.configure({ [FINISHED_RETENTION]: 1_000 }, ConfigResourceCode.TOPIC, 'jobs')
    expect(await startsOf(fixture)).toEqual([5, 5, 5])
    expect(replicasOf(fixture).map(({ log }) => log.sizeBytes)).toEqual([0, 0, 0])
    expect(fixture.warnings.filter(text => text.includes('were deleted'))).toEqual([])
  }))

test('a group that has not begun keeps all jobs, also after a restart, and health names it', () =>
  play({}, async fixture => {
    await fixture.heartbeat('a', 0, 'idle')
    await fixture.heartbeat('a', -1, 'idle')
    await seek(fixture, 'slow', 1)
    await seek(fixture, 'g', 5)
    fixture.cluster.hosts.get(1)!.cutPower()
    await fixture.cluster.start(1)
    expect(await startsOf(fixture)).toEqual([0])
    expect(warningOf(fixture)).toContain('wait for group "idle" in jobs, group "slow" in jobs. Start')
    await deleteGroup(fixture.cluster.client, 'idle')
    expect(await startsOf(fixture)).toEqual([1])
    expect(warningOf(fixture)).toContain('wait for group "slow" in jobs. Start')
    await seek(fixture, 'slow', 4)
    expect([await startsOf(fixture), warningOf(fixture)]).toEqual([[4], undefined])
  }))

test('a group keeps only the jobs of its own topics', () =>
  play({}, async fixture => {
    await fixture.createTopic('other', [[1]])
    await alterShareOffsets(fixture.cluster.client, 'stranger', [{ topic: 'other', partition: 0, offset: 0 }])
    await seek(fixture, 'g', 3)
    expect([await startsOf(fixture), warningOf(fixture)]).toEqual([[3], undefined])
  }))

test('nothing expires while a group coordinator is not running', () =>
  play({ brokers: 4 }, async fixture => {
    await fixture.configure({ [FINISHED_RETENTION]: 8 * DAY_MS + 60_000 }, ConfigResourceCode.TOPIC, 'jobs')
    await seek(fixture, 'g', 5)
    const coordinator = fixture.cluster.brokers.get(fixture.leaderOf(GROUP_TOPIC))!.context
    coordinator.groups.runtime.resign(0)
    await fixture.cluster.pause(60_000)
    expect(await startsOf(fixture)).toEqual([0])
    const { nodeId } = coordinator.cluster
    fixture.kill(nodeId)
    await fixture.cluster.start(nodeId)
    await fixture.cluster.pause(ROUNDS_MS)
    expect(await startsOf(fixture)).toEqual([4])
  }))

test('nothing expires while one of the coordinators does not name its groups', () =>
  play({ brokers: 3 }, async fixture => {
    const { peers } = fixture.leader.context.cluster
    const end = interceptCalls(peers, peerMethod('share-groups.findReaders'), () =>
      Promise.reject(new KafkaError('COORDINATOR_LOAD_IN_PROGRESS')),
    )
    await seek(fixture, 'g', 5)
    expect(await startsOf(fixture)).toEqual([0, 0, 0])
    end()
    expect(await startsOf(fixture)).toEqual([4, 4, 4])
  }))

test('a tiered queue keeps its waiting jobs in the bucket, and deletes the finished ones there', () =>
  TierFixture.play(async fixture => {
    const { cluster } = fixture
    await fixture.createTopic('jobs', { [FINISHED_RETENTION]: 1_000 })
    await fixture.upload('jobs', 'a', 'b', 'c')
    await seek(fixture, 'g', 1)
    await cluster.pause(ROUNDS_MS)
    expect([fixture.leader('jobs').log.sizeBytes, await fixture.consume('jobs')]).toEqual([0, ['b', 'c']])
    await seek(fixture, 'g', 3)
    await cluster.until(() => fixture.leader('jobs').logStartOffset === 3)
    await cluster.until(() => fixture.names.every(name => !name.endsWith('.log')), 60_000)
  }))
