/**
 * Takes pictures of the console of `loggerhead demo`.
 *
 *     npm run screenshots            renews the pictures in docs/images
 *     npm run screenshots -- FOLDER  every page: light, dark, and at the width of a phone
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import type { Browser, Page } from 'playwright-core'
import { launchChromium, openTab } from '../test/browser/browser.ts'
import { root } from '../test/support/harness/source-files.ts'
import { smallPng } from './small-png.ts'

/** The shop needs this time to cause rebalances, segments and lag. */
const WARM_UP_MS = 60_000
/** Live data arrives and groups commit within this time. */
const SETTLE_MS = 5_000
/** The default ports stay free for a broker that the developer starts meanwhile. */
const PORTS = ['--port', '29092', '--http-port', '29644']
/** The pages that are not in the menu, or show more with a parameter. */
const DETAILS = [
  'topic?name=orders',
  'records?topic=orders',
  'record?topic=payments&partition=0&offset=0',
  'group?name=analytics',
  'subject?name=payments-value',
  'rebalances?group=fulfilment',
  'storage?tab=engines',
  'keys?tab=regions',
]
const LOOKS = {
  light: { colorScheme: 'light' },
  dark: { colorScheme: 'dark' },
  phone: { viewport: { width: 400, height: 800 } },
} as const

const [folder] = process.argv.slice(2)
const demo = spawn(process.execPath, [join(root, 'bin/loggerhead.js'), 'demo', ...PORTS], {
  stdio: ['ignore', 'pipe', 'inherit'],
})
try {
  const url = await consoleUrl()
  await setTimeout(WARM_UP_MS)
  await using browser = await launchChromium()
  await (folder === undefined ? showForDocs(browser, url) : showAll(browser, url, folder))
} finally {
  if (demo.kill('SIGINT')) await once(demo, 'exit')
}

async function consoleUrl(): Promise<string> {
  for await (const text of demo.stdout.iterator({ destroyOnReturn: false })) {
    const [url] = /http:\S+/.exec(String(text)) ?? []
    if (url) return url
  }
  throw new Error('the demo has not started')
}

async function showForDocs(browser: Browser, url: string): Promise<void> {
  const { page } = await openTab(browser, url, {
    viewport: { width: 1280, height: 740 },
    deviceScaleFactor: 1.5,
  })
  page.setDefaultTimeout(120_000)
  const filter = new URLSearchParams({ filter: 'value.total > 100', columns: 'total\ncurrency' })
  // The failover comes last, because every page then has the banner of a fault.
  const scenes = {
    records: () => page.goto(`${url}/#/records?topic=orders&${filter}`),
    trace: () => resendRecord(page),
    group: () => page.goto(`${url}/#/group?name=analytics`),
    overview: () => page.goto(`${url}/#/`),
    raft: () => killLeader(page, url),
  }
  for (const [name, show] of Object.entries(scenes)) {
    await show()
    await setTimeout(SETTLE_MS)
    await page.getByRole('status', { name: 'Loading' }).first().waitFor({ state: 'detached' })
    const picture = smallPng(await page.screenshot())
    await writeFile(join(root, `docs/images/console-${name}.png`), picture)
  }
}

/** Only a record that the console has sent has timings in its trace. */
async function resendRecord(page: Page): Promise<void> {
  await page.getByRole('button', { name: 'Open offset' }).first().click()
  await page.getByRole('button', { name: 'Edit and resend' }).click()
  await page.getByRole('button', { name: 'Send', exact: true }).click()
  await page.getByRole('link', { name: 'Trace this record' }).click()
}

async function killLeader(page: Page, url: string): Promise<void> {
  // Broker 1 serves the page, so the picture needs a partition that another one leads.
  for (let partition = 0; ; partition++) {
    await page.goto(`${url}/#/raft?topic=clicks&partition=${partition}`)
    await setTimeout(2_000)
    const [leader] = /\d/.exec((await page.getByText(/^Broker \d is the leader/).textContent())!)!
    if (leader === '1') continue
    await page.getByRole('button', { name: `Kill broker ${leader}` }).click()
    return
  }
}

async function showAll(browser: Browser, url: string, folder: string): Promise<void> {
  for (const [look, options] of Object.entries(LOOKS)) {
    const { page } = await openTab(browser, url, options)
    const menu = page.locator('nav[aria-label=Pages] a')
    await menu.first().waitFor({ state: 'attached' })
    const links = await Promise.all((await menu.all()).map(link => link.getAttribute('href')))
    for (const view of [...links.map(link => link!.slice('#/'.length)), ...DETAILS]) {
      await page.goto(`${url}/#/${view}`)
      await setTimeout(view === '' ? 15_000 : 2_000)
      const name = view.replace(/\W+/g, '-') || 'overview'
      await page.screenshot({ path: join(folder, `${look}-${name}.png`), fullPage: true })
    }
    await page.close()
  }
}
