import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import type { EmbeddedBroker } from '../../src/index.ts'
import { basicLogin } from '../support/fixtures/console-users.ts'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, test } from './fixture.ts'

const ID = '{"name":"id","type":"long","default":9223372036854775807}'
const order = (...fields: string[]) => `{"type":"record","name":"Order","fields":[${[ID, ...fields]}]}`
const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })

/** Asks the registry's own port, as a serializer does. */
async function ask({ schemaRegistryUrl }: EmbeddedBroker, subject: string, body?: object) {
  const response = await fetch(`${schemaRegistryUrl}/subjects/${encodeURIComponent(subject)}/versions`, {
    method: body ? 'POST' : 'GET',
    headers: { 'content-type': 'application/json', authorization: basicLogin('admin') },
    body: body && JSON.stringify(body),
  })
  return response.json()
}

test('a user reads why a schema is incompatible, mends it, and compares the versions', async ({ site }) => {
  const broker = await site.broker({ schemaRegistry: true })
  const page = await site.open(broker, 'schemas')
  await page.getByText('No schemas yet').waitFor()
  await button(page, 'Register a schema').click()
  await page.getByLabel('Subject', { exact: true }).fill('orders-value')
  await page.getByLabel('Definition').fill(order())
  await button(page, 'Register').click()
  await page.getByText('9223372036854775807').waitFor()

  await button(page, 'New version').click()
  await page.getByLabel('Definition').fill(order('{"name":"note","type":"string"}'))
  await button(page, 'Register').click()
  expect(await page.getByRole('alert').textContent()).toMatch(/incompatible with version 1.*default.*note/)
  expect(await ask(broker, 'orders-value')).toEqual([1])

  await page.getByLabel('Definition').fill(order('{"name":"note","type":"string","default":""}'))
  await button(page, 'Check').click()
  await page.getByText('The schema is valid').waitFor()
  await button(page, 'Register').click()
  expect(await page.getByRole('insertion').textContent()).toBe(
    '{"name": "note", "type": "string", "default": ""}',
  )
  expect(await page.getByRole('deletion').count()).toBe(0)
  await expectAccessible(page)
  await expectFitsPhone(page)

  for (const action of ['Delete subject', 'Delete subject permanently']) {
    await button(page, action).click()
    await page.getByLabel('Type orders-value to confirm').fill('orders-value')
    await page.keyboard.press('Enter')
  }
  await page.getByText('No schemas yet').waitFor()
  expect(await ask(broker, 'orders-value')).toMatchObject({ error_code: 40401 })
})

test('a user with few rights sees only some subjects, and hostile ones do no harm', async ({ site }) => {
  const subjects = [...HOSTILE_TEXTS.filter(text => !/\p{Cc}/u.test(text)), '__proto__']
  const ann = subjects.map(subject => `DESCRIBE TOPIC ${subject}` as const)
  const broker = await site.broker({ schemaRegistry: true, users: { ann } })
  const schema = JSON.stringify({ type: 'object', title: HOSTILE_TEXTS.join(' ') })
  for (const subject of [...subjects, 'salaries-value'])
    await ask(broker, subject, { schemaType: 'JSON', schema })
  const page = await site.open(broker, 'schemas', { user: 'ann' })
  const links = page.getByRole('table', { name: 'Subjects' }).getByRole('link')
  await expect.poll(() => links.allTextContents()).toEqual(subjects.toSorted())
  await expectFitsPhone(page)

  await links.filter({ hasText: '../..' }).click()
  await page.getByText('<script>alert(1)</script>').waitFor()
  await button(page, 'Settings').click()
  await page.getByLabel('Compatibility').selectOption('NONE')
  await button(page, 'Save').click()
  await page.getByText('the user ann needs the permission ALTER_CONFIGS').waitFor()
  await page.goto(`${broker.consoleUrl}/#/subject?name=salaries-value`)
  await page.getByText('Access denied').waitFor()
})
