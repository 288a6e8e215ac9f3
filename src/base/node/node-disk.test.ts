import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, promises } from 'node:fs'
import { chmod, mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { allocatePages, PAGE_BYTES } from '../aligned-buffer.ts'
import { describeDisk } from '../disk.contract.ts'
import { type Disk, hasCode, LockedError, UnlockableError } from '../disk.ts'
import { MemoryDisk } from '../memory/memory-disk.ts'
import { NodeDisk } from './node-disk.ts'
import { withoutFirst } from './node-file.ts'

const run = promisify(execFile)
const temporaryFolder = () => mkdtemp(join(tmpdir(), 'loggerhead-disk-'))

describeDisk('MemoryDisk', async () => ({
  disk: new MemoryDisk({ folders: ['/data'] }),
  folder: '/data',
  close: async () => {},
}))

describe.each([false, true])('with isBlocking: %s,', isBlocking => {
  describeDisk('NodeDisk', async () => {
    const folder = await temporaryFolder()
    return { disk: new NodeDisk({ isBlocking }), folder, close: () => rm(folder, { recursive: true }) }
  })
})

describe('with the rules of Windows,', () => {
  test('a folder is not opened for a sync, and no creation time is trusted', async () => {
    const disk = new NodeDisk({ platform: 'win32' })
    await expect(disk.syncDirectory('/no/such/folder')).resolves.toBeUndefined()
    expect(await disk.birthTimeOf(import.meta.filename)).toBeUndefined()
  })

  test.each([
    ['rename', (disk: Disk, path: string) => disk.rename(path, `${path}.new`)],
    ['unlink', (disk: Disk, path: string) => disk.remove(path)],
    ['rm', (disk: Disk, path: string) => disk.removeDirectory(path)],
  ] as const)('%s is repeated while a virus scanner has the file open', async (name, change) => {
    const folder = await temporaryFolder()
    const path = join(folder, 'scanned')
    await writeFile(path, '')
    const call = vi.spyOn(promises, name).mockRejectedValueOnce(Object.assign(new Error(), { code: 'EPERM' }))
    await change(new NodeDisk({ platform: 'win32' }), path).finally(() => call.mockRestore())
    expect(existsSync(path)).toBe(false)
    await rm(folder, { recursive: true })
  })
})

test('a folder is removed file by file, and its links are not followed', async () => {
  const [folder, other] = [await temporaryFolder(), await temporaryFolder()]
  onTestFinished(() => rm(other, { recursive: true }))
  await mkdir(join(folder, 'inner'))
  for (const path of [`${folder}/a`, `${folder}/b`, `${folder}/inner/c`, `${other}/kept`])
    await writeFile(path, '')
  for (const name of ['first', 'second']) await promises.symlink(other, join(folder, name), 'junction')
  await new NodeDisk().removeDirectory(join(folder, 'first'))
  const { unlink } = promises
  const calls: string[] = []
  using _ = vi.spyOn(promises, 'unlink').mockImplementation(async path => {
    calls.push('(')
    await unlink(path)
    calls.push(')')
  })
  await new NodeDisk().removeDirectory(folder)
  expect(calls.join('')).toBe('()()()')
  expect([existsSync(folder), existsSync(`${other}/kept`)]).toEqual([false, true])
})

test('a direct write replaces what the page cache has, where it is supported', async ({ skip }) => {
  const [disk, folder] = [new NodeDisk(), await temporaryFolder()]
  onTestFinished(() => rm(folder, { recursive: true }))
  const path = join(folder, 'journal')
  await writeFile(path, 'a'.repeat(2 * PAGE_BYTES))
  const options = { mode: 'write', dsync: true, direct: true } as const
  await expect(new NodeDisk({ platform: 'darwin' }).open(path, options)).rejects.toThrow('EINVAL')
  const file = await disk
    .open(path, options)
    .catch(error => (hasCode(error, 'EINVAL') ? skip() : Promise.reject(error)))
  await file.write(PAGE_BYTES, [allocatePages(PAGE_BYTES).fill('b')])
  await file.close()
  expect(await readFile(path, 'latin1')).toBe('a'.repeat(PAGE_BYTES) + 'b'.repeat(PAGE_BYTES))
})

test.runIf(process.platform === 'linux')('a folder whose parent takes none is refused at once', async () => {
  await expect(new NodeDisk().makeDirectory('/proc/data/orders')).rejects.toMatchObject({ code: 'ENOENT' })
})

test.runIf(process.platform === 'linux')(
  'opening a named pipe waits for no writer',
  { tags: ['system'] },
  async () => {
    const folder = await temporaryFolder()
    await run('mkfifo', [join(folder, 'pipe')])
    await (await new NodeDisk().open(join(folder, 'pipe'), { mode: 'read' })).close()
    await rm(folder, { recursive: true })
  },
)

test('where O_DSYNC is not enough, as on macOS, a sync follows each write', async () => {
  const folder = await temporaryFolder()
  onTestFinished(() => rm(folder, { recursive: true }))
  const disk = new NodeDisk({ platform: 'darwin' })
  const file = await disk.open(join(folder, 'journal'), { mode: 'create', dsync: true })
  const sync = vi.spyOn(file, 'sync')
  await file.write(0, [Buffer.from('a')])
  await file.close()
  expect(sync).toHaveBeenCalledOnce()
})

/** Locks a folder for broker 7, and removes the files of the lock. */
async function lockWithoutFiles() {
  const own = await temporaryFolder()
  onTestFinished(() => rm(own, { recursive: true }))
  const disk = new NodeDisk()
  const lock = await disk.lock(own, 'broker 7')
  await rm(join(own, '.lock'))
  await rm(join(own, '.lock-holder'))
  return { own, disk, lock }
}

test('a file keeps its creation time when it is written or renamed, and a copy has another', {
  tags: 'system',
}, async () => {
  const folder = await temporaryFolder()
  onTestFinished(() => rm(folder, { recursive: true }))
  const disk = new NodeDisk()
  await writeFile(`${folder}/first`, 'a')
  await setTimeout(20)
  await writeFile(`${folder}/second`, 'a')
  const birth = await disk.birthTimeOf(`${folder}/first`)
  if (birth === undefined) return // this file system does not record creation times
  await run('cp', ['-a', `${folder}/first`, `${folder}/copy`])
  await writeFile(`${folder}/first`, 'b')
  await disk.rename(`${folder}/first`, `${folder}/second`)
  expect(await disk.birthTimeOf(`${folder}/second`)).toBe(birth)
  expect(await disk.birthTimeOf(`${folder}/copy`)).not.toBe(birth)
})

describe('the lock of a data folder', { tags: 'system' }, () => {
  let folder: string
  beforeAll(async () => {
    folder = await temporaryFolder()
  })
  afterAll(() => rm(folder, { recursive: true }))

  /** Starts a process that locks the folder and keeps the lock. */
  async function startHolder(afterwards = '') {
    const module = JSON.stringify(new URL('./node-disk.ts', import.meta.url).href)
    const script = `
      const { NodeDisk } = await import(${module})
      await new NodeDisk().lock(${JSON.stringify(folder)}, 'broker 7')
      ${afterwards}
      console.log('held')
      setInterval(() => {}, 1_000)`
    const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    let noise = ''
    child.stderr.on('data', chunk => {
      noise += chunk
    })
    await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])
    return { child, noise: () => noise }
  }

  // Linux has the same `lsof` as macOS, if it is installed.
  const hasLsof = ['/usr/sbin/lsof', '/usr/bin/lsof'].some(existsSync)
  const platforms = [...(process.platform === 'linux' ? ['linux'] : []), ...(hasLsof ? ['darwin'] : [])]
  test.each(platforms)('holds although its holder has copied the folder, as on %s', async platform => {
    const real = process.platform
    Object.defineProperty(process, 'platform', { value: platform })
    onTestFinished(() => void Object.defineProperty(process, 'platform', { value: real }))
    const copy = await temporaryFolder()
    onTestFinished(() => rm(copy, { recursive: true }))
    const paths = [folder, copy].map(path => JSON.stringify(path))
    const { child } = await startHolder(
      `await process.getBuiltinModule('node:fs/promises').cp(${paths}, { recursive: true })`,
    )
    onTestFinished(() => void child.kill('SIGKILL'))
    const disk = new NodeDisk()
    await expect(disk.lock(folder, 'us')).rejects.toThrow('in use by broker 7')
    await expect(disk.lock(folder, 'a reader', { isShared: true })).rejects.toThrow('in use by broker 7')
    await (await disk.lock(copy, 'us')).release()
    child.kill('SIGKILL')
    await once(child, 'exit')
    await (await disk.lock(folder, 'us')).release()
  })

  test('can be taken and released even if the name of the holder cannot be written', async () => {
    const own = await temporaryFolder()
    onTestFinished(() => rm(own, { recursive: true }))
    const disk = new NodeDisk()
    await mkdir(join(own, '.lock-holder')) // a folder with this name prevents writing the file
    const lock = await disk.lock(own, 'us')
    await expect(disk.lock(own, 'others')).rejects.toThrow('in use by another process')
    await lock.release()
    await (await disk.lock(own, 'others')).release()
  })

  test('that cannot be taken is refused with the error of the system', async () => {
    const own = await temporaryFolder()
    onTestFinished(() => rm(own, { recursive: true }))
    await mkdir(join(own, '.lock'))
    await expect(new NodeDisk().lock(own, 'us')).rejects.toMatchObject({
      code: 'EISDIR',
      path: join(own, '.lock'),
    })
  })

  test('is refused if its file is read-only', async context => {
    const own = await temporaryFolder()
    await writeFile(join(own, '.lock'), '')
    onTestFinished(async () => {
      await run('chattr', ['-i', join(own, '.lock')]).catch(() => {})
      await rm(own, { recursive: true })
    })
    // Root can write to a read-only file, so the test makes the file immutable instead. Only root can do
    // that.
    if (process.getuid?.() === 0) {
      const made = await run('chattr', ['+i', join(own, '.lock')]).then(
        () => true,
        () => false,
      )
      if (!made) context.skip('this file system has no immutable files')
    } else await chmod(join(own, '.lock'), 0o444)
    const disk = new NodeDisk()
    const refusal = await disk.lock(own, 'us').catch(error => error)
    expect(refusal).toBeInstanceOf(UnlockableError)
    expect(refusal.message).toMatch(/cannot lock .*\.lock .* make the directory and this file writable/)
    const reader = await disk.lock(own, 'a reader', { isReader: true })
    await reader.release()
  })

  test('keeps readers out of a folder that they cannot write to', async context => {
    const own = await temporaryFolder()
    const seen = await temporaryFolder()
    const lock = await new NodeDisk().lock(own, 'broker 7')
    onTestFinished(async () => {
      await lock.release()
      await run('umount', [seen]).catch(() => {})
      await Promise.all([own, seen].map(path => rm(path, { recursive: true })))
    })
    const isMounted = await run('mount', ['--bind', own, seen])
      .then(() => run('mount', ['-o', 'remount,bind,ro', seen]))
      .then(
        () => true,
        () => false,
      )
    if (!isMounted) context.skip('no folder can be mounted here')
    const read = new NodeDisk().lock(seen, 'a reader', { isReader: true })
    await expect(read).rejects.toThrow('in use by broker 7')
  })

  test('is renewed after its file was removed, before another broker can take it', async () => {
    const own = await temporaryFolder()
    onTestFinished(() => rm(own, { recursive: true }))
    const disk = new NodeDisk()
    const lock = await disk.lock(own, 'broker 7')
    await rm(join(own, '.lock'))
    const second = disk.lock(own, 'broker 8')
    await lock.renew()
    await expect(second).rejects.toThrow('in use by broker 7')
    await lock.renew()
    await lock.release()
    await (await disk.lock(own, 'broker 8')).release()
  })

  test('is lost if an empty folder has taken the place of the locked one', async () => {
    const parent = await temporaryFolder()
    onTestFinished(() => rm(parent, { recursive: true }))
    const own = join(parent, 'data')
    await mkdir(own)
    const disk = new NodeDisk()
    const lock = await disk.lock(own, 'broker 7')
    await rename(own, join(parent, 'moved'))
    await mkdir(own)
    await expect(lock.renew()).rejects.toThrow('replaced by another directory')
    await lock.release()
    expect(await disk.list(own)).toEqual([])
  })

  test('is lost if another broker has locked the new file', async () => {
    const { own, disk, lock } = await lockWithoutFiles()
    const second = await disk.lock(own, 'broker 8')
    await expect(lock.renew()).rejects.toThrow('in use by broker 8')
    await lock.release()
    await expect(disk.lock(own, 'broker 9')).rejects.toThrow('in use by broker 8')
    await second.release()
  })

  test('is lost if another broker has held the new file, even if it has ended', async () => {
    const { own, disk, lock } = await lockWithoutFiles()
    await (await disk.lock(own, 'broker 8')).release()
    await expect(lock.renew()).rejects.toThrow(LockedError)
    await lock.release()
  })

  test('keeps other processes out, names the holder, and ends with kill -9', async () => {
    const disk = new NodeDisk()
    for (let round = 0; round < 2; round++) {
      const { child, noise } = await startHolder()
      const names = new RegExp(`in use by broker 7, process ${child.pid} on .+, since 20`)
      await expect(disk.lock(folder, 'us')).rejects.toThrow(names)
      child.kill('SIGKILL')
      await once(child, 'exit')
      const lock = await disk.lock(folder, 'us')
      expect(await readFile(join(folder, '.lock-holder'), 'utf8')).toMatch(/^us, process/)
      await lock.release()
      expect(noise()).toBe('')
    }
  })

  test('leaves only `.lock` and `.lock-holder`', async () => {
    const disk = new NodeDisk()
    const lock = await disk.lock(folder, 'us')
    expect(await disk.list(folder)).toEqual(['.lock', '.lock-holder'])
    await lock.release()
    expect(await disk.list(folder)).toEqual(['.lock', '.lock-holder'])
  })
})

describe.runIf(process.platform === 'linux')('after a failed sync', () => {
  test('a file refuses every later sync with the first error', async () => {
    // The kernel refuses to sync a device that is not a disk.
    const file = await new NodeDisk().open('/dev/null', { mode: 'write' })
    const first = await file.sync().catch(error => error)
    expect(first).toMatchObject({ code: 'EINVAL' })
    await expect(file.sync()).rejects.toBe(first)
    await file.write(0, [Buffer.from('x')])
    await file.close()
  })

  test('a file with dsync refuses every later write and sync with the first error', async () => {
    const file = await new NodeDisk().open('/dev/full', { mode: 'write', dsync: true })
    const first = await file.write(0, [Buffer.from('x')]).catch(error => error)
    expect(first).toMatchObject({ code: 'ENOSPC' })
    await expect(file.write(0, [Buffer.from('x')])).rejects.toBe(first)
    await expect(file.sync()).rejects.toBe(first)
    await file.close()
  })
})

test('a short write continues with the remaining parts', () => {
  const parts = [Buffer.from('ab'), Buffer.from(''), Buffer.from('cde'), Buffer.from('f')]
  const after = (count: number) => withoutFirst(parts, count).map(String)
  expect(after(0)).toEqual(['ab', 'cde', 'f'])
  expect(after(1)).toEqual(['b', 'cde', 'f'])
  expect(after(2)).toEqual(['cde', 'f'])
  expect(after(4)).toEqual(['e', 'f'])
  expect(after(6)).toEqual([])
})

test.skipIf(!existsSync('/dev/full'))('an error of an open file names the file', async () => {
  const file = await new NodeDisk().open('/dev/full', { mode: 'write' })
  const named = expect.objectContaining({
    code: 'ENOSPC',
    path: '/dev/full',
    message: expect.stringMatching(/\/dev\/full/),
  })
  await expect(file.write(0, [Buffer.from('a')])).rejects.toEqual(named)
  expect(() => file.writeNow(0, Buffer.from('a'))).toThrow(named)
  await file.close()
})
