import { expect } from 'vitest'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { parseAddress } from '../../src/client/address.ts'
import { findQuotas } from '../../src/client/admin/quotas.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { ApiVersions } from '../../src/protocol/messages/api-versions.ts'
import { visible } from '../../ui/parts/format.ts'
import { expectAccessible, expectFitsPhone, HOSTILE_NAMES, HOSTILE_TEXTS, test } from './fixture.ts'

function clientOf(address: string, user: string, password: string, clientId = 'test'): KafkaClient {
  const login = { mechanism: 'PLAIN', user, password } as const
  return new KafkaClient({ bootstrap: [parseAddress(address)!], world: nodeWorld(), login, clientId })
}

test('an administrator creates a user, a rule and a quota, and the user can read the topic', async ({
  site,
}) => {
  const broker = await site.broker({ topics: ['team-a'], users: {} })
  const page = await site.open(broker, 'access', { user: 'admin' })
  const dialog = page.getByRole('dialog')
  await page.getByRole('button', { name: 'Create user' }).click()
  await dialog.getByLabel('Name').fill('ann')
  await dialog.getByLabel('Password').fill('a long secret')
  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: 'Delete ann' }).waitFor()
  const ann = site.own(clientOf(broker.address, 'ann', 'a long secret'))
  expect(await ann.refresh(null)).toEqual([])

  await page.getByRole('link', { name: 'ACLs', exact: true }).click()
  await page.getByRole('button', { name: 'Create ACL' }).click()
  await dialog.getByRole('textbox', { name: 'User' }).fill('ann')
  await dialog.getByRole('textbox', { name: 'Name' }).fill('team-')
  await dialog.getByLabel('Match as a prefix').check()
  await dialog.getByLabel('READ').check()
  await expectAccessible(page)
  await page.keyboard.press('Enter')
  await page.getByRole('cell', { name: 'every topic with the prefix team-' }).waitFor()
  expect(await ann.refresh(null)).toMatchObject([{ name: 'team-a' }])

  await page.getByRole('link', { name: 'Quotas' }).click()
  await page.getByRole('button', { name: 'Set quota' }).click()
  await dialog.getByLabel('User').fill('ann')
  await dialog.getByLabel('Bytes per second').fill('1048576')
  await page.keyboard.press('Enter')
  await page.getByRole('cell', { name: '1 MiB/s' }).waitFor()
  expect(await findQuotas(site.client(broker), [])).toMatchObject([
    { entity: [{ type: 'user', name: 'ann' }] },
  ])
})

test('a refused user reads what was missing, and an administrator allows it from the refusal', async ({
  site,
}) => {
  const broker = await site.broker({ topics: ['orders'], users: { ann: [] } })
  const ann = site.client(broker, 'ann')
  await expect(ann.requireTopic('orders')).rejects.toMatchObject({ error: 'TOPIC_AUTHORIZATION_FAILED' })
  const own = await site.open(broker, 'refusals', { user: 'ann' })
  await own.getByRole('row', { name: /DESCRIBE on topic orders The ACLs do not allow it/ }).waitFor()

  const page = await site.open(broker, 'clients', { user: 'admin' })
  await page.getByRole('link', { name: 'Why?' }).click()
  await page.getByRole('row', { name: /No ACL allows it/ }).waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)
  await page.getByRole('button', { name: 'Allow ann DESCRIBE on orders' }).click()
  await page.getByRole('button', { name: 'Create', exact: true }).click()
  await page.getByText('Now allowed').waitFor()
  expect(await ann.requireTopic('orders')).toMatchObject({ name: 'orders' })

  await own.getByLabel('Operation').selectOption('WRITE')
  await own.getByLabel('Name').fill('orders')
  await own.keyboard.press('Enter')
  await own.getByText(/ann lacks the permission WRITE on topic orders/).waitFor()
})

test('hostile client ids, software and user names stay text', async ({ site }) => {
  const [markup, script, , , , control] = HOSTILE_TEXTS
  const broker = await site.broker({ users: {} })
  const page = await site.open(broker, 'access', { user: 'admin' })
  for (const name of [markup, HOSTILE_NAMES[0]]) {
    await page.getByRole('button', { name: 'Create user' }).click()
    await page.getByLabel('Name').fill(name)
    await page.getByRole('dialog').getByLabel('Password').fill('secret')
    await page.keyboard.press('Enter')
    await page.getByRole('cell', { name, exact: true }).waitFor()
  }
  for (const clientId of [...HOSTILE_TEXTS, 'x'.repeat(32_000)]) {
    const client = site.own(clientOf(broker.address, markup, 'secret', clientId))
    await client.refresh([clientId])
    await client.ask(ApiVersions, { clientSoftwareName: script, clientSoftwareVersion: control })
  }
  for (const view of ['Denied requests', 'Clients']) {
    await page.getByRole('link', { name: view }).click()
    const table = page.getByRole('table', { name: view === 'Clients' ? 'Connections' : view })
    for (const text of [markup, script, visible(control), `${'x'.repeat(255)}…`])
      await expect.poll(() => table.textContent(), { timeout: 10_000 }).toContain(text)
    await expectFitsPhone(page)
  }
  await expectAccessible(page)
})
