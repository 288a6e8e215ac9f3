/**
 * A partition gets its folder when records are first copied from the journal, and loses it with its topic.
 */
import { describe, expect, test } from 'vitest'
import {
  append,
  cleanerOf,
  FOLDER,
  linesOf,
  listeningLogger,
  type OneLog,
  openOneLog,
  readAll,
} from '../../../test/support/fixtures/one-log.ts'
import type { Logger } from '../../base/logger.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { LogKeys } from '../log/keys/log-keys.ts'
import { SegmentGoneError } from '../log/log-segment.ts'
import { verifySegment } from '../log/segment-verification.ts'
import { findOffsetAtTimestamp } from '../log/timestamp-search.ts'
import { RetentionEnforcer } from './retention-enforcer.ts'

const SETTINGS = { retentionMs: 100, fileDeleteDelayMs: 0, isCompacted: true, maxCompactionLagMs: 100 }
const PRODUCER = { producerId: 1, producerEpoch: 0, baseSequence: 0 }

/** Everything that uses the files of a log beside its appends. */
const JOBS: Record<string, (one: OneLog, logger: Logger) => Promise<unknown>> = {
  retention({ directory, clock }, logger) {
    const time = new RetentionClock(clock)
    return new RetentionEnforcer({ directories: [directory], clock, time, logger, intervalMs: 1_000 }).run()
  },
  compaction: (one, logger) => cleanerOf(one, { logger }).run(),
  'a checkpoint'({ directory, log }) {
    log.markDirty()
    return directory.checkpoint()
  },
  async scrubbing({ directory, log }) {
    await verifySegment(log, directory.environment, log.segments[0]!, () => undefined).catch(error => {
      if (!(error instanceof SegmentGoneError)) throw error
    })
  },
  async 'a search by time'({ log }) {
    await findOffsetAtTimestamp(log, 1, log.committedEnd).catch(error => {
      if (!(error instanceof KafkaError && log.isClosed)) throw error
    })
  },
  async 'counting keys'(one) {
    await new LogKeys(one.log, one).countMore(new AbortController().signal).catch(error => {
      if (!one.log.isClosed) throw error
    })
  },
}

/** Returns a log whose records have expired, and are only in the journal. */
async function openJournaled(segments: number) {
  const { logger, lines } = listeningLogger()
  const one = await openOneLog(SETTINGS, { logger, cacheBytes: 1 << 20 })
  await append(one, [{ key: 'k', value: 'old' }], PRODUCER)
  expect(await one.disk.exists(FOLDER)).toBe(false)
  // As on a real disk, the folder takes longer than the jobs need to begin.
  one.disk.fail({ on: 'makeDirectory', wait: () => new Promise(resolve => setImmediate(resolve)) })
  if (segments > 1) {
    one.log.roll()
    await append(one, [{ key: 'k', value: 'newer' }])
  }
  one.clock.freeze(1_000)
  return { one, logger, lines }
}

describe.each(Object.entries(JOBS))('%s', (_, run) => {
  test.each([1, 2])('works on a log that has no folder yet (segments: %i)', async segments => {
    const { one, logger, lines } = await openJournaled(segments)
    await run(one, logger)
    await append(one, [{ key: 'k', value: 'last' }])
    expect([lines, one.failures]).toEqual([[], []])
    const records = linesOf(await readAll(one.log))
    const again = await openOneLog(SETTINGS, { disk: one.disk.crash(), clock: one.clock })
    expect(linesOf(await readAll(again.log))).toEqual(records)
  })

  test('works on a log whose first batch is still on its way', async () => {
    const { logger, lines } = listeningLogger()
    const one = await openOneLog(SETTINGS, { logger, cacheBytes: 1 << 20 })
    await Promise.all([append(one, [{ key: 'k', value: 'first' }], PRODUCER), run(one, logger)])
    expect([lines, one.failures]).toEqual([[], []])
  })

  test('works on a log whose first batch a full disk has refused', async () => {
    const { logger, lines } = listeningLogger()
    const one = await openOneLog(SETTINGS, { directBytes: 0 })
    one.disk.fail({ on: 'makeDirectory', code: 'ENOSPC' })
    await expect(append(one, [{ key: 'k', value: 'refused' }])).rejects.toThrow('the disk is full')
    await run(one, logger)
    expect([lines, one.failures]).toEqual([[], []])
  })

  test('leaves no folder if the topic is deleted in the meantime', { tags: 'system' }, async () => {
    for (const segments of [1, 2]) {
      for (let ticks = 0; ticks < 400; ticks += 1 + (ticks >> 1)) {
        const { one, logger, lines } = await openJournaled(segments)
        const running = run(one, logger)
        for (let i = 0; i < ticks; i++) await undefined
        await Promise.all([one.directory.removeLog(one.log.identity), running])
        expect([lines, one.failures, await one.disk.exists(FOLDER)], `${ticks} ticks`).toEqual([
          [],
          [],
          false,
        ])
      }
    }
  })
})
