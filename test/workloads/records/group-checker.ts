/**
 * Remembers what the members of a group have seen, and finds contradictions. Two requests have an order only
 * if one was answered before the other was sent. The members must commit growing offsets.
 */
import type { Committer, PartitionOffset } from '../../../src/client/group-offsets.ts'
import { type TopicPartition, topicPartitionKey } from '../../../src/client/topic-partition.ts'
import { type OffsetGap, pastGap } from '../../../src/protocol/offset-gaps.ts'
import type { ReportViolation } from './promises.ts'

/** When a member got a partition, sent a commit for it, and learned that the commit was accepted. */
interface Ownership {
  readonly since: number
  readonly sent: number
  readonly accepted: number
}

export class GroupChecker {
  readonly report: ReportViolation
  /** The number of accepted commits. */
  commits = 0
  /** The newest generation of which a member has its partitions. */
  #generation = -1
  /** The member that has a partition in a generation. */
  readonly #owners = new Map<string, string>()
  /** For each partition, the last accepted commit of each member. */
  readonly #ownerships = new Map<string, Map<string, Ownership>>()
  /** The highest offset of each partition that was sent, and the highest that was accepted or fetched. */
  readonly #sent = new Map<string, number>()
  readonly #confirmed = new Map<string, number>()

  constructor(report: ReportViolation) {
    this.report = report
  }

  /** The sum of the committed offsets. */
  get progress(): number {
    return [...this.#confirmed.values()].reduce((sum, offset) => sum + offset, 0)
  }

  /** Notes which partitions a member of a classic group has got. */
  assign({ memberId, generationId }: Committer, partitions: readonly TopicPartition[]): void {
    this.#generation = Math.max(this.#generation, generationId)
    for (const partition of partitions) {
      const key = `${topicPartitionKey(partition)} in generation ${generationId}`
      const owner = this.#owners.get(key) ?? memberId
      this.#owners.set(key, owner)
      if (owner !== memberId) this.report('owners', `both ${owner} and ${memberId} have ${key}`)
    }
  }

  /**
   * Checks the owners in a group without generations. A member that was cut off and removed does not know it,
   * so what it believes proves nothing. But if its commit is accepted, it is still a member. So a partition
   * has two owners if a member commits for it after another one has, and has owned it all along.
   */
  own(memberId: string, partition: TopicPartition, ownership: Ownership): void {
    const key = topicPartitionKey(partition)
    const byMember = this.#ownerships.get(key) ?? new Map<string, Ownership>()
    for (const [other, { sent, accepted }] of byMember)
      if (other !== memberId && ownership.since < sent && accepted < ownership.sent)
        this.report('owners', `both ${memberId} and ${other} own ${key}`)
    this.#ownerships.set(key, byMember.set(memberId, ownership))
  }

  /**
   * Notes that a commit is sent. Returns a function that must be called if it is accepted. Only classic
   * groups name the `member`.
   */
  commit(offsets: readonly PartitionOffset[], member?: Committer): () => void {
    const newest = this.#generation
    raise(this.#sent, offsets)
    return () => {
      if (member && member.generationId < newest)
        this.report('owners', `generation ${member.generationId} could commit, although ${newest} had begun`)
      raise(this.#confirmed, offsets)
      this.commits++
    }
  }

  /**
   * Notes that a client asks for all committed offsets. Returns a function that checks the answer. `gaps` has
   * those of each found partition: an offset in a gap is shown as its end (docs/decisions/backups.md).
   */
  ask(): (found: readonly PartitionOffset[], gaps?: readonly (readonly OffsetGap[])[]) => void {
    const confirmed = new Map(this.#confirmed)
    return (found, gaps = []) => {
      const offsets = new Map(found.map(place => [topicPartitionKey(place), place.offset]))
      for (const [key, least] of confirmed)
        if ((offsets.get(key) ?? -1) < least)
          this.report('commits', `the offset of ${key} is ${offsets.get(key) ?? 'missing'}, and was ${least}`)
      for (const [index, [key, offset]] of [...offsets].entries())
        if (offset > pastGap(gaps[index] ?? [], this.#sent.get(key) ?? -1))
          this.report('commits', `nobody has committed ${offset} in ${key}`)
      raise(this.#confirmed, found)
    }
  }
}

function raise(highest: Map<string, number>, offsets: readonly PartitionOffset[]): void {
  for (const place of offsets) {
    const key = topicPartitionKey(place)
    highest.set(key, Math.max(place.offset, highest.get(key) ?? -1))
  }
}
