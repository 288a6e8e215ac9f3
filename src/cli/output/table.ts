/**
 * Formats tables for people. Columns are as wide as their contents, and numbers are right-aligned.
 *
 * A cell can be an alert, which is red. `printResult` removes the colour if the result does not go to a
 * terminal, so the text of an alert must say the same.
 */
import { lazyLibrary } from '../../base/lazy-library.ts'
import type { TopicPartition } from '../../client/topic-partition.ts'

export type TableCell = string | number | boolean | null | undefined | AlertCell

/** A text that tells of a problem. */
export interface AlertCell {
  readonly alert: string
}

const stringWidth = lazyLibrary<typeof import('fast-string-width')>('fast-string-width')

const RED = '\x1b[31m'
const PLAIN = '\x1b[39m'

/** Removes the colours from a line. The contents of cells cannot contain any, because they are escaped. */
export function withoutColours(line: string): string {
  return line.replaceAll(RED, '').replaceAll(PLAIN, '')
}

/**
 * Returns the lines of a table. A missing value is shown as a dash. A table without rows has only its
 * headings.
 */
export function tableLines(headings: readonly string[], rows: readonly (readonly TableCell[])[]): string[] {
  const texts = rows.map(row => row.map(textOf))
  const columns = headings.map((heading, at) => ({
    width: columnWidth([heading, ...texts.map(row => row[at] ?? '')]),
    isNumber: rows.length > 0 && rows.every(row => isNumber(row[at])) && rows.some(row => row[at] != null),
  }))
  const line = (cells: readonly string[], row: readonly TableCell[] = []) =>
    columns
      .map(({ width, isNumber }, at) => {
        const text = cells[at] ?? ''
        const space = cellPadding(text, width)
        return isNumber ? space + text : coloured(text, row[at]) + space
      })
      .join('  ')
      .trimEnd()
  return [line(headings), ...texts.map((cells, at) => line(cells, rows[at]))]
}

/** Returns one line for each name and value, with the values aligned. */
export function pairLines(pairs: readonly (readonly [string, TableCell])[]): string[] {
  const width = columnWidth(pairs.map(([name]) => name))
  return pairs.map(([name, value]) => `${name}${cellPadding(name, width)}  ${coloured(textOf(value), value)}`)
}

/** Returns the width of the widest cell in a terminal. */
export function columnWidth(cells: readonly string[]): number {
  return cells.reduce((width, cell) => Math.max(width, displayWidth(cell)), 0)
}

/** Returns the spaces that fill a cell to the width of its column. */
export function cellPadding(cell: string, width: number): string {
  return ' '.repeat(width - displayWidth(cell))
}

function displayWidth(text: string): number {
  return /\P{ASCII}/u.test(text) ? stringWidth().default(text) : text.length
}

function coloured(text: string, cell: TableCell): string {
  return isAlert(cell) ? RED + text + PLAIN : text
}

function isAlert(cell: TableCell): cell is AlertCell {
  return typeof cell === 'object' && cell !== null
}

function isNumber(cell: TableCell): boolean {
  return typeof cell === 'number' || cell === null || cell === undefined
}

/**
 * Escapes control characters. Group names and settings can come from any client, and must not control the
 * terminal.
 */
function textOf(cell: TableCell): string {
  if (isAlert(cell)) return textOf(cell.alert)
  if (cell === null || cell === undefined || cell === '') return '-'
  return String(cell).replace(
    /\p{Cc}/gu,
    character => `\\x${Buffer.from(character, 'latin1').toString('hex')}`,
  )
}

/** Formats a size in binary units: 1,234,567 bytes are 1.2 MiB. */
export function bytesText(bytes: number): string {
  let value = bytes
  for (const unit of ['B', 'KiB', 'MiB', 'GiB']) {
    if (value < 1024) return `${unit === 'B' ? value : value.toFixed(1)} ${unit}`
    value /= 1024
  }
  return `${value.toFixed(1)} TiB`
}

const NAMES_MAX = 10

/**
 * Returns the first ten names as text. If there are more, their number follows, as in `and 4 more`. The JSON
 * output contains all names.
 */
export function namesText(names: readonly (string | number)[]): string {
  const shown = names.slice(0, NAMES_MAX).join(', ')
  return names.length > NAMES_MAX ? `${shown} and ${names.length - NAMES_MAX} more` : shown
}

/** Formats a time in milliseconds since 1970 as `2026-03-01T12:00:00Z`. */
export function timeText(ms: number | null): string | null {
  // Producers choose timestamps, and no date has the largest ones.
  return ms === null ? null : (new Date(ms).toJSON()?.replace(/\.\d+Z$/, 'Z') ?? String(ms))
}

export function partitionName({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

export function partitionsText(count: number): string {
  return count === 1 ? '1 partition' : `${count} partitions`
}

export function keysText(count: number): string {
  return count === 1 ? '1 key' : `${count} keys`
}

export function recordsText(count: number): string {
  return count === 1 ? '1 record' : `${count} records`
}
