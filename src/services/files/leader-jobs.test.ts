import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryFileSystem } from '../../../test/support/fakes/memory-file-system.ts'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import { silentLogger } from '../../base/logger.ts'
import { runFileSystemJobs } from './leader-jobs.ts'
import type { FileSystem } from './state/machine.ts'
import { ROOT_INODE } from './state/model.ts'

const MINUTE = 60_000

/** Begins a leadership, which hears of each value that is put from now on. */
function lead(files: MemoryFileSystem): ManualClock {
  const clock = new ManualClock()
  const watch = (notify: (key: Buffer) => void) => {
    const set = files.set.bind(files)
    files.set = (key, value) => {
      set(key, value)
      if (value) notify(Buffer.from(key, 'latin1'))
    }
  }
  const { signal } = new AbortController()
  runFileSystemJobs(
    { log: files as unknown as FileSystem, logger: silentLogger, tasks: strictTasks(clock), signal, watch },
    clock,
  )
  return clock
}

test('a leader sweeps the files that were removed before and during its term', async () => {
  const files = await MemoryFileSystem.create()
  for (const name of 'ab') await files.scatter(await files.add(ROOT_INODE, name), 70)
  await files.send('remove', { directory: ROOT_INODE, name: 'a' })
  const clock = lead(files)
  await clock.advance(1)
  expect(files.letters).toBe(`${'d'.repeat(70)}hiilnu`)
  await files.send('remove', { directory: ROOT_INODE, name: 'b' })
  await clock.advance(100)
  expect(files.letters).toBe('hiu')
})

test('an answer stays for five to ten minutes, and an idle file system has no timer', async () => {
  const files = await MemoryFileSystem.create()
  const fail = () => files.send('remove', { directory: ROOT_INODE, name: 'a' })
  for (let count = 0; count < 600; count++) await fail()
  const clock = lead(files)
  const answersAfter = async (ms: number) => {
    await clock.advance(ms)
    return files.keys.length - files.letters.length
  }
  expect(await answersAfter(5 * MINUTE - 1)).toBe(600)
  await fail()
  expect([await answersAfter(1), await answersAfter(5 * MINUTE - 1), await answersAfter(1)]).toEqual([
    1, 1, 0,
  ])
  expect(clock.timers).toBe(0)
  await fail()
  expect([await answersAfter(5 * MINUTE), await answersAfter(5 * MINUTE), clock.timers]).toEqual([1, 0, 0])
})
