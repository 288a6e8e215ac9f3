/**
 * Decides when a leader compacts and merges the pieces of one partition, and runs that work as rounds. These
 * take turns with the rounds that upload, and fail without holding them up.
 *
 * Invariants:
 * - A broker has one cleaning at a time, because each has a table of keys.
 * - A plan is made again only if something has changed, or at the time that the last plan has named. So an
 *   idle partition causes no request.
 */
import { ObjectStoreError } from '../../base/objects/object-store.ts'
import type { Semaphore } from '../../base/semaphore.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { LogSettings } from '../../storage/log/log-settings.ts'
import type { Piece, RemoteManifest } from '../format/manifest.ts'
import { mergeLimitsOf, mergePieces, planMerges } from '../format/merge.ts'
import {
  CleaningProgress,
  type DirtyRange,
  planRemoteCleaning,
  RemoteCleaning,
} from '../format/remote-cleaner.ts'
import type { RemotePartition } from '../format/remote-partition.ts'
import { type EditManifest, SupersededError } from './partition-archiver.ts'
import type { TierContext } from './tier-context.ts'

/** A step of a cleaning reads about as much as this many full pieces. */
const STEP_PIECES = 8
/** A long cleaning makes thousands of requests, and one failure must not end it. */
const STEP_ATTEMPTS = 3
/** After a failure, a partition rests this many times as long as it has worked in vain. */
const REST_RATIO = 10
const REST_MS_MAX = 3_600_000

export interface RemoteCompactorOptions {
  readonly context: TierContext
  readonly partition: Partition
  readonly archive: RemotePartition
  /** The broker's one permit to clean. */
  readonly cleaning: Semaphore
  /** Runs a round with this edit. Rejects unless the controller accepts what it has changed. */
  readonly runRound: (edit: EditManifest) => Promise<void>
}

export class RemoteCompactor {
  readonly #options: RemoteCompactorOptions
  /** The inputs of the last plan. */
  #planned: { id: string; localStart: number; settings: LogSettings; reviewAtMs: number } | undefined
  #restsUntil = 0

  constructor(options: RemoteCompactorOptions) {
    this.#options = options
  }

  /** Whether `run` may find work. */
  get isDue(): boolean {
    const { context, partition } = this.#options
    const { startOffset, settings } = partition.log
    const id = partition.tier?.record.manifest
    if (!id || settings.tier?.isCopyDisabled || context.clock.mono() < this.#restsUntil) return false
    const planned = this.#planned
    if (planned?.id !== id || planned.settings !== settings) return true
    if (!settings.isCompacted) return false
    return planned.localStart !== startOffset || context.time.ageOf(planned.reviewAtMs) >= 0
  }

  async run(): Promise<void> {
    const { context, partition, archive, cleaning } = this.#options
    const { startOffset, settings } = partition.log
    const manifest = await this.#manifest()
    const now = { nowMs: context.time.read(), ageOf: context.time.ageOf }
    const { due, reviewAtMs } =
      settings.isCompacted && context.settings.isCleanerEnabled
        ? await planRemoteCleaning(archive, manifest, { startOffset, settings }, now)
        : { due: undefined, reviewAtMs: Infinity }
    if (due) {
      await cleaning.run(() => this.#clean(due))
      // The cleaning may have made any piece small.
      for (const page of (await this.#manifest()).pages)
        await this.#merge(await archive.page(page), due.dirtyTo)
    } else await this.#merge(manifest.pieces, manifest.cleanedTo)
    this.#planned = { id: manifest.id, localStart: startOffset, settings, reviewAtMs }
  }

  #manifest(): Promise<RemoteManifest> {
    const { archive, partition } = this.#options
    const id = partition.tier?.record.manifest
    if (!id) throw new SupersededError()
    return archive.manifest(id)
  }

  async #merge(pieces: readonly Piece[], cleanedTo: number): Promise<void> {
    const { context, partition, runRound } = this.#options
    const { settings } = partition.log
    const isDirty = ({ endOffset }: Piece) => settings.isCompacted && endOffset > cleanedTo
    for (const [areDirty, alike] of Map.groupBy(pieces, isDirty)) {
      for (const run of planMerges(alike, mergeLimitsOf(settings, context.settings.pieceBytes, areDirty)))
        await runRound(draft => mergePieces(draft, run, context.turns))
    }
  }

  async #clean({ dirtyFrom, dirtyTo }: DirtyRange): Promise<void> {
    const { clock, logger, settings, time, turns } = this.#options.context
    const { log } = this.#options.partition
    const cleaning = new RemoteCleaning({
      dirtyFrom,
      dirtyTo,
      keyBytesMax: settings.keyBytesMax(),
      stepBytes: STEP_PIECES * settings.pieceBytes,
      deleteRetentionMs: log.settings.deleteRetentionMs,
      decompressor: log.decompressor,
      wallMs: () => clock.wall(),
      ageOf: time.ageOf,
      turns,
    })
    const begun = clock.mono()
    let progress = new CleaningProgress()
    try {
      while (!progress.isDone) progress = await this.#step(cleaning, progress)
    } catch (error) {
      this.#restsUntil = clock.mono() + Math.min(REST_RATIO * (clock.mono() - begun), REST_MS_MAX)
      throw error
    }
    const [{ bytesBefore, bytesAfter }, { cleanedTo }] = [progress, cleaning]
    const fields = { cleanedTo, bytesBefore, bytesAfter, ms: Math.round(clock.mono() - begun) }
    const text = `compacted ${log.folder} up to offset ${cleanedTo} in the bucket`
    logger.info({ event: 'compaction', partition: log.folder, ...fields }, text)
  }

  async #step(cleaning: RemoteCleaning, before: CleaningProgress): Promise<CleaningProgress> {
    const { partition, runRound } = this.#options
    for (let attempt = 1; ; attempt++) {
      let progress = before
      try {
        await runRound(async draft => {
          if (!partition.log.settings.isCompacted) throw new SupersededError()
          progress = await cleaning.step(draft, before)
        })
        return progress
      } catch (error) {
        if (attempt === STEP_ATTEMPTS || !(error instanceof ObjectStoreError)) throw error
      }
    }
  }
}
