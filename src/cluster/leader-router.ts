/**
 * Takes a call to the leader of a partition, or to the controller, from any broker. `retryAtLeader` is the
 * loop that waits for a leader, and has the only rule for sending a call again. A caller that must
 * release something between attempts, as `RegionRouter.repeat` does, uses `callOnce` and its outcome.
 *
 * Invariants:
 * - A call is repeated only if nothing was applied, or if it is idempotent.
 * - After one attempt with an unknown outcome, a failure stays unknown.
 * - A call that rejects with LEADER_NOT_AVAILABLE has changed nothing.
 */
import { type BackoffRange, backoffMs } from '../base/backoff.ts'
import { type Clock, pause } from '../base/clock.ts'
import { CallError, isFailoverError, NotAppliedError, wasNotApplied } from '../protocol/call-error.ts'
import { type ErrorName, KafkaError } from '../protocol/errors.ts'
import type { Idempotency, PartitionAddress, PeerMethod } from '../protocol/peer-method.ts'
import type { LeaderTable } from './links/leader-table.ts'
import type { PeerCallOptions, PeerHandler, Peers } from './links/peers.ts'
import type { MetadataImage } from './metadata/metadata-image.ts'
import type { Partition } from './partitions/partition.ts'
import type { Partitions } from './partitions/partitions.ts'

/** Long enough for an election, and shorter than the timeouts of most clients. */
const SEARCH_MS = 5_000
const BACKOFF = { minMs: 20, maxMs: 20 }

export interface LeaderRetryPolicy {
  /** What needs a leader, for the message of an error. */
  readonly subject: string
  readonly idempotency: Idempotency
  /** Time after which no further attempt begins. */
  readonly searchMs?: number
  /** Lets `searchMs` begin with the first failure, for calls whose first attempt may outlast it. */
  readonly searchesAfterFailure?: boolean
  readonly backoff?: BackoffRange
  /** Prevents further attempts. It does not cancel the one that is under way. */
  readonly signal?: Pick<AbortSignal, 'aborted'>
  /** Returns whether an error may pass. The default is `isFailoverError`. It cannot make a write repeat. */
  readonly isTransient?: (error: unknown) => boolean
}

/**
 * Calls `attempt`, with the time that is left, until a leader has answered. When it gives up, it rejects with
 * LEADER_NOT_AVAILABLE if nothing was applied, and otherwise with REQUEST_TIMED_OUT. The `cause` of both is
 * the last failure. An attempt must make at most one change, because its error speaks for all of it.
 */
export async function retryAtLeader<Output>(
  clock: Clock,
  policy: LeaderRetryPolicy,
  attempt: (leftMs: number) => Promise<Output>,
): Promise<Output> {
  const { subject, idempotency, searchMs = SEARCH_MS, signal, isTransient = isFailoverError } = policy
  let deadline = clock.mono() + searchMs
  let mayBeApplied = false
  let failure: unknown
  for (let retries = 0; !signal?.aborted && (retries === 0 || clock.mono() < deadline); retries++) {
    try {
      return await attempt(deadline - clock.mono())
    } catch (error) {
      failure = error
    }
    // An attempt that says this has already searched for a leader itself.
    const hasSearched = hasCode(failure, 'LEADER_NOT_AVAILABLE')
    if (!wasNotApplied(failure)) {
      const mayPass = isTransient(failure)
      mayBeApplied ||= mayPass && idempotency !== 'read-only'
      if (!mayPass || idempotency === 'none') {
        // Callers take these two codes to mean that nothing was written.
        if (mayBeApplied && (hasSearched || hasCode(failure, 'NOT_ENOUGH_REPLICAS'))) break
        throw failure
      }
    }
    if (retries === 0 && policy.searchesAfterFailure && !hasSearched) deadline = clock.mono() + searchMs
    if (clock.mono() < deadline)
      await pause(clock, backoffMs(retries, policy.backoff ?? BACKOFF), 'await-leader')
  }
  if (mayBeApplied)
    throw new CallError('REQUEST_TIMED_OUT', `the leader of ${subject} did not respond`, 'unknown', failure)
  throw new CallError(
    'LEADER_NOT_AVAILABLE',
    `${subject} has no leader that this broker can reach`,
    'not-applied',
    failure,
  )
}

function hasCode(error: unknown, name: ErrorName): boolean {
  return error instanceof KafkaError && error.error === name
}

/** A name is looked up for each attempt, so it also finds a topic that was created again meanwhile. */
export type LeaderTarget = PartitionAddress | { readonly topic: string; readonly index: number }

/** `timeoutMs` applies to each attempt. `idempotency` replaces the method's, if it depends on the input. */
export type LeaderCallOptions = Pick<PeerCallOptions, 'timeoutMs'> & Partial<LeaderRetryPolicy>

export interface LeaderRouterOptions {
  readonly nodeId: number
  readonly peers: Peers
  readonly clock: Clock
  readonly metadata: Pick<MetadataImage, 'findTopic' | 'findTopicById'>
  readonly partitions: Pick<Partitions, 'findById'>
  /** Undefined if this broker is alone. */
  readonly claims: Pick<LeaderTable, 'of'> | undefined
  readonly isController: () => boolean
}

export class LeaderRouter {
  readonly #options: LeaderRouterOptions
  readonly #closing = { aborted: false }

  constructor(options: LeaderRouterOptions) {
    this.#options = options
  }

  /** Registers a handler that begins only while this broker leads the partition of the call. */
  handle<Input, Output>(
    method: PeerMethod<Input, Output>,
    handler: NoInfer<(partition: Partition, input: Input) => Output | Promise<Output>>,
  ): void {
    this.#options.peers.handle(method, (input, { partition: address }) => {
      const partition = address && this.#options.partitions.findById(address.topicId, address.index)
      if (!partition?.replica.isServing) throw new NotAppliedError()
      return handler(partition, input)
    })
  }

  /** Registers a handler that begins only while this broker is the controller. */
  handleAsController<Input, Output>(
    method: PeerMethod<Input, Output>,
    handler: NoInfer<PeerHandler<Input, Output>>,
  ): void {
    this.#options.peers.handle(method, (input, context) => {
      if (!this.#options.isController()) throw new NotAppliedError('NOT_CONTROLLER')
      return handler(input, context)
    })
  }

  /** Calls a method on the leader of a partition. Rejects like `Peers.call` and `retryAtLeader`. */
  call<Input, Output>(
    target: LeaderTarget,
    method: PeerMethod<Input, Output>,
    input: NoInfer<Input>,
    options: LeaderCallOptions,
  ): Promise<Output> {
    const subject = `${this.#findTopic(target)?.name ?? 'partition'}-${target.index}`
    const policy = { subject, idempotency: method.idempotency, signal: this.#closing, ...options }
    return retryAtLeader(this.#options.clock, policy, () =>
      this.callOnce(target, method, input, options.timeoutMs),
    )
  }

  /** Makes a single attempt, for a caller of `retryAtLeader` whose attempts have further steps. */
  callOnce<Input, Output>(
    target: LeaderTarget,
    method: PeerMethod<Input, Output>,
    input: NoInfer<Input>,
    timeoutMs: number,
  ): Promise<Output> {
    const partition =
      'topicId' in target ? target : { topicId: this.#findTopic(target)?.topicId ?? '', index: target.index }
    const nodeId = this.leaderOf(partition)
    if (nodeId < 0) return Promise.reject(new CallError('NOT_COORDINATOR', undefined, 'not-applied'))
    return this.#options.peers.call(nodeId, method, input, { timeoutMs, partition })
  }

  /** Like `Peers.callController`, but waits for an election. Rejects with NOT_CONTROLLER if none ends. */
  callController<Input, Output>(
    method: PeerMethod<Input, Output>,
    input: NoInfer<Input>,
    options: LeaderCallOptions,
  ): Promise<Output> {
    const { clock, peers } = this.#options
    const policy = {
      subject: 'the metadata',
      idempotency: method.idempotency,
      signal: this.#closing,
      ...options,
    }
    return retryAtLeader(clock, policy, () => peers.callController(method, input, options)).catch(error => {
      throw (wasNotApplied(error) && error.cause) || error
    })
  }

  /** Returns the id of a partition's leader, or −1 if this broker reaches none. */
  leaderOf({ topicId, index }: PartitionAddress): number {
    const { nodeId, partitions, metadata, claims } = this.#options
    const own = partitions.findById(topicId, index)
    if (own && (own.replica.isServing || !claims)) return nodeId
    const claim = claims?.of(topicId, index)
    const image = metadata.findTopicById(topicId)?.partitions[index]
    return claim && claim.incarnation === image?.incarnation ? claim.nodeId : -1
  }

  /** Ends the searches of the calls that have no signal of their own. */
  close(): void {
    this.#closing.aborted = true
  }

  #findTopic(target: LeaderTarget) {
    const { metadata } = this.#options
    return 'topicId' in target ? metadata.findTopicById(target.topicId) : metadata.findTopic(target.topic)
  }
}
