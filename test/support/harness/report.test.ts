import { expect, onTestFinished, test, vi } from 'vitest'
import { measured, Report } from './report.ts'

function exitCodeAfter(...checks: (readonly string[])[]): number {
  const log = vi.spyOn(console, 'log').mockImplementation(() => {})
  onTestFinished(() => log.mockRestore())
  const report = new Report()
  for (const problems of checks) report.judge('a check', problems)
  return report.finish()
}

test('a run asks for a second try only if all its problems are measurements', () => {
  const [slow, lost] = [measured('p99 is 9 ms'), 'record 7 is lost']
  expect(exitCodeAfter([], [])).toBe(0)
  expect(exitCodeAfter([slow], [], [slow])).toBe(75)
  expect(exitCodeAfter([slow, lost])).toBe(1)
  expect(exitCodeAfter([lost], [slow])).toBe(1)
})
