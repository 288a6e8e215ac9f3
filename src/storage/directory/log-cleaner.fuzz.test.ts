/**
 * Compares compacted logs with a model. Each run appends records with random keys, tombstones, codecs and
 * producers. Between the appends, it moves the log start, restarts the log, kills the process, or cuts the
 * power at a random change to the disk. The estimated number of keys must always fit the log as it is then.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import {
  type KeyedRecord,
  type OneLog,
  openOneLog,
  ROOT,
  readAll,
} from '../../../test/support/fixtures/one-log.ts'
import { casesByEffort } from '../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { HyperLogLog } from '../../base/collections/hyper-log-log.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import type { CompressionName } from '../../protocol/compression.ts'
import { type BatchRecord, buildBatch } from '../../protocol/record.ts'
import { LogKeys } from '../log/keys/log-keys.ts'
import type { LogSettings } from '../log/log-settings.ts'
import { findLargestTimestamp } from '../log/timestamp-search.ts'
import { LogCleaner } from './log-cleaner.ts'
import { RetentionEnforcer } from './retention-enforcer.ts'

const SEEDS = casesByEffort({ quick: 2, ci: 60, long: 1_000 })
const STEPS = 60
const KEYS = 12
const CODECS: CompressionName[] = ['none', 'none', 'gzip', 'snappy', 'lz4', 'zstd']

interface ModelRecord extends KeyedRecord {
  offset: number
  timestamp: number
  isAcked: boolean
}

class Run {
  readonly random: SeededRandom
  readonly settings: Partial<LogSettings>
  one!: OneLog
  records: ModelRecord[] = []
  startOffset = 0
  #sequence = 0
  #cleaner!: LogCleaner
  #keeper!: RetentionEnforcer
  #keys!: LogKeys

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    this.settings = {
      isCompacted: true,
      isDeleted: this.random.below(3) === 0,
      segmentBytes: 300 + this.random.below(2_000),
      indexIntervalBytes: 100,
      minCleanableDirtyRatio: this.random.below(2) * 0.3,
      minCompactionLagMs: this.random.below(3) === 0 ? 2_000 : 0,
      deleteRetentionMs: this.random.below(20_000),
      fileDeleteDelayMs: this.random.below(2) * 1_000,
      retentionMs: Number.POSITIVE_INFINITY,
    }
  }

  async open(disk: MemoryDisk, clock = this.one?.clock): Promise<void> {
    const cacheBytes = this.random.below(2) * 200_000
    const directBytes = this.random.below(2) === 0 ? 500 : 128 << 10
    this.one = await openOneLog(this.settings, { disk, cacheBytes, directBytes, ...(clock && { clock }) })
    const { directory } = this.one
    const options = { directories: [directory], clock: this.one.clock, logger: silentLogger }
    const time = new RetentionClock(this.one.clock)
    const keyBytesMax = this.random.below(2) << 20
    this.#cleaner = new LogCleaner({ ...options, time, backoffMs: 15_000, keyBytesMax })
    this.#keeper = new RetentionEnforcer({ ...options, time, intervalMs: 300_000 })
    this.#keys = new LogKeys(this.one.log, { disk, clock: this.one.clock })
  }

  async step(): Promise<void> {
    const { log, clock, directory } = this.one
    const choice = this.random.below(22)
    if (choice < 12) await this.append()
    else if (choice < 15) await this.#cleaner.run()
    else if (choice < 16) await directory.checkpoint()
    else if (choice < 17) await this.#keeper.run()
    else if (choice < 18) await this.moveStart()
    else if (choice < 19) await clock.advance(this.random.below(10_000))
    else if (choice < 20) await readAll(log)
    else await this.#keys.countMore(new AbortController().signal)
  }

  async append(): Promise<void> {
    const { log, clock } = this.one
    const { random } = this
    const records = Array.from({ length: 1 + random.below(5) }, () => ({
      key: `k${random.below(KEYS)}`,
      value: random.below(5) === 0 ? null : 'v'.repeat(random.below(60)) + random.below(1_000),
      timestamp: clock.wall() + random.below(2_000) - 1_000,
    }))
    const producer = { producerId: 9, producerEpoch: 0, baseSequence: this.#sequence }
    const isIdempotent = random.below(4) === 0
    const batch = buildBatch(records, {
      compression: CODECS[random.below(CODECS.length)]!,
      ...(isIdempotent && producer),
    })
    const { baseOffset, flight } = log.append(batch, log.term)
    if (isIdempotent) this.#sequence += records.length
    const noted = records.map((record, i) => ({ ...record, offset: baseOffset + i, isAcked: false }))
    this.records.push(...noted)
    await flight.committed
    for (const record of noted) record.isAcked = true
  }

  async moveStart(): Promise<void> {
    const { log } = this.one
    const room = log.endOffset - log.startOffset
    this.startOffset = await log.moveStart(log.startOffset + this.random.below(Math.ceil(room / 4) + 1))
  }

  /**
   * Starts several operations at the same time, and cuts the power at a random change to the disk. Then opens
   * the log again, and checks that no acknowledged record is lost.
   */
  async crash(): Promise<void> {
    const { disk, clock } = this.one
    const last = disk.changes + 1 + this.random.below(60)
    disk.beforeChange = change => {
      if (change.number >= last) disk.powerOff()
    }
    const steps = Array.from({ length: 2 + this.random.below(2) }, () => this.step())
    const settled = Promise.allSettled([...steps, this.#cleaner.run()])
    await settled
    disk.powerOff()
    await Promise.allSettled([this.#cleaner.close(), this.#keeper.close(), this.one.close()])
    const isKill = this.random.below(3) === 0
    const order = this.random.below(2) === 0 ? 'weak' : 'strict'
    disk.beforeChange = undefined
    const random = this.random.fork(`cut ${last}`)
    const next = disk.crash(isKill ? { keep: 'all' } : { random, order })
    await this.open(next, clock)
    const { log } = this.one
    this.records = this.records.filter(record => {
      if (record.isAcked && record.offset >= log.endOffset)
        throw new Error(`lost acknowledged ${record.offset}`)
      return record.offset < log.endOffset
    })
    for (const record of this.records) record.isAcked = true
    expect(log.startOffset).toBeGreaterThanOrEqual(this.startOffset)
    this.startOffset = log.startOffset
  }

  async check(): Promise<void> {
    const { log, failures } = this.one
    expect(log.damage).toBeUndefined()
    expect(failures).toEqual([])
    const found = await readAll(log)
    const byOffset = new Map(this.records.map(record => [record.offset, record]))
    let next = log.startOffset
    for (const { offset, key, value, timestamp } of found) {
      const truth = byOffset.get(offset)
      expect({ key: `${key}`, value: value && `${value}`, timestamp }).toEqual({
        key: truth?.key,
        value: truth?.value,
        timestamp: truth?.timestamp,
      })
      expect(offset).toBeGreaterThanOrEqual(next)
      next = offset + 1
    }
    const written = this.records.filter(({ offset }) => offset >= log.startOffset)
    expect(stateOf(found)).toEqual(stateOf(written))
    const largest = found.reduce((max, { timestamp }) => Math.max(max, timestamp), -1)
    expect((await findLargestTimestamp(log, log.endOffset))?.timestamp ?? -1).toBe(largest)
    await this.checkKeys(found)
  }

  async checkKeys(found: readonly BatchRecord[]): Promise<void> {
    const { signal } = new AbortController()
    while (await this.#keys.countMore(signal));
    const [counted, all] = [new HyperLogLog(), new HyperLogLog()]
    this.#keys.addTo(counted)
    for (const { key } of found) all.add(key!)
    expect(counted.toBytes()).toEqual(all.toBytes())
  }

  /**
   * Runs the cleaner until no log needs cleaning. Then checks that no key occurs twice in the cleaned part of
   * the log.
   */
  async checkClean(): Promise<void> {
    while (await this.#cleaner.run());
    await this.check()
    const { log } = this.one
    const keys = (await readAll(log))
      .filter(({ offset }) => offset < log.cleanedTo)
      .map(({ key }) => `${key}`)
    expect(keys.length).toBe(new Set(keys).size)
  }

  async end(): Promise<void> {
    await this.#cleaner.close()
    await this.#keeper.close()
    await this.one.close()
  }
}

/** Returns the last value of each key. A key whose last record is a tombstone is left out. */
function stateOf(records: readonly (BatchRecord | ModelRecord)[]): Map<string, string> {
  const state = new Map<string, string>()
  for (const { key, value } of records) {
    if (value === null) state.delete(`${key}`)
    else state.set(`${key}`, `${value}`)
  }
  return new Map([...state].sort(([a], [b]) => (a < b ? -1 : 1)))
}

async function runSeed(seed: number): Promise<void> {
  const run = new Run(seed)
  await run.open(new MemoryDisk({ folders: [ROOT] }))
  for (let step = 0; step < STEPS; step++) {
    if (run.random.below(10) === 0) {
      await run.crash()
      await run.check()
    } else {
      await run.step()
    }
    if (run.random.below(15) === 0) await run.checkClean()
  }
  await run.checkClean()
  await run.end()
  await run.open(run.one.disk.crash())
  await run.check()
  await run.end()
}

test('a cleaned log always has the last value of each key', () => forEachSeed(SEEDS, runSeed))
