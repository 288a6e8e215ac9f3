/**
 * Chooses the preferred leader of each partition among its replicas, so that the brokers lead equal numbers.
 * Pure. A partition keeps its preferred leader if possible.
 *
 * If broker 1 leads too many partitions and broker 3 too few, but they share none, others help: 2 takes over
 * a partition from 1, and 3 takes over one from 2. `findChain` finds such chains. When there is none, no
 * other choice of leaders is more even.
 *
 * A coordinator moves only to spread its own topic. Its move interrupts all its groups or transactions, and
 * some clients report that as an error, so it must not follow each topic that is created or deleted.
 */
import { isCoordinatorTopic } from '../../protocol/internal/topic-names.ts'
import { isUneven, type PlannedBroker, type PlanSteps, type ReplicaLayout } from './replica-layout.ts'

/** For each leader, a partition that it could hand over to each other broker. */
type Handovers = ReadonlyMap<PlannedBroker, Map<PlannedBroker, number>>

interface Handover {
  readonly index: number
  readonly from: PlannedBroker
  readonly to: PlannedBroker
}

/** Changes preferred leaders if their numbers differ by more than `tolerance`, a share of their average. */
export function* balanceLeaders(layout: ReplicaLayout, tolerance: number): PlanSteps {
  const isDue = () =>
    isUneven(
      layout.brokers.map(({ led }) => led),
      tolerance,
    )
  if (!isDue()) return
  // Partitions of topics that one broker leads mostly alone move first.
  yield* layout.visit(index => improve(layout, index, { onlyWithinTopic: true }))
  while ((yield* layout.visit(index => improve(layout, index, { onlyWithinTopic: false }))) && isDue()) {}
  while (isDue()) {
    const chain = findChain(yield* handoversOf(layout))
    if (chain.length === 0) return
    for (const { index, to } of chain) lead(layout, index, to)
  }
}

/** Lets a replica take over whose broker leads at least two partitions less. Returns whether one does. */
function improve(
  layout: ReplicaLayout,
  index: number,
  { onlyWithinTopic }: { onlyWithinTopic: boolean },
): boolean {
  const { topic, isPinned } = layout.partitions[index]!
  if (isPinned) return false
  const replicas = layout.replicas[index]!
  const leader = replicas[0]!
  const leadInTopic = (one: PlannedBroker) => layout.ledOfTopic(index, leader) - layout.ledOfTopic(index, one)
  const isOfUse = (one: PlannedBroker) =>
    leader.led - one.led >= 2 &&
    (isCoordinatorTopic(topic) ? leadInTopic(one) >= 2 : !onlyWithinTopic || leadInTopic(one) >= 1)
  const [next] = replicas.filter(isOfUse).sort((a, b) => a.led - b.led)
  if (next) lead(layout, index, next)
  return next !== undefined
}

function lead(layout: ReplicaLayout, index: number, leader: PlannedBroker): void {
  layout.set(index, [leader, ...layout.replicas[index]!.filter(one => one !== leader)])
}

function* handoversOf(layout: ReplicaLayout): PlanSteps<Handovers> {
  const handovers: Handovers = new Map(layout.brokers.map(one => [one, new Map()]))
  yield* layout.visit(index => {
    const replicas = layout.replicas[index]!
    const { topic, isPinned } = layout.partitions[index]!
    if (!isPinned && !isCoordinatorTopic(topic))
      for (const to of replicas) handovers.get(replicas[0]!)!.set(to, index)
    return false
  })
  return handovers
}

/**
 * Returns changes after which a broker leads one partition less, and another one more, which had at least two
 * less than the first. Returns none if there are no such brokers.
 */
function findChain(handovers: Handovers): Handover[] {
  // A broker that a busier one has reached in vain cannot help the next one either.
  const reachedBy = new Map<PlannedBroker, Handover | null>()
  for (const first of [...handovers.keys()].sort((a, b) => b.led - a.led)) {
    if (reachedBy.has(first)) continue
    reachedBy.set(first, null)
    const queue = [first]
    for (const from of queue) {
      if (first.led - from.led >= 2) return chainTo(from, reachedBy)
      for (const [to, index] of handovers.get(from)!) {
        if (reachedBy.has(to)) continue
        reachedBy.set(to, { index, from, to })
        queue.push(to)
      }
    }
  }
  return []
}

function chainTo(last: PlannedBroker, reachedBy: ReadonlyMap<PlannedBroker, Handover | null>): Handover[] {
  const chain: Handover[] = []
  for (let step = reachedBy.get(last); step; step = reachedBy.get(step.from)) chain.push(step)
  return chain
}
