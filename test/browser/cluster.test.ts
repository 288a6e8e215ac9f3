import { expect } from 'vitest'
import { describeConfigs } from '../../src/client/admin/configs.ts'
import { expectAccessible, expectFitsPhone, test } from './fixture.ts'

test('an operator moves a partition, elects its leader, sets a value, and sees a broker die', async ({
  site,
}) => {
  const cluster = await site.cluster({ topics: ['orders'] })
  const client = site.client(cluster.node(1))
  const partition = async () => (await client.requireTopic('orders')).partitions[0]!
  const { leader } = await partition()
  const replicas = [leader === 1 ? 2 : 1, leader]
  const page = await site.open(cluster.node(1), 'cluster')
  await page.getByText('All brokers can reach each other.').waitFor()
  expect(await page.getByRole('table', { name: 'Certificates' }).count()).toBe(0)

  await page.getByRole('button', { name: 'Move partition' }).click()
  await page.getByLabel('Topic').fill('orders')
  await page.getByLabel('New replicas').fill('9')
  await page.getByText('Current replicas:').waitFor()
  await page.keyboard.press('Enter')
  await page.getByRole('dialog').getByRole('alert').waitFor()
  await page.getByLabel('New replicas').fill(replicas.join(', '))
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'In progress' }).waitFor()
  await expect.poll(partition, { timeout: 20_000 }).toMatchObject({ replicas, leader })

  await page.getByRole('button', { name: 'Elect leaders' }).click()
  await page.getByRole('button', { name: 'Elect', exact: true }).click()
  await page.getByText('1 partition has a new leader.').waitFor()
  await expect.poll(partition, { timeout: 20_000 }).toMatchObject({ leader: replicas[0] })

  await page.getByRole('link', { name: 'Settings' }).click()
  await page.getByLabel('Settings for').selectOption('all')
  await page.getByRole('button', { name: 'Add setting' }).click()
  await page.getByRole('textbox', { name: 'Setting' }).fill('loggerhead.balance.mode')
  await page.getByRole('textbox', { name: 'Value' }).fill('off')
  await page.keyboard.press('Enter')
  await page.getByRole('row', { name: /loggerhead.balance.mode off/ }).waitFor()
  const shared = await describeConfigs(client, { type: 'broker', name: '' }, ['loggerhead.balance.mode'])
  expect(shared).toMatchObject([{ value: 'off' }])

  await page.getByRole('link', { name: 'Brokers' }).click()
  await cluster.kill(3)
  await page.getByText('Broker 3: 2 brokers see it as dead.').waitFor()
  await page
    .getByRole('table', { name: 'Brokers' })
    .getByRole('row', { name: /^3 Unreachable/ })
    .waitFor()
  await expectAccessible(page)
  await page.getByRole('link', { name: 'Overview' }).click()
  await page.getByText('some brokers are not responding').first().waitFor()
  await expectFitsPhone(page)
})

test('saving the empty field of a secret does not erase it', async ({ site }) => {
  const page = await site.open(await site.broker({}), 'cluster?tab=settings&filter=ssl.key.password')
  await page.getByRole('button', { name: 'Edit ssl.key.password' }).click()
  await page.getByRole('button', { name: 'Save' }).click()
  expect(await page.locator('dialog input:invalid').count()).toBe(1)
})

test('a broker with TLS shows its certificates, and what an operator must do', async ({ site }) => {
  const broker = await site.broker({
    config: {
      listeners: 'PLAINTEXT://localhost:0,SSL://localhost:0',
      'loggerhead.certificates.source': 'cluster',
      'loggerhead.certificates.passphrase': 'a long and random passphrase',
    },
  })
  const page = await site.open(broker, 'cluster')
  const table = page.getByRole('table', { name: 'Certificates' })
  await table.getByRole('row', { name: /cluster SSL [\d :-]+ –$/ }).waitFor()
  await fetch(`${broker.consoleUrl}/certificates/rotate`, { method: 'POST' })
  await table.getByText('a new CA is ready').waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)
})
