/** An application that was started once survives the resets between its tests, with each client for Node. */
import { createBroker, createCluster, type EmbeddedBroker, type EmbeddedCluster } from 'loggerhead'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { confluentMissing } from '../confluent/client.ts'
import { type Application, applications } from './running-clients.ts'

const topics = [{ name: 'orders', partitions: 2, config: { 'cleanup.policy': 'compact' } }]
const POLL = { timeout: 10_000, interval: 10 }

for (const [client, start] of Object.entries(applications)) {
  for (const place of ['a broker', 'a cluster']) {
    describe.skipIf(client.startsWith('confluent') && confluentMissing)(`${client} on ${place}`, () => {
      let kafka: EmbeddedBroker | EmbeddedCluster
      let nodes: EmbeddedBroker[]
      let application: Application
      let members: unknown
      let received: string[] = []
      const group = async () => (await kafka.group('billing'))!
      const stored = async () => (await kafka.records('orders')).map(({ value }) => value).sort()

      async function expectOnly(...values: string[]): Promise<void> {
        expect(await stored()).toEqual(values)
        await expect.poll(() => received.toSorted(), POLL).toEqual(values)
        await kafka.waitForNoLag('billing', { timeoutMs: POLL.timeout })
        expect(await group()).toMatchObject({ state: 'Stable', members })
      }

      beforeAll(async () => {
        kafka = place === 'a broker' ? await createBroker({ topics }) : await createCluster({ topics })
        const cluster = 'node' in kafka ? kafka : undefined
        nodes = cluster ? [1, 2, 3].map(id => cluster.node(id)) : [kafka as EmbeddedBroker]
        application = await start(
          nodes.map(({ address }) => address),
          value => received.push(value),
        )
        members = (await kafka.waitForGroup('billing', { timeoutMs: 20_000 })).members
      })
      afterAll(async () => {
        await application.stop()
        await kafka.close()
      })
      beforeEach(async () => {
        await kafka.reset({ keepClients: true })
        received = []
      })

      test.each([1, 2])('the producers and the consumer work in test %i', async () => {
        await application.send('a')
        for (const value of ['b', 'aborted']) {
          const transaction = await application.begin()
          await transaction.send(value)
          await (value === 'b' ? transaction.commit() : transaction.abort())
        }
        await expectOnly('a', 'b')
      })

      test('a consumer that has not read everything gets only the new records', async () => {
        const faults = nodes.map(({ faults }) => faults.delay('Fetch', 60_000, { topic: 'orders' }))
        const leaders =
          'node' in kafka ? [0, 1].map(i => (kafka as EmbeddedCluster).leaderOf('orders', i)!) : [1]
        await expect.poll(() => leaders.every(id => faults[id - 1]!.hits > 0), POLL).toBe(true)
        await kafka.produce(
          'orders',
          [0, 1].map(partition => ({ key: 'k', value: 'old', partition })),
        )
        expect((await group()).lag).toBe(2)
        await kafka.reset({ keepClients: true })
        expect((await group()).lag).toBe(0)
        await kafka.produce(
          'orders',
          [0, 1].map(partition => ({ key: 'k', value: `new ${partition}`, partition })),
        )
        await expectOnly('new 0', 'new 1')
      })

      test.each(['commit', 'abort'] as const)('a transaction that is open at the reset can %s', async end => {
        const transaction = await application.begin()
        await transaction.send('half')
        await kafka.reset({ keepClients: true })
        await kafka.produce(
          'orders',
          [0, 1].map(partition => ({ key: 'k', value: 'free', partition })),
        )
        await expectOnly('free', 'free')
        await transaction.send('half')
        await transaction[end]()
        await expectOnly('free', 'free', ...(end === 'commit' ? ['half'] : []))
      })
    })
  }
}
