/**
 * Lets data get lost or come into danger, and looks for the warning in each view of health.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { pause } from '../../src/base/clock.ts'
import { silentLogger } from '../../src/base/logger.ts'
import { RecentLosses } from '../../src/broker/metrics/recent-losses.ts'
import { readHealth } from '../../src/cli/cluster-health.ts'
import { commitOffsets } from '../../src/client/group-offsets.ts'
import { Producer } from '../../src/client/producer.ts'
import { alterShareOffsets } from '../../src/client/share/share-offsets.ts'
import { trimPartitions } from '../../src/client/topics.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { repairPartition } from '../../src/storage/directory/repair.ts'
import { ManualClock } from '../support/fakes/manual-clock.ts'
import { ConsoleFixture } from '../support/fixtures/console-fixture.ts'
import { startLiveBroker, temporaryFolder } from '../support/fixtures/live-broker.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const settings = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }

/** Returns the reasons of a check on all brokers, and expects the same ones in all three views. */
async function reasonsOf(fixture: ConsoleFixture, check: string): Promise<string> {
  const { cluster } = fixture
  const { warnings } = await readHealth(cluster.client)
  const lines = warnings.filter(line => line.startsWith(`${check} on broker`))
  const overview = JSON.stringify(await fixture.call('GET /overview', {}))
  for (const line of lines) {
    const [, nodeId, reason] = /on broker (\d)[^:]*: (.*)/.exec(line)!
    const { body } = await cluster.portOf(Number(nodeId), 9644).fetch('GET /health/ready')
    for (const view of [overview, String(body)]) expect(view).toContain(JSON.stringify(reason))
  }
  return lines.join()
}

test('health names the groups and queues whose next records were deleted, until they go on', () =>
  ConsoleFixture.play(
    async fixture => {
      const { cluster } = fixture
      await cluster.createTopic('orders', [[1], [2]])
      // The coordinator lacks a replica of at least one of the two partitions.
      const moveTo = async (offset: number) => {
        await commitOffsets(cluster.client, 'readers', [{ ...ORDERS, offset }])
        await alterShareOffsets(cluster.client, 'workers', [{ ...ORDERS, partition: 1, offset }])
      }
      for (const partition of [0, 1]) await cluster.produce('orders', ['a', 'b', 'c', 'd'], partition)
      await moveTo(1)
      await trimPartitions(
        cluster.client,
        [0, 1].map(partition => ({ ...ORDERS, partition, offset: 3 })),
      )
      await cluster.pause(31_000)
      expect(await reasonsOf(fixture, 'groups')).toMatch(/2 offsets of orders-0.*readers.*orders-1.*workers/)
      await moveTo(3)
      await cluster.pause(31_000)
      expect(await reasonsOf(fixture, 'groups')).toBe('')
    },
    { brokers: 3, settings },
  ))

test('health names a partition that a repair has cut, and a slow disk', () =>
  ConsoleFixture.play(async fixture => {
    const { cluster } = fixture
    await fixture.createTopic('orders')
    await cluster.produce('orders', ['a'])
    await cluster.brokers.get(1)!.close()
    const host = cluster.hosts.get(1)!
    const cutAt = { segment: 0, position: 0 }
    await repairPartition({ disk: host.disk, clock: host.clock, root: '/data', folder: 'orders-0', cutAt })
    await cluster.start(1)
    await cluster.pause(1_000)
    const write = async () => {
      for (let i = 0; i < 10; i++) await cluster.produce('orders', ['b'])
    }
    const heal = host.disk.fail({
      on: ['write', 'sync'],
      times: Infinity,
      wait: () => pause(host.clock, 400),
    })
    await write()
    expect(await reasonsOf(fixture, 'lost records')).toContain('orders-0 may be missing')
    expect(await reasonsOf(fixture, 'disk speed')).toContain('/data takes')
    heal()
    await write()
    expect(await reasonsOf(fixture, 'disk speed')).toBe('')
  }))

test('health reports a consumer that meets deleted records, old timestamps, and a crash', () =>
  ConsoleFixture.play(async fixture => {
    const { cluster } = fixture
    const { client } = cluster
    await fixture.createTopic('orders')
    const fetchAt = (fetchOffset: number) => {
      const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1_000 }]
      const { topicId } = cluster.brokers.get(1)!.context.cluster.metadata.findTopic('orders')!
      return cluster.ask(1, Fetch, {
        maxWaitMs: 0,
        minBytes: 0,
        topics: [{ topic: 'orders', topicId, partitions }],
      })
    }
    const produceAged = async (days: number) => {
      const producer = new Producer(client)
      const timestamp = client.clock.wall() - days * 86_400_000
      await producer.send('orders', { key: null, value: null, headers: [], timestamp, partition: 0 })
      await producer.flush()
    }
    await cluster.produce('orders', ['a', 'b', 'c'])
    await trimPartitions(client, [{ ...ORDERS, offset: 3 }])
    await produceAged(3)
    await fetchAt(3)
    for (const check of ['consumers', 'timestamps', 'crash']) expect(await reasonsOf(fixture, check)).toBe('')

    await fetchAt(1)
    expect(await reasonsOf(fixture, 'consumers')).toContain('2 offsets of orders-0')
    await produceAged(4)
    expect(await reasonsOf(fixture, 'timestamps')).toContain('to orders')
    cluster.hosts.get(1)!.cutPower()
    await cluster.start(1)
    await cluster.pause(1_000)
    expect(await reasonsOf(fixture, 'crash')).toContain('/data was not shut down cleanly')
    await cluster.brokers.get(1)!.close()
    await cluster.start(1)
    await cluster.pause(1_000)
    expect(await reasonsOf(fixture, 'crash')).toBe('')
  }))

test('development mode gets a warning on a data folder, but not in memory', async () => {
  const reasonsWith = async (options: { dataDir?: string }) => {
    const { broker } = await startLiveBroker({ ...options, dev: true, httpPort: 0, topics: ['orders'] })
    return (await fetch(`${broker.httpUrl}/health/ready`)).text()
  }
  expect(await reasonsWith({ dataDir: await temporaryFolder() })).toMatch(/orders-0.*power loss/)
  expect(await reasonsWith({})).not.toContain('syncs')
})

test('the warning about a loss ends after an hour, and does not depend on the level of the log', async () => {
  const clock = new ManualClock()
  const losses = new RecentLosses(silentLogger, clock)
  losses.logger.warn({ event: 'mirror-copied-again' }, 'gone')
  losses.logger.warn({ event: 'peer-lost' }, 'no loss of data')
  expect(losses.warnings).toEqual([['mirrors', 'gone']])
  await clock.advance(3_600_000)
  expect(losses.warnings).toEqual([])
})
