/**
 * Keeps the voters of the metadata log up to date: every broker of the cluster votes.
 *
 * A broker that the metadata does not know yet first receives the log. When it has caught up, it votes. A
 * broker that comes back with an empty disk gets another name, so its old vote ends before the new one
 * begins. The steps are those of `reassignment`. The voters are themselves a record of the metadata log, and
 * change when that is committed.
 *
 * Voters change only from a certain feature level on. When others join a single broker, the level is raised
 * to this one, because there is no other broker for which the user might want to wait. Otherwise the user
 * raises it.
 *
 * Only the controller does this. A broker that is gone for good votes until somebody removes it.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { raiseLevel } from '../controller/level-change.ts'
import { mustTransferLeadership, nextStep } from '../controller/reassignment.ts'
import { FeatureLevel, levelsOf } from '../metadata/feature-level.ts'
import { isReassigning, type Metadata, nodesOf } from '../metadata/metadata.ts'
import { METADATA_LOG, METADATA_TOPIC_ID } from '../metadata/metadata-log.ts'
import {
  type MetadataChange,
  newPartition,
  type PartitionImage,
  type ReplicaImage,
} from '../metadata/metadata-records.ts'
import type { ReplicaId, Voters } from '../raft/voters.ts'
import type { Replica } from '../replica/replica.ts'
import { nodeOf } from '../replica/replica-id.ts'
import { directoryOf, metadataReplicaId, type Quorum } from './quorum.ts'

export interface MetadataVotersOptions {
  nodeId: number
  metadata: Metadata
  /** This broker's replica of the metadata log. */
  replica: Replica
  quorum: Quorum
  clock: Clock
  logger: Logger
  /** Appends a change to the metadata log. Rejects if this broker is not the controller. */
  change: (decide: () => readonly MetadataChange[]) => Promise<void>
}

const TOPIC_ID = METADATA_TOPIC_ID.toString('base64url')
const INTERVAL_MS = 100

export class MetadataVoters {
  readonly #options: MetadataVotersOptions
  #timer: Timer | undefined
  #isClosed = false

  constructor(options: MetadataVotersOptions) {
    this.#options = options
    this.#check()
  }

  /** Takes over the voters from the metadata. */
  replayed(): void {
    const { metadata, replica } = this.#options
    if (metadata.quorum) replica.changeVoters(votersOf(metadata.quorum))
  }

  /**
   * Begins to remove a broker that is stopped or unregistered. `directoryId` names the log directory with
   * which it votes; if it is undefined, any will do.
   */
  async remove(nodeId: number, directoryId?: string): Promise<void> {
    const { metadata, change } = this.#options
    metadata.requireLevel(FeatureLevel.VOTER_CHANGES)
    await change(() => {
      const image = this.#present
      const isNamed = (one: ReplicaImage) =>
        one.nodeId === nodeId && (directoryId ?? one.directoryId) === one.directoryId
      if (!image.voters.some(isNamed))
        throw new KafkaError('VOTER_NOT_FOUND', `broker ${nodeId} does not vote on the metadata`)
      if (this.#nameOf(nodeId) !== undefined && metadata.findBroker(nodeId))
        throw new KafkaError(
          'INVALID_REQUEST',
          `broker ${nodeId} is running, and every running broker votes. Stop it first.`,
        )
      const wanted = nodesOf(image).filter(id => id !== nodeId)
      const value = { ...image, wanted, previous: nodesOf(image) }
      return [{ type: 'partition', topicId: TOPIC_ID, index: 0, value }]
    })
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #check(): void {
    const { clock, replica, change } = this.#options
    if (this.#isClosed) return
    const again = () => {
      this.#timer = clock.after(INTERVAL_MS, () => this.#check(), 'metadata-voters')
    }
    if (replica.isServing) this.#handOver()
    if (!replica.isServing || this.#changes().length === 0) {
      again()
      return
    }
    // If this broker is no longer the controller, the next one continues.
    change(() => this.#changes()).then(again, again)
  }

  /** Lets another voter lead if the controller is the last one that has to leave. */
  #handOver(): void {
    const { nodeId, metadata, replica, quorum } = this.#options
    const image = metadata.quorum
    if (!image || !isReassigning(image) || !mustTransferLeadership(image, nodeId)) return
    const successor = image.wanted.find(id => replica.inSync.includes(id))
    const claim = quorum.replicas.leaders.find(METADATA_LOG)
    if (successor !== undefined && claim) quorum.replicas.transfers.ask([claim], successor)
  }

  /** Returns the next change of the metadata, if there is one at the moment. */
  #changes(): readonly MetadataChange[] {
    const { metadata } = this.#options
    if (this.#mustRaiseLevel()) return raiseLevel(metadata, FeatureLevel.VOTER_CHANGES)
    const value = this.#next()
    return value ? [{ type: 'partition', topicId: TOPIC_ID, index: 0, value }] : []
  }

  #mustRaiseLevel(): boolean {
    const { metadata, quorum, replica } = this.#options
    const isAlone = replica.voters.members.length === 1 && quorum.introduced.size > 0
    if (!isAlone || metadata.featureLevel >= FeatureLevel.VOTER_CHANGES) return false
    const supported = [
      ...Array.from(metadata.brokers.values(), broker => levelsOf(broker).newest),
      ...Array.from(quorum.introduced.values(), ({ newestLevel }) => newestLevel),
    ]
    return Math.min(...supported) >= FeatureLevel.VOTER_CHANGES
  }

  /** Returns the voters after the next step, or null if there is none at the moment. */
  #next(): PartitionImage | null {
    const { nodeId, metadata, replica, clock, logger } = this.#options
    if (!replica.isReadyForNextVoters) return null
    const image = this.#begin(this.#present)
    if (image && metadata.featureLevel < FeatureLevel.VOTER_CHANGES) {
      const text = `a broker cannot join, because the cluster has feature level ${metadata.featureLevel}. Run: loggerhead cluster upgrade`
      logger.limited('feature level', { event: 'level-too-low', level: metadata.featureLevel }, text)
      return null
    }
    if (image === null || image.votersVersion !== replica.voters.version) return null
    return nextStep(image, {
      leaderId: nodeId,
      caughtUp: replica.followers?.caughtUp(clock.mono()) ?? [],
      isLost: one => this.#isLost(one),
      directoryOn: id => directoryOf(this.#nameOf(id)!),
    })
  }

  get #present(): PartitionImage {
    const { metadata, replica } = this.#options
    const recorded = metadata.quorum
    // No record has the first voters, nor those after a forced recovery.
    const isRecorded = recorded && recorded.votersVersion >= replica.voters.version
    return isRecorded ? recorded : imageOf(replica.voters)
  }

  /** Returns the voters with the goal to which they shall change. Returns null if they need no change. */
  #begin(image: PartitionImage): PartitionImage | null {
    if (isReassigning(image)) return image
    const present = nodesOf(image)
    const { introduced } = this.#options.quorum
    const added = [...introduced.keys()].filter(
      id => !present.includes(id) && !introduced.get(id)!.registration.isDrained,
    )
    if (added.length === 0 && !image.voters.some(one => this.#isLost(one))) return null
    return { ...image, wanted: [...present, ...added], previous: present }
  }

  /** Returns the name under which a broker votes now. Undefined if it cannot be reached. */
  #nameOf(nodeId: number): ReplicaId | undefined {
    const { nodeId: own, replica, quorum } = this.#options
    return nodeId === own ? replica.id : quorum.introduced.get(nodeId)?.replica
  }

  #isLost({ nodeId, directoryId }: ReplicaImage): boolean {
    const name = this.#nameOf(nodeId)
    return name !== undefined && name !== metadataReplicaId(nodeId, directoryId)
  }
}

/**
 * Returns the voters with which a broker starts as a node of a cluster. `members` are those that its folder
 * names. The broker asks the others if the result names nobody.
 */
export function firstVoters(own: ReplicaId, members: readonly ReplicaId[], hasMetadata: boolean): Voters {
  // A single broker votes under another name. It may change the name, because nobody else votes. The other
  // brokers are added when they introduce themselves.
  const wasAlone = hasMetadata && members.length < 2 && !members.includes(own)
  return { version: wasAlone ? 1 : -1, members: wasAlone ? [own] : [], learners: [] }
}

function votersOf({ votersVersion: version, voters, learners }: PartitionImage): Voters {
  const name = ({ nodeId, directoryId }: ReplicaImage) => metadataReplicaId(nodeId, directoryId)
  return { version, members: voters.map(name), learners: learners.map(name) }
}

/** Returns the first voters, which no record describes, in the form of a record. */
function imageOf({ version, members }: Voters): PartitionImage {
  const replicas = members.map(id => ({ nodeId: nodeOf(id), directoryId: directoryOf(id) }))
  return { ...newPartition(replicas), votersVersion: version }
}
