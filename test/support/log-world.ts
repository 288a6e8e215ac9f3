/**
 * Simulates a machine with log directories on a disk in memory, and models what the logs must contain.
 * Segments, journal files and caches are small, so that a few appends fill them.
 */
import { BufferPool } from '../../src/base/buffer-pool.ts'
import { silentLogger } from '../../src/base/logger.ts'
import { type Change, DeadDiskError, MemoryDisk, type PowerCut } from '../../src/base/memory/memory-disk.ts'
import type { Random } from '../../src/base/random.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { LogDirectory } from '../../src/storage/directory/log-directory.ts'
import type { LogIdentity } from '../../src/storage/journal/journal-entry.ts'
import { DEFAULT_LOG_SETTINGS, type LogSettings } from '../../src/storage/log/log-settings.ts'
import type { PartitionLog } from '../../src/storage/log/partition-log.ts'
import { readPartitionMetadata } from '../../src/storage/log/partition-metadata.ts'
import { parseFolderName } from '../../src/storage/log/segment-names.ts'
import { TailCache } from '../../src/storage/log/tail-cache.ts'
import { LogModel, type ModelBatch, PRODUCER_OPTIONS } from './log-model.ts'
import { RandomTurns, TurnClock } from './random-turns.ts'

export interface WorldOptions {
  random: Random
  roots: readonly string[]
  fileSyncKeepsName?: boolean
  /** Whether some partitions have other replicas; see `LogModel.isShared`. */
  hasShared?: boolean
}

export type Crash = 'kill' | PowerCut

/**
 * All simulated machines share this buffer pool. So if a log releases a buffer too early, another log soon
 * overwrites the buffer, and a test notices the wrong contents.
 */
const POOL = new BufferPool()
const JOURNAL_BYTES = 96 << 10
const REFUSED = 'the leader has changed'
const DIRECT_BYTES = 2_000

export class LogWorld {
  readonly random: Random
  readonly roots: readonly string[]
  readonly hasShared: boolean
  readonly models = new Map<string, LogModel>()
  disk: MemoryDisk
  clock!: TurnClock
  directories: LogDirectory[] = []
  isDead = false
  failures: Error[] = []
  #turns!: RandomTurns
  #die: () => void = () => {}
  #died: Promise<void> = Promise.resolve()
  #deletedTopics = new Set<string>()
  #nextTopicId = 1
  #counter = 0

  constructor({ random, roots, fileSyncKeepsName, hasShared = false }: WorldOptions) {
    this.hasShared = hasShared
    this.random = random
    this.roots = roots
    this.disk = new MemoryDisk({
      folders: roots,
      fileSyncKeepsName: fileSyncKeepsName ?? false,
      schedule: run => this.#turns.schedule(run),
    })
  }

  /**
   * Opens the directories and all their logs. Resolves with true, or with false if the machine has stopped in
   * the meantime.
   */
  async open(): Promise<boolean> {
    this.isDead = false
    this.#turns = new RandomTurns(this.random)
    this.clock = new TurnClock(this.#turns)
    this.#died = new Promise(resolve => {
      this.#die = resolve
    })
    this.directories = []
    return this.until(this.#openAll())
  }

  async #openAll(): Promise<void> {
    const turns = this.#turns
    const cache = new TailCache(this.random.below(3) * 32_000)
    for (const [i, root] of this.roots.entries()) {
      this.directories.push(
        await LogDirectory.open({
          disk: this.disk,
          clock: this.clock,
          logger: silentLogger,
          pool: POOL,
          cache,
          producers: PRODUCER_OPTIONS(),
          root,
          directoryId: Buffer.alloc(16, i + 1),
          journalBytes: JOURNAL_BYTES,
          directBytes: DIRECT_BYTES,
          openFilesMax: 3 + this.random.below(20),
          onOffline: error => void (turns.isFrozen || this.failures.push(error)),
        }),
      )
    }
    const fateOf = ({ topicId }: LogIdentity) =>
      this.#deletedTopics.has(topicId.toString('hex')) ? 'remove' : 'serve'
    for (const directory of this.directories) await directory.settle(fateOf)
    const models = [...this.models.values()].sort(() => this.random.below(3) - 1)
    await Promise.all(
      models.map(async model => {
        model.log = await this.directories[model.directory]!.openLog(
          model.identity,
          model.topic,
          model.settings,
        )
      }),
    )
    await Promise.all(this.directories.map(directory => directory.start()))
    await Promise.all(models.map(model => this.#lead(model, model.log!)))
  }

  /** Compares every log with its model. Each model then continues with the contents of its log. */
  async check(afterPowerCut: boolean): Promise<void> {
    for (const model of this.models.values()) await model.adopt(model.log!, afterPowerCut)
    await this.settle()
    await this.#checkFolders()
  }

  async #checkFolders(): Promise<void> {
    for (const root of this.roots) {
      for (const name of await this.disk.list(root)) {
        if (!parseFolderName(name)) continue
        const topicId = await readPartitionMetadata(this.disk, `${root}/${name}`)
        const isDeleted = topicId !== undefined && this.#deletedTopics.has(topicId.toString('hex'))
        if (isDeleted) throw new Error(`${root}/${name} belongs to a deleted topic`)
      }
    }
  }

  /** Waits for a promise. Resolves with true, or with false if the machine stops first. */
  async until(promise: Promise<unknown>): Promise<boolean> {
    const settled = promise.then(() => true)
    const alive = await Promise.race([
      settled.catch(error => (this.isDead ? false : Promise.reject(error))),
      this.#died.then(() => false),
    ])
    return alive && !this.isDead
  }

  settle(): Promise<void> {
    return this.#turns.settle()
  }

  /**
   * Stops the machine just before one of the next disk changes. If `number` is 1, the machine stops before
   * the very next change.
   */
  stopBefore(number: number, onChange?: (change: Change) => void): void {
    const last = this.disk.changes + number
    this.disk.beforeChange = change => {
      onChange?.(change)
      if (change.number < last) return
      this.stop()
      throw new DeadDiskError('the machine has stopped')
    }
  }

  stop(): void {
    if (this.isDead) return
    this.isDead = true
    this.#turns.freeze()
    this.#die()
  }

  /**
   * Simulates a crash, and replaces the disk with what the crash has left. `open` starts the machine again
   * with this disk.
   */
  crash(kind: Crash): void {
    this.stop()
    this.disk.beforeChange = undefined
    this.disk = kind === 'kill' ? this.disk.kill() : this.disk.crash(kind)
    this.failures = []
  }

  create(
    topic: string,
    settings: Partial<LogSettings>,
    directory = this.random.below(this.roots.length),
  ): Promise<boolean> {
    const topicId = Buffer.alloc(16)
    topicId.writeUInt32BE(this.#nextTopicId++, 12)
    const identity = { topicId, partition: 0, incarnation: 0 }
    const isShared = this.hasShared && this.random.below(2) === 0
    const model = new LogModel(identity, topic, { ...DEFAULT_LOG_SETTINGS, ...settings }, directory, isShared)
    this.models.set(topic, model)
    const opened = async () => {
      const log = await this.directories[directory]!.openLog(identity, topic, model.settings)
      await this.#lead(model, log)
      model.log = log
    }
    return this.until(opened())
  }

  /**
   * Begins a term, in which records can be appended. In a shared partition, they are not committed by
   * themselves.
   */
  async #lead(model: LogModel, log: PartitionLog): Promise<void> {
    const directory = this.directories[model.directory]!
    if (model.isShared) {
      log.onLanded = () => {}
      const state = directory.hardStateOf(model.identity)
      const voters = { version: 0, members: ['1.0', '2.0'], learners: [] }
      if (state.voters.version < 0) await directory.changeHardState(model.identity, { ...state, voters })
    }
    await directory.beginTerm(log)
  }

  /** Commits the records of a shared partition up to a random batch. */
  commit(model: LogModel): void {
    const log = model.log!
    const batch = model.batches[this.random.below(model.batches.length + 1)]
    if (model.isShared && batch && !model.isTruncating)
      log.commitTo(Math.min(batch.endOffset, log.durableEnd))
  }

  /** Ends the log of a shared partition before a random batch that is not committed. */
  async truncate(model: LogModel): Promise<boolean> {
    const log = model.log!
    const uncommitted = model.batches.filter(({ baseOffset }) => baseOffset >= log.committedEnd)
    const first = uncommitted[this.random.below(uncommitted.length)]
    if (!model.isShared || !first || model.isTruncating) return true
    const { baseOffset } = first
    model.beginTruncation(baseOffset)
    log.refuseWaiters(new Error(REFUSED))
    const turns = this.#turns
    const done = async () => {
      await log.truncateTo(baseOffset)
      if (turns.isFrozen) return
      model.endTruncation()
      await this.directories[model.directory]!.beginTerm(log)
      model.isTruncating = false
    }
    return this.until(done())
  }

  /**
   * Lets the log of a shared partition begin again at a random offset, as a follower does if its leader no
   * longer has the next records.
   */
  async restart(model: LogModel): Promise<boolean> {
    const log = model.log!
    if (!model.isShared || model.isTruncating) return true
    const offset = this.random.below(log.endOffset + 20)
    model.isTruncating = true
    model.restartAt = offset
    log.refuseWaiters(new Error(REFUSED))
    const turns = this.#turns
    const done = async () => {
      await log.restartAt({ offset, epochBefore: -1, producers: [] })
      if (turns.isFrozen) return
      model.endRestart()
      await this.directories[model.directory]!.beginTerm(log)
      model.isTruncating = false
    }
    return this.until(done())
  }

  delete(topic: string): Promise<boolean> {
    const model = this.models.get(topic)!
    this.models.delete(topic)
    this.#deletedTopics.add(model.identity.topicId.toString('hex'))
    return this.until(this.directories[model.directory]!.removeLog(model.identity))
  }

  /** Appends a batch, and records when its producer gets a response. */
  append(model: LogModel, bytes: number, producerId = -1): Promise<void> {
    const log = model.log!
    const batch = this.#batch(model, bytes, producerId)
    if (producerId >= 0) log.producers.check(batch, 0)
    const { baseOffset, flight } = log.append(batch, log.term)
    if (producerId >= 0)
      model.sequences.set(producerId, (model.sequences.get(producerId) ?? 0) + log.endOffset - baseOffset)
    const noted: ModelBatch = {
      baseOffset,
      endOffset: log.endOffset,
      bytes: batch,
      isAcked: false,
      isDurable: false,
      isReplaced: false,
    }
    model.batches.push(noted)
    model.highestEpoch = Math.max(model.highestEpoch, log.term)
    const turns = this.#turns
    const landed = flight.landed.then(() => {
      if (turns.isFrozen || noted.isReplaced) return // the stopped machine sent no response
      noted.isAcked = true
      if (flight.sync)
        for (const earlier of model.batches.slice(0, model.batches.indexOf(noted) + 1))
          earlier.isDurable = true
    })
    // Also rejects the producers whose records stay, because they cannot know this.
    return model.isShared ? landed.catch(error => this.#ignoreRefusal(error)) : landed
  }

  #ignoreRefusal(error: Error): void {
    if (error.message !== REFUSED) throw error
  }

  /** Moves the log start offset, perhaps into the middle of a batch, and records the response. */
  moveStart(model: LogModel, offset: number): Promise<void> {
    const log = model.log!
    model.startAsked = Math.max(model.startAsked, Math.min(offset, log.committedEnd))
    const turns = this.#turns
    const { restarts } = model
    return log.moveStart(offset).then(startOffset => {
      if (!turns.isFrozen && model.restarts === restarts)
        model.startAcked = Math.max(model.startAcked, startOffset)
    })
  }

  #batch(model: LogModel, bytes: number, producerId: number): Buffer {
    const { random } = this
    const count = 1 + random.below(3)
    const base = this.clock.wall() + random.below(200) - 100
    const records = Array.from({ length: count }, (_, i) => ({
      // Records of idempotent producers always have a timestamp. Without a timestamp, the log would forget
      // the producer at the next start, as Kafka does.
      timestamp: producerId < 0 && random.below(12) === 0 ? -1 : base + random.below(50) - 25,
      key: `${model.name} ${++this.#counter}`,
      value: Buffer.alloc(Math.max(0, Math.ceil(bytes / count) - 60), this.#counter & 0xff),
      offset: i,
    }))
    const sequence = model.sequences.get(producerId) ?? 0
    return buildBatch(records, producerId < 0 ? {} : { producerId, producerEpoch: 0, baseSequence: sequence })
  }

  async close(): Promise<boolean> {
    return this.until(Promise.all(this.directories.map(directory => directory.close())))
  }
}
