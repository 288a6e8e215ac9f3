import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { describeGroup } from '../../src/client/groups.ts'
import { SteadyMember } from '../support/clients/steady-member.ts'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, type Site, test } from './fixture.ts'

async function brokerOf(site: Site, group: string) {
  const config = { 'group.min.session.timeout.ms': 100 }
  const broker = await site.broker({ topics: [{ name: 'orders', partitions: 4 }], config })
  const join = (clientId: string, sessionTimeoutMs = 4_000) =>
    site
      .own(new SteadyMember(broker.address, clientId, { group, topics: ['orders'], sessionTimeoutMs }))
      .join()
  return { broker, join }
}

const newestOn = (page: Page) => page.getByRole('list', { name: 'Rebalances' }).getByRole('listitem').first()

test('a user stops a consumer, and reads why the group rebalances and whom it waits for', async ({
  site,
}) => {
  const { broker, join } = await brokerOf(site, 'billing')
  const page = await site.open(broker, 'rebalances')
  await page.getByText('No rebalances yet').waitFor()
  const ann = await join('ann')
  const bob = await join('bob', 1_500)
  const work = Promise.withResolvers<void>()
  await expect.poll(() => ann.assigned.length).toBe(2)
  ann.work = work.promise
  await bob.close()
  await page.getByRole('link', { name: 'billing' }).press('Enter')
  await newestOn(page)
    .getByRole('heading', { name: /^bob.* sent no heartbeat for 1.5 s$/ })
    .waitFor()
  await newestOn(page)
    .getByText(/The group is waiting for ann/)
    .waitFor()
  work.resolve()
  await newestOn(page)
    .getByText(/2 → 1 member · 2 partitions moved/)
    .waitFor()
  const flows = await newestOn(page)
    .getByRole('list', { name: 'Assignment' })
    .getByRole('listitem')
    .allTextContents()
  expect(flows.map(text => text.replace(/#\w+/g, ''))).toEqual([
    'orders 2, 3: from bob to ann',
    'orders 0, 1: kept by ann',
  ])
  const { members } = await describeGroup(site.client(broker), 'billing')
  expect(members.map(({ clientId, assigned }) => [clientId, assigned.length])).toEqual([['ann', 4]])
  await expectAccessible(page)
})

test('hostile group ids, client ids and reasons are only text, and a poll timeout is named', async ({
  site,
}) => {
  const group = HOSTILE_TEXTS[3]
  const { broker, join } = await brokerOf(site, group)
  const reason = `poll timeout ${HOSTILE_TEXTS.join(' ')}`
  await (await join('__proto__')).leave('constructor')
  await (await join(`${HOSTILE_TEXTS[0]}\u202e`.padEnd(32_000, 'x'))).leave(reason)
  const page = await site.open(broker, 'rebalances')
  await page.getByRole('link', { name: group }).click()
  const heading = await newestOn(page).getByRole('heading').textContent()
  expect(heading).toMatch(/^<img src=x onerror=alert\(1\)>\\u202ex+….* exceeded its poll interval and left$/)
  await page.getByText('"><script>alert(1)</script>').waitFor()
  await page.getByRole('heading', { name: /^__proto__.* left the group$/ }).click()
  await page.getByText('Reason given by the client: constructor').waitFor()
  expect(await page.locator('main :is(img, script)').count()).toBe(0)
  await expectFitsPhone(page)
})
