/**
 * Keeps objects as the files of a folder, which several brokers may share.
 *
 *     ROOT/a/b/c                      the object a/b/c
 *     ROOT/.uploads/<time>-<random>   a PUT in progress. It is synced, and then renamed
 *
 * `.uploads` is never removed, so the root of a store that was ever written to is not empty. An empty or
 * missing root is therefore a volume that is not mounted. Such a store rejects every call. It neither reports
 * its objects as missing, nor writes files that the volume would hide when it comes back.
 */

import {
  hasCode,
  isIgnoredFile,
  makeDurableDirectory,
  parentOf,
  removeIfExists,
  syncParents,
} from '../disk.ts'
import { findPermissionAdvice } from '../file-permission.ts'
import { Semaphore } from '../semaphore.ts'
import type { World } from '../world.ts'
import { type ByteRange, type ListedObject, type ObjectStore, ObjectStoreError } from './object-store.ts'
import { groupBuffers, type ObjectStoreCall, ObjectStoreCalls } from './object-store-calls.ts'

const UPLOADS = '.uploads'
/** An upload of this age was left by a crash. If it was not, it only fails, and is repeated. */
const ABANDONED_MS = 3_600_000
/** A file system that hangs holds a thread of Node's pool for each call. The logs need the other threads. */
const RUNNING_MAX = 3
const WAITING_MAX = 10_000
/** Each write is synced before the next. On a shared disk, producers would wait behind one large sync. */
const WRITE_BYTES = 4 << 20

export interface FolderObjectStoreOptions {
  readonly timeoutMs: number
  /** Returns whether nothing is known to be in the store. Only then may an empty root be a new store. */
  isUnused(): boolean
}

interface Listing {
  readonly prefix: string
  readonly after: string
  readonly call: ObjectStoreCall
}

export class FolderObjectStore implements ObjectStore {
  readonly url: string
  readonly #world: Pick<World, 'clock' | 'disk' | 'random'>
  readonly #root: string
  readonly #options: FolderObjectStoreOptions
  readonly #calls: ObjectStoreCalls
  readonly #running = new Semaphore(RUNNING_MAX)
  #unfinished = 0
  #wasMounted = false
  #isRootDurable = false
  #sweptMs = -Infinity

  constructor(
    world: Pick<World, 'clock' | 'disk' | 'random'>,
    root: string,
    options: FolderObjectStoreOptions,
  ) {
    this.url = `file://${root.startsWith('/') ? '' : '/'}${root}`
    this.#world = world
    this.#root = root
    this.#options = options
    this.#calls = new ObjectStoreCalls(world.clock, options.timeoutMs)
  }

  put(name: string, parts: readonly Buffer[]): Promise<void> {
    const { clock, disk, random } = this.#world
    return this.#run('PUT', name, async call => {
      const path = this.#pathOf(name)
      await this.#prepareUploads()
      const upload = `${this.#root}/${UPLOADS}/${clock.wall()}-${random.bytes(8).toString('hex')}`
      try {
        await this.#write(upload, parts, call)
        await this.#move(upload, path)
      } catch (error) {
        await removeIfExists(disk, upload).catch(() => {})
        throw error
      }
      // A folder that exists need not be durable: another call may have created it a moment ago.
      for (const folder of this.#foldersOf(path)) await disk.syncDirectory(folder)
    })
  }

  get(name: string, range?: ByteRange): Promise<Buffer> {
    return this.#run('GET', name, async () => {
      const file = await unlessAbsent(this.#world.disk.open(this.#pathOf(name), { mode: 'read' }))
      if (!file) {
        await this.#requireMounted()
        throw new ObjectStoreError('missing', `${this.url}/${name} does not exist`)
      }
      try {
        const { position, length } = range ?? { position: 0, length: Infinity }
        const bytes =
          range?.into?.subarray(0, length) ??
          Buffer.allocUnsafeSlow(Math.max(0, Math.min(length, (await file.size()) - position)))
        return bytes.subarray(0, await file.read(position, bytes))
      } finally {
        await file.close()
      }
    })
  }

  list(prefix: string, limit: number, after = ''): Promise<ListedObject[]> {
    return this.#run('LIST', prefix, async call => {
      const folder = prefix.slice(0, prefix.lastIndexOf('/') + 1)
      if (folder) this.#pathOf(folder.slice(0, -1))
      const found: ListedObject[] = []
      const entries = (await this.#entriesOf(folder.slice(0, -1))) ?? []
      for await (const object of this.#walk(folder, entries, { prefix, after, call })) {
        if (found.push(object) >= limit) return found
      }
      await this.#requireMounted()
      return found
    })
  }

  delete(name: string): Promise<void> {
    const { disk } = this.#world
    return this.#run('DELETE', name, async () => {
      const path = this.#pathOf(name)
      if (!(await this.#requireMounted())) return
      await removeIfExists(disk, path)
      for (const folder of this.#foldersOf(path)) {
        const remove = () => unlessAbsent(disk.removeEmptyDirectory(folder)).then(() => true)
        const isGone = folder !== this.#root && (await remove().catch(() => false))
        if (!isGone) return void (await unlessAbsent(disk.syncDirectory(folder)))
      }
    })
  }

  close(): void {
    this.#calls.close()
  }

  #run<T>(method: string, name: string, work: (call: ObjectStoreCall) => Promise<T>): Promise<T> {
    const what = `${method} ${this.url}/${name}`
    return this.#calls.run(what, async call => {
      try {
        if (++this.#unfinished > WAITING_MAX)
          throw new Error('too many operations are waiting for the file system')
        return await this.#running.run(() => {
          call.signal.throwIfAborted()
          return work(call)
        })
      } catch (cause) {
        if (cause instanceof ObjectStoreError) throw cause
        const isRefused = ['EACCES', 'EPERM', 'EROFS', 'ENOTDIR'].some(code => hasCode(cause, code))
        const message = [what, (cause as Error).message, findPermissionAdvice(cause) ?? []].flat().join(': ')
        throw new ObjectStoreError(isRefused ? 'refused' : 'unavailable', message, { cause })
      } finally {
        this.#unfinished--
      }
    })
  }

  #pathOf(name: string): string {
    const parts = name.split('/')
    if (parts[0] === UPLOADS || parts.some(part => /^\.{0,2}$|[\\\0]/.test(part)))
      throw new ObjectStoreError(
        'refused',
        `${JSON.stringify(name)} is not a valid object name in ${this.url}`,
      )
    return `${this.#root}/${name}`
  }

  /** Yields the folders above a file, up to the root. */
  *#foldersOf(path: string): Generator<string> {
    for (let folder = parentOf(path); folder.length >= this.#root.length; folder = parentOf(folder))
      yield folder
  }

  /** Returns false if the store is new. Throws if its root is empty although it should not be. */
  async #requireMounted(): Promise<boolean> {
    const names = (await this.#entriesOf('')) ?? []
    const isMounted = !names.every(isIgnoredFile)
    this.#wasMounted ||= isMounted
    if (isMounted || (!this.#wasMounted && this.#options.isUnused())) return isMounted
    const remedy = `mount its volume or, to start with an empty object store, create the directory ${UPLOADS} in it`
    throw new ObjectStoreError('refused', `${this.url} is missing or empty: ${remedy}`)
  }

  /** Creates the folder of the uploads, and from time to time removes what crashes have left there. */
  async #prepareUploads(): Promise<void> {
    const { clock, disk } = this.#world
    const uploads = `${this.#root}/${UPLOADS}`
    if (!(await disk.exists(uploads))) {
      await this.#requireMounted()
      await makeDurableDirectory(disk, uploads)
    } else if (!this.#isRootDurable) await syncParents(disk, uploads) // its creator may have been killed
    this.#isRootDurable = true
    this.#wasMounted = true
    if (clock.mono() - this.#sweptMs < ABANDONED_MS) return
    this.#sweptMs = clock.mono()
    for (const name of await disk.list(uploads)) {
      const isAbandoned = Math.abs(clock.wall() - Number.parseInt(name, 10)) >= ABANDONED_MS
      if (isAbandoned) await removeIfExists(disk, `${uploads}/${name}`)
    }
  }

  async #write(path: string, parts: readonly Buffer[], { signal, progress }: ObjectStoreCall): Promise<void> {
    const file = await this.#world.disk.open(path, { mode: 'exclusive' })
    try {
      let position = 0
      for (const group of groupBuffers(parts, WRITE_BYTES)) {
        if (position > 0) await file.sync()
        signal.throwIfAborted()
        await file.write(position, group)
        // After an abort, the caller may have reused the memory during the write.
        signal.throwIfAborted()
        for (const { length } of group) position += length
        progress()
      }
      await file.sync()
    } finally {
      await file.close()
    }
  }

  /** Renames a file. Tries again if a DELETE has removed the new folder, which was still empty. */
  async #move(from: string, to: string): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#world.disk.makeDirectory(parentOf(to))
        return await this.#world.disk.rename(from, to)
      } catch (error) {
        // With EEXIST, the folder was removed between the attempt to create it and the look at it.
        if (!(hasCode(error, 'ENOENT') || hasCode(error, 'EEXIST')) || attempt === 3) throw error
      }
    }
  }

  /** Returns the names in a folder, or undefined if there is no such folder. */
  #entriesOf(name: string): Promise<string[] | undefined> {
    return unlessAbsent(this.#world.disk.list(name ? `${this.#root}/${name}` : this.#root))
  }

  /** Yields the objects of a listing that lie below `folder`. It reads only the folders that it reaches. */
  async *#walk(folder: string, entries: string[], listing: Listing): AsyncGenerator<ListedObject> {
    const { disk } = this.#world
    const { prefix, after, call } = listing
    const names = entries
      .filter(name => folder !== '' || (name !== UPLOADS && !isIgnoredFile(name)))
      .map(name => folder + name)
      .filter(name => name.startsWith(prefix) && (`${name}/` > after || after.startsWith(`${name}/`)))
    // S3 sorts whole names, so `a-1/x` precedes `a/x`. That matters only if a name begins the next one.
    for (const [index, name] of names.entries())
      if (names[index + 1]?.startsWith(name) && (await this.#entriesOf(name))) names[index] = `${name}/`
    for (const key of names.sort()) {
      const name = key.replace(/\/$/, '')
      call.signal.throwIfAborted()
      call.progress()
      const inner = await this.#entriesOf(name)
      if (inner) yield* this.#walk(`${name}/`, inner, listing)
      else if (name > after && !isIgnoredFile(name.slice(folder.length))) {
        const file = await unlessAbsent(disk.open(`${this.#root}/${name}`, { mode: 'read' }))
        if (file) yield { name, bytes: await file.size().finally(() => file.close()) }
      }
    }
  }
}

/** Returns the result of a call of the disk, or undefined if its file or folder does not exist. */
function unlessAbsent<T>(result: Promise<T>): Promise<T | undefined> {
  return result.catch(error => {
    if (hasCode(error, 'ENOENT') || hasCode(error, 'ENOTDIR')) return undefined
    throw error
  })
}
