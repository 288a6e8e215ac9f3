/**
 * Walks over the entries of a table. The first two reads of a scan load one block each. Each later read loads
 * many blocks. A merge loads many blocks with every read.
 */
import { BlockCursor } from './block.ts'
import { LsmCursor, type PendingLoad } from './cursor.ts'
import { READ_AHEAD_BYTES, type SsTable } from './table.ts'

export interface TableCursorOptions {
  /** Whether blocks are added to the cache after they were read. */
  keeps: boolean
  /** Length of the common prefix of all keys in the tables that are merged. */
  sharedByAll?: number
}

export class TableCursor extends LsmCursor {
  readonly #table: SsTable
  readonly #keeps: boolean
  readonly #inner: BlockCursor
  #block = -1
  /** Blocks that the last read has loaded. `#aheadStart` is the number of the first one. */
  #ahead: Buffer[] = []
  #aheadStart = 0
  /** The direction in which the cursor moves. */
  #step: 1 | -1 = 1
  /**
   * Number of reads so far. From the third read on, the cursor reads ahead. If the cursor adds nothing to the
   * cache, this number is 2 from the beginning, so that even the first read reads ahead.
   */
  #misses = 0
  /**
   * Buffer for reading ahead. Each read of this cursor reuses it. When this cursor has ended, another cursor
   * may reuse the buffer.
   */
  memory: Buffer | undefined

  constructor(table: SsTable, { keeps, sharedByAll }: TableCursorOptions, memory?: Buffer) {
    super()
    this.#inner = new BlockCursor(sharedByAll)
    this.#table = table
    this.#keeps = keeps
    this.#misses = keeps ? 0 : 2
    this.memory = memory
  }

  seek(key: Buffer | undefined): PendingLoad {
    const { index } = this.#table
    this.#step = 1
    const block = key ? index.find(key) : 0
    return this.#enter(block, () => {
      this.#inner.seek(key)
      return this.#copyInner()
    })
  }

  seekBefore(key: Buffer | undefined): PendingLoad {
    const { index } = this.#table
    this.#step = -1
    const found = key ? index.find(key) : index.blocks
    const block = Math.min(found, index.blocks - 1)
    return this.#enter(block, () => {
      this.#inner.seekBefore(key)
      return this.#inner.isValid ? this.#copyInner() : this.#enterLast(block - 1)
    })
  }

  next(): PendingLoad {
    const inner = this.#inner
    inner.next()
    if (inner.isValid) {
      this.#copyPlace()
      return undefined
    }
    return this.#enterFirst(this.#block + 1)
  }

  previous(): PendingLoad {
    const inner = this.#inner
    inner.previous()
    if (inner.isValid) {
      this.#copyPlace()
      return undefined
    }
    return this.#enterLast(this.#block - 1)
  }

  #enterFirst(block: number): PendingLoad {
    return this.#enter(block, () => {
      this.#inner.seek(undefined)
      return this.#copyInner()
    })
  }

  #enterLast(block: number): PendingLoad {
    return this.#enter(block, () => {
      this.#inner.seekBefore(undefined)
      return this.#copyInner()
    })
  }

  /**
   * Opens a block, and calls `moveInner` to move to an entry in it. If there is no such block, the cursor
   * becomes invalid.
   */
  #enter(block: number, moveInner: () => PendingLoad): PendingLoad {
    this.#block = block
    if (block < 0 || block >= this.#table.index.blocks) {
      this.isValid = false
      return undefined
    }
    const bytes = this.#ahead[block - this.#aheadStart] ?? this.#table.cached(block)
    if (bytes) {
      this.#inner.open(bytes)
      return moveInner()
    }
    return this.#load(block).then(loaded => {
      this.#inner.open(loaded)
      return moveInner()
    })
  }

  async #load(block: number): Promise<Buffer> {
    this.#misses++
    const isScan = this.#misses > 2
    const [first, end] = isScan ? this.#table.readAhead(block, this.#step) : [block, block + 1]
    if (end - first === 1 && this.#keeps) return this.#table.load(block)
    if (end - first > 1) this.memory ??= Buffer.allocUnsafeSlow(READ_AHEAD_BYTES)
    this.#ahead = await this.#table.loadSome(first, end, this.#keeps, this.memory)
    this.#aheadStart = first
    return this.#ahead[block - first]!
  }

  #copyInner(): PendingLoad {
    this.isValid = this.#inner.isValid
    if (this.isValid) {
      this.value = this.#inner.value
      this.#copyPlace()
    }
    return undefined
  }

  #copyPlace(): void {
    const inner = this.#inner
    this.key = inner.key
    this.keyEnd = inner.keyEnd
    this.high = inner.high
    this.low = inner.low
    this.sequence = inner.sequence
    this.kind = inner.kind
    this.valueStart = inner.valueStart
    this.valueEnd = inner.valueEnd
  }
}
