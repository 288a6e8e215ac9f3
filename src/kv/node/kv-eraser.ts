/**
 * Removes the keys and values that the store has forgotten from the files of this broker.
 *
 *     engine:  the cleaner deletes a value ─► the engine rewrites its files
 *     log:     the cleaner deletes a value ─► this replica begins a segment ─► the leader writes a checkpoint,
 *              and trims the log ─► retention removes the earlier segments
 *
 * Segments are never rewritten: a replica that copied one without its commands would skip them unnoticed.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import { hasCode } from '../../base/disk.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { ERASURE_ROUND_MS, ErasurePacer } from '../../storage/engine/erasure-pacer.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import { closeForRewrite } from '../../storage/log/compaction/erasure-schedule.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { KvError } from '../errors.ts'
import type { RegionReplica } from '../replica/region-replica.ts'

export interface KvEraserOptions {
  readonly clock: Clock
  readonly tasks: BackgroundTasks
  /** Returns the open engines of all regions. */
  readonly engines: () => Promise<readonly KeyValueEngine[]>
}

interface Watched {
  readonly region: RegionReplica
  readonly log: PartitionLog
  /** The last result of `forgottenBy`. */
  forgotten: string
  /** The log may have forgotten values below this offset. */
  staleEnd: number
}

export class KvEraser {
  readonly #options: KvEraserOptions
  readonly #watched = new Set<Watched>()
  readonly #rounds = new Semaphore(1)
  readonly #task: BackgroundTask
  readonly #pacer: ErasurePacer
  /** Number of times that values have left the engines. */
  #changes = 0

  constructor(options: KvEraserOptions) {
    this.#options = options
    const { clock } = options
    this.#pacer = new ErasurePacer({ clock, changes: () => this.#changes, erase: () => this.#eraseEngines() })
    this.#task = options.tasks.start('kv-erasure', { everyMs: ERASURE_ROUND_MS }, () => this.#run(false))
  }

  add(region: RegionReplica, log: PartitionLog): void {
    const watched = { region, log, forgotten: '', staleEnd: 0 }
    this.#watched.add(watched)
    region.observe({
      onClosed: () => {
        this.#watched.delete(watched)
        this.#changes++ // a region that has moved away is deleted from the shared engine
      },
    })
  }

  /** Erases without rests. Resolves when the engines are clean, and the leaders were asked to trim. */
  async eraseNow(): Promise<void> {
    try {
      await this.#run(true)
    } catch (error) {
      if (this.#task.isStopped) throw new KvError('STOPPED')
      throw hasCode(error, 'ENOSPC') ? new KvError('NO_SPACE') : error
    }
  }

  close(): void {
    this.#task.stop()
  }

  #run(isUrgent: boolean): Promise<void> {
    return this.#rounds.run(async () => {
      // A region without a leader must hold up neither the others nor the engines.
      const failures: unknown[] = []
      for (const watched of this.#watched)
        await this.#eraseLog(watched, isUrgent).catch(error => failures.push(error))
      await this.#pacer.run(isUrgent)
      if (failures.length > 0) throw failures[0]
    })
  }

  async #eraseLog(watched: Watched, isUrgent: boolean): Promise<void> {
    const { region, log } = watched
    const endBefore = trimEndOf(watched)
    await region.cleaner.run()
    const forgotten = forgottenBy(region)
    if (forgotten !== watched.forgotten) {
      Object.assign(watched, { forgotten, staleEnd: log.committedEnd })
      this.#changes++
    }
    if (trimEndOf(watched) === undefined && log.isUsable && log.active) await closeForRewrite(log, log.active)
    // A round later, the other replicas have begun their segments too, and one checkpoint serves them all.
    const end = isUrgent ? (trimEndOf(watched) ?? log.endOffset) : endBefore
    if (end !== undefined && end > log.startOffset) await region.askToTrim(end, isUrgent)
  }

  async #eraseEngines(): Promise<number> {
    let bytes = 0
    for (const engine of await this.#options.engines()) {
      bytes += engine.stats().diskBytes
      await engine.erase()
    }
    return bytes
  }
}

/**
 * Returns a text that changes whenever a replica drops values: by a compaction, a restore or a hand-over. It
 * is empty if none of these has ever happened. Otherwise, an erasure may be left over from before a restart.
 */
function forgottenBy({ machine, cleaner }: RegionReplica): string {
  const { compactedRevision, restores, replacements, shard } = machine
  if (compactedRevision === 0 && restores === 0 && !shard) return ''
  return `${cleaner.removals} ${restores} ${replacements} ${shard?.layout}`
}

/** Returns where the log must begin to lose its stale segments, or undefined if one still gets appends. */
function trimEndOf({ log, staleEnd }: Watched): number | undefined {
  return staleEnd === 0 ? 0 : log.segments.find(({ baseOffset }) => baseOffset >= staleEnd)?.baseOffset
}
