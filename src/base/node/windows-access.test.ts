import { execFileSync } from 'node:child_process'
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { NodeDisk } from './node-disk.ts'
import { writePrivateFile } from './private-file.ts'
import { WindowsAccess } from './windows-access.ts'

const USER = 'S-1-5-21-11-22-33-1001'

async function temporaryFolder() {
  const folder = await mkdtemp(join(tmpdir(), 'loggerhead-access-'))
  onTestFinished(() => rm(folder, { recursive: true }))
  return folder
}

describe.skipIf(process.platform === 'win32')('with scripts in place of the programs of Windows,', () => {
  async function start(whoami = `"pc\\\\zoe","${USER}"\\r\\n`, status = 0) {
    const root = await temporaryFolder()
    await mkdir(`${root}/System32`)
    const script = (name: string, text: string) =>
      writeFile(`${root}/System32/${name}.exe`, `#!/bin/sh\n${text}`, { mode: 0o700 })
    await script('whoami', `printf '${whoami}'`)
    await script('icacls', `echo "$@" >> '${root}/calls'; exit ${status}`)
    const disk = new NodeDisk({ access: new WindowsAccess(root) })
    const calls = async () =>
      (await readFile(`${root}/calls`, 'utf8').catch(() => '')).split('\n').slice(0, -1)
    return { root, disk, calls }
  }

  const closing = (path: string) =>
    `${path} /grant:r *${USER}:(OI)(CI)F *S-1-5-18:(OI)(CI)F *S-1-5-32-544:(OI)(CI)F /inheritance:r`

  test('only the outermost new folder is closed, and again if it is created again', async () => {
    const { root, disk, calls } = await start()
    await disk.makeDirectory(`${root}/data/topic-0`)
    await disk.makeDirectory(`${root}/data/topic-1`)
    await disk.makeDirectory(`${root}/data`)
    expect(await calls()).toEqual([closing(`${root}/data`)])
    await disk.removeDirectory(`${root}/data`)
    await disk.makeDirectory(`${root}/data`)
    expect(await calls()).toHaveLength(2)
  })

  test("an operator's folder is closed only if it is empty", async () => {
    const { root, disk, calls } = await start()
    await mkdir(`${root}/empty`)
    await mkdir(`${root}/used/topic-0`, { recursive: true })
    for (const name of ['empty', 'used']) {
      await disk.makeDirectory(`${root}/${name}`)
      await (await disk.lock(`${root}/${name}`, 'a test')).release()
      await disk.makeDirectory(`${root}/${name}/topic-1`)
    }
    expect(await calls()).toEqual([closing(`${root}/empty`)])
  })

  test('a user without a known SID is not locked out', async () => {
    const { root, disk, calls } = await start('pc\\\\zoe')
    await disk.makeDirectory(`${root}/data`)
    expect(await calls()).toEqual([])
  })

  test('a file system without permissions can be used', async () => {
    const { root, disk } = await start(undefined, 1)
    await disk.makeDirectory(`${root}/data`)
    expect(await disk.list(`${root}/data`)).toEqual([])
  })
})

test.runIf(process.platform === 'win32')('on Windows, new data inherits no permissions', async () => {
  const root = await temporaryFolder()
  await new NodeDisk().makeDirectory(join(root, 'data'))
  await writePrivateFile(join(root, 'secret'), 'milk')
  for (const name of ['data', 'secret'])
    expect(execFileSync('icacls', [join(root, name)], { encoding: 'utf8' })).not.toContain('(I)')
  expect(await readFile(join(root, 'secret'), 'utf8')).toBe('milk')
})
