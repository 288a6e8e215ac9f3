/**
 * Splits the bytes of a connection into frames. A frame consists of a 4-byte size, followed by that number of
 * bytes. These bytes contain a header and a body. The bytes arrive in chunks, which may end in the middle of
 * a frame.
 *
 * Invariants:
 *
 * - Frames are delivered in order, each exactly once.
 * - Memory use depends on the number of bytes received, not on the size that a frame announces. For a frame
 *   of up to 4 KiB, a buffer is allocated as soon as the size is known. A larger frame is first collected in
 *   blocks. A buffer for the whole frame is allocated when a quarter of the frame has arrived.
 * - If a single chunk contains the whole frame, the frame is delivered as a slice of the chunk. If the caller
 *   overwrites chunks later, the function `keep` first copies the chunk, and the frame is a slice of this
 *   copy. A frame that arrives in several chunks is copied into its own buffer.
 * - If a frame announces an impossible size, a `FrameError` is thrown, and the caller must close the
 *   connection. All earlier frames have already been delivered.
 */

/** Thrown if a frame cannot be accepted. The caller must close the connection. */
export class FrameError extends Error {
  override name = 'FrameError'
  /**
   * Name of the setting that limits the size of a frame. Undefined if the frame was refused for another
   * reason.
   */
  readonly limit: string | undefined
  constructor(message: string, limit?: string) {
    super(message)
    this.limit = limit
  }
}

export interface FrameOptions {
  /** Largest accepted size of a frame, in bytes. */
  frameBytesMax: number
  /**
   * Smallest accepted size of a frame, in bytes. The default is the size of the shortest request. A client
   * needs a lower value, because responses may be shorter.
   */
  frameBytesMin?: number
  /** Receives each complete frame, without the 4-byte size. */
  deliver: (frame: Buffer) => void
  /** Returns whether a frame of this size may begin now. If not, `push` stops after the size. */
  mayBegin?: (bytes: number) => boolean
  /**
   * Returns a buffer of exactly `bytes` bytes for a large frame. By default, each large frame gets a new
   * buffer. Set this function to reuse buffers.
   */
  allocate?: (bytes: number) => Buffer
  /**
   * Returns a copy of a chunk, from position `start` to the end of the chunk. This function is required if
   * the caller overwrites the memory of a chunk after `push` has returned. The copy may be overwritten by the
   * next call, unless the owner of a delivered frame prevents it.
   */
  keep?: (chunk: Buffer, start: number) => Buffer
}

const SIZE_BYTES = 4
/** Size of the shortest request: API key, version and correlation id. */
const FRAME_BYTES_MIN = 8
/**
 * If the first four bytes of a TLS or HTTP connection are read as a frame size, the size is at least this
 * number.
 */
const FOREIGN_MIN = 0x15000000
/** For a frame of up to this number of bytes, a buffer is allocated as soon as the size is known. */
const SMALL_BYTES_MAX = 4 * 1024
/**
 * Chunks with fewer bytes than this are copied into larger blocks. Otherwise a frame that arrives byte by
 * byte would need one object for each byte.
 */
const BLOCK_BYTES_MIN = 16 * 1024
/**
 * Blocks of this size that no frame needs at the moment. All connections use them again. Otherwise the
 * garbage collector would run for every 50 MB of them.
 */
const spareBlocks: Buffer[] = []
const SPARE_BLOCKS_MAX = 64

/** Collects chunks of received bytes, and delivers the frames that they contain. */
export class FrameAssembler {
  /** Largest accepted size of a frame, in bytes. A new value applies from the next frame on. */
  frameBytesMax: number
  /** Name of the setting that defines this size. */
  limit = 'socket.request.max.bytes'
  readonly #frameBytesMin: number
  readonly #deliver: (frame: Buffer) => void
  readonly #mayBegin: FrameOptions['mayBegin']
  readonly #allocate: (bytes: number) => Buffer
  readonly #keepChunk: ((chunk: Buffer, start: number) => Buffer) | undefined

  /**
   * The part of a 4-byte frame size that has arrived so far, as a number. `#sizeBytes` is the number of bytes
   * in this part.
   */
  #sizeBits = 0
  #sizeBytes = 0
  /**
   * Size of the frame that is being received, or −1 between two frames. `#received` is the number of its
   * bytes that have arrived.
   */
  #size = -1
  #received = 0
  /** Buffer for the whole frame. Null until it is allocated. */
  #frame: Buffer | null = null
  /**
   * The finished blocks that hold the first bytes of the frame, until the buffer for the whole frame is
   * allocated. `#filling` is the next block, which is not full yet.
   */
  #blocks: Buffer[] = []
  #filling: Buffer | null = null
  #filled = 0
  #failed = false

  constructor(options: FrameOptions) {
    this.frameBytesMax = options.frameBytesMax
    this.#frameBytesMin = options.frameBytesMin ?? FRAME_BYTES_MIN
    this.#deliver = options.deliver
    this.#mayBegin = options.mayBegin
    this.#allocate = options.allocate ?? Buffer.allocUnsafeSlow
    this.#keepChunk = options.keep
  }

  /**
   * Number of bytes of the unfinished frame that have arrived, including the 4-byte size. Zero between two
   * frames.
   */
  get pendingBytes(): number {
    return this.#size < 0 ? this.#sizeBytes : SIZE_BYTES + this.#received
  }

  /** The size that the unfinished frame declares, or −1 between two frames. */
  get declaredBytes(): number {
    return this.#size
  }

  /** The first block of the unfinished frame, as far as it has arrived. Valid until the next `push`. */
  get beginning(): Buffer {
    return (this.#frame ?? this.#blocks[0] ?? this.#filling ?? Buffer.alloc(0)).subarray(0, this.#received)
  }

  /** Number of bytes that the buffers of the unfinished frame occupy, including unused space. */
  get heldBytes(): number {
    let sum = (this.#frame?.length ?? 0) + (this.#filling?.length ?? 0)
    for (const block of this.#blocks) sum += block.buffer.byteLength
    return sum
  }

  /** Returns how many bytes at the end `mayBegin` has refused. The caller must push them again later. */
  push(received: Buffer): number {
    if (this.#failed) return 0
    let chunk = received
    let lasts = this.#keepChunk === undefined
    let at = 0
    while (at < chunk.length) {
      if (this.#size < 0) at = this.#readSize(chunk, at)
      if (this.#size < 0) return 0
      if (this.#received === 0) {
        const size = this.#size
        if (this.#mayBegin?.(size) === false) return chunk.length - at
        if (at + size <= chunk.length) {
          this.#size = -1
          if (!lasts) {
            chunk = this.#keepChunk!(chunk, at)
            at = 0
            lasts = true
          }
          this.#deliver(chunk.subarray(at, at + size))
          at += size
          continue
        }
        if (at < chunk.length) this.#begin()
      }
      const end = Math.min(chunk.length, at + this.#size - this.#received)
      if (end > at) this.#add(chunk, at, end)
      at = end
      if (this.#received === this.#size) this.#complete()
    }
    return 0
  }

  /** Discards the unfinished frame. */
  clear(): void {
    this.#size = -1
    this.#received = 0
    this.#sizeBytes = 0
    this.#frame = null
    this.#blocks = []
    this.#filling = null
  }

  #readSize(chunk: Buffer, from: number): number {
    let at = from
    while (this.#sizeBytes < SIZE_BYTES) {
      if (at === chunk.length) return at
      this.#sizeBits = (this.#sizeBits << 8) | chunk[at++]!
      this.#sizeBytes++
    }
    const size = this.#sizeBits
    if (
      size < this.#frameBytesMin ||
      size > this.frameBytesMax ||
      (size >= FOREIGN_MIN && foreignProtocol(size))
    ) {
      this.#failed = true
      this.clear()
      const isLarge = size > this.frameBytesMax && !foreignProtocol(size)
      throw new FrameError(reasonAgainst(size, this.frameBytesMax), isLarge ? this.limit : undefined)
    }
    this.#sizeBytes = 0
    this.#size = size
    this.#received = 0
    return at
  }

  #begin(): void {
    if (this.#size <= SMALL_BYTES_MAX) this.#frame = Buffer.allocUnsafeSlow(this.#size)
  }

  #add(chunk: Buffer, from: number, to: number): void {
    const received = this.#received + to - from
    if (!this.#frame && received * 4 >= this.#size) this.#gather()
    if (this.#frame) this.#frame.set(chunk.subarray(from, to), this.#received)
    else this.#keep(chunk.subarray(from, to))
    this.#received = received
  }

  /** Allocates the buffer for the whole frame, and copies the blocks into it. */
  #gather(): void {
    const frame = this.#allocate(this.#size)
    this.#closeBlock()
    let at = 0
    for (const block of this.#blocks) {
      frame.set(block, at)
      at += block.length
      if (this.#keepChunk) reuse(block)
    }
    this.#blocks = []
    this.#frame = frame
  }

  /**
   * Stores a piece of a frame that has no buffer yet. If chunks are never overwritten, a large piece is not
   * copied if it fills at least half of its memory block, because this whole block stays allocated. Any other
   * piece is copied into new blocks. What `keepChunk` has returned is overwritten after its next call.
   */
  #keep(piece: Buffer): void {
    const lasts = this.#keepChunk === undefined
    if (lasts && piece.length >= BLOCK_BYTES_MIN && piece.length * 2 >= piece.buffer.byteLength) {
      this.#closeBlock()
      this.#blocks.push(piece)
      return
    }
    let at = 0
    while (at < piece.length) {
      this.#filling ??= newBlock(this.#received + piece.length)
      const room = Math.min(this.#filling.length - this.#filled, piece.length - at)
      this.#filling.set(piece.subarray(at, at + room), this.#filled)
      this.#filled += room
      at += room
      if (this.#filled === this.#filling.length) this.#closeBlock()
    }
  }

  #closeBlock(): void {
    if (this.#filling && this.#filled > 0) this.#blocks.push(this.#filling.subarray(0, this.#filled))
    this.#filling = null
    this.#filled = 0
  }

  #complete(): void {
    const frame = this.#frame!
    this.#frame = null
    this.#size = -1
    this.#received = 0
    this.#deliver(frame)
  }
}

/** Returns a block for a frame of which this number of bytes has arrived. */
function newBlock(received: number): Buffer {
  if (received < BLOCK_BYTES_MIN) return Buffer.allocUnsafeSlow(SMALL_BYTES_MAX)
  return spareBlocks.pop() ?? Buffer.allocUnsafeSlow(BLOCK_BYTES_MIN)
}

/** Receives a block whose bytes are no longer needed. It may be only the part that was filled. */
function reuse({ buffer }: Buffer): void {
  if (buffer.byteLength !== BLOCK_BYTES_MIN || spareBlocks.length === SPARE_BLOCKS_MAX) return
  spareBlocks.push(Buffer.from(buffer as ArrayBuffer))
}

/**
 * Returns `TLS` or `HTTP` if the first four bytes of the connection belong to that protocol, and undefined
 * otherwise. `size` is the number that these four bytes form.
 */
function foreignProtocol(size: number): string | undefined {
  const [a, b] = [size >>> 24, (size >>> 16) & 0xff]
  if ((a === 0x16 || a === 0x15) && b === 3) return 'TLS'
  const text = String.fromCharCode(a, b, (size >>> 8) & 0xff, size & 0xff)
  return /^(GET |HEAD|POST|PUT |DELE|OPTI|PATC|CONN|PRI |HTTP)$/.test(text) ? 'HTTP' : undefined
}

function reasonAgainst(size: number, frameBytesMax: number): string {
  const protocol = foreignProtocol(size)
  if (protocol) return `this looks like ${protocol}, not the Kafka protocol`
  if (size < FRAME_BYTES_MIN) return `frame of ${size} bytes: the minimum request size is ${FRAME_BYTES_MIN}`
  return `frame of ${size} bytes: the maximum is ${frameBytesMax}`
}
