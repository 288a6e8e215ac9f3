/**
 * Gives the commands of a region their revisions, and appends them. It runs on the region's leader.
 *
 *     queue ─► close a batch ─► take its stamps from the oracle ─► append, in the same term
 *
 * Invariants:
 * - A stamp is taken after its command has arrived, never in advance. So revisions follow real time.
 * - Stamps rise along the log, because one batch asks at a time, and no batch goes to another leader.
 * - After `barrier`, this replica has applied every command whose stamp was handed out before the call.
 */

import { coalesced } from '../../base/coalesced.ts'
import { KvError } from '../errors.ts'
import { encodeCommand } from '../machine/command.ts'
import type { CommandOutcome } from '../machine/kv-machine.ts'
import type { BatchWindow } from '../replica/batch-window.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import type { RegionLeadership } from './region-leadership.ts'

export interface SequencerOptions {
  readonly region: RegionReplica
  readonly leadership: RegionLeadership
  readonly window: BatchWindow
  /** Resolves with the last of `count` new revisions. */
  readonly take: (count: number, term: number) => Promise<number>
}

interface Waiting extends PromiseWithResolvers<CommandOutcome> {
  readonly command: Buffer
}

/** Size of the commands from which on a batch has no more. */
export const BATCH_BYTES = 1 << 20

export class Sequencer {
  readonly #options: SequencerOptions
  readonly #queue: Waiting[] = []
  #isRunning = false
  /** Exists while a batch waits for its stamps. Never rejects. */
  #asking: Promise<void> | undefined
  /** Resolves with whether the last batch was committed. */
  #appended: { readonly term: number; readonly committed: Promise<boolean> } | undefined
  readonly #sharedBarrier = coalesced(() => this.#runBarrier())

  constructor(options: SequencerOptions) {
    this.#options = options
  }

  /** Resolves with the outcome of a command. After NO_LEADER, the log certainly does not have it. */
  submit(command: Buffer): Promise<CommandOutcome> {
    const waiting = { ...Promise.withResolvers<CommandOutcome>(), command }
    this.#queue.push(waiting)
    // Each command keeps the window open, also for the other regions.
    if (this.#isRunning) void this.#options.window.join()
    else void this.#run()
    return waiting.promise
  }

  barrier(): Promise<void> {
    return this.#sharedBarrier()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    while (this.#queue.length > 0) {
      await this.#options.window.join()
      let bytes = 0
      const end = this.#queue.findIndex(({ command }) => {
        bytes += command.length
        return bytes >= BATCH_BYTES
      })
      this.#asking = this.#stamp(this.#queue.splice(0, end < 0 ? Infinity : end + 1))
      await this.#asking
      await this.#appended?.committed // the queue grows meanwhile, and large batches cost less
    }
    this.#asking = undefined
    this.#isRunning = false
  }

  async #stamp(batch: readonly Waiting[]): Promise<void> {
    const { region, leadership, take } = this.#options
    try {
      const term = await leadership.begin()
      const first = (await take(batch.length, term)) - batch.length + 1
      // Encoded messages that follow each other are decoded as one.
      const stamped = batch.map(({ command }, at) =>
        Buffer.concat([command, encodeCommand({ stamp: first + at })]),
      )
      leadership.require(term)
      const { outcomes, committed } = region.proposeInTerm(stamped, term)
      this.#appended = { term, committed }
      for (const [at, { resolve, reject }] of batch.entries()) outcomes[at]!.then(resolve, reject)
    } catch {
      // Those that wait after the batch would fail in the same way, long after their clients have gone.
      for (const { reject } of [...batch, ...this.#queue.splice(0)]) reject(new KvError('NO_LEADER'))
    }
  }

  async #runBarrier(): Promise<void> {
    const { region, leadership } = this.#options
    const term = await leadership.begin()
    await this.#asking
    if (this.#appended?.term === term) await this.#appended.committed
    const end = await leadership.confirm(term)
    await region.untilOrTimeout(() => region.machine.appliedEnd >= end)
  }
}
