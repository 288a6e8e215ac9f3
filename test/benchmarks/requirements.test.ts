/** The comparison says in a sentence what it lacks. */
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { obstacles, warnings } from '../../benchmarks/kafka/requirements.ts'

const EXT4 = 0xef53
const TMPFS = 0x01021994

test('a missing program and a missing folder are named', () => {
  const folder = join(import.meta.dirname, 'missing')
  expect(obstacles(folder, folder)).toEqual([
    expect.stringContaining('needs Go'),
    expect.stringContaining('needs Java'),
    expect.stringContaining('needs Maven'),
    `There is no folder ${folder}.`,
  ])
})

test('a folder in memory, or with too little room for the run, gets a warning', () => {
  const room = { bavail: 2e6, bsize: 1_000 }
  expect(warnings({ type: EXT4, ...room }, 0.05)).toEqual([])
  expect(warnings({ type: EXT4, ...room }, 1)).toEqual([expect.stringContaining('2.0 GB free')])
  expect(warnings({ type: TMPFS, ...room }, 0.05)).toEqual([expect.stringContaining('in memory')])
})
