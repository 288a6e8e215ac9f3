/** Tests of a log whose disk fails, fills up, or loses writes that it has confirmed. */
import { describe, expect, test } from 'vitest'
import {
  append,
  FOLDER,
  linesOf,
  listeningLogger,
  type OneLog,
  openOneLog,
  readAll,
  segmentFiles,
} from '../../../test/support/fixtures/one-log.ts'
import type { DiskFaultRule } from '../../base/memory/memory-disk.ts'
import { buildBatch } from '../../protocol/record.ts'
import { TailCache } from '../log/tail-cache.ts'

const STORAGE_ERROR = { error: 'KAFKA_STORAGE_ERROR' }
const JOURNAL = '/journal/'
const LARGE = 3_000

/** A low limit for direct writes, which tests can reach with small batches. */
const options = { directBytes: LARGE }

function put({ log }: OneLog, value: string, bytes = 0): Promise<void> {
  const batch = buildBatch([{ key: value, value: Buffer.alloc(bytes, 46).toString() }])
  return log.append(batch, log.term).flight.committed
}

async function keysOf(one: OneLog): Promise<string[]> {
  return (await readAll(one.log)).map(({ key }) => String(key))
}

/** Returns the keys that remain after a power cut. */
async function keysAfterCut(one: OneLog): Promise<string[]> {
  const reopened = await openOneLog({}, { ...options, disk: one.disk.crash(), clock: one.clock })
  expect(reopened.log.damage).toBeUndefined()
  return keysOf(reopened)
}

/** Leaves no free space on the disk. */
async function fillUp({ disk }: OneLog): Promise<void> {
  const used = 2 ** 50 - (await disk.space('/')).availableBytes
  disk.quotaBytes = used
}

describe('a failed write or sync', () => {
  test.each<[string, DiskFaultRule, number, Record<string, number>]>([
    ['a synced write of the journal', { on: 'write', path: JOURNAL }, 0, {}],
    ['a plain write of the journal', { on: 'write', path: JOURNAL }, 0, { syncEveryRecords: 9 }],
    ['a write to the segment', { on: 'write', path: '.log' }, LARGE, {}],
    ['a sync of the segment', { on: 'sync', path: '.log' }, LARGE, {}],
    ['a sync of the folder', { on: 'syncDirectory', path: FOLDER }, LARGE, {}],
  ])(
    'of %s takes the directory offline, and fails all waiting appends',
    async (_name, rule, bytes, settings) => {
      const one = await openOneLog(settings, options)
      one.disk.fail({ ...rule, code: 'EIO' })
      const first = put(one, 'a', bytes)
      const second = put(one, 'b', bytes)
      const third = first.catch(() => put(one, 'late'))
      await expect(first).rejects.toMatchObject(STORAGE_ERROR)
      await expect(second).rejects.toMatchObject(STORAGE_ERROR)
      await expect(third).rejects.toMatchObject(STORAGE_ERROR)
      expect(one.failures).toHaveLength(1)
      expect(one.directory.isOffline).toBe(true)
    },
  )

  test('of an older unsynced round fails the append that waits for its sync', async () => {
    const one = await openOneLog({ syncEveryRecords: 2 }, options)
    await put(one, 'a') // this append does not wait for a sync
    one.disk.fail({ on: 'sync', path: JOURNAL, code: 'EIO' })
    await expect(put(one, 'b')).rejects.toMatchObject(STORAGE_ERROR)
    expect(one.failures).toHaveLength(1)
  })

  test('is not repeated on the same file', async () => {
    const one = await openOneLog({}, options)
    one.disk.fail({ on: 'write', path: JOURNAL, code: 'EIO' })
    await put(one, 'a').catch(() => {})
    const changes: string[] = []
    one.disk.beforeChange = ({ kind, path }) => void changes.push(`${kind} ${path}`)
    expect(() => one.log.append(buildBatch([{ key: 'b' }]), 0)).toThrow(/offline/)
    await one.directory.checkpoint().catch(() => {})
    await one.clock.advance(2_000)
    await one.close()
    expect(changes.filter(change => change.includes(JOURNAL))).toEqual([])
  })

  test('in the background takes the directory offline too', async () => {
    const one = await openOneLog({}, options)
    await put(one, 'a')
    one.disk.fail({ on: 'write', path: '.log', code: 'EIO' })
    await one.clock.advance(600)
    expect(one.failures).toHaveLength(1)
    expect(() => put(one, 'b')).toThrow(/offline: EIO/)
  })

  test('fails an append that arrived during a direct write', async () => {
    const one = await openOneLog({}, options)
    let release: () => void = () => {}
    one.disk.fail({
      on: 'write',
      path: '.log',
      wait: () => new Promise<void>(resolve => (release = resolve)),
    })
    const direct = put(one, 'large', LARGE)
    await one.clock.settle()
    const later = put(one, 'later')
    one.directory.journal.fail(new Error('the disk failed for another log'))
    release()
    await direct.catch(() => {})
    await expect(later).rejects.toMatchObject(STORAGE_ERROR)
  })

  test('fails an append that waits for room in the journal', async () => {
    const one = await openOneLog({}, options)
    one.disk.fail({ on: 'rename', path: 'loggerhead-checkpoint', code: 'ENOSPC', times: 1_000 })
    let answer: unknown
    let isWaiting = false
    for (let i = 0; i < 1_000 && !isWaiting; i++) {
      let isDone = false
      put(one, `k${i}`, 2_000).then(
        () => (isDone = true),
        error => {
          answer = error
        },
      )
      await one.clock.settle()
      isWaiting = !isDone
    }
    const removal = one.directory.removeLog(one.log.identity)
    removal.catch(() => {})
    one.directory.journal.fail(new Error('the disk failed for another log'))
    await one.clock.settle()
    expect(answer).toMatchObject(STORAGE_ERROR)
    await expect(removal).rejects.toMatchObject(STORAGE_ERROR)
    await one.close()
  })

  test('of one directory removes its bytes from the shared cache', async () => {
    const cache = new TailCache(0)
    const [dead, alive] = [
      await openOneLog({}, { ...options, cache }),
      await openOneLog({}, { ...options, cache }),
    ]
    await put(dead, 'a')
    expect(dead.log.unwrittenBytes).toBeGreaterThan(0)
    dead.directory.journal.fail(new Error('the disk failed for another log'))
    expect([dead.log.unwrittenBytes, cache.bytes]).toEqual([0, 0])
    expect(() => dead.log.read(0, 100, 1, true)).toThrow(/offline/)
    for (let i = 0; i < 20; i++) await put(alive, `k${i}`, LARGE)
    expect(cache.bytes).toBe(0)
  })

  test('makes the next start write and sync again what the journal has', async () => {
    const one = await openOneLog({}, options)
    await put(one, 'a')
    await put(one, 'b')
    // After a failed sync, the operating system considers the file's pages clean, although they are not on
    // the disk. A second sync would therefore succeed without writing them.
    one.disk.fail({ on: 'sync', path: '.log', code: 'EIO' })
    await expect(one.directory.checkpoint()).rejects.toThrow(/EIO/)
    const second = await openOneLog({}, { ...options, disk: one.disk.kill() })
    expect(await keysOf(second)).toEqual(['a', 'b'])
    expect(await keysAfterCut(second)).toEqual(['a', 'b'])
  })
})

describe('a full disk', () => {
  test('refuses a direct write, and accepts one when there is room again', async () => {
    const one = await openOneLog({}, options)
    await put(one, 'a', LARGE)
    await fillUp(one)
    await expect(put(one, 'b', LARGE)).rejects.toMatchObject({
      ...STORAGE_ERROR,
      message: 'the disk is full',
    })
    expect([one.log.endOffset, one.failures.length]).toEqual([1, 0])
    one.disk.quotaBytes = Number.POSITIVE_INFINITY
    await put(one, 'c', LARGE)
    await put(one, 'd')
    expect(await keysOf(one)).toEqual(['a', 'c', 'd'])
    expect(await keysAfterCut(one)).toEqual(['a', 'c', 'd'])
  })

  test('removes segments that a refused write had begun', async () => {
    const one = await openOneLog({ segmentBytes: 5_000 }, options)
    await put(one, 'a', LARGE)
    await fillUp(one)
    one.disk.quotaBytes += 1_000 // the disk has room for only the beginning of the next segment
    const refused = ['b', 'c', 'd'].map(key => put(one, key, LARGE))
    for (const one of refused) await expect(one).rejects.toMatchObject(STORAGE_ERROR)
    one.disk.quotaBytes = Number.POSITIVE_INFINITY
    for (const key of ['e', 'f', 'g', 'h']) await put(one, key, 1_500)
    await one.directory.checkpoint()
    expect(await keysOf(one)).toEqual(['a', 'e', 'f', 'g', 'h'])
    const files = (await segmentFiles(one.disk)).filter(name => name.endsWith('.log'))
    expect(files).toEqual(['0.log', '1.log', '4.log'])
    expect(await keysAfterCut(one)).toEqual(['a', 'e', 'f', 'g', 'h'])
  })

  test('rolls back only the appends without room when appends are acknowledged before a sync', async () => {
    const unsynced = { syncEveryRecords: Number.POSITIVE_INFINITY }
    const one = await openOneLog({ ...unsynced, segmentBytes: 5_000 }, options)
    await put(one, 'a', LARGE)
    await fillUp(one)
    one.disk.quotaBytes += LARGE + 1_000 // the disk has room for only one more segment
    const outcomes = await Promise.allSettled(['b', 'c', 'd'].map(key => put(one, key, LARGE)))
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected'])
    one.disk.quotaBytes = Number.POSITIVE_INFINITY
    await put(one, 'e', LARGE)
    expect(await keysOf(one)).toEqual(['a', 'b', 'e'])
    await one.directory.checkpoint()
    expect(await keysAfterCut(one)).toEqual(['a', 'b', 'e'])
  })

  test('tells the owner of the log before the offsets of rolled back appends are free again', async () => {
    const one = await openOneLog({}, options)
    const ends: number[] = []
    one.log.onRollBack = () => void ends.push(one.log.endOffset)
    await put(one, 'a', LARGE)
    await fillUp(one)
    await expect(put(one, 'b', LARGE)).rejects.toMatchObject(STORAGE_ERROR)
    expect([ends, one.log.endOffset]).toEqual([[2], 1])
  })

  test('leaves no term that began after records which are rolled back', async () => {
    const one = await openOneLog({}, options)
    const { log } = one
    await put(one, 'a', LARGE)
    await fillUp(one)
    const first = log.term
    log.beginTerm(first + 1)
    await expect(put(one, 'b', LARGE)).rejects.toMatchObject(STORAGE_ERROR)
    expect(log.epochs.entries.at(-1), 'it began at the new end').toEqual({ epoch: first + 1, startOffset: 1 })
    const refused = put(one, 'c', LARGE)
    log.beginTerm(first + 2)
    await expect(refused).rejects.toMatchObject(STORAGE_ERROR)
    expect(log.epochs.entries.at(-1), 'it began later').toEqual({ epoch: first + 1, startOffset: 1 })
  })

  test('rolls back the first append of a segment together with its index entries', async () => {
    const one = await openOneLog({ indexIntervalBytes: 100 }, options)
    await fillUp(one)
    const refused = [put(one, 'a', LARGE), put(one, 'b', LARGE), put(one, 'c', LARGE)]
    for (const one of refused) await expect(one).rejects.toMatchObject(STORAGE_ERROR)
    one.disk.quotaBytes = Number.POSITIVE_INFINITY
    await put(one, 'd')
    await put(one, 'e', LARGE)
    expect(await keysOf(one)).toEqual(['d', 'e'])
  })

  test('keeps journaled appends in memory, and writes them to their segment later', async () => {
    const one = await openOneLog({}, options)
    await put(one, 'a')
    await one.clock.advance(600)
    await fillUp(one)
    await put(one, 'b')
    await put(one, 'c')
    await one.clock.advance(600)
    expect(one.log.unwrittenBytes).toBeGreaterThan(0)
    expect(await keysOf(one)).toEqual(['a', 'b', 'c'])
    await expect(one.directory.checkpoint()).rejects.toThrow(/ENOSPC/)
    one.disk.quotaBytes = Number.POSITIVE_INFINITY
    await one.clock.advance(600)
    expect([one.log.unwrittenBytes, one.failures.length]).toEqual([0, 0])
    expect(await keysAfterCut(one)).toEqual(['a', 'b', 'c'])
  })

  test('refuses a round when the journal needs another file, and accepts one when there is room again', async () => {
    const one = await openOneLog({}, options)
    await fillUp(one)
    const kept: string[] = []
    let refused: unknown
    for (let i = 0; i < 200 && !refused; i++) {
      await put(one, `k${i}`, 2_000).then(
        () => kept.push(`k${i}`),
        error => {
          refused = error
        },
      )
    }
    expect(refused).toMatchObject(STORAGE_ERROR)
    expect(one.failures).toEqual([])
    const removal = one.directory.removeLog({ topicId: Buffer.alloc(16, 9), partition: 0, incarnation: 0 })
    await removal // resolves immediately, because the directory does not have this log
    one.disk.quotaBytes = Number.POSITIVE_INFINITY
    await put(one, 'last')
    expect(await keysOf(one)).toEqual([...kept, 'last'])
    expect(await keysAfterCut(one)).toEqual([...kept, 'last'])
  })

  test('rolls back a refused round before it accepts further appends', async () => {
    const one = await openOneLog({}, options)
    const kept: string[] = []
    await fillUp(one)
    for (let isFull = false; !isFull;) {
      const key = `k${kept.length}`
      await put(one, key, 2_000).then(
        () => kept.push(key),
        () => {
          isFull = true
        },
      )
    }
    const hinder = { on: 'rename', path: 'loggerhead-checkpoint', code: 'EIO', times: 100 } as const
    const letCheckpoint = one.disk.fail(hinder) // prevents checkpoints, which would free a journal file
    one.disk.quotaBytes = Number.POSITIVE_INFINITY
    let refuse = () => {}
    one.disk.fail({
      on: 'create',
      path: JOURNAL,
      code: 'ENOSPC',
      wait: () => new Promise<void>(resolve => (refuse = resolve)),
    })
    const refused = [put(one, 'refused')]
    await one.clock.settle()
    refused.push(put(one, 'later'))
    const { endOffset } = one.log
    let truncate = () => {}
    one.disk.fail({
      on: 'truncate',
      path: '.log',
      wait: () => new Promise<void>(resolve => (truncate = resolve)),
    })
    refuse()
    for (let i = 0; i < 100 && one.log.endOffset === endOffset; i++) await undefined
    expect(one.log.endOffset).toBe(endOffset - 2)
    letCheckpoint() // it must list the next journal file
    const last = put(one, 'last') // appended during the rollback
    await one.clock.advance(600)
    truncate()
    for (const one of refused) await expect(one).rejects.toMatchObject(STORAGE_ERROR)
    await last
    await one.directory.checkpoint()
    expect(await keysOf(one)).toEqual([...kept, 'last'])
    expect(await keysAfterCut(one)).toEqual([...kept, 'last'])
  })

  test('does not lose a deletion that waits for the journal', async () => {
    const one = await openOneLog({}, options)
    await fillUp(one)
    for (let i = 0, isFull = false; !isFull; i++) {
      await put(one, `k${i}`, 2_000).catch(() => {
        isFull = true
      })
    }
    const removal = one.directory.removeLog(one.log.identity)
    await one.clock.advance(500)
    one.disk.quotaBytes = Number.POSITIVE_INFINITY
    await one.clock.advance(500)
    await removal
    expect(await one.disk.exists(FOLDER)).toBe(false)
  })
})

describe('a read', () => {
  async function openCold(): Promise<OneLog> {
    const one = await openOneLog({}, options)
    for (const key of ['a', 'b', 'c']) await put(one, key, LARGE)
    return one
  }

  test('that fails is answered with an error, and the next one works', async () => {
    const one = await openCold()
    one.disk.fail({ on: 'read', path: '.log', code: 'EIO' })
    await expect(keysOf(one)).rejects.toMatchObject(STORAGE_ERROR)
    expect(await keysOf(one)).toEqual(['a', 'b', 'c'])
    expect([one.failures.length, one.log.damage]).toEqual([0, undefined])
  })

  test('that returns too few bytes is not mistaken for the end of the log', async () => {
    const one = await openCold()
    for (const bytes of [0, 10, 70]) {
      one.disk.fail({ on: 'read', path: '.log', bytes, times: 4 })
      await expect(keysOf(one)).rejects.toThrow(/truncated/)
      for (let i = 0; i < 4; i++) await keysOf(one).catch(() => {})
      expect(await keysOf(one)).toEqual(['a', 'b', 'c'])
    }
  })

  test('that fails at the start makes one partition unusable, not the broker', async () => {
    const one = await openCold()
    const disk = one.disk.crash()
    disk.fail({ on: 'read', path: '.log', code: 'EIO', times: 100 })
    const reopened = await openOneLog({}, { ...options, disk })
    expect(reopened.log.damage).toBeDefined()
    expect(() => reopened.log.append(buildBatch([{ key: 'd' }]), 1)).toThrow(/EIO/)
  })
})

describe('a stop while a write is stuck', () => {
  async function stopStuck() {
    const { logger, lines } = listeningLogger()
    const one = await openOneLog({}, { logger })
    let release: () => void = () => {}
    const wait = () => new Promise<void>(resolve => (release = resolve))
    one.disk.fail({ on: 'write', path: JOURNAL, wait })
    for (let batch = 0; batch < 3; batch++) {
      const producer = { producerId: 7, producerEpoch: 0, baseSequence: batch }
      const records = [{ key: `${batch}`, timestamp: one.clock.wall() }]
      const { flight } = one.log.append(buildBatch(records, producer), one.log.term)
      flight.committed.catch(() => {})
    }
    await one.clock.settle()
    const closing = one.close()
    await one.clock.advance(5_000)
    return { one, lines, closing, release: () => release() }
  }

  test('logs once what it waits for, and ends when the disk continues', async () => {
    const { lines, closing, release } = await stopStuck()
    expect(lines).toEqual([expect.stringMatching(/^stop-waits: .*\/data/)])
    release()
    await closing
  })

  test('does not forget unanswered batches: each of them is recognised when it is sent again', async () => {
    const { one, closing, release } = await stopStuck()
    release()
    await closing
    const { log } = await openOneLog({}, { disk: one.disk, clock: one.clock })
    const resent = [0, 1, 2].map(baseSequence => {
      const batch = buildBatch([{ key: `${baseSequence}` }], {
        producerId: 7,
        producerEpoch: 0,
        baseSequence,
      })
      return log.producers.check(batch, 0)
    })
    expect(resent).toMatchObject([0, 1, 2].map(baseOffset => ({ kind: 'duplicate', baseOffset })))
  })
})

test('a failed checkpoint frees nothing in the journal', async () => {
  const one = await openOneLog({}, options)
  await append(one, [{ key: 'a', value: '1' }])
  one.disk.fail({ on: 'rename', path: 'loggerhead-checkpoint', code: 'ENOSPC' })
  await expect(one.directory.checkpoint()).rejects.toThrow(/ENOSPC/)
  const reopened = await openOneLog({}, { disk: one.disk.crash() })
  expect(linesOf(await readAll(reopened.log))).toEqual(['0 a=1'])
})
