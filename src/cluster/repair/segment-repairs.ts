/**
 * Repairs the segments in which a read has found damage. Each one takes these steps:
 *
 *     hand over    a leader lets another replica serve the consumers
 *     verify       finds the first damaged batch, and logs it
 *     judge        asks the peers about a gap that a damaged guard does not explain
 *     patch        restores the batch from a peer, or a deleted file from its handle (`segment-patch.ts`)
 *     replace      if no patch can fit, the whole replica is filled again
 *
 * Invariants:
 * - A damaged replica keeps its vote, and may lead. It knows which records it has confirmed, and so it never
 *   votes for a replica that lacks them.
 * - A replica is replaced only when each segment that is intact here is also intact on a scrubbed peer.
 * - If nobody has a good copy, nothing is removed. The attempts go on, at longer intervals.
 */
import { backoffMs } from '../../base/backoff.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { LogEnvironment } from '../../storage/log/log-environment.ts'
import { type LogSegment, SegmentGoneError } from '../../storage/log/log-segment.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { type PatchFailure, patchSegment } from '../../storage/log/segment-patch.ts'
import {
  isSegmentLive,
  landedEndOf,
  type SegmentDamage,
  verifySegment,
} from '../../storage/log/segment-verification.ts'
import { groupKey } from '../links/peer-frame.ts'
import type { Quorum } from '../membership/quorum.ts'
import { otherVotersOf } from '../replica/patch-peers.ts'
import type { Replica } from '../replica/replica.ts'
import { nodeOf } from '../replica/replica-id.ts'

export interface SegmentRepairsOptions {
  directories: readonly LogDirectory[]
  clock: Clock
  logger: Logger
  /** Undefined if the broker runs alone. Corrupt batches are then only reported. */
  quorum: Pick<Quorum, 'replicas' | 'patchPeers'> | undefined
  /** Called when a log gets its first damaged segment. */
  onDamaged: (log: PartitionLog) => void
  /** Asks for a new replica in place of one that cannot be patched. Called again with each attempt. */
  replace: (replica: Replica) => void
}

interface Repair {
  readonly log: PartitionLog
  readonly segment: LogSegment
  readonly environment: LogEnvironment
  /** The first damage that is left. Undefined until the segment is verified. */
  damage?: SegmentDamage | undefined
  verifiedAt: number
  /** Why the last attempt has failed. */
  obstacle?: PatchFailure | undefined
  /** The last message about the obstacle. */
  logged?: string
  attempts: number
  timer?: Timer
  transfers: number
  nextTransferAt: number
}

/** `unproven`: no peer has a batch in the gap, or knows its cause. `unknown`: some have not answered. */
type GapVerdict = 'lost' | 'compacted' | 'unproven' | 'unknown'

const REPAIR_BACKOFF = { minMs: 100, maxMs: 5_000 }
const TRANSFER_BACKOFF = { minMs: 100, maxMs: 60_000 }
/** Time after which damage that is left is looked at again. The disk may have failed only for a while. */
const VERIFY_MS = 600_000
/** The first attempts can fail because brokers are still connecting. Only later failures count. */
const QUIET_ATTEMPTS = 5
const CONCURRENCY = 2

export class SegmentRepairs {
  readonly #options: SegmentRepairsOptions
  readonly #repairs = new Map<LogSegment, Repair>()
  readonly #semaphore = new Semaphore(CONCURRENCY)
  readonly #running = new Set<Promise<void>>()
  #isClosed = false
  /** Number of batches that were restored from peers since the start. */
  patchedBatches = 0

  constructor(options: SegmentRepairsOptions) {
    this.#options = options
  }

  /** Begins with the damage that the start has found. */
  start(): void {
    for (const directory of this.#options.directories) {
      const { environment } = directory
      environment.onDamage = (identity, baseOffset) => {
        // The read may be part of an event of the replica, which must end before a hand-over.
        this.#options.clock.soon(() => this.#found(environment, directory.findLog(identity), baseOffset))
      }
      for (const log of directory.logs)
        for (const { baseOffset } of log.damagedSegments) this.#found(environment, log, baseOffset)
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    for (const { timer } of this.#repairs.values()) timer?.cancel()
    this.#options.quorum?.patchPeers.close()
    await Promise.all(this.#running)
  }

  #found(environment: LogEnvironment, log: PartitionLog | undefined, baseOffset: number): void {
    if (!log || this.#isClosed) return
    for (const segment of log.damagedSegments) {
      const repair = this.#repairs.get(segment) ?? this.#begin(environment, log, segment)
      if (segment.baseOffset === baseOffset) this.#transferLeadership(repair)
    }
  }

  #begin(environment: LogEnvironment, log: PartitionLog, segment: LogSegment): Repair {
    const repair = { log, segment, environment, verifiedAt: 0, attempts: 0, transfers: 0, nextTransferAt: 0 }
    this.#repairs.set(segment, repair)
    this.#announce()
    this.#schedule(repair, 0)
    return repair
  }

  #announce(): void {
    const groups = new Set(Array.from(this.#repairs.values(), ({ log }) => log.identity))
    this.#options.quorum?.patchPeers.announce([...groups])
  }

  #replicaOf({ log }: Repair): Replica | undefined {
    const replica = this.#options.quorum?.replicas.find(groupKey(log.identity))
    return replica?.log === log ? replica : undefined
  }

  /** Hands over, unless the other replicas have just failed to read the same batch. */
  #transferLeadership(repair: Repair, { onlyToIntact = false } = {}): void {
    const { clock, quorum } = this.#options
    const replica = this.#replicaOf(repair)
    const isDue = repair.obstacle !== 'no copy' && clock.mono() >= repair.nextTransferAt
    if (!quorum || !replica?.isServing || !isDue) return
    const { identity: group, term, inSync, log } = replica
    const damaged = quorum.patchPeers.damagedIn(group)
    const ready = replica.followers!.inSyncAt(log.committedEnd).sort((a, b) => a - b)
    // If all are damaged, each broker picks the next higher id. The one with a good copy then gets its turn.
    const nodeId = nodeOf(replica.id)
    const intact = ready.find(id => !damaged.includes(id))
    const successor = onlyToIntact ? intact : (intact ?? ready.find(id => id > nodeId) ?? ready[0])
    if (successor === undefined) return
    repair.nextTransferAt = clock.mono() + backoffMs(repair.transfers++, TRANSFER_BACKOFF)
    quorum.replicas.transfers.ask([{ group, nodeId, term, inSync }], successor)
  }

  #schedule(repair: Repair, delayMs: number): void {
    if (this.#isClosed) return
    const run = () => {
      const running = this.#semaphore.run(() => this.#attempt(repair))
      this.#running.add(running)
      void running.finally(() => this.#running.delete(running))
    }
    repair.timer = this.#options.clock.after(delayMs, run, 'segment-repair')
  }

  async #attempt(repair: Repair): Promise<void> {
    const { log, segment } = repair
    let isDone = !isSegmentLive(log, segment)
    try {
      isDone ||= await this.#repair(repair)
    } catch (error) {
      if (!(error instanceof SegmentGoneError) && log.isUsable && !this.#isClosed) {
        const fields = { event: 'patch-failed', segment: segment.path, error: String(error) }
        this.#options.logger.limited('patch', fields, `${segment.path} will be patched later: ${error}`)
      }
    }
    if (isDone) {
      this.#repairs.delete(segment)
      log.damagedSegments.delete(segment)
    } else {
      // No other voter can be removed until an intact replica leads.
      this.#transferLeadership(repair, { onlyToIntact: true })
      this.#schedule(repair, backoffMs(repair.attempts++, REPAIR_BACKOFF))
    }
    this.#announce()
  }

  /** Resolves with true if the segment is whole. */
  async #repair(repair: Repair): Promise<boolean> {
    const { clock, logger, quorum } = this.#options
    const { log, segment, environment } = repair
    const pace = () => (this.#isClosed ? Promise.reject(new Error('the broker is shutting down')) : undefined)
    const isReported = repair.damage !== undefined
    if (!repair.damage || clock.mono() - repair.verifiedAt >= VERIFY_MS) {
      const damage = await verifySegment(log, environment, segment, pace)
      Object.assign(repair, { damage, verifiedAt: clock.mono() })
    }
    const gap = repair.damage?.isUnprovenGap ? await this.#judgeGap(repair, repair.damage) : undefined
    if (gap === 'compacted' || gap === 'unproven')
      repair.damage = await verifySegment(log, environment, segment, pace, { acceptsGap: gap })
    if (!repair.damage) return true
    if (!isReported) this.#report(repair, repair.damage)
    if (gap === 'unknown') return this.#postpone(repair, 'no copy')
    const replica = this.#replicaOf(repair)
    const { isUnlinked } = repair.damage
    if (!replica && !isUnlinked) return this.#postpone(repair, undefined)
    const copiesFrom = (offset: number) => (replica ? quorum!.patchPeers.copiesFrom(replica, offset) : [])
    const { batches, left } = await patchSegment(log, environment, segment, repair.damage, {
      copiesFrom,
      pace,
    })
    this.patchedBatches += batches
    const fields = { event: 'segment-patched', partition: log.folder, segment: segment.path, batches }
    if (batches > 0)
      logger.info(fields, `restored the corrupt batches of ${segment.path} from other replicas`)
    else if (isUnlinked && !left)
      logger.info(fields, `restored the deleted ${segment.path} from its open file`)
    if (!left) return true
    if (left.damage.offset !== repair.damage.offset && left.obstacle !== 'no fit')
      this.#report(repair, left.damage)
    repair.damage = left.damage
    if (!replica) return this.#postpone(repair, left.obstacle)
    // The peers may never get a batch that is not committed.
    const isUncommitted = left.obstacle === 'no copy' && left.damage.offset >= log.committedEnd
    const obstacle = isUncommitted ? 'no fit' : left.obstacle
    // Until then, a peer may turn up with the batch, or retention may remove it.
    const isLastResort = repair.attempts >= QUIET_ATTEMPTS && this.#reachesMajorityOfOthers(replica)
    if (obstacle === 'no fit' && isLastResort && !(await quorum!.patchPeers.mayHaveOnlyGoodCopy(replica))) {
      this.#options.replace(replica)
      this.#transferLeadership(repair) // a leader cannot leave the voters
    }
    return this.#postpone(repair, obstacle)
  }

  /** One peer can prove that compaction has left a gap. Without proof, all must confirm that they lack it. */
  async #judgeGap(repair: Repair, { offset }: SegmentDamage): Promise<GapVerdict> {
    const replica = this.#replicaOf(repair)
    if (!replica) return 'unknown'
    const endOffset = repair.segment.endOffset!
    const evidence = await this.#options.quorum!.patchPeers.gapEvidence(replica, offset, endOffset)
    if (evidence.includes('batches')) return 'lost'
    // The peer may have dropped a tombstone in the gap. Unless this log has applied it, a value would return.
    if (evidence.includes('compacted')) return endOffset <= repair.log.cleanedTo ? 'compacted' : 'lost'
    return evidence.includes(undefined) ? 'unknown' : 'unproven'
  }

  #reachesMajorityOfOthers(replica: Replica): boolean {
    const { replicas, patchPeers } = this.#options.quorum!
    const others = otherVotersOf(replica)
    // Two damaged replicas can fill a third one between them, but a single one cannot.
    if (others.length === 1 && patchPeers.damagedIn(replica.identity).includes(others[0]!)) return false
    return others.filter(nodeId => replicas.isAlive(nodeId)).length * 2 > others.length
  }

  #report({ log, segment }: Repair, { position, offset, reason, isApproximate }: SegmentDamage): void {
    const indexed = isApproximate ? undefined : segment.indexedOffsetFrom(offset)
    const lastOffset = indexed ?? Math.max(offset, landedEndOf(log, segment).offset - 1)
    const place = { partition: log.folder, segment: segment.path, position, offset, lastOffset }
    this.#options.logger.error(
      { event: 'segment-damaged', ...place, reason },
      `${segment.path} is corrupt at position ${position}, within offsets ${offset} to ${lastOffset}: ${reason}`,
    )
    this.#options.onDamaged(log)
  }

  /** Notes why the damage is left, and logs this once. */
  #postpone(repair: Repair, obstacle: PatchFailure | undefined): false {
    repair.obstacle = obstacle
    if (obstacle === 'busy' || repair.attempts < QUIET_ATTEMPTS) return false
    const { log, segment, damage } = repair
    const text = `offset ${damage!.offset} of ${log.folder} cannot be read on this broker. ${this.#outlookOf(repair)}`
    if (text === repair.logged) return false
    repair.logged = text
    const fields = { partition: log.folder, segment: segment.path, offset: damage!.offset }
    this.#options.logger.error({ event: 'damage-unrepaired', ...fields }, text)
    return false
  }

  #outlookOf(repair: Repair): string {
    if (!this.#replicaOf(repair)?.isReplicated) return 'There is no other replica. Nothing is removed'
    if (repair.obstacle === 'no fit')
      return (
        'The segment cannot be patched, so this replica will be rebuilt as soon as the others form a ' +
        'healthy majority'
      )
    return 'No reachable replica has an intact copy. Nothing is removed, and the broker keeps trying'
  }
}
