/**
 * Prints results in the formats of etcdctl. A view has the forms of one result. Results that have no form for
 * the chosen format are refused.
 */
import { cellPadding, columnWidth } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'
import { jsonText } from './go-text.ts'
import { ExitCode, KvFailure } from './kv-failure.ts'

export const formats = ['simple', 'fields', 'json', 'table'] as const
export type EtcdctlFormat = (typeof formats)[number]

/** A line of output. Keys and values can contain any bytes. */
export type EtcdctlLine = string | Uint8Array

export interface EtcdctlTable {
  readonly headings: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

export interface EtcdctlView {
  simple(): Iterable<EtcdctlLine>
  fields?(): Iterable<EtcdctlLine>
  json?(): unknown
  table?(): EtcdctlTable
}

export async function printRawLines(terminal: Terminal, lines: Iterable<EtcdctlLine>): Promise<void> {
  const newline = Buffer.from('\n')
  const bytes = [...lines].flatMap(line => [Buffer.from(line), newline])
  if (bytes.length > 0) await terminal.write(Buffer.concat(bytes))
}

export function viewLines(view: EtcdctlView, format: EtcdctlFormat): Iterable<EtcdctlLine> {
  if (format === 'simple') return view.simple()
  if (format === 'fields' && view.fields) return view.fields()
  if (format === 'json' && view.json) return [jsonText(view.json())]
  if (format === 'table' && view.table) return tableLines(view.table())
  throw new KvFailure(`${format} not supported as output format`, ExitCode.BAD_VALUE)
}

/** Returns a table with frames. Headings are centred, and cells are aligned to the right. */
function tableLines({ headings, rows }: EtcdctlTable): string[] {
  const titles = headings.map(heading => heading.toUpperCase())
  const widths = titles.map((title, at) => columnWidth([title, ...rows.map(row => row[at]!)]))
  const rule = (left: string, middle: string, right: string) =>
    left + widths.map(width => '─'.repeat(width + 2)).join(middle) + right
  const line = (cells: readonly string[]) => `│ ${cells.join(' │ ')} │`
  const centred = titles.map((title, at) => {
    const space = widths[at]! - title.length
    return ' '.repeat(Math.floor(space / 2)) + title + ' '.repeat(Math.ceil(space / 2))
  })
  return [
    rule('┌', '┬', '┐'),
    line(centred),
    rule('├', '┼', '┤'),
    ...rows.map(row => line(row.map((cell, at) => cellPadding(cell, widths[at]!) + cell))),
    rule('└', '┴', '┘'),
  ]
}
