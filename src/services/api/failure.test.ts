import { expect, test } from 'vitest'
import { CorruptionError } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import { apiFailureOf } from './failure.ts'

test('a damaged log is a reason to try again, and its path stays in the broker', () => {
  const damage = new CorruptionError('/data/orders-0/0.log', 0, 'the checksum is wrong')
  expect(apiFailureOf(damage, { name: 'bus', logger: silentLogger })).toEqual({
    status: 503,
    error: 'KAFKA_STORAGE_ERROR',
    message: 'a log on the broker is corrupt',
  })
})
