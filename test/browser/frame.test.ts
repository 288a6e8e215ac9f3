import { expect } from 'vitest'
import { weighAssets } from './browser.ts'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, test } from './fixture.ts'

test('the frame names the user and the broker, and fits a phone', async ({ site }) => {
  const cluster = await site.cluster({ users: { ann: ['READ TOPIC orders'] } })
  const page = await site.open(cluster.node(2), 'nowhere', { user: 'ann' })
  await page.getByRole('heading', { name: 'Page not found' }).waitFor()
  expect(await page.getByRole('complementary').textContent()).toContain('annBroker 2')
  await expectAccessible(page)
  await expectFitsPhone(page)
})

test('a broker that starts without a majority says so, and its console opens with the majority', async ({
  site,
}) => {
  const cluster = await site.cluster()
  const { consoleUrl } = cluster.node(1)
  await cluster.kill(1)
  cluster.cut(1)
  await cluster.start(1)
  await expect
    .poll(() =>
      fetch(`${consoleUrl}/health/live`).then(
        ({ ok }) => ok,
        () => false,
      ),
    )
    .toBe(true)
  const page = await site.visit(consoleUrl)
  await page.getByText('this node can reach 1 of 3 voters').waitFor()
  await expectAccessible(page)
  cluster.heal()
  await page.getByRole('navigation', { name: 'Pages' }).waitFor()
})

test('the first page has at most 80 kB, and all files at most 250 kB, gzipped', async ({ site }) => {
  const { firstPageBytes, allBytes } = await weighAssets(await site.open(await site.broker()))
  expect(firstPageBytes).toBeGreaterThan(10_000)
  expect(firstPageBytes).toBeLessThanOrEqual(80_000)
  expect(allBytes).toBeLessThanOrEqual(250_000)
})

test('markup and invisible characters from a link appear as plain text', async ({ site }) => {
  const name = HOSTILE_TEXTS.join(' ')
  const page = await site.open(await site.broker(), `topic?${new URLSearchParams({ name })}`)
  const heading = await page.getByRole('heading', { name: '<img src=x' }).textContent()
  expect(heading).toContain('left')
  expect(heading).not.toMatch(/\p{Cc}|\p{Cf}/u)
})

test('a link moves the focus to its page, whose example names this broker', async ({ site }) => {
  const broker = await site.broker()
  const page = await site.open(broker)
  await page.getByRole('link', { name: 'Groups', exact: true }).press('Enter')
  await page.getByText(new RegExp(`--group readers -b .*:${broker.port}$`)).waitFor()
  await page.keyboard.press('Tab')
  expect(await page.locator(':focus').getAttribute('aria-label')).toBe('Filter groups')
})
