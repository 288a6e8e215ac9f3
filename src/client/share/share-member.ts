/**
 * Keeps a member in a share group, with ShareGroupHeartbeat (KIP-932).
 *
 * Every heartbeat names the topics, so every response has the assignment, and a lost response does no harm.
 * A member that the coordinator has forgotten or fenced joins again. Its locks do not depend on that: they
 * belong to its sessions with the leaders. With each join it tells Loggerhead which topics it knows, so that
 * the group reads those that were created meanwhile from their start, whatever its settings are.
 */
import { backoffMs } from '../../base/backoff.ts'
import type { Timer } from '../../base/clock.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { ShareGroupHeartbeat } from '../../protocol/messages/share-group-heartbeat.ts'
import { errorOf } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'

export type ShareAssignment = readonly { readonly topicId: string; readonly partitions: readonly number[] }[]

export interface ShareMemberOptions {
  readonly group: string
  readonly memberId: string
  readonly topics: readonly string[]
  /** Called with the first assignment after each join, and with each one that differs from the last. */
  assigned(assignment: ShareAssignment): void
  /**
   * Called if the member has joined and finds that its topics are new, as after a reset. `assigned` waits for
   * it. If it rejects, the next heartbeat calls it again.
   */
  restoring?: (() => Promise<void>) | undefined
  /** Called when a heartbeat has failed. The member keeps sending them. */
  failed(error: Error): void
}

const JOIN_EPOCH = 0
const LEAVE_EPOCH = -1
/** The first pause of a member that waits for partitions. Kafka's own interval would make it wait for 5 s. */
const EAGER_MS = 50
const forgotten = new Set(['UNKNOWN_MEMBER_ID', 'FENCED_MEMBER_EPOCH', 'GROUP_ID_NOT_FOUND'])

export class ShareMember {
  /** Whether the last heartbeat has succeeded. */
  isHealthy = true
  readonly #client: KafkaClient
  readonly #options: ShareMemberOptions
  /** The ids that were given to `join`, and those that were assigned since. */
  readonly #knownTopicIds = new Set<string>()
  #epoch = JOIN_EPOCH
  /** The last assignment, as JSON. */
  #assignment = ''
  /** Whether the member has had no partitions since it joined. A reset can precede even its first join. */
  #isNew = true
  #intervalMs = 0
  #eagerBeats = 0
  #timer: Timer | undefined
  #beating: Promise<void> | undefined
  #isLeaving = false

  constructor(client: KafkaClient, options: ShareMemberOptions) {
    this.#client = client
    this.#options = options
  }

  /** Sends the first heartbeat. Rejects if the coordinator refuses the member. */
  async join(topicIds: readonly string[]): Promise<void> {
    for (const topicId of topicIds) this.#knownTopicIds.add(topicId)
    await this.#beat()
    this.#beatLater()
  }

  /** Leaves the group, so that the coordinator need not wait until the member's session expires. */
  async leave(): Promise<void> {
    this.#isLeaving = true
    this.#timer?.cancel()
    await this.#beating
    if (this.#epoch === JOIN_EPOCH) return
    await this.#ask(LEAVE_EPOCH, null).catch(error => {
      if (!isForgotten(error)) throw error
    })
  }

  async #beat(): Promise<void> {
    const answer = await this.#ask(this.#epoch, this.#options.topics)
    this.isHealthy = true
    this.#epoch = answer.memberEpoch
    this.#intervalMs = answer.heartbeatIntervalMs
    const assignment = answer.assignment?.topicPartitions
    if (!assignment || JSON.stringify(assignment) === this.#assignment) return
    const created = assignment.filter(({ topicId }) => !this.#knownTopicIds.has(topicId))
    if (this.#isNew && created.length > 0 && !this.#isLeaving) await this.#options.restoring?.()
    for (const { topicId } of created) this.#knownTopicIds.add(topicId)
    if (assignment.length > 0) this.#isNew = false
    this.#assignment = JSON.stringify(assignment)
    this.#options.assigned(assignment)
  }

  #beatLater(): void {
    if (this.#isLeaving) return
    const isWaiting = this.#epoch === JOIN_EPOCH || !this.#assignment.includes('topicId')
    this.#eagerBeats = isWaiting ? this.#eagerBeats + 1 : 0
    const eager = { minMs: EAGER_MS, maxMs: this.#intervalMs, factor: 1.5 }
    const beat = () => {
      this.#beating = this.#beat()
        .catch(error => {
          this.isHealthy = false
          if (this.#epoch !== JOIN_EPOCH && isForgotten(error)) {
            this.#epoch = JOIN_EPOCH
            this.#assignment = ''
            this.#isNew = true
          } else if (!this.#isLeaving) this.#options.failed(error)
        })
        .finally(() => this.#beatLater())
    }
    this.#timer = this.#client.clock.after(
      isWaiting ? backoffMs(this.#eagerBeats, eager) : this.#intervalMs,
      beat,
      'share-heartbeat',
    )
  }

  #ask(memberEpoch: number, subscribedTopicNames: readonly string[] | null) {
    const { group, memberId } = this.#options
    const knownTopicIds = memberEpoch === JOIN_EPOCH ? [...this.#knownTopicIds] : null
    const body = { groupId: group, memberId, memberEpoch, subscribedTopicNames, knownTopicIds }
    return this.#client.askCoordinator(group, ShareGroupHeartbeat, body, answer => {
      const error = errorOf(answer.errorCode, answer.errorMessage)
      return error && new KafkaError(error.error, `share group ${group}: ${error.message}`)
    })
  }
}

function isForgotten(error: unknown): boolean {
  return error instanceof KafkaError && forgotten.has(error.error)
}
