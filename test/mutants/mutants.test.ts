import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { root } from '../support/harness/source-files.ts'
import { failureIn, testsOf } from './laboratory.ts'
import { mutated } from './mutant.ts'
import { mutants } from './mutants.ts'

test.each(mutants)('can still be inserted: $breaks', mutant => {
  expect(mutated(root, mutant)).not.toBe('')
  expect(testsOf(mutant.file).filter(path => !existsSync(join(root, path)))).toEqual([])
})

test('a test file that cannot be loaded has not found a defect', () => {
  const file = { name: 'a.test.ts', status: 'failed', message: 'SyntaxError' }
  const passed = { fullName: 'is fast', status: 'passed' }
  const failed = { fullName: 'is right', status: 'failed' }
  const skipped = { ...file, message: '', assertionResults: [] }
  const testResults = [skipped, { ...file, assertionResults: [passed, failed] }]
  expect(failureIn({ testResults })).toBe('is right')
  expect(() => failureIn({ testResults: [{ ...file, assertionResults: [] }] })).toThrow(
    'a.test.ts could not be loaded: SyntaxError',
  )
})
