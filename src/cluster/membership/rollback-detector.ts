/**
 * Notices when a log directory of this broker has gone back in time, as after the restore of a disk snapshot.
 *
 * Such a directory is intact, so only the others can know. Each broker therefore tells the others how far the
 * journals of its directories are. They repeat this when it connects the next time:
 *
 *     first run    ─► POSITIONS: journal at 100, … at 900
 *     second run   ◄─ INTRODUCTION: "you were at 900", but that run ended at 100: a rollback
 *
 * The checkpoint lists where the latest runs began, and so where each one ended. Comparing with the start of
 * this run would not do: a restored directory may have run alone in between, and have passed 900.
 *
 * An introduction is the first frame on a connection. So a broker learns what another one knows before it
 * takes part in any election with it.
 *
 * Every broker gets the positions when it connects, but only partners get each change. Those are all the
 * brokers with which a restored replica could elect a leader. Voters on the metadata also tell all others
 * every few seconds. If all voters are restored, only the observers can know.
 *
 * Invariant: a broker tells its positions only after it has stored what follows from the introduction of the
 * receiver. Otherwise the receiver would forget the proof.
 *
 * What a broker has heard is in memory, and in the file `peer-positions` (`docs/formats/peer-positions.md`).
 */

import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import { readIfExists, replaceFile } from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import type { Logger } from '../../base/logger.ts'
import { Subscribers } from '../../base/subscribers.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import type { BrokerRun } from '../../storage/directory/checkpoint.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { openSealedFile, sealFile } from '../../storage/sealed-file.ts'
import { encodePeerMessage, FrameKind, type PeerFrame } from '../links/peer-frame.ts'
import { PositionsMessage } from '../links/peer-messages.ts'

export type PeerPositions = DecodedOf<typeof PositionsMessage>

export interface RollbackDetectorOptions {
  directories: readonly LogDirectory[]
  /** Random id of this process. */
  processId: string
  clock: Clock
  tasks: BackgroundTasks
  logger: Logger
  /** Returns the brokers that have introduced themselves. */
  receivers: () => Iterable<number>
  /** Returns whether this broker votes on the metadata. */
  isVoter: () => boolean
  partners: { has(nodeId: number): boolean }
  send: (nodeId: number, parts: readonly Buffer[]) => void
}

const FILE = 'peer-positions'
const MAGIC = 'LHPP'
const VERSION = 1
const INTERVAL_MS = 100
/** Number of intervals after which a voter also tells those who are no partners. */
const INTERVALS_FOR_ALL = 50
/** A restored directory that starts this often without meeting a witness may stay unnoticed. */
const RUNS_MAX = 100

export class RollbackDetector {
  readonly #options: RollbackDetectorOptions
  /** The number of appends that had bypassed each journal, and its position, at the last look. */
  readonly #seen = new Map<LogDirectory, { direct: number; sequence: number }>()
  #heard = new Map<number, PeerPositions>()
  /** The positions that each broker was last told, as text. */
  readonly #told = new Map<number, string>()
  #holder: LogDirectory | undefined
  /** False after a write of the file has failed. */
  #isSaved = true
  #saving: Promise<void> = Promise.resolve()
  /** Number of writes that must be durable before any broker is told. */
  #unstored = 0
  #intervals = 0
  #task: BackgroundTask | undefined
  /** Called when a directory has gone back. Its replicas must leave their groups before the call returns. */
  readonly onRollback = new Subscribers<[directory: LogDirectory]>()

  /** Must be called before the directories have started. */
  constructor(options: RollbackDetectorOptions) {
    this.#options = options
    for (const directory of options.directories) {
      const run = { processId: options.processId, sequence: directory.journal.durableSequence }
      directory.runs = [...(directory.runs ?? []), run].slice(-RUNS_MAX)
      if (directory.rollback.isPending) this.#renew(directory)
    }
  }

  /** Random id of this process, under which the others remember its positions. */
  get processId(): string {
    return this.#options.processId
  }

  /** Reads what this broker has heard in earlier runs. `holder` is the directory with the metadata. */
  async open(holder: LogDirectory): Promise<void> {
    this.#holder = holder
    const path = `${holder.root}/${FILE}`
    try {
      const bytes = await readIfExists(holder.environment.disk, path)
      if (bytes) this.#heard = parse(bytes, path)
    } catch {
      // The file only helps the other brokers, which tell their positions again.
    }
    // The first positions of this run must be beyond those of any copy that was made before it.
    this.#unstored++
    void Promise.allSettled(this.#options.directories.map(({ journal }) => journal.advance())).then(() => {
      this.#unstored--
      this.tell()
    })
    this.#task = this.#options.tasks.start('journal-positions', { everyMs: INTERVAL_MS }, () => this.#round())
  }

  /** Returns what belongs into the introduction to a broker. */
  witnessedOf(nodeId: number): PeerPositions[] {
    const heard = this.#heard.get(nodeId)
    return heard ? [heard] : []
  }

  /** Takes in the positions of another broker. */
  receive(nodeId: number, { reader }: PeerFrame): void {
    const positions = decodeFrom(reader, PositionsMessage, 0)
    const isNewRun = this.#heard.get(nodeId)?.processId !== positions.processId
    this.#heard.set(nodeId, positions)
    if (isNewRun) this.#save()
  }

  /** Compares the directories with what another broker says in its introduction. */
  compare(nodeId: number, witnessed: readonly PeerPositions[]): void {
    for (const { processId, directories } of witnessed) {
      if (processId === this.#options.processId) continue
      for (const { directoryId, generation, sequence } of directories) {
        const directory = this.#options.directories.find(one => one.directoryId === directoryId)
        if (!directory) continue
        const own = directory.rollback.generation ?? 0
        if (generation > own || (generation === own && sequence > endOfRun(directory.runs!, processId)))
          this.report(directory, nodeId, generation)
      }
    }
    this.#told.delete(nodeId)
    this.tell()
  }

  /**
   * Returns whether another broker has met this one before its restore. A restored folder has no such memory,
   * and the original cluster has another UUID. So that broker is left over from an earlier restore.
   */
  isLeftover(witnessed: readonly PeerPositions[]): boolean {
    return witnessed
      .flatMap(({ directories }) => directories)
      .some(({ directoryId, generation }) => {
        const own = this.#options.directories.find(one => one.directoryId === directoryId)
        return generation < (own?.rollback.restoredGeneration ?? 0)
      })
  }

  /** Notes that a directory has gone back, according to another broker. */
  report(directory: LogDirectory, witness: number, generation = 0): void {
    const text = `${directory.root} is an outdated copy: node ${witness} has seen a newer state of it. Its replicas will not vote until they have been rebuilt`
    this.#options.logger.warn(
      { event: 'log-dir-rolled-back', directory: directory.root, peer: witness },
      text,
    )
    directory.rollback.isPending = true
    this.#renew(directory, generation)
    this.onRollback.notify(directory)
    this.#unstored++
    // If the checkpoint fails, the others keep their proof for the next start.
    directory.checkpoint().then(
      () => this.#unstored--,
      () => {},
    )
  }

  /** Tells the other brokers how far the journals are, unless they know. */
  tell(toAll = false): void {
    if (this.#unstored > 0) return
    const { directories, processId, receivers, partners, send } = this.#options
    const positions = directories.map(({ directoryId, rollback, journal }) => {
      return { directoryId, generation: rollback.generation ?? 0, sequence: journal.durableSequence }
    })
    const text = positions.map(({ generation, sequence }) => `${generation} ${sequence}`).join()
    for (const nodeId of receivers()) {
      const told = this.#told.get(nodeId)
      if (told === text || (told !== undefined && !toAll && !partners.has(nodeId))) continue
      this.#told.set(nodeId, text)
      send(
        nodeId,
        encodePeerMessage(FrameKind.POSITIONS, PositionsMessage, { processId, directories: positions }),
      )
    }
  }

  async close(): Promise<void> {
    this.#task?.stop()
    if (this.#heard.size > 0) this.#save()
    await this.#saving
  }

  /** The clock helps if the directory has forgotten its last generation. */
  #renew(directory: LogDirectory, known = 0): void {
    const { rollback } = directory
    directory.runs = directory.runs!.slice(-1) // a journal that was lost counts from the beginning again
    const next = Math.max(rollback.generation ?? 0, known) + 1
    rollback.generation = Math.max(next, Math.floor(this.#options.clock.wall()))
  }

  #round(): void {
    for (const directory of this.#options.directories) this.#advance(directory)
    if (!this.#isSaved && !this.#holder!.isOffline) this.#save()
    this.tell(++this.#intervals % INTERVALS_FOR_ALL === 0 && this.#options.isVoter())
  }

  /** Lets a journal go on whose directory has stored only large appends, which bypass it. */
  #advance(directory: LogDirectory): void {
    const { journal } = directory
    const now = { direct: journal.counters.directFlights, sequence: journal.durableSequence }
    const last = this.#seen.get(directory) ?? now
    this.#seen.set(directory, now)
    const isStuck = now.direct > last.direct && now.sequence === last.sequence
    if (isStuck) journal.advance().catch(() => {}) // a disk that is full or has failed confirms nothing more
  }

  #save(): void {
    const { root, environment } = this.#holder!
    const write = () => {
      const bytes = sealFile(MAGIC, VERSION, Buffer.from(JSON.stringify([...this.#heard])))
      return replaceFile(environment.disk, `${root}/${FILE}`, bytes)
    }
    this.#isSaved = true
    this.#saving = this.#saving.then(write).catch(() => {
      this.#isSaved = false // perhaps the disk is full
    })
  }
}

/**
 * Returns the position at which an earlier run has left a journal. If the list lacks the run, it must have
 * ended before the first one of the list began.
 */
function endOfRun(runs: readonly BrokerRun[], processId: string): number {
  return runs[runs.findIndex(run => run.processId === processId) + 1]!.sequence
}

/** Describes each broker of a file in one line, for `loggerhead dump`. */
export function* describePositions(bytes: Buffer, file: string): Iterable<DumpLine> {
  for (const [nodeId, positions] of parse(bytes, file))
    yield dumpLine('node', { nodeId, positions }, `node ${nodeId}: ${JSON.stringify(positions)}`)
}

function parse(bytes: Buffer, file: string): Map<number, PeerPositions> {
  return new Map(JSON.parse(openSealedFile(MAGIC, VERSION, bytes, file).body.toString()))
}
