/**
 * Holds chunks of pieces between the object store and the readers of one broker. A chunk is the range of one
 * GET. It arrives in memory, and is then written to a file of the cache folder.
 *
 *   store ── GET ──▶ memory ── write, never synced ──▶ folder
 *                      └──────────── read ───────────────┘
 *
 * Invariants:
 * - One GET serves all who wait for a chunk, and it goes on if nobody waits any more.
 * - A GET begins only when there is memory for it. A chunk keeps its memory until it is in the folder or was
 *   read to its end, or for a second. So many readers take turns, and do not evict each other's chunks.
 * - A file goes after `FILE_MS`, however often it is read, because its records may have been deleted since.
 * - Nothing here is trusted. Readers check what they get, so the folder may be lost or damaged at any time.
 */
import { LRUCache } from 'lru-cache'
import type { BufferPool, BufferRef } from '../../base/buffer-pool.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { type Disk, parentOf } from '../../base/disk.ts'
import { type ByteRange, type ObjectStore, ObjectStoreError } from '../../base/objects/object-store.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { TokenBucket } from '../../base/token-bucket.ts'

export interface PieceChunk extends ByteRange {
  readonly store: ObjectStore
  readonly name: string
}

export interface PieceCacheOptions {
  readonly disk: Disk
  readonly clock: Clock
  readonly pool: BufferPool
  readonly folder: string
  readonly folderBytes: number
  /** The response memory. The cache takes at most half of it, and leaves the rest to responses. */
  readonly memory: { readonly bytesMax: number; add(bytes: number): void }
  /** Returns false while the disk is nearly full. */
  hasSpace(): boolean
  /** Returns the rate at which the broker may read from stores. */
  bytesPerSecond(): number
}

interface Held {
  readonly chunk: PieceChunk
  readonly buffer: Buffer
  readonly ref: BufferRef
  readonly arrivedAt: number
  isRead: boolean
  needsFile: boolean
}

const CHUNK_BYTES = 4 << 20
/**
 * Without the folder, a chunk is what one fetch usually takes of a partition, so that it is used up at once.
 */
const UNFILED_CHUNK_BYTES = 1 << 20
/** A smaller chunk counts as this much, which bounds the number of GETs, of chunks and of files. */
const COST_BYTES_MIN = 64 << 10
const SHARED_PARTS_MAX = 8
const CHUNKS_AHEAD = 8
/** The times after which an unread chunk gives way to one that a reader needs, and to read-ahead. */
const KEEP_MS = 1_000
const KEEP_AHEAD_MS = 10_000
/** The time after which a chunk leaves the memory although no other needs it. */
const IDLE_MS = 30_000
const FILE_MS = 10 * 60_000
const TICK_MS = 250

export class PieceCache {
  readonly counters = { gets: 0, bytes: 0, servedBytes: 0 }
  readonly #options: PieceCacheOptions
  readonly #loading = new Map<string, Promise<void>>()
  /** The chunks in memory, oldest first. */
  readonly #held = new Map<string, Held>()
  readonly #files: LRUCache<string, string>
  /** The times at which the files were written, oldest first. */
  readonly #writtenAt = new Map<string, number>()
  /** The line of the GETs that wait for memory. */
  readonly #line = new Semaphore(1)
  readonly #rate = new TokenBucket(1_000)
  /**
   * The changes of the folder, one at a time. They take one thread of the pool that also syncs the journal.
   */
  #changes = Promise.resolve()
  #memoryBytes = 0
  #fileNumber = 0
  #isWriting = false
  #isClosed = false
  #timer: Timer | undefined
  #wakeLine = () => {}

  constructor(options: PieceCacheOptions) {
    const { disk, folder, folderBytes } = options
    this.#options = options
    const dispose = (path: string, key: string) => {
      this.#writtenAt.delete(key)
      this.#change(() => disk.remove(path))
    }
    this.#files = new LRUCache({ maxSize: Math.max(1, folderBytes), dispose })
    this.#change(() => disk.removeDirectory(folder)) // a crash has left files that nobody knows
  }

  get memoryBytes(): number {
    return this.#memoryBytes
  }

  get folderBytes(): number {
    return this.#files.calculatedSize
  }

  chunkBytesOf(store: ObjectStore): number {
    const bytes = this.#usesFolder(store) ? CHUNK_BYTES : UNFILED_CHUNK_BYTES
    return Math.min(bytes, Math.floor(this.#options.memory.bytesMax / 8))
  }

  /** Returns how far a reader may load in advance. Without the folder, all of it takes memory. */
  aheadBytesOf(store: ObjectStore): number {
    return CHUNKS_AHEAD * (this.#usesFolder(store) ? CHUNK_BYTES : UNFILED_CHUNK_BYTES)
  }

  /** Resolves when the chunk that is being written can give up its memory. Undefined if there is none. */
  get writing(): Promise<void> | undefined {
    return this.#isWriting ? this.#changes : undefined
  }

  has(chunk: PieceChunk): boolean {
    const key = keyOf(chunk)
    return this.#held.has(key) || this.#files.has(key)
  }

  /** Returns a chunk if it is in memory. The bytes are valid until the caller awaits something. */
  peek(chunk: PieceChunk): Buffer | undefined {
    return this.#held.get(keyOf(chunk))?.buffer
  }

  /** Resolves when the cache has a chunk. Rejects with the error of the store. */
  async load(chunk: PieceChunk): Promise<void> {
    if (this.has(chunk)) return
    const reserve = async () => {
      while (!this.#isClosed && !this.#reserve(chunk, true)) {
        const { promise, resolve } = Promise.withResolvers<void>()
        this.#wakeLine = resolve
        await promise
      }
      this.#requireOpen()
    }
    return this.#loading.get(keyOf(chunk)) ?? this.#get(chunk, this.#line.run(reserve))
  }

  /** Begins to load a chunk that no reader needs yet. Returns false if there is no memory to spare. */
  prefetch(chunk: PieceChunk): Promise<void> | boolean {
    if (this.has(chunk) || this.#loading.has(keyOf(chunk))) return true
    return !this.#isClosed && !this.#line.isBusy && this.#reserve(chunk, false) && this.#get(chunk, undefined)
  }

  /**
   * Returns a part of a chunk, or less if the chunk is damaged. The range counts from the start of the piece.
   * The caller releases the reference.
   */
  async read(
    chunk: PieceChunk,
    { position, length }: ByteRange,
  ): Promise<{ buffer: Buffer; ref: BufferRef }> {
    this.counters.servedBytes += length
    const [key, at] = [keyOf(chunk), position - chunk.position]
    const held = this.#held.get(key)
    const part = held?.buffer.subarray(at, at + length)
    // A small part is copied. Otherwise a client that does not read its response would keep the whole chunk.
    if (held && part && SHARED_PARTS_MAX * length >= chunk.length) {
      held.ref.retain()
      return { buffer: part, ref: held.ref }
    }
    const ref = this.#options.pool.acquire(length)
    const into = ref.buffer.subarray(0, length)
    const bytes = part ? part.copy(into) : await this.#readFile(key, at, into).catch(() => 0)
    return { buffer: into.subarray(0, bytes), ref }
  }

  /** Notes that a reader has reached the end of a chunk, so that its memory is free for others. */
  markRead(chunk: PieceChunk): void {
    const held = this.#held.get(keyOf(chunk))
    if (held) held.isRead = true
    this.#wakeLine()
  }

  /** Forgets a chunk that is damaged. */
  drop(chunk: PieceChunk): void {
    this.#release(keyOf(chunk))
    this.#files.delete(keyOf(chunk))
  }

  /** Removes the folder. Does not wait for GETs. */
  async close(): Promise<void> {
    this.#isClosed = true
    this.#timer?.cancel()
    for (const key of this.#held.keys()) this.#release(key)
    this.#wakeLine()
    this.#change(() => this.#options.disk.removeDirectory(this.#options.folder))
    await this.#changes
  }

  /** A store that is a folder gains nothing from a second one. */
  #usesFolder(store: ObjectStore): boolean {
    return this.#options.folderBytes > 0 && !store.url.startsWith('file:') && this.#options.hasSpace()
  }

  /**
   * Takes memory for a chunk, if others can give it up. A chunk that is larger than the limit is held alone.
   */
  #reserve(chunk: PieceChunk, isNeeded: boolean): boolean {
    const { clock, memory, bytesPerSecond } = this.#options
    const now = clock.mono()
    this.#tickLater()
    if (this.#rate.delayMs(bytesPerSecond(), now) > 0) return false
    // Without the folder, read-ahead stays in memory until it is read, so it gets only half.
    const limit = memory.bytesMax / (isNeeded || this.#usesFolder(chunk.store) ? 2 : 4)
    const fits = () => this.#memoryBytes + costOf(chunk) <= limit || (isNeeded && this.#memoryBytes === 0)
    const keepMs = isNeeded ? KEEP_MS : KEEP_AHEAD_MS
    for (const [key, { isRead, arrivedAt }] of this.#held) {
      if (fits()) break
      if (isRead || this.#files.has(key) || now - arrivedAt >= keepMs) this.#release(key)
    }
    if (!fits()) return false
    this.#count(costOf(chunk))
    this.#rate.record(chunk.length, bytesPerSecond(), now)
    return true
  }

  #get(chunk: PieceChunk, reserving: Promise<void> | undefined): Promise<void> {
    const key = keyOf(chunk)
    const get = async () => {
      await reserving
      const { store, name, position, length } = chunk
      const ref = this.#options.pool.acquire(length)
      const buffer = await store.get(name, { position, length, into: ref.buffer }).catch(error => {
        this.#count(-costOf(chunk))
        throw error
      })
      this.#requireOpen()
      this.counters.gets++
      this.counters.bytes += buffer.length
      const needsFile = this.#usesFolder(store)
      this.#held.set(key, {
        chunk,
        buffer,
        ref,
        arrivedAt: this.#options.clock.mono(),
        isRead: false,
        needsFile,
      })
      this.#tickLater()
      this.#writeNext()
    }
    const loading = get().finally(() => this.#loading.delete(key))
    this.#loading.set(key, loading)
    loading.catch(() => {}) // read-ahead need not wait
    return loading
  }

  #requireOpen(): void {
    if (this.#isClosed) throw new ObjectStoreError('unavailable', 'the broker is shutting down')
  }

  #release(key: string): void {
    const held = this.#held.get(key)
    if (!held) return
    this.#held.delete(key)
    held.ref.release()
    this.#count(-costOf(held.chunk))
  }

  #count(bytes: number): void {
    this.#memoryBytes += bytes
    this.#options.memory.add(bytes)
    if (bytes < 0) this.#wakeLine()
  }

  /** Frees idle memory, removes old files, or all on a nearly full disk, and lets the line try again. */
  #tickLater(): void {
    const { clock, hasSpace } = this.#options
    const tick = () => {
      this.#timer = undefined
      for (const [key, { arrivedAt }] of this.#held)
        if (clock.mono() - arrivedAt >= IDLE_MS) this.#release(key)
      for (const [key, writtenAt] of this.#writtenAt) {
        if (clock.mono() - writtenAt < FILE_MS) break
        this.#files.delete(key)
      }
      if (!hasSpace()) this.#files.clear()
      this.#wakeLine()
      if (this.#held.size > 0 || this.#files.size > 0) this.#tickLater()
    }
    this.#timer ??= clock.after(TICK_MS, tick, 'piece-cache')
  }

  /** Writes the chunks in memory to the folder. If the disk is slower than the readers, some get no file. */
  #writeNext(): void {
    const next = !this.#isWriting && this.#held.entries().find(([, { needsFile }]) => needsFile)
    if (!next) return
    const [key, held] = next
    held.needsFile = false
    held.ref.retain()
    this.#isWriting = true
    this.#change(() =>
      this.#writeFile(key, held).finally(() => {
        held.ref.release()
        this.#isWriting = false
        this.#wakeLine()
        this.#writeNext()
      }),
    )
  }

  async #writeFile(key: string, { chunk, buffer }: Held): Promise<void> {
    const { disk, folder, folderBytes } = this.#options
    if (costOf(chunk) > folderBytes) return
    const path = `${folder}/${this.#fileNumber++}`
    // A log directory that has vanished must not be created again.
    if (!(await disk.exists(folder)) && (await disk.exists(parentOf(folder))))
      await disk.makeDirectory(folder)
    const file = await disk.open(path, { mode: 'replace' })
    try {
      await file.write(0, [buffer]).finally(() => file.close())
    } catch {
      return disk.remove(path)
    }
    this.#files.set(key, path, { size: costOf(chunk) })
    this.#writtenAt.set(key, this.#options.clock.mono())
    if (!this.#isClosed) this.#tickLater()
  }

  async #readFile(key: string, at: number, into: Buffer): Promise<number> {
    const path = this.#files.get(key)
    if (!path) return 0
    const file = await this.#options.disk.open(path, { mode: 'read' })
    return file.read(at, into).finally(() => file.close())
  }

  /** Changes the folder after all earlier changes. A failure only costs a GET later. */
  #change(run: () => Promise<void>): void {
    this.#changes = this.#changes.then(run).catch(() => {})
  }
}

function keyOf({ store, name, position, length }: PieceChunk): string {
  return `${store.url} ${name} ${position} ${length}`
}

function costOf({ length }: ByteRange): number {
  return Math.max(COST_BYTES_MIN, length)
}
