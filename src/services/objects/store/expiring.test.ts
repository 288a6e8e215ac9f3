import { expect, test } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { MemoryBucket } from '../../../../test/support/fakes/memory-bucket.ts'
import { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import { DAY_MS } from '../state/lifecycle-rules.ts'
import type { BucketLog } from '../state/machine.ts'
import { lifecycleJob } from './leader-jobs.ts'

test('the lifecycle runs through all pages, and every hour only while a rule is enabled', async () => {
  const bucket = new MemoryBucket()
  const job = lifecycleJob(new SchedulingGroup(new ManualClock(), 'background'))
  const run = () => job.run(bucket as unknown as BucketLog, new AbortController().signal)
  const content = { id: '0'.repeat(32), size: 0, etag: '' }
  for (let i = 0; i < 120; i++)
    await bucket.write('putObject', { key: `${i}`, content, headers: {}, via: 'Put', cause: {} })
  bucket.nowMs = DAY_MS
  expect(await run()).toBeUndefined()
  for (const [isEnabled, delayMs, records] of [
    [false, undefined, 121],
    [true, 3_600_000, 1],
  ] as const) {
    await bucket.write('configure', { kind: 'lifecycle', value: [{ id: '', isEnabled, tags: [], days: 1 }] })
    expect([await run(), bucket.keys.length]).toEqual([delayMs, records])
  }
})
