import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { Producer } from '../../src/client/producer.ts'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, test } from './fixture.ts'

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })

async function produce(client: KafkaClient, topic: string): Promise<void> {
  await client.requireTopic(topic)
  const producer = new Producer(client)
  await producer.send(topic, { key: null, value: Buffer.from('tea'), headers: [], timestamp: 0 })
  await producer.flush()
}

/** Runs the code that the form shows. */
async function runShownCode(page: Page, name: 'broker' | 'cluster', target: object): Promise<void> {
  new Function(name, (await page.locator('form pre').textContent())!)(target)
}

test('a developer injects an error, sees it hit a client, and copies it into a test', async ({ site }) => {
  const broker = await site.broker({ topics: ['orders', 'invoices'] })
  const client = site.client(broker)
  const page = await site.open(broker, 'faults')
  await page.getByRole('combobox', { name: 'Error' }).selectOption('INVALID_RECORD')
  await page.getByLabel('Topic', { exact: true }).fill('orders')
  await page.keyboard.press('Enter')
  const row = page.getByRole('row', { name: /Produce for orders fails with INVALID_RECORD/ })
  await row.waitFor()
  await expect(produce(client, 'orders')).rejects.toMatchObject({ error: 'INVALID_RECORD' })
  await produce(client, 'invoices')
  await row.getByRole('cell', { name: '1', exact: true }).waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)

  const other = await site.broker({ topics: ['orders'] })
  await runShownCode(page, 'broker', other)
  await expect(produce(site.client(other), 'orders')).rejects.toMatchObject({ error: 'INVALID_RECORD' })

  await page.getByRole('link', { name: 'Overview' }).click()
  await button(page, 'End now').click()
  await page.getByRole('link', { name: 'A fault is active' }).waitFor({ state: 'detached' })
  await produce(client, 'orders')
})

test('a hostile name stays a string in the shown code', async ({ site }) => {
  const page = await site.open(await site.broker(), 'faults?kind=disconnect')
  for (const clientId of [...HOSTILE_TEXTS, "'); throw 1; ('", 'a\\']) {
    await page.getByLabel('Client ID').fill(clientId)
    const calls: unknown[] = []
    await runShownCode(page, 'broker', { faults: { disconnect: (...args: unknown[]) => calls.push(args) } })
    expect(calls).toEqual([['Produce', { clientId }]])
  }
})

test('a developer freezes a leader, and kills the broker that serves the page', async ({ site }) => {
  const cluster = await site.cluster({ topics: ['orders'] })
  const leader = cluster.leaderOf('orders', 0)!
  const own = (leader % 3) + 1
  const page = await site.open(cluster.node(own), 'raft?topic=orders&partition=0')
  await button(page, `Freeze broker ${leader}`).click()
  await page.getByText(`Broker ${leader} is frozen`).waitFor()
  await expect
    .poll(() => cluster.leaderOf('orders', 0), { timeout: 20_000 })
    .not.toBeOneOf([leader, undefined])
  await button(page, `Resume broker ${leader}`).click()

  await page.getByRole('link', { name: 'Faults', exact: true }).click()
  await page.getByRole('combobox', { name: 'Error' }).selectOption('INVALID_RECORD')
  await runShownCode(page, 'cluster', cluster)
  await expect(produce(site.client(cluster.node(own)), 'orders')).rejects.toMatchObject({
    error: 'INVALID_RECORD',
  })

  const next = cluster.node(own === 1 ? 2 : 1).consoleUrl
  await button(page, `Kill broker ${own}`).click()
  await button(page, 'Kill and switch').click()
  await page.waitForURL(url => url.origin === next)
  await button(page, `Start broker ${own}`).waitFor()
  expect(cluster.brokers).toHaveLength(2)
  await button(page, `Start broker ${own}`).click()
  await expect.poll(() => cluster.brokers, { timeout: 20_000 }).toHaveLength(3)
  expect(site.takeProblems().filter(problem => !problem.startsWith(`a request to ${next}/`))).toEqual([])
})
