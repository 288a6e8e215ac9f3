/**
 * Compares what a read-committed consumer gets with a model. Each run writes transactions of several
 * producers, aborts some of them, compacts the log, deletes old segments, lets the log begin again as a
 * follower does, replaces uncommitted records, and damages the indexes of aborted transactions. It kills the
 * process or cuts the power at random moments.
 */
import { expect, test } from 'vitest'
import { readWhole, removeIfExists, replaceFile } from '../../src/base/disk.ts'
import { silentLogger } from '../../src/base/logger.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { RetentionClock } from '../../src/base/retention-clock.ts'
import { readCommitted } from '../../src/broker/fetching/read-committed.ts'
import { type FetchedRecord, readFetched } from '../../src/client/fetched-records.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { buildEndTransactionMarker } from '../../src/protocol/record-control.ts'
import { CHECKPOINT_FILE } from '../../src/storage/directory/checkpoint.ts'
import { LogCleaner } from '../../src/storage/directory/log-cleaner.ts'
import { RetentionEnforcer } from '../../src/storage/directory/retention-enforcer.ts'
import type { LogSettings } from '../../src/storage/log/log-settings.ts'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { FOLDER, type OneLog, openOneLog, ROOT } from '../support/fixtures/one-log.ts'
import { casesByEffort } from '../support/harness/effort.ts'
import { forEachSeed } from '../support/harness/seeds.ts'

const SEEDS = casesByEffort({ quick: 3, ci: 60, long: 1_000 })
const STEPS = 70
const PRODUCERS = 4
const NO_PRODUCER = -1
const IDENTITY = { topicId: Buffer.alloc(16, 7), partition: 0, incarnation: 0 }

/** A batch or a marker, as it was appended. */
interface Entry {
  readonly producerId: number
  readonly marker: 'abort' | 'commit' | undefined
  readonly baseOffset: number
  readonly endOffset: number
  /** `offset key=value` of each record. */
  readonly lines: readonly string[]
}

/** Returns the last stable offset, and the records below it that belong to no aborted transaction. */
function visibleIn(entries: readonly Entry[], committedEnd: number, startOffset: number) {
  const open = new Map<number, Entry[]>()
  const hidden = new Set<Entry>()
  const committed = entries.filter(({ endOffset }) => endOffset <= committedEnd)
  for (const entry of committed) {
    const { producerId, marker } = entry
    if (producerId === NO_PRODUCER) continue
    if (!marker) open.set(producerId, [...(open.get(producerId) ?? []), entry])
    else {
      if (marker === 'abort') for (const one of open.get(producerId) ?? []) hidden.add(one)
      open.delete(producerId)
    }
  }
  const stable = Math.min(committedEnd, ...[...open.values()].map(([first]) => first!.baseOffset))
  const lines = committed
    .filter(entry => entry.endOffset <= stable && !hidden.has(entry))
    .flatMap(entry => entry.lines)
    .filter(line => offsetIn(line) >= startOffset)
  return { stable, lines }
}

function offsetIn(line: string): number {
  return Number(line.slice(0, line.indexOf(' ')))
}

/** Returns the last value of each key. */
function stateOf(lines: readonly string[]): unknown {
  const state = new Map(lines.map(line => line.split(' ')[1]!.split('=') as [string, string]))
  return [...state].filter(([, value]) => value !== 'null').sort()
}

class Run {
  readonly random: SeededRandom
  readonly isShared: boolean
  readonly settings: Partial<LogSettings>
  one!: OneLog
  entries: Entry[] = []
  #counter = 0
  #sequence = 0
  /** Whether each transaction has an epoch of its own, as with new clients. */
  readonly #hasOwnEpochs: boolean
  /** The epoch of each producer, if it is not 0. */
  readonly #epochs = new Map<number, number>()
  #cleaner!: LogCleaner
  #keeper!: RetentionEnforcer

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
    const { random } = this
    this.isShared = random.below(2) === 0
    const isCompacted = random.below(2) === 0
    this.settings = {
      isCompacted,
      isDeleted: !isCompacted || random.below(2) === 0,
      segmentBytes: 300 + random.below(2_000),
      indexIntervalBytes: 100,
      minCleanableDirtyRatio: 0,
      deleteRetentionMs: random.below(3) * 500,
      fileDeleteDelayMs: 0,
      retentionMs: Number.POSITIVE_INFINITY,
    }
    this.#hasOwnEpochs = random.below(2) === 0
  }

  async open(disk: MemoryDisk, clock = this.one?.clock): Promise<void> {
    const cacheBytes = this.random.below(2) * 200_000
    const directBytes = this.random.below(2) === 0 ? 300 : 128 << 10
    this.one = await openOneLog(this.settings, { disk, cacheBytes, directBytes, ...(clock && { clock }) })
    const { directory, log } = this.one
    const options = { directories: [directory], clock: this.one.clock, logger: silentLogger }
    const time = new RetentionClock(this.one.clock)
    this.#cleaner = new LogCleaner({ ...options, time, backoffMs: 15_000, keyBytesMax: 1 << 20 })
    this.#keeper = new RetentionEnforcer({ ...options, time, intervalMs: 300_000 })
    if (!this.isShared) return
    log.onLanded = () => {}
    const state = directory.hardStateOf(IDENTITY)
    const voters = { version: 0, members: ['1.0', '2.0'], learners: [] }
    if (state.voters.version < 0) await directory.changeHardState(IDENTITY, { ...state, voters })
  }

  async step(): Promise<void> {
    const { log, clock, directory } = this.one
    const choice = this.random.below(40)
    if (choice < 18) await this.append()
    else if (choice < 26) await this.end()
    else if (choice < 29) log.commitTo(this.boundary())
    else if (choice < 32) await this.compact()
    else if (choice < 34) await directory.checkpoint()
    else if (choice < 35) await this.#keeper.run()
    else if (choice < 36) await this.moveStart()
    else if (choice < 37) await clock.advance(this.random.below(5_000))
    else if (choice < 38) await this.truncate()
    else if (choice < 39 && this.random.below(4) === 0) await this.restartAtBase()
    else await this.checkDuring(this.#cleaner.run())
  }

  async append(): Promise<void> {
    const { random } = this
    const producerId = random.below(5) === 0 ? NO_PRODUCER : 1 + random.below(PRODUCERS)
    const records = Array.from({ length: 1 + random.below(3) }, () => ({
      key: `k${random.below(8)}`,
      value: random.below(8) === 0 ? null : `${++this.#counter}`.padEnd(random.below(50), 'x'),
      timestamp: this.one.clock.wall(),
    }))
    const baseSequence = this.#sequence
    this.#sequence += records.length
    const producerEpoch = this.#epochs.get(producerId) ?? 0
    const producer = { producerId, producerEpoch, baseSequence, isTransactional: true }
    const batch = buildBatch(records, producerId === NO_PRODUCER ? {} : producer)
    await this.add(batch, producerId, undefined, records)
  }

  /** Ends a transaction. Sometimes the producer has none, as after a repeated request. */
  async end(producerId = 1 + this.random.below(PRODUCERS)): Promise<void> {
    const isAbort = this.random.below(2) === 0
    if (this.#hasOwnEpochs) this.#epochs.set(producerId, (this.#epochs.get(producerId) ?? 0) + 1)
    const producerEpoch = this.#epochs.get(producerId) ?? 0
    const end = { producerId, producerEpoch, isCommit: !isAbort, coordinatorEpoch: 0 }
    const marker = buildEndTransactionMarker(end, this.one.clock.wall())
    await this.add(marker, producerId, isAbort ? 'abort' : 'commit', [])
  }

  async add(
    batch: Buffer,
    producerId: number,
    marker: Entry['marker'],
    records: readonly { key: string; value: string | null }[],
  ): Promise<void> {
    const { log } = this.one
    const { baseOffset, flight } = log.append(batch, log.term)
    const lines = records.map(({ key, value }, i) => `${baseOffset + i} ${key}=${value}`)
    this.entries.push({ producerId, marker, baseOffset, endOffset: log.endOffset, lines })
    await flight.landed
  }

  /** Returns the end of a random batch, or the end of the log. */
  boundary(): number {
    const entry = this.entries[this.random.below(this.entries.length * 2)]
    return entry?.endOffset ?? this.one.log.endOffset
  }

  /**
   * Compacts all of the log. Some time passes, so that a later call removes old markers and tombstones.
   */
  async compact(): Promise<void> {
    const { log } = this.one
    for (let producerId = 1; producerId <= PRODUCERS; producerId++) await this.end(producerId)
    log.roll()
    await this.append()
    log.commitTo(log.endOffset)
    await this.#cleaner.run()
    await this.one.clock.advance(2_000)
  }

  async moveStart(): Promise<void> {
    const { log } = this.one
    await log.moveStart(
      log.startOffset + this.random.below(Math.ceil((log.endOffset - log.startOffset) / 3) + 1),
    )
  }

  /** Removes records that another leader has not committed. */
  async truncate(): Promise<void> {
    const { log, directory } = this.one
    const offset = this.boundary()
    if (!this.isShared || offset < log.committedEnd || offset >= log.endOffset) return
    log.refuseWaiters(new Error('another broker leads'))
    await log.truncateTo(offset)
    this.entries = this.entries.filter(({ endOffset }) => endOffset <= offset)
    await directory.beginTerm(log)
  }

  /** Lets the log begin again after its end, as if the leader had deleted the records up to there. */
  async restartAtBase(): Promise<void> {
    const { log, directory } = this.one
    if (!this.isShared) return
    const offset = log.endOffset + 1 + this.random.below(20)
    log.refuseWaiters(new Error('another broker leads'))
    const producer = {
      producerEpoch: this.#epochs.get(1) ?? 0,
      lastSequence: 0,
      offsetDelta: 0,
      lastTimestamp: 0,
      coordinatorEpoch: 0,
    }
    const opened = { ...producer, producerId: 1, lastOffset: offset - 1, currentTxnFirstOffset: offset - 1 }
    await log.restartAt({ offset, epochBefore: -1, producers: [opened] })
    const entry = { producerId: 1, marker: undefined, baseOffset: offset - 1, endOffset: offset, lines: [] }
    this.entries = [entry]
    await directory.beginTerm(log)
  }

  /** Cuts the power or kills the process during some steps, or stops cleanly. Then opens the log again. */
  async restart(): Promise<void> {
    const { disk, clock } = this.one
    const isClean = this.random.below(3) === 0
    const last = disk.changes + 1 + this.random.below(60)
    disk.beforeChange = change => {
      if (!isClean && change.number >= last) disk.powerOff()
    }
    await Promise.allSettled([this.append(), this.end(), this.append(), this.#cleaner.run()])
    if (!isClean) disk.powerOff()
    await Promise.allSettled([this.#cleaner.close(), this.#keeper.close(), this.one.close()])
    disk.beforeChange = undefined
    const random = this.random.fork(`cut ${last}`)
    const next = disk.crash(isClean || random.below(3) === 0 ? { keep: 'all' } : { random, order: 'weak' })
    if (random.below(2) === 0) await this.damage(next)
    const isForeign = isClean && !this.isShared && random.below(3) === 0
    if (isForeign) await this.forgetCheckpoint(next)
    await this.open(next, clock)
    const { endOffset, segments } = this.one.log
    // Without the checkpoint, the log knows only the transactions of which it still has batches.
    const first = isForeign ? segments[0]!.baseOffset : 0
    this.entries = this.entries.filter(entry => entry.endOffset <= endOffset && entry.baseOffset >= first)
  }

  /** Damages or removes an index of aborted transactions, or removes the newest producer snapshot. */
  async damage(disk: MemoryDisk): Promise<void> {
    if (!(await disk.exists(FOLDER))) return
    const suffix = this.random.below(4) === 0 ? '.snapshot' : '.txnindex'
    const names = (await disk.list(FOLDER)).filter(name => name.endsWith(suffix))
    if (names.length === 0) return
    if (suffix === '.snapshot') names.splice(0, names.length - 1)
    const path = `${FOLDER}/${names[this.random.below(names.length)]}`
    const bytes = await readWhole(disk, path)
    const choice = suffix === '.snapshot' ? 0 : this.random.below(3)
    if (choice === 0 || bytes.length === 0) await disk.remove(path)
    else if (choice === 1) await replaceFile(disk, path, bytes.subarray(34))
    else disk.flip(path, this.random.below(bytes.length))
    await disk.syncDirectory(FOLDER)
  }

  /** Leaves a folder that looks like one of Apache Kafka. */
  async forgetCheckpoint(disk: MemoryDisk): Promise<void> {
    await removeIfExists(disk, `${ROOT}/${CHECKPOINT_FILE}`)
    await disk.removeDirectory(`${ROOT}/journal`)
    await disk.syncDirectory(ROOT)
  }

  /** Returns the records that a consumer finds from an offset on. */
  async read(from: number): Promise<string[]> {
    const { log } = this.one
    const partition = {
      log,
      tryRead: (offset: number, bytesMax: number, _: number, needsOne: boolean) =>
        log.read(offset, bytesMax, log.producers.lastStableOffset(log.committedEnd), needsOne),
    }
    const lines: FetchedRecord[] = []
    for (let offset = from; ;) {
      const slice = await readCommitted(partition, offset, 1 + this.random.below(2_000), true)
      if (slice.bytes === 0) break
      for await (const found of readFetched(Buffer.concat(slice.parts), offset, slice.aborted)) {
        lines.push(...found.records)
        offset = found.nextOffset
      }
      for (const ref of slice.refs) ref.release()
    }
    return lines.map(({ offset, key, value }) => `${offset} ${key}=${value}`)
  }

  async check(): Promise<void> {
    const { log, failures } = this.one
    expect(log.damage).toBeUndefined()
    expect(failures).toEqual([])
    const { startOffset, committedEnd } = log
    const { stable, lines } = visibleIn(this.entries, committedEnd, startOffset)
    expect(log.producers.lastStableOffset(committedEnd)).toBe(stable)
    const found = await this.read(startOffset)
    if (this.settings.isCompacted) {
      expect(lines).toEqual(expect.arrayContaining(found))
      expect(stateOf(found)).toEqual(stateOf(lines))
    } else expect(found).toEqual(lines)
    const from = startOffset + this.random.below(committedEnd - startOffset + 1)
    const later = await this.read(from)
    expect(later).toEqual(found.filter(line => offsetIn(line) >= from))
  }

  /** Reads while the log's files change. */
  async checkDuring(work: Promise<unknown>): Promise<void> {
    const { startOffset, committedEnd } = this.one.log
    const found = await this.read(startOffset)
    expect(visibleIn(this.entries, committedEnd, startOffset).lines).toEqual(expect.arrayContaining(found))
    await work
  }

  async close(): Promise<void> {
    await this.#cleaner.close()
    await this.#keeper.close()
    await this.one.close()
  }
}

async function runSeed(seed: number): Promise<void> {
  const run = new Run(seed)
  await run.open(new MemoryDisk({ folders: [ROOT] }))
  for (let step = 0; step < STEPS; step++) {
    if (run.random.below(10) === 0) {
      await run.restart()
      await run.check()
    } else await run.step()
    if (run.random.below(12) === 0) await run.check()
  }
  await run.check()
  await run.close()
}

test('a read-committed consumer gets the records of committed transactions only', () =>
  forEachSeed(SEEDS, runSeed, [89491349]))
