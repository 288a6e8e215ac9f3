/**
 * Walks over several tables, one after another. The tables must not overlap. Nothing is read from a table
 * before the cursor reaches it.
 */
import { compareKeys } from '../../engine/key-order.ts'
import { LsmCursor, type PendingLoad } from './cursor.ts'
import type { SsTable } from './table.ts'
import { TableCursor, type TableCursorOptions } from './table-cursor.ts'

export class LevelCursor extends LsmCursor {
  readonly #tables: readonly SsTable[]
  readonly #walk: TableCursorOptions
  #index = -1
  #inner: TableCursor | undefined
  /**
   * Buffer for reading ahead. The cursor of one table passes it on to the cursor of the next table (see
   * `TableCursor`).
   */
  memory: Buffer | undefined

  /** The tables must be sorted by key, and must not overlap. */
  constructor(tables: readonly SsTable[], walk: TableCursorOptions) {
    super()
    this.#tables = tables
    this.#walk = walk
  }

  seek(key: Buffer | undefined): PendingLoad {
    return this.#enter(key ? firstEndingAfter(this.#tables, key) : 0, 1, inner => inner.seek(key))
  }

  seekBefore(key: Buffer | undefined): PendingLoad {
    const end = key ? firstBeginningFrom(this.#tables, key) : this.#tables.length
    return this.#enter(end - 1, -1, inner => inner.seekBefore(key))
  }

  next(): PendingLoad {
    const inner = this.#inner!
    const pending = inner.next()
    if (pending || !inner.isValid) return this.#after(pending, 1)
    this.#copyPlace(inner)
    return undefined
  }

  previous(): PendingLoad {
    const inner = this.#inner!
    const pending = inner.previous()
    if (pending || !inner.isValid) return this.#after(pending, -1)
    this.#copyPlace(inner)
    return undefined
  }

  #enter(index: number, step: 1 | -1, move: (inner: TableCursor) => PendingLoad): PendingLoad {
    if (index === this.#index && this.#inner) return this.#after(move(this.#inner), step)
    this.#index = index
    this.memory ??= this.#inner?.memory
    const table = this.#tables[index]
    if (!table) {
      this.#inner = undefined
      this.isValid = false
      return undefined
    }
    this.#inner = new TableCursor(table, this.#walk, this.memory)
    return this.#after(move(this.#inner), step)
  }

  #after(pending: PendingLoad, step: 1 | -1): PendingLoad {
    return pending ? pending.then(() => this.#show(step)) : this.#show(step)
  }

  /**
   * Takes over the current entry of the table's cursor. If the table has no more entries, continues with the
   * next table.
   */
  #show(step: 1 | -1): PendingLoad {
    const inner = this.#inner!
    if (!inner.isValid) {
      return this.#enter(this.#index + step, step, next =>
        step === 1 ? next.seek(undefined) : next.seekBefore(undefined),
      )
    }
    this.#copyPlace(inner)
    return undefined
  }

  /**
   * Copies the fields of the table's cursor one by one. An object that contains them all would create garbage
   * for every entry.
   */
  #copyPlace(inner: TableCursor): void {
    this.isValid = true
    this.key = inner.key
    this.keyStart = inner.keyStart
    this.keyEnd = inner.keyEnd
    this.high = inner.high
    this.low = inner.low
    this.sequence = inner.sequence
    this.kind = inner.kind
    this.value = inner.value
    this.valueStart = inner.valueStart
    this.valueEnd = inner.valueEnd
  }
}

/** Returns the index of the first table of a level that ends after a key, or the number of tables. */
export function firstEndingAfter(tables: readonly SsTable[], key: Buffer): number {
  let low = 0
  let high = tables.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (compareKeys(tables[middle]!.description.end, key) <= 0) low = middle + 1
    else high = middle
  }
  return low
}

/** Returns the index of the first table of a level that has no key less than `key`, or their number. */
export function firstBeginningFrom(tables: readonly SsTable[], key: Buffer): number {
  const index = firstEndingAfter(tables, key)
  const table = tables[index]
  return table && compareKeys(table.description.from, key) < 0 ? index + 1 : index
}
