import { expect } from 'vitest'
import { describeConfigs } from '../../src/client/admin/configs.ts'
import { expectAccessible, expectFitsPhone, test } from './fixture.ts'

test('a newcomer finds the address, and creates, configures and deletes a topic', async ({ site }) => {
  const broker = await site.broker()
  const client = site.client(broker)
  const page = await site.open(broker)
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  const port = broker.address.split(':').at(-1)
  await page.getByText(new RegExp(`produce greetings -b \\S+:${port}`)).waitFor()
  await page.getByRole('link', { name: 'create a topic here' }).click()

  await button('Create topic').press('Enter')
  await page.getByLabel('Name').fill('__proto__')
  await page.getByLabel('Partitions').fill('2')
  await page.getByLabel('Settings').fill('retention.ms=soon')
  await button('Create').click()
  await page.getByRole('alert').getByText('soon').waitFor()
  await page.getByLabel('Settings').fill('retention.ms=86400000')
  await page.getByLabel('Name').press('Enter')
  await page.getByRole('link', { name: 'Storage of partition 1' }).waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)

  await page.getByRole('link', { name: 'Settings' }).click()
  await page.getByRole('row', { name: 'retention.ms 86400000 1 d This topic' }).waitFor()
  await button('Edit retention.ms').click()
  await page.getByLabel('Value', { exact: true }).fill('9223372036854775807')
  await button('Save').click()
  await page.getByRole('row', { name: 'retention.ms 9223372036854775807 no limit' }).waitFor()
  const [retention] = await describeConfigs(client, { type: 'topic', name: '__proto__' }, ['retention.ms'])
  expect(retention!.value).toBe('9223372036854775807')

  await button('Delete topic').click()
  expect(await button('Delete').isDisabled()).toBe(true)
  await page.getByLabel('Type __proto__ to confirm').fill('__proto__')
  await button('Delete').click()
  await page.getByText('No topics yet').waitFor()
  expect((await client.refresh(null)).map(({ name }) => name)).not.toContain('__proto__')
})

test('the overview shows a user with few rights their topics, and a broker that dies', async ({ site }) => {
  const cluster = await site.cluster({
    topics: ['orders', 'salaries'],
    users: { ann: ['READ TOPIC orders'] },
  })
  const page = await site.open(cluster.node(1), '', { user: 'ann' })
  await page.getByRole('table', { name: 'Busiest topics' }).getByRole('link', { name: 'orders' }).waitFor()
  expect(await page.getByRole('main').textContent()).not.toContain('salaries')
  await cluster.kill(3)
  await page.getByRole('list', { name: 'Health checks' }).getByText('Broker 3 cannot be reached').waitFor()
  await page.getByRole('row', { name: '3 down' }).waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)

  await page.getByRole('link', { name: 'orders' }).click()
  await page.getByRole('button', { name: 'Add partitions' }).click()
  await page.getByRole('button', { name: 'Add', exact: true }).click()
  await page.getByText('ann needs the permission ALTER on the topic orders').waitFor()
})
