import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { commitOffsets } from '../../src/client/group-offsets.ts'
import { TransactionalClient } from '../support/clients/transactional-client.ts'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, test } from './fixture.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const topics = [{ name: 'orders', partitions: 1 }]

const stageOn = (page: Page, name: string) => page.getByRole('listitem', { name, exact: true })

test('a user sends a record, and follows its way over three brokers to a group', async ({ site }) => {
  const cluster = await site.cluster({ topics })
  const page = await site.open(cluster.node(2), 'records?topic=orders')
  await page.getByRole('button', { name: 'Send a record' }).first().click()
  await page.getByRole('textbox', { name: 'Value', exact: true }).fill('{"id":1}')
  await page.getByRole('button', { name: 'Send', exact: true }).click()
  await page.getByRole('status').getByRole('link', { name: 'Trace this record' }).press('Enter')
  const times = page.getByRole('list', { name: 'Latency' }).getByRole('listitem')
  await times.nth(3).waitFor()
  expect((await times.allTextContents()).sort()).toEqual(
    [/^Committed/, /broker 1/, /broker 2/, /broker 3/].map(label => expect.stringMatching(label)),
  )
  await stageOn(page, 'Stored').getByText('This follower has the record.').nth(1).waitFor()
  expect(await stageOn(page, 'Stored').textContent()).toContain(
    `Broker ${cluster.leaderOf('orders', 0)}The leader has`,
  )
  await commitOffsets(site.client(cluster.node(1)), 'billing', [{ ...ORDERS, offset: 1 }])
  await stageOn(page, 'Read').getByText('Past this record, at offset 1.').waitFor()
  await cluster.kill(3)
  await stageOn(page, 'Stored')
    .getByText(/Broker 3 (cannot be reached|is not responding)/)
    .waitFor()
  await expectAccessible(page)
})

test('a user sees a transaction abort, and hostile names are only text', async ({ site }) => {
  const broker = await site.broker({ topics })
  const client = site.client(broker)
  await client.requireTopic('orders')
  for (const group of HOSTILE_TEXTS) await commitOffsets(client, group, [{ ...ORDERS, offset: 0 }])
  const [transactionalId] = HOSTILE_TEXTS
  const timeouts = { transactionTimeoutMs: 60_000, requestTimeoutMs: 5_000 }
  const producer = new TransactionalClient(client, { transactionalId, protocol: 'old', ...timeouts })
  await producer.start()
  await producer.send(ORDERS, [Buffer.from('a'), Buffer.from('b')])
  const page = await site.open(broker, 'record?topic=orders&partition=0&offset=1')
  await page.getByRole('heading', { name: 'Transaction open' }).waitFor()
  await stageOn(page, 'Sent').getByRole('heading', { name: transactionalId }).waitFor()
  await stageOn(page, 'Read').getByRole('link', { name: HOSTILE_TEXTS[1] }).waitFor()
  await producer.end(false)
  await page.getByRole('heading', { name: 'Transaction aborted' }).waitFor()
  expect(await page.locator('main :is(img, script)').count()).toBe(0)
  await expectFitsPhone(page)
  await page.getByRole('link', { name: 'offset 2' }).click()
  await page.getByText('Wrote this marker to end a transaction.').waitFor()
})
