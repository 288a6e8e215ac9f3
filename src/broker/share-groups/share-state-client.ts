/**
 * Calls the share coordinator of a share partition: directly on this broker, and with Kafka's APIs 83 to 87
 * on another. The first call creates `__share_group_state`.
 *
 * While the coordinator moves, a call is repeated for some seconds. That is safe for every method.
 */

import type { Clock } from '../../base/clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { type InterBrokerClient, requireSuccess } from '../../cluster/inter-broker-client.ts'
import { retryAtLeader } from '../../cluster/leader-router.ts'
import type {
  ShareCoordinator,
  ShareInputOf,
  ShareMethod,
  ShareOutputOf,
} from '../../coordinator/share-coordinator.ts'
import type { ShareKey } from '../../coordinator/share-state/share-state.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { DeleteShareGroupState } from '../../protocol/messages/delete-share-group-state.ts'
import { InitializeShareGroupState } from '../../protocol/messages/initialize-share-group-state.ts'
import { ReadShareGroupState } from '../../protocol/messages/read-share-group-state.ts'
import { ReadShareGroupStateSummary } from '../../protocol/messages/read-share-group-state-summary.ts'
import { WriteShareGroupState } from '../../protocol/messages/write-share-group-state.ts'
import { shareStateTopic } from '../../state-machines/broker-topics.ts'
import type { InternalTopics } from '../../state-machines/internal-topics.ts'

const APIS = {
  initialize: InitializeShareGroupState,
  read: ReadShareGroupState,
  write: WriteShareGroupState,
  delete: DeleteShareGroupState,
  summarize: ReadShareGroupStateSummary,
} as const

/** The errors with which a coordinator refuses a call. After any other, it may succeed later. */
const REFUSALS: ReadonlySet<number> = new Set([
  ErrorCode.FENCED_LEADER_EPOCH,
  ErrorCode.FENCED_STATE_EPOCH,
  ErrorCode.INVALID_REQUEST,
])
const BACKOFF = { minMs: 5, maxMs: 200 }

export function isRefusal(error: unknown): boolean {
  return REFUSALS.has(errorCodeOf(error))
}

export interface ShareStateClientOptions {
  readonly cluster: Cluster
  readonly clock: Clock
  readonly internalTopics: InternalTopics
  readonly coordinator: ShareCoordinator
  readonly leaders: InterBrokerClient
  readonly timeoutMs: number
}

export class ShareStateClient {
  readonly #options: ShareStateClientOptions
  readonly #budget: SchedulingGroup
  readonly #closing = { aborted: false }

  constructor(options: ShareStateClientOptions) {
    this.#options = options
    this.#budget = new SchedulingGroup(options.clock, 'foreground')
  }

  /** Reads the state of a share partition without fencing its leader. Undefined if it has none. */
  peek(key: ShareKey): Promise<ShareOutputOf<'read'> | undefined> {
    return this.call('read', key, { leaderEpoch: -1 }).catch(error =>
      isRefusal(error) ? undefined : Promise.reject(error),
    )
  }

  /**
   * Rejects with a refusal (`isRefusal`), with UNKNOWN_TOPIC_OR_PARTITION if the topic was deleted, or with
   * COORDINATOR_NOT_AVAILABLE if the outcome is unknown.
   */
  call<M extends ShareMethod>(method: M, key: ShareKey, input: ShareInputOf<M>): Promise<ShareOutputOf<M>> {
    const { cluster, clock, timeoutMs } = this.#options
    // The coordinator's word is not enough, because it may not have heard of a new topic yet.
    const hasTopic = () => cluster.metadata.findTopicById(key.topicId) !== undefined
    const policy = {
      subject: shareStateTopic.name,
      idempotency: 'idempotent',
      searchMs: timeoutMs,
      backoff: BACKOFF,
      signal: this.#closing,
      isTransient: (error: unknown) => !isRefusal(error) && hasTopic(),
    } as const
    return retryAtLeader(clock, policy, () => this.#send(method, key, input)).catch(error => {
      if (isRefusal(error)) throw error
      if (!hasTopic()) throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', 'The topic was deleted.')
      const text = `The share coordinator is not available: ${(error.cause ?? error).message}`
      throw new KafkaError('COORDINATOR_NOT_AVAILABLE', text)
    })
  }

  close(): void {
    this.#closing.aborted = true
  }

  async #send<M extends ShareMethod>(
    method: M,
    key: ShareKey,
    input: ShareInputOf<M>,
  ): Promise<ShareOutputOf<M>> {
    const { cluster, internalTopics, coordinator, leaders } = this.#options
    // A summary on this broker needs no I/O, and its callers ask for thousands.
    if (method === 'summarize') await this.#budget.pause()
    if (this.#closing.aborted) throw new KafkaError('NOT_COORDINATOR', 'the broker has stopped')
    const topic =
      cluster.metadata.findTopic(shareStateTopic.name) ?? (await internalTopics.require(shareStateTopic))
    const nodeId = leaders.of(topic, coordinator.coordinatorPartition(key))
    if (nodeId === cluster.nodeId) return await coordinator.serve(method, key, input)
    const { groupId, topicId, partition } = key
    const request = { groupId, topics: [{ topicId, partitions: [{ leaderEpoch: -1, ...input, partition }] }] }
    const { results } = await leaders.ask(nodeId, APIS[method] as typeof DeleteShareGroupState, request)
    return requireSuccess(results[0]!.partitions[0]!) as ShareOutputOf<M>
  }
}
