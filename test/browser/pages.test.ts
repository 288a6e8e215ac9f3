/** Walks through every page of the menu and all its tabs. A new page needs no new test. */
import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { startBroker } from '../support/harness/broker.ts'
import { freePort } from '../support/harness/process.ts'
import { expectAccessible, expectFitsPhone, test } from './fixture.ts'
import { views } from './views.ts'

/** The menu has only the services that are on. */
const ALL_ON = { kv: true, schemaRegistry: true, events: true, s3: true, volumes: true, files: true }

const alertsOf = (page: Page) => page.getByRole('alert').allTextContents()

test('on an empty broker, every view is accessible, fits a phone, and shows no error', async ({ site }) => {
  const page = await site.open(await site.broker(ALL_ON))
  for await (const view of views(page)) {
    expect(await alertsOf(page), view).toEqual([])
    await expectAccessible(page)
    await expectFitsPhone(page)
  }
})

test('every view tells a user without rights what it may see, and says when the broker is gone', async ({
  site,
}) => {
  const broker = await site.broker({ ...ALL_ON, topics: ['hidden'], users: { nobody: [] } })
  const page = await site.open(broker, '', { user: 'nobody' })
  for await (const view of views(page)) {
    expect(await page.getByRole('main').textContent(), view).not.toContain('hidden')
    for (const alert of await alertsOf(page)) expect(alert, view).toMatch(/^Access denied/)
  }
  await broker.close()
  await page.getByText('Disconnected:').waitFor()
})

test('without a majority, every view loads without an error', async ({ site }) => {
  const cluster = await site.cluster({ ...ALL_ON, topics: ['orders'] })
  await cluster.produce('orders', [{ value: 'first' }])
  for (const nodeId of [2, 3]) await cluster.kill(nodeId)
  const page = await site.open(cluster.node(1))
  const refused: string[] = []
  for await (const view of views(page)) if ((await alertsOf(page)).length > 0) refused.push(view)
  expect(refused).toEqual([])
})

test('the menu fits 768 px with all services on, and every view fits that width', async ({ site }) => {
  const page = await site.open(await site.broker(ALL_ON))
  const menu = page.getByRole('navigation', { name: 'Pages' })
  await menu.getByRole('link', { name: 'File systems' }).waitFor()
  // The bars of a browser take the difference between these heights.
  for (const height of [768, 660]) {
    await page.setViewportSize({ width: 1366, height })
    expect(await menu.evaluate(nav => nav.scrollHeight - nav.clientHeight), `${height} px`).toBe(0)
  }
  for await (const view of views(page)) {
    await page.setViewportSize({ width: 768, height: 768 })
    await expect
      .poll(() => page.evaluate('document.documentElement.scrollWidth'), { message: view })
      .toBe(768)
    await page.setViewportSize({ width: 1366, height: 768 })
  }
})

test('a service that is off is not in the menu, and its address says how to switch it on', async ({
  site,
}) => {
  const port = await freePort()
  const broker = await startBroker('loggerhead', { settings: { 'loggerhead.http.port': `${port}` } })
  site.own({ close: () => broker.remove() })
  const page = await site.visit(`http://127.0.0.1:${port}/`)
  const menu = page.getByRole('navigation', { name: 'Pages' })
  await menu.getByRole('link', { name: 'Topics' }).waitFor()
  const services = {
    subscriptions: 'events',
    schemas: 'schemas',
    keys: 'kv',
    buckets: 's3',
    volumes: 'volumes',
    files: 'files',
  }
  for (const [path, name] of Object.entries({ ...services, 'bucket?name=photos': 's3' })) {
    expect(await menu.locator(`a[href="#/${path}"]`).count(), path).toBe(0)
    await page.goto(`http://127.0.0.1:${port}/#/${path}`)
    await page.getByText(`npx loggerhead start --enable ${name}`).waitFor()
  }
})
