/**
 * The replicas of all partitions while a plan is made, and what each broker has of them. Pure.
 *
 * Work on all partitions is a generator. It yields after a bounded amount of work, so that its caller can
 * let the event loop run.
 *
 * Invariant: the replicas of a partition are on different brokers.
 */
import type { BrokerLocation } from '../controller/placement.ts'

/** A broker that may keep replicas. */
export interface LayoutBroker extends BrokerLocation {
  readonly id: number
  /** Whether it gets no further replicas. */
  readonly isClosed?: boolean
  /** The used share of its disks, from 0 to 1. */
  readonly diskShare?: number | undefined
}

/** A partition with its brokers, the preferred leader first. */
export interface PlacedPartition {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
  /** Number of replicas that it shall have. The default is the number that it has. */
  readonly factor?: number | undefined
  /** Whether only its replicas on missing brokers may move. */
  readonly isPinned?: boolean
}

/** A broker with its planned load. */
export interface PlannedBroker extends LayoutBroker {
  /** Number of its replicas. */
  held: number
  /** Number of partitions whose preferred leader it is. */
  led: number
  /** The brokers with which it has shared a partition. */
  readonly partners: Set<PlannedBroker>
}

/** Numbers of one topic's replicas and preferred leaders, by broker. */
interface TopicLoad {
  readonly held: Map<PlannedBroker, number>
  readonly led: Map<PlannedBroker, number>
}

/** Work that pauses at each `yield`. */
export type PlanSteps<Result = void> = Generator<void, Result, void>

/** The work between two pauses. One unit is a look at one broker, and takes at most 100 ns. */
const WORK_PER_STEP = 20_000
const WORK_OF_A_LOOK = 4
const WORK_OF_A_CHANGE = 20

export class ReplicaLayout {
  /** The partitions as they are before the plan. */
  readonly partitions: PlacedPartition[] = []
  /** The planned replicas of each partition. */
  readonly replicas: (readonly PlannedBroker[])[] = []
  readonly brokers: readonly PlannedBroker[]
  /** The indexes of the partitions that have changed, in the order of their first change. */
  readonly changed = new Set<number>()
  readonly #byId: ReadonlyMap<number, PlannedBroker>
  readonly #open: PlannedBroker[]
  readonly #topics = new Map<string, TopicLoad>()
  #isSorted = false
  /** Number of replicas when the plan has been carried out. */
  #total = 0
  #work = 0

  constructor(brokers: readonly LayoutBroker[]) {
    this.brokers = brokers.map(({ id, host, rack, isClosed = false, diskShare }) => {
      return { id, host, rack, isClosed, diskShare, held: 0, led: 0, partners: new Set<PlannedBroker>() }
    })
    this.#byId = new Map(this.brokers.map(one => [one.id, one]))
    this.#open = this.brokers.filter(({ isClosed }) => !isClosed)
  }

  /** Takes in the partitions, with those of their replicas that are on the given brokers. */
  *load(partitions: Iterable<PlacedPartition>): PlanSteps {
    for (const one of partitions) {
      const index = this.partitions.push(one) - 1
      if (!this.#topics.has(one.topic)) this.#topics.set(one.topic, { held: new Map(), led: new Map() })
      const kept = one.replicas.map(id => this.#byId.get(id)).filter(holder => holder !== undefined)
      this.replicas.push(kept)
      this.#count(index, 1)
      this.#total += one.factor ?? one.replicas.length
      if (this.shouldYield(WORK_OF_A_CHANGE)) yield
    }
  }

  /** Calls a function for each partition. Returns whether it has returned true for any of them. */
  *visit(change: (index: number) => boolean): PlanSteps<boolean> {
    let hasChanged = false
    for (let index = 0; index < this.replicas.length; index++) {
      if (change(index)) hasChanged = true
      if (this.shouldYield(WORK_OF_A_LOOK)) yield
    }
    return hasChanged
  }

  /** Counts some work, and returns whether a pause is due. */
  shouldYield(work: number): boolean {
    this.#work += work
    if (this.#work < WORK_PER_STEP) return false
    this.#work = 0
    return true
  }

  /** Counts some work. The next pause comes earlier. */
  spend(work: number): void {
    this.#work += work
  }

  /** The number of replicas that each broker has if all are equal. */
  get average(): number {
    return this.#total / this.brokers.length
  }

  /** The brokers that can get replicas, those with the fewest first. */
  get open(): readonly PlannedBroker[] {
    if (!this.#isSorted) {
      this.#open.sort((a, b) => a.held - b.held || a.id - b.id)
      this.spend(this.#open.length)
    }
    this.#isSorted = true
    return this.#open
  }

  /** Returns how many replicas of a partition's topic a broker has. */
  heldOfTopic(index: number, broker: PlannedBroker): number {
    return this.#topicOf(index).held.get(broker) ?? 0
  }

  /** Returns in how many partitions of a partition's topic a broker is the preferred leader. */
  ledOfTopic(index: number, broker: PlannedBroker): number {
    return this.#topicOf(index).led.get(broker) ?? 0
  }

  set(index: number, replicas: readonly PlannedBroker[]): void {
    this.#count(index, -1)
    this.replicas[index] = replicas
    this.#count(index, 1)
    this.changed.add(index)
    this.spend(2 * WORK_OF_A_CHANGE)
  }

  replace(index: number, from: PlannedBroker, to: PlannedBroker): void {
    const replicas = this.replicas[index]!.map(one => (one === from ? to : one))
    this.set(index, replicas)
  }

  #count(index: number, change: 1 | -1): void {
    const { held, led } = this.#topicOf(index)
    const replicas = this.replicas[index]!
    for (const broker of replicas) {
      broker.held += change
      held.set(broker, (held.get(broker) ?? 0) + change)
      for (const other of replicas) if (other !== broker) broker.partners.add(other)
    }
    this.#isSorted = false
    const [leader] = replicas
    if (!leader) return
    leader.led += change
    led.set(leader, (led.get(leader) ?? 0) + change)
  }

  #topicOf(index: number): TopicLoad {
    return this.#topics.get(this.partitions[index]!.topic)!
  }
}

/** Returns whether some numbers differ by more than one, and by more than a share of their average. */
export function isUneven(counts: readonly number[], tolerance: number): boolean {
  const average = counts.reduce((sum, count) => sum + count, 0) / counts.length
  return Math.max(...counts) - Math.min(...counts) > Math.max(1, tolerance * average)
}
