/**
 * The background work of the root's leader. It finishes what dead brokers have left, deletes the keys of
 * leases whose time is over, and lets the regions follow a compaction of the store.
 *
 * A region is compacted some seconds after the store. So a read or a watch that is under way when a client
 * compacts still finds its revisions, as it does in a store with one log.
 */
import type { BackgroundTask } from '../../base/background-tasks.ts'
import { type Clock, pause } from '../../base/clock.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { decodeStored } from '../../protocol/protobuf/protobuf-message.ts'
import type { EngineRange } from '../../storage/engine.ts'
import { isKvError } from '../errors.ts'
import { TxnDecision } from '../machine/shard-messages.ts'
import { ALL_DECISIONS, ALL_ENDING_LEASES, leaseOfKey } from '../mvcc/keys.ts'
import { chunksOf } from '../mvcc/view.ts'
import { requireRegionResult } from './region-router.ts'
import { type RegionRepairOptions, repairRegions } from './repair.ts'

export interface RegionMaintenanceOptions extends RegionRepairOptions {
  readonly clock: Clock
}

const AT_ONCE = 100

export class RegionMaintenance {
  readonly #options: RegionMaintenanceOptions
  /** The work that is under way, by name. A region that is down holds up only its own. */
  readonly #running = new Set<string>()
  #lastDecisions = new Set<number>()
  #lastCompacted = 0
  /** The compacted revisions that the regions are known to have, in one generation. */
  readonly #compacted = new Map<string, number>()

  constructor(options: RegionMaintenanceOptions) {
    this.#options = options
  }

  /** Compacts all regions now. With `waits`, resolves when they have removed their old versions. */
  async compactRegions(revision: number, waits: boolean): Promise<void> {
    const { router } = this.#options.commits
    const { generation } = router
    const compact = async (region: number) => {
      await router
        .propose(region, { compact: { revision } })
        .then(requireRegionResult)
        .catch(error => {
          if (!isKvError(error, 'COMPACTED')) throw error
        })
      this.#compacted.set(`${generation} ${region}`, revision)
      if (waits) await router.ask(region, { clean: {} })
    }
    await forEachConcurrently(AT_ONCE, (await router.map()).pieces, async ({ region }) => {
      if (waits) await router.repeat(() => compact(region))
      else if ((this.#compacted.get(`${generation} ${region}`) ?? 0) < revision)
        await compact(region).catch(() => {})
    })
  }

  repair(): Promise<void> {
    return repairRegions(this.#options)
  }

  async followCompaction(): Promise<void> {
    const { compactedRevision } = this.#options.root.machine.shard!
    const due = Math.min(this.#lastCompacted, compactedRevision)
    this.#lastCompacted = compactedRevision
    await this.compactRegions(due, false)
  }

  /** Finishes the decisions that the last round has seen too. Their coordinators have had time enough. */
  async finishDecisions(task: BackgroundTask): Promise<void> {
    const seen = new Set<number>()
    await this.#scan(ALL_DECISIONS, (_, value) => {
      const decision = decodeStored(TxnDecision, value)
      seen.add(decision.id)
      if (this.#lastDecisions.has(decision.id))
        this.#begin(task, `decision ${decision.id}`, () => this.#options.commits.finish(decision))
    })
    this.#lastDecisions = seen
  }

  endLeases(task: BackgroundTask): Promise<void> {
    return this.#scan(ALL_ENDING_LEASES, async key => {
      const lease = leaseOfKey(key)
      this.#begin(task, `lease ${lease}`, () => this.#options.transactions.endLease(lease))
      if (this.#running.size >= AT_ONCE)
        await pause(this.#options.clock, this.#running.size / AT_ONCE, 'kv-janitor')
    })
  }

  #scan(
    range: Required<EngineRange>,
    visit: (key: Buffer, value: Buffer) => Promise<void> | void,
  ): Promise<void> {
    return this.#options.root.machine.atOnce(async engine => {
      for await (const entries of chunksOf(engine, range))
        for (const { key, value } of entries) await visit(key, value)
    })
  }

  #begin(task: BackgroundTask, name: string, work: () => Promise<unknown>): void {
    if (this.#running.has(name)) return
    this.#running.add(name)
    void work()
      .catch(task.reportFailure) // a later round tries again
      .finally(() => this.#running.delete(name))
  }
}
