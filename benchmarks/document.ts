/** Replaces the generated parts of documentation pages. Each part is between two HTML comments. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { repository } from './install.ts'

/** Returns a page with another text between `<!-- NAME: begin … -->` and `<!-- NAME: end -->`. */
export function withPart(page: string, name: string, text: string): string {
  const begin = new RegExp(`<!-- ${name}: begin .*-->\n`).exec(page)
  const end = page.indexOf(`<!-- ${name}: end -->`)
  if (!begin || end < begin.index) throw new Error(`the page has no place for the ${name}`)
  return `${page.slice(0, begin.index + begin[0].length)}${text}\n${page.slice(end)}`
}

export async function writePart(page: string, name: string, text: string): Promise<void> {
  const path = join(repository, page)
  await writeFile(path, withPart(await readFile(path, 'utf8'), name, text))
}
