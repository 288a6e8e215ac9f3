/**
 * Frees the disk of a follower that has fallen behind because that disk is full.
 *
 * Such a follower would have to store all data that it has missed before it got the deletions after them. So
 * once the leader's log is smaller than its own, it is replaced with a new replica, which copies that log.
 * If it replaces a damaged replica already, the folder of that one is deleted first.
 *
 * Invariants:
 * - A copy is given up only while a majority of the voters is in sync without it, and has no damage.
 *   The leader reads its log to be sure (`RefillSource`).
 * - Each replacement frees space, so a disk that is simply too small does not cause one after another.
 */

import type { Partition } from '../../cluster/partitions/partition.ts'
import type { BlobNodeContext } from './blob-node-context.ts'

/** The time without progress in which the follower's own cleaner may still make room. */
const STUCK_MS = 20_000
/** A smaller gain is not worth a copy of the whole log. */
const GAIN_SHARE = 1 / 256

export class FullFollower {
  readonly #context: BlobNodeContext
  readonly #partition: Partition
  readonly #askLeader: (bytesMax: number) => Promise<boolean>
  #progress = { offset: -1, atMs: 0 }

  constructor(
    context: BlobNodeContext,
    partition: Partition,
    askLeader: (bytesMax: number) => Promise<boolean>,
  ) {
    this.#context = context
    this.#partition = partition
    this.#askLeader = askLeader
  }

  /** Called every few seconds while the disk is full. Never rejects. */
  async check(): Promise<void> {
    const { clock, logger } = this.#context
    const { log } = this.#partition
    if (log.durableEnd !== this.#progress.offset)
      this.#progress = { offset: log.durableEnd, atMs: clock.mono() }
    if (clock.mono() - this.#progress.atMs < STUCK_MS || !this.#isSpare()) return
    try {
      await this.#makeRoom()
    } catch (error) {
      if (log.isClosed) return
      logger.limited(
        `refill-failed ${log.folder}`,
        { event: 'refill-failed', partition: log.folder, error: String(error) },
        `${log.path} has fallen behind on a full disk, and freeing space failed and will be retried: ` +
          `${error}`,
      )
    }
  }

  async #makeRoom(): Promise<void> {
    const { cluster, directories, logger } = this.#context
    const { log } = this.#partition
    const directory = directories.find(({ root }) => root === log.root)!
    const hasBroken = await directory.hasBroken(log)
    const bytesMax = hasBroken ? Number.MAX_SAFE_INTEGER : log.sizeBytes * (1 - GAIN_SHARE)
    if (!(await this.#askLeader(bytesMax)) || !this.#isSpare()) return
    if (hasBroken) await directory.removeBroken(topicId => topicId.equals(log.identity.topicId))
    else cluster.lostReplicas?.replaceDamaged(this.#partition, { keepsFolder: false })
    const remedy = hasBroken
      ? 'reclaims the space of its corrupt copy'
      : 'is replaced with the smaller log of its leader'
    logger.limited(
      `refill ${log.folder} ${hasBroken}`,
      { event: 'replica-refilled', partition: log.folder },
      `${log.path} has fallen behind on a full disk, and ${remedy}`,
    )
  }

  #isSpare(): boolean {
    const { cluster } = this.#context
    const { topicId, index, replica } = this.#partition
    const topic = cluster.metadata.findTopicById(topicId)
    if (!topic) return false
    const { leaderId, inSync, offline } = cluster.leadershipOf(topic, index)
    const whole = inSync.filter(nodeId => !offline.includes(nodeId))
    return (
      leaderId >= 0 && !inSync.includes(cluster.nodeId) && 2 * whole.length > replica.voters.members.length
    )
  }
}
