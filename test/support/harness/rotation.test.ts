import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { rotate, slowFilesLeftOut } from './rotation.ts'
import { root } from './source-files.ts'

const names = [...'abcdefgh']
const isAlwaysRun = (name: string) => name === 'c'

test('each test is in one slice, and those that always run are in all', () => {
  const slices = [...'123456'].map(slice => rotate(names, slice, isAlwaysRun))
  expect(slices.map(({ chosen }) => chosen.join(''))).toEqual(['ach', 'bc', 'cd', 'ce', 'cf', 'cg'])
  for (const { chosen, leftOut } of slices) expect([...chosen, ...leftOut].sort()).toEqual(names)
})

test('a step that runs in only two slices divides its tests in halves', () => {
  expect(['1/2', '2/2'].map(part => rotate(names, part, isAlwaysRun).chosen.join(''))).toEqual([
    'acdfh',
    'bceg',
  ])
})

test('without a slice, nothing is left out', () => {
  expect(rotate(names, undefined, isAlwaysRun)).toEqual({ chosen: names, leftOut: [] })
})

test.each(['0', '7', '1.5', 'all', '3/2'])('the slice %s is refused', slice => {
  expect(() => rotate(names, slice, isAlwaysRun)).toThrow(
    `--slice is "${slice}", but it must be a number from 1 to 6`,
  )
})

test('each slow file exists, and is left out of five slices', () => {
  const leftOut = [...'123456'].flatMap(slice => slowFilesLeftOut(slice))
  expect(leftOut.filter(path => !existsSync(join(root, path)))).toEqual([])
  expect(leftOut).toHaveLength(5 * new Set(leftOut).size)
  expect(slowFilesLeftOut('all')).toEqual([])
})
