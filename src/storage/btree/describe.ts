/**
 * Describes the file of a tree as text, with one line for the meta page, one for each page and one for each
 * cell.
 */
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import { decodeMeta, META_PAGES } from './meta-page.ts'
import { OVERFLOW_LENGTH_AT, overflowPageCount } from './overflow-pages.ts'
import { BtreePage } from './page.ts'
import { checkPage } from './page-file.ts'
import { BTREE_HEADER_BYTES, PageType } from './page-layout.ts'

/** Yields the lines that describe a file. */
export function* describeTree(bytes: Buffer, path: string): Iterable<DumpLine> {
  const { pageBytes, root, sequence, checkpoint, pageCount } = decodeMeta(bytes, path)
  const text = `tree: ${pageCount} pages of ${pageBytes} bytes, root ${root}, sequence ${sequence}, checkpoint ${checkpoint}`
  yield dumpLine('tree', { pageCount, pageBytes, root, sequence, checkpoint }, text)
  for (let number = META_PAGES; number < pageCount;) {
    const page = new BtreePage(bytes.subarray(number * pageBytes, (number + 1) * pageBytes))
    if (page.pageBytes >= BTREE_HEADER_BYTES && page.type === PageType.OVERFLOW && page.number === number) {
      const length = page.bytes.readUInt32BE(OVERFLOW_LENGTH_AT)
      const fields = { number, type: 'overflow', lsn: page.lsn, bytes: length }
      yield dumpLine('page', fields, `page ${number}: overflow, lsn ${page.lsn}, ${length} bytes`)
      number += overflowPageCount(length, pageBytes)
      continue
    }
    yield* describePage(page, number, path)
    number++
  }
}

function* describePage(page: BtreePage, number: number, path: string): Iterable<DumpLine> {
  try {
    checkPage(page.bytes, page.pageBytes, number, path)
  } catch {
    // A free page has old content or was never written, so it can look like a damaged page. This function
    // does not know which pages are free, but `loggerhead check` does.
    yield dumpLine('page', { number, type: 'unreadable' }, `page ${number}: free or corrupted`)
    return
  }
  const { isLeaf, level, lsn, count: cells, freeBytes, prefix } = page
  const kind = isLeaf ? 'leaf' : `inner node of level ${level}`
  yield dumpLine(
    'page',
    { number, type: isLeaf ? 'leaf' : 'inner', level, lsn, cells, freeBytes, prefixHex: hex(prefix) },
    `page ${number}: ${kind}, lsn ${lsn}, ${cells} cells, ${freeBytes} bytes free, prefix ${quoted(prefix)}`,
  )
  for (let index = 0; index < cells; index++) yield describeCell(page, index)
}

function describeCell(page: BtreePage, index: number): DumpLine {
  const keyOverflowBytes = page.keyOverflowBytes(index)
  const overflowPage = page.hasOverflow(index) ? page.overflowPage(index) : null
  const fields = { keyHex: hex(page.inlineKey(index)), keyOverflowBytes, overflowPage }
  const key = `${quoted(page.inlineKey(index))}${keyOverflowBytes > 0 ? '…' : ''}`
  const overflow = overflowPage === null ? '' : `, overflow in page ${overflowPage}`
  if (page.isLeaf) {
    const valueBytes = page.valueBytes(index)
    return dumpLine('cell', { ...fields, valueBytes }, `  ${key}: ${valueBytes} bytes${overflow}`)
  }
  const child = page.child(index)
  const text = `  ${index > 0 ? `from ${key}` : 'first'}: page ${child}${overflow}`
  return dumpLine('cell', { ...fields, child }, text)
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex')
}

function quoted(bytes: Uint8Array): string {
  return JSON.stringify(Buffer.from(bytes).toString('latin1'))
}
