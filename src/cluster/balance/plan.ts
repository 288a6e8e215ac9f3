/**
 * Plans on which brokers partitions shall be. Pure. The controller makes a plan in small steps (`balancer`),
 * and `loggerhead cluster balance` makes one at once.
 *
 * In the order of their importance:
 * - Each partition has the wanted number of replicas, on the given brokers only.
 * - None of them goes to a disk that is almost out of space, as far as there are others.
 * - Its replicas are on different hosts, and in different racks, as far as there are enough.
 * - Brokers with full disks lose some replicas.
 * - The brokers have equal numbers of replicas, unless hosts, racks or disks prevent it.
 * - Few replicas are copied, and brokers get few new partners.
 * - The brokers are the preferred leaders of equal numbers of partitions.
 *
 * A second plan after the first one has been carried out changes nothing, unless a disk is still full.
 */
import { isCoordinatorTopic } from '../../protocol/internal/topic-names.ts'
import { overlapOf, PARTNERS } from '../controller/placement.ts'
import { balanceLeaders } from './leaders.ts'
import {
  isUneven,
  type LayoutBroker,
  type PlacedPartition,
  type PlannedBroker,
  type PlanSteps,
  ReplicaLayout,
} from './replica-layout.ts'

export interface BalanceGoal {
  /** The brokers that may have replicas. Those on other brokers are replaced, as far as that is possible. */
  readonly brokers: readonly LayoutBroker[]
  /** Whether the plan only sees to the number of replicas, and leaves all others where they are. */
  readonly onlyRepairs?: boolean
  /** The share of their average by which the numbers of brokers may differ. The default is 0. */
  readonly tolerance?: number
}

export interface PartitionMove {
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  /** The brokers that shall have the partition, the preferred leader first. */
  readonly to: readonly number[]
}

/**
 * Why a partition moves. If it has several reasons, this is the most important.
 *
 * - `drained`, `away`: one of its brokers shall be emptied, or has been away for a long time.
 * - `factor`: it has not the wanted number of replicas.
 * - `spread`: its replicas share a host or a rack.
 * - `disk`: the disk of one of its brokers is full.
 * - `replicas`, `leaders`: the brokers have unequal numbers of these.
 * - `retreat`: an earlier move is given up; see `fallbackReplicasOf`.
 */
export type MoveReason =
  'drained' | 'away' | 'factor' | 'spread' | 'disk' | 'replicas' | 'leaders' | 'retreat'

export interface PlannedMove extends PartitionMove {
  readonly reason: MoveReason
}

type Disks = Pick<LayoutBroker, 'diskShare'>
type IsGood = (index: number, from: PlannedBroker, to: PlannedBroker) => boolean

/** The client id of the commands that carry out a plan. The balancer may move their partitions again. */
export const PLANNER_CLIENT_ID = 'loggerhead-balance'

/** A broker gets a replica only as the last resort if it uses more than this share of its disks. */
const DISK_CRITICAL = 0.9
/** A broker loses replicas above this share. */
const DISK_FULL = 0.8
/** A broker is preferred for replicas below this share. The gap keeps replicas from going to and fro. */
const DISK_ROOMY = 0.7
/** Brokers whose shares differ by less than this may be on the same disk. */
const DISK_ALIKE = 0.02
/**
 * Number of replicas that one plan takes from a full disk. Their sizes are unknown, so the next one looks.
 */
const RELIEF_MOVES = 2
/** The work of ranking a broker; see `ReplicaLayout`. */
const WORK_OF_A_RANK = 12

/** Returns the brokers to which a move copies the partition. */
export function copiesOf({ from, to }: Pick<PartitionMove, 'from' | 'to'>): number[] {
  return to.filter(id => !from.includes(id))
}

/** Makes a plan without pauses. */
export function planAtOnce(partitions: Iterable<PlacedPartition>, goal: BalanceGoal): PartitionMove[] {
  const steps = plan(partitions, goal)
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value.map(({ reason: _, ...move }) => move)
  }
}

/**
 * Returns one move for each partition that shall change, the most important first. A partition gets fewer
 * replicas if there are too few brokers.
 */
export function* plan(partitions: Iterable<PlacedPartition>, goal: BalanceGoal): PlanSteps<PlannedMove[]> {
  const { brokers, onlyRepairs = false, tolerance = 0 } = goal
  const layout = new ReplicaLayout(brokers)
  yield* layout.load(partitions)
  // `changed` is in the order of the first change, so each stage's partitions end at a position in it.
  const stages: { reason: MoveReason; end: number }[] = []
  function* stage(reason: MoveReason, steps: PlanSteps<unknown>): PlanSteps {
    yield* steps
    stages.push({ reason, end: layout.changed.size })
  }
  const isShort = (index: number) => factorOf(layout, index) > layout.partitions[index]!.replicas.length
  yield* layout.visit(index => isShort(index) && changeCount(layout, index, tolerance))
  yield* stage(
    'factor',
    layout.visit(index => changeCount(layout, index, tolerance)),
  )
  if (!onlyRepairs) {
    yield* stage('spread', separateReplicas(layout, tolerance))
    yield* stage('disk', relieveDisks(layout, tolerance))
    yield* stage('replicas', evenReplicas(layout, tolerance))
    yield* stage('leaders', balanceLeaders(layout, tolerance))
  }
  const moves: PlannedMove[] = []
  let position = 0
  for (const index of layout.changed) {
    const { reason } = stages.find(({ end }) => position < end)!
    position++
    const { topic, partition, replicas: from } = layout.partitions[index]!
    const to = layout.replicas[index]!.map(({ id }) => id)
    if (to.join() !== from.join()) moves.push({ topic, partition, from, to, reason })
    if (layout.shouldYield(from.length + to.length)) yield
  }
  return moves
}

function factorOf({ partitions }: ReplicaLayout, index: number): number {
  return partitions[index]!.factor ?? partitions[index]!.replicas.length
}

/** Adds or removes replicas of a partition until it has the wanted number. Returns whether it has changed. */
function changeCount(layout: ReplicaLayout, index: number, tolerance: number): boolean {
  const wanted = factorOf(layout, index)
  let replicas = layout.replicas[index]!
  if (replicas.length === wanted && wanted === layout.partitions[index]!.replicas.length) return false
  while (replicas.length > wanted) replicas = without(replicas, mostCrowded(replicas))
  while (replicas.length < wanted) {
    const added = bestNewBroker(layout, index, replicas, tolerance)
    if (!added) break
    replicas = [...replicas, added]
  }
  layout.set(index, replicas)
  return true
}

/** Replaces replicas that share a host or a rack, as long as there are better brokers. */
function* separateReplicas(layout: ReplicaLayout, tolerance: number): PlanSteps {
  const least = new Map<number, number>()
  yield* layout.visit(index => {
    const { length } = layout.replicas[index]!
    if (layout.partitions[index]!.isPinned) return false
    if (!least.has(length)) least.set(length, leastOverlap(layout.brokers, length))
    while (overlapAmong(layout.replicas[index]!) > least.get(length)!) {
      const from = mostCrowded(layout.replicas[index]!)
      const rest = without(layout.replicas[index]!, from)
      const to = bestNewBroker(layout, index, rest, tolerance)
      if (!to || overlapWith(to, rest) >= overlapWith(from, rest)) break
      if (isFull(to) && isFuller(to, from)) break
      layout.replace(index, from, to)
    }
    return false
  })
}

/** Returns the overlap that a partition with this number of replicas cannot avoid. */
function leastOverlap(brokers: readonly PlannedBroker[], count: number): number {
  const chosen: PlannedBroker[] = []
  while (chosen.length < count) {
    const others = brokers.filter(one => !chosen.includes(one))
    chosen.push(best(others, one => [overlapWith(one, chosen)])!)
  }
  return overlapAmong(chosen)
}

/** Moves a few replicas from each broker with full disks to brokers that have room. */
function* relieveDisks(layout: ReplicaLayout, tolerance: number): PlanSteps {
  const full = layout.brokers.filter(isFull)
  if (full.length === 0 || !layout.open.some(hasRoom)) return
  const left = new Map(full.map(one => [one, RELIEF_MOVES]))
  yield* layout.visit(index => {
    const replicas = layout.replicas[index]!
    const from = replicas.find(one => left.get(one))
    if (!from || layout.partitions[index]!.isPinned) return false
    const to = bestNewBroker(layout, index, without(replicas, from), tolerance)
    if (!to || !hasRoom(to) || !canMove(replicas, from, to)) return false
    left.set(from, left.get(from)! - 1)
    layout.replace(index, from, to)
    return true
  })
}

/** Returns the broker that should join these replicas of a partition, or undefined if none can. */
function bestNewBroker(
  layout: ReplicaLayout,
  index: number,
  replicas: readonly PlannedBroker[],
  tolerance: number,
): PlannedBroker | undefined {
  const others = layout.open.filter(one => !replicas.includes(one))
  layout.spend(others.length * WORK_OF_A_RANK)
  // A partner may get a little more than its share, because that saves links between brokers.
  const share = layout.average * (1 + tolerance / 2)
  return best(others, one => [
    Number(isCritical(one)),
    overlapWith(one, replicas),
    diskLevelOf(one),
    Number(one.held >= share),
    Number(!keepsPartners(one, replicas)),
    one.held,
    layout.heldOfTopic(index, one),
  ])
}

/** Moves replicas until the brokers have equal numbers, if they differ by more than `tolerance`. */
function* evenReplicas(layout: ReplicaLayout, tolerance: number): PlanSteps {
  const counts = layout.brokers.map(({ held }) => held)
  if (!isUneven(counts, tolerance)) return
  // First, brokers above the average give to those below it, so that no replica is copied in vain. Of these
  // moves, the ones come first that copy nothing, and then those that also spread a topic more evenly.
  const { average } = layout
  for (const copiesMax of layout.changed.size > 0 ? [0, 1] : [1]) {
    const isCheap: IsGood = (index, from, to) =>
      from.held > average && to.held < average && extraCopies(layout, index, from, to) <= copiesMax
    const spreadsTopic: IsGood = (index, from, to) =>
      isCheap(index, from, to) && layout.heldOfTopic(index, from) > layout.heldOfTopic(index, to)
    const isNear: IsGood = (index, from, to) =>
      spreadsTopic(index, from, to) && keepsPartners(to, without(layout.replicas[index]!, from))
    yield* moveWhere(layout, isNear)
    yield* moveWhere(layout, spreadsTopic)
    while (yield* moveWhere(layout, isCheap)) {}
  }
  while (yield* moveWhere(layout, () => true)) {}
}

/**
 * Looks at each replica once, and moves it if another broker has at least two replicas less. Returns whether
 * any was moved. A coordinator moves only to spread its own topic; `leaders.ts` says why.
 */
function moveWhere(layout: ReplicaLayout, isGood: IsGood): PlanSteps<boolean> {
  const isCoordinator = (index: number) => isCoordinatorTopic(layout.partitions[index]!.topic)
  const findTarget = (index: number, from: PlannedBroker) => {
    for (const to of layout.open) {
      if (from.held - to.held < 2) return undefined
      layout.spend(1)
      if (isCoordinator(index) && layout.heldOfTopic(index, from) - layout.heldOfTopic(index, to) < 2)
        continue
      if (canMove(layout.replicas[index]!, from, to) && isGood(index, from, to)) return to
    }
    return undefined
  }
  return layout.visit(index => {
    if (layout.partitions[index]!.isPinned) return false
    const before = layout.replicas[index]!
    for (const from of before) {
      const to = findTarget(index, from)
      if (to) layout.replace(index, from, to)
    }
    return layout.replicas[index] !== before
  })
}

/** Returns whether a move keeps the replicas as far apart, and fills no disk that is fuller. */
function canMove(replicas: readonly PlannedBroker[], from: PlannedBroker, to: PlannedBroker): boolean {
  if (replicas.includes(to)) return false
  if (!hasRoom(to) && isFuller(to, from)) return false
  return overlapWith(to, replicas) - overlapOf(to, from) <= overlapWith(from, replicas)
}

/** Returns how many of the limits for disks a broker exceeds. Plans go by this number. */
export function diskLevelOf(broker: Disks): number {
  return Number(!hasRoom(broker)) + Number(isFull(broker)) + Number(isCritical(broker))
}

function hasRoom({ diskShare = 0 }: Disks): boolean {
  return diskShare < DISK_ROOMY
}

export function isFull({ diskShare = 0 }: Disks): boolean {
  return diskShare > DISK_FULL
}

export function isCritical({ diskShare = 0 }: Disks): boolean {
  return diskShare > DISK_CRITICAL
}

function isFuller(one: PlannedBroker, other: PlannedBroker): boolean {
  return (one.diskShare ?? 0) > (other.diskShare ?? 0) + DISK_ALIKE
}

/** Returns whether a broker can join some replicas without getting more partners than placement allows. */
function keepsPartners({ partners }: PlannedBroker, replicas: readonly PlannedBroker[]): boolean {
  return partners.size < PARTNERS || replicas.every(one => partners.has(one))
}

/** Returns by how much a move changes the number of replicas that have to be copied. */
function extraCopies(
  { partitions }: ReplicaLayout,
  index: number,
  from: PlannedBroker,
  to: PlannedBroker,
): number {
  const { replicas } = partitions[index]!
  return Number(replicas.includes(from.id)) - Number(replicas.includes(to.id))
}

/**
 * Returns the replica that overlaps most with the others. Of equal ones, it is that of the fullest broker.
 */
function mostCrowded(replicas: readonly PlannedBroker[]): PlannedBroker {
  return best(replicas, one => [-overlapWith(one, replicas), -one.held])!
}

function overlapWith(broker: PlannedBroker, replicas: readonly PlannedBroker[]): number {
  let sum = 0
  for (const other of replicas) if (other !== broker) sum += overlapOf(broker, other)
  return sum
}

function overlapAmong(replicas: readonly PlannedBroker[]): number {
  return replicas.reduce((sum, one) => sum + overlapWith(one, replicas), 0)
}

function without(replicas: readonly PlannedBroker[], gone: PlannedBroker): PlannedBroker[] {
  return replicas.filter(one => one !== gone)
}

/** Returns the broker with the lowest rank. The first number counts most. */
function best(
  brokers: readonly PlannedBroker[],
  rankOf: (one: PlannedBroker) => readonly number[],
): PlannedBroker | undefined {
  let found: { broker: PlannedBroker; rank: readonly number[] } | undefined
  for (const broker of brokers) {
    const rank = rankOf(broker)
    if (!found || isLower(rank, found.rank)) found = { broker, rank }
  }
  return found?.broker
}

function isLower(a: readonly number[], b: readonly number[]): boolean {
  const at = a.findIndex((value, index) => value !== b[index])
  return at >= 0 && a[at]! < b[at]!
}
