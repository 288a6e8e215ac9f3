import { expect, onTestFinished, test, vi } from 'vitest'
import { parseCached } from './tasks.ts'

test('a parsed schema stays in the cache while it is used, and expires after ten minutes', async () => {
  let nowMs = 1
  const now = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => now.mockRestore())
  const source = { key: 'expiring', type: 'AVRO', text: '"string"', dependencies: [] } as const
  const parseAfter = (minutes: number) => {
    nowMs += minutes * 60_000
    return parseCached(source, { limits: { depthMax: 10, stepsMax: 1_000 } })
  }
  const first = await parseAfter(0)
  for (let count = 0; count < 3; count++) expect(await parseAfter(9)).toBe(first)
  expect(await parseAfter(11)).not.toBe(first)
})
