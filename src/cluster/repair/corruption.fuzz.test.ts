/**
 * Corrupts the replicas of a compacted partition so that each segment stays intact on one of them. Random
 * reads, writes, restarts and reassignments follow. No record may be lost, and a last move must end.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { entriesOf } from '../../../test/support/checkers/replica-contents.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import {
  compactTo,
  DamagedPartition,
  FIELDS,
  UNCACHED,
} from '../../../test/support/fixtures/damaged-partition.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { casesByEffort } from '../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { silentLogger } from '../../base/logger.ts'
import { pick, type Random } from '../../base/random.ts'
import { buildBatch } from '../../protocol/record.ts'
import { isReassigning, nodesOf, replicasOf } from '../metadata/metadata-image.ts'
import { nodeOf } from '../replica/replica-id.ts'

const PLANS = casesByEffort({ quick: 2, ci: 40, long: 1_000 })
const OFFSETS = Array.from({ length: 35 }, (_, offset) => offset)
/** Compaction leaves a gap at the end of each closed segment. */
const KEPT = OFFSETS.filter(offset => offset % 10 !== 9)
const BASE_OFFSETS = [0, 10, 20, 30]
const NODE_ACTIONS = ['read', 'read', 'append', 'kill', 'stop', 'start', 'restart', 'transfer'] as const
/** A rebuild is over in a moment, so many pauses end when there is a learner, or the voters change. */
const PAUSES = [
  0,
  5,
  50,
  300,
  1_000,
  4_000,
  12_000,
  'learner',
  'learner',
  'learner',
  'change',
  'change',
] as const

const ROLES = ['leader', 'learner'] as const

type Target = number | (typeof ROLES)[number]
/** The goal `voters` drops the learners, and null cancels. */
type Step = { pause: (typeof PAUSES)[number] } & (
  | { action: (typeof NODE_ACTIONS)[number]; target: Target }
  | { action: 'reassign'; goal: number[] | 'voters' | null }
)

/** Everything that a seed decides, so that a failure can be shrunk by hand. */
interface Plan {
  seed: number
  brokers: number
  replicas: number[]
  settings: Record<string, number>
  flips: { nodeId: number; offset: number; field: number }[]
  steps: Step[]
}

function someOf(random: Random, items: readonly number[], count: number): number[] {
  const rest = [...items]
  return Array.from({ length: count }, () => rest.splice(random.below(rest.length), 1)[0]!)
}

function planOf(seed: number): Plan {
  const random = new SeededRandom(seed)
  const brokers = 4 + random.below(2)
  const nodes = Array.from({ length: brokers }, (_, at) => at + 1)
  const replicas = someOf(random, nodes, 2 + random.below(brokers - 2))
  const isSevere = random.below(2) === 0
  const flips = BASE_OFFSETS.flatMap(base => {
    const offsets = KEPT.filter(offset => offset >= base && offset < base + 10)
    const shared = pick(random, offsets)
    const count = isSevere ? replicas.length - 1 - random.below(2) : random.below(replicas.length)
    return someOf(random, replicas, count).map(nodeId => ({
      nodeId,
      offset: pick(random, [shared, pick(random, offsets)]),
      field: pick(random, [FIELDS.records, pick(random, Object.values(FIELDS))]),
    }))
  })
  const anyStep = (pause: Step['pause']): Step => {
    const target = pick<Target>(random, [...nodes, ...ROLES])
    if (random.below(5) > 1) return { action: pick(random, NODE_ACTIONS), target, pause }
    const some = someOf(random, pick(random, [nodes, replicas]), 1 + random.below(replicas.length))
    return { action: 'reassign', goal: pick(random, [some, some, some, null]), pause }
  }
  const interruption = (pause: Step['pause']) =>
    pick<Step>(random, [
      { action: 'reassign', goal: pick(random, ['voters', 'voters', null] as const), pause },
      { action: pick(random, ['kill', 'restart'] as const), target: pick(random, ROLES), pause },
      anyStep(pause),
    ])
  const steps: Step[] = random.below(2) === 0 ? [{ action: 'read', target: 'leader', pause: 'learner' }] : []
  for (let left = 3 + random.below(14); left > 0; left--)
    steps.push((steps.at(-1)?.pause === 'learner' ? interruption : anyStep)(pick(random, PAUSES)))
  const settings = {
    ...pick<Plan['settings']>(random, [
      {},
      { 'loggerhead.scrub.interval.ms': 0 },
      { 'loggerhead.scrub.interval.ms': 5_000 },
    ]),
    ...pick<Plan['settings']>(random, [{}, { 'leader.imbalance.check.interval.seconds': 1 }]),
  }
  return { seed, brokers, replicas, settings, flips, steps }
}

class Story {
  readonly #cluster: SimulatedCluster
  readonly #plan: Plan
  readonly #running: Set<number>
  /** The values that must survive, by offset. */
  readonly #acknowledged = new Map<number, string>()
  #appends = 0

  constructor(cluster: SimulatedCluster, plan: Plan) {
    this.#cluster = cluster
    this.#plan = plan
    this.#running = new Set(cluster.nodes)
  }

  async play(): Promise<void> {
    const { replicas, flips, steps } = this.#plan
    await this.#fill()
    for (const nodeId of replicas) await compactTo(this.#cluster, nodeId, KEPT)
    const partition = new DamagedPartition(this.#cluster, 't')
    const aimed = flips.map(({ nodeId, offset, field }) => partition.aimAt(nodeId, offset, field))
    for (const flip of await Promise.all(aimed)) flip()
    for (const step of steps) {
      await this.#take(step)
      await this.#pause(step)
    }
    for (const nodeId of this.#cluster.nodes) await this.#start(nodeId)
    const goal = await this.#moveLast()
    await this.#expectWholeOn(goal)
    await this.#expectQuiet(goal)
  }

  get #image() {
    const [nodeId] = this.#running
    return this.#cluster.brokers.get(nodeId!)!.context.cluster.metadata.findTopic('t')!.partitions[0]!
  }

  get #leader() {
    return [...this.#running].map(id => this.#cluster.findPartition(id)).find(one => one?.replica.isServing)
  }

  async #fill(): Promise<void> {
    const cluster = this.#cluster
    await cluster.createTopic('t', [this.#plan.replicas])
    await cluster.until(() => this.#leader !== undefined)
    for (const offset of OFFSETS) {
      await this.#append()
      if (KEPT.includes(offset)) continue
      this.#acknowledged.delete(offset)
      await cluster.pause(300)
      for (const nodeId of this.#plan.replicas) cluster.partitionOn(nodeId).log.roll()
    }
    await cluster.pause(1_000)
    expect([...this.#acknowledged.keys()]).toEqual(KEPT)
  }

  async #append(): Promise<void> {
    const key = `key ${this.#appends++}`
    const value = key.padEnd(1_000, '.')
    const batch = buildBatch([{ key, value, timestamp: this.#cluster.client.clock.wall() }])
    const appended = await this.#leader?.append(batch, null)
    if (!appended) return
    await appended.done
    this.#acknowledged.set(appended.baseOffset, value)
  }

  /** Requests may fail or hang, so the story does not wait for all of them. */
  async #take(step: Step): Promise<void> {
    const cluster = this.#cluster
    const attempt = (work: Promise<unknown>) => Promise.race([work.catch(() => {}), cluster.pause(2_000)])
    if (step.action === 'reassign') {
      const goal = step.goal === 'voters' ? this.#image.voters.map(({ nodeId }) => nodeId) : step.goal
      return void (await attempt(cluster.reassign('t', goal)))
    }
    const { action } = step
    const nodeId = this.#find(step.target)
    if (nodeId === undefined) return
    const partition = this.#running.has(nodeId) ? cluster.findPartition(nodeId) : undefined
    if (action === 'read' && partition) await attempt(entriesOf(partition))
    if (action === 'append') await attempt(this.#append())
    if (action === 'transfer') this.#transferTo(nodeId)
    if (action === 'kill' || action === 'stop' || action === 'restart') await this.#end(nodeId, action)
    if (action === 'start' || action === 'restart') await this.#start(nodeId)
  }

  #find(target: Target): number | undefined {
    if (target === 'leader') return this.#leader && nodeOf(this.#leader.replica.id)
    return target === 'learner' ? this.#image.learners[0]?.nodeId : target
  }

  async #pause({ pause }: Step): Promise<void> {
    if (typeof pause === 'number') return this.#cluster.pause(pause)
    const { votersVersion } = this.#image
    const isOver = () =>
      this.#image.votersVersion !== votersVersion && (pause === 'change' || this.#image.learners.length > 0)
    await this.#cluster.until(isOver, 12_000).catch(() => {})
  }

  #transferTo(successor: number): void {
    const replica = this.#leader?.replica
    if (!replica) return
    const { identity: group, id, term, inSync } = replica
    const claim = { group, nodeId: nodeOf(id), term, inSync }
    const { quorum } = this.#cluster.brokers.get(claim.nodeId)!.context.cluster
    quorum!.replicas.transfers.ask([claim], successor)
  }

  /** Leaves a majority, without which a start would wait. */
  async #end(nodeId: number, how: string): Promise<void> {
    if ((this.#running.size - 1) * 2 <= this.#plan.brokers || !this.#running.delete(nodeId)) return
    if (how === 'stop') await this.#cluster.brokers.get(nodeId)!.close()
    else this.#cluster.hosts.get(nodeId)!.kill()
  }

  async #start(nodeId: number): Promise<void> {
    if (this.#running.has(nodeId)) return
    await this.#cluster.start(nodeId)
    this.#running.add(nodeId)
  }

  /** Moves the partition to three or more brokers. If any has no replica, one of these is among them. */
  async #moveLast(): Promise<number[]> {
    const cluster = this.#cluster
    const random = new SeededRandom(this.#plan.seed).fork('last move')
    await cluster.pause(pick(random, [1_000, 20_000]))
    const holders = replicasOf(this.#image).map(({ nodeId }) => nodeId)
    const nodes = someOf(random, cluster.nodes, cluster.nodes.length)
    const fresh = nodes.find(id => !holders.includes(id)) ?? nodes[0]!
    const rest = nodes.filter(id => id !== fresh).slice(0, 2 + random.below(2))
    const goal = rest.toSpliced(random.below(3), 0, fresh)
    await cluster.reassign('t', goal)
    await cluster.pause(1_000)
    return goal
  }

  /** Reads all replicas until that finds no more corruption. */
  async #expectWholeOn(goal: number[]): Promise<void> {
    const cluster = this.#cluster
    const isWhole = (nodeId: number) => cluster.findPartition(nodeId)?.log.damagedSegments.isEmpty
    const isSettled = () => !isReassigning(this.#image) && goal.every(isWhole)
    for (let round = 0; round <= goal.length; round++) {
      await cluster.until(isSettled, 300_000).catch(() => expect.fail(`stuck: ${this.#describe()}`))
      await cluster.pause(1_000)
      const reads = goal.map(async nodeId => entriesOf(cluster.partitionOn(nodeId)))
      const copies = await Promise.allSettled(reads)
      if (!isSettled() || copies.some(({ status }) => status === 'rejected')) continue
      expect(nodesOf(this.#image)).toEqual(goal)
      for (const entries of await Promise.all(reads)) {
        const values = new Map(entries.map(({ offset, value }) => [offset, value]))
        const lost = [...this.#acknowledged].filter(([offset, value]) => values.get(offset) !== value)
        expect(lost.map(([offset]) => offset).join(), 'lost offsets').toBe('')
      }
      return
    }
    expect.fail(`unreadable: ${this.#describe()}`)
  }

  async #expectQuiet(goal: number[]): Promise<void> {
    const cluster = this.#cluster
    const hasPasses = Boolean(this.#plan.settings['loggerhead.scrub.interval.ms'])
    const scrubbedOn = async (nodeId: number) =>
      (await cluster.brokers.get(nodeId)!.metrics()).match(/^loggerhead_scrub_bytes_total (\d+)/m)![1]
    const activity = async () => ({
      terms: goal.map(nodeId => cluster.partitionOn(nodeId).replica.term),
      scrubbed: hasPasses || (await Promise.all(cluster.nodes.map(scrubbedOn))),
    })
    await cluster.until(() => this.#leader === cluster.partitionOn(goal[0]!), 400_000)
    await cluster.pause(10_000)
    const before = await activity()
    await cluster.pause(20_000)
    expect(JSON.stringify(await activity()), 'activity').toBe(JSON.stringify(before))
    expect(this.#leader).toBeDefined()
  }

  #describe(): string {
    const { voters, learners, wanted } = this.#image
    const [voting, learning] = [voters, learners].map(some => some.map(({ nodeId }) => nodeId))
    const logs = this.#cluster.nodes.map(nodeId => {
      const partition = this.#cluster.findPartition(nodeId)
      if (!partition) return `${nodeId}: none`
      const { log, replica } = partition
      const damaged = Array.from(log.damagedSegments, ({ baseOffset }) => baseOffset)
      return `${nodeId}: ${replica.isServing ? 'leads ' : ''}term ${replica.term} end ${log.endOffset} damaged [${damaged}]`
    })
    return `voters ${voting}, learners ${learning}, wanted ${wanted}; ${logs.join('; ')}`
  }
}

function play(plan: Plan): Promise<void> {
  const { seed, brokers } = plan
  const settings = { ...UNCACHED, 'min.insync.replicas': 1, ...plan.settings }
  return SimulatedCluster.playOn({ seed, brokers, services: [], logger: silentLogger, settings }, cluster =>
    new Story(cluster, plan).play(),
  )
}

test('corrupt replicas lose no record, whatever happens to their partition', () =>
  forEachSeed(PLANS, seed => play(planOf(seed)), [102]))
