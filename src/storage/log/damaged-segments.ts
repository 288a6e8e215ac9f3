/**
 * The segments of one log in which a read has failed, and that are not repaired yet.
 *
 * Such a log stays online: its other records are served, and it takes appends. This list is only in memory.
 * After a restart, the next read or the scrubber finds the damage again.
 */
import { CorruptionError, hasCode } from '../../base/disk.ts'
import type { LogIdentity } from '../journal/journal-entry.ts'
import type { LogEnvironment } from './log-environment.ts'
import type { LogSegment } from './log-segment.ts'

/** The members of `PartitionLog` that this class uses. */
interface DamagedLog {
  readonly identity: LogIdentity
  readonly segments: readonly LogSegment[]
  readonly isClosed: boolean
}

/** Offsets are missing at the end of a segment whose guard is damaged. They were either compacted or lost. */
export class UnprovenGapError extends CorruptionError {
  readonly endOffset: number

  constructor({ path, sizeBytes, endOffset }: LogSegment, offset: number) {
    super(path, sizeBytes, `no guard explains why offset ${offset} is missing`)
    this.endOffset = endOffset!
  }
}

export class DamagedSegments {
  readonly #environment: LogEnvironment
  readonly #log: DamagedLog
  /** Undefined while no segment is damaged, as in nearly all logs. */
  #damage: { segments: Set<LogSegment>; repaired: PromiseWithResolvers<void> } | undefined

  /** `known` is a segment in which the start has found damage. */
  constructor(environment: LogEnvironment, log: DamagedLog, known?: LogSegment) {
    this.#environment = environment
    this.#log = log
    if (known) this.add(known)
  }

  *[Symbol.iterator](): Iterator<LogSegment> {
    if (this.#damage) yield* this.#damage.segments
  }

  get isEmpty(): boolean {
    return this.#damage === undefined
  }

  has(segment: LogSegment): boolean {
    return this.#damage?.segments.has(segment) ?? false
  }

  /** Notes that a segment may be damaged, and tells the directory's listener. */
  add(segment: LogSegment): void {
    if (this.#log.isClosed || segment.isDeleted) return
    this.#damage ??= { segments: new Set(), repaired: Promise.withResolvers() }
    this.#damage.segments.add(segment)
    this.#environment.onDamage?.(this.#log.identity, segment.baseOffset)
  }

  /**
   * Adds a segment if the error of a read proves damage. Without `segment`, the error must name its file.
   * Returns the segment.
   */
  report(error: unknown, segment?: LogSegment): LogSegment | undefined {
    if (!isStorageDamage(error)) return undefined
    const file = error instanceof CorruptionError ? error.file : (error as NodeJS.ErrnoException).path
    const damaged = segment ?? this.#log.segments.find(({ path }) => path === file)
    if (damaged) this.add(damaged)
    return damaged
  }

  /**
   * Returns an error if the batches of a segment end early at `offset`, and its guard is too damaged to say
   * whether compaction removed the rest. Only the peers can tell, so a log without any passes such a gap.
   */
  async findUnprovenGap(segment: LogSegment, offset: number): Promise<UnprovenGapError | undefined> {
    if (offset >= (segment.endOffset ?? 0) || !this.#environment.hasPeers(this.#log.identity))
      return undefined
    return (await segment.hasDamagedGuard()) ? new UnprovenGapError(segment, offset) : undefined
  }

  /** Called when a segment is whole again, or no longer belongs to the log. */
  delete(segment: LogSegment): void {
    if (!this.#damage?.segments.delete(segment) || this.#damage.segments.size > 0) return
    this.#damage.repaired.resolve()
    this.#damage = undefined
  }

  /** Returns a promise that resolves when no segment is damaged any more. Undefined if none is now. */
  whenRepaired(): Promise<void> | undefined {
    return this.#damage?.repaired.promise
  }
}

/** Returns whether an error says that stored bytes are wrong or lost, so that another try would not help. */
export function isStorageDamage(error: unknown): error is Error {
  return error instanceof CorruptionError || hasCode(error, 'EIO') || hasCode(error, 'ENOENT')
}
