/**
 * Copies log directories while random operations change their logs. Some tests copy the files one after
 * another in a random order, as `cp` and `rsync` may do. Others use the code of `loggerhead backup`. Then the
 * copy is compared with the original.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { backUp } from '../../src/backup/backup.ts'
import { silentLogger } from '../../src/base/logger.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { RetentionClock } from '../../src/base/retention-clock.ts'
import { buildBatch, readRecords } from '../../src/protocol/record.ts'
import { batchPositions } from '../../src/protocol/record-batch.ts'
import { isLiveCopy } from '../../src/storage/directory/copied-directory.ts'
import { LogCleaner } from '../../src/storage/directory/log-cleaner.ts'
import { restoreCopy } from '../../src/storage/directory/restore-copy.ts'
import { type ModelBatch, readAll } from '../support/checkers/log-model.ts'
import { ManualClock } from '../support/fakes/manual-clock.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { copyFolder } from '../support/fixtures/copied-folder.ts'
import {
  COPY,
  compareAll,
  damageIn,
  IDENTITY,
  Original,
  openCopy,
  openWorld,
  type Promised,
  ROOT,
} from '../support/fixtures/copied-world.ts'
import { casesByEffort } from '../support/harness/effort.ts'
import { forEachSeed } from '../support/harness/seeds.ts'

const RUNS = casesByEffort({ quick: 3, ci: 20, long: 1_000 })

async function begin(seed: number): Promise<Original> {
  const original = new Original(await openWorld(new SeededRandom(seed)))
  await original.work(20 + original.world.random.below(60))
  return original
}

test('a copy of files in use opens with all records that were in segments before the copy began', () =>
  forEachSeed(RUNS, async seed => {
    const original = await begin(seed)
    const { world } = original
    const promised = original.acked
    await world.until(Promise.all(world.directories.map(directory => directory.checkpoint())))
    const disk = new MemoryDisk()
    const removedBefore = original.removedSegments
    const before = Map.groupBy(original.models, ({ topic }) => topic)
    await original.workDuring(copyFolder(world.disk, ROOT, disk, COPY, new SeededRandom(seed)))
    expect(await isLiveCopy(disk, COPY, IDENTITY)).toBe(true)
    await restoreCopy({ disk, clock: new ManualClock(), root: COPY, identity: IDENTITY })
    expect(await isLiveCopy(disk, COPY, IDENTITY)).toBe(false)
    // If a topic is deleted and created again, the new folder has the same name as the old one. `cp` may
    // then mix the files of both topics. So such topics are not compared.
    const countOf = (topic: string) => [...original.models].filter(model => model.topic === topic).length
    // If the copy of a log has a gap, `restoreCopy` keeps only the larger part, before or after the gap. So
    // the copy must contain the acknowledged batches only if they make up more than half of the log. If
    // retention deletes segments during the copy, no batch has to be in the copy.
    const isSure = ({ model, batches }: Promised) =>
      original.removedSegments === removedBefore && bytesOf(batches) * 2 > bytesOf(model.batches)
    await compareAll(
      disk,
      original,
      promised.filter(isSure),
      topic => countOf(topic) > (before.get(topic)?.length ?? 1),
    )
    await world.close()
  }))

const deletedModels = ({ models, world }: Original) =>
  [...models].filter(model => world.models.get(model.topic) !== model)

const bytesOf = (batches: readonly ModelBatch[]) => batches.reduce((sum, { bytes }) => sum + bytes.length, 0)

test('a backup has every record that was acknowledged before it began', () =>
  forEachSeed(RUNS, async seed => {
    const original = await begin(seed)
    const { world } = original
    const promised = original.acked
    const copying = backUp({
      disk: world.disk,
      clock: world.clock,
      from: [ROOT],
      to: COPY,
      onBytes() {},
      onCheck() {},
    })
    const deletedBefore = deletedModels(original)
    await original.workDuring(copying)
    // This directory is in use without a lock, so the backup may take it for a stopped one. Then it cannot
    // explain a topic that was deleted meanwhile, and reports it. A broker always holds the lock.
    // The folder of a topic that was deleted just before is also removed meanwhile.
    const deleted = deletedModels(original).filter(
      model => !deletedBefore.includes(model) || !world.models.has(model.topic),
    )
    const { damaged, flaws } = await copying
    const isExcused = (name: string) =>
      flaws.length === 0 && deleted.some(({ topic }) => name === `${topic}-0`)
    expect(damaged.filter(({ name }) => !isExcused(name))).toEqual([])
    await compareAll(world.disk, original, promised)
    await world.close()
  }))

const COMPACTED = { isCompacted: true, isDeleted: false, minCleanableDirtyRatio: 0, deleteRetentionMs: 0 }

test('a backup during compaction has no values that were already replaced or deleted', () =>
  forEachSeed(RUNS, async seed => {
    const world = await openWorld(new SeededRandom(seed))
    const { random, clock, directories, disk } = world
    await world.create('red', COMPACTED)
    const log = world.models.get('red')!.log!
    const time = new RetentionClock(clock)
    const logger = silentLogger
    const cleaner = new LogCleaner({ directories, clock, time, logger, backoffMs: 1, keyBytesMax: 1 << 20 })
    /** The latest value of each key, without deleted keys. */
    const latest = new Map<string, string>()
    for (let i = 0; i < 60; i++) {
      const key = `k${random.below(5)}`
      const value = random.below(3) === 0 ? null : String(i)
      const batch = buildBatch([{ key, value, timestamp: clock.wall() }])
      await log.append(batch, log.term).flight.committed
      if (value === null) latest.delete(key)
      else latest.set(key, value)
      if (random.below(4) === 0) log.roll()
      if (random.below(20) === 0) await cleaner.run()
      clock.pass(1_000)
    }
    const cleaning = cleaner.run()
    for (let left = random.below(600); left > 0; left--) await undefined
    const copying = backUp({ disk, clock, from: [ROOT], to: COPY, onBytes() {}, onCheck() {} })
    let isDone = false
    const done = Promise.all([copying, cleaning]).finally(() => {
      isDone = true
    })
    while (!isDone) {
      clock.pass(20)
      await new Promise(resolve => setImmediate(resolve))
    }
    await done
    expect(await damageIn(disk)).toEqual([])
    const { logs } = await openCopy(disk)
    const found = new Map<string, string>()
    for (const part of await readAll(logs[0]!)) {
      for (const at of batchPositions(part)) {
        for (const { key, value } of readRecords(part, at)) {
          if (value) found.set(String(key), String(value))
          else found.delete(String(key))
        }
      }
    }
    expect(Object.fromEntries(found)).toEqual(Object.fromEntries(latest))
  }))
