import { expect, test } from 'vitest'
import { ConsoleScene } from '../../../test/support/console-scene.ts'

test('without logins on the listeners, the caller is ANONYMOUS', () =>
  ConsoleScene.play(async scene => {
    await scene.createTopic('orders', 2)
    await scene.produce('orders', ['a'], 1)
    expect(await scene.call('GET /session', {})).toMatchObject({ user: 'ANONYMOUS', nodeId: 1 })
    for await (const { data } of scene.stream('POST /live', { watches: [{ route: 'GET /session' }] }))
      if (data) break
  }))

test('a script logs in with its password on any broker', () =>
  ConsoleScene.play(
    async scene => {
      expect(await scene.as('ann', 2).call('GET /session', {})).toMatchObject({ user: 'ann', nodeId: 2 })
      await expect(scene.sending({}).call('GET /session', {})).rejects.toMatchObject({ status: 401 })
    },
    { brokers: 3, users: { ann: ['DESCRIBE CLUSTER'] } },
  ))
