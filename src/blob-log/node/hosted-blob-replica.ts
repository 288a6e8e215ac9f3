/**
 * A replica of a blob log as the broker sees it. It answers calls, keeps the views that other brokers have
 * opened, and tells the service for how long this broker leads.
 */
import type { Timer } from '../../base/clock.ts'
import { onAbort } from '../../base/connection-fault.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import { NotAppliedError } from '../../protocol/call-error.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { StateMachine } from '../../state-machines/internal-topic.ts'
import type { BlobLeadership, BlobLog, BlobMachine } from '../blob-log.ts'
import type { AnyReader, BlobReplica } from '../blob-replica.ts'
import type { BlobOperation } from '../calls.ts'
import { type LeaderJob, runLeaderJob } from '../leader-job.ts'
import { receiptExpiryJob } from '../receipts.ts'
import type { BlobNodeContext } from './blob-node-context.ts'
import { RefillSource } from './refill-source.ts'

/** The view of another broker ends after this time without a query, because that broker may have died. */
export const READER_IDLE_MS = 600_000
/** While its index lacks more records than this, a follower leaves queries to the leader. */
const LAG_RECORDS_MAX = 10_000

/** The service to which a blob log belongs. */
export interface BlobOwner {
  readonly blobMachine: BlobMachine
  readonly leadBlobLog: ((leadership: BlobLeadership<BlobMachine>) => void) | undefined
}

export interface HostedBlobReplicaOptions {
  readonly replica: BlobReplica
  readonly partition: Partition
  readonly client: BlobLog<BlobMachine>
  readonly owner: BlobOwner
  readonly freeBytes: () => number
  readonly onClose: () => Promise<void>
}

export class HostedBlobReplica implements StateMachine {
  readonly replica: BlobReplica
  readonly client: BlobLog<BlobMachine>
  readonly refillSource: RefillSource
  readonly freeBytes: () => number
  readonly #context: BlobNodeContext
  readonly #options: HostedBlobReplicaOptions
  readonly #readers = new Map<string, { reader: AnyReader; timer: Timer }>()
  #leadership: AbortController | undefined

  constructor(context: BlobNodeContext, options: HostedBlobReplicaOptions) {
    this.replica = options.replica
    this.client = options.client
    this.refillSource = new RefillSource(context, options.partition, options.replica)
    this.freeBytes = options.freeBytes
    this.#context = context
    this.#options = options
  }

  /** The replica, unless a query would have to wait until it has caught up. */
  get upToDate(): BlobReplica | undefined {
    const { replica, log } = this.#options.partition
    const hasLog = log.isWritable && (replica.isServing || replica.hasCaughtUp)
    return hasLog && log.committedEnd - this.replica.index.applied <= LAG_RECORDS_MAX
      ? this.replica
      : undefined
  }

  lead(): void {
    const { logger, tasks } = this.#context
    this.follow()
    this.#leadership = new AbortController()
    const { signal } = this.#leadership
    const watch = (notify: (key: Buffer) => void) => onAbort(signal, this.replica.onPut.subscribe(notify))
    const leadership = { log: this.client, logger, tasks, signal, watch }
    runLeaderJob(receiptExpiryJob as LeaderJob<BlobMachine>, leadership)
    this.#options.owner.leadBlobLog?.(leadership)
  }

  follow(): void {
    this.#leadership?.abort()
  }

  close(): Promise<void> {
    this.follow()
    for (const id of this.#readers.keys()) this.closeReader(id)
    return this.#options.onClose()
  }

  write({ name, input, ticket }: BlobOperation): Promise<unknown> {
    return this.replica.write(name, input, ticket).catch(error => {
      // `CommandRunner` never says this after an append.
      throw error instanceof KafkaError && error.error === 'NOT_COORDINATOR' ? new NotAppliedError() : error
    })
  }

  read({ name, input, reader }: BlobOperation): Promise<unknown> {
    if (reader === undefined) return this.replica.read(name, input)
    const known = this.#readers.get(reader)
    if (!known) throw new KafkaError('REQUEST_TIMED_OUT', 'the read view has expired')
    return this.#keep(reader, known.reader).read(name, input)
  }

  async openReader(id: string): Promise<void> {
    this.#keep(id, await this.replica.openReader())
  }

  #keep(id: string, reader: AnyReader): AnyReader {
    this.#readers.get(id)?.timer.cancel()
    const timer = this.#context.clock.after(READER_IDLE_MS, () => this.closeReader(id), 'blob-reader')
    this.#readers.set(id, { reader, timer })
    return reader
  }

  closeReader(id: string): void {
    const known = this.#readers.get(id)
    this.#readers.delete(id)
    known?.timer.cancel()
    known?.reader.close()
  }
}
