import { expect, test } from 'vitest'
import { run } from '../../../../test/support/harness/process.ts'

const urlOf = (path: string) => JSON.stringify(new URL(path, import.meta.url).href)
const THREAD = `
  (await import(${urlOf('native-addons.ts')})).loadAddonsFromCopies()
  if (!(await import(${urlOf('../../crc32c.ts')})).loadNativeChecksums()) throw new Error('no addon')`
const PROGRAM = `
  const { once } = await import('node:events')
  const { Worker } = await import('node:worker_threads')
  const thread = new URL(${JSON.stringify(`data:text/javascript,${encodeURIComponent(THREAD)}`)})
  for (let count = 0; count < 3; count++) await once(new Worker(thread, { execArgv: [] }), 'exit')
  console.log((await import('node:fs')).readFileSync('/proc/self/maps', 'utf8'))`

test.runIf(process.platform === 'linux')('threads that come and go share one copy of an addon', async () => {
  const { code, stdout } = await run(process.execPath, ['--input-type=module', '--eval', PROGRAM])
  expect(code).toBe(0)
  const files = new Set(stdout.match(/\d+ +\/.*\.node\b.*/g)) // each with its inode
  expect([...files]).toEqual([expect.stringMatching(/loggerhead-addon.*\(deleted\)$/)])
})
