/**
 * Implements a member of a classic consumer group. It joins the group, assigns the partitions if it is the
 * leader, sends heartbeats, commits offsets and leaves.
 *
 * Rebalances are eager. When the group rebalances, `rebalancing` is called once; the caller then stops
 * reading, commits and joins again.
 */
import type { Timer } from '../base/clock.ts'
import { KafkaError } from '../protocol/errors.ts'
import { Heartbeat } from '../protocol/messages/heartbeat.ts'
import { JoinGroup } from '../protocol/messages/join-group.ts'
import { LeaveGroup } from '../protocol/messages/leave-group.ts'
import { SyncGroup } from '../protocol/messages/sync-group.ts'
import type { DecodedResponseOf } from '../protocol/schema.ts'
import { type AssignorName, assignors } from './assignors.ts'
import {
  CONSUMER_PROTOCOL,
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from './consumer-protocol.ts'
import { errorOf } from './error-response.ts'
import { type Committer, commitOffsets, type PartitionOffset } from './group-offsets.ts'
import type { KafkaClient } from './kafka-client.ts'
import type { TopicPartition } from './topic-partition.ts'

export interface GroupMembershipOptions {
  group: string
  topics: readonly string[]
  assignor?: AssignorName
  /**
   * Set if the members consume nothing, and only share `partitionCount` partitions of each topic. Tools then
   * show no lag for the group, and its leader needs no metadata.
   */
  sharing?: { readonly protocolType: string; readonly partitionCount: number }
  sessionTimeoutMs?: number
  /** The session timeout to use if the broker refuses the first one. */
  fallbackSessionTimeoutMs?: number
  rebalanceTimeoutMs?: number
  rebalancing?: () => void
}

/**
 * The timeouts of a member that others should soon replace if it dies: the shortest session that Kafka allows
 * by default, or else the usual one of its clients.
 */
export const SHORT_SESSION = {
  sessionTimeoutMs: 6_000,
  fallbackSessionTimeoutMs: 45_000,
  rebalanceTimeoutMs: 6_000,
}

const SESSION_TIMEOUT_MS = 10_000
const REBALANCE_TIMEOUT_MS = 30_000
/** The maximum time between heartbeats. It is short, so that the member notices a rebalance soon. */
const HEARTBEAT_MS = 1_000
/**
 * The minimum number of heartbeats per session timeout. Even if three of them are lost, the session does not
 * end.
 */
const HEARTBEATS_IN_SESSION = 4
/**
 * The time to wait for the response to JoinGroup or SyncGroup, in addition to the rebalance timeout. The
 * coordinator responds when all members have joined, or at the latest when the rebalance times out.
 */
const JOIN_ANSWER_MS = 5_000

/**
 * The errors after which the member must join with a new member id, because it is no longer in the group or
 * has missed a rebalance.
 */
const lost = new Set(['UNKNOWN_MEMBER_ID', 'ILLEGAL_GENERATION', 'FENCED_INSTANCE_ID'])

export class GroupMembership {
  readonly #client: KafkaClient
  readonly #options: GroupMembershipOptions
  #sessionTimeoutMs: number
  #leaderId: string | undefined
  #memberId = ''
  #generationId = -1
  #heartbeat: Timer | undefined

  constructor(client: KafkaClient, options: GroupMembershipOptions) {
    this.#client = client
    this.#options = options
    this.#sessionTimeoutMs = options.sessionTimeoutMs ?? SESSION_TIMEOUT_MS
  }

  /** Joins the group, or joins it again after a rebalance. Returns the partitions assigned to this member. */
  async join(): Promise<TopicPartition[]> {
    this.#stopHeartbeats()
    for (;;) {
      try {
        const joined = await this.#askToJoin()
        this.#memberId = joined.memberId
        this.#generationId = joined.generationId
        this.#leaderId = joined.leader
        const assigned = await this.#sync(joined)
        this.#beatLater()
        return assigned
      } catch (error) {
        this.#resetOrThrow(error)
      }
    }
  }

  /** Whether this member led the group when it last joined. */
  get isLeader(): boolean {
    return this.#leaderId === this.#memberId
  }

  /** The member id and the generation with which this member commits offsets. */
  get committer(): Committer {
    return { memberId: this.#memberId, generationId: this.#generationId }
  }

  /** Commits offsets as this member. Throws if the member is no longer in the group. */
  async commit(offsets: readonly PartitionOffset[]): Promise<void> {
    // An empty member id means that this member is not in the group. Without this check, the broker would
    // accept the commit as one from a client outside the group.
    if (this.#memberId === '')
      throw new KafkaError('UNKNOWN_MEMBER_ID', 'this member is no longer in the group')
    await commitOffsets(this.#client, this.#options.group, offsets, this.committer)
  }

  /**
   * Leaves the group, so that the other members need not wait until this member's session expires. During a
   * `join`, this needs another client, because the request to join occupies the connection.
   */
  async leave(client = this.#client): Promise<void> {
    this.#stopHeartbeats()
    if (this.#memberId === '') return
    const { group } = this.#options
    const memberId = this.#memberId
    this.#memberId = ''
    const body = { groupId: group, memberId, members: [{ memberId }] }
    await client.askCoordinator(group, LeaveGroup, body, ({ errorCode, members }) => {
      const error = errorOf(errorCode || (members[0]?.errorCode ?? 0))
      return error && lost.has(error.error) ? undefined : error
    })
  }

  async #askToJoin(): Promise<DecodedResponseOf<typeof JoinGroup>> {
    const { group, topics, assignor = 'range', rebalanceTimeoutMs = REBALANCE_TIMEOUT_MS } = this.#options
    return this.#client.askCoordinator(
      group,
      JoinGroup,
      {
        groupId: group,
        sessionTimeoutMs: this.#sessionTimeoutMs,
        rebalanceTimeoutMs,
        memberId: this.#memberId,
        protocolType: this.#options.sharing?.protocolType ?? CONSUMER_PROTOCOL,
        protocols: [{ name: assignor, metadata: encodeSubscription(topics) }],
      },
      ({ errorCode, memberId }) => {
        const error = errorOf(errorCode)
        // The first response only assigns a member id, with which the member joins again (KIP-394).
        if (error?.error === 'MEMBER_ID_REQUIRED') this.#memberId = memberId
        return error
      },
      { timeoutMs: rebalanceTimeoutMs + JOIN_ANSWER_MS },
    )
  }

  async #sync(joined: DecodedResponseOf<typeof JoinGroup>): Promise<TopicPartition[]> {
    const { group, rebalanceTimeoutMs = REBALANCE_TIMEOUT_MS } = this.#options
    const isLeader = joined.leader === joined.memberId && !joined.skipAssignment
    const answer = await this.#client.askCoordinator(
      group,
      SyncGroup,
      {
        groupId: group,
        generationId: joined.generationId,
        memberId: joined.memberId,
        protocolType: this.#options.sharing?.protocolType ?? CONSUMER_PROTOCOL,
        protocolName: joined.protocolName,
        assignments: isLeader ? await this.#assign(joined) : [],
      },
      ({ errorCode }) => errorOf(errorCode),
      { timeoutMs: rebalanceTimeoutMs + JOIN_ANSWER_MS },
    )
    return decodeAssignment(answer.assignment)
  }

  async #assign({ members, protocolName }: DecodedResponseOf<typeof JoinGroup>) {
    const subscribers = members.map(({ memberId, metadata }) => ({
      memberId,
      topics: decodeSubscription(metadata),
    }))
    const topics = [...new Set(subscribers.flatMap(({ topics }) => topics))]
    const { sharing } = this.#options
    const counts = new Map(
      sharing
        ? topics.map(name => [name, sharing.partitionCount])
        : (await this.#client.refresh(topics)).map(({ name, partitions }) => [name, partitions.length]),
    )
    const assign = assignors[(protocolName ?? 'range') as AssignorName]
    return [...assign(subscribers, counts)].map(([memberId, partitions]) => ({
      memberId,
      assignment: encodeAssignment(partitions),
    }))
  }

  /** Returns normally if the member should try again to join after this error. Otherwise throws the error. */
  #resetOrThrow(error: unknown): void {
    if (!(error instanceof KafkaError)) throw error
    if (error.error === 'MEMBER_ID_REQUIRED' || error.error === 'REBALANCE_IN_PROGRESS') return
    const { fallbackSessionTimeoutMs = this.#sessionTimeoutMs } = this.#options
    if (lost.has(error.error)) this.#forget()
    else if (error.error === 'INVALID_SESSION_TIMEOUT' && fallbackSessionTimeoutMs !== this.#sessionTimeoutMs)
      this.#sessionTimeoutMs = fallbackSessionTimeoutMs
    else throw error
  }

  #forget(): void {
    this.#memberId = ''
    this.#generationId = -1
  }

  #beatLater(): void {
    const everyMs = Math.min(HEARTBEAT_MS, this.#sessionTimeoutMs / HEARTBEATS_IN_SESSION)
    this.#heartbeat = this.#client.clock.after(everyMs, () => void this.#beat(), 'client-heartbeat')
  }

  async #beat(): Promise<void> {
    const { group, rebalancing } = this.#options
    const beating = this.#heartbeat
    try {
      await this.#client.askCoordinator(
        group,
        Heartbeat,
        { groupId: group, generationId: this.#generationId, memberId: this.#memberId },
        ({ errorCode }) => errorOf(errorCode),
      )
      if (this.#heartbeat === beating) this.#beatLater()
    } catch (error) {
      // The member has joined again or left meanwhile, so this heartbeat no longer matters.
      if (this.#heartbeat !== beating) return
      this.#heartbeat = undefined
      if (error instanceof KafkaError && lost.has(error.error)) this.#forget()
      // Any other error is also reported as a rebalance. The caller then joins again, and `join` throws the
      // error if it persists.
      rebalancing?.()
    }
  }

  #stopHeartbeats(): void {
    this.#heartbeat?.cancel()
    this.#heartbeat = undefined
  }
}
