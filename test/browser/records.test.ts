import { readFile } from 'node:fs/promises'
import type { Page } from 'playwright-core'
import { expect } from 'vitest'
import { Producer } from '../../src/client/producer.ts'
import { byEffort } from '../support/harness/effort.ts'
import { expectAccessible, expectFitsPhone, HOSTILE_TEXTS, test } from './fixture.ts'

const HAYSTACK = byEffort({ quick: 20_000, ci: 100_000, long: 1_000_000 })

const rowsOf = (page: Page) => page.getByRole('table', { name: 'Records' }).locator('tbody tr')
const button = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true })

test('a user finds one record among many, edits it, and sends it again', async ({ site }) => {
  const broker = await site.broker({ topics: [{ name: 'orders', partitions: 4 }] })
  const client = site.client(broker)
  await client.requireTopic('orders')
  const producer = new Producer(client, { compression: 'lz4' })
  const needle = '{"id":9223372036854775807,"2":1.50,"1":"needle"}'
  for (let n = 0; n < HAYSTACK; n++) {
    const value = Buffer.from(n === 1_234 ? needle : `{"id":${n},"1":"hay"}`)
    const headers = [{ key: 'trace', value: Buffer.of(0xff, n & 0xff) }]
    await producer.send('orders', {
      key: Buffer.from(`o-${n}`),
      value,
      headers,
      timestamp: client.clock.wall(),
    })
  }
  await producer.flush()

  const page = await site.open(broker, 'records')
  await page.getByRole('link', { name: 'orders' }).click()
  await expect.poll(() => rowsOf(page).count()).toBe(50)
  await button(page, 'Load older').click()
  await expect.poll(() => rowsOf(page).count()).toBe(100)
  await page.getByRole('searchbox', { name: 'Search' }).fill('needle')
  await page.keyboard.press('Enter')
  const count = HAYSTACK.toLocaleString('en-US')
  await page.getByText(`in ${count} of ${count} records`).waitFor()
  await button(page, 'Columns').click()
  await page.getByRole('checkbox', { name: 'id' }).check()
  await page.keyboard.press('Escape')
  await page.reload()
  await page.getByRole('cell', { name: '9223372036854775807', exact: true }).waitFor()
  expect(await rowsOf(page).count()).toBe(1)
  await expect.poll(() => page.evaluate(`CSS.highlights.get('records-hit')?.size`)).toBe(1)

  await button(page, /^[\d,]+$/).click()
  await button(page, 'Close').click()
  await button(page, /^Open offset/).press('Enter')
  expect(await page.getByRole('dialog').textContent()).toContain(
    '"id": 9223372036854775807,\n  "2": 1.50,\n  "1": "needle"',
  )
  await button(page, 'Edit and resend').click()
  const value = page.getByRole('textbox', { name: 'Value', exact: true })
  await value.fill((await value.inputValue()).replace('needle', 'pin'))
  await expectAccessible(page)
  await button(page, 'Send').click()
  const link = await page.getByRole('link', { name: 'Trace this record' }).getAttribute('href')
  const [partition, from] = link!.match(/\d+/g)!.map(Number)
  const [copy] = await broker.records('orders', { partition, from, as: 'buffer' })
  expect([String(copy!.key), String(copy!.value)]).toEqual(['o-1234', needle.replace('needle', 'pin')])
  expect(copy!.headers).toEqual({ trace: Buffer.of(0xff, 1_234 & 0xff) })
})

test('an edit keeps line ends, and bytes that are no text', async ({ site }) => {
  const broker = await site.broker({ topics: ['mails'] })
  const key = Buffer.of(0xe9)
  await broker.produce('mails', { key, value: 'a\r\nb\r\n', headers: { stack: 'x\ny' } })
  const page = await site.open(broker, 'records?topic=mails&keys=text')
  await button(page, /^Open offset/).click()
  await button(page, 'Edit and resend').click()
  expect(await page.getByRole('textbox', { name: 'Key', exact: true }).inputValue()).toBe('')
  for (const [name, added] of [
    ['Value', 'c'],
    ['Value of header 1', '7a'],
  ] as const) {
    const field = page.getByRole('textbox', { name, exact: true })
    await field.fill((await field.inputValue()) + added)
  }
  await button(page, 'Send').click()
  await page.getByRole('link', { name: 'Trace this record' }).waitFor()
  expect(await broker.records('mails', { from: 1, as: 'buffer' })).toMatchObject([
    { key, value: Buffer.from('a\r\nb\r\nc'), headers: { stack: Buffer.from('x\nyz') } },
  ])
})

test('a user with few rights sends dead letters back, and reads why one stays', async ({ site }) => {
  const users = {
    ann: ['READ TOPIC letters', 'WRITE TOPIC orders', 'READ GROUP letters.redrive.lock'],
  } as const
  const broker = await site.broker({ topics: ['orders', 'payroll', 'letters'], users })
  const letterOf = (topic: string, value: string) => ({ value, headers: { '__connect.errors.topic': topic } })
  await broker.produce('letters', [
    letterOf('orders', 'tea'),
    letterOf('payroll', 'raise'),
    letterOf('orders', 'milk'),
  ])
  const page = await site.open(broker, 'records?topic=letters', { user: 'ann' })
  await button(page, 'Select all dead letters').click()
  await button(page, 'Send 3 back').click()
  expect(await page.getByRole('listitem').allTextContents()).toEqual([
    '2 records to orders',
    '1 record to payroll',
  ])
  await button(page, 'Send back').click()
  expect(await page.getByRole('alert').textContent()).toMatch(/^Sent 2 records back.1 failed: .*payroll/)
  expect(await broker.records('orders')).toMatchObject([{ value: 'tea' }, { value: 'milk' }])
  expect(await broker.records('payroll')).toEqual([])
  await button(page, 'Cancel').click()
  await page.getByRole('combobox', { name: 'Topic' }).fill('payroll')
  await page.keyboard.press('Enter')
  await page.getByText('Access denied').waitFor()
})

test('a live tail follows a topic, pauses, and says how many records it has skipped', async ({ site }) => {
  const broker = await site.broker({ topics: ['clicks'] })
  const page = await site.open(broker, 'records?topic=clicks&live=true')
  await page.getByText('Waiting for records').waitFor()
  const burst = (name: string, length: number) =>
    broker.produce(
      'clicks',
      Array.from({ length }, (_, n) => ({ value: `${name} ${n}` })),
    )
  await burst('early', 100)
  await button(page, /early 99$/).waitFor()
  await button(page, 'Pause').click()
  await burst('paused', 1_100)
  expect(await rowsOf(page).count()).toBe(100)
  await button(page, 'Live').click()
  await page.getByText('skipped 1,000 records').waitFor()
  await burst('late', 10)
  await button(page, /late 9$/).waitFor()
  expect(await rowsOf(page).first().textContent()).toContain('late 9')
  expect(await rowsOf(page).count()).toBe(200)
})

test('hostile records do no harm, and survive an export and an import', async ({ site }) => {
  const config = { 'message.max.bytes': 11 << 20 }
  const broker = await site.broker({ topics: ['hostile', 'copy', 'large'], config })
  const deep = `${'{"__proto__":'.repeat(3)}${'['.repeat(10_000)}${']'.repeat(10_000)}}}}`
  await broker.produce('hostile', [
    ...HOSTILE_TEXTS.map(text => ({
      key: text,
      value: JSON.stringify({ [text]: text }),
      headers: { [text]: text, ce_specversion: '1.0', ce_type: text },
    })),
    { key: '', value: null },
    { key: Buffer.of(0xc3, 0x28), value: deep },
  ])
  const large = Buffer.alloc(10_000_000, 'large ')
  await broker.produce('large', { value: large })

  const page = await site.open(broker, 'records?topic=hostile&values=json&columns=__proto__.__proto__')
  await button(page, /^Open offset 8 /).click()
  await button(page, 'Show the rest').click()
  await page.keyboard.press('Escape')
  expect(await rowsOf(page).nth(1).getByRole('cell').allTextContents()).toEqual(
    expect.arrayContaining(['empty', 'absent', expect.stringMatching(/null$/)]),
  )
  expect(await rowsOf(page).nth(3).textContent()).toContain('left\\u202eright')
  expect(await page.locator('main img, main script, main a:not([href^="#/"])').count()).toBe(0)
  await expectAccessible(page)
  await expectFitsPhone(page)

  const save = async (name: string) =>
    (await Promise.all([page.waitForEvent('download'), button(page, name).click()]))[0].path()
  await button(page, 'Export').click()
  const file = await save('Download')
  await page.evaluate(`location.hash = '#/records?topic=copy'`)
  await page.getByText('No records yet').waitFor()
  await button(page, 'Import').click()
  await page.getByLabel('File').setInputFiles(file)
  await page.getByRole('dialog').getByRole('button', { name: 'Import' }).click()
  await page.getByText('Imported 9 records into copy').waitFor()
  const [copies, originals] = await Promise.all(
    ['copy', 'hostile'].map(topic => broker.records(topic, { as: 'buffer' })),
  )
  expect(copies).toEqual(originals)

  await page.evaluate(`location.hash = '#/records?topic=large'`)
  await button(page, /^Open offset 0 .*large/).click()
  await page.getByText('Showing the first 64 KiB').waitFor()
  expect((await readFile(await save('Download the value'))).equals(large)).toBe(true)
})
