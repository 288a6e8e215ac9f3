import { expect } from 'vitest'
import { temporaryFolder } from '../support/fixtures/live-broker.ts'
import { expectAccessible, expectFitsPhone, test } from './fixture.ts'

const HOUR = 3_600_000

test('an operator reads what retention takes next, and how full an engine is', async ({ site }) => {
  const broker = await site.broker({
    topics: ['apples', { name: 'orders', config: { 'retention.ms': 24 * HOUR, 'segment.ms': 1_000 } }],
    config: { 'loggerhead.offsets.engine': 'btree', 'loggerhead.retention.initial.delay.ms': 300_000 },
  })
  for (const hours of [30, 26, 2, 0])
    await broker.produce('orders', [{ value: 'x'.repeat(1_000), timestamp: Date.now() - hours * HOUR }])
  const page = await site.open(broker, 'storage')
  await page.getByText('This log has no records yet').waitFor()
  await page.getByRole('link', { name: 'orders-0' }).press('Enter')
  const retention = page.getByRole('region', { name: 'Retention' })
  await retention.getByText('will delete 2 segments (2.09 KiB).').waitFor()
  expect(await retention.textContent()).toContain('The log will then start at offset 2.')
  await page.getByText('All segments').press('Enter')
  const rows = page.getByRole('table', { name: 'Segments' }).getByRole('row')
  expect(await rows.filter({ hasText: 'due for deletion' }).count()).toBe(2)
  expect(broker.topic('orders')!.partitions[0]).toMatchObject({ startOffset: 0, endOffset: 4 })
  await expectAccessible(page)
  await expectFitsPhone(page)

  await page.getByRole('link', { name: 'Engines' }).click()
  await page.getByText('No storage engines are open').waitFor()
  await broker.kv.put('colour', 'green')
  await page.getByRole('list', { name: 'Levels' }).getByText('1 page').waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)
})

test('an operator sees both tiers of a partition', async ({ site }) => {
  const broker = await site.broker({
    topics: [
      {
        name: 'orders',
        config: { 'remote.storage.enable': true, 'local.retention.ms': HOUR, 'segment.ms': 1_000 },
      },
    ],
    config: {
      'remote.log.storage.system.enable': true,
      'loggerhead.remote.url': `file://${await temporaryFolder()}`,
      // A first round between two of the old records would find them overdue, and upload the last one too.
      'loggerhead.remote.upload.interval.ms': 100 * HOUR,
      'remote.log.manager.task.interval.ms': 50,
      'log.retention.check.interval.ms': 50,
      'loggerhead.retention.initial.delay.ms': 0,
    },
  })
  for (const hours of [30, 26, 0.5, 0])
    await broker.produce('orders', [{ value: 'x'.repeat(1_000), timestamp: Date.now() - hours * HOUR }])
  const page = await site.open(broker, 'storage?topic=orders')
  const tiers = page.getByRole('region', { name: 'Tiers' })
  await tiers.getByText('offsets 0 to 2').waitFor()
  await tiers.getByText('offsets 2 to 3').waitFor()
  await tiers.getByText('waiting to be uploaded').waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)
})
