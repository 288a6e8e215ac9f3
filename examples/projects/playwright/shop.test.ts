// Tests a web application in a browser, and looks at its records. The tests start the application, because
// Playwright starts a `webServer` before the global setup. For a `webServer`, leave out the global setup, and
// run `loggerhead run -- playwright test`.
import { expect, test } from '@playwright/test'
import { connectBroker, type EmbeddedBroker } from 'loggerhead'
import { startShop } from './shop.ts'

let broker: EmbeddedBroker
let shop: Awaited<ReturnType<typeof startShop>>

test.beforeAll(async () => {
  broker = await connectBroker()
  for (const topic of ['orders', 'shipments']) await broker.createTopic(topic)
  shop = await startShop()
  await broker.waitForGroup('shop')
})
test.beforeEach(async ({ page }) => {
  await broker.reset({ keepClients: true })
  await page.goto(shop.url)
})
test.afterAll(() => shop.close())

test('the form publishes an order', async ({ page }) => {
  await page.getByLabel('Item').fill('tea')
  await page.getByRole('button', { name: 'Order' }).click()

  const [order] = await broker.waitForRecords('orders', 1, { as: 'json' })
  expect(order?.value).toEqual({ item: 'tea' })
})

test('the page shows a shipment', async ({ page }) => {
  await broker.produce('shipments', { value: 'Milk' })
  await broker.waitForNoLag('shop')

  await page.reload()
  await expect(page.getByRole('listitem')).toHaveText('Milk is on its way')
})

test('the page says so when the broker refuses an order', async ({ page }) => {
  broker.faults.error('Produce', 'TOPIC_AUTHORIZATION_FAILED', { topic: 'orders' })

  await page.getByRole('button', { name: 'Order' }).click()

  await expect(page.getByRole('status')).toHaveText('Please try again later.')
})
