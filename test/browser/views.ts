/** Walks through every page of the menu, and all its tabs. */
import type { Page } from 'playwright-core'
import { expect } from 'vitest'

/** Opens each view, and yields its address when it has loaded. */
export async function* views(page: Page): AsyncGenerator<string> {
  const linksIn = async (name: string) => {
    const links = await page.getByRole('navigation', { name }).getByRole('link').all()
    return (await Promise.all(links.map(link => link.getAttribute('href')))) as string[]
  }
  const open = async (view: string) => {
    await page.goto(new URL(view, page.url()).href)
    await page.locator(`a[href="${view}"][aria-current]`).waitFor()
    await page.getByRole('heading', { level: 1 }).waitFor()
    await expect.poll(() => page.getByRole('status', { name: 'Loading' }).count(), { message: view }).toBe(0)
    return view
  }
  await page.getByRole('navigation', { name: 'Pages' }).waitFor()
  for (const view of await linksIn('Pages')) {
    yield await open(view)
    for (const tab of (await linksIn('Sections')).slice(1)) yield await open(tab)
  }
}
