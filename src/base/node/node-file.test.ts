import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { setImmediate } from 'node:timers/promises'
import { beforeAll, describe, expect, test } from 'vitest'
import { NodeFile } from './node-file.ts'

/** Ends a call of the operating system. A real disk cannot be made to fail in a chosen order. */
type Completion = (error: Error | null, count?: number) => void

const calls: Completion[] = []

beforeAll(() => {
  const { fdatasync, write } = fs
  const begin = (...args: unknown[]) => calls.push(args.at(-1) as Completion)
  Object.assign(fs, { fdatasync: begin, write: begin })
  syncBuiltinESMExports()
  return () => {
    Object.assign(fs, { fdatasync, write })
    syncBuiltinESMExports()
  }
})

describe.each([
  ['sync', (file: NodeFile) => file.sync()],
  ['synced write', (file: NodeFile) => file.write(0, [Buffer.of(1)])],
])('a %s', (_, flush) => {
  const open = () =>
    new NodeFile('/journal', -1, {
      mode: 'write',
      dsync: true,
      syncAfterWrite: false,
      syncs: { underWay: 0 },
    })

  test('fails if an overlapping one has taken the error, and returns later', async () => {
    const file = open()
    const results = Promise.allSettled([flush(file), flush(file)])
    calls.shift()!(null, 1)
    await setImmediate()
    calls.shift()!(Object.assign(new Error('EIO'), { code: 'EIO' }))
    expect(await results).toMatchObject([{ reason: { code: 'EIO' } }, { reason: { code: 'EIO' } }])
  })

  test('does not wait for one that begins after it has returned', async () => {
    const file = open()
    const overlapping = [flush(file), flush(file)]
    calls.shift()!(null, 1)
    await setImmediate()
    const later = flush(file)
    calls.shift()!(null, 1)
    await expect(overlapping[0]).resolves.toBeUndefined()
    calls.shift()!(null, 1)
    await later
  })
})
