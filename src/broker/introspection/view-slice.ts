/**
 * Cuts a long list into slices, each of which is one answer of a view.
 *
 * Invariant: a slice stays far below the size and the timeout of an answer, and other work runs while it is
 * made. If the list changes between two slices, the reader may miss a row, or get it twice.
 */
import type { BrokerContext } from '../dispatch/broker-context.ts'

export interface ViewSlice<Row> {
  readonly rows: Row[]
  /** The value of `skip` for the next slice. Missing in the last one. */
  readonly next?: number
}

/** A character takes up to three bytes, and the last row may be large too. */
const LENGTH_MAX = 128 << 10
const DURATION_MS_MAX = 200

/** Returns the rows of the items after the first `skip`. `rowOf` may leave an item out. */
export async function viewSliceOf<Item, Row>(
  { clock, backgroundWork }: BrokerContext,
  items: Iterable<Item>,
  skip: number,
  rowOf: (item: Item) => Row | undefined | Promise<Row | undefined>,
): Promise<ViewSlice<Row>> {
  const rows: Row[] = []
  const deadline = clock.mono() + DURATION_MS_MAX
  let length = 0
  let next = 0
  for (const item of items) {
    if (next++ < skip) continue
    const row = await rowOf(item)
    if (row !== undefined) {
      rows.push(row)
      length += JSON.stringify(row).length
    }
    await backgroundWork.pause()
    if (length > LENGTH_MAX || clock.mono() > deadline) return { rows, next }
  }
  return { rows }
}
