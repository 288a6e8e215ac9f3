/**
 * Implements `BlobLog` on any broker. A command goes to the leader. A query runs on this broker's replica, or
 * on the leader if there is none. If it meets damage outside of an open view, the other replicas are asked.
 *
 * Invariant: a command is sent again only if it has certainly not run, is idempotent, or has a ticket.
 */

import { pause } from '../../base/clock.ts'
import { CorruptionError } from '../../base/disk.ts'
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import {
  type BlobLog,
  type BlobMachine,
  type BlobReader,
  type BlobUsage,
  isBlobCorruption,
} from '../blob-log.ts'
import type { AnyReader, BlobReplica } from '../blob-replica.ts'
import type { BlobRequest } from '../calls.ts'
import type { CommandTicket, CommandTickets } from '../receipts.ts'
import type { BlobNodeContext } from './blob-node-context.ts'

const LEADERLESS_MS = 5_000
/** Time from the first copy of a command with a ticket to the last one. */
const OUTCOME_MS = 20_000
const RETRY_MS = 20

/** Errors after which nothing was done: that broker does not lead, or it starts or stops. */
const NOT_DONE = new Set<number>([ErrorCode.NOT_COORDINATOR, ErrorCode.NOT_CONTROLLER])
/** Errors after which nobody knows. */
const UNKNOWN = new Set<number>([
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.REPLICA_NOT_AVAILABLE,
])

const isUnknown = (error: KafkaError) => UNKNOWN.has(error.code)

/** The ways to the replicas of a blob log. */
export interface BlobRoutes {
  /** Returns this broker's replica, if it has one that is up to date. */
  local(topicId: string): BlobReplica | undefined
  /** Lets a broker, which may be this one, answer a request. */
  call(nodeId: number, topicId: string, request: BlobRequest, input?: unknown): Promise<unknown>
  readonly tickets: CommandTickets
}

export class BlobClient implements BlobLog<BlobMachine> {
  readonly name: string
  readonly topic: string
  readonly id: string
  readonly #context: BlobNodeContext
  readonly #routes: BlobRoutes
  readonly #machine: BlobMachine

  constructor(
    context: BlobNodeContext,
    routes: BlobRoutes,
    { name, topicId }: Pick<TopicImage, 'name' | 'topicId'>,
    machine: BlobMachine,
  ) {
    this.name = name.slice(name.indexOf('.') + 1)
    this.topic = name
    this.id = topicId
    this.#context = context
    this.#routes = routes
    this.#machine = machine
  }

  write<Output>(name: string, input: unknown): Promise<Output> {
    const { idempotent, fenced } = this.#machine
    const { nodeId } = this.#context.cluster
    const needsNoTicket = idempotent.has(name) || fenced?.has(name) || name === 'forgetReceipts'
    // The outcome on this broker's sole replica is lost only together with the caller.
    if (needsNoTicket || this.#voters.every(voter => voter.nodeId === nodeId)) return this.#send(name, input)
    return this.#routes.tickets.use(ticket => this.#sendUntilKnown(name, input, ticket))
  }

  async #sendUntilKnown<Output>(name: string, input: unknown, ticket: CommandTicket): Promise<Output> {
    const { clock } = this.#context
    const deadline = clock.mono() + OUTCOME_MS
    do {
      try {
        return await this.#send(name, input, ticket)
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
        ticket.isRepeated ||= isUnknown(error)
        // An error of a later copy says nothing about the first one.
        if (!ticket.isRepeated || error.error === 'UNKNOWN_TOPIC_ID') throw error
      }
      await pause(clock, RETRY_MS, 'await-outcome')
    } while (clock.mono() < deadline)
    throw new KafkaError('REQUEST_TIMED_OUT', `no leader of ${this.topic} has told the outcome`)
  }

  #send<Output>(name: string, input: unknown, ticket?: CommandTicket): Promise<Output> {
    // A command that meets damage has changed nothing. Its leader hands over to another replica.
    const mayRepeat = (error: KafkaError) =>
      isBlobCorruption(error)
        ? this.#voters.length > 1
        : isUnknown(error) && this.#machine.idempotent.has(name)
    return this.#retry(() => this.#askLeader({ type: 'write', name, ticket }, input), mayRepeat)
  }

  read<Output>(name: string, input: unknown, signal?: AbortSignal): Promise<Output> {
    const request = { type: 'read', name } as const
    return this.#retry(async () => {
      try {
        return await (this.#routes.local(this.id)?.read(name, input, signal) ??
          this.#askLeader(request, input))
      } catch (error) {
        if (!isBlobCorruption(error)) throw error
        return this.#askOthers(request, input, error)
      }
    })
  }

  open(): Promise<BlobReader<BlobMachine>> {
    const orAtLeader = (error: unknown) =>
      isBlobCorruption(error) ? this.#openAtLeader() : Promise.reject(error)
    return this.#retry(
      () => this.#routes.local(this.id)?.openReader().catch(orAtLeader) ?? this.#openAtLeader(),
    )
  }

  usage(): Promise<BlobUsage> {
    return this.#retry(() => this.#askLeader({ type: 'usage' }))
  }

  freeBytes(): Promise<number> {
    return this.#retry(() => this.#askLeader({ type: 'free' }))
  }

  /** Calls `RefillSource.prepare` on the leader. */
  prepareRefill(bytesMax: number): Promise<boolean> {
    return this.#retry(() => this.#askLeader({ type: 'refill', bytesMax }))
  }

  delete(): Promise<void> {
    return this.#context.internalTopics.deleteBlobLog(this.id)
  }

  async #openAtLeader(): Promise<AnyReader> {
    const nodeId = this.#leaderId()
    const reader = this.#context.random.bytes(12).toString('base64url')
    const call = (request: BlobRequest, input?: unknown) => this.#routes.call(nodeId, this.id, request, input)
    await call({ type: 'open', reader })
    return {
      read: (name, input) => call({ type: 'read', name, reader }, input),
      close: () => void call({ type: 'close', reader }).catch(() => {}),
    }
  }

  #askLeader(request: BlobRequest, input?: unknown): Promise<unknown> {
    return this.#routes.call(this.#leaderId(), this.id, request, input)
  }

  /** Lets the other replicas answer a query that has met damage. One good copy is enough. */
  async #askOthers(request: BlobRequest, input: unknown, damage: unknown): Promise<unknown> {
    for (const { nodeId } of this.#voters) {
      if (nodeId === this.#context.cluster.nodeId) continue
      try {
        return await this.#routes.call(nodeId, this.id, request, input)
      } catch (error) {
        if (!(error instanceof KafkaError)) throw error
      }
    }
    throw damage
  }

  get #voters() {
    return this.#context.cluster.metadata.findTopicById(this.id)?.partitions[0]?.voters ?? []
  }

  #leaderId(): number {
    const { cluster } = this.#context
    const own = cluster.partitions.findById(this.id, 0)
    // No leader will come, and a kernel would wait for one for ever.
    if (own?.log.damage instanceof CorruptionError && this.#voters.length === 1)
      throw new KafkaError('CORRUPT_MESSAGE', own.log.damage.message)
    if (own?.replica.isServing) return cluster.nodeId
    const topic = cluster.metadata.findTopicById(this.id)
    if (!topic) throw new KafkaError('UNKNOWN_TOPIC_ID', `${this.topic} is deleted`)
    const { leaderId } = cluster.leadershipOf(topic, 0)
    if (leaderId < 0) throw new KafkaError('NOT_COORDINATOR')
    return leaderId
  }

  /** Calls `attempt` until a leader has answered. */
  async #retry<Output>(attempt: () => Promise<unknown>, mayRepeat = isUnknown): Promise<Output> {
    const { clock } = this.#context
    for (let deadline: number | undefined; ; await pause(clock, RETRY_MS, 'await-leader')) {
      try {
        return (await attempt()) as Output
      } catch (error) {
        if (!(error instanceof KafkaError && (NOT_DONE.has(error.code) || mayRepeat(error)))) throw error
        deadline ??= clock.mono() + LEADERLESS_MS
        if (clock.mono() >= deadline)
          throw isBlobCorruption(error)
            ? error
            : new KafkaError('LEADER_NOT_AVAILABLE', `${this.topic} has no leader`)
      }
    }
  }
}
