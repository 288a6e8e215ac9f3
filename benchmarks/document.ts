/** Replaces the generated parts of documentation pages. Each part is between two HTML comments. */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { figure, shownRatio, spread } from './figure-text.ts'
import type { Finding } from './finding.ts'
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

const HEAD = ['| Measurement | Loggerhead | Compared with | Ratio |', '| --- | --- | --- | --- |']

function lineOf(finding: Finding): string {
  const { what, unit, ours, theirs } = finding
  return `| ${what}, ${unit} | ${spread(ours)} | ${spread(theirs)} | ${figure(shownRatio(finding))} |`
}

/**
 * Replaces the lines of a part's table that begin with the same cell, and appends the others. CPU time is
 * left out, to keep the table short.
 */
export async function writeRows(
  page: string,
  name: string,
  findings: readonly Finding[],
  machine: string,
): Promise<void> {
  const whole = await readFile(join(repository, page), 'utf8')
  const part = whole.slice(whole.indexOf(`<!-- ${name}: begin`), whole.indexOf(`<!-- ${name}: end`))
  const old = part.split('\n').filter(line => line.startsWith('| ') && !HEAD.includes(line))
  const lines = findings.filter(({ unit }) => !unit.startsWith('CPU')).map(lineOf)
  const table = new Map([...old, ...lines].map(line => [line.split('|')[1], line]))
  await writePart(page, name, [`Measured on ${machine}.`, '', ...HEAD, ...table.values()].join('\n'))
}
