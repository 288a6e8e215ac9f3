/**
 * One run in which the features meet: topics that are tiered, compacted, transactional and consumed as queues
 * at once. Machines, the network and the bucket fail, brokers have wrong settings or clocks, and members come
 * and go. The seed determines everything.
 *
 *     start ─► faults ─► quiet: every record can be read, and the groups have got it
 *                    ─► late requests arrive, and each topic gets one more record
 *                    ─► days pass: the bucket has only what is named, and the disks have only a tail
 *                    ─► all disks are lost, and an earlier moment is restored while clients connect
 */
import { pause, type Timer } from '../../../src/base/clock.ts'
import { ReplicaMonitor } from '../../support/checkers/replica-monitor.ts'
import { Simulation } from '../../support/harness/simulation/simulation.ts'
import { WORKER_SETTINGS } from '../../workloads/workers/workload.ts'
import { ClusterClients } from '../cluster-clients.ts'
import { type Breakdown, ClusterNodes, nameOf } from '../cluster-nodes.ts'
import { type RunOptions, ViolationError } from '../cluster-run.ts'
import { FAULTS_MS, type Fault, FOUNDERS, isMemberChange } from '../fault-plan.ts'
import { MemberChanges } from '../member-changes.ts'
import { findUnready } from '../rollout.ts'
import { BucketWatch } from './bucket-watch.ts'
import {
  AGREED_SETTINGS,
  isMisconfiguration,
  Misconfigurations,
  withMisconfigurations,
} from './misconfigurations.ts'
import { RESTORE_KINDS, Restorer, SNAPSHOT_INTERVAL_MS } from './restorer.ts'
import { DAY_MS, HOUR_MS, isStoreFault, planAllFaults, StoreFaults } from './store-faults.ts'
import { SUBSCRIBED, Subscribers } from './subscribers.ts'
import { TIER_SETTINGS } from './tiered-topics.ts'
import { Witness } from './witness.ts'
import { TierWorkload, TOPICS } from './workload.ts'

/** With four brokers, the members change. */
const BROKERS = [1, 1, 3, 3, 3, 4]
const START_MS = 20_000
const RUN_MS_MAX = 300_000
const SETTLE_MS = 30_000
/** The last cleanings, their delays and the daily listing may each need a day. */
const QUIET_DAYS = 12
const DAY_WORK_MS = 2_000

const SETTINGS = {
  ...TIER_SETTINGS,
  ...AGREED_SETTINGS,
  ...WORKER_SETTINGS,
  'share.coordinator.state.topic.num.partitions': 1,
  'offsets.topic.num.partitions': 1,
  'loggerhead.remote.snapshot.interval.ms': SNAPSHOT_INTERVAL_MS,
  'loggerhead.balance.delay.ms': 300,
  'loggerhead.balance.rebuild.delay.ms': 1_000,
  'loggerhead.journal.bytes': 1 << 20,
  'loggerhead.kv.listeners': '',
  'loggerhead.schemas.listeners': '',
  'loggerhead.events.listeners': '',
  'log.retention.check.interval.ms': 300,
  'log.segment.delete.delay.ms': 100,
  'log.cleaner.backoff.ms': 500,
  'transaction.state.log.num.partitions': 1,
}
const ALONE = {
  'controller.quorum.voters': '',
  'default.replication.factor': 1,
  'min.insync.replicas': 1,
  'offsets.topic.replication.factor': 1,
}

export class TierRun {
  readonly simulation: Simulation
  readonly faults: readonly Fault[]
  readonly workload: TierWorkload
  readonly bucket: BucketWatch
  readonly restorer: Restorer
  readonly #subscribers: Subscribers
  /** Undefined if there are only the founders. */
  readonly #members: MemberChanges | undefined
  readonly #misconfigurations: Misconfigurations
  readonly #nodes: ClusterNodes
  readonly #clients: ClusterClients
  readonly #replicas: ReplicaMonitor
  readonly #witness: Witness
  readonly #store: StoreFaults
  readonly #deleteDelayMs: number
  readonly #violated = Promise.withResolvers<never>()
  #watching: Timer | undefined

  constructor(seed: number, options: RunOptions = {}) {
    this.simulation = new Simulation(seed)
    const { random } = this.simulation
    const fail = (text: string) => this.#fail(text)
    const brokers = BROKERS[random.fork('brokers').below(BROKERS.length)]!
    const isLarge = brokers > FOUNDERS.length
    this.#clients = new ClusterClients(this.simulation, brokers, fail)
    this.#clients.moved.clear()
    for (const topic of ['kept', 'trimmed', 'compacted', 'switched']) this.#clients.moved.set(topic, 1)
    const { movesPartitions } = this.#clients
    const planned = planAllFaults(random.fork('faults'), isLarge || !movesPartitions, brokers)
    this.faults = options.faults ?? withMisconfigurations(random.fork('views'), planned, brokers)
    // With a short delay, sweeps meet readers and deposed leaders.
    this.#deleteDelayMs = [1, 500, 2_000, HOUR_MS][random.fork('delay').below(4)]!
    const settings = {
      ...SETTINGS,
      ...(brokers === 1 && ALONE),
      'loggerhead.remote.delete.delay.ms': this.#deleteDelayMs,
    }
    this.#nodes = new ClusterNodes(this.simulation, brokers, settings, fail)
    this.#replicas = new ReplicaMonitor(this.#nodes, fail)
    this.#witness = new Witness(this.#nodes.clock, fail, Object.keys(TOPICS))
    this.#nodes.onStarted = broker => this.#witness.attach(broker)
    this.#store = new StoreFaults(this.simulation, this.#nodes)
    this.bucket = new BucketWatch(this.simulation.bucket, this.#witness, fail)
    const stage = {
      clock: this.#nodes.clock,
      random: random.fork('workload'),
      connect: (name: string) => this.#clients.connect(name),
      end: this.#clients.end.bind(this.#clients),
    }
    this.workload = new TierWorkload(stage, this.#witness, fail)
    const forGroups = { ...stage, random: random.fork('subscribers') }
    this.#subscribers = new Subscribers(forGroups, this.#witness, this.workload.errors, fail)
    this.#misconfigurations = new Misconfigurations(this.simulation, this.#nodes)
    if (isLarge)
      this.#members = new MemberChanges(this.simulation, this.#nodes, this.#clients, this.faults, fail)
    // A copy must have every partition, and the snapshot of a follower's disk is of no one moment.
    const kinds =
      brokers === 1 ? RESTORE_KINDS : ([isLarge || movesPartitions ? 'bucket' : 'backup'] as const)
    const fixture = {
      ...stage,
      simulation: this.simulation,
      nodes: this.#nodes,
      random: random.fork('restore'),
    }
    const until = this.#until.bind(this)
    this.restorer = new Restorer(
      kinds[fixture.random.below(kinds.length)]!,
      { ...fixture, until, fail },
      this.#witness,
    )
    this.#violated.promise.catch(() => {})
  }

  get counts() {
    const { workload, bucket, restorer } = this
    return {
      tiers: {
        ...bucket.counts,
        ...workload.consumers.counts,
        ...workload.counts,
        ...this.#subscribers.counts,
      },
      [`restore from a ${restorer.kind}`]: restorer.counts,
    }
  }

  /** Plays the whole run. Rejects with `ViolationError` if a rule was broken. */
  async play(): Promise<void> {
    const broken = (error: Error) => this.#fail(`nobody has caught ${error.stack}`)
    process.on('uncaughtException', broken)
    process.on('unhandledRejection', broken)
    try {
      await this.simulation.schedule.finish(Promise.race([this.#story(), this.#violated.promise]), RUN_MS_MAX)
    } finally {
      process.off('uncaughtException', broken)
      process.off('unhandledRejection', broken)
      for (const { host } of this.#nodes.machines) host.clock.stop()
    }
  }

  #fail(text: string): void {
    this.simulation.note(`VIOLATION: ${text}`)
    this.#violated.reject(new ViolationError(text))
  }

  async #story(): Promise<void> {
    const { workload, restorer } = this
    for (const node of this.#nodes.all) this.#nodes.start(node)
    await this.#until(START_MS, () => this.#replicas.findLeaderless())
    this.#keepWatching()
    await this.#finish('configuring', this.#subscribers.configure(), this.#subscribers)
    await this.#finish('creating topics', workload.createTopics())
    await this.#pause(2 * SNAPSHOT_INTERVAL_MS) // so that each kept bucket has the settings of the queue
    await this.#work()
    await this.#finish('creating topics', workload.createTopics())
    await this.#finish('reading', workload.readAll())
    await this.#drain()
    await this.#skip(HOUR_MS)
    this.#misconfigurations.correctSettings()
    await this.#until(START_MS, () => this.#nodes.all.map(findUnready).find(Boolean))
    await this.#finish('writing', workload.writeOnce())
    await restorer.saveAtRest()
    for (let day = 0; day < QUIET_DAYS && (day === 0 || (await this.#findRemains())); day++)
      await this.#skip(DAY_MS)
    await this.#until(SETTLE_MS, () => this.#findRemains())
    await this.#finish('reading', workload.readAll())
    await this.#drain()
    await this.#restore()
    if (workload.errors.length > 0) this.#fail(workload.errors.join('\n'))
  }

  /** Lets the clients work during the faults. Resolves when the cluster is quiet. */
  async #work(): Promise<void> {
    const running = this.workload.run()
    this.#subscribers.start()
    const saving = this.restorer.save()
    const moves = this.#nodes.machines.length > 1 ? this.#clients.move() : undefined
    await this.#disturb()
    this.simulation.note('the last fault has ended')
    await this.#until(SETTLE_MS, () => this.#replicas.findLeaderless())
    await this.#finish('saving', saving, this.restorer)
    await this.#pause(1_000)
    this.workload.stop()
    this.#clients.stop()
    await this.#finish('moving partitions', moves)
    await this.#finish('the work of the clients', running)
    await this.#until(SETTLE_MS, () => this.#witness.findOpenTransaction())
  }

  async #drain(): Promise<void> {
    await this.#finish('the work of the groups', this.#subscribers.drain(), this.#subscribers)
    this.#subscribers.pin(this.#nodes.clock.mono())
  }

  /** Clients may connect before the operator has finished, and must still miss nothing. */
  async #restore(): Promise<void> {
    const { workload, restorer } = this
    const random = this.simulation.random.fork('order')
    this.simulation.note(`all disks are lost, and a ${restorer.kind} is restored`)
    this.#watching?.cancel()
    this.#nodes.onStarted = () => {}
    this.#clients.endAll()
    this.#subscribers.rewind(restorer.stateTimes.toMs)
    this.#subscribers.pin(restorer.stateTimes.fromMs)
    if (random.below(2) === 0) this.#subscribers.start()
    const writing = random.below(2) === 0 ? workload.writeNewKeys(SUBSCRIBED) : undefined
    await restorer.replaceCluster()
    await this.#pause(random.below(DAY_WORK_MS))
    const restoring = restorer.restore().catch(async error => {
      if (!/has members.*run this command again/.test(error.message)) throw error
      await this.#subscribers.stop()
      await restorer.restore()
    })
    await this.#finish('the restore', restoring)
    await this.#finish('writing', Promise.all([writing, workload.writeNewKeys(SUBSCRIBED)]))
    await this.#finish('reading', restorer.check())
    await this.#drain()
    // The new cluster now uploads, compacts and sweeps what it has taken over.
    await this.#pause(DAY_WORK_MS)
    await this.#skip(DAY_MS)
    await this.#finish('reading', restorer.check())
    await this.#until(0, () => workload.findLostKey())
  }

  async #disturb(): Promise<void> {
    let now = 0
    let end = FAULTS_MS
    // Only pauses count, because a fault may skip days.
    const pauseUntil = async (at: number) => {
      for (; now < at; now += Witness.INTERVAL_MS) await this.#pause(Witness.INTERVAL_MS)
    }
    for (const fault of this.faults) {
      await pauseUntil(fault.at)
      if (isStoreFault(fault.kind)) this.#store.cause(fault)
      else if (isMemberChange(fault.kind)) this.#members!.begin(fault.kind, fault)
      else if (isMisconfiguration(fault.kind)) this.#misconfigurations.cause(fault)
      else this.#nodes.cause(fault.kind as Breakdown, fault)
      end = Math.max(end, fault.at + fault.forMs * 2)
    }
    await pauseUntil(end + Witness.INTERVAL_MS)
    await this.#nodes.mistake
    await this.#until(2 * SETTLE_MS, () => this.#members?.findUnfinished())
  }

  async #skip(ms: number): Promise<void> {
    this.simulation.note(`${ms / HOUR_MS} hours pass`)
    this.simulation.schedule.skip(ms)
    await this.#pause(DAY_WORK_MS)
  }

  /** Returns what should have left a disk or the bucket by now, or undefined if there is nothing. */
  async #findRemains(): Promise<string | undefined> {
    const { all } = this.#nodes
    for (const { id, broker } of all) {
      if (!broker) return `${nameOf(id)} has not started`
      for (const { log, tier, topic } of broker.context.cluster.partitions)
        if (topic in TOPICS && tier && log.sizeBytes > 0)
          return `${nameOf(id)} still has ${log.sizeBytes} bytes of ${log.folder}`
    }
    return this.bucket.findRemains(all[0]!.broker!.context.cluster.metadata, this.#deleteDelayMs)
  }

  #keepWatching(): void {
    this.#replicas.check()
    this.#witness.look()
    this.#watching = this.#nodes.clock.after(Witness.INTERVAL_MS, () => this.#keepWatching(), 'watch')
  }

  /** Waits for work that must succeed now that the faults are over. */
  async #finish(
    what: string,
    work: Promise<unknown> | undefined,
    by: { lastError: string } = this.workload,
  ): Promise<void> {
    const late = () => this.#fail(`${what} has not ended after ${SETTLE_MS} ms: ${by.lastError}`)
    const timer = this.#nodes.clock.after(SETTLE_MS, late, 'deadline')
    await work
    timer.cancel()
  }

  /** Waits until there is no reason left to wait. */
  async #until(msMax: number, findReason: () => Promise<string | undefined> | string | undefined) {
    for (let ms = 0, reason = await findReason(); reason; ms += 100, reason = await findReason()) {
      if (ms > msMax) return this.#fail(`after ${msMax} ms: ${reason}`)
      await this.#pause(100)
    }
  }

  #pause(ms: number): Promise<void> {
    return pause(this.#nodes.clock, ms)
  }
}
