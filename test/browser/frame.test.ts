import { expect } from 'vitest'
import { expectAccessible, expectFitsPhone, test } from './fixture.ts'

test('the frame names the user and the broker, and fits a phone', async ({ site }) => {
  const cluster = await site.cluster({ users: { ann: ['READ TOPIC orders'] } })
  const page = await site.open(cluster.node(2), 'nowhere', { user: 'ann' })
  await page.getByRole('heading', { name: 'No such page' }).waitFor()
  expect(await page.getByRole('complementary').textContent()).toContain('annBroker 2')
  await expectAccessible(page)
  await expectFitsPhone(page)
})
