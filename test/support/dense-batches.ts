/** Builds small batches that hold very much, and counts the work of reading them in each turn. */
import { SeededRandom } from '../../src/base/random.ts'
import { type BatchOptions, buildBatch } from '../../src/protocol/record.ts'
import { RecordCursor } from '../../src/protocol/record-cursor.ts'

/** Returns a batch of one record with empty headers. Random bytes keep a large one within the ratio limit. */
export function batchOfHeaders(count: number, options: BatchOptions = { compression: 'zstd' }): Buffer {
  const value = new SeededRandom(1).bytes(count > 500_000 ? Math.ceil(count / 400) : 0)
  const encodedHeaders = { count, bytes: Buffer.alloc(2 * count) }
  return buildBatch([{ key: 'k', value, timestamp: Date.now(), encodedHeaders }], options)
}

/** Returns a batch of records without keys or values. Only the last one has the timestamp 2. */
export function batchOfRecords(count: number, options: BatchOptions = { compression: 'zstd' }): Buffer {
  return buildBatch(Array(count).fill({ timestamp: 1 }).with(-1, { timestamp: 2 }), options)
}

/**
 * Runs `work`, and counts the records and headers that this process walks: in all, and in its fullest turn.
 */
export async function countWalkedItems<T>(work: () => T | Promise<T>) {
  const { next, checkHeaders } = RecordCursor.prototype
  let [items, inTurn, itemsMax] = [0, 0, 0]
  const count = (more: number) => {
    items += more
    inTurn += more
    itemsMax = Math.max(itemsMax, inTurn)
    return more
  }
  RecordCursor.prototype.next = function () {
    next.call(this)
    count(1 + this.headerCount - this.uncheckedHeaders)
  }
  RecordCursor.prototype.checkHeaders = function () {
    return count(checkHeaders.call(this))
  }
  let turn = setImmediate(function begin() {
    inTurn = 0
    turn = setImmediate(begin)
  })
  try {
    return { result: await work(), items, itemsMax }
  } finally {
    clearImmediate(turn)
    Object.assign(RecordCursor.prototype, { next, checkHeaders })
  }
}
