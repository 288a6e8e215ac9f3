/** Replaces the generated parts of documentation pages. Each part is between two HTML comments. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { repository } from './install.ts'

export const performancePage = 'docs/reference/performance.md'

/** Replaces the text between `<!-- NAME: begin … -->` and `<!-- NAME: end -->` in a page. */
export async function writePart(page: string, name: string, text: string): Promise<void> {
  const path = join(repository, page)
  const before = await readFile(path, 'utf8')
  const begin = new RegExp(`<!-- ${name}: begin .*-->\n`).exec(before)
  const end = before.indexOf(`<!-- ${name}: end -->`)
  if (!begin || end < begin.index) throw new Error(`${page} has no place for the ${name}`)
  await writeFile(path, `${before.slice(0, begin.index + begin[0].length)}${text}\n${before.slice(end)}`)
}
