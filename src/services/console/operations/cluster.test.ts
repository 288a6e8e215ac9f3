/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { errorOf } from '../../../client/error-response.ts'
import { DRAINED_BROKERS } from '../../../cluster/metadata/metadata-image.ts'
import { AddPartitionsToTxn } from '../../../protocol/messages/add-partitions-to-txn.ts'
import { InitProducerId } from '../../../protocol/messages/init-producer-id.ts'

test('a move to a dead broker is listed and undone, and the last broker still shows whom it misses', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      const partition = { topic: 'orders', partition: 0 }
      await cluster.createTopic('orders', [[1]])
      cluster.hosts.get(3)!.cutPower()
      await cluster.pause(10_000)
      await fixture.call('POST /moves', { ...partition, brokers: [3] })
      const running = [{ ...partition, from: [1], to: [3], copying: [3], isByBalancer: false }]
      expect(await fixture.call('GET /moves', {})).toMatchObject({ running, silent: [{ nodeId: 3 }] })
      await fixture.call('POST /moves', { ...partition, brokers: null })
      expect(await fixture.call('GET /placement', partition)).toEqual({ replicas: [1] })
      await expect(fixture.call('POST /moves', { ...partition, brokers: [9] })).rejects.toMatchObject({
        status: 400,
      })

      cluster.hosts.get(2)!.cutPower()
      await cluster.pause(20_000)
      const doubts = [2, 3].map(nodeId => ({ nodeId, status: 'dead' }))
      expect((await fixture.call('GET /cluster', {})).brokers).toMatchObject([
        { state: { isController: false, doubts } },
        { silent: { silence: 'down' } },
        { silent: { silence: 'down' } },
      ])
    },
    { brokers: 3 },
  ))

test('a frozen broker holds up the list of transactions only briefly, and is named', () =>
  ConsoleFixture.play(
    async fixture => {
      const { client, hosts } = fixture.cluster
      hosts.get(3)!.clock.pause()
      const start = client.clock.mono()
      expect((await fixture.call('GET /transactions', {})).silent).toMatchObject([{ nodeId: 3 }])
      expect(client.clock.mono() - start).toBeLessThan(2_000)
      hosts.get(3)!.clock.resume()
    },
    { brokers: 3 },
  ))

test('the balancer says why it has moved a partition', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      const reasons = async () => (await fixture.call('GET /moves', {})).recent.map(({ reason }) => reason)
      await cluster.createTopic('orders', [[3], [3], [3]])
      const drain = { operation: 'set', name: DRAINED_BROKERS, value: '3' } as const
      await alterConfigs(cluster.client, { type: 'broker', name: '' }, [drain])
      await cluster.pause(5_000)
      expect(await reasons()).toEqual(['drained', 'drained', 'drained'])
    },
    { brokers: 3 },
  ))

test('an open transaction is listed for those who may describe it', () =>
  ConsoleFixture.play(
    async fixture => {
      const { client } = fixture.cluster
      await fixture.createTopic('orders')
      const id = { transactionalId: 'checkout' }
      const begin = { ...id, transactionTimeoutMs: 60_000 }
      const { producerId, producerEpoch } = await client.askCoordinator(id, InitProducerId, begin, one =>
        errorOf(one.errorCode),
      )
      expect((await fixture.call('GET /transactions', {})).rows).toEqual([])
      const add = {
        v3AndBelowTransactionalId: 'checkout',
        v3AndBelowProducerId: producerId,
        v3AndBelowProducerEpoch: producerEpoch,
        v3AndBelowTopics: [{ name: 'orders', partitions: [0] }],
      }
      await client.ask(AddPartitionsToTxn, add, { version: 3 })
      await fixture.cluster.pause(3_000)
      const { rows } = await fixture.call('GET /transactions', {})
      expect(rows).toMatchObject([
        { ...id, timeoutMs: 60_000, partitions: [{ topic: 'orders', partition: 0 }] },
      ])
      expect(rows[0]!.openMs).toBeGreaterThanOrEqual(3_000)
      expect((await fixture.as('ann').call('GET /transactions', {})).rows).toEqual([])
      await expect(fixture.as('ann').call('POST /elections', {})).rejects.toMatchObject({ status: 403 })
    },
    { users: { ann: ['READ TOPIC orders'] } },
  ))
