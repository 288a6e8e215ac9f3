/** Walks through the console of `loggerhead demo`. A new page fails here until the demo has data for it. */
import { once } from 'node:events'
import { expect } from 'vitest'
import { temporaryFolder } from '../support/fixtures/live-broker.ts'
import { startDemo } from '../support/harness/demo.ts'
import { test } from './fixture.ts'
import { views } from './views.ts'

const PATIENCE = { timeout: 30_000, interval: 250 }

test('every view of the demo has data, and so have its charts', { timeout: 300_000 }, async ({ site }) => {
  const { child, url } = await startDemo(await temporaryFolder())
  site.own({ close: async () => void (child.kill('SIGINT') && (await once(child, 'exit'))) })
  const page = await site.visit(url)
  const flaws = () => page.locator('main :is(.empty, [role=alert])').allTextContents()
  const visited = []
  for await (const view of views(page)) {
    // The list of injected faults is for the visitor to fill.
    const expected = view === '#/faults' ? [expect.stringContaining('No request faults')] : []
    await expect.poll(flaws, { ...PATIENCE, message: view }).toEqual(expected)
    visited.push(view)
  }
  expect(visited).toEqual(expect.arrayContaining(['#/buckets', '#/subscriptions', '#/volumes', '#/files']))

  const charts = { 'group?name=analytics': 'Consumer lag', 'topic?name=clicks': 'Records per second' }
  for (const [view, label] of Object.entries(charts)) {
    await page.goto(`${url}/#/${view}`)
    const latest = page.locator('figure', { hasText: label }).locator('strong')
    await expect.poll(() => latest.textContent(), { ...PATIENCE, message: view }).toMatch(/^[1-9]/)
  }
})
