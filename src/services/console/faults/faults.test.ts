import { expect, test } from 'vitest'
import { ConsoleScene } from '../../../../test/support/fixtures/console-fixture.ts'

const settings = { 'loggerhead.dev': true }
const REFUSE = { api: 'Produce', effect: { kind: 'error', error: 'INVALID_RECORD' } } as const

test('without --dev, the routes of faults do not exist', () =>
  ConsoleScene.play(async scene => {
    const { routes } = await scene.call('GET /session', {})
    expect(routes.filter(name => /faults|outages/.test(name))).toEqual([])
    await expect(scene.call('POST /faults', REFUSE)).rejects.toMatchObject({ status: 404 })
  }))

test('a fault hits the clients of other brokers, and ends after five minutes', () =>
  ConsoleScene.play(
    async scene => {
      await scene.cluster.createTopic('orders', [[2]])
      await scene.call('POST /faults', { ...REFUSE, options: { topic: 'orders' } })
      await expect(scene.produce('orders', ['tea'])).rejects.toMatchObject({ error: 'INVALID_RECORD' })
      const { faults } = await scene.call('GET /faults', {})
      expect(faults).toMatchObject([{ ...REFUSE, brokers: [1, 2], hits: 1, isActive: true }])
      for (const { clock } of scene.cluster.hosts.values()) clock.pause()
      await scene.cluster.pause(5 * 60_000)
      for (const { clock } of scene.cluster.hosts.values()) clock.resume()
      await scene.cluster.pause(5_000)
      await scene.produce('orders', ['tea'])
      expect(await scene.call('GET /faults', {})).toMatchObject({ faults: [] })
    },
    { brokers: 2, settings },
  ))

test('a broker without --dev takes no fault from a broker with it', () =>
  ConsoleScene.play(
    async scene => {
      expect((await scene.call('POST /faults', REFUSE)).missed).toEqual(['Broker 2 does not run with --dev.'])
      await scene.cluster.createTopic('orders', [[2]])
      await scene.produce('orders', ['tea'])
    },
    { brokers: 2, settings: nodeId => (nodeId === 1 ? settings : {}) },
  ))

test("a fault spares the console's own requests, and can be removed", () =>
  ConsoleScene.play(
    async scene => {
      await scene.createTopic('orders', 1)
      const { id } = await scene.call('POST /faults', {
        api: 'DescribeConfigs',
        effect: { kind: 'disconnect' },
      })
      await scene.call('GET /configs', { type: 'topic', name: 'orders' })
      expect(await scene.call('GET /faults', {})).toMatchObject({ faults: [{ id, hits: 0 }] })
      await scene.call('DELETE /faults', { id })
      expect(scene.cluster.brokers.get(1)!.context.interceptor).toBeUndefined()
    },
    { settings },
  ))

test('an impossible fault is refused with its reason, and so is the 21st', () =>
  ConsoleScene.play(
    async scene => {
      const add = (fault: object) => scene.call('POST /faults', { ...REFUSE, ...fault })
      await expect(add({ api: '__proto__' })).rejects.toThrow('does not support __proto__')
      await expect(add({ effect: { kind: 'error', error: 'toString' } })).rejects.toThrow('no error toString')
      await expect(add({ api: 'Heartbeat', options: { topic: 'a' } })).rejects.toMatchObject({ status: 400 })
      await expect(add({ broker: 7 })).rejects.toMatchObject({ status: 503 })
      for (let count = 0; count < 20; count++) await add({})
      await expect(add({})).rejects.toThrow('at most 20 faults')
    },
    { settings },
  ))

test('a user without ALTER on the cluster neither sees nor changes faults', () =>
  ConsoleScene.play(
    async scene => {
      await scene.call('POST /faults', REFUSE)
      const ann = scene.as('ann')
      expect(await ann.call('GET /faults', {})).toEqual({ faults: [], brokers: [] })
      await expect(ann.call('POST /faults', REFUSE)).rejects.toMatchObject({ status: 403 })
      await expect(ann.call('DELETE /faults', {})).rejects.toMatchObject({ status: 403 })
      expect((await scene.as('bob').call('GET /faults', {})).faults).toHaveLength(1)
    },
    { settings, users: { ann: ['DESCRIBE CLUSTER'], bob: ['ALTER CLUSTER'] } },
  ))
