/**
 * Contains the tests that every implementation of `Disk` must pass. They run with `MemoryDisk`, and with
 * `NodeDisk` in a temporary folder.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type Disk, LockedError, readIfExists, readWhole, replaceFile } from './disk.ts'

interface Subject {
  disk: Disk
  /** Path of an empty folder for the tests. */
  folder: string
  close(): Promise<void>
}

const isWindows = process.platform === 'win32'

const bytes = (value: string) => Buffer.from(value)

export function describeDisk(name: string, open: () => Promise<Subject>): void {
  describe(`${name} as a disk`, () => {
    let subject: Subject
    let disk: Disk
    let fileCount = 0
    beforeAll(async () => {
      subject = await open()
      disk = subject.disk
    })
    afterAll(() => subject.close())
    const inside = (path: string) => `${subject.folder}/${path}`
    const fresh = () => inside(`file-${++fileCount}`)

    test('reads written bytes at any position, and fewer than requested only at the end', async () => {
      const file = await disk.open(fresh(), { mode: 'create' })
      await file.write(0, [bytes('hello')])
      await file.write(3, [bytes('LO world')])
      const into = Buffer.alloc(20, '.')
      expect(await file.read(1, into)).toBe(10)
      expect(into.toString()).toBe('elLO world..........')
      expect(await file.read(11, into)).toBe(0)
      expect(await file.read(500, into)).toBe(0)
      expect(await file.read(0, Buffer.alloc(0))).toBe(0)
      expect(await file.size()).toBe(11)
      await file.close()
    })

    test('readNow reads synchronously, also what preload has only brought into memory', async () => {
      const file = await disk.open(fresh(), { mode: 'create' })
      await file.write(0, [Buffer.alloc(200_000, 'x'), bytes('end')])
      expect(await file.preload(0, 150_000)).toBe(150_000)
      expect(await file.preload(150_000, 150_000)).toBe(50_003)
      expect(await file.preload(300_000, 10)).toBe(0)
      const into = Buffer.alloc(5, '.')
      expect(file.readNow(199_999, into)).toBe(4)
      expect(into.toString()).toBe('xend.')
      await file.close()
      expect(() => file.readNow(0, into)).toThrow(/EBADF/)
    })

    test('writes many parts in order, including empty ones', async () => {
      const file = await disk.open(fresh(), { mode: 'create' })
      const parts = Array.from({ length: 3_000 }, (_, i) => bytes(i % 7 === 0 ? '' : `${i},`))
      await file.write(2, parts)
      const whole = await readWhole(disk, file.path)
      expect(whole.subarray(2).equals(Buffer.concat(parts))).toBe(true)
      await file.write(0, [])
      await file.write(0, [bytes(''), bytes('')])
      await file.write(0, [bytes('')])
      expect(await file.size()).toBe(whole.length)
      await file.close()
    })

    test('isSyncing is true while a sync is in progress', async () => {
      const file = await disk.open(fresh(), { mode: 'create' })
      await file.write(0, [bytes('a')])
      expect(disk.isSyncing).toBe(false)
      const synced = file.sync()
      expect(disk.isSyncing).toBe(true)
      await synced
      expect(disk.isSyncing).toBe(false)
      await file.close()
    })

    test('writeNow writes synchronously', async () => {
      const file = await disk.open(fresh(), { mode: 'create' })
      file.writeNow(0, bytes('now'))
      file.writeNow(3, bytes(''))
      expect((await readWhole(disk, file.path)).toString()).toBe('now')
      await file.close()
    })

    test('fills a gap with zeros', async () => {
      const file = await disk.open(fresh(), { mode: 'create' })
      await file.write(40_000, [bytes('x')])
      const whole = await readWhole(disk, file.path)
      expect(whole.length).toBe(40_001)
      expect(whole.subarray(0, 40_000).every(byte => byte === 0)).toBe(true)
      await file.close()
    })

    test('truncated bytes are zero after the file grows again', async () => {
      const file = await disk.open(fresh(), { mode: 'create' })
      await file.write(0, [Buffer.alloc(50_000, 'x')])
      await file.truncate(3)
      await file.truncate(20_000)
      const whole = await readWhole(disk, file.path)
      expect(whole.length).toBe(20_000)
      expect(whole.subarray(0, 4).toString()).toBe('xxx\0')
      expect(whole.subarray(3).every(byte => byte === 0)).toBe(true)
      await file.close()
    })

    test('exclusive creates a file, and leaves one that exists as it is', async () => {
      const path = fresh()
      const file = await disk.open(path, { mode: 'exclusive' })
      await file.write(0, [bytes('first')])
      await file.close()
      await expect(disk.open(path, { mode: 'exclusive' })).rejects.toMatchObject({ code: 'EEXIST' })
      expect(String(await readWhole(disk, path))).toBe('first')
    })

    test('read and write require a file, create keeps it, and replace empties it', async () => {
      const path = fresh()
      await expect(disk.open(path, { mode: 'read' })).rejects.toMatchObject({ code: 'ENOENT' })
      await expect(disk.open(path, { mode: 'write' })).rejects.toMatchObject({ code: 'ENOENT' })
      await replaceFile(disk, path, bytes('kept'))
      const created = await disk.open(path, { mode: 'create' })
      expect(await created.size()).toBe(4)
      await created.close()
      const replaced = await disk.open(path, { mode: 'replace' })
      expect(await replaced.size()).toBe(0)
      await replaced.close()
      await expect(disk.open(inside('missing/file'), { mode: 'create' })).rejects.toMatchObject({
        code: 'ENOENT',
      })
      const readOnly = await disk.open(path, { mode: 'read' })
      await expect(readOnly.write(0, [bytes('x')])).rejects.toMatchObject({ code: 'EBADF' })
      await readOnly.close()
    })

    test('writes one or several parts with dsync', async () => {
      const file = await disk.open(fresh(), { mode: 'create', dsync: true })
      await file.write(0, [bytes('one ')])
      await file.write(4, [bytes('two '), bytes('three')])
      expect((await readWhole(disk, file.path)).toString()).toBe('one two three')
      expect(() => file.writeNow(0, bytes('x'))).toThrow(/dsync/)
      await file.close()
    })

    test('a closed file rejects every call, and closing waits for pending calls', async () => {
      const file = await disk.open(fresh(), { mode: 'create' })
      const writing = file.write(0, [Buffer.alloc(100_000, 'x')])
      await Promise.all([writing, file.close(), file.close()])
      expect((await readWhole(disk, file.path)).length).toBe(100_000)
      await expect(file.read(0, Buffer.alloc(1))).rejects.toMatchObject({ code: 'EBADF' })
      await expect(file.write(0, [bytes('x')])).rejects.toMatchObject({ code: 'EBADF' })
      await expect(file.sync()).rejects.toMatchObject({ code: 'EBADF' })
      await expect(file.truncate(0)).rejects.toMatchObject({ code: 'EBADF' })
      await expect(file.size()).rejects.toMatchObject({ code: 'EBADF' })
      expect(() => file.writeNow(0, bytes('x'))).toThrow(/EBADF/)
    })

    test('syncs a file and a folder', async () => {
      const file = await disk.open(fresh(), { mode: 'create' })
      await file.write(0, [bytes('x')])
      await file.sync()
      await file.close()
      await disk.syncDirectory(subject.folder)
      if (isWindows) return // it cannot sync folders
      await expect(disk.syncDirectory(inside('missing'))).rejects.toMatchObject({ code: 'ENOENT' })
    })

    test('an open file stays usable after it is renamed or removed', async () => {
      const path = fresh()
      const file = await disk.open(path, { mode: 'create' })
      await file.write(0, [bytes('a')])
      await disk.rename(path, `${path}.moved`)
      await file.write(1, [bytes('b')])
      expect((await readWhole(disk, `${path}.moved`)).toString()).toBe('ab')
      await disk.remove(`${path}.moved`)
      const into = Buffer.alloc(2)
      expect(await file.read(0, into)).toBe(2)
      expect(into.toString()).toBe('ab')
      await file.close()
    })

    test('renames over an existing file, and refuses to rename a missing one', async () => {
      const [from, to] = [fresh(), fresh()]
      await replaceFile(disk, from, bytes('new'))
      await replaceFile(disk, to, bytes('old'))
      await disk.rename(from, to)
      expect((await readWhole(disk, to)).toString()).toBe('new')
      expect(await disk.exists(from)).toBe(false)
      await expect(disk.rename(from, to)).rejects.toMatchObject({ code: 'ENOENT' })
    })

    test('renames a folder with its contents, but not over one that is not empty', async () => {
      await disk.makeDirectory(inside('from/deep'))
      await disk.makeDirectory(inside('full'))
      await replaceFile(disk, inside('from/deep/a'), bytes('a'))
      await replaceFile(disk, inside('full/b'), bytes('b'))
      await expect(disk.rename(inside('from'), inside('full'))).rejects.toMatchObject({
        code: isWindows ? expect.stringMatching(/ENOTEMPTY|EPERM/) : 'ENOTEMPTY',
      })
      await disk.rename(inside('from'), inside('to'))
      expect((await readWhole(disk, inside('to/deep/a'))).toString()).toBe('a')
    })

    test('lists names in order, and removes folders with their contents', async () => {
      await disk.makeDirectory(inside('list/c'))
      await disk.makeDirectory(inside('list'))
      for (const name of ['b', 'a', '10', '9']) await replaceFile(disk, inside(`list/${name}`), bytes(name))
      expect(await disk.list(inside('list'))).toEqual(['10', '9', 'a', 'b', 'c'])
      await disk.removeDirectory(inside('list'))
      await disk.removeDirectory(inside('list'))
      await expect(disk.list(inside('list'))).rejects.toMatchObject({ code: 'ENOENT' })
    })

    test('removes a folder as empty only if it is', async () => {
      const folder = fresh()
      await disk.makeDirectory(`${folder}/inner`)
      await expect(disk.removeEmptyDirectory(folder)).rejects.toMatchObject({ code: 'ENOTEMPTY' })
      await disk.removeEmptyDirectory(`${folder}/inner`)
      expect(await disk.list(folder)).toEqual([])
      await expect(disk.removeEmptyDirectory(`${folder}/inner`)).rejects.toMatchObject({ code: 'ENOENT' })
    })

    test('distinguishes files and folders', async () => {
      const path = fresh()
      await replaceFile(disk, path, bytes('x'))
      expect(await disk.exists(path)).toBe(true)
      expect(await disk.exists(subject.folder)).toBe(true)
      expect(await disk.exists(inside('nothing'))).toBe(false)
      await expect(disk.list(path)).rejects.toMatchObject({ code: 'ENOTDIR' })
      await expect(disk.makeDirectory(path)).rejects.toMatchObject({ code: 'EEXIST' })
      // Windows opens a folder like a file, and refuses only the write.
      if (!isWindows)
        await expect(disk.open(subject.folder, { mode: 'write' })).rejects.toMatchObject({ code: 'EISDIR' })
      await expect(disk.remove(inside('nothing'))).rejects.toMatchObject({ code: 'ENOENT' })
      expect(await readIfExists(disk, inside('nothing'))).toBeUndefined()
    })

    test('returns free and total space', async () => {
      const { availableBytes, totalBytes } = await disk.space(subject.folder)
      expect(totalBytes).toBeGreaterThan(0)
      expect(availableBytes).toBeGreaterThan(0)
      expect(availableBytes).toBeLessThanOrEqual(totalBytes)
    })

    test('allows one lock per folder, and names its holder in the error', async () => {
      await disk.makeDirectory(inside('locked'))
      const lock = await disk.lock(inside('locked'), 'broker 1')
      const refused = await disk.lock(inside('locked'), 'broker 2').catch(error => error)
      expect(refused).toBeInstanceOf(LockedError)
      expect(refused.message).toMatch(/locked is in use by broker 1/)
      await lock.release()
      await lock.release()
      const next = await disk.lock(inside('locked'), 'broker 2')
      await lock.release()
      await expect(disk.lock(inside('locked'), 'broker 3')).rejects.toThrow(/broker 2/)
      await next.release()
      await expect(disk.lock(inside('missing'), 'broker 1')).rejects.toMatchObject({ code: 'ENOENT' })
    })

    test('allows several readers to share a lock, which keeps out writers', async () => {
      await disk.makeDirectory(inside('shared'))
      const readers = ['reader 1', 'reader 2'].map(name =>
        disk.lock(inside('shared'), name, { isShared: true }),
      )
      const [first, second] = await Promise.all(readers)
      await first!.release()
      await expect(disk.lock(inside('shared'), 'writer')).rejects.toThrow(LockedError)
      await second!.release()
      const writer = await disk.lock(inside('shared'), 'writer')
      await expect(disk.lock(inside('shared'), 'reader 3', { isShared: true })).rejects.toThrow(/by writer/)
      await writer.release()
    })
  })
}
