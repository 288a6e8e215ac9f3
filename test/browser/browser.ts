/**
 * Opens the console in the system's Chromium. A test fails if the page throws, breaks its policy, or sends a
 * request to another host.
 */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { delimiter, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core'
import { currentBuild } from '../../scripts/current-build.ts'

/** Returns the built package. Only a build has the files of the page. */
export async function builtPackage(): Promise<typeof import('../../src/index.ts')> {
  return import(pathToFileURL(join(currentBuild(), 'index.js')).href)
}

export function launchChromium(args: readonly string[] = []): Promise<Browser> {
  const folders = (process.env.PATH ?? '').split(delimiter)
  const names = ['chromium', 'chromium-browser', 'google-chrome']
  const candidates = folders.flatMap(folder => names.map(name => join(folder, name)))
  const executablePath = process.env.CHROMIUM ?? candidates.find(path => existsSync(path))
  if (!executablePath) throw new Error('Chromium is not on the PATH: install it, or name it in CHROMIUM')
  return chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic', ...args] })
}

export interface TabOptions extends BrowserContextOptions {
  /** Runs before the scripts of each page. */
  script?: string | undefined
}

/** Opens a tab. `problems` collects what must never happen in it. */
export async function openTab(browser: Browser, url: string, { script, ...options }: TabOptions = {}) {
  const context = await browser.newContext({ viewport: { width: 1360, height: 860 }, ...options })
  const page = await context.newPage()
  const problems: string[] = []
  page.on('pageerror', error => problems.push(`the page has thrown: ${error.stack}`))
  page.on('dialog', dialog => problems.push(`a script has opened a dialog: ${dialog.message()}`))
  page.on('console', message => {
    if (/Content Security Policy|Trusted ?(?:Type|HTML|Script)/.test(message.text()))
      problems.push(message.text())
  })
  page.on('request', request => {
    if (new URL(request.url()).origin !== new URL(url).origin) problems.push(`a request to ${request.url()}`)
  })
  if (script) await page.addInitScript(script)
  await page.goto(url)
  return { page, problems }
}

/** Returns the gzipped size of the files that a tab with the overview has loaded, and that of all files. */
export async function weighAssets(
  page: Page,
  dist: string = currentBuild(),
): Promise<{ firstPageBytes: number; allBytes: number }> {
  await page.getByRole('heading', { name: 'Overview' }).waitFor()
  const urls = await page.evaluate<string[]>(
    `performance.getEntriesByType('resource').map(({ name }) => name)`,
  )
  const loaded = urls.flatMap(url => /\/assets\/(.*)/.exec(url)?.[1] ?? [])
  const folder = join(dist, 'console')
  const bytesOf = (names: Iterable<string>) =>
    [...names].reduce((sum, name) => sum + statSync(join(folder, `${name}.gz`)).size, 0)
  return {
    firstPageBytes: bytesOf(new Set(['index.html', ...loaded])),
    allBytes: bytesOf(readdirSync(folder).filter(name => !name.endsWith('.gz'))),
  }
}

/** Returns what axe-core finds serious or critical on a page, in the light and in the dark theme. */
export async function accessibilityProblems(page: Page): Promise<string[]> {
  await page.evaluate(readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8'))
  const problems: string[] = []
  for (const colorScheme of ['dark', 'light'] as const) {
    await page.emulateMedia({ colorScheme })
    await page.locator(`html[data-theme=${colorScheme}]`).waitFor()
    const { violations } = await page.evaluate<AxeResult>(
      `axe.run({ resultTypes: ['violations'], preload: false })`,
    )
    for (const { id, impact, nodes } of violations)
      if (impact === 'serious' || impact === 'critical')
        problems.push(`${colorScheme}: ${id}: ${nodes[0]!.html}: ${nodes[0]!.failureSummary}`)
  }
  return problems
}

interface AxeResult {
  violations: { id: string; impact: string; nodes: { html: string; failureSummary: string }[] }[]
}
