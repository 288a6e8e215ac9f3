/**
 * Tests of corrupted files. The damage must be found and reported. Damaged records must be neither served nor
 * truncated.
 */
import { describe, expect, test } from 'vitest'
import {
  append,
  FOLDER,
  linesOf,
  listeningLogger,
  type OneLog,
  openOneLog,
  ROOT,
  readAll,
  rollWith,
} from '../../../test/support/fixtures/one-log.ts'
import { CorruptionError, readWhole, replaceFile } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import type { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { buildBatch } from '../../protocol/record.ts'
import { batchPositions, MAGIC_AT } from '../../protocol/record-batch.ts'
import { markSegmentsDeleted, segmentsBelowStart } from '../log/log-start.ts'
import { knownPositionOf } from '../log/recovery/known-position.ts'
import { newReplica } from '../log/replica-checkpoint.ts'
import { segmentName } from '../log/segment-names.ts'
import { openSealedFile, sealFile, UnknownVersionError } from '../sealed-file.ts'
import { CHECKPOINT_FILE } from './checkpoint.ts'
import { LogCleaner } from './log-cleaner.ts'

const LOG = `${FOLDER}/${segmentName(0, '.log')}`
const JOURNAL = `${ROOT}/journal/00000000.journal`
const DIRECT = { directBytes: 1_000 }
const LARGE = 'x'.repeat(1_000)

const record = (key: string, value = key.toUpperCase()) => [{ key, value, timestamp: 1_000 }]

async function appendAll(one: OneLog, ...keys: string[]): Promise<void> {
  for (const key of keys) await append(one, record(key))
}

async function linesIn(one: OneLog, from = 0): Promise<string[]> {
  return linesOf(await readAll(one.log, from)).map(line => line.replace(/x+$/, 'x'))
}

/** Returns a disk with a log that was closed cleanly. */
async function closedLog(settings = {}, ...keys: string[]): Promise<MemoryDisk> {
  const one = await openOneLog(settings)
  await appendAll(one, ...keys)
  await one.close()
  return one.disk
}

/** Returns a copy of an offset index in which `change` has altered the position of the last entry. */
function withLastPosition(index: Buffer, change: (position: number) => number): Buffer {
  const changed = Buffer.from(index)
  const at = changed.length - 4
  if (at > 0) changed.writeInt32BE(change(changed.readInt32BE(at)), at)
  return changed
}

async function sizeOf(disk: MemoryDisk, path: string): Promise<number> {
  return (await readWhole(disk, path)).length
}

describe('a flipped bit below the checkpoint', () => {
  test('is found by a read, wherever it is, and nothing is truncated', { tags: 'system' }, async () => {
    const whole = await closedLog({}, 'a', 'b', 'c', 'd')
    const size = await sizeOf(whole.crash(), LOG)
    for (let position = 0; position < size; position++) {
      const disk = whole.crash()
      disk.flip(LOG, position, 1 << (position % 8))
      const one = await openOneLog({}, { disk })
      await expect(linesIn(one), `position ${position}`).rejects.toThrow(/corrupt at position/)
      expect(await sizeOf(disk, LOG)).toBe(size)
    }
  })

  test('does not affect reads of the batches before it, even if they ask for more', async () => {
    const disk = (await closedLog({}, 'a', 'b', 'c', 'd')).crash()
    disk.flip(LOG, Math.floor((await sizeOf(disk, LOG)) / 2) + 65)
    const { log } = await openOneLog({}, { disk })
    const slice = await log.read(0, 10_000, 4, true)
    expect(slice.nextOffset).toBe(2)
    expect(slice.parts.flatMap(part => [...batchPositions(part)])).toHaveLength(2)
    await expect(log.read(2, 10_000, 4, true)).rejects.toThrow(/corrupt at position/)
  })

  test('does not affect the offsets before and after it', async () => {
    const disk = await closedLog({ segmentBytes: 100 }, 'a', 'b', 'c')
    const reopened = disk.crash()
    reopened.flip(`${FOLDER}/${segmentName(1, '.log')}`, 30)
    const one = await openOneLog({ segmentBytes: 100 }, { disk: reopened })
    expect(linesOf(await readAll(one.log, 2))).toEqual(['2 c=C'])
    await expect(readAll(one.log, 1)).rejects.toMatchObject({
      file: `${FOLDER}/${segmentName(1, '.log')}`,
      position: 0,
    })
    await append(one, record('d'))
    expect(linesOf(await readAll(one.log, 2))).toEqual(['2 c=C', '3 d=D'])
  })

  test('is found in a cleaned segment too, where offsets may jump', { tags: 'system' }, async () => {
    const settings = { isCompacted: true, isDeleted: false, minCleanableDirtyRatio: 0 }
    const one = await openOneLog(settings)
    await appendAll(one, 'a', 'b', 'a', 'c', 'a', 'd')
    await rollWith(one, { key: 'e', value: 'E' })
    const { directory, clock } = one
    const time = new RetentionClock(clock)
    const cleaner = new LogCleaner({
      directories: [directory],
      clock,
      time,
      logger: silentLogger,
      backoffMs: 1,
      keyBytesMax: 1 << 20,
    })
    await cleaner.run()
    expect(linesOf(await readAll(one.log))).toEqual(['1 b=B', '3 c=C', '4 a=A', '5 d=D', '6 e=E'])
    await one.close()
    const size = await sizeOf(one.disk.crash(), LOG)
    for (let position = 0; position < size; position++) {
      const disk = one.disk.crash()
      disk.flip(LOG, position)
      const reopened = await openOneLog(settings, { disk })
      await expect(readAll(reopened.log), `position ${position}`).rejects.toThrow(/guard|corrupt/)
    }
  })

  test('in an index causes a rebuild and loses no record', async () => {
    const settings = { indexIntervalBytes: 1 }
    const whole = await closedLog(settings, 'a', 'b', 'c', 'd', 'e', 'f')
    for (const suffix of ['.index', '.timeindex'] as const) {
      const path = `${FOLDER}/${segmentName(0, suffix)}`
      const size = await sizeOf(whole.crash(), path)
      for (let position = 0; position < size; position++) {
        const disk = whole.crash()
        disk.flip(path, position, 1 << (position % 8))
        const one = await openOneLog(settings, { disk })
        for (let offset = 0; offset < 6; offset++) {
          expect(linesOf(await readAll(one.log, offset))[0]).toMatch(new RegExp(`^${offset} `))
        }
      }
    }
  })
})

describe('a direct write', () => {
  /**
   * Opens a log with three large batches, which were written directly to the segment. The journal has a mark
   * for each of the first two, which says that the segment is durable up to the end of the batch. The mark
   * for the third batch was never written.
   */
  async function directLog(): Promise<OneLog> {
    const one = await openOneLog({}, DIRECT)
    for (const key of ['a', 'b', 'c']) {
      await append(one, record(key, LARGE))
      await one.clock.settle() // the next append also records that this batch is durable
      if (key !== 'c') await append(one, record(key))
    }
    return one
  }

  test('is damaged, not truncated, when a byte below a mark is wrong', async () => {
    const one = await directLog()
    const disk = one.disk.crash()
    const size = await sizeOf(disk, LOG)
    disk.flip(LOG, 200)
    const { logger, lines } = listeningLogger()
    const reopened = await openOneLog({}, { ...DIRECT, disk, logger })
    expect(reopened.log.damage).toMatchObject({ file: LOG, position: 0 })
    expect(lines).toEqual([
      expect.stringMatching(/^log-damaged: .*position 0: CRC.*loggerhead check.*loggerhead repair/),
    ])
    expect(() => reopened.log.read(0, 1, 1, true)).toThrow(/corrupt/)
    expect(() => reopened.log.append(buildBatch(record('d')), 9)).toThrow(/corrupt/)
    expect(await sizeOf(disk, LOG)).toBe(size)
    const again = await openOneLog({}, { ...DIRECT, disk: disk.crash() })
    expect(again.log.damage).toMatchObject({ file: LOG, position: 0 })
  })

  test('counts as torn when only the last round is wrong, and the truncation is logged', async () => {
    const one = await directLog()
    const disk = one.disk.crash()
    const size = await sizeOf(disk, LOG)
    disk.flip(LOG, size - 5)
    const { logger, lines } = listeningLogger()
    const reopened = await openOneLog({}, { ...DIRECT, disk, logger })
    expect(await linesIn(reopened)).toEqual(['0 a=x', '1 a=A', '2 b=x', '3 b=B'])
    const bytes = size - (await sizeOf(disk, LOG))
    expect(lines).toEqual([`torn-tail-cut: truncated ${bytes} bytes of a torn write`])
    expect(reopened.log.term).toBeGreaterThan(one.log.term)
  })

  test('may be damaged, but journaled batches are repaired from the journal', async () => {
    const one = await openOneLog()
    await appendAll(one, 'a', 'b', 'c')
    await one.clock.advance(600)
    const disk = one.disk.kill()
    for (let position = 0; position < 200; position += 7) disk.flip(LOG, position)
    expect(await linesIn(await openOneLog({}, { disk }))).toEqual(['0 a=A', '1 b=B', '2 c=C'])
  })
})

describe('the journal', () => {
  test('prevents the start when a frame in the middle is bad, and reports file and position', {
    tags: 'system',
  }, async () => {
    const one = await openOneLog()
    await appendAll(one, 'a', 'b', 'c')
    const whole = one.disk
    const end = 3 * 512
    let refused = 0
    for (let position = 512; position < end; position += 3) {
      const disk = whole.crash()
      disk.flip(JOURNAL, position, 1 << (position % 8))
      const lines = await openOneLog({}, { disk }).then(linesIn, error => {
        expect(error).toBeInstanceOf(CorruptionError)
        expect(error).toMatchObject({ file: JOURNAL })
        expect(error.position % 512).toBe(0)
        refused++
        return undefined
      })
      // If the start succeeds, the changed byte was in the padding between frames, or in the last frame.
      // Damage to the last frame looks like a torn write.
      if (lines)
        expect([3, 2].map(count => ['0 a=A', '1 b=B', '2 c=C'].slice(0, count))).toContainEqual(lines)
    }
    expect(refused).toBeGreaterThan(50)
  })

  test('ends at a bad frame that was not known to be durable', async () => {
    const one = await openOneLog({ syncEveryRecords: 100 })
    await appendAll(one, 'a', 'b', 'c')
    const disk = one.disk.kill()
    disk.flip(JOURNAL, 512 + 60)
    const reopened = await openOneLog({}, { disk })
    expect((await linesIn(reopened)).slice(0, 1)).toEqual(
      ['0 a=A'].slice(0, (await linesIn(reopened)).length),
    )
  })

  test('ignores frames in a wrong place', async () => {
    const one = await openOneLog()
    await appendAll(one, 'a', 'b')
    const disk = one.disk.crash()
    const bytes = await readWhole(disk, JOURNAL)
    bytes.copyWithin(2_048, 0, 1_024) // copies the first frames to a later position
    await replaceFile(disk, JOURNAL, bytes)
    expect(await linesIn(await openOneLog({}, { disk }))).toEqual(['0 a=A', '1 b=B'])
  })

  test('prevents the start without its checkpoint', async () => {
    const one = await openOneLog()
    await appendAll(one, 'a')
    const disk = one.disk.crash()
    await disk.remove(`${ROOT}/${CHECKPOINT_FILE}`)
    await expect(openOneLog({}, { disk })).rejects.toThrow(/loggerhead-checkpoint is corrupt.*missing/)
  })

  test('prevents the start when its version is newer', async () => {
    const one = await openOneLog()
    await appendAll(one, 'a')
    const disk = one.disk.crash()
    const bytes = await readWhole(disk, JOURNAL)
    bytes.write('LHJ2', 0)
    await replaceFile(disk, JOURNAL, bytes)
    await expect(openOneLog({}, { disk })).rejects.toThrow(UnknownVersionError)
  })
})

describe('a missing or foreign file', () => {
  test('a segment in the middle: its offsets are damaged, and readers do not skip them', async () => {
    const settings = { segmentBytes: 100 }
    const disk = (await closedLog(settings, 'a', 'b', 'c')).crash()
    await disk.remove(`${FOLDER}/${segmentName(1, '.log')}`)
    const one = await openOneLog(settings, { disk })
    await expect(readAll(one.log, 1)).rejects.toThrow(/offset 1 is missing/)
    expect(linesOf(await readAll(one.log, 2))).toEqual(['2 c=C'])
  })

  test('the first segment: the log start does not move', async () => {
    const settings = { segmentBytes: 100 }
    const disk = (await closedLog(settings, 'a', 'b')).crash()
    await disk.remove(LOG)
    const one = await openOneLog(settings, { disk })
    expect(one.log.damage?.message).toMatch(/first segment, and the log starts at 0/)
  })

  test.each(['segment', 'folder'])('the last %s: the partition is damaged', async what => {
    const disk = (await closedLog({}, 'a', 'b')).crash()
    if (what === 'folder') await disk.removeDirectory(FOLDER)
    else await disk.remove(LOG)
    await disk.syncDirectory(what === 'folder' ? ROOT : FOLDER)
    const one = await openOneLog({}, { disk })
    expect(one.log.damage?.message).toMatch(/is missing/)
    const again = await openOneLog({}, { disk: disk.crash() })
    expect(again.log.damage?.message).toMatch(/is missing/)
  })

  const batchBytes = buildBatch(record('a')).length
  test.each<[string, (bytes: Buffer) => Buffer | undefined]>([
    ['missing', () => undefined],
    ['empty', () => Buffer.alloc(0)],
    ['truncated', bytes => bytes.subarray(0, bytes.length - 3)],
    ['of zeros', bytes => Buffer.alloc(bytes.length)],
    ['older than the log', bytes => bytes.subarray(0, 16)],
    ['of another segment', bytes => Buffer.concat([bytes, Buffer.from('7fffffff7fffffff', 'hex')])],
    ['noise', bytes => Buffer.alloc(bytes.length, 0x5a)],
    ['pointing into a batch', bytes => withLastPosition(bytes, position => position - batchBytes + MAGIC_AT)],
  ])('indexes that are %s are rebuilt', async (_what, spoil) => {
    const settings = { indexIntervalBytes: 1, segmentBytes: 600 }
    const keys = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j', 'k', 'l']
    const disk = (await closedLog(settings, ...keys)).crash()
    for (const name of await disk.list(FOLDER)) {
      if (!name.endsWith('.index')) continue
      const bytes = spoil(await readWhole(disk, `${FOLDER}/${name}`))
      if (bytes) await replaceFile(disk, `${FOLDER}/${name}`, bytes)
      else await disk.remove(`${FOLDER}/${name}`)
    }
    const one = await openOneLog(settings, { disk })
    expect(one.log.damage).toBeUndefined()
    for (const [offset, key] of keys.entries()) {
      expect(linesOf(await readAll(one.log, offset))[0]).toBe(`${offset} ${key}=${key.toUpperCase()}`)
    }
    await appendAll(one, 'm')
    expect(linesOf(await readAll(one.log, 12))).toEqual(['12 m=M'])
  })

  test('two exchanged batches are found', async () => {
    const disk = (await closedLog({}, 'a', 'b', 'c')).crash()
    const bytes = await readWhole(disk, LOG)
    const size = bytes.length / 3
    const swapped = Buffer.concat([
      bytes.subarray(0, size),
      bytes.subarray(2 * size),
      bytes.subarray(size, 2 * size),
    ])
    await replaceFile(disk, LOG, swapped)
    const one = await openOneLog({}, { disk })
    await expect(readAll(one.log)).rejects.toMatchObject({ position: size })
  })

  test('a checkpoint of a newer version prevents the start', async () => {
    const disk = (await closedLog({}, 'a')).crash()
    const path = `${ROOT}/${CHECKPOINT_FILE}`
    const { body } = openSealedFile('LHCP', 1, await readWhole(disk, path), path)
    await replaceFile(disk, path, sealFile('LHCP', 2, body))
    await expect(openOneLog({}, { disk })).rejects.toThrow(UnknownVersionError)
  })
})

describe('the journal of a damaged log', () => {
  test('is kept in the log’s own files before it is freed', async () => {
    const one = await openOneLog({}, DIRECT)
    await append(one, record('a', LARGE))
    await appendAll(one, 'b', 'c')
    const disk = one.disk.crash()
    disk.flip(LOG, 300)
    const damaged = await openOneLog({}, { ...DIRECT, disk })
    expect(damaged.log.damage).toBeDefined()
    await damaged.directory.checkpoint()
    const later = disk.crash()
    later.flip(LOG, 300) // restores the byte, as an operator could do from a copy
    const healed = await openOneLog({}, { ...DIRECT, disk: later })
    expect(healed.log.damage).toBeUndefined()
    expect(await linesIn(healed)).toEqual(['0 a=x', '1 b=B', '2 c=C'])
  })

  test('still shows how far the log reached, after every start', async () => {
    const one = await openOneLog({}, DIRECT)
    await append(one, record('a', LARGE))
    await appendAll(one, 'b')
    let disk = one.disk.crash()
    disk.flip(LOG, 300)
    for (let starts = 0; starts < 3; starts++) {
      const reopened = await openOneLog({}, { ...DIRECT, disk })
      expect(reopened.log.damage).toMatchObject({ file: LOG, position: 0 })
      await reopened.close()
      disk = disk.crash()
    }
  })

  test('does not hide that its folder was missing', async () => {
    const one = await openOneLog()
    await appendAll(one, 'a', 'b')
    await one.directory.checkpoint()
    await appendAll(one, 'c')
    let disk = one.disk.crash()
    await disk.removeDirectory(FOLDER)
    for (let starts = 0; starts < 3; starts++) {
      const reopened = await openOneLog({}, { disk })
      expect(reopened.log.damage).toBeDefined()
      await reopened.close()
      disk = disk.crash()
    }
  })

  test('requires nothing more once the damage is repaired', async () => {
    const one = await openOneLog({}, DIRECT)
    await append(one, record('a', LARGE))
    await appendAll(one, 'b')
    const disk = one.disk.crash()
    disk.flip(LOG, 300)
    const damaged = await openOneLog({}, { ...DIRECT, disk })
    expect(damaged.log.damage).toBeDefined()
    await damaged.close()
    const later = disk.crash()
    later.flip(LOG, 300)
    const healed = await openOneLog({}, { ...DIRECT, disk: later })
    await rollWith(healed, { key: 'c', value: 'C' })
    await healed.log.moveStart(2)
    await healed.directory.checkpoint()
    const { log, directory } = healed
    for (const path of await markSegmentsDeleted(log, directory.environment, segmentsBelowStart(log)))
      await healed.disk.remove(path)
    const again = await openOneLog({}, { ...DIRECT, disk: healed.disk.crash() })
    expect(again.log.damage).toBeUndefined()
    expect(await linesIn(again, 2)).toEqual(['2 c=C'])
  })

  test('shows no less than a later checkpoint', async () => {
    const place = { segment: 0, position: 700, endOffset: 7 }
    const replica = {
      ...newReplica({ topicId: Buffer.alloc(16), partition: 0, incarnation: 0 }, 'events'),
      ...place,
    }
    const known = { segment: 0, position: 300, endOffset: 3 }
    expect(knownPositionOf({ ...replica, known }, [])).toEqual(place)
    expect(knownPositionOf({ ...replica, ...known, known: place }, [])).toEqual(place)
  })

  test('is synced once the damage is repaired, even after a clean stop', async () => {
    const one = await openOneLog({ syncEveryRecords: Number.POSITIVE_INFINITY }, DIRECT)
    await append(one, record('a', LARGE))
    await one.log.sync()
    await one.directory.beginTerm(one.log)
    await append(one, record('b', LARGE)) // this batch is never synced
    const disk = one.disk.kill()
    disk.flip(LOG, 300)
    const damaged = await openOneLog({}, { ...DIRECT, disk })
    expect(damaged.log.damage).toBeDefined()
    await damaged.close()
    const later = damaged.disk.kill()
    later.flip(LOG, 300)
    const healed = await openOneLog({}, { ...DIRECT, disk: later })
    await healed.directory.checkpoint()
    const again = await openOneLog({}, { ...DIRECT, disk: healed.disk.crash() })
    expect(again.log.damage).toBeUndefined()
    expect(await linesIn(again)).toEqual(['0 a=x', '1 b=x'])
  })

  test('keeps a log start that was moved before the damage', async () => {
    const one = await openOneLog({}, DIRECT)
    await append(one, record('a', LARGE))
    await appendAll(one, 'b', 'c')
    await one.log.moveStart(2)
    const disk = one.disk.crash()
    disk.flip(LOG, 300)
    const damaged = await openOneLog({}, { ...DIRECT, disk })
    expect(damaged.log.damage).toBeDefined()
    await damaged.directory.checkpoint()
    const later = disk.crash()
    later.flip(LOG, 300)
    const healed = await openOneLog({}, { ...DIRECT, disk: later })
    expect(healed.log.damage).toBeUndefined()
    expect(healed.log.startOffset).toBe(2)
    expect(await linesIn(healed, 2)).toEqual(['2 c=C'])
  })
})
