import { expect, test } from 'vitest'
import { DescriptorBudget, openFilesMaxOf } from './descriptor-budget.ts'

test('connections leave the reserve and the descriptors that segment files may need', () => {
  let unopened = 100
  const descriptors = new DescriptorBudget({
    max: 256,
    reserve: 16,
    filesMax: 100,
    unopenedFiles: () => unopened,
  })
  expect([139, 140].map(number => descriptors.mayBeTaken(number))).toEqual([true, false])
  unopened = 0
  expect([239, 240].map(number => descriptors.mayBeTaken(number))).toEqual([true, false])
  expect([247, 248].map(number => descriptors.mayBeTakenByHttp(number))).toEqual([true, false])
})

test('connections are not limited where the system reports no descriptors', () => {
  const options = { reserve: 16, filesMax: 0, unopenedFiles: () => 0 }
  expect(new DescriptorBudget({ ...options, max: undefined }).mayBeTaken(1e9)).toBe(true)
  expect(new DescriptorBudget({ ...options, max: 10 }).mayBeTaken(undefined)).toBe(true)
})

test('segment files get at most half of all descriptors, divided among the directories', () => {
  expect(openFilesMaxOf(1_000, undefined, 3)).toBe(1_000)
  expect(openFilesMaxOf(1_000, 1_048_576, 1)).toBe(1_000)
  expect(openFilesMaxOf(1_000, 256, 1)).toBe(128)
  expect(openFilesMaxOf(1_000, 512, 4)).toBe(64)
  expect(openFilesMaxOf(1_000, 4, 4)).toBe(1)
})

test('under a low limit, segment files leave enough descriptors for journals and recovery', () => {
  expect(openFilesMaxOf(1_000, 96, 1)).toBe(16)
  expect(openFilesMaxOf(1_000, 256, 4)).toBe(26)
})
