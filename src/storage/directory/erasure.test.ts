/** Tests that deleted records leave every file of a log directory, and that no other record does. */
import { describe, expect, test } from 'vitest'
import { filesWith } from '../../../test/support/checkers/folder-contents.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import {
  append,
  cleanerOf,
  linesOf,
  type OneLog,
  openOneLog,
  ROOT,
  readAll,
  readBatches,
  rollWith,
} from '../../../test/support/fixtures/one-log.ts'
import type { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { buildBatch } from '../../protocol/record.ts'
import { buildEndTransactionMarker } from '../../protocol/record-control.ts'
import { findAborted } from '../log/aborted-index.ts'
import { StartEraser } from '../log/compaction/start-eraser.ts'

const SECRET = 'the-secret'
const COMPACTED = { isCompacted: true, isDeleted: false, minCleanableDirtyRatio: 0 }
const JOURNAL = `${ROOT}/journal/00000000.journal`
const MINUTE = 60_000

const secretsIn = ({ disk }: { disk: MemoryDisk }) => filesWith(SECRET, disk, ROOT)
const linesIn = async ({ log }: OneLog) => linesOf(await readAll(log))

/** Lets a minute pass, with four sweeps. */
async function passMinute({ clock }: OneLog): Promise<void> {
  for (let i = 0; i < 4; i++) {
    clock.freeze(MINUTE / 4)
    await clock.advance(0)
    await clock.settle()
  }
}

/** Writes the secret to a second partition, and removes that. */
async function writeAndRemove(one: OneLog, value = SECRET, between = async () => {}): Promise<void> {
  const identity = { ...one.log.identity, topicId: Buffer.alloc(16, 9) }
  const log = await one.directory.openLog(identity, 'other', one.log.settings)
  await one.directory.beginTerm(log)
  await append({ ...one, log }, [{ key: 'k', value }])
  await between()
  await one.directory.removeLog(identity)
  await one.clock.settle()
}

async function fill(one: OneLog, count: number, bytes: number): Promise<void> {
  for (let i = 0; i < count; i++) await append(one, [{ key: 'filler', value: 'v'.repeat(bytes) }])
}

/** Returns a function that tells how often the journal's files were written since this call. */
function countJournalWrites({ disk }: OneLog): () => number {
  let writes = 0
  disk.beforeChange = ({ kind, path }) => {
    if (kind === 'write' && path.endsWith('.journal')) writes++
  }
  return () => writes
}

describe('the journal', () => {
  test.each<[string, (one: OneLog) => Promise<void>]>([
    ['a removed log', one => writeAndRemove(one)],
    [
      'compaction',
      async one => {
        await append(one, [{ key: 'k', value: SECRET }])
        await append(one, [{ key: 'k', value: 'new' }])
        await rollWith(one)
        await cleanerOf(one).run()
      },
    ],
    [
      'a log that begins again',
      async one => {
        await append(one, [{ key: 'k', value: SECRET }])
        await one.log.restartAt({ offset: 10, epochBefore: -1, producers: [] })
      },
    ],
  ])('loses the records of %s within a minute, and then nothing is written', async (_, remove) => {
    const one = await openOneLog(COMPACTED)
    await append(one, [{ key: 'kept', value: '1' }])
    await remove(one)
    expect(await secretsIn(one)).toEqual([JOURNAL])
    await passMinute(one)
    expect(await secretsIn({ disk: one.disk.afterCrash() })).toEqual([])
    const { changes } = one.disk
    for (let i = 0; i < 3; i++) await passMinute(one)
    expect(one.disk.changes).toBe(changes)
    const lines = await linesIn(one)
    expect(await linesIn(await openOneLog({}, { disk: one.disk.crash() }))).toEqual(lines)
  })

  test('loses a record behind the end of later uses of its file', async () => {
    const one = await openOneLog()
    await writeAndRemove(one, SECRET.padStart(120_000), () => fill(one, 40, 70_000))
    expect(await secretsIn(one)).toEqual([JOURNAL])
    await passMinute(one)
    expect(await secretsIn(one)).toEqual([])
  })

  test('loses deleted records at a clean stop', async () => {
    const one = await openOneLog()
    await writeAndRemove(one)
    await one.close()
    expect(await secretsIn({ disk: one.disk.crash() })).toEqual([])
  })

  test.each(['kill', 'crash'] as const)('loses what was deleted before a %s', async end => {
    const one = await openOneLog()
    await append(one, [{ key: 'kept', value: '1' }])
    await writeAndRemove(one, SECRET.padStart(50_000))
    const again = await openOneLog({}, { disk: one.disk[end]() })
    expect(await secretsIn(again)).toEqual([JOURNAL])
    await passMinute(again)
    expect(await secretsIn(again)).toEqual([])
    expect(await linesIn(again)).toEqual(['0 kept=1'])
  })

  test('is not written again if it no longer has the records that are deleted', async () => {
    const earlier = await openOneLog()
    await fill(earlier, 20, 100)
    const one = await openOneLog({}, { disk: earlier.disk.crash() })
    await passMinute(one)
    await fill(one, 20, 100)
    await one.log.moveStart(20)
    await one.directory.journal.witness()
    const writes = countJournalWrites(one)
    await passMinute(one)
    expect(writes()).toBe(0)
  })

  test('waits for room on a full disk, and goes on taking notes', async () => {
    const one = await openOneLog()
    await writeAndRemove(one)
    one.disk.quotaBytes = 2 ** 50 - (await one.disk.space('/')).availableBytes
    await passMinute(one)
    await one.directory.journal.advance()
    one.disk.quotaBytes = Infinity
    await passMinute(one)
    expect([await secretsIn(one), one.failures]).toEqual([[], []])
  })

  test('goes offline if the disk fails during an erasure', async () => {
    const one = await openOneLog()
    await writeAndRemove(one)
    await append(one, [{ key: 'kept', value: '1' }])
    await one.clock.advance(500)
    one.disk.fail({ on: 'sync', path: JOURNAL, code: 'EIO' })
    await passMinute(one)
    expect(one.failures).toMatchObject([{ code: 'EIO' }])
  })

  test('keeps every record that is appended while erasures run', { tags: 'system' }, async () => {
    const one = await openOneLog()
    const random = new SeededRandom(1)
    const cuts: { disk: MemoryDisk; acknowledged: number }[] = []
    one.disk.fail({
      on: 'write',
      path: '.journal',
      wait: () => new Promise(resolve => setImmediate(resolve)),
    })
    one.disk.beforeChange = () => {
      if (random.below(40) === 0)
        cuts.push({ disk: one.disk.afterCrash({ random }), acknowledged: one.log.committedEnd })
    }
    for (let round = 0; round < 8; round++) {
      await writeAndRemove(one, SECRET.padStart(random.below(120_000)))
      await Promise.all([passMinute(one), fill(one, 12, 20_000 + random.below(60_000))])
    }
    one.disk.beforeChange = undefined
    for (const _ of [1, 2]) await passMinute(one)
    expect([await secretsIn(one), one.failures]).toEqual([[], []])
    expect(cuts.length).toBeGreaterThan(10)
    for (const { disk, acknowledged } of cuts)
      expect((await readAll((await openOneLog({}, { disk })).log)).length).toBeGreaterThanOrEqual(
        acknowledged,
      )
  })
})

describe('a compacted log with a deadline', () => {
  async function openWithTombstone(floorOf = () => Infinity) {
    const one = await openOneLog({ ...COMPACTED, hasDeadline: true })
    const cleaner = cleanerOf(one, { floorOf })
    for (const value of ['v', null]) await append(one, [{ key: SECRET, value }])
    const passHours = async (hours: number) => {
      for (let i = 0; i < hours; i++) {
        while (await cleaner.run());
        one.clock.freeze(59 * MINUTE)
        await passMinute(one)
      }
    }
    return { one, passHours }
  }

  test('leaves its newest segment for a period, and is rewritten twice for a deletion', async () => {
    const { one, passHours } = await openWithTombstone()
    await passHours(7)
    expect([one.log.segments.length, one.log.cleanedTo]).toEqual([2, 0])
    await passHours(1)
    expect(await linesIn(one)).toHaveLength(1)
    await passHours(100)
    expect([await secretsIn(one), one.log.replacements]).toEqual([[], 2])
  })

  test('is not rewritten for a tombstone that a replica lacks', async () => {
    let floor = 1
    const { one, passHours } = await openWithTombstone(() => floor)
    await passHours(60)
    expect(one.log.replacements).toBe(1)
    floor = 2
    await passHours(1)
    expect(await secretsIn(one)).toEqual([])
  })

  test('loses a tombstone that an earlier run has left', async () => {
    const { one, passHours } = await openWithTombstone()
    await passHours(8)
    const cleaner = cleanerOf(one)
    for (let i = 0; i < 3; i++) {
      await cleaner.run()
      one.clock.freeze(13 * 60 * MINUTE)
    }
    expect(await linesIn(one)).toEqual([])
  })
})

describe('a segment in which the log starts', () => {
  async function passWait(one: OneLog, cleaner = cleanerOf(one)): Promise<void> {
    await cleaner.run()
    one.clock.freeze(5 * MINUTE)
    await cleaner.run()
    await passMinute(one)
  }

  async function openWithSecrets(): Promise<OneLog> {
    const one = await openOneLog()
    await append(one, [{ key: 'a', value: SECRET }])
    await append(one, [
      { key: 'b', value: SECRET },
      { key: 'c', value: 'kept' },
    ])
    await append(one, [{ key: 'd', value: 'kept' }])
    await one.log.moveStart(2)
    return one
  }

  test('loses the earlier records, also those in the first batch', async () => {
    const one = await openWithSecrets()
    await passWait(one)
    expect(await secretsIn(one)).toEqual([])
    await append(one, [{ key: 'e', value: 'new' }])
    const again = await openOneLog({}, { disk: one.disk.crash() })
    expect(await linesIn(again)).toEqual(['2 c=kept', '3 d=kept', '4 e=new'])
    await passWait(again)
    expect(again.log.replacements).toBe(0)
  })

  test('keeps the records below a start that is not durable yet', async () => {
    const one = await openWithSecrets()
    const eraser = new StartEraser(one.log, one.clock)
    await eraser.prepare()
    one.clock.freeze(5 * MINUTE)
    const erase = await eraser.prepare()
    await one.directory.checkpoint()
    one.disk.fail({ on: 'write', path: '.journal', wait: () => new Promise(() => {}) })
    void one.log.moveStart(3)
    await erase!(one.directory.environment, { pause: () => undefined, isStopped: () => false })
    expect(await linesIn(await openOneLog({}, { disk: one.disk.afterCrash() }))).toEqual([
      '2 c=kept',
      '3 d=kept',
    ])
  })

  test('is rewritten only once in five minutes, however often the start moves', async () => {
    const one = await openOneLog()
    const cleaner = cleanerOf(one)
    for (let i = 0; i < 30; i++) {
      await fill(one, 3, 10)
      await one.log.moveStart(i + 1)
      one.clock.freeze(MINUTE / 2)
      await cleaner.run()
    }
    expect(one.log.replacements).toBe(2)
  })

  test('keeps compressed records, producers and aborted transactions', async () => {
    const one = await openOneLog()
    const producer = { producerId: 1, producerEpoch: 0, baseSequence: 0, isTransactional: true }
    await append(one, [{ key: 'a', value: SECRET }], producer)
    const records = ['b', 'c'].map(key => ({ key, value: key.repeat(99) }))
    await append(one, records, { ...producer, baseSequence: 1, compression: 'gzip' })
    const marker = buildEndTransactionMarker({ ...producer, isCommit: false, coordinatorEpoch: 0 }, 1)
    await one.log.append(marker, one.log.term).flight.committed
    await one.log.moveStart(2)
    await passWait(one)
    const again = await openOneLog({}, { disk: one.disk.crash() })
    expect(await secretsIn(again)).toEqual([])
    const [first] = await readBatches(again.log)
    expect(first!.readInt32BE(57), 'the number of records').toBe(1)
    expect(await findAborted(again.log, 2, 4)).toMatchObject([{ firstOffset: 0, lastOffset: 3 }])
    expect(again.log.producers.entriesAt(4)).toMatchObject([{ producerId: 1, lastOffset: 2 }])
  })

  test('is closed although some appends always wait for other replicas', async () => {
    const one = await openWithSecrets()
    const cleaner = cleanerOf(one)
    one.log.onLanded = () => one.log.commitTo(one.log.durableEnd - 1)
    for (let i = 0; i < 4; i++) {
      await one.log.append(buildBatch([{ key: 'k' }]), one.log.term).flight.landed
      await passWait(one, cleaner)
    }
    expect(await secretsIn(one)).toEqual([])
  })

  test('keeps its later records in a power cut before any change', { tags: 'system' }, async () => {
    const one = await openWithSecrets()
    const random = new SeededRandom(1)
    const disks: MemoryDisk[] = []
    one.disk.beforeChange = () => void disks.push(one.disk.afterCrash({ order: 'weak', random }))
    await passWait(one)
    expect(disks.length).toBeGreaterThan(50)
    for (const disk of disks) {
      const again = await openOneLog({}, { disk })
      expect(await linesIn(again)).toEqual(['2 c=kept', '3 d=kept'])
      await passWait(again)
      expect(await secretsIn(again)).toEqual([])
    }
  })
})
