/**
 * Implements `BlobLog` on any broker. A command goes to the leader. A query runs on this broker's replica, or
 * on the leader if there is none. If it meets damage outside of an open view, the other replicas are asked.
 *
 * Invariant: a command is sent again only if it has certainly not run, is idempotent, or has a ticket.
 */

import { CorruptionError } from '../../base/disk.ts'
import type { KeyedSemaphore } from '../../base/semaphore.ts'
import { retryAtLeader } from '../../cluster/leader-router.ts'
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { isFailoverError, NotAppliedError, wasNotApplied } from '../../protocol/call-error.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { Idempotency, PeerMethod } from '../../protocol/peer-method.ts'
import {
  type BlobLog,
  type BlobMachine,
  type BlobReader,
  type BlobUsage,
  isBlobCorruption,
} from '../blob-log.ts'
import type { AnyReader, BlobReplica } from '../blob-replica.ts'
import { type BlobOperation, blobMethods } from '../calls.ts'
import type { CommandTicket, CommandTickets } from '../receipts.ts'
import type { BlobNodeContext } from './blob-node-context.ts'

/** Time from the first copy of a command with a ticket to the last one. */
const OUTCOME_MS = 20_000
const CALL_TIMEOUT_MS = 10_000
/** In its window, a query counts as a part of a large answer. */
const QUERY_BYTES = 128 << 10

function queryBytesOf({ input }: BlobOperation): number {
  return Math.max(QUERY_BYTES, ((input as { into?: Buffer } | undefined)?.into?.length ?? 0) >> 1)
}

/** The ways to the replicas of a blob log. */
export interface BlobRoutes {
  /** Returns this broker's replica, if it has one that is up to date. */
  local(topicId: string): BlobReplica | undefined
  /** For each broker, one permit for each byte of the calls that have no answer. */
  readonly windows: KeyedSemaphore<number>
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
    const written =
      needsNoTicket || this.#voters.every(voter => voter.nodeId === nodeId)
        ? this.#send({ name, input })
        : this.#routes.tickets.use(ticket => this.#sendUntilKnown({ name, input, ticket }))
    return written as Promise<Output>
  }

  /** Sends a command like any other. If its outcome is unknown, the ticket makes its copies idempotent. */
  async #sendUntilKnown(command: BlobOperation & { ticket: CommandTicket }): Promise<unknown> {
    const { clock } = this.#context
    const deadline = clock.mono() + OUTCOME_MS
    try {
      return await this.#send(command)
    } catch (error) {
      if (wasNotApplied(error) || !isFailoverError(error)) throw error
    }
    command.ticket.isRepeated = true
    // An error of a later copy says nothing about the first one.
    const isTransient = (error: unknown) => error instanceof KafkaError && error.error !== 'UNKNOWN_TOPIC_ID'
    const policy = {
      subject: this.topic,
      idempotency: 'idempotent',
      searchMs: deadline - clock.mono(),
      isTransient,
    } as const
    return retryAtLeader(clock, policy, () => this.#askLeader(blobMethods.write, command)).catch(error => {
      throw isTransient(error)
        ? new KafkaError('REQUEST_TIMED_OUT', `no leader of ${this.topic} reported the outcome`)
        : error
    })
  }

  #send(command: BlobOperation): Promise<unknown> {
    const attempt = () =>
      this.#askLeader(blobMethods.write, command).catch(error => {
        // A command that meets damage has changed nothing. Its leader hands over to another replica.
        throw isBlobCorruption(error) && this.#voters.length > 1
          ? new NotAppliedError(error.error, error.message)
          : error
      })
    return this.#retry(attempt, this.#machine.idempotent.has(command.name) ? 'idempotent' : 'none').catch(
      error => {
        throw isBlobCorruption(error.cause) ? new KafkaError('CORRUPT_MESSAGE', error.cause.message) : error
      },
    )
  }

  read<Output>(name: string, input: unknown, signal?: AbortSignal): Promise<Output> {
    return this.#retry(async () => {
      try {
        return await (this.#routes.local(this.id)?.read(name, input, signal) ??
          this.#askLeader(blobMethods.read, { name, input }))
      } catch (error) {
        if (!isBlobCorruption(error)) throw error
        return this.#askOthers({ name, input }, error)
      }
    })
  }

  async open(): Promise<BlobReader<BlobMachine>> {
    const orAtLeader = (error: unknown) =>
      isBlobCorruption(error) ? this.#openAtLeader() : Promise.reject(error)
    const view = await this.#retry<AnyReader>(
      () => this.#routes.local(this.id)?.openReader().catch(orAtLeader) ?? this.#openAtLeader(),
    )
    const read: AnyReader['read'] = (name, input, signal) => {
      const reading = view.read(name, input, signal)
      if (!this.#machine.anyView?.has(name)) return reading
      return reading.catch(error =>
        isBlobCorruption(error) ? this.read(name, input, signal) : Promise.reject(error),
      )
    }
    return { read, close: view.close } as BlobReader<BlobMachine>
  }

  usage(): Promise<BlobUsage> {
    return this.#retry(() => this.#askLeader(blobMethods.usage, undefined))
  }

  freeBytes(): Promise<number> {
    return this.#retry(() => this.#askLeader(blobMethods.freeBytes, undefined))
  }

  /** Calls `RefillSource.prepare` on the leader. */
  prepareRefill(bytesMax: number): Promise<boolean> {
    return this.#retry(() => this.#askLeader(blobMethods.prepareRefill, bytesMax), 'idempotent')
  }

  delete(): Promise<void> {
    return this.#context.internalTopics.deleteBlobLog(this.id)
  }

  async #openAtLeader(): Promise<AnyReader> {
    const nodeId = this.#leaderId()
    const reader = this.#context.random.bytes(12).toString('base64url')
    await this.#call(nodeId, blobMethods.openReader, reader)
    return {
      read: (name, input) => this.#call(nodeId, blobMethods.read, { name, input, reader }),
      close: () => void this.#call(nodeId, blobMethods.closeReader, reader).catch(() => {}),
    }
  }

  #askLeader<Input, Output>(method: PeerMethod<Input, Output>, input: Input): Promise<Output> {
    return this.#call(this.#leaderId(), method, input)
  }

  /** Lets a broker, which may be this one, answer a request. */
  #call<Input, Output>(nodeId: number, method: PeerMethod<Input, Output>, input: Input): Promise<Output> {
    return this.#context.cluster.peers.call(nodeId, method, input, {
      timeoutMs: CALL_TIMEOUT_MS,
      partition: { topicId: this.id, index: 0 },
      throttle: (send, bytes) =>
        this.#routes.windows.run(
          nodeId,
          send,
          method.id === blobMethods.read.id ? queryBytesOf(input as BlobOperation) : bytes,
        ),
    })
  }

  /** Lets the other replicas answer a query that has met damage. One good copy is enough. */
  async #askOthers(query: BlobOperation, damage: unknown): Promise<unknown> {
    for (const { nodeId } of this.#voters) {
      if (nodeId === this.#context.cluster.nodeId) continue
      try {
        return await this.#call(nodeId, blobMethods.read, query)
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
    const leaderId = cluster.leaders.leaderOf({ topicId: this.id, index: 0 })
    if (leaderId >= 0) return leaderId
    if (cluster.metadata.findTopicById(this.id)) throw new NotAppliedError()
    throw new KafkaError('UNKNOWN_TOPIC_ID', `${this.topic} has been deleted`)
  }

  #retry<Output>(attempt: () => Promise<unknown>, idempotency: Idempotency = 'read-only'): Promise<Output> {
    const policy = { subject: this.topic, idempotency, searchesAfterFailure: true }
    return retryAtLeader(this.#context.clock, policy, attempt) as Promise<Output>
  }
}
