/**
 * Manages the files of the journal. Each file is filled with zeros and synced before its first use. After
 * that, a synced write changes only the file's data. This is fast, because the file system need not allocate
 * blocks or update metadata.
 *
 * A file is free, current or full. Frames, which are groups of entries, are written to the current file. A
 * full file becomes free when a checkpoint has made all its frames unnecessary.
 *
 * In a new folder, the first file is small, so that the broker starts quickly. The next file is created in
 * the background.
 *
 * Nobody reads the journal while the broker runs, so synced frames bypass the page cache if they can.
 *
 * Invariants:
 * - A file gets frames only after the checkpoint lists it with its size. It is listed only when it is durable
 *   with its trailer, and is never shortened or removed while it is listed. So a listed file that is missing
 *   or shorter is damage, and never the result of a crash.
 * - While a write bypasses the page cache, no other write to its file is under way or unsynced. Otherwise the
 *   operating system could write a cached page over a newer frame.
 * - Only frames that a checkpoint has made unnecessary are erased, and no frame is written to a file during
 *   its erasure. The trailer stays.
 */
import { PAGE_BYTES } from '../../base/aligned-buffer.ts'
import { type Disk, type File, hasCode, parentOf } from '../../base/disk.ts'
import { alignedTo, SECTOR_BYTES } from '../frame.ts'
import { FrameBuffer, type FramePlace } from './frame-buffer.ts'
import type { LogIdentity } from './journal-entry.ts'
import { JournalLayers } from './journal-layers.ts'
import { END_MARK, type JournalSizes, TRAILER_BYTES } from './journal-trailer.ts'

/** Name of the journal's folder in a log directory. */
export const JOURNAL_FOLDER = 'journal'
const FIRST_FILE_BYTES = 1 << 20
/**
 * Linux caches a file in folios as large as the writes that created them, and each later synced write visits
 * all blocks of its folio. With 1 MiB, that was a fifth of a small write's CPU time.
 */
const ZEROS_BYTES = 64 << 10

interface JournalFile {
  name: string
  sizeBytes: number
  /** Handle for writes that become durable only with a later sync. */
  plain: File
  /** Handle for synced writes (O_DSYNC). Each write is durable when its promise resolves. */
  dsync: File | undefined
  /**
   * The same with O_DIRECT. If it is supported, it replaces `dsync` when the journal switches to the file.
   */
  direct?: File | undefined
  /** Sequence number of the last frame that was written to this file since startup; 0 if there is none. */
  lastSequence: number
  readonly layers: JournalLayers
  erasing?: Promise<void> | undefined
}

export interface JournalFilesOptions {
  fileBytes: number
  filesMax: number
  /** The listed files that the start has found intact. */
  intact: JournalSizes
  /** For each listed file, the position from which the start has found only zeros and the trailer. */
  used: JournalSizes
  /** Stores `sizes` in the checkpoint. Must not wait for the journal. */
  storeSizes: () => Promise<void>
}

export class JournalFiles {
  readonly #disk: Disk
  readonly #folder: string
  readonly #fileBytes: number
  readonly #filesMax: number
  readonly #firstBytes: number
  readonly #storeSizes: () => Promise<void>
  readonly #used: JournalSizes
  /** While this is true, a file with deleted records is erased before it is used again. */
  isErasing = false
  #sizes: JournalSizes
  /** The value of `#sizes` that the checkpoint is known to have. */
  #storedSizes: JournalSizes
  readonly #free: JournalFile[] = []
  readonly #full: JournalFile[] = []
  #current: JournalFile | undefined
  /** True if the next frame must go to another file, although the current one has room. */
  #isEnding = false
  #position = 0
  #releasedSequence = 0
  readonly #buffer = new FrameBuffer()
  #numberOfFiles = 0
  #nextNumber = 0
  /** Files with unsynced writes. */
  readonly #unsynced = new Set<File>()
  #syncing = Promise.resolve()
  #preparing: Promise<void> | undefined
  /** Set until the witness is written. */
  #witnessing: Promise<void> | undefined
  #lastDirectWrite: Promise<void> | undefined
  #advancing: Promise<void> | undefined
  #wakeWaiter: (() => void) | undefined
  #failure: Error | undefined

  constructor(disk: Disk, folder: string, options: JournalFilesOptions) {
    this.#disk = disk
    this.#folder = folder
    this.#fileBytes = alignedTo(SECTOR_BYTES, options.fileBytes)
    this.#filesMax = options.filesMax
    this.#firstBytes = Math.min(FIRST_FILE_BYTES, this.#fileBytes)
    this.#storeSizes = options.storeSizes
    this.#used = options.used
    const kept = Object.entries(options.intact).filter(([, sizeBytes]) => sizeBytes >= this.#firstBytes)
    this.#sizes = Object.fromEntries(kept)
    this.#storedSizes = this.#sizes
  }

  /** The files that each checkpoint must list. */
  get sizes(): JournalSizes {
    return this.#sizes
  }

  /**
   * Opens the existing files and marks them as free. Call this only after a checkpoint has made their frames
   * unnecessary, because new frames will overwrite them.
   */
  async open(): Promise<void> {
    await this.#disk.makeDirectory(this.#folder)
    await this.#disk.syncDirectory(parentOf(this.#folder))
    this.#numberOfFiles = Object.keys(this.#sizes).length
    for (const name of await listJournalFiles(this.#disk, this.#folder)) {
      this.#nextNumber = journalFileNumber(name)! + 1
      const file = await this.#reopen(name)
      if (name in this.#sizes) this.#free.push(file)
      else if (file.sizeBytes >= this.#firstBytes && this.#numberOfFiles < this.#filesMax) {
        await extend(file.plain, file.sizeBytes - TRAILER_BYTES, file.sizeBytes)
        this.#free.push(file)
        this.#numberOfFiles++
      } else {
        // The file is removed for one of two reasons: a crash interrupted its creation, or the maximum number
        // of files is now lower than before.
        await this.#remove(file)
      }
    }
    // If files already exist, the folder is synced to make their names durable. The process that created the
    // files may have been killed before it synced the folder.
    if (this.#free.length === 0) this.#free.push(await this.#allocate(this.#firstBytes))
    else await this.#disk.syncDirectory(this.#folder)
    await this.#list(this.#free)
    this.#use(this.#free.shift()!)
  }

  /** Resolves when the checkpoint lists these files with their present sizes. */
  async #list(files: readonly JournalFile[]): Promise<void> {
    if (files.every(({ name, sizeBytes }) => this.#storedSizes[name] === sizeBytes)) return
    const sizes = { ...this.#sizes, ...Object.fromEntries(files.map(file => [file.name, file.sizeBytes])) }
    this.#sizes = sizes
    await this.#storeSizes()
    this.#storedSizes = sizes
  }

  async #reopen(name: string): Promise<JournalFile> {
    const path = `${this.#folder}/${name}`
    const plain = await this.#disk.open(path, { mode: 'write' })
    const sizeBytes = this.#sizes[name] ?? Math.floor((await plain.size()) / SECTOR_BYTES) * SECTOR_BYTES
    const dsync = await this.#disk.open(path, { mode: 'write', dsync: true })
    const layers = new JournalLayers(this.#used[name] ?? sizeBytes - TRAILER_BYTES)
    return { name, sizeBytes, plain, dsync, lastSequence: 0, layers }
  }

  async #remove(file: JournalFile): Promise<void> {
    await file.plain.close()
    await file.dsync?.close()
    await this.#disk.remove(`${this.#folder}/${file.name}`)
  }

  /**
   * Rejects if somebody has deleted the files. Writes to a deleted file succeed, but the next start would not
   * find them.
   */
  async requirePresent(): Promise<void> {
    const path = this.#current && `${this.#folder}/${this.#current.name}`
    // Other errors, such as too many open files, prove nothing.
    if (!path || (await this.#disk.exists(path).catch(() => true))) return
    throw new Error(`${path} was deleted while the broker was running`)
  }

  get position(): number {
    return this.#position
  }

  /** Where the witness of the current file belongs. Undefined while the journal waits for a file. */
  get witnessPosition(): number | undefined {
    return this.#current && roomOf(this.#current)
  }

  writeWitness(witness: Uint8Array): Promise<void> {
    const file = this.#current!
    const position = roomOf(file)
    const write = () => writeThroughCache(file, position, witness)
    this.#witnessing = (this.#lastDirectWrite?.then(write) ?? write()).finally(() => {
      this.#witnessing = undefined
    })
    return this.#witnessing
  }

  /** Whether the journal and the logs may write synchronously. */
  get mayWriteNow(): boolean {
    return !this.#disk.isHeld
  }

  /** Writes a frame. The next call of `syncUnsynced` makes the frame durable. */
  async writeUnsynced({ start, pages }: FramePlace): Promise<void> {
    const { plain } = this.#current!
    await plain.write(start, [pages])
    // The file is added only after the write. A sync that begins during the write removes all files from this
    // set, but may not make the new frame durable.
    this.#unsynced.add(plain)
  }

  /**
   * Writes a frame synchronously, which blocks the event loop. The next call of `syncUnsynced` makes the
   * frame durable.
   */
  writeUnsyncedNow({ start, pages }: FramePlace): void {
    const { plain } = this.#current!
    plain.writeNow(start, pages)
    this.#unsynced.add(plain)
  }

  /** Writes a frame, and resolves when it is durable. All earlier frames must be durable already. */
  writeSynced({ start, pages }: FramePlace): Promise<void> {
    const file = this.#current!
    const { direct } = file
    if (!direct || this.#witnessing || pages.length % PAGE_BYTES !== 0)
      return writeThroughCache(file, start, pages)
    this.#lastDirectWrite = direct.write(start, [pages]).catch(async error => {
      if (!hasCode(error, 'EINVAL')) throw error
      file.direct = undefined // the disk has larger blocks, for example
      await direct.close()
      await writeThroughCache(file, start, pages)
    })
    return this.#lastDirectWrite
  }

  /** True if at least half of the files are full and wait for a checkpoint. */
  get isUnderPressure(): boolean {
    return this.#full.length * 2 >= this.#filesMax
  }

  /** Size of the journal when all its files exist. */
  get capacityBytes(): number {
    return this.#filesMax * this.#fileBytes
  }

  /** About how many bytes can be written before all files are full. */
  get freeBytes(): number {
    const used = this.#full.length * this.#fileBytes + (this.#current ? this.#position : 0)
    return Math.max(0, this.capacityBytes - used)
  }

  get bytes(): number {
    return this.#all.reduce((bytes, file) => bytes + file.sizeBytes, 0)
  }

  get #all(): JournalFile[] {
    return [...this.#free, ...this.#full, ...(this.#current ? [this.#current] : [])]
  }

  hasRoom(frameBytes: number): boolean {
    return (
      this.#current !== undefined && !this.#isEnding && this.#position + frameBytes <= roomOf(this.#current)
    )
  }

  /** Reserves space for the next frame in the current file. The memory of the previous frame is reused. */
  take(frameBytes: number, sequence: number): FramePlace {
    const file = this.#current!
    const position = this.#position
    this.#position += frameBytes
    file.lastSequence = sequence
    file.layers.extendTo(this.#position)
    if (this.#position > file.sizeBytes / 2) this.#prepareNext()
    return this.#buffer.place(position, frameBytes, roomOf(file))
  }

  /** Notes that the frame which was taken last has records of a log from this offset on. */
  recordBatches(log: LogIdentity, offset: number): void {
    this.#current!.layers.add(log, offset)
  }

  /** Notes that records of a log below this offset were deleted. */
  markDeleted(log: LogIdentity, endOffset: number): void {
    if (this.#disk.durability === 'none') return // there are no files that anybody could read
    for (const file of this.#all) file.layers.markDeleted(log, endOffset)
  }

  /** Whether any file may have deleted records. */
  get hasDeleted(): boolean {
    return this.#all.some(file => file.layers.hasDeleted)
  }

  get hasDeletedInFull(): boolean {
    return this.#full.some(file => file.layers.hasDeleted)
  }

  /**
   * Lets the next frame begin another file, if the current one may have deleted records. Returns false if
   * it has none, or if the disk has no room for another file.
   */
  async endUseIfDeleted({ mayAllocate }: { mayAllocate: boolean }): Promise<boolean> {
    const file = this.#current
    if (!file?.layers.hasDeleted) return false
    if (mayAllocate) this.#prepareNext()
    await this.#preparing
    const hasNext = this.#free.some(({ name }) => name in this.#storedSizes)
    if (file !== this.#current || !hasNext) return false
    this.#isEnding = true
    return true
  }

  /** Overwrites the deleted records in the free files with zeros. */
  async eraseFree(): Promise<void> {
    for (const file of [...this.#free]) if (this.#free.includes(file)) await erase(file)
  }

  /** Does the same in all files that the last checkpoint does not need. No frame may follow. */
  async eraseAtEnd(): Promise<void> {
    await this.#witnessing
    for (const file of this.#all) if (file.lastSequence <= this.#releasedSequence) await erase(file)
  }

  /**
   * Makes all earlier writes durable. Also waits for syncs that are already running, because they may cover
   * some of these writes.
   */
  async syncUnsynced(): Promise<void> {
    const files = [...this.#unsynced]
    this.#unsynced.clear()
    // The result is dropped, because it would contain the results of all earlier syncs.
    this.#syncing = Promise.all([this.#syncing, ...files.map(file => file.sync())]).then(() => {})
    await this.#syncing
  }

  /**
   * Switches to another file that has room for a frame of `frameBytes` bytes. If all files are full, waits
   * until a checkpoint frees one. Rejects with ENOSPC if the disk has no room for another file; the caller
   * can then try again.
   */
  advance(frameBytes: number): Promise<void> {
    this.#advancing = this.#advance(frameBytes)
    return this.#advancing
  }

  async #advance(frameBytes: number): Promise<void> {
    if (this.#current) this.#full.push(this.#current)
    this.#current = undefined
    for (;;) {
      await this.#preparing
      if (this.#failure) throw this.#failure
      const next = this.#free.find(file => roomOf(file) >= frameBytes)
      if (next) {
        await this.#list([next])
        await this.#openDirect(next)
        while (next.erasing || (this.isErasing && next.layers.hasDeleted)) await erase(next)
        this.#free.splice(this.#free.indexOf(next), 1)
        this.#use(next)
        return
      }
      if (this.#numberOfFiles < this.#filesMax) {
        this.#free.push(await this.#allocate(Math.max(this.#fileBytes, frameBytes + TRAILER_BYTES)))
      } else if (this.#free.length > 0) {
        await this.#grow(this.#free[0]!, frameBytes + TRAILER_BYTES)
      } else {
        await new Promise<void>(resolve => {
          this.#wakeWaiter = resolve
        })
      }
    }
  }

  async #openDirect(file: JournalFile): Promise<void> {
    const options = { mode: 'write', dsync: true, direct: true } as const
    file.direct ??= await this.#disk.open(file.plain.path, options).catch(() => undefined)
    if (!file.direct) return
    const { dsync } = file
    file.dsync = undefined
    await dsync?.close()
  }

  /** Enlarges a free file, because the next frame is larger than every free file. */
  async #grow(file: JournalFile, sizeBytes: number): Promise<void> {
    await this.#witnessing?.catch(() => {}) // frames will take the place of the old trailer
    await extend(file.plain, file.sizeBytes, sizeBytes)
    file.sizeBytes = sizeBytes
  }

  /**
   * Called after a checkpoint, which has made all frames up to the sequence number `sequence` unnecessary.
   * Marks the full files that contain only such frames as free.
   */
  release(sequence: number): void {
    this.#releasedSequence = sequence
    while (this.#full.length > 0 && this.#full[0]!.lastSequence <= sequence)
      this.#free.push(this.#full.shift()!)
    this.#wake()
  }

  /** Makes `advance` reject from now on, because the journal has failed. */
  fail(error: Error): void {
    this.#failure = error
    this.#wake()
  }

  #wake(): void {
    this.#wakeWaiter?.()
    this.#wakeWaiter = undefined
  }

  async close(): Promise<void> {
    await this.#advancing?.catch(() => {})
    await this.#preparing
    await this.#syncing.catch(() => {})
    await Promise.all(
      this.#all.flatMap(file => [file.plain.close(), file.dsync?.close(), file.direct?.close()]),
    )
  }

  #use(file: JournalFile): void {
    this.#current = file
    this.#position = 0
    this.#isEnding = false
    file.layers.beginUse()
  }

  #prepareNext(): void {
    if (this.#preparing || this.#free.length > 0 || this.#numberOfFiles >= this.#filesMax) return
    this.#preparing = this.#allocate(this.#fileBytes)
      .then(file => {
        this.#free.push(file)
        return this.#list([file])
      })
      .catch(() => {}) // `advance` tries again, and rejects if that fails too
      .finally(() => {
        this.#preparing = undefined
      })
  }

  async #allocate(sizeBytes: number): Promise<JournalFile> {
    this.#numberOfFiles++
    const name = journalFileName(this.#nextNumber++)
    const path = `${this.#folder}/${name}`
    let plain: File | undefined
    try {
      plain = await this.#disk.open(path, { mode: 'replace' })
      await extend(plain, 0, sizeBytes)
      await this.#disk.syncDirectory(this.#folder)
      const dsync = await this.#disk.open(path, { mode: 'write', dsync: true })
      return { name, sizeBytes, plain, dsync, lastSequence: 0, layers: new JournalLayers() }
    } catch (error) {
      this.#numberOfFiles--
      // Errors are ignored here. If the unfinished file cannot be removed, it only wastes disk space.
      await plain?.close().catch(() => {})
      await this.#disk.remove(path).catch(() => {})
      throw error
    }
  }
}

/** Makes a durable write that need not consist of whole pages. */
function writeThroughCache(
  { dsync, plain }: JournalFile,
  position: number,
  bytes: Uint8Array,
): Promise<void> {
  return dsync ? dsync.write(position, [bytes]) : plain.write(position, [bytes]).then(() => plain.sync())
}

/** Returns how many bytes of a file are for frames. */
function roomOf({ sizeBytes }: JournalFile): number {
  return sizeBytes - TRAILER_BYTES
}

/** Fills a file with zeros from a position on, ends it with the end mark, and syncs it. */
async function extend(file: File, from: number, sizeBytes: number): Promise<void> {
  const to = sizeBytes - END_MARK.length
  // The start waits for the first file.
  await writeZeros(file, from, to, sizeBytes <= FIRST_FILE_BYTES ? to - from : ZEROS_BYTES)
  await file.write(to, [END_MARK])
  await file.sync()
}

/** Durably overwrites the deleted records of a file, or joins the erasure that is under way. */
async function erase(file: JournalFile): Promise<void> {
  const { plain, layers } = file
  if (!file.erasing && !layers.hasDeleted) return
  // Even after a failed write, no zeros may wait in the page cache for the next direct write.
  file.erasing ??= layers
    .erase((from, to) => writeZeros(plain, from, to, ZEROS_BYTES).finally(() => plain.sync()))
    .finally(() => {
      file.erasing = undefined
    })
  await file.erasing
}

async function writeZeros(file: File, from: number, to: number, bytesAtOnce: number): Promise<void> {
  const zeros = Buffer.alloc(bytesAtOnce)
  for (let at = from; at < to; at += zeros.length) {
    await file.write(at, [zeros.subarray(0, Math.min(zeros.length, to - at))])
  }
}

function journalFileName(number: number): string {
  return `${String(number).padStart(8, '0')}.journal`
}

function journalFileNumber(name: string): number | undefined {
  const match = /^(\d{8})\.journal$/.exec(name)
  return match ? Number(match[1]) : undefined
}

/** Returns the names of the journal's files, sorted. If the folder does not exist, returns an empty list. */
export async function listJournalFiles(disk: Disk, folder: string): Promise<string[]> {
  if (!(await disk.exists(folder))) return []
  return (await disk.list(folder)).filter(name => journalFileNumber(name) !== undefined)
}
