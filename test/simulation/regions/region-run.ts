/**
 * One run of five whole brokers whose store splits, merges and moves while clients work and faults happen.
 * The seed determines everything.
 *
 *     start ─► faults, and a hand-over every 200 ms ─► quiet: every key can be written, watches catch up,
 *                                                      no lock remains, the map is sound ─► the checker
 */

import { pause } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import type { RegionOperations } from '../../../src/kv/regions/region-operations.ts'
import type { KvStore } from '../../../src/kv/server/kv-store.ts'
import { Simulation } from '../../support/harness/simulation/simulation.ts'
import { findViolation } from '../../workloads/kv/checker.ts'
import type { KvHistory } from '../../workloads/kv/history.ts'
import { BORDERS } from '../../workloads/kv/random-requests.ts'
import { ClusterNodes } from '../cluster-nodes.ts'
import { RegionClients } from './region-clients.ts'
import { RegionFaults } from './region-faults.ts'
import { StoreAccess } from './store-access.ts'

const BROKERS = 5
const FAULTS_MS = 3_000
const HAND_OVER_MS = 200
const HAND_OVERS_MAX = 3
/** Time in which each step after the faults must succeed. */
const QUIET_MS = 30_000
const RUN_MS_MAX = 300_000
/** Hand-overs race with each other, and brokers are down. */
const REFUSALS = [
  'REGION_EXISTS',
  'REGION_NOT_FOUND',
  'REGIONS_APART',
  'REGION_NOT_MOVED',
  'REGIONS_UNCHANGED',
]

const SETTINGS = {
  'loggerhead.journal.bytes': 1 << 20,
  'loggerhead.kv.log.bytes': 64 << 10,
  'loggerhead.offsets.memory.bytes': 1 << 20,
}

export interface RegionResult {
  readonly history: KvHistory
  /** How often things have happened. They show whether a run has tested anything. */
  readonly counts: Readonly<Record<string, number>>
  /** A hash of everything that has happened. */
  readonly trace: string
  /** Undefined if nothing went wrong. */
  readonly report: string | undefined
}

export function playRegions(seed: number): Promise<RegionResult> {
  return new RegionRun(seed).play()
}

class RegionRun {
  readonly #seed: number
  readonly #simulation: Simulation
  readonly #random: Random
  readonly #nodes: ClusterNodes
  readonly #access: StoreAccess
  readonly #clients: RegionClients
  readonly #faults: RegionFaults
  readonly #violated = Promise.withResolvers<never>()
  readonly #done = { splits: 0, merges: 0, moves: 0 }
  /** The store is merged if it has more regions. */
  readonly #regionsWanted: number
  #migrations = 0
  #isQuiet = false

  constructor(seed: number) {
    this.#seed = seed
    this.#simulation = new Simulation(seed)
    this.#random = this.#simulation.random.fork('regions')
    const fail = (text: string) => this.#violated.reject(new Error(text))
    const load = {
      pauseMs: this.#pick([40, 100, 250]),
      valueBytes: this.#pick([0, 600, 2_000]),
      compacts: this.#random.below(3) > 0,
    }
    this.#regionsWanted = this.#pick([2, 4, 6])
    this.#nodes = new ClusterNodes(this.#simulation, BROKERS, SETTINGS, fail)
    this.#access = new StoreAccess(this.#nodes, this.#random.fork('access'), fail)
    this.#clients = new RegionClients(
      this.#access,
      this.#nodes.clock,
      this.#random.fork('clients'),
      load,
      fail,
    )
    this.#faults = new RegionFaults(this.#simulation, this.#nodes)
    this.#clients.onWrite = node => this.#random.below(8) === 0 && this.#faults.noteCoordinator(node)
    this.#violated.promise.catch(() => {})
  }

  async play(): Promise<RegionResult> {
    const { schedule, notes } = this.#simulation
    const { history } = this.#clients
    const broken = (error: Error) => this.#violated.reject(new Error(`nobody has caught ${error.stack}`))
    let violation: string | undefined
    process.on('uncaughtException', broken).on('unhandledRejection', broken)
    try {
      await schedule.finish(Promise.race([this.#story(), this.#violated.promise]), RUN_MS_MAX)
      violation = findViolation(history)
    } catch (error) {
      violation = (error as Error).message
    } finally {
      process.off('uncaughtException', broken).off('unhandledRejection', broken)
      for (const { host } of this.#nodes.machines) host.clock.stop()
    }
    const counts = {
      ...this.#done,
      faults: this.#faults.count,
      answers: history.calls.filter(({ reply, error }) => reply || error).length,
      unanswered: history.calls.filter(({ reply, error }) => !reply && !error).length,
      changes: history.changes.length,
      watches: history.watches.length,
    }
    const repeat = `repeat it with: npm run simulate:regions -- --seed ${this.#seed}`
    const report = violation && [`seed ${this.#seed}: ${violation}`, repeat, ...notes].join('\n')
    return { history, counts, trace: schedule.traceHash, report }
  }

  async #story(): Promise<void> {
    const { all } = this.#nodes
    for (const node of all) this.#nodes.start(node)
    await this.#until(() => (all.every(({ broker }) => broker) ? undefined : 'a broker has not started'))
    await this.#until(() =>
      this.#findInStores(store => store.range({ key: Buffer.from('a') }).then(() => undefined)),
    )
    // Other runs have their first split under load.
    if (this.#random.below(2) === 0)
      for (let count = 1; count < this.#regionsWanted; count++) await this.#handOver()
    this.#clients.start()
    void this.#keepHandingOver()
    await this.#faults.run(FAULTS_MS)
    this.#simulation.note('the last fault has ended')
    this.#isQuiet = true
    this.#clients.stop()
    await this.#until(() => this.#clients.findBusy())
    await this.#until(() =>
      all.every(({ broker }) => broker) ? undefined : 'a broker has not started again',
    )
    let unfinished: string | undefined = 'a key cannot be written or read, or it has a lease that has ended'
    void this.#clients.finish(all).then(() => {
      unfinished = undefined
    })
    await this.#until(() => unfinished)
    await this.#until(() => this.#clients.findLateWatch())
    await this.#until(() => (this.#migrations > 0 ? 'a hand-over has not ended' : undefined), 3 * QUIET_MS)
    await this.#until(() => this.#findLocks())
    await this.#until(() => this.#findInStores(findProblem))
  }

  async #keepHandingOver(): Promise<void> {
    while (!this.#isQuiet) {
      const count = this.#random.below(4) === 0 ? 2 : 1
      for (let begun = 0; begun < count && this.#migrations < HAND_OVERS_MAX; begun++) void this.#handOver()
      await pause(this.#nodes.clock, HAND_OVER_MS)
    }
  }

  async #handOver(): Promise<void> {
    const node = this.#access.anyNode()
    this.#migrations++
    this.#faults.noteCoordinator(node)
    const work = (store: KvStore) =>
      this.#change(store.regions, text => this.#simulation.note(`node ${node.id} ${text}`))
    const { result } = await this.#access.call(work, REFUSALS, node)
    if (result) this.#done[result]++
    this.#migrations--
  }

  async #change(
    admin: RegionOperations,
    note: (text: string) => void,
  ): Promise<'splits' | 'merges' | 'moves'> {
    const regions = await admin.list()
    const at = this.#random.below(Math.max(1, regions.length - 1))
    const [left, right] = [regions[at]!.id, regions[at + 1]?.id]
    if (right !== undefined && this.#random.below(10) === 0) {
      const ids = this.#nodes.all.map(({ id }) => id)
      while (ids.length > 3) ids.splice(this.#random.below(ids.length), 1)
      note(`moves region ${right} to ${ids}`)
      await admin.move(right, ids)
      return 'moves'
    }
    if (right !== undefined && this.#random.below(4) < (regions.length < this.#regionsWanted ? 1 : 3)) {
      note(`merges the regions ${left} and ${right}`)
      await admin.merge(left, right)
      return 'merges'
    }
    const key = this.#pick(BORDERS)
    note(`splits at ${key}`)
    note(`has split at ${key} into region ${await admin.split(Buffer.from(key))}`)
    return 'splits'
  }

  #findLocks(): string | undefined {
    const locked = this.#nodes.all.find(({ broker }) => broker?.context.store.stats?.regions.locks)
    return locked && `node ${locked.id} still has locks`
  }

  /** Asks the store of each broker for a reason to wait. */
  async #findInStores(find: (store: KvStore) => Promise<string | undefined>): Promise<string | undefined> {
    const endings = await Promise.all(this.#nodes.all.map(node => this.#access.call(find, [], node)))
    return endings
      .map(ending => ('result' in ending ? ending.result : 'a store does not answer'))
      .find(Boolean)
  }

  /** Waits until there is no reason left to wait. */
  async #until(findReason: () => Promise<string | undefined> | string | undefined, msMax = QUIET_MS) {
    const { clock } = this.#nodes
    const end = clock.mono() + msMax
    for (let reason = await findReason(); reason; reason = await findReason()) {
      if (clock.mono() > end) throw new Error(`after ${msMax} ms: ${reason}`)
      await pause(clock, 50)
    }
  }

  #pick<T>(list: readonly T[]): T {
    return list[this.#random.below(list.length)]!
  }
}

async function findProblem(store: KvStore): Promise<string | undefined> {
  const regions = await store.regions.list()
  const unsound = regions.find(({ problem, bytes }) => problem !== undefined || bytes === undefined)
  return unsound && `region ${unsound.id}: ${unsound.problem ?? 'its leader is not responding'}`
}
