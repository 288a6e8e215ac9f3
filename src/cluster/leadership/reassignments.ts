/**
 * Carries out reassignments, together with the leaders of the partitions.
 *
 *     the leader sees that the learners have caught up     ─► VOTERS_READY ─► the controller records the
 *     all brokers replay the record, the leader sees more  ◄─                 next step
 *
 * Each broker watches the partitions that it leads itself. A report can be lost or come late: it names a
 * version of the voters and a goal, has no effect if one of them is outdated, and is repeated.
 *
 * A leader never leaves without handing over first. So its own log is the copy that it verifies before
 * another voter leaves.
 */
import type { BackgroundTask } from '../../base/background-tasks.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import type { DecodedOf } from '../../protocol/schema.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { mustTransferLeadership, mustVerifyLog } from '../controller/reassignment.ts'
import { encodePeerMessage, FrameKind, type PeerFrame } from '../links/peer-frame.ts'
import { VotersReady } from '../links/peer-messages.ts'
import type { Quorum } from '../membership/quorum.ts'
import type { MetadataImage, TopicImage } from '../metadata/metadata-image.ts'
import { logIdentityOf, type Partitions } from '../partitions/partitions.ts'
import type { Replica } from '../replica/replica.ts'
import { nodeOf } from '../replica/replica-id.ts'
import { LogVerifier, type LogVerifierOptions } from './log-verifier.ts'

/** A partition whose voters may change, according to its leader. */
export type ReadyPartition = DecodedOf<typeof VotersReady>['partitions'][number]

export interface ReassignmentsOptions extends LogVerifierOptions {
  nodeId: number
  metadata: MetadataImage
  partitions: Partitions
  quorum: Quorum
  /** Records the next steps. Called on the controller. */
  advance: (leaderId: number, ready: readonly ReadyPartition[]) => Promise<void>
}

/** What the voters of one version have said about their corruption. */
interface Survey {
  readonly version: number
  dispensable: number[]
  /** When to ask them again. */
  dueAt: number
}

const INTERVAL_MS = 100
const SURVEY_MS = 1_000

export class Reassignments {
  readonly #options: ReassignmentsOptions
  readonly #task: BackgroundTask
  readonly #verifier: LogVerifier
  readonly #surveys = new WeakMap<Replica, Survey>()
  #isAdvancing = false

  constructor(options: ReassignmentsOptions) {
    this.#options = options
    this.#task = options.tasks.create('reassignments', {}, () => this.#check())
    this.#verifier = new LogVerifier(options)
  }

  /** Number of partitions that this broker leads, and that are moving. */
  get ledCount(): number {
    let count = 0
    for (const [topicId, open] of this.#options.metadata.counts.moving)
      for (const index of open)
        if (this.#options.partitions.findById(topicId, index)?.replica.isServing) count++
    return count
  }

  /** Watches the partitions that are moving, until none is left. Called when the metadata has changed. */
  watch(): void {
    if (this.#options.metadata.counts.moving.size > 0) this.#task.schedule(INTERVAL_MS)
  }

  /** Takes in what another broker says of the partitions that it leads. */
  receive(nodeId: number, { reader }: PeerFrame): void {
    void this.#advance(nodeId, decodeFrom(reader, VotersReady, 0).partitions)
  }

  close(): void {
    this.#task.stop()
    this.#verifier.close()
  }

  #check(): void {
    const { nodeId, quorum, metadata } = this.#options
    const logsToVerify = new Set<PartitionLog>()
    const ready = [...metadata.counts.moving].flatMap(([topicId, open]) => {
      const topic = metadata.findTopicById(topicId)!
      return [...open].flatMap(index => this.#findReady(topic, index, logsToVerify) ?? [])
    })
    this.#verifier.verify(logsToVerify)
    const { controllerId } = quorum
    if (ready.length > 0) {
      if (controllerId === nodeId) void this.#advance(nodeId, ready)
      else
        quorum.send(
          controllerId,
          encodePeerMessage(FrameKind.VOTERS_READY, VotersReady, { partitions: ready }),
        )
    }
    this.watch()
  }

  /** Returns a partition if this broker leads it, and its voters may change. Adds to `logsToVerify`. */
  #findReady(topic: TopicImage, index: number, logsToVerify: Set<PartitionLog>): ReadyPartition | undefined {
    const { partitions, nodeId, clock, quorum, metadata } = this.#options
    const image = topic.partitions[index]!
    const replica = partitions.findById(topic.topicId, index)?.replica
    if (!replica?.isServing) return undefined
    const corrupt = quorum.patchPeers.allDamagedIn(replica.identity)
    const mustVerify = mustVerifyLog(image, nodeId, corrupt.length > 0)
    if (mustVerify) logsToVerify.add(replica.log)
    if (replica.voters.version !== image.votersVersion) return undefined
    // Without an intact successor, the leader stays, and reports, so that the controller can rebuild one.
    const mayLead = (id: number) =>
      replica.inSync.includes(id) && !corrupt.includes(id) && quorum.replicas.canServe(replica.identity, id)
    const successor = mustTransferLeadership(image, nodeId) ? image.wanted.find(mayLead) : undefined
    if (successor !== undefined) {
      const claim = quorum.replicas.leaders.find(logIdentityOf(topic, index))
      if (claim) quorum.replicas.transfers.ask([claim], successor)
      return undefined
    }
    if (!replica.isReadyForNextVoters) return undefined
    const caughtUp = replica.followers?.caughtUp(clock.mono()) ?? []
    const { topicId, votersVersion, wanted } = { ...topic, ...image }
    const isUnverified = mustVerify && !this.#verifier.isIntact(replica.log)
    const isRebuildDue =
      image.learners.length === 0 && image.voters.some(one => metadata.isDamaged(one, topicId, index))
    const dispensable = isRebuildDue ? this.#findDispensable(replica, corrupt) : []
    return {
      topicId,
      partition: index,
      votersVersion,
      wanted: [...wanted],
      caughtUp,
      isUnverified,
      dispensable,
    }
  }

  /**
   * Returns the brokers whose replicas can be rebuilt from the others. A corrupt replica has checked this
   * before it asked for its rebuild, but perhaps with a voter that has left since.
   */
  #findDispensable(replica: Replica, corrupt: readonly number[]): number[] {
    const { clock, quorum } = this.#options
    const { version, members } = replica.voters
    // An intact replica asks only because its disk is full, and should not wait for a scrub.
    if (corrupt.length === 0) return members.map(nodeOf).filter(nodeId => quorum.isAlive(nodeId))
    const last = this.#surveys.get(replica)
    const survey = last?.version === version ? last : { version, dispensable: [], dueAt: -Infinity }
    this.#surveys.set(replica, survey)
    if (clock.mono() >= survey.dueAt) {
      survey.dueAt = Infinity
      void quorum.patchPeers
        .findDispensable(replica)
        .then(dispensable => Object.assign(survey, { dispensable, dueAt: clock.mono() + SURVEY_MS }))
    }
    return survey.dispensable
  }

  async #advance(leaderId: number, ready: readonly ReadyPartition[]): Promise<void> {
    if (this.#isAdvancing) return // the leaders repeat what is dropped
    this.#isAdvancing = true
    try {
      await this.#options.advance(leaderId, ready)
    } catch {
      // This broker is not the controller any more. The leaders tell the next one.
    } finally {
      this.#isAdvancing = false
    }
  }
}
