/**
 * Decides how far the term and the offsets of a log jump, after the log has lost committed records. Pure.
 *
 *     restore, repair, forced recovery ─► the catalogue notes a `PendingJump`
 *     the replica opens                ─► its term jumps
 *     the replica leads                ─► the owner of the log lets its own counters jump, and ends the note
 *
 * The owners are the partition (`offset-jump`), the controller (producer ids), the transaction coordinator
 * (producer epochs) and the key-value store (revisions). `docs/reference/backup.md` lists the numbers.
 */
import { clockValue, jumpFrom } from '../../base/counter-jump.ts'
import type { PendingJump } from '../../storage/log/replica-checkpoint.ts'
import { FORCED_STEP, isForcedBetween, type ReplicaId, type Voters } from '../raft/voters.ts'

export type PlannedJump = PendingJump & Record<'term' | 'offset', number>

const TERMS_PER_SECOND = 1
/**
 * Offsets cannot follow the clock as other counters do, because a log has every offset, and needs a segment
 * for each 2^31 of them. So they skip what the lost time may have used, up to a limit.
 */
const OFFSETS_MIN = 1_000_000_000
const OFFSETS_PER_SECOND = 10_000
const OFFSETS_MAX = 2 ** 36
/** Offsets that a log without records skips for each forced recovery. Nobody knows where it had ended. */
const OFFSETS_PER_RECOVERY = 2 ** 33

/** The facts about a replica on which a jump depends. */
export interface JumpOrigin {
  readonly term: number
  readonly endOffset: number
  readonly wallMs: number
}

/** Returns whether a replica goes on under `next` without voters that may have had more records. */
export function isForced(id: ReplicaId, present: Voters, next: Voters): boolean {
  return isForcedBetween(present.version, next.version) && next.members.includes(id)
}

/** Completes a jump that a command has noted while the broker was stopped. */
export function planJump(pending: PendingJump, { term, endOffset, wallMs }: JumpOrigin): PlannedJump {
  const { lostSinceMs } = pending
  const seconds = Math.max(0, wallMs - lostSinceMs) / 1_000
  const skipped = Math.min(OFFSETS_MIN + Math.floor(seconds * OFFSETS_PER_SECOND), OFFSETS_MAX)
  return {
    ...pending,
    term: pending.term ?? jumpFrom(term, wallMs, TERMS_PER_SECOND),
    offset: pending.offset ?? endOffset + skipped,
  }
}

/** Plans the jump after a forced recovery. The jump of a restore may still be `pending`. */
export function planForcedJump(
  pending: PlannedJump | undefined,
  { version }: Voters,
  origin: JumpOrigin,
): PlannedJump {
  const { term, endOffset, wallMs } = origin
  const planned = planJump({ lostSinceMs: pending?.lostSinceMs ?? wallMs }, origin)
  // The restore of a cluster ends with a forced recovery too, and knows by itself whether its log is whole.
  if (!pending) planned.isIncomplete = true
  // The pending jump has skipped the lost terms already, unless there were elections since.
  if (pending?.term === term) planned.term = Math.max(term, clockValue(wallMs, TERMS_PER_SECOND))
  const recoveries = endOffset === 0 && !pending ? Math.round(version / FORCED_STEP) : 0
  return { ...pending, ...planned, offset: Math.max(planned.offset, recoveries * OFFSETS_PER_RECOVERY) }
}
