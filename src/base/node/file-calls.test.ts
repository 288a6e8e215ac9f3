import { expect, test, vi } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { retryingOn } from './file-calls.ts'

const refusal = (code: string) => Object.assign(new Error(code), { code })

test.each(['EPERM', 'EBUSY', 'EACCES'])('on Windows, a call is repeated after %s', async code => {
  const clock = new ManualClock()
  const call = vi.fn(async () => (clock.mono() < endOfScan ? Promise.reject(refusal(code)) : 'done'))
  const endOfScan = clock.mono() + 3_000
  const result = retryingOn('win32', clock)(call)
  await clock.advance(0)
  await clock.advance(3_200)
  expect(await result).toBe('done')
})

test('on Windows, a call that is refused for five seconds fails with its error', async () => {
  const clock = new ManualClock()
  const result = retryingOn('win32', clock)(() => Promise.reject(refusal('EPERM'))).catch(error => error)
  await clock.advance(0)
  await clock.advance(5_200)
  expect(await result).toMatchObject({ code: 'EPERM' })
  expect(clock.timers).toBe(0)
})

test.each([
  ['win32', 'ENOENT'],
  ['win32', 'ENOSPC'],
  ['linux', 'EPERM'],
  ['darwin', 'EBUSY'],
] as const)('on %s, %s fails at once', async (platform, code) => {
  const call = vi.fn(() => Promise.reject(refusal(code)))
  await expect(retryingOn(platform, new ManualClock())(call)).rejects.toThrow(code)
  expect(call).toHaveBeenCalledOnce()
})
