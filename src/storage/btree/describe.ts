/**
 * Describes the file of a tree as text, with one line for the meta page, one for each page and one for each
 * cell.
 */
import { decodeMeta, META_PAGES } from './meta-page.ts'
import { OVERFLOW_LENGTH_AT, overflowPageCount } from './overflow-pages.ts'
import { BtreePage } from './page.ts'
import { checkPage } from './page-file.ts'
import { BTREE_HEADER_BYTES, PageType } from './page-layout.ts'

/** Yields the lines that describe a file. */
export function* describeTree(bytes: Buffer, path: string): Iterable<string> {
  const meta = decodeMeta(bytes, path)
  const { pageBytes, root, sequence, checkpoint, pageCount } = meta
  yield `tree: ${pageCount} pages of ${pageBytes} bytes, root ${root}, sequence ${sequence}, checkpoint ${checkpoint}`
  for (let number = META_PAGES; number < pageCount; ) {
    const page = new BtreePage(bytes.subarray(number * pageBytes, (number + 1) * pageBytes))
    if (page.pageBytes >= BTREE_HEADER_BYTES && page.type === PageType.OVERFLOW && page.number === number) {
      const length = page.bytes.readUInt32BE(OVERFLOW_LENGTH_AT)
      yield `page ${number}: overflow, lsn ${page.lsn}, ${length} bytes`
      number += overflowPageCount(length, pageBytes)
      continue
    }
    yield* describePage(page, number, path)
    number++
  }
}

function* describePage(page: BtreePage, number: number, path: string): Iterable<string> {
  try {
    checkPage(page.bytes, page.pageBytes, number, path)
  } catch {
    // A free page has old content or was never written, so it can look like a damaged page. This function
    // does not know which pages are free, but `loggerhead check` does.
    yield `page ${number}: free or corrupted`
    return
  }
  const kind = page.isLeaf ? 'leaf' : `inner node of level ${page.level}`
  yield `page ${number}: ${kind}, lsn ${page.lsn}, ${page.count} cells, ${page.freeBytes} bytes free, prefix ${quoted(page.prefix)}`
  for (let index = 0; index < page.count; index++) {
    const key = `${quoted(page.inlineKey(index))}${page.keyOverflowBytes(index) > 0 ? '…' : ''}`
    const overflow = page.hasOverflow(index) ? `, overflow in page ${page.overflowPage(index)}` : ''
    yield page.isLeaf
      ? `  ${key}: ${page.valueBytes(index)} bytes${overflow}`
      : `  ${index > 0 ? `from ${key}` : 'first'}: page ${page.child(index)}${overflow}`
  }
}

function quoted(bytes: Uint8Array): string {
  return JSON.stringify(Buffer.from(bytes).toString('latin1'))
}
