import { expect, test } from 'vitest'
import { gaugeOf, hitsOf } from '../support/checkers/limit-hits.ts'
import { QueueFixture } from '../support/fixtures/queue-fixture.ts'

test('a full share group refuses a new member', () =>
  QueueFixture.play({ settings: { 'group.share.max.size': 1 } }, async fixture => {
    const broker = fixture.leader
    await fixture.heartbeat('a')
    await expect(fixture.heartbeat('b')).rejects.toMatchObject({ error: 'GROUP_MAX_SIZE_REACHED' })
    expect(await hitsOf(broker, 'group.share.max.size')).toBe(1)
  }))

test('a share session above the limit is refused after the wait of its fetch, until another one ends', () =>
  QueueFixture.play({ settings: { 'group.share.max.share.sessions': 1 } }, async fixture => {
    const { leader: broker, cluster } = fixture
    const [a, b] = [await fixture.worker('a'), await fixture.worker('b')]
    await a.fetch()
    const begun = cluster.client.clock.mono()
    expect(await b.fetch(1, 500)).toBe('SHARE_SESSION_LIMIT_REACHED')
    expect(cluster.client.clock.mono() - begun).toBeGreaterThanOrEqual(500)
    expect(await hitsOf(broker, 'group.share.max.share.sessions')).toBe(1)
    await a.fetch(0, 0, { shareSessionEpoch: -1 })
    b.epoch = 0
    expect([await b.fetch(), await gaugeOf(broker, 'loggerhead_share_sessions')]).toEqual(['', 1])
  }))

test('a share session with very many partitions is closed, and one with few goes on', () =>
  QueueFixture.play({ settings: { 'group.share.max.share.sessions': 2 } }, async fixture => {
    const [a, b] = [await fixture.worker('a'), await fixture.worker('b')]
    const many = (length: number) => {
      const partitions = Array.from({ length }, (_, i) => ({ partitionIndex: i, acknowledgementBatches: [] }))
      return { topics: [{ topicId: fixture.topicId, partitions }] }
    }
    await a.fetch(1, 0, many(1_000))
    await fixture.produce(1)
    expect([await b.fetch(), await a.fetch(1, 0, many(1_001))]).toEqual(['0', 'SHARE_SESSION_LIMIT_REACHED'])
  }))

test('a partition above the limit waits until another group has left', () =>
  QueueFixture.play({ settings: { 'loggerhead.share.partitions.max': 1 } }, async fixture => {
    const broker = fixture.leader
    const [a, other] = [await fixture.worker('a'), await fixture.worker('b', 'other')]
    await fixture.produce(1)
    await other.fetch()
    expect([await a.fetch(), await hitsOf(broker, 'loggerhead.share.partitions.max')]).toEqual([
      'KAFKA_STORAGE_ERROR',
      1,
    ])
    await other.fetch(0, 0, { shareSessionEpoch: -1 })
    expect(await a.fetch()).toBe('0')
  }))

test('with too many unfinished records, each queue still has a small window', () =>
  QueueFixture.play({ partitions: 2, settings: { 'loggerhead.share.records.max': 100 } }, async fixture => {
    const broker = fixture.leader
    const a = await fixture.worker('a')
    for (const partition of [0, 1]) await fixture.produce(200, partition)
    expect([await a.fetch(101), await a.fetch(100, 0, { shareAcquireMode: 0 }), await a.fetch()]).toEqual([
      '0-100',
      '1:0-19',
      '',
    ])
    expect([
      await hitsOf(broker, 'loggerhead.share.records.max'),
      await gaugeOf(broker, 'loggerhead_share_records'),
    ]).toEqual([1, 121])
    await a.send('accept', 0, 100)
    expect(await a.fetch(50)).toBe('101-150')
  }))
