/** Walks through every page of the menu and all its tabs. A new page needs no new test. */
import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { expectAccessible, expectFitsPhone, test } from './fixture.ts'

/** Opens each view, and yields its address when it has loaded. */
async function* views(page: Page): AsyncGenerator<string> {
  const linksIn = async (name: string) => {
    const links = await page.getByRole('navigation', { name }).getByRole('link').all()
    return (await Promise.all(links.map(link => link.getAttribute('href')))) as string[]
  }
  const open = async (view: string) => {
    await page.goto(new URL(view, page.url()).href)
    await page.locator(`a[href="${view}"][aria-current]`).waitFor()
    await page.getByRole('heading', { level: 1 }).waitFor()
    await expect.poll(() => page.getByRole('status', { name: 'Loading' }).count(), { message: view }).toBe(0)
    return view
  }
  await page.getByRole('navigation', { name: 'Pages' }).waitFor()
  for (const view of await linksIn('Pages')) {
    yield await open(view)
    for (const tab of (await linksIn('Sections')).slice(1)) yield await open(tab)
  }
}

const alertsOf = (page: Page) => page.getByRole('alert').allTextContents()

test('on an empty broker, every view is accessible, fits a phone, and shows no error', async ({ site }) => {
  const page = await site.open(await site.broker())
  for await (const view of views(page)) {
    expect(await alertsOf(page), view).toEqual([])
    await expectAccessible(page)
    await expectFitsPhone(page)
  }
})

test('every view tells a user without rights what it may see, and says when the broker is gone', async ({
  site,
}) => {
  const broker = await site.broker({ topics: ['hidden'], users: { nobody: [] } })
  const page = await site.open(broker, '', { user: 'nobody' })
  for await (const view of views(page)) {
    expect(await page.getByRole('main').textContent(), view).not.toContain('hidden')
    for (const alert of await alertsOf(page)) expect(alert, view).toMatch(/^You may not see this/)
  }
  await broker.close()
  await page.getByText('Disconnected:').waitFor()
})

test('without a majority, every view loads without an error', async ({ site }) => {
  const cluster = await site.cluster({ topics: ['orders'] })
  await cluster.produce('orders', [{ value: 'first' }])
  for (const nodeId of [2, 3]) await cluster.kill(nodeId)
  const page = await site.open(cluster.node(1))
  const refused: string[] = []
  for await (const view of views(page)) if ((await alertsOf(page)).length > 0) refused.push(view)
  expect(refused).toEqual([])
})
