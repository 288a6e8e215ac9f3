import { expect, test } from 'vitest'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'

const settings = { 'loggerhead.dev': true }
const REFUSE = { api: 'Produce', effect: { kind: 'error', error: 'INVALID_RECORD' } } as const

test('without --dev, the routes of faults do not exist', () =>
  ConsoleFixture.play(async fixture => {
    const { routes } = await fixture.call('GET /session', {})
    expect(routes.filter(name => /faults|outages/.test(name))).toEqual([])
    await expect(fixture.call('POST /faults', REFUSE)).rejects.toMatchObject({ status: 404 })
  }))

test('a fault hits the clients of other brokers, and ends after five minutes', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.cluster.createTopic('orders', [[2]])
      await fixture.call('POST /faults', { ...REFUSE, options: { topic: 'orders' } })
      await expect(fixture.produce('orders', ['tea'])).rejects.toMatchObject({ error: 'INVALID_RECORD' })
      const { faults } = await fixture.call('GET /faults', {})
      expect(faults).toMatchObject([{ ...REFUSE, brokers: [1, 2], hits: 1, isActive: true }])
      for (const { clock } of fixture.cluster.hosts.values()) clock.pause()
      await fixture.cluster.pause(5 * 60_000)
      for (const { clock } of fixture.cluster.hosts.values()) clock.resume()
      await fixture.cluster.pause(5_000)
      await fixture.produce('orders', ['tea'])
      expect(await fixture.call('GET /faults', {})).toMatchObject({ faults: [] })
    },
    { brokers: 2, settings },
  ))

test('a broker without --dev takes no fault from a broker with it', () =>
  ConsoleFixture.play(
    async fixture => {
      expect((await fixture.call('POST /faults', REFUSE)).missed).toEqual([
        'Broker 2 is not running with --dev.',
      ])
      await fixture.cluster.createTopic('orders', [[2]])
      await fixture.produce('orders', ['tea'])
    },
    { brokers: 2, settings: nodeId => (nodeId === 1 ? settings : {}) },
  ))

test("a fault spares the console's own requests, and can be removed", () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.createTopic('orders', 1)
      const { id } = await fixture.call('POST /faults', {
        api: 'DescribeConfigs',
        effect: { kind: 'disconnect' },
      })
      await fixture.call('GET /configs', { type: 'topic', name: 'orders' })
      expect(await fixture.call('GET /faults', {})).toMatchObject({ faults: [{ id, hits: 0 }] })
      await fixture.call('DELETE /faults', { id })
      expect(fixture.cluster.brokers.get(1)!.context.interceptor).toBeUndefined()
    },
    { settings },
  ))

test('an impossible fault is refused with its reason, and so is the 21st', () =>
  ConsoleFixture.play(
    async fixture => {
      const add = (fault: object) => fixture.call('POST /faults', { ...REFUSE, ...fault })
      await expect(add({ api: '__proto__' })).rejects.toThrow('does not support __proto__')
      await expect(add({ effect: { kind: 'error', error: 'toString' } })).rejects.toThrow(
        'no error named toString',
      )
      await expect(add({ api: 'Heartbeat', options: { topic: 'a' } })).rejects.toMatchObject({ status: 400 })
      await expect(add({ broker: 7 })).rejects.toMatchObject({ status: 503 })
      for (let count = 0; count < 20; count++) await add({})
      await expect(add({})).rejects.toThrow('at most 20 faults')
    },
    { settings },
  ))

test('a user without ALTER on the cluster neither sees nor changes faults', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.call('POST /faults', REFUSE)
      const ann = fixture.as('ann')
      expect(await ann.call('GET /faults', {})).toEqual({ faults: [], brokers: [] })
      await expect(ann.call('POST /faults', REFUSE)).rejects.toMatchObject({ status: 403 })
      await expect(ann.call('DELETE /faults', {})).rejects.toMatchObject({ status: 403 })
      expect((await fixture.as('bob').call('GET /faults', {})).faults).toHaveLength(1)
    },
    { settings, users: { ann: ['DESCRIBE CLUSTER'], bob: ['ALTER CLUSTER'] } },
  ))
