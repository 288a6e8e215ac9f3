import { beforeEach, expect, test, vi } from 'vitest'
import { startSuite } from './suite.ts'

const NAMES = ['kill', 'engine-kill', 'engine-power', 'full']

beforeEach(() => {
  const log = vi.spyOn(console, 'log').mockImplementation(() => {})
  return () => log.mockRestore()
})

test.each([
  [[], NAMES],
  [['--only', 'kill'], ['kill']],
  [
    ['--only', 'full,engine'],
    ['engine-kill', 'engine-power', 'full'],
  ],
  [
    ['--slice', '2/2'],
    ['engine-kill', 'full'],
  ],
])('the options %j choose %j', (args, chosen) => {
  const suite = startSuite({}, args)
  expect(suite.select(NAMES)).toEqual(chosen)
  expect(suite.finish()).toBe(0)
})

test('a word that matches no scenario fails the run', () => {
  const suite = startSuite({}, ['--only', 'kill,ful1'])
  suite.select(NAMES)
  expect(suite.finish()).toBe(1)
})

test('a scenario that throws fails the run', async () => {
  const suite = startSuite({}, [])
  await suite.run('kill', () => Promise.reject(new Error('no broker')))
  expect(suite.finish()).toBe(1)
})
