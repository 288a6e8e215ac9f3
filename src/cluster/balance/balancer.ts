/**
 * Moves replicas between brokers without an operator. It works only while this broker is the controller.
 *
 *     look at the brokers ─► make a plan, in small steps ─► begin its moves, a few at a time ─► rest
 *
 * A move is an ordinary reassignment, so an old replica goes only after the new one is in sync. What the
 * balancer believes about other brokers can therefore cost copies, but no records.
 *
 * Invariants:
 * - All lasting state is in the metadata. The next controller makes a plan of its own, and begins again to
 *   count how long brokers are away.
 * - A move lowers the number of replicas only to empty a drained broker, and only to `replicasToKeep`.
 * - A plan is dropped when the brokers change, when a disk passes a limit, and when somebody else moves
 *   partitions.
 * - Only a drained broker, or one that is as full, sends a replica to a disk that is almost out of space.
 * - No move takes a tiered partition from the last of its brokers that has the remote store.
 * - While the metadata and the brokers stay as they are, the balancer looks at no partition.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import { EventRing } from '../../base/collections/event-ring.ts'
import type { Logger } from '../../base/logger.ts'
import type { Placement } from '../controller/controller.ts'
import { reassign, replaceLostIfAny, replicaChangesOf } from '../controller/reassignment.ts'
import { losesObjectStore } from '../membership/cluster-object-store.ts'
import {
  drainedOf,
  isReassigning,
  type MetadataImage,
  type TopicImage,
  targetNodesOf,
} from '../metadata/metadata-image.ts'
import { type MetadataChange, type PartitionImage, PlacedBy } from '../metadata/metadata-records.ts'
import {
  type BalanceSettings,
  fallbackReplicasOf,
  goalFor,
  placedPartitionsOf,
  replicasToKeep,
  type SeenBroker,
} from './goal.ts'
import { type Growth, SAFE_FACTOR } from './growth.ts'
import {
  type BalanceGoal,
  copiesOf,
  diskLevelOf,
  isCritical,
  isFull,
  type PartitionMove,
  type PlannedMove,
  plan,
} from './plan.ts'
import type { PlanSteps } from './replica-layout.ts'

export interface BalancerOptions {
  metadata: MetadataImage
  clock: Clock
  tasks: BackgroundTasks
  logger: Logger
  settings: () => BalanceSettings
  isController: () => boolean
  /** Returns whether a topic follows the brokers by itself. */
  isEverywhere: (topic: string) => boolean
  growth: () => Growth
  placement: () => Placement
  /** Returns whether any broker reaches another one. `placement` says whether this one does. */
  isUp: (nodeId: number) => boolean
  /** Returns the used share of a broker's fullest disk, or undefined if it is not known. */
  diskShareOf: (nodeId: number) => number | undefined
  /** Returns the brokers whose replicas of a partition are in sync. There are none without a leader. */
  inSyncOf: (topic: TopicImage, index: number) => readonly number[]
  /** Returns whether a replica of a partition is known to be corrupt. Its move may then wait for long. */
  isCorrupt: (topic: TopicImage, index: number) => boolean
  /** Appends changes to the metadata log. Rejects if this broker is not the controller. */
  change: (decide: () => readonly MetadataChange[]) => Promise<void>
}

/** Number of moves that go to or from each broker. */
type Traffic = Map<number, number>
/** The brokers by their ids. */
type Seen = ReadonlyMap<number, SeenBroker>

const MOVES_PER_BROKER = 2
/** Times between two looks: without work, while moves wait for their turn, and while a plan is made. */
const IDLE_MS = 1_000
const MOVING_MS = 100
const PLANNING_MS = 1
/** Numbers of waiting moves that one look examines, and begins, at most. */
const EXAMINED_MAX = 1_000
const BEGUN_MAX = 100
const REMEMBERED_MOVES = 100
/** Age at which a plan is made again, because topics and disks have changed meanwhile. */
const PLAN_MS_MAX = 300_000
/** The rest after a plan is at least this multiple of the time that it took to make. */
const REST_FACTOR = 20
/**
 * Time for which a partition stays where it is after it has met a full disk. It may fill any other one too.
 */
const LARGE_REST_MS = 24 * 3_600_000

export class Balancer {
  readonly #options: BalancerOptions
  /** When each broker was first missed. */
  #awaySince = new Map<number, number>()
  /** The brokers of the last look, as text. */
  #brokers = ''
  /** The levels of their disks at the last look, as text. */
  #disks = ''
  /** When partitions have met a full disk, the earliest first. */
  readonly #resting = new Map<string, number>()
  /** Since when the brokers are unchanged, and nobody else has moved a partition. */
  #quietSince = 0
  #planning: { readonly steps: PlanSteps<PlannedMove[]>; readonly begunAt: number } | undefined
  /** The moves that have not begun yet, the most important first. */
  #waiting = new Set<PlannedMove>()
  #plannedAt = -Infinity
  #restsUntil = -Infinity
  /** The state for which the last plan was made, unless that plan has found something to do. */
  #settled: string | undefined
  /** The count behind `problem`, and the metadata for which it holds. Probes ask every few seconds. */
  #unsafe: { readonly offset: number | undefined; readonly count: number } | undefined
  readonly #task: BackgroundTask
  /** Totals since the start, for metrics. */
  readonly counters = { plans: 0, moves: 0 }
  /** The last moves that this broker has begun as the controller. */
  readonly begun: EventRing<PlannedMove>

  constructor(options: BalancerOptions) {
    this.#options = options
    this.#task = options.tasks.create('balancer', { everyMs: IDLE_MS }, () => this.#work())
    this.begun = new EventRing(REMEMBERED_MOVES, options.clock)
  }

  get mode(): BalanceSettings['mode'] {
    return this.#options.settings().mode
  }

  /** Returns the first of the planned moves that have not begun yet. */
  firstWaiting(count: number): PlannedMove[] {
    const moves: PlannedMove[] = []
    for (const move of this.#waiting) if (moves.push(this.#explained(move)) === count) break
    return moves
  }

  /** Number of planned moves that have not begun yet. */
  get waitingCount(): number {
    return this.#waiting.size
  }

  /** Tells how many partitions still wait for the replicas with which they survive the loss of a disk. */
  get problem(): string | undefined {
    const { metadata, isController, growth } = this.#options
    if (!isController() || this.mode !== 'all') return undefined
    const offset = metadata.place?.offset
    if (!this.#unsafe || this.#unsafe.offset !== offset)
      this.#unsafe = { offset, count: growth().countShort(this.#topics(), SAFE_FACTOR) }
    const { count } = this.#unsafe
    if (count === 0) return undefined
    return `the cluster has grown, and the balancer has yet to add replicas to ${count} of its partitions`
  }

  start(): void {
    this.#task.schedule()
  }

  /** Drops the plan, and lets the delay begin again. */
  postpone(): void {
    this.#quietSince = this.#options.clock.mono()
    this.#planning = undefined
    this.#waiting.clear()
    this.#settled = undefined
    this.#restsUntil = -Infinity
  }

  close(): void {
    this.#task.stop()
  }

  /** Does a bounded amount of work, and returns the time until the next. */
  async #work(): Promise<number> {
    const { clock, isController, settings, change } = this.#options
    if (!isController()) {
      this.#awaySince.clear()
      this.#brokers = ''
      this.postpone()
      return IDLE_MS
    }
    if (this.#planning) return this.#continuePlan(this.#planning)
    const seen = this.#seeBrokers()
    const goal = goalFor(seen, settings())
    const brokers = JSON.stringify([goal.onlyRepairs, goal.brokers.map(one => ({ ...one, diskShare: 0 }))])
    const traffic = this.#findTraffic(seen)
    if (brokers !== this.#brokers || !traffic) this.postpone()
    this.#brokers = brokers
    const disks = seen.map(diskLevelOf).join()
    if (disks !== this.#disks || clock.mono() - this.#plannedAt > PLAN_MS_MAX) this.#waiting.clear()
    this.#disks = disks
    const byId = new Map(seen.map(one => [one.nodeId, one]))
    const mustRetreat = !this.#findRetreats(byId).next().done
    if (mustRetreat || this.#waiting.size > 0) {
      const decide = () => (mustRetreat ? this.#retreat(byId) : this.#beginMoves(goal, traffic!, byId))
      // If this broker is no longer the controller, the next one continues.
      await change(decide).catch(error => {
        this.postpone()
        this.#task.reportFailure(error)
      })
      return MOVING_MS
    }
    if (traffic) this.#considerPlan(goal, seen.length > goal.brokers.length)
    return this.#planning ? PLANNING_MS : Math.max(MOVING_MS, Math.min(IDLE_MS, settings().delayMs))
  }

  #seeBrokers(): SeenBroker[] {
    const { metadata, clock, placement, isUp, diskShareOf } = this.#options
    const now = clock.mono()
    const { brokers } = placement()
    const away = brokers.filter(({ nodeId, isAlive }) => !isAlive && !isUp(nodeId))
    this.#awaySince = new Map(away.map(({ nodeId }) => [nodeId, this.#awaySince.get(nodeId) ?? now]))
    return brokers.map(one => ({
      ...one,
      awayMs: now - (this.#awaySince.get(one.nodeId) ?? now),
      isCordoned: !metadata.findBroker(one.nodeId)?.directories.length,
      diskShare: diskShareOf(one.nodeId),
    }))
  }

  /**
   * Counts the balancer's moves that are in progress. Returns undefined if there are others, which come
   * first. A move that cannot go on counts for nothing, so that it holds nothing up.
   */
  #findTraffic(seen: readonly SeenBroker[]): Traffic | undefined {
    const { isEverywhere, inSyncOf, isCorrupt } = this.#options
    const traffic: Traffic = new Map(seen.flatMap(({ nodeId, isAlive }) => (isAlive ? [[nodeId, 0]] : [])))
    for (const [topic, index] of movingIn(this.#options.metadata)) {
      const image = topic.partitions[index]!
      const isStuck = image.learners.some(({ nodeId }) => !traffic.has(nodeId)) || isCorrupt(topic, index)
      if (isEverywhere(topic.name) || isStuck || inSyncOf(topic, index).length === 0) continue
      if (image.placedBy !== PlacedBy.BALANCER) return undefined
      count(traffic, image)
    }
    return traffic
  }

  /** Lists the balancer's moves that should end on other brokers; see `fallbackReplicasOf`. */
  *#findRetreats(seen: Seen): Generator<[TopicImage, number, number[]]> {
    const { metadata, settings } = this.#options
    const { rebuildMs } = settings()
    for (const [topic, index] of movingIn(metadata)) {
      const image = topic.partitions[index]!
      const to = image.placedBy === PlacedBy.BALANCER && fallbackReplicasOf(image, seen, rebuildMs)
      if (to) yield [topic, index, to]
    }
  }

  /** Returns the changes that give such moves up. The next plan finds other brokers, if they are needed. */
  #retreat(seen: Seen): MetadataChange[] {
    const { directoryOn } = this.#options.placement()
    return Array.from(this.#findRetreats(seen), ([{ name, topicId, partitions }, index, to]) => {
      const image = partitions[index]!
      this.#record({ topic: name, partition: index, from: image.wanted, to, reason: 'retreat' }, seen)
      const value = replaceLostIfAny(
        this.#options.metadata,
        { topicId, index },
        reassign(image, to, directoryOn),
      )
      return { type: 'partition', topicId, index, value }
    })
  }

  /** Begins a plan if one is due. */
  #considerPlan(goal: BalanceGoal, hasBrokersToEmpty: boolean): void {
    const { metadata, clock, settings } = this.#options
    const { mode, delayMs } = settings()
    const now = clock.mono()
    const isQuiet = now - this.#quietSince >= delayMs
    for (const [key, since] of this.#resting) {
      if (now - since < LARGE_REST_MS) break
      this.#resting.delete(key)
    }
    // A disk fills without any change of the metadata.
    const state = `${metadata.place?.offset} ${isQuiet} ${this.#disks} ${this.#resting.size}`
    if (now < this.#restsUntil || state === this.#settled) return
    const growth = mode === 'all' ? this.#options.growth() : undefined
    const isUrgent = hasBrokersToEmpty || Boolean(growth?.countShort(this.#topics()))
    const isDue = isUrgent ? now - this.#quietSince >= Math.min(IDLE_MS, delayMs) : isQuiet && mode === 'all'
    if (!isDue) return
    this.#settled = state
    const isResting = (topic: string, index: number) =>
      this.#resting.size > 0 && this.#resting.has(`${topic}-${index}`)
    const places = placedPartitionsOf(this.#topics(), isQuiet && mode === 'all', growth, isResting)
    const steps = plan(places, { ...goal, onlyRepairs: goal.onlyRepairs || !isQuiet })
    this.#planning = { steps, begunAt: now }
    this.counters.plans++
  }

  *#topics(): Generator<TopicImage> {
    const { metadata, isEverywhere } = this.#options
    for (const topic of metadata.topics) if (!isEverywhere(topic.name)) yield topic
  }

  #continuePlan({ steps, begunAt }: { steps: PlanSteps<PlannedMove[]>; begunAt: number }): number {
    const { clock, settings, metadata } = this.#options
    const step = steps.next()
    if (!step.done) return PLANNING_MS
    const now = clock.mono()
    this.#planning = undefined
    this.#plannedAt = now
    this.#waiting = new Set(step.value)
    if (step.value.length > 0) this.#settled = undefined
    // A plan may be dropped before its moves have begun.
    const isGrowing = step.value.length > 0 && this.#options.growth().countShort(this.#topics()) > 0
    const restMs = drainedOf(metadata).length > 0 || isGrowing ? IDLE_MS : settings().delayMs
    this.#restsUntil = now + Math.max(restMs, REST_FACTOR * (now - begunAt))
    return PLANNING_MS
  }

  /** Returns the changes that begin the next moves. One that cannot begin is left to the next plan. */
  #beginMoves(goal: BalanceGoal, traffic: Traffic, seen: Seen): MetadataChange[] {
    const { metadata, placement } = this.#options
    const { directoryOn } = placement()
    const kept = new Set(goal.brokers.map(({ id }) => id))
    const growth = this.#options.growth()
    const changes: MetadataChange[] = []
    let examined = 0
    for (const move of this.#waiting) {
      if (++examined > EXAMINED_MAX || changes.length === BEGUN_MAX) break
      const { from, to, partition: index } = move
      const involved = [...copiesOf(move), ...copiesOf({ from: to, to: from })]
      if (involved.some(id => (traffic.get(id) ?? 0) >= MOVES_PER_BROKER)) continue
      this.#waiting.delete(move)
      const topic = metadata.findTopic(move.topic)
      if (!topic || !this.#mayBegin(move, topic, kept, growth) || !this.#hasSpace(move, seen)) continue
      if (!this.#keepsStore(move, seen)) continue
      const value = reassign({ ...topic.partitions[index]!, placedBy: PlacedBy.BALANCER }, to, directoryOn)
      count(traffic, value)
      changes.push({ type: 'partition', topicId: topic.topicId, index, value })
      this.#record(this.#explained(move), seen)
    }
    return changes
  }

  /** Returns whether a move is still right. `kept` has the brokers that may keep their replicas. */
  #mayBegin(
    { partition, from, to }: PartitionMove,
    topic: TopicImage,
    kept: ReadonlySet<number>,
    growth: Growth,
  ): boolean {
    const { metadata, inSyncOf } = this.#options
    const image = topic.partitions[partition]
    if (!image || targetNodesOf(image).join() !== from.join()) return false
    const drained = drainedOf(metadata).filter(id => from.includes(id)).length
    const least = replicasToKeep(from.length, growth.isInternal(topic.name))
    if (to.length < Math.max(from.length - drained, least)) return false
    const needsMore = from.length < growth.leastFactorsIn(topic.name)(image)
    if (image.placedBy === PlacedBy.PERSON && drained === 0 && !needsMore) return false
    const inSync = inSyncOf(topic, partition)
    // A repair is needed most when replicas are missing. Other moves wait until the partition is well.
    if (from.some(id => !kept.has(id))) return inSync.length > 0
    return !isReassigning(image) && from.every(id => inSync.includes(id))
  }

  /**
   * Returns whether the disks allow a move. If a rebuild filled them, their brokers would refuse producers.
   */
  #hasSpace({ topic, partition, from, to }: PartitionMove, seen: Seen): boolean {
    const full = copiesOf({ from, to }).find(id => isCritical(seen.get(id) ?? {}))
    const sources = sourcesOf({ from, to }, seen)
    if (full === undefined || sources.some(one => one.isDrained || isCritical(one))) return true
    const text = `the balancer cannot copy ${topic}-${partition}, because the disk of broker ${full} is over 90 % full and no other broker can take it: free some space, or add a broker`
    this.#options.logger.limited(
      'balancer space',
      { event: 'balancer-no-space', topic, partition, broker: full },
      text,
    )
    return false
  }

  /** Returns false if the history of a tiered partition can be read now, but not after a move. */
  #keepsStore({ topic, partition, from, to }: PartitionMove, seen: Seen): boolean {
    const { metadata, logger } = this.#options
    const alive = from.filter(id => seen.get(id)?.isAlive)
    if (!losesObjectStore(metadata, topic, alive, to)) return true
    const text = `the balancer cannot move ${topic}-${partition} to broker ${to.join(', ')}, which could not read its tiered history: configure the same object store on all brokers`
    logger.limited('balancer store', { event: 'balancer-no-store', topic, partition }, text)
    return false
  }

  /** Refines the reason of a move. A plan knows that a partition lacks a replica, but not why. */
  #explained(move: PlannedMove): PlannedMove {
    if (move.reason !== 'factor') return move
    const gone = move.from.filter(id => !move.to.includes(id))
    if (drainedOf(this.#options.metadata).some(id => gone.includes(id))) return { ...move, reason: 'drained' }
    return gone.length > 0 ? { ...move, reason: 'away' } : move
  }

  /** Counts and reports a move that begins, and remembers a partition that flees from a full disk. */
  #record(move: PlannedMove, seen: Seen): void {
    const { topic, partition, from, to } = move
    this.begun.add(move)
    this.counters.moves++
    const full = sourcesOf({ from, to }, seen).find(isFull)
    const isRoomier = (id: number) => diskLevelOf(seen.get(id) ?? {}) < diskLevelOf(full!)
    const endsGrowth = move.reason === 'retreat' && to.length < from.length
    if (endsGrowth || (full && copiesOf({ from, to }).some(isRoomier))) {
      this.#resting.delete(`${topic}-${partition}`)
      this.#resting.set(`${topic}-${partition}`, this.#options.clock.mono())
    }
    const text = `the balancer is moving ${topic}-${partition} from brokers ${from} to ${to}`
    this.#options.logger.limited(
      'balancer',
      { event: 'balancer-move', topic, partition, from, to },
      text,
      'info',
    )
  }
}

/** Returns the partitions whose replicas are being replaced. */
export function* movingIn(metadata: MetadataImage): Generator<[TopicImage, number]> {
  for (const [topicId, indexes] of metadata.counts.moving) {
    const topic = metadata.findTopicById(topicId)
    if (topic) for (const index of indexes) yield [topic, index]
  }
}

/** Returns the brokers that lose their replicas in a move. */
function sourcesOf({ from, to }: Pick<PartitionMove, 'from' | 'to'>, seen: Seen): SeenBroker[] {
  return from.flatMap(id => (to.includes(id) ? [] : (seen.get(id) ?? [])))
}

/** Adds a move to the traffic of the live brokers that get or lose a replica. */
function count(traffic: Traffic, image: PartitionImage): void {
  const { adding, removing } = replicaChangesOf(image)
  for (const id of [...adding, ...removing]) if (traffic.has(id)) traffic.set(id, traffic.get(id)! + 1)
}
