/**
 * Forgets old revisions by itself, by etcd's rules.
 *
 *     the last N revisions stay     checked every 5 minutes
 *     revisions of the last T stay  done every T, but at least once an hour. The first time is T after a start
 *
 * Every replica notes the revisions, so that a new leader can continue. Only the leader compacts.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import { parseDuration } from '../../base/quantities.ts'
import type { HistoryHolds } from './history-holds.ts'

/** The history that stays: a number of revisions, or those of a time. */
export type HistoryRetention = { readonly revisions: number } | { readonly ms: number }

/** The store, as it is compacted. */
export interface Compactable {
  readonly region: { readonly isLeading: boolean }
  readonly revision: number
  readonly compactedRevision: number
  autoCompact(revision: number): Promise<unknown>
}

export interface AutoCompactionOptions {
  store: Compactable
  clock: Clock
  tasks: BackgroundTasks
  /** Returns undefined while everything stays. */
  retention: () => HistoryRetention | undefined
  holds: HistoryHolds
}

const HOUR_MS = 3_600_000
const REVISIONS_ROUND_MS = 300_000
/** Time between two looks at the retention while everything stays. */
const PAUSED_ROUND_MS = 5_000
/** Number of times that the revision is noted between two compactions. */
const NOTES = 10

/** Returns the time that a text means in etcd: a number of hours, or a duration such as `1h30m`. */
export function parseRetentionMs(text: string): number {
  return /^\d+$/.test(text) ? Number(text) * HOUR_MS : parseDuration(text)!
}

/** Returns a retention that keeps what either keeps. A time and a number cannot be compared. */
export function longerRetention(
  a: HistoryRetention | undefined,
  b: HistoryRetention | undefined,
): HistoryRetention | undefined {
  if (!a || !b) return undefined
  if ('ms' in a) return 'ms' in b ? { ms: Math.max(a.ms, b.ms) } : undefined
  return 'revisions' in b ? { revisions: Math.max(a.revisions, b.revisions) } : undefined
}

function roundMsOf(retention: HistoryRetention | undefined): number {
  if (!retention) return PAUSED_ROUND_MS
  return 'ms' in retention ? Math.max(1, Math.min(retention.ms, HOUR_MS) / NOTES) : REVISIONS_ROUND_MS
}

export class AutoCompaction {
  readonly #options: AutoCompactionOptions
  /** Revisions at the times of the last rounds, the oldest first. */
  #notes: { readonly at: number; readonly revision: number }[] = []
  #lastAt: number
  readonly #task: BackgroundTask

  constructor(options: AutoCompactionOptions) {
    this.#options = options
    this.#lastAt = options.clock.mono()
    this.#record()
    const everyMs = () => roundMsOf(options.retention())
    this.#task = options.tasks.start('kv-compaction', { everyMs }, () => this.#round())
  }

  close(): void {
    this.#task.stop()
  }

  async #round(): Promise<void> {
    const { store, clock, holds } = this.#options
    this.#record()
    const revision = holds.limit(this.#findRevision())
    if (store.region.isLeading && revision > store.compactedRevision) {
      await store.autoCompact(revision)
      this.#lastAt = clock.mono()
    }
  }

  #record(): void {
    const { store, clock } = this.#options
    this.#notes.push({ at: clock.mono(), revision: store.revision })
  }

  /** Returns the revision up to which the store may be compacted now; 0 if there is none. */
  #findRevision(): number {
    const { store, clock } = this.#options
    const retention = this.#options.retention()
    if (!retention || 'revisions' in retention) {
      this.#notes = []
      return retention ? store.revision - retention.revisions : 0
    }
    const now = clock.mono()
    const young = this.#notes.findIndex(({ at }) => at > now - retention.ms)
    if (young < 1 || now - this.#lastAt < Math.min(retention.ms, HOUR_MS)) return 0
    this.#notes = this.#notes.slice(young - 1)
    return this.#notes[0]!.revision
  }
}
