import { expect, test } from 'vitest'
import { TierScene } from '../../../test/support/tier-scene.ts'

test('a consumer reads from the bucket into the log', () =>
  TierScene.play(async scene => {
    await scene.createTopic('orders')
    await scene.produce('orders', ['a', 'b', 'c'])
    await scene.untilRemote('orders')
    await scene.produce('orders', ['d'])
    expect(await scene.consume('orders')).toEqual(['a', 'b', 'c', 'd'])
    expect(await scene.leader('orders').offsetAt(0, 0)).toMatchObject({ offset: 0 })
  }))
