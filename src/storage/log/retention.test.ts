/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { type Damage, damageFile, damages } from '../../../test/support/fixtures/file-damages.ts'
import {
  append,
  cleanerOf,
  FOLDER,
  listeningLogger,
  type OneLog,
  openHourly,
  openOneLog,
  readAll,
  rollWith,
} from '../../../test/support/fixtures/one-log.ts'
import { CorruptionError, readWhole } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import { buildBatch } from '../../protocol/record.ts'
import { findExpiredSegments } from './retention.ts'
import { segmentName } from './segment-names.ts'
import { findLargestTimestamp, findOffsetAtTimestamp } from './timestamp-search.ts'

const HOUR = 3_600_000
const NEVER = () => Number.POSITIVE_INFINITY

async function expired(one: OneLog) {
  return findExpiredSegments(one.log, timestampMs => one.clock.wall() - timestampMs, NEVER)
}

test('removes segments whose largest timestamp is older than retention.ms', async () => {
  const one = await openHourly({ retentionMs: 2 * HOUR - 1 })
  expect(await expired(one)).toEqual({ startOffset: 2, needsRoll: false })
})

test('keeps a segment that is exactly retention.ms old', async () => {
  const one = await openHourly({ retentionMs: 2 * HOUR })
  expect(await expired(one)).toEqual({ startOffset: 1, needsRoll: false })
})

test('keeps a segment with one young record, and all segments after it', async () => {
  const one = await openOneLog({ retentionMs: HOUR })
  await append(one, [
    { key: 'a', value: '', timestamp: one.clock.wall() + 10 * HOUR },
    { key: 'b', value: '' },
  ])
  await rollWith(one)
  one.clock.freeze(5 * HOUR)
  expect(await expired(one)).toEqual({ startOffset: 0, needsRoll: false })
})

test('the active segment expires too, but the log must be rolled first', async () => {
  const one = await openHourly({ retentionMs: HOUR })
  one.clock.freeze(2 * HOUR)
  expect(await expired(one)).toEqual({ startOffset: 4, needsRoll: true })
})

test('without retention.ms no record is too old', async () => {
  const one = await openHourly({ retentionMs: Number.POSITIVE_INFINITY })
  one.clock.freeze(1_000 * HOUR)
  expect(await expired(one)).toEqual({ startOffset: 0, needsRoll: false })
})

test('removes segments as long as the rest has at least retention.bytes', async () => {
  const one = await openHourly({ retentionMs: Number.POSITIVE_INFINITY })
  const bytes = one.log.sizeBytes / 4
  const startAt = async (retentionBytes: number) => {
    one.log.configure({ ...one.log.settings, retentionBytes })
    return (await expired(one)).startOffset
  }
  expect(await startAt(3 * bytes)).toBe(1)
  expect(await startAt(3 * bytes + 1)).toBe(0)
  expect(await startAt(bytes)).toBe(3)
  expect(await startAt(0)).toBe(4)
  expect(await startAt(-1)).toBe(0)
})

test('removes nothing from a compacted topic unless its policy includes delete', async () => {
  const one = await openHourly({ retentionMs: 1, isCompacted: true, isDeleted: false })
  expect((await expired(one)).startOffset).toBe(0)
  one.log.configure({ ...one.log.settings, isDeleted: true })
  expect((await expired(one)).startOffset).toBe(3)
})

test('a log that is behind the high watermark keeps what is not committed', async () => {
  const one = await openHourly({ retentionMs: 1 }, 2)
  one.log.onLanded = () => {} // no other replica has the following records
  one.log.roll()
  for (const value of ['v2', 'v3']) await one.log.append(buildBatch([{ value }]), one.log.term).flight.landed
  one.clock.freeze(HOUR)
  expect(await expired(one)).toEqual({ startOffset: 2, needsRoll: false })
})

test.each(['sealed', 'active'])(
  'no flipped bit in the time index of the %s segment makes retention remove a young one',
  async which => {
    const settings = { retentionMs: 2 * HOUR, indexIntervalBytes: 1 }
    const whole = await openOneLog(settings)
    for (const value of ['1', '2', '3']) {
      whole.clock.freeze(1_000)
      await append(whole, [{ key: 'k', value }])
    }
    if (which === 'sealed') await rollWith(whole)
    await whole.close()
    const path = `${FOLDER}/${segmentName(0, '.timeindex')}`
    const { length } = await readWhole(whole.disk.crash(), path)
    const largest = { timestamp: whole.clock.wall(), offset: 2 }
    for (let bit = 0; bit < 8 * 12; bit++) {
      const disk = whole.disk.crash()
      disk.flip(path, length - 12 + (bit >> 3), 1 << (bit & 7))
      const one = await openOneLog(settings, { disk, clock: whole.clock })
      expect(await expired(one), `bit ${bit}`).toEqual({ startOffset: 0, needsRoll: false })
      expect(await one.log.segments[0]!.largestTimestamp(), `bit ${bit}`).toEqual(largest)
      const found = await findOffsetAtTimestamp(one.log, largest.timestamp, one.log.committedEnd)
      expect(found?.offset, `bit ${bit}`).toBe(2)
    }
  },
)

/** Opens a log with the segments 0, 1 and 3. Only its first two records are old. Segment 1 is damaged. */
async function openDamaged(damage: Damage, logger = silentLogger): Promise<OneLog> {
  const settings = { retentionMs: 2 * HOUR }
  const whole = await openHourly(settings, 2)
  whole.clock.freeze(3 * HOUR)
  await append(whole, [{ key: 'k', value: 'young' }])
  await rollWith(whole)
  await whole.close()
  await damageFile(whole.disk, `${FOLDER}/${segmentName(1, '.log')}`, damage)
  return openOneLog(settings, { disk: whole.disk, clock: whole.clock, logger })
}

describe.each(damages)('if a segment with a young last record is %s,', damage => {
  test.each(['before', 'after'])('retention reports it and keeps its offsets, %s a read', async when => {
    const one = await openDamaged(damage)
    if (when === 'after') await readAll(one.log).catch(() => {})
    // A missing file is damage to the segment before it, whose end no longer matches.
    const kept = damage === 'deleted' ? 0 : 1
    expect(await expired(one)).toEqual({ startOffset: kept, needsRoll: false })
    expect(Array.from(one.log.damagedSegments, ({ baseOffset }) => baseOffset)).toEqual([kept])
  })

  test('a search for the timestamp of that record fails instead of skipping it', async () => {
    const { log, clock } = await openDamaged(damage)
    await expect(findOffsetAtTimestamp(log, clock.wall(), log.committedEnd)).rejects.toThrow(CorruptionError)
  })

  test('it expires when the broker has run for retention.ms', async () => {
    const one = await openDamaged(damage)
    one.clock.freeze(2 * HOUR + 1)
    expect(await expired(one)).toEqual({ startOffset: 4, needsRoll: true })
  })

  test('repeated searches rebuild its indexes at most once', async () => {
    const { logger, lines } = listeningLogger()
    const { log, clock } = await openDamaged(damage, logger)
    for (let i = 0; i < 5; i++)
      await findOffsetAtTimestamp(log, clock.wall(), log.committedEnd).catch(() => {})
    expect(lines.length).toBeLessThan(2)
  })

  test('searches succeed again once the log starts after it', async () => {
    const { log, clock } = await openDamaged(damage)
    await log.moveStart(3)
    expect((await findOffsetAtTimestamp(log, clock.wall(), log.committedEnd))?.offset).toBe(3)
    expect((await findLargestTimestamp(log, log.committedEnd))?.offset).toBe(3)
  })

  test.each(['sealed', 'active'])(
    'the same in the time index of a %s segment hides no record',
    async which => {
      const settings = { retentionMs: 2 * HOUR, indexIntervalBytes: 1 }
      const whole = await openOneLog(settings)
      const now = whole.clock.wall()
      for (const hours of [5, 4, 0, 6, 6, 6])
        await append(whole, [{ key: 'k', value: 'v', timestamp: now - hours * HOUR }])
      if (which === 'sealed') await rollWith(whole)
      await whole.close()
      await damageFile(whole.disk, `${FOLDER}/${segmentName(0, '.timeindex')}`, damage)
      const one = await openOneLog(settings, { disk: whole.disk, clock: whole.clock })
      expect(await expired(one)).toEqual({ startOffset: 0, needsRoll: false })
      expect((await findOffsetAtTimestamp(one.log, now, one.log.committedEnd))?.offset).toBe(2)
    },
  )
})

test.each([
  ['expires at once if compaction has emptied it', 'k', 1],
  ['stays if its file was emptied', 'other', 0],
])('a young compacted segment %s', async (_, laterKey, startOffset) => {
  const settings = { retentionMs: HOUR, isCompacted: true, segmentBytes: 100, minCleanableDirtyRatio: 0 }
  const whole = await openOneLog(settings)
  await append(whole, [{ key: 'k', value: 'v' }])
  await rollWith(whole, { key: laterKey, value: 'v' })
  await rollWith(whole)
  await cleanerOf(whole).run()
  await whole.close()
  await damageFile(whole.disk, `${FOLDER}/${segmentName(0, '.log')}`, 'emptied')
  const one = await openOneLog(settings, { disk: whole.disk, clock: whole.clock })
  expect(await expired(one)).toEqual({ startOffset, needsRoll: false })
})

test('a time index that has lost its end is also detected if the checkpoint cannot vouch for it', async () => {
  const settings = { retentionMs: 2 * HOUR, indexIntervalBytes: 1 }
  const whole = await openOneLog(settings)
  const now = whole.clock.wall()
  for (const hours of [5, 1, 6, 6])
    await append(whole, [{ key: 'k', value: 'v', timestamp: now - hours * HOUR }])
  whole.log.onLanded = () => {} // no other replica has the newest record
  await whole.log.append(buildBatch([{ value: 'v', timestamp: now }]), whole.log.term).flight.landed
  await whole.close()
  await damageFile(whole.disk, `${FOLDER}/${segmentName(0, '.timeindex')}`, 'emptied')
  const { log } = await openOneLog(settings, { disk: whole.disk, clock: whole.clock })
  expect((await findOffsetAtTimestamp(log, now - HOUR, log.endOffset))?.offset).toBe(1)
  expect(await log.active!.offsetBeforeTimestamp(now - 2 * HOUR)).toBeLessThan(2)
  expect(await log.active!.offsetBeforeTimestamp(now - 1)).toBe(1)
})
