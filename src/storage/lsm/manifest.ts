/**
 * Reads and writes the manifest, the file that lists the tables of the tree. The manifest is a log of edits,
 * and each edit adds and removes tables. `docs/formats/manifest.md` describes the file.
 *
 * The first edit lists all tables. It is written to a new file, which then replaces the old manifest. Later
 * edits are appended and synced.
 *
 * **Torn or corrupted?** If the last edit is unreadable, a crash has torn its write. The edit is then
 * ignored. This loses nothing, because files are removed only after the edit that replaces them is durable.
 * If an edit is unreadable and a valid edit follows it, the file is corrupted, and the tree is not opened. To
 * detect corruption of the last edit as well, an empty edit is written after each durable edit. The next edit
 * overwrites the empty one.
 */

import { crc32c } from '../../base/crc32c.ts'
import {
  CorruptionError,
  type Disk,
  type File,
  hasCode,
  parentOf,
  readIfExists,
  replaceFile,
  withFile,
} from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import { readStoredInt64, writeStoredInt64 } from '../int64.ts'
import { UnknownVersionError } from '../sealed-file.ts'
import type { TableDescription } from './table/table-builder.ts'

export const MANIFEST_NAME = 'manifest'

const MAGIC = 0x4c484d46 // "LHMF"
const VERSION = 1
const HEADER_BYTES = 12
const FIXED_BYTES = 2 + 3 * 8 + 8
const TABLE_FIXED_BYTES = 1 + 8 + 8 + 8
const CHECKED_FROM = 8

export interface ManifestEdit {
  /** Number of the next new file. All existing files have lower numbers. */
  nextNumber: number
  /** Sequence number of the newest operation in any table. */
  lastSequence: number
  /**
   * Sequence number of the first entry of the write-ahead log that is still needed. All earlier entries are
   * also in tables.
   */
  walStart: number
  removed: readonly number[]
  added: readonly (TableDescription & { level: number })[]
}

/** The state of the tree after all edits in the manifest. */
export interface ManifestState {
  nextNumber: number
  lastSequence: number
  walStart: number
  tables: ReadonlyMap<number, TableDescription & { level: number }>
}

export class LsmManifest {
  readonly #disk: Disk
  readonly #path: string
  readonly #bytesMax: number
  /** Undefined until `begin` has been called, and after a rewrite has failed. */
  #file: File | undefined
  #position = 0
  /** The bytes of the file when it was read. Undefined if there was none. */
  #found: Buffer | undefined
  #state: ManifestState
  writtenBytes = 0

  private constructor(disk: Disk, path: string, bytesMax: number, found: Buffer | undefined) {
    this.#disk = disk
    this.#path = path
    this.#bytesMax = bytesMax
    this.#found = found
    this.#state = found ? readManifest(found, path) : EMPTY
  }

  /** Reads the manifest of a folder. Changes nothing. The caller must call `begin` before it adds an edit. */
  static async read(disk: Disk, folder: string, bytesMax: number): Promise<LsmManifest> {
    const path = `${folder}/${MANIFEST_NAME}`
    return new LsmManifest(disk, path, bytesMax, await readIfExists(disk, path))
  }

  /** Reads the manifest of a folder, and begins to change it. */
  static async open(disk: Disk, folder: string, bytesMax: number): Promise<LsmManifest> {
    const manifest = await LsmManifest.read(disk, folder, bytesMax)
    await manifest.begin()
    return manifest
  }

  get isNew(): boolean {
    return this.#found === undefined
  }

  get isBegun(): boolean {
    return this.#file !== undefined
  }

  /**
   * Creates the manifest if it does not exist. Otherwise, replaces its edits with a single edit that lists
   * all tables.
   */
  async begin(): Promise<void> {
    const written = encodeEdit(wholeOf(this.#state), 0)
    if (!this.#found?.equals(written)) await replaceFile(this.#disk, this.#path, written)
    this.#found = written
    this.#file = await this.#disk.open(this.#path, { mode: 'write' })
    this.#position = written.length
  }

  /**
   * Makes durable what was read. After `kill -9`, the file's name or its last edit may be only in the page
   * cache. A start removes tables and segments of the log on their word, so a power cut must not undo them.
   */
  async syncFound(): Promise<void> {
    await withFile(this.#disk, this.#path, 'write', file => file.sync())
    await this.#disk.syncDirectory(parentOf(this.#path))
  }

  /** Keeps a number from being given to a new file. Must be called before `begin`, which records it. */
  reserve(number: number): void {
    if (number >= this.#state.nextNumber) this.#state = { ...this.#state, nextNumber: number + 1 }
  }

  get state(): ManifestState {
    return this.#state
  }

  get bytes(): number {
    return this.#position
  }

  /**
   * Appends an edit, and resolves when the edit is durable. The caller must wait for this before it adds the
   * next edit. If the disk is full, rejects with ENOSPC, and the manifest is unchanged.
   */
  async add(edit: ManifestEdit): Promise<void> {
    const state = apply(this.#state, edit)
    const bytes = encodeEdit(edit, this.#position)
    if (!this.#file || this.#position + bytes.length > this.#bytesMax) await this.#rewrite(state)
    else {
      await this.#file.write(this.#position, [bytes])
      await this.#file.sync().catch(asFatal)
      this.#position += bytes.length
      this.writtenBytes += bytes.length
      await this.#mark(state)
    }
    this.#state = state
  }

  /** Drops the edits so far, which have the first and last keys of removed tables. Fails like `add`. */
  forgetEdits(): Promise<void> {
    return this.#rewrite(this.#state)
  }

  async close(): Promise<void> {
    await this.#file?.close()
  }

  /**
   * Writes an empty edit after the edit that was just added. If that edit is corrupted later, the empty edit
   * shows that the reason is not a torn write. The empty edit need not be durable, and no data is lost if its
   * write fails.
   */
  async #mark(state: ManifestState): Promise<void> {
    const mark = encodeEdit({ ...state, removed: [], added: [] }, this.#position)
    await this.#file!.write(this.#position, [mark]).catch(() => {})
  }

  async #rewrite(state: ManifestState): Promise<void> {
    const bytes = encodeEdit(wholeOf(state), 0)
    // The replacement may fail after the rename. An edit that went to the old file would then be lost.
    const old = this.#file
    this.#file = undefined
    await old?.close()
    await replaceFile(this.#disk, this.#path, bytes)
    this.#file = await this.#disk.open(this.#path, { mode: 'write' })
    this.#position = bytes.length
    this.writtenBytes += bytes.length
  }
}

const EMPTY: ManifestState = { nextNumber: 1, lastSequence: 0, walStart: 0, tables: new Map() }

/**
 * Returns the state after all edits in a file. Throws `CorruptionError` if the file is damaged, and
 * `UnknownVersionError` if its version is unknown.
 */
export function readManifest(bytes: Buffer, path: string): ManifestState {
  let state = EMPTY
  for (const { edit } of readEdits(bytes, path)) state = apply(state, edit)
  return state
}

function* readEdits(bytes: Buffer, path: string): Iterable<{ position: number; edit: ManifestEdit }> {
  let position = 0
  while (position < bytes.length) {
    const end = wholeEnd(bytes, position)
    if (end === undefined) {
      if (position === 0) throw new CorruptionError(path, 0, 'its first edit is unreadable')
      requireNothingAfter(bytes, position, path)
      return
    }
    yield { position, edit: decodeEdit(bytes.subarray(position + HEADER_BYTES, end), path) }
    position = end
  }
  if (position === 0) throw new CorruptionError(path, 0, 'it is empty')
}

export function* describeManifest(bytes: Buffer, path: string): Iterable<DumpLine> {
  for (const { position, edit } of readEdits(bytes, path)) {
    const { nextNumber, lastSequence, walStart, removed, added } = edit
    const text = `edit at ${position}: next table ${nextNumber} last sequence ${lastSequence} log from ${walStart}`
    yield dumpLine('edit', { position, nextNumber, lastSequence, walStart }, text)
    for (const number of removed) yield dumpLine('removed', { number }, `  without ${number}`)
    for (const { number, level, bytes, from, end } of added) {
      const [fromHex, endHex] = [from.toString('hex'), end.toString('hex')]
      const text = `  with ${number} in level ${level}: ${bytes} bytes, keys from ${fromHex} to ${endHex}`
      yield dumpLine('added', { number, level, bytes, fromHex, endHex }, text)
    }
  }
}

function apply(state: ManifestState, edit: ManifestEdit): ManifestState {
  const tables = new Map(state.tables)
  for (const number of edit.removed) tables.delete(number)
  for (const table of edit.added) tables.set(table.number, table)
  const { nextNumber, lastSequence, walStart } = edit
  return { nextNumber, lastSequence, walStart, tables }
}

function wholeOf({ tables, ...state }: ManifestState): ManifestEdit {
  return { ...state, removed: [], added: [...tables.values()] }
}

/** Encodes an edit. The checksum also covers the position of the edit in the file. */
function encodeEdit(edit: ManifestEdit, position: number): Buffer {
  let length = HEADER_BYTES + FIXED_BYTES + edit.removed.length * 8
  for (const { from, end } of edit.added) length += TABLE_FIXED_BYTES + from.length + end.length
  const bytes = Buffer.alloc(length)
  bytes.writeUInt32BE(MAGIC, 0)
  bytes.writeUInt32BE(length - HEADER_BYTES, 8)
  let at = bytes.writeUInt16BE(VERSION, HEADER_BYTES)
  const int64 = (value: number) => {
    writeStoredInt64(bytes, at, value)
    at += 8
  }
  const key = (value: Buffer) => {
    at = bytes.writeUInt32BE(value.length, at)
    bytes.set(value, at)
    at += value.length
  }
  for (const value of [edit.nextNumber, edit.lastSequence, edit.walStart]) int64(value)
  at = bytes.writeUInt32BE(edit.removed.length, at)
  for (const number of edit.removed) int64(number)
  at = bytes.writeUInt32BE(edit.added.length, at)
  for (const table of edit.added) {
    at = bytes.writeUInt8(table.level, at)
    int64(table.number)
    int64(table.bytes)
    key(table.from)
    key(table.end)
  }
  bytes.writeUInt32BE(checksum(bytes, 0, length, position), 4)
  return bytes
}

function decodeEdit(body: Buffer, path: string): ManifestEdit {
  const version = body.readUInt16BE(0)
  if (version !== VERSION) throw new UnknownVersionError(path, version, VERSION)
  let at = 2
  const int64 = () => {
    at += 8
    return readStoredInt64(body, at - 8, path)
  }
  const uint32 = () => {
    at += 4
    return body.readUInt32BE(at - 4)
  }
  const key = () => {
    const length = uint32()
    at += length
    return Buffer.from(body.subarray(at - length, at))
  }
  const [nextNumber, lastSequence, walStart] = [int64(), int64(), int64()]
  const removed = Array.from({ length: uint32() }, int64)
  const added = Array.from({ length: uint32() }, () => {
    const level = body.readUInt8(at++)
    return { level, number: int64(), bytes: int64(), from: key(), end: key() }
  })
  return { nextNumber, lastSequence, walStart, removed, added }
}

/** Returns the end of the edit that begins at `position`, or undefined if no complete edit is there. */
function wholeEnd(bytes: Buffer, position: number): number | undefined {
  if (position + HEADER_BYTES > bytes.length || bytes.readUInt32BE(position) !== MAGIC) return undefined
  const end = position + HEADER_BYTES + bytes.readUInt32BE(position + 8)
  if (end > bytes.length) return undefined
  return checksum(bytes, position, end, position) === bytes.readUInt32BE(position + 4) ? end : undefined
}

function requireNothingAfter(bytes: Buffer, position: number, path: string): void {
  for (let at = position + 1; at + HEADER_BYTES <= bytes.length; at++) {
    if (wholeEnd(bytes, at) === undefined) continue
    throw new CorruptionError(path, position, `an edit is unreadable, but a complete one follows at ${at}`)
  }
}

function checksum(bytes: Buffer, start: number, end: number, position: number): number {
  return crc32c(bytes, start + CHECKED_FROM, end, position)
}

/**
 * Turns the error ENOSPC of a sync into a fatal error. After a failed sync, the contents of the file are
 * unknown, so the caller must not try again.
 */
function asFatal(error: unknown): never {
  throw hasCode(error, 'ENOSPC') ? new Error('the manifest could not be synced', { cause: error }) : error
}
