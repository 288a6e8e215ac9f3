/**
 * Tests what happens at startup if a power cut has left one of the small files empty, truncated or missing.
 */
import { describe, expect, test } from 'vitest'
import {
  append,
  FOLDER,
  linesOf,
  type OneLog,
  openOneLog,
  ROOT,
  readAll,
} from '../../../test/support/fixtures/one-log.ts'
import { readWhole, replaceFile } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import type { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { markSegmentsDeleted, segmentsBelowStart } from '../log/log-start.ts'
import { segmentName } from '../log/segment-names.ts'
import { CHECKPOINT_FILE } from './checkpoint.ts'
import { LogCleaner } from './log-cleaner.ts'
import { repairPartition } from './repair.ts'

const SETTINGS = { isCompacted: true, isDeleted: false, minCleanableDirtyRatio: 0, indexIntervalBytes: 1 }

interface World {
  disk: MemoryDisk
  /** Copy of the disk after a clean stop. */
  closed: MemoryDisk
  /** Everything that a client can see of the log. */
  seen: unknown
}

/**
 * Creates a log whose start offset has moved. The log has a compacted segment, three leader epochs and two
 * producers.
 */
async function makeLog(): Promise<World> {
  const first = await openOneLog(SETTINGS)
  const { clock } = first
  const directoryId = Buffer.alloc(16, 1).toString('base64url')
  const identity = `cluster.id=c\ndirectory.id=${directoryId}\nloggerhead.format.version=1\nnode.id=1\nversion=1\n`
  await replaceFile(first.disk, `${ROOT}/meta.properties`, Buffer.from(identity))
  await write(first, 5, 0, 'a', 'b')
  first.log.roll()
  await write(first, 5, 2, 'a', 'b', 'a', 'c')
  await write(first, 6, 0, 'a')
  first.log.roll()
  await write(first, 5, 6, 'd')
  await first.log.moveStart(2)
  await first.directory.checkpoint()
  const { directory, log } = first
  for (const path of await markSegmentsDeleted(log, directory.environment, segmentsBelowStart(log)))
    await first.disk.remove(path)
  await compact(first)
  await first.close()
  const second = await openOneLog(SETTINGS, { disk: first.disk.crash(), clock })
  await write(second, 5, 7, 'e')
  await second.close()
  const third = await openOneLog(SETTINGS, { disk: second.disk.crash(), clock })
  await write(third, 5, 8, 'f')
  await third.directory.checkpoint()
  const disk = third.disk.afterCrash()
  const seen = await look(third)
  await third.close()
  return { disk, closed: third.disk, seen }
}

async function compact({ directory, clock }: OneLog): Promise<void> {
  const time = new RetentionClock(clock)
  const options = { directories: [directory], clock, time, logger: silentLogger }
  await new LogCleaner({ ...options, backoffMs: 1, keyBytesMax: 1 << 20 }).run()
}

async function write(one: OneLog, producerId: number, sequence: number, ...keys: string[]): Promise<void> {
  for (const [i, key] of keys.entries()) {
    const producer = { producerId, producerEpoch: 0, baseSequence: sequence + i }
    await append(one, [{ key, value: `${one.log.endOffset}` }], producer)
  }
}

async function look({ log }: OneLog): Promise<unknown> {
  return {
    lines: linesOf(await readAll(log)),
    epochs: [0, 1, 2].map(epoch => log.epochs.endOffsetFor(epoch, log.endOffset)),
    producers: [5, 6].map(producerId => {
      const entry = log.producers.entriesAt(log.endOffset).find(one => one.producerId === producerId)
      return `${producerId} ${entry?.lastSequence} ${entry?.lastOffset} ${entry?.lastTimestamp}`
    }),
  }
}

const damages: Record<string, (bytes: Buffer) => Buffer | undefined> = {
  empty: () => Buffer.alloc(0),
  'cut off': bytes => bytes.subarray(0, bytes.length >> 1),
  missing: () => undefined,
}

async function spoil(disk: MemoryDisk, path: string, damage: string): Promise<Buffer> {
  const before = await readWhole(disk, path)
  const bytes = damages[damage]!(before)
  if (bytes) await replaceFile(disk, path, bytes)
  else await disk.remove(path)
  await disk.syncDirectory(path.slice(0, path.lastIndexOf('/')))
  return before
}

const whole = await makeLog()
/** Only a clean stop writes the newest snapshot to a file. */
const inFolder = new Set([...(await whole.disk.list(FOLDER)), ...(await whole.closed.list(FOLDER))])
const names = [...Array.from(inFolder, name => `events-0/${name}`), ...(await whole.disk.list(ROOT))]
const smallFiles = names.filter(name => !/\.log$|^events-0$|^journal$|^meta\.properties$/.test(name))

/**
 * Returns whether the next start restores the file `name` with its previous content. Any other damaged file
 * is either not needed, or rebuilt when it is needed.
 */
function isRestored(name: string, damage: string): boolean {
  // A damaged guard file is reported, but not restored.
  if (name.endsWith('.guard')) return damage === 'missing'
  return /leader-epoch-checkpoint|partition\.metadata|10\.snapshot$/.test(name)
}

describe.each(Object.keys(damages))('when it is %s,', damage => {
  test.each(smallFiles.filter(name => name !== CHECKPOINT_FILE))('nothing is lost with %s', async name => {
    for (const disk of [whole.disk.afterCrash(), whole.closed.afterCrash()]) {
      if (name.endsWith('.snapshot') && !(await disk.exists(`${ROOT}/${name}`))) continue
      const before = await spoil(disk, `${ROOT}/${name}`, damage)
      const one = await openOneLog(SETTINGS, { disk })
      expect(one.log.damage).toBeUndefined()
      expect(await look(one)).toEqual(whole.seen)
      if (isRestored(name, damage) && disk === whole.disk)
        expect(await readWhole(disk, `${ROOT}/${name}`)).toEqual(before)
      await append(one, [{ key: 'z', value: 'next' }])
      await one.close()
      const again = await openOneLog(SETTINGS, { disk: disk.crash() })
      expect(linesOf(await readAll(again.log)).at(-1)).toBe('10 z=next')
    }
  })

  test('the checkpoint of the directory prevents the start, and the message says what to do', async () => {
    const disk = whole.disk.afterCrash()
    await spoil(disk, `${ROOT}/${CHECKPOINT_FILE}`, damage)
    await expect(openOneLog(SETTINGS, { disk })).rejects.toThrow(/Move .* aside.* restore a recent backup/)
    await disk.rename(`${ROOT}/journal`, '/aside')
    if (damage !== 'missing') await disk.remove(`${ROOT}/${CHECKPOINT_FILE}`)
    expect(await look(await openOneLog(SETTINGS, { disk }))).toEqual(whole.seen)
  })
})

test('a partition whose producers are in no file and no batch is offline until it is repaired', async () => {
  const disk = whole.closed.afterCrash()
  for (const name of await disk.list(FOLDER))
    if (/\.snapshot$|^base$/.test(name)) await spoil(disk, `${FOLDER}/${name}`, 'empty')
  const one = await openOneLog(SETTINGS, { disk })
  expect(one.log.damage?.message).toMatch(/00010\.snapshot: .*loggerhead repair` without --cut-at/)
  await one.close()
  const { clock } = one
  const repaired = await repairPartition({ disk, clock, root: ROOT, folder: 'events-0', cutAt: undefined })
  expect(repaired).toMatchObject({ endOffset: 10, lostBytes: 0 })
  const again = await openOneLog(SETTINGS, { disk })
  expect(await look(again)).toEqual(whole.seen)
})

test('repair cuts nothing without a position', async () => {
  const disk = whole.closed.afterCrash()
  const log = `${FOLDER}/${segmentName(7, '.log')}`
  const { length } = await readWhole(disk, log)
  disk.flip(log, length - 1)
  const { clock } = await openOneLog()
  const repair = repairPartition({ disk, clock, root: ROOT, folder: 'events-0', cutAt: undefined })
  await expect(repair).rejects.toThrow(/use --cut-at to specify where/)
  expect(await readWhole(disk, log)).toHaveLength(length)
})

test('a truncated cleaned segment is damaged, not shorter', async () => {
  const disk = whole.closed.afterCrash()
  await spoil(disk, `${FOLDER}/${segmentName(2, '.log')}`, 'empty')
  const one = await openOneLog(SETTINGS, { disk })
  await expect(readAll(one.log)).rejects.toThrow(/it is shorter than/)
})

test('an epoch whose records were compacted away ends where it did, so no consumer goes back', async () => {
  let one = await openOneLog(SETTINGS)
  for (const keys of ['ab', 'cd', 'cde']) {
    for (const key of keys) await append(one, [{ key, value: `${one.log.endOffset}` }])
    await one.close()
    one = await openOneLog(SETTINGS, { disk: one.disk.crash(), clock: one.clock })
  }
  one.log.roll()
  await append(one, [{ key: 'f', value: '7' }])
  await one.directory.checkpoint()
  await compact(one)
  const ends = ({ log }: OneLog) => [0, 1, 2, 3].map(epoch => log.epochs.endOffsetFor(epoch, log.endOffset))
  const before = ends(one)
  const lines = linesOf(await readAll(one.log))
  await one.close()
  const disk = one.disk.crash()
  await spoil(disk, `${FOLDER}/leader-epoch-checkpoint`, 'cut off')
  const again = await openOneLog(SETTINGS, { disk })
  expect(linesOf(await readAll(again.log))).toEqual(lines)
  expect(before.map(({ endOffset }) => endOffset)).toEqual([2, 4, 7, 8])
  expect(ends(again).map(({ endOffset }) => endOffset)).toEqual([4, 4, 7, 8])
})
