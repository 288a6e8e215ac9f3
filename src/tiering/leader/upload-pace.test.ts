import { expect, test } from 'vitest'
import { TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'

const uploadedBytes = ({ bucket }: TierFixture) =>
  [...bucket.objects].reduce((sum, [name, bytes]) => sum + (name.endsWith('.log') ? bytes.length : 0), 0)

test('a segment waits until its last record is as old as remote.copy.lag.ms', () =>
  TierFixture.play(async fixture => {
    await fixture.createTopic('orders', { 'local.retention.ms': 8_000, 'remote.copy.lag.ms': -1 })
    await fixture.produce('orders', ['a'])
    await fixture.cluster.pause(7_000)
    expect(uploadedBytes(fixture)).toBe(0)
    await fixture.untilRemote('orders')
  }))

test('a segment waits until remote.copy.lag.bytes follow it', () =>
  TierFixture.play(async fixture => {
    const lag = { 'remote.copy.lag.ms': -1, 'remote.copy.lag.bytes': 2_000 }
    await fixture.createTopic('orders', { 'local.retention.ms': -1, 'segment.ms': 1_000, ...lag })
    for (const expected of [0, 0, 1, 2]) {
      await fixture.produce('orders', [Buffer.alloc(1_000)])
      await fixture.cluster.pause(2_000)
      expect(fixture.leader('orders').tier!.record.endOffset).toBe(expected)
    }
  }))

test('all partitions together keep to remote.log.manager.copy.max.bytes.per.second', () => {
  const settings = {
    'remote.log.manager.copy.max.bytes.per.second': 1_000,
    'loggerhead.remote.piece.bytes': 1_024,
  }
  return TierFixture.play(
    async fixture => {
      await fixture.createTopic('orders', {}, 2)
      for (let index = 0; index < 12; index++) await fixture.produce('orders', [Buffer.alloc(930)], index % 2)
      await fixture.cluster.pause(5_000)
      expect(uploadedBytes(fixture)).toBeGreaterThan(4_000)
      expect(uploadedBytes(fixture)).toBeLessThan(9_000)
    },
    { settings },
  )
})
