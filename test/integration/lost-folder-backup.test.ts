/**
 * Backs up a running broker that has lost the folder of a partition.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ConsoleFixture } from '../support/fixtures/console-fixture.ts'
import { backUpHost } from '../support/fixtures/simulated-restore.ts'

test.each([1, 3])(
  'the backup of one of %i running brokers names a partition whose folder is missing',
  brokers =>
    ConsoleFixture.play(
      async ({ cluster }) => {
        const host = cluster.hosts.get(1)!
        await cluster.createTopic('orders', [[1]])
        await cluster.produce('orders', ['a'])
        await cluster.brokers.get(1)!.close()
        await host.disk.removeDirectory('/data/orders-0')
        await cluster.start(1)
        await cluster.pause(2_000)
        const { damaged, flaws, wasRunning } = await backUpHost(host, ['/data'])
        expect(wasRunning).toBe(true)
        expect([...damaged.map(({ name }) => name), ...flaws].join()).toContain('orders-0')
      },
      { brokers },
    ),
)

test('a backup does not claim every acknowledged record while a damaged replica lags', () =>
  ConsoleFixture.play(
    async ({ cluster }) => {
      const host = cluster.hosts.get(1)!
      await cluster.createTopic('orders', [[1, 2]])
      await cluster.produce('orders', ['a'])
      await cluster.brokers.get(1)!.close()
      await host.disk.removeDirectory('/data/orders-0')
      // Without the other replica, the damaged one cannot be replaced.
      cluster.hosts.get(2)!.kill()
      await cluster.start(1)
      await cluster.pause(2_000)
      expect((await backUpHost(host, ['/data'])).flaws.join()).toContain('orders-0 is corrupt on this broker')
    },
    { brokers: 3 },
  ))
