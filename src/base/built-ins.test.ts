import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { errorMessageOf, isAbortError, isPromise } from './built-ins.ts'
import { hasCode } from './disk.ts'

test('recognizes errors and promises of another realm', () => {
  const error = runInNewContext("Object.assign(new Error('no such file'), { code: 'ENOENT' })")
  expect(errorMessageOf(error)).toBe('no such file')
  expect(hasCode(error, 'ENOENT')).toBe(true)
  expect(isPromise(runInNewContext('Promise.resolve(1)'))).toBe(true)
})

test('recognizes an error without a stack, and the reason of an aborted signal', () => {
  expect(hasCode(Object.assign(new Error(), { code: 'ENOENT', stack: undefined }), 'ENOENT')).toBe(true)
  expect(isAbortError(AbortSignal.abort().reason)).toBe(true)
})

test('recognizes nothing else as an error or promise', () => {
  for (const value of [undefined, null, 1, 'ENOENT', {}, { code: 'ENOENT' }, Buffer.of(1), () => 1]) {
    expect(isAbortError(value)).toBe(false)
    expect(hasCode(value, 'ENOENT')).toBe(false)
    expect(isPromise(value)).toBe(false)
  }
})
