import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { openLiveSink } from '../support/fakes/live-sink.ts'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, test } from './fixture.ts'

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })

test('a user creates a subscription, reads why its sink refuses, and sends the dead letter again', async ({
  site,
}) => {
  const broker = await site.broker({ topics: ['orders'] })
  const sink = await openLiveSink(422, HOSTILE_TEXTS.join(' '))
  const page = await site.open(broker, 'subscriptions')
  await page.getByText('No subscriptions yet').waitFor()
  await button(page, 'Create subscription').click()
  await page.getByLabel('Name', { exact: true }).fill('billing')
  await page.getByLabel('Topics', { exact: true }).fill('orders')
  await page.getByLabel('Sink').fill('http://169.254.169.254/')
  await page.keyboard.press('Enter')
  expect(await page.getByRole('alert').textContent()).toContain('169.254.169.254')
  await page.getByLabel('Sink').fill(sink.url)
  await page.keyboard.press('Enter')
  await page.getByText(/^whsec_/).waitFor()
  await expectAccessible(page)
  await page.keyboard.press('Escape')
  await page.getByText('No recent attempts').waitFor()
  expect(await page.content()).not.toContain('whsec_')

  await broker.produce('orders', { value: 'tea' })
  await page.getByRole('table', { name: 'Attempts' }).getByText('<script>alert(1)</script>').waitFor()
  expect(await page.getByRole('link', { name: 'View them' }).getAttribute('href')).toContain('dlq.billing')
  await expectAccessible(page)
  await expectFitsPhone(page)

  sink.status = 200
  await button(page, 'Send test event').click()
  await page.getByText('The sink responded with status 200').waitFor()
  await page.getByRole('cell', { name: 'test event' }).waitFor()
  await button(page, 'Pause').click()
  await expect.poll(() => broker.subscription('billing')).toMatchObject({ state: 'paused' })
  await button(page, 'Resume').click()
  await button(page, 'Redrive').click()
  await button(page, 'Redeliver').click()
  await expect.poll(() => broker.subscription('billing')).toMatchObject({ delivered: 1 })

  await button(page, 'Delete subscription').click()
  await page.getByLabel('Type billing to confirm').fill('billing')
  await page.keyboard.press('Enter')
  await page.getByText('No subscriptions yet').waitFor()
})
