/**
 * Carries out an operator's requests to change who votes on the metadata.
 *
 * An operator who adds a voter, or removes one that runs, takes the choice away from the controller. The
 * setting `VOTERS_SETTING` then lists the voters, and `metadata-voters` follows it. Removing a dead voter
 * leaves an automatic choice automatic.
 *
 * Invariant: a request never takes the vote from a node without which no majority could be reached.
 */
import { type Clock, pause } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { reassign } from '../controller/reassignment.ts'
import { ConfigResourceCode, type MetadataImage, targetNodesOf } from '../metadata/metadata-image.ts'
import { hasRole, type MetadataChange, NodeRole, type ReplicaImage } from '../metadata/metadata-records.ts'
import { type MetadataVoters, quorumChange } from './metadata-voters.ts'

const VOTERS_SETTING = 'loggerhead.metadata.voters'

export interface VoterChangesOptions {
  metadata: MetadataImage
  /** Returns the part that keeps the voters up to date. */
  voters: () => MetadataVoters
  clock: Clock
  isClosed: () => boolean
  /** Appends a change to the metadata log. Rejects if this broker is not the controller. */
  change: (decide: () => readonly MetadataChange[]) => Promise<void>
}

const POLL_MS = 20
/** RemoveRaftVoter has no time limit of its own. This one is below that of Kafka's clients. */
const REMOVAL_MS = 20_000

export class VoterChanges {
  readonly #options: VoterChangesOptions

  constructor(options: VoterChangesOptions) {
    this.#options = options
  }

  /**
   * Lets a running observer vote, and resolves when it does. `directoryId` names one of its log directories;
   * if it is undefined, any will do. After REQUEST_TIMED_OUT, the node still votes as soon as it has caught
   * up.
   */
  async add(nodeId: number, directoryId: string | undefined, timeoutMs: number): Promise<void> {
    const { metadata, voters, change } = this.#options
    await change(() => {
      // Kafka's procedure is to start a controller, and then to add it. Ours may have been faster.
      const isRunning = voters().nameOf(nodeId) !== undefined
      if (this.votes(nodeId) && isRunning && voters().chosen.length === 0) return []
      if (this.votes(nodeId)) throw new KafkaError('DUPLICATE_VOTER', `node ${nodeId} is already a voter`)
      const node = metadata.findBroker(nodeId)
      if (!node || !isRunning)
        throw refusal(
          `node ${nodeId} is not running. Start it first, with controller.quorum.bootstrap.servers.`,
        )
      if (!hasRole(node, NodeRole.CONTROLLER))
        throw refusal(
          `node ${nodeId} cannot be a voter, because its process.roles does not include controller`,
        )
      if (!this.#owns(nodeId, directoryId))
        throw refusal(`node ${nodeId} has no log directory with the id ${directoryId}`)
      return [this.choose([...voters().wanted, nodeId])]
    })
    await this.until(
      () => this.votes(nodeId),
      timeoutMs,
      `node ${nodeId} will become a voter as soon as it has caught up`,
    )
  }

  /** Lets a voter only observe, and resolves when it does. `directoryId` is as for `add`. */
  async remove(nodeId: number, directoryId?: string): Promise<void> {
    const { voters, change } = this.#options
    await change(() => {
      const isNamed = (one: ReplicaImage) =>
        one.nodeId === nodeId && (one.directoryId === directoryId || this.#owns(nodeId, directoryId))
      if (!voters().image.voters.some(isNamed))
        throw new KafkaError('VOTER_NOT_FOUND', `node ${nodeId} is not a metadata voter`)
      const isRunning = voters().nameOf(nodeId) !== undefined
      const isManual = isRunning || voters().chosen.length > 0
      const rest = voters().wanted.filter(id => id !== nodeId)
      return [...this.withdraw(nodeId), ...(isManual ? [this.choose(rest)] : [])]
    })
    await this.until(
      () => !this.votes(nodeId),
      REMOVAL_MS,
      `node ${nodeId} is still a voter, and will be removed as soon as possible`,
    )
  }

  /** Returns the change with which a node begins to give up its vote, if it has one. */
  withdraw(nodeId: number): MetadataChange[] {
    const voters = this.#options.voters()
    const { image } = voters
    const goal = targetNodesOf(image)
    if (!goal.includes(nodeId)) return []
    const rest = goal.filter(id => id !== nodeId)
    if (rest.filter(id => voters.nameOf(id) !== undefined).length * 2 <= rest.length)
      throw refusal(
        `without node ${nodeId}, too few metadata voters would be running. Start the others, or add a voter first.`,
      )
    return [quorumChange(reassign(image, rest, id => voters.directoryOn(id)))]
  }

  /** Returns the change after which these nodes shall vote. */
  choose(ids: readonly number[]): MetadataChange {
    const value = new Map(this.#options.metadata.configsOf(ConfigResourceCode.BROKER, ''))
    value.set(VOTERS_SETTING, [...new Set(ids)].join())
    return { type: 'config', resourceType: ConfigResourceCode.BROKER, resourceName: '', value }
  }

  /** Returns whether a node votes now. */
  votes(nodeId: number): boolean {
    return this.#options.voters().image.voters.some(one => one.nodeId === nodeId)
  }

  /**
   * Kafka's tools read the id from the node's folder. The replica has another one if it was ever replaced.
   */
  #owns(nodeId: number, directoryId: string | undefined): boolean {
    const { metadata, voters } = this.#options
    if (directoryId === undefined || voters().nameOf(nodeId)?.endsWith(`.${directoryId}`)) return true
    return metadata.findBroker(nodeId)?.presentDirectories.includes(directoryId) ?? false
  }

  /**
   * Waits until a change has taken effect. Rejects with REQUEST_TIMED_OUT and `lateText` if that takes too
   * long.
   */
  async until(isDone: () => boolean, timeoutMs: number, lateText: string): Promise<void> {
    const { clock, isClosed } = this.#options
    const deadline = clock.mono() + timeoutMs
    while (!isDone()) {
      if (clock.mono() >= deadline || isClosed()) throw new KafkaError('REQUEST_TIMED_OUT', lateText)
      await pause(clock, POLL_MS, 'voter-change')
    }
  }
}

function refusal(text: string): KafkaError {
  return new KafkaError('INVALID_REQUEST', text)
}
