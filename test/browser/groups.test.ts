import { expect } from 'vitest'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { parseAddress } from '../../src/client/address.ts'
import { GroupMembership } from '../../src/client/group-membership.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import { listGroups } from '../../src/client/groups.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, test } from './fixture.ts'

const at = (offset: number) => [{ topic: 'orders', partition: 0, offset }]

test('a user with few rights resets their group after a preview, but cannot delete it', async ({ site }) => {
  const users = { ann: ['READ TOPIC orders', 'READ GROUP billing'] } as const
  const broker = await site.broker({ topics: ['orders'], users })
  const client = site.client(broker)
  await broker.produce(
    'orders',
    [...'abcde'].map(value => ({ value })),
  )
  for (const group of ['billing', 'payroll']) await commitOffsets(client, group, at(4))
  const page = await site.open(broker, 'topic?name=orders&tab=groups', { user: 'ann' })
  const button = (name: string) => page.getByRole('button', { name, exact: true })
  await page.getByRole('row', { name: /^billing Empty classic 0 1 \d/ }).waitFor()
  expect(await page.getByRole('main').textContent()).not.toContain('payroll')

  await page.getByRole('link', { name: 'billing' }).click()
  await button('Reset offsets').press('Enter')
  await page.getByLabel('Reset to').selectOption('Shift by')
  await page.getByLabel('Records').fill('-3')
  await page.getByText('The group will reprocess 3 records and').waitFor()
  await expectAccessible(page)
  expect(await fetchCommitted(client, 'billing')).toEqual(at(4))
  await page.getByLabel('Records').press('Enter')
  await page.getByRole('row', { name: 'orders 0 none 1 5 4' }).waitFor()
  expect(await fetchCommitted(client, 'billing')).toEqual(at(1))

  await button('Delete group').click()
  await page.getByLabel('Type billing to confirm').fill('billing')
  await button('Delete').click()
  await page.getByText('ann needs the permission DELETE on the group billing').waitFor()
})

test('hostile names of groups and clients stay text, and such a group can be deleted', async ({ site }) => {
  const broker = await site.broker({ topics: ['orders'] })
  const [group, clientId] = [HOSTILE_TEXTS[3], HOSTILE_TEXTS.join(' ')]
  const bootstrap = [parseAddress(broker.address)!]
  const client = site.own(new KafkaClient({ bootstrap, world: nodeWorld(), clientId }))
  for (const name of [...HOSTILE_TEXTS, '__proto__']) await commitOffsets(client, name, at(0))
  const member = new GroupMembership(client, { group, topics: ['orders'] })
  await member.join()
  const page = await site.open(broker, 'groups')
  await page.getByRole('link', { name: 'left\\u202eright\\u0007' }).waitFor()
  await expectAccessible(page)
  await expectFitsPhone(page)

  await page.getByRole('link', { name: group }).click()
  await page.getByRole('link', { name: 'Members' }).click()
  await page.getByRole('row', { name: /^<img src=x onerror.* orders ?0/ }).waitFor()
  await expectFitsPhone(page)
  await member.leave()
  await page.getByRole('button', { name: 'Delete group' }).click()
  await page.getByLabel('to confirm').fill(group)
  await page.getByLabel('to confirm').press('Enter')
  await page.getByRole('heading', { name: '7 groups' }).waitFor()
  expect((await listGroups(client)).map(one => one.group)).not.toContain(group)
})

test('a preview counts only records that exist, also for an offset beyond the end', async ({ site }) => {
  const broker = await site.broker({ topics: ['orders'] })
  await broker.produce('orders', [{ value: 'a' }, { value: 'b' }])
  await commitOffsets(site.client(broker), 'mirrored', at(100))
  const page = await site.open(broker, 'group?name=mirrored')
  await page.getByRole('button', { name: 'Reset offsets' }).click()
  expect(await page.getByText('The group will reprocess').textContent()).toContain('reprocess 2 records and')
})
