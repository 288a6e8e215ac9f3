import { expect, test } from 'vitest'
import { TierScene } from '../../../test/support/fixtures/tier-fixture.ts'

const uploadedBytes = ({ bucket }: TierScene) =>
  [...bucket.objects].reduce((sum, [name, bytes]) => sum + (name.endsWith('.log') ? bytes.length : 0), 0)

test('a segment waits until its last record is as old as remote.copy.lag.ms', () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders', { 'local.retention.ms': 8_000, 'remote.copy.lag.ms': -1 })
    await scene.produce('orders', ['a'])
    await scene.cluster.pause(7_000)
    expect(uploadedBytes(scene)).toBe(0)
    await scene.untilRemote('orders')
  }))

test('a segment waits until remote.copy.lag.bytes follow it', () =>
  TierScene.play(async scene => {
    const lag = { 'remote.copy.lag.ms': -1, 'remote.copy.lag.bytes': 2_000 }
    await scene.createTopic('orders', { 'local.retention.ms': -1, 'segment.ms': 1_000, ...lag })
    for (const expected of [0, 0, 1, 2]) {
      await scene.produce('orders', [Buffer.alloc(1_000)])
      await scene.cluster.pause(2_000)
      expect(scene.leader('orders').tier!.record.endOffset).toBe(expected)
    }
  }))

test('all partitions together keep to remote.log.manager.copy.max.bytes.per.second', () => {
  const settings = {
    'remote.log.manager.copy.max.bytes.per.second': 1_000,
    'loggerhead.remote.piece.bytes': 1_024,
  }
  return TierScene.play(
    async scene => {
      await scene.createTopic('orders', {}, 2)
      for (let index = 0; index < 12; index++) await scene.produce('orders', [Buffer.alloc(930)], index % 2)
      await scene.cluster.pause(5_000)
      expect(uploadedBytes(scene)).toBeGreaterThan(4_000)
      expect(uploadedBytes(scene)).toBeLessThan(9_000)
    },
    { settings },
  )
})
