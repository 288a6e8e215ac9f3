/** Builds the documentation site with `site/run.ts`, and uses it as a reader does. */
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { root } from '../support/harness/source-files.ts'
import { launchChromium } from './browser.ts'

const ORIGIN = 'http://docs.example'
const dist = join(root, 'site/dist')
const fileOf = ({ pathname }: URL) => join(dist, decodeURIComponent(pathname).replace(/\/$/, '/index.html'))

/** The HTML of each page, by its address. */
let pages: Map<string, string>
let browser: Browser

beforeAll(async () => {
  execFileSync(process.execPath, ['site/run.ts'], { cwd: root, stdio: 'pipe' })
  const paths = globSync('**/*.html', { cwd: dist })
  pages = new Map(paths.map(path => [`${ORIGIN}/${path}`, readFileSync(join(dist, path), 'utf8')]))
  browser = await launchChromium()
}, 900_000)

afterAll(() => browser?.close())

/** Opens a tab on the files of the build. The test fails if a page throws or requests anything else. */
async function open(url: string): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1360, height: 860 } })
  const problems: string[] = []
  page.on('pageerror', error => problems.push(error.message))
  page.on('console', message => message.type() === 'error' && problems.push(message.text()))
  await page.route('**', route => {
    const wanted = new URL(route.request().url())
    if (wanted.origin === ORIGIN && existsSync(fileOf(wanted))) return route.fulfill({ path: fileOf(wanted) })
    problems.push(`a request for ${wanted}`)
    return route.abort()
  })
  onTestFinished(async () => {
    await page.close()
    expect(problems).toEqual([])
  })
  await page.goto(url)
  return page
}

test('every link and image leads to a file, and every anchor to a heading', () => {
  const links = [...pages].flatMap(([address, html]) =>
    Array.from(html.matchAll(/ (?:href|src)="([^"]+)"/g), ([, link]) => new URL(link!, address))
      .filter(url => url.origin === ORIGIN)
      .map(url => ({ address, url })),
  )
  expect(links.length).toBeGreaterThan(1_000)
  const isAlive = (url: URL) => {
    const html = pages.get(ORIGIN + url.pathname.replace(/\/$/, '/index.html'))
    return html === undefined
      ? existsSync(fileOf(url))
      : !url.hash || html.includes(`id="${url.hash.slice(1)}"`)
  }
  expect(links.filter(({ url }) => !isAlive(url)).map(({ address, url }) => `${address}: ${url}`)).toEqual([])
})

test('every diagram is drawn', async () => {
  const illustrated = [...pages].filter(([, html]) => html.includes('<figure class="diagram"'))
  expect(illustrated.map(([address]) => address)).toContain(`${ORIGIN}/docs/concepts.html`)
  for (const [address] of illustrated) {
    const page = await open(address)
    await expect.poll(() => page.locator('.diagram:not(:has(svg))').count(), { message: address }).toBe(0)
  }
})

test('the sidebar leads from the overview to a guide', async () => {
  const page = await open(`${ORIGIN}/`)
  const sidebar = page.getByRole('navigation', { name: 'Sidebar Navigation' })
  await sidebar.getByRole('heading', { name: 'Operate' }).click()
  await sidebar.getByRole('link', { name: 'Backup and restore' }).click()
  await page.getByRole('heading', { level: 1, name: 'Backup and restore' }).waitFor()
})

test.each([
  ['jest', 'guides/embedding'],
  ['github actions', 'guides/ci'],
  ['testcontainers', 'guides/docker'],
  ['consumer lag', 'troubleshooting'],
  ['high availability', 'concepts'],
  ['dead letter', 'guides/queues'],
  ['rolling upgrade', 'guides/operations'],
  ['how much memory', 'guides/sizing'],
  ['lost majority', 'guides/disaster-recovery'],
  ['restore a deleted topic', 'guides/backup'],
])('a search for "%s" has %s among its first results', async (query, path) => {
  const page = await open(`${ORIGIN}/`)
  await page.getByRole('button', { name: 'Search' }).click()
  await page.getByRole('searchbox').fill(query)
  const results = page.getByRole('listbox').locator('a.result')
  await results.first().waitFor()
  const first = await Promise.all((await results.all()).slice(0, 3).map(link => link.getAttribute('href')))
  expect(first.map(link => link!.split('#')[0])).toContain(`/docs/${path}.html`)
})
