import { expect, test } from 'vitest'
import { append, openOneLog } from '../../../test/support/fixtures/one-log.ts'

test('a rebuild of the indexes reads all chunks into the same pooled memory', async () => {
  const opened = await openOneLog()
  for (let i = 0; i < 10; i++) await append(opened, [{ key: 'k', value: 'v'.repeat(200_000) }])
  await opened.log.writeOut()
  const { counters } = opened.directory.environment.pool
  const before = { ...counters }
  await opened.log.segments[0]!.rebuildIndexes()
  expect(counters.made - before.made).toBeLessThanOrEqual(1)
  expect(counters.reused - before.reused).toBeGreaterThanOrEqual(9)
})
