import { expect, test } from 'vitest'
import { append, cleanerOf, linesOf, openOneLog, ROOT, readAll } from '../../test/support/fixtures/one-log.ts'
import { replicaKey } from './backup-manifest.ts'
import { rewrittenEndOf } from './consistent-cut.ts'
import { returnToPoint } from './restore/restore-point.ts'

test('a log whose start was erased can return to any point after the rewritten segment', async () => {
  const one = await openOneLog()
  const cleaner = cleanerOf(one)
  for (const key of 'ab') await append(one, [{ key, value: '1' }])
  await one.log.moveStart(1)
  await cleaner.run()
  one.clock.freeze(5 * 60_000)
  await cleaner.run()
  for (const key of 'cd') await append(one, [{ key, value: '1' }])
  expect([one.log.replacements, rewrittenEndOf(one.log)]).toEqual([1, 2])
  await one.close()
  const ends = new Map([[replicaKey(one.log.identity.topicId.toString('base64url'), 0), 3]])
  await returnToPoint(one.disk, ROOT, 1, { ends: new Map([[1, ends]]), metadataEnd: 0 })
  const { log } = await openOneLog({}, { disk: one.disk })
  expect(linesOf(await readAll(log))).toEqual(['1 b=1', '2 c=1'])
})
