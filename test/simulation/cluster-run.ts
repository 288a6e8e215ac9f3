/**
 * One run of whole brokers with their clients, while faults happen. The seed determines everything.
 *
 *     start ─► faults ─► quiet: all leaders are there, all replicas vote and are equal, nothing is lost
 *                    ├─► all clients end, and the brokers keep nothing for them
 *                    └─► in some runs, the power of all nodes fails, and everything is checked again
 *                        or the cluster is restored from a backup that was made during the faults
 */
import { pause } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import { ReplicaMonitor } from '../support/checkers/replica-monitor.ts'
import { GOSSIP_FAULTS, type GossipFault, spoilGossip } from '../support/harness/simulation/gossip-faults.ts'
import { Simulation } from '../support/harness/simulation/simulation.ts'
import { OBJECT_SETTINGS } from '../workloads/blobs/object-clients.ts'
import { HEARTBEAT_GROUP_SETTINGS } from '../workloads/records/heartbeat-group.ts'
import { SCHEMA_SETTINGS } from '../workloads/schemas/workload.ts'
import { WORKER_SETTINGS } from '../workloads/workers/workload.ts'
import { BackupOperator } from './backup-operator.ts'
import { ClusterClients } from './cluster-clients.ts'
import { type Breakdown, ClusterNodes } from './cluster-nodes.ts'
import { FAULTS_MS, type Fault, FOUNDERS, isMemberChange, planFaults } from './fault-plan.ts'
import { settingsForFlips } from './flipped-bits.ts'
import { MemberChanges } from './member-changes.ts'
import { findExcess, remainsOf } from './remains.ts'
import { findUnready } from './rollout.ts'
import { isStoreFault, StoreFaults, withStoreFaults } from './tiers/store-faults.ts'
import type { Counts, FindReason, Scene, Workload } from './workload.ts'
import { WORKLOADS } from './workloads.ts'

const START_MS = 20_000
const ELECTION_MS = 1_000
/** Time after the last fault in which all partitions must have leaders, and all replicas must be equal. */
const LEADERS_MS = 10 * ELECTION_MS
const EQUAL_MS = 30_000
/** Time in which a broker must notice that its clients have gone, and end what it did for them. */
const REMAINS_MS = 10_000
/** Time in which brokers must have been removed, and in which the balancer must have come to rest. */
const MEMBERS_MS = 60_000
/** With every workload, each client rests this many times longer, so that a run takes less CPU time. */
const PACE_OF_ALL = 4
/** With every service, a broker repeats about 40 tasks. */
const TIMERS_OF_ALL_MAX = 60
const WATCH_MS = 25
const RUN_MS_MAX = 300_000

const SETTINGS = {
  ...HEARTBEAT_GROUP_SETTINGS,
  ...OBJECT_SETTINGS,
  ...SCHEMA_SETTINGS,
  ...WORKER_SETTINGS,
  'group.min.session.timeout.ms': 1_000,
  // The balancer then acts between the faults.
  'loggerhead.balance.delay.ms': 300,
  'loggerhead.balance.rebuild.delay.ms': 1_000,
  'loggerhead.journal.bytes': 1 << 20,
  'loggerhead.kv.log.bytes': 64 << 10,
  'loggerhead.offsets.memory.bytes': 1 << 20,
  'log.retention.check.interval.ms': 500,
  'log.segment.delete.delay.ms': 100,
  'log.cleaner.backoff.ms': 500,
  'log.message.timestamp.after.max.ms': 1_000_000_000_000,
  'transaction.state.log.min.isr': 2,
  'transaction.state.log.num.partitions': 2,
  'transaction.state.log.replication.factor': 3,
}

/** Each full journal and each round of these tasks causes a checkpoint of many logs. */
const SETTINGS_OF_ALL = {
  'loggerhead.journal.bytes': 8 << 20,
  'log.retention.check.interval.ms': 2_000,
  'log.cleaner.backoff.ms': 1_500,
}

/** Thrown if a run has broken a rule. */
export class ViolationError extends Error {
  override name = 'ViolationError'
}

export interface RunOptions {
  /** Number of machines. The default is three. */
  brokers?: number | undefined
  /** By default, the seed decides these two. */
  faults?: readonly Fault[]
  gossip?: GossipFault | undefined
  /** Leaves out the other clients, so that a run is quick and certainly has this workload. */
  only?: string | undefined
  /** Has every workload, and a bucket that fails. */
  all?: boolean | undefined
}

export class ClusterRun {
  readonly simulation: Simulation
  readonly faults: readonly Fault[]
  /** The workloads of this run, by their names. */
  readonly workloads: ReadonlyMap<string, Workload>
  readonly #workloads: readonly Workload[]
  readonly #nodes: ClusterNodes
  readonly #clients: ClusterClients
  readonly #replicas: ReplicaMonitor
  readonly #storeFaults: StoreFaults
  /** Undefined if there are only the founders. */
  readonly #members: MemberChanges | undefined
  /** In some runs, somebody makes a backup. */
  readonly #backups: BackupOperator | undefined
  readonly #pace: number
  readonly #hasFinalCut: boolean
  readonly #violated = Promise.withResolvers<never>()
  #isEnded = false

  constructor(seed: number, { brokers = FOUNDERS.length, faults, gossip, only, all }: RunOptions = {}) {
    const isLarge = brokers > FOUNDERS.length
    this.simulation = new Simulation(seed)
    const { random } = this.simulation
    const fail = this.#fail
    this.#pace = all ? PACE_OF_ALL : 1
    this.#clients = new ClusterClients(this.simulation, brokers, fail, this.#pace)
    const { movesPartitions, moved } = this.#clients
    const planned = planFaults(random.fork('faults'), isLarge || !movesPartitions, brokers)
    this.faults = faults ?? (all ? withStoreFaults(random.fork('faults'), planned) : planned)
    const kinds = Object.entries(WORKLOADS)
      .map(([name, kind]) => ({ ...kind, name, random: random.fork(name) }))
      .filter(({ name, isDrawn, random }) => {
        if (only) return name === only || (name === 'store' && isLarge && isDrawn!(random, isLarge))
        return all || isDrawn?.(random, isLarge)
      })
    const settings = Object.assign(
      { ...SETTINGS },
      all && SETTINGS_OF_ALL,
      settingsForFlips(this.faults),
      ...kinds.map(one => one.settings),
    )
    this.#nodes = new ClusterNodes(this.simulation, brokers, settings, fail)
    this.#replicas = new ReplicaMonitor(this.#nodes, fail)
    this.#storeFaults = new StoreFaults(this.simulation, this.#nodes)
    if (isLarge)
      this.#members = new MemberChanges(this.simulation, this.#nodes, this.#clients, this.faults, fail)
    this.workloads = new Map(kinds.map(({ name, create, random }) => [name, create(this.#sceneOf(random))]))
    this.#workloads = [...this.workloads.values()]
    // Of the workloads that run alone, only the workers have a group, and so a topic for its offsets.
    if (only && only !== 'workers') moved.clear()
    for (const [topic, count] of this.#workloads.flatMap(one => Object.entries(one.moved ?? {})))
      moved.set(topic, count)
    const forBackup = random.fork('backup')
    // A backup has the flipped bits of its node, and lacks the partitions that have moved away.
    const isWhole = !movesPartitions && this.faults.every(({ kind }) => kind !== 'flipped bit')
    if (forBackup.below(4) === 0 && isWhole && !isLarge && !only)
      this.#backups = new BackupOperator(this.#sceneOf(forBackup), this.#workloads)
    this.#hasFinalCut = random.fork('end').below(2 * this.#pace) === 0 || only === 'schemas'
    // In some runs, gossip is dropped or falsified from the start to the end.
    const forGossip = random.fork('gossip')
    const gossipFault = gossip ?? GOSSIP_FAULTS[forGossip.below(3 * GOSSIP_FAULTS.length)]
    this.#nodes.onStarted = broker => {
      if (gossipFault) spoilGossip(broker.context.cluster, gossipFault, forGossip)
      if (!this.#isEnded) for (const workload of this.#workloads) workload.attach?.(broker)
    }
    this.#violated.promise.catch(() => {})
  }

  /** The work that each workload has done. */
  get counts(): Record<string, Counts> {
    const counts = Object.fromEntries(Array.from(this.workloads, ([name, { counts }]) => [name, counts]))
    return this.#backups ? { ...counts, backup: this.#backups.counts } : counts
  }

  /** Plays the whole run. Rejects with `ViolationError` if a rule was broken. */
  async play(): Promise<void> {
    const broken = (error: Error) => this.#fail(`nobody has caught ${error.stack}`)
    process.on('uncaughtException', broken)
    process.on('unhandledRejection', broken)
    try {
      await this.simulation.schedule.finish(Promise.race([this.#story(), this.#violated.promise]), RUN_MS_MAX)
    } finally {
      this.#isEnded = true
      process.off('uncaughtException', broken)
      process.off('unhandledRejection', broken)
      for (const { host } of this.#nodes.machines) host.clock.stop()
    }
  }

  #sceneOf(random: Random): Scene {
    const { simulation, faults } = this
    const [nodes, clients] = [this.#nodes, this.#clients]
    return {
      ...{ simulation, faults, nodes, clients, random, clock: nodes.clock, fail: this.#fail },
      pace: this.#pace,
      connect: name => clients.connect(name),
      end: client => clients.end(client),
      until: (msMax, findReason) => this.#until(msMax, findReason),
    }
  }

  readonly #fail = (text: string): void => {
    this.simulation.note(`VIOLATION: ${text}`)
    this.#violated.reject(new ViolationError(text))
  }

  async #story(): Promise<void> {
    if (this.faults.some(({ kind }) => kind === 'foreign folder')) await this.#nodes.foreign.found()
    for (const node of this.#nodes.all) this.#nodes.start(node)
    this.#disturbStart()
    await this.#until(START_MS, () => this.#replicas.findLeaderless())
    this.#keepWatching()
    await this.#clients.createTopics()
    for (const workload of this.#workloads) await workload.start?.()
    await this.#work()
    await this.#check()
    for (const workload of this.#workloads) await workload.finish?.()
    if (this.#backups) {
      // A workload may have skipped time, which ends all leaderships.
      await this.#pause(ELECTION_MS)
      await this.#until(LEADERS_MS, () => this.#replicas.findLeaderless())
      this.#isEnded = true // a restore breaks the rules that the watchers check
      this.simulation.note('all disks are lost, and the backup is restored')
      return this.#backups.restore()
    }
    this.#clients.endAll()
    await this.#until(REMAINS_MS, () => this.#findRemains())
    if (!this.#hasFinalCut) return
    this.simulation.note('the power of all nodes fails at the end')
    this.#nodes.stop(this.#nodes.all, false, 1)
    await this.#pause(10)
    await this.#until(START_MS, () => this.#replicas.findLeaderless())
    await this.#check()
  }

  /** Lets the clients work during the faults. Resolves when all of them have got their last answer. */
  async #work(): Promise<void> {
    // The clients of the records move partitions themselves.
    const others = this.workloads.has('records') ? [] : [this.#clients.move()]
    const running = this.#workloads.map(workload => workload.run?.())
    this.#nodes.onStall = stall =>
      others.push(...this.#workloads.flatMap(one => one.writeAcross?.(stall) ?? []))
    const backup = this.#backups?.run().catch(error => this.#fail(`the backup has failed: ${error.stack}`))
    await this.#disturb()
    this.simulation.note('the last fault has ended')
    await this.#until(LEADERS_MS, () => this.#replicas.findLeaderless())
    await this.#pause(500)
    this.#clients.stop()
    const ends = Array.from(this.workloads, async ([name, workload], index) => {
      await this.#inTime(name, workload.settle?.())
      await this.#until(workload.settleMs ?? 0, () => workload.findUnsettled?.())
      await this.#inTime(name, Promise.all([workload.stop?.(), running[index]]))
    })
    await Promise.all([...ends, this.#inTime('moves and stalls', Promise.all(others)), backup])
  }

  async #inTime(name: string, work: unknown): Promise<void> {
    const late = () => this.#fail(`after ${EQUAL_MS} ms: the clients of ${name} still wait for an answer`)
    const timer = this.#nodes.clock.after(EQUAL_MS, late, 'deadline')
    await work
    timer.cancel()
  }

  /** In some runs, the power of some nodes fails while they found the cluster. */
  #disturbStart(): void {
    const random = this.simulation.random.fork('start')
    if (random.below(3) > 0) return
    for (const node of this.#nodes.all) {
      const cut = () => this.#nodes.stop([node], false, random.below(300))
      if (random.below(2) === 0) this.#nodes.clock.after(random.below(200), cut, 'power cut')
    }
  }

  async #disturb(): Promise<void> {
    const begin = this.#nodes.clock.mono()
    let end = FAULTS_MS / 4
    for (const fault of this.faults) {
      await this.#pause(begin + fault.at - this.#nodes.clock.mono())
      if (isMemberChange(fault.kind)) this.#members!.begin(fault.kind, fault)
      else if (isStoreFault(fault.kind)) this.#storeFaults.cause(fault)
      else this.#nodes.cause(fault.kind as Breakdown, fault)
      // A paused process stays paused twice as long; see `ClusterNodes`.
      end = Math.max(end, fault.at + fault.forMs * 2)
    }
    await this.#pause(begin + end - this.#nodes.clock.mono())
    await this.#nodes.rollout
    await this.#nodes.mistake
    await this.#until(MEMBERS_MS, () => this.#members?.findUnfinished())
  }

  /** Checks that all replicas are equal, that all brokers answer, and that nothing is lost. */
  async #check(): Promise<void> {
    await this.#until(MEMBERS_MS, () => this.#members?.findUnsettled())
    await this.#until(EQUAL_MS, () => this.#nodes.flippedBits.findDamage())
    await this.#until(EQUAL_MS, () => this.#replicas.findDifference())
    await this.#until(LEADERS_MS, () => this.#replicas.findMisinformed())
    await this.#until(EQUAL_MS, () => this.#nodes.all.map(findUnready).find(Boolean))
    // The balancer may just have begun a move.
    await this.#until(ELECTION_MS, () => this.#findOtherTopics())
    for (const workload of this.#workloads) await workload.check?.()
  }

  #findOtherTopics(): string | undefined {
    const known = this.#nodes.all.map(({ broker }) =>
      JSON.stringify([...broker!.context.cluster.metadata.topics]),
    )
    return new Set(known).size > 1 ? `the nodes know different topics: ${known.join('\n')}` : undefined
  }

  /** Returns what a broker still has although all clients have gone, or undefined if there is nothing. */
  async #findRemains(): Promise<string | undefined> {
    const names = this.#nodes.all.map(({ host }) => host.name)
    // The bus of each broker keeps its producer for the next event, and so does the leader of a bucket.
    const producers = this.#workloads.filter(one => one.leavesProducer).length * names.length
    const timersMax = this.#pace > 1 ? TIMERS_OF_ALL_MAX : undefined
    for (const node of this.#nodes.all) {
      const excess = findExcess(await remainsOf(node, this.simulation.network), names, producers, timersMax)
      if (excess) return `node ${node.id} still has ${excess}`
      const { queues, sessions } = node.broker!.context.shareGroups
      if (queues.size + sessions.size > 0)
        return `node ${node.id} still has ${queues.size} queues and ${sessions.size} share sessions`
    }
    return undefined
  }

  #keepWatching(): void {
    if (this.#isEnded) return
    this.#replicas.check()
    for (const workload of this.#workloads) workload.watch?.()
    this.#nodes.clock.after(WATCH_MS, () => this.#keepWatching(), 'watch')
  }

  /** Waits until there is no reason left to wait. */
  async #until(msMax: number, findReason: FindReason) {
    const end = this.#nodes.clock.mono() + msMax
    for (;;) {
      const reason = await findReason()
      if (reason === undefined) return
      if (this.#nodes.clock.mono() > end) return this.#fail(`after ${msMax} ms: ${reason}`)
      await this.#pause(100)
    }
  }

  async #pause(ms: number): Promise<void> {
    await pause(this.#nodes.clock, Math.max(0, ms))
  }
}
