/**
 * One broker's replica of a blob log. It keeps the index up to date, opens views on any replica, and runs
 * commands on the leader. There is no checkpoint and no transfer of state: a new replica copies the log.
 *
 * Invariant: a view is opened at a read index that was asked for after the last hole. In a hole, the leader
 * has compacted away a record whose successor is still to come. Until that is applied, the key has an old
 * value.
 */

import { CorruptionError } from '../base/disk.ts'
import type { Semaphore } from '../base/semaphore.ts'
import type { Subscribers } from '../base/subscribers.ts'
import { LOSS_RECORD } from '../cluster/partitions/loss-record.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { PartitionReplicatedLog } from '../state-machines/partition-replicated-log.ts'
import type { ReplayHandle } from '../state-machines/replicated-log.ts'
import type { PartitionState } from '../storage/state/partition-state.ts'
import { BlobGarbageCollector, type BlobGarbageCollectorOptions } from './blob-garbage-collector.ts'
import { BlobIndex, type IndexView } from './blob-index.ts'
import type { BlobMachine, BlobQueryView, BlobTransaction, BlobUsage } from './blob-log.ts'
import { CommandRunner, type CommandRunnerOptions } from './command-runner.ts'
import { OpenViews } from './open-views.ts'
import { type CommandTicket, forgetReceipts } from './receipts.ts'

export interface BlobReplicaOptions
  extends Pick<BlobGarbageCollectorOptions, 'cleaner'>,
    Pick<CommandRunnerOptions, 'room' | 'pool' | 'clock' | 'time' | 'backgroundWork'> {
  readonly log: PartitionReplicatedLog
  readonly state: PartitionState
  readonly machine: BlobMachine
  /** Limits the `listings` of all replicas, and with them their memory and their part of a turn. */
  readonly runListing: (list: () => Promise<unknown>) => Promise<unknown>
  readonly readSlots: Semaphore
}

/** A `BlobReader` whose queries are not known to the type checker. */
export interface AnyReader {
  read(name: string, input: unknown, signal?: AbortSignal): Promise<unknown>
  close(): void
}

export class BlobReplica {
  readonly index: BlobIndex
  readonly #machine: BlobMachine
  readonly #log: PartitionReplicatedLog
  readonly #replay: ReplayHandle
  readonly #views: OpenViews
  readonly #runner: CommandRunner
  readonly #collector: BlobGarbageCollector
  readonly #runListing: BlobReplicaOptions['runListing']
  #applying: Promise<void> | undefined

  private constructor(options: BlobReplicaOptions, index: BlobIndex) {
    const { log, machine, clock } = options
    const parts = { ...options, partition: log.partition, index }
    this.index = index
    this.#machine = { ...machine, commands: { ...machine.commands, forgetReceipts } }
    this.#log = log
    this.#runListing = options.runListing
    this.#views = new OpenViews(clock)
    this.#collector = new BlobGarbageCollector({ ...parts, views: this.#views })
    const applyPart: BlobIndex['apply'] = async part => {
      const liveBytes = index.live.total
      this.#applying = index.apply(part)
      await this.#applying
      this.#runner.trim()
      this.#collector.recordChange(index.live.total - liveBytes)
    }
    const replay = log.replay({ applyPart }, index.applied)
    this.#replay = { reach: offset => replay.reach(offset).catch(rethrowDamage) }
    this.#runner = new CommandRunner({ ...parts, replay: this.#replay })
  }

  static async open(options: BlobReplicaOptions): Promise<BlobReplica> {
    const { log, machine } = options
    const index = await BlobIndex.open({ ...options, partition: log.partition, isData: machine.isData }, () =>
      log.append([LOSS_RECORD]),
    )
    return new BlobReplica(options, index)
  }

  get onPut(): Subscribers<[key: Buffer]> {
    return this.#runner.onPut
  }

  get usage(): BlobUsage {
    return { logBytes: this.#log.sizeBytes, liveBytes: this.index.live.total }
  }

  /** For a few seconds, has even a little garbage collected. */
  shrink(): void {
    this.#collector.shrink()
  }

  /** Runs a command. Rejects with NOT_COORDINATOR only if it has changed nothing. */
  write(name: string, input: unknown, ticket?: CommandTicket): Promise<unknown> {
    const command = (transaction: BlobTransaction) => {
      this.#requireWhole(name)
      return find(this.#machine.commands, name)(transaction, input as never)
    }
    return this.#runner.run(command, ticket)
  }

  /** Opens a view with all writes that have ended before, on any broker. */
  async openReader(): Promise<AnyReader> {
    const { index } = this
    for (;;) {
      const { holes } = index
      await this.#replay.reach(await this.#log.readIndex())
      if (holes === index.holes) return this.#readerOf(index.snapshot())
    }
  }

  /** Answers one query. */
  async read(name: string, input: unknown, signal?: AbortSignal): Promise<unknown> {
    const reader = await this.openReader()
    try {
      return await reader.read(name, input, signal)
    } finally {
      reader.close()
    }
  }

  /** The caller has closed the log. */
  async close(): Promise<void> {
    this.#views.close()
    await Promise.allSettled([this.#collector.close(), this.#applying])
  }

  #requireWhole(operation: string): void {
    const { loss } = this.#log.partition
    if (loss && !this.#machine.despiteLoss?.has(operation)) throw new KafkaError('CORRUPT_MESSAGE', loss)
  }

  #readerOf(view: IndexView): AnyReader {
    const read: AnyReader['read'] = (name, input, signal) => {
      const run = async () => {
        if (signal?.aborted) throw new KafkaError('REQUEST_TIMED_OUT', 'the client has disconnected')
        this.#requireWhole(name)
        return find<BlobQueryView>(this.#machine.queries, name)(view, input as never)
      }
      return this.#machine.listings?.has(name) ? this.#runListing(run) : run()
    }
    return { read, close: this.#views.add(view) }
  }
}

function rethrowDamage(error: unknown): never {
  throw error instanceof CorruptionError ? new KafkaError('CORRUPT_MESSAGE', error.message) : error
}

function find<Source>(
  table: Readonly<Record<string, (source: Source, input: never) => Promise<unknown>>>,
  name: string,
) {
  if (!Object.hasOwn(table, name)) throw new KafkaError('UNSUPPORTED_VERSION', `unknown operation ${name}`)
  return table[name]!
}
