import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, test } from './fixture.ts'

const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })
const treeOf = (page: Page) => page.getByRole('navigation', { name: 'Key tree' })

test('a user edits a key while somebody else changes it, and neither change is lost unseen', async ({
  site,
}) => {
  const broker = await site.broker()
  await broker.kv.put('config/limit', '{"max":9223372036854775807}')
  const page = await site.open(broker, 'keys')
  await treeOf(page).getByRole('link', { name: 'config/' }).click()
  await treeOf(page).getByRole('link', { name: 'limit' }).click()
  expect(await page.getByRole('region', { name: 'Value' }).textContent()).toContain('9223372036854775807')

  await button(page, 'Edit').click()
  const dialog = page.getByRole('dialog')
  await dialog.getByRole('textbox', { name: 'Value' }).fill('mine')
  await broker.kv.put('config/limit', 'theirs')
  await dialog.getByText('theirs', { exact: true }).waitFor()
  await button(page, 'Save').click()
  await dialog.getByText('nothing was written').waitFor()
  expect((await broker.kv.get('config/limit'))?.value).toBe('theirs')

  await button(page, 'Overwrite their value').click()
  await button(page, 'Save').click()
  for (const name of ['History', 'Live changes']) {
    const table = page.getByRole('table', { name })
    await table.getByText('mine').waitFor()
    expect(await table.getByRole('row').count()).toBe(1 + 3)
  }
  expect((await broker.kv.get('config/limit'))?.value).toBe('mine')
  await expectAccessible(page)
  await expectFitsPhone(page)
})

test('a user creates the first key with a time to live, and watches its lease run out', async ({ site }) => {
  const broker = await site.broker()
  const page = await site.open(broker, 'keys')
  await page.getByText('No keys yet').waitFor()
  await button(page, 'New key').click()
  await page.getByLabel('Key', { exact: true }).fill('locks/report')
  await page.getByLabel('Time to live').fill('3')
  await page.keyboard.press('Enter')
  await page
    .getByRole('timer')
    .getByText(/^[01] s$/)
    .waitFor()
  await page.getByText('This key does not exist').waitFor()
  await page.getByRole('table', { name: 'Live changes' }).getByText('deleted').waitFor()
  expect(await broker.kv.list()).toEqual([])
})

test("a user logs in to the store, sees only its role's keys, and hostile ones do no harm", async ({
  site,
}) => {
  const broker = await site.broker({ kv: true })
  const etcd = async (path: string, body: object = {}) => {
    const response = await fetch(`${broker.kvUrl}/v3/auth/${path}`, {
      method: 'POST',
      body: JSON.stringify(body),
    })
    expect(response.status).toBe(200)
  }
  for (const text of [...HOSTILE_TEXTS, '__proto__', 'x'.repeat(30_000)])
    await broker.kv.put(`app/${text}`, text)
  await broker.kv.put('app/deep', '['.repeat(1_000_000))
  await broker.kv.put(Buffer.from('app/\xff\x00', 'latin1'), Buffer.of(0xc3, 0x28))
  await broker.kv.put('salaries', 'secret')
  for (const [name, role] of [
    ['root', 'root'],
    ['ann', 'app'],
  ]) {
    await etcd('user/add', { name, password: 'secret' })
    await etcd('role/add', { name: role })
    await etcd('user/grant', { user: name, role })
  }
  await etcd('role/grant', {
    name: 'app',
    perm: { permType: 'READ', key: btoa('app/'), range_end: btoa('app0') },
  })
  await etcd('enable')

  const page = await site.open(broker, 'keys')
  await page.getByLabel('User').fill('ann')
  await page.getByLabel('Password').fill('secret')
  await page.keyboard.press('Enter')
  await page.getByRole('table', { name: 'Live changes' }).waitFor()
  await treeOf(page).getByText('app/').waitFor()
  expect(await page.getByRole('main').textContent()).not.toMatch(/salaries|Regions/)

  await treeOf(page).getByRole('link', { name: 'app/' }).click()
  await treeOf(page).getByText('too long to open').waitFor()
  for (const [name, value] of [
    ['<img src=x', HOSTILE_TEXTS[0]],
    ['deep', '[\n  [\n'],
    ['longlong', HOSTILE_TEXTS[6]],
    ['\\xff\\x00', 'c3 28'],
  ] as const) {
    await treeOf(page).getByRole('link', { name }).click()
    await expect.poll(() => page.getByRole('region', { name: 'Value' }).textContent()).toContain(value)
    await expectFitsPhone(page)
  }
  await button(page, 'Edit').click()
  await button(page, 'Save').click()
  await page.getByText('ann needs a role that can write this key').waitFor()
  await page.keyboard.press('Escape')
  await button(page, 'Log out ann').click()
  await page.getByRole('heading', { name: 'Log in to the key-value store' }).waitFor()
})
