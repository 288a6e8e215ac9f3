/**
 * Prepares the log of a leader for a follower that wants to exchange its own for a copy (`FullFollower`).
 *
 * Invariant: the log is ready only if all of it has just been read without damage. Old records are seldom
 * read, so the follower could otherwise have the last good copy of some.
 */

import type { Partition } from '../../cluster/partitions/partition.ts'
import { SegmentGoneError } from '../../storage/log/log-segment.ts'
import { verifySegment } from '../../storage/log/segment-verification.ts'
import type { BlobReplica } from '../blob-replica.ts'
import type { BlobNodeContext } from './blob-node-context.ts'

/** The time for which a verification counts. */
const VERIFIED_MS = 60_000

export class RefillSource {
  readonly #context: BlobNodeContext
  readonly #partition: Partition
  readonly #replica: BlobReplica
  #logBytes = Infinity
  #verifiedAt = Number.NEGATIVE_INFINITY
  #isVerifying = false

  constructor(context: BlobNodeContext, partition: Partition, replica: BlobReplica) {
    this.#context = context
    this.#partition = partition
    this.#replica = replica
  }

  /** Returns whether the log is whole, and has at most `bytesMax`. The follower asks until it is so. */
  prepare(bytesMax: number): boolean {
    const { log, replica } = this.#partition
    const { logBytes, liveBytes } = this.#replica.usage
    if (!replica.isServing || liveBytes > bytesMax) return false
    this.#replica.shrink()
    const isShrinking = logBytes < this.#logBytes
    this.#logBytes = logBytes
    if (isShrinking || logBytes > bytesMax || !log.damagedSegments.isEmpty) return false
    if (this.#context.clock.mono() - this.#verifiedAt < VERIFIED_MS) return true
    if (!this.#isVerifying) void this.#verify()
    return false
  }

  async #verify(): Promise<void> {
    const { clock, directories, backgroundWork } = this.#context
    const { log } = this.#partition
    const { environment } = directories.find(({ root }) => root === log.root)!
    this.#isVerifying = true
    let isRead = true
    for (const segment of [...log.segments]) {
      if (!log.isUsable) isRead = false
      if (!isRead) break
      try {
        if (await verifySegment(log, environment, segment, () => backgroundWork.pause()))
          log.damagedSegments.add(segment)
      } catch (error) {
        // The cleaner checks what it rewrites. After another error, the next request begins again.
        isRead = error instanceof SegmentGoneError
      }
    }
    if (isRead) this.#verifiedAt = clock.mono()
    this.#isVerifying = false
  }
}
