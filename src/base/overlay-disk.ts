/**
 * A disk that leaves all files as they are. It shows the files of another disk, and keeps every change in
 * memory. So code that completes or repairs files when it opens them can also be used to read them only.
 *
 * ```txt
 *  upper (memory)       ▒▒    ▒    ▒▒▒▒   changed pages, new files, removed names
 *  lower (a disk)   ▒▒▒▒▒▒▒▒▒▒▒▒▒▒▒       is only read
 * ```
 *
 * Nobody may change the files of the lower disk meanwhile.
 */
import type { DirectoryLock, Disk, DiskSpace, File, FileOpenOptions, LockOptions } from './disk.ts'
import { systemError } from './memory/disk-faults.ts'

const PAGE_BYTES = 4_096

/** Calls `work` with an overlay of a disk, and then drops all that it has changed. */
export async function withOverlay<Result>(
  disk: Disk,
  work: (overlay: Disk) => Promise<Result>,
): Promise<Result> {
  const overlay = new OverlayDisk(disk)
  return work(overlay).finally(() => overlay.close())
}

export class OverlayDisk implements Disk {
  readonly #lower: Disk
  /** The files that were changed, created or removed. Removed files are null. */
  readonly #upper = new Map<string, Layers | null>()

  readonly #newFolders = new Set<string>()
  /** The open files of the lower disk, including those that were replaced or removed since. */
  readonly #opened: File[] = []

  constructor(lower: Disk) {
    this.#lower = lower
  }

  get isSyncing(): boolean {
    return this.#lower.isSyncing
  }

  absolute(path: string): string {
    return this.#lower.absolute(path)
  }

  async open(path: string, { mode }: FileOpenOptions): Promise<File> {
    let layers = this.#upper.get(path)
    const isMissing = layers === null || (!layers && !(await this.#lower.exists(path)))
    if (isMissing && (mode === 'read' || mode === 'write')) throw systemError('ENOENT', 'open', path)
    if (!isMissing && mode === 'exclusive') throw systemError('EEXIST', 'open', path)
    if (!layers && mode === 'read') return this.#lower.open(path, { mode })
    if (!layers || mode === 'replace') {
      const isEmpty = isMissing || mode === 'replace'
      layers = new Layers(isEmpty ? undefined : await this.#lower.open(path, { mode: 'read' }))
      if (layers.lower) this.#opened.push(layers.lower)
      await layers.measure()
      this.#upper.set(path, layers)
    }
    return new OverlayFile(path, layers)
  }

  async rename(from: string, to: string): Promise<void> {
    const file = (await this.open(from, { mode: 'write' })) as OverlayFile
    this.#upper.set(to, file.layers)
    this.#upper.set(from, null)
  }

  async remove(path: string): Promise<void> {
    if (!(await this.exists(path))) throw systemError('ENOENT', 'unlink', path)
    this.#upper.set(path, null)
  }

  async removeDirectory(path: string): Promise<void> {
    for (const name of await this.list(path)) this.#upper.set(`${path}/${name}`, null)
  }

  async removeEmptyDirectory(path: string): Promise<void> {
    if ((await this.list(path)).length > 0) throw systemError('ENOTEMPTY', 'rmdir', path)
  }

  async list(path: string): Promise<string[]> {
    const isLower = !this.#newFolders.has(path) || (await this.#lower.exists(path))
    const names = new Set(isLower ? await this.#lower.list(path) : [])
    for (const [file, layers] of this.#upper) {
      const name = file.slice(path.length + 1)
      if (!file.startsWith(`${path}/`) || name.includes('/')) continue
      if (layers) names.add(name)
      else names.delete(name)
    }
    return [...names].sort()
  }

  async makeDirectory(path: string): Promise<void> {
    this.#newFolders.add(path)
  }

  async exists(path: string): Promise<boolean> {
    if (this.#newFolders.has(path)) return true
    const layers = this.#upper.get(path)
    return layers === undefined ? this.#lower.exists(path) : layers !== null
  }

  async birthTimeOf(path: string): Promise<string | undefined> {
    return this.#upper.has(path) ? undefined : this.#lower.birthTimeOf(path)
  }

  async syncDirectory(): Promise<void> {}

  space(path: string): Promise<DiskSpace> {
    return this.#lower.space(path)
  }

  lock(path: string, holder: string, options: LockOptions = {}): Promise<DirectoryLock> {
    return this.#lower.lock(path, holder, { ...options, isShared: true })
  }

  /** Closes the files of the lower disk. */
  async close(): Promise<void> {
    await Promise.all(this.#opened.splice(0).map(file => file.close()))
  }
}

/** The contents of a file: pages in memory over a file of the lower disk. */
class Layers {
  readonly lower: File | undefined
  readonly #pages = new Map<number, Buffer>()
  /** Number of bytes that are still visible in the lower file. */
  #lowerBytes = 0
  size = 0

  constructor(lower: File | undefined) {
    this.lower = lower
  }

  async measure(): Promise<void> {
    this.#lowerBytes = (await this.lower?.size()) ?? 0
    this.size = this.#lowerBytes
  }

  /** Covers the bytes that `into` has from the lower file with the changed ones. */
  finish(position: number, into: Uint8Array, lowerLength: number): number {
    const length = Math.max(0, Math.min(into.length, this.size - position))
    into.fill(0, Math.min(lowerLength, length), length)
    for (let done = 0; done < length;) {
      const inPage = (position + done) % PAGE_BYTES
      const count = Math.min(PAGE_BYTES - inPage, length - done)
      const page = this.#pages.get((position + done - inPage) / PAGE_BYTES)
      if (page) into.set(page.subarray(inPage, inPage + count), done)
      done += count
    }
    return length
  }

  /** Returns the part of `into` that is read from the lower file. */
  lowerPart(position: number, into: Uint8Array): Uint8Array {
    return into.subarray(0, Math.max(0, Math.min(into.length, this.#lowerBytes - position)))
  }

  write(position: number, bytes: Uint8Array): void {
    for (let done = 0; done < bytes.length;) {
      const inPage = (position + done) % PAGE_BYTES
      const count = Math.min(PAGE_BYTES - inPage, bytes.length - done)
      const [start, part] = [position + done - inPage, bytes.subarray(done, done + count)]
      const isNew = !this.#pages.has(start / PAGE_BYTES)
      const page = this.#pageAt(start)
      // Recovery writes many bytes again as they are. They need no memory.
      if (isNew && page.subarray(inPage, inPage + count).equals(part)) this.#pages.delete(start / PAGE_BYTES)
      else page.set(part, inPage)
      done += count
    }
    this.size = Math.max(this.size, position + bytes.length)
  }

  truncate(size: number): void {
    const inPage = size % PAGE_BYTES
    if (size < this.size) {
      if (inPage > 0) this.#pageAt(size - inPage).fill(0, inPage)
      for (const number of this.#pages.keys()) if (number * PAGE_BYTES >= size) this.#pages.delete(number)
    }
    this.#lowerBytes = Math.min(this.#lowerBytes, size)
    this.size = size
  }

  /**
   * Returns the changed page that begins at this position. If there is none, copies it from the lower file.
   */
  #pageAt(position: number): Buffer {
    const number = position / PAGE_BYTES
    let page = this.#pages.get(number)
    if (!page) {
      page = Buffer.alloc(PAGE_BYTES)
      this.lower?.readNow(position, this.lowerPart(position, page))
      this.#pages.set(number, page)
    }
    return page
  }
}

class OverlayFile implements File {
  readonly path: string
  readonly layers: Layers

  constructor(path: string, layers: Layers) {
    this.path = path
    this.layers = layers
  }

  async read(position: number, into: Uint8Array): Promise<number> {
    const part = this.layers.lowerPart(position, into)
    const length = part.length > 0 ? await this.layers.lower!.read(position, part) : 0
    return this.layers.finish(position, into, length)
  }

  readNow(position: number, into: Uint8Array): number {
    const part = this.layers.lowerPart(position, into)
    const length = part.length > 0 ? this.layers.lower!.readNow(position, part) : 0
    return this.layers.finish(position, into, length)
  }

  async preload(position: number, bytes: number): Promise<number> {
    await this.layers.lower?.preload(position, bytes)
    return Math.max(0, Math.min(bytes, this.layers.size - position))
  }

  async write(position: number, parts: readonly Uint8Array[]): Promise<void> {
    for (const part of parts) {
      this.layers.write(position, part)
      position += part.length
    }
  }

  writeNow(position: number, bytes: Uint8Array): void {
    this.layers.write(position, bytes)
  }

  async sync(): Promise<void> {}

  async truncate(size: number): Promise<void> {
    this.layers.truncate(size)
  }

  async size(): Promise<number> {
    return this.layers.size
  }

  /** Does nothing, because the layers may have other users. `OverlayDisk.close` closes the lower file. */
  async close(): Promise<void> {}
}
