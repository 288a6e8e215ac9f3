/** Tests the plans for partitions, also with random clusters. A failure names its seed. */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { placeReplicas } from '../controller/placement.ts'
import { type BalanceGoal, plan, planAtOnce } from './plan.ts'
import type { LayoutBroker, PlacedPartition } from './replica-layout.ts'

const withoutRacks = (count: number): LayoutBroker[] =>
  Array.from({ length: count }, (_, index) => ({ id: index + 1, host: '', rack: null }))

/** Returns the planned brokers of each partition. */
function planBalance(
  partitions: readonly PlacedPartition[],
  { factor, ...goal }: BalanceGoal & { factor?: number },
) {
  const wanted = partitions.map(one => ({ ...one, factor }))
  const moves = new Map(planAtOnce(wanted, goal).map(one => [`${one.topic} ${one.partition}`, one.to]))
  return partitions.map(one => [...(moves.get(`${one.topic} ${one.partition}`) ?? one.replicas)])
}

/** Returns the partitions after a plan has been carried out. */
function carryOut(partitions: readonly PlacedPartition[], plan: readonly number[][]): PlacedPartition[] {
  return partitions.map((one, index) => ({ ...one, replicas: plan[index]! }))
}

function topic(name: string, ...placed: number[][]): PlacedPartition[] {
  return placed.map((replicas, partition) => ({ topic: name, partition, replicas }))
}

/** Returns the greatest difference between the brokers, in how many of the ids are theirs. */
function spreadOf(ids: readonly number[], brokers: readonly LayoutBroker[]): number {
  const counts = brokers.map(({ id }) => ids.filter(one => one === id).length)
  return Math.max(...counts) - Math.min(...counts)
}

/** Returns how many replicas a plan copies. */
function copiesIn(plan: readonly number[][], before: readonly PlacedPartition[]): number {
  return plan.flatMap((ids, index) => ids.filter(id => !before[index]!.replicas.includes(id))).length
}

test('the topics of a single broker get replicas on all three, and each leads a third', () => {
  const partitions = [...topic('a', [1], [1], [1]), ...topic('b', [1], [1], [1])]
  const plan = planBalance(partitions, { brokers: withoutRacks(3), factor: 3 })
  expect(plan.map(replicas => replicas.toSorted())).toEqual(partitions.map(() => [1, 2, 3]))
  const leaders = plan.map(([first]) => first)
  expect([leaders.slice(0, 3).sort(), leaders.slice(3).sort()]).toEqual([
    [1, 2, 3],
    [1, 2, 3],
  ])
})

test('a broker that shares no partition with the busiest one gets leaders through a third broker', () => {
  const partitions = topic('t', [1, 2], [1, 2], [2, 3], [3, 2], [1, 4], [1, 4])
  const plan = planBalance(partitions, { brokers: withoutRacks(4) })
  expect(
    spreadOf(
      plan.map(([first]) => first!),
      withoutRacks(4),
    ),
  ).toBeLessThanOrEqual(1)
})

test('random clusters become even with few copies, and a second plan changes nothing', () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new SeededRandom(seed)
    const brokers = withoutRacks(1 + random.below(7))
    const factor = 1 + random.below(Math.min(4, brokers.length))
    const shuffled = () => brokers.map(({ id }) => id).sort(() => random.below(3) - 1)
    const partitions = Array.from({ length: random.below(40) }, (_, partition) => {
      return { topic: `t${partition % 3}`, partition, replicas: shuffled().slice(0, factor) }
    })
    const plan = planBalance(partitions, { brokers })
    const context = `seed ${seed}`
    for (const replicas of plan) expect(new Set(replicas).size, context).toBe(factor)
    expect(spreadOf(plan.flat(), brokers), context).toBeLessThanOrEqual(1)
    expect(
      spreadOf(
        plan.map(([first]) => first!),
        brokers,
      ),
      context,
    ).toBeLessThanOrEqual(1)
    // Only what a broker has above the average is copied, with one exception at most.
    const ids = partitions.flatMap(({ replicas }) => replicas)
    const fair = Math.floor(ids.length / brokers.length)
    const excess = brokers.map(({ id }) => Math.max(0, ids.filter(one => one === id).length - fair))
    const copies = copiesIn(plan, partitions)
    expect(copies, context).toBeLessThanOrEqual(excess.reduce((a, b) => a + b) + 1)
    const second = carryOut(partitions, plan)
    expect(planBalance(second, { brokers }), context).toEqual(plan)

    if (brokers.length <= factor) continue
    const rest = brokers.slice(1)
    const emptied = planBalance(second, { brokers: rest })
    expect(emptied.flat(), context).not.toContain(brokers[0]!.id)
    expect(spreadOf(emptied.flat(), rest), context).toBeLessThanOrEqual(1)
  }
})

test('replicas are in as many racks as possible, also if the brokers then have unequal numbers', () => {
  for (let seed = 1; seed <= 50; seed++) {
    const random = new SeededRandom(seed)
    const racks = 1 + random.below(4)
    const brokers = Array.from({ length: 3 + random.below(5) }, (_, index) => {
      return { id: index + 1, host: '', rack: `r${random.below(racks)}` }
    })
    const factor = 1 + random.below(3)
    const partitions = topic(
      't',
      ...Array.from({ length: random.below(30) }, () => [1, 2, 3].slice(0, factor)),
    )
    const plan = planBalance(partitions, { brokers })
    const rackOf = (id: number) => brokers.find(one => one.id === id)!.rack
    const possible = Math.min(factor, new Set(brokers.map(({ rack }) => rack)).size)
    for (const replicas of plan) expect(new Set(replicas.map(rackOf)).size, `seed ${seed}`).toBe(possible)
    expect(planBalance(carryOut(partitions, plan), { brokers }), `seed ${seed}`).toEqual(plan)
  }
})

test('when a broker is emptied, only its own replicas are copied', () => {
  const partitions = topic('t', [1, 2, 3], [2, 3, 4], [3, 4, 1], [4, 1, 2])
  const plan = planBalance(partitions, { brokers: withoutRacks(3) })
  expect(copiesIn(plan, partitions)).toBe(3)
  const fewer = planBalance(partitions, { brokers: withoutRacks(4), factor: 1 })
  expect(copiesIn(fewer, partitions)).toBe(0)
  expect(fewer.flat().sort()).toEqual([1, 2, 3, 4])
})

test('replicas on one host are separated, before racks and numbers count', () => {
  const brokers = withoutRacks(6).map(one => ({
    ...one,
    host: `${(one.id - 1) >> 1}`,
    rack: `${one.id % 2}`,
  }))
  const planned = planBalance(topic('t', [1, 2, 3], [1, 2, 4], [3, 4, 5], [2, 5, 6]), { brokers })
  for (const ids of planned) expect(ids.map(id => brokers[id - 1]!.host).sort()).toEqual(['0', '1', '2'])
  expect(spreadOf(planned.flat(), brokers)).toBe(0)
})

test('numbers within the tolerance stay as they are', () => {
  const on = (first: number, second: number) =>
    topic('t', ...Array(first).fill([1]), ...Array(second).fill([2]))
  const goal = { brokers: withoutRacks(2), tolerance: 0.1 }
  expect(planAtOnce(on(105, 95), goal)).toEqual([])
  expect(planAtOnce(on(106, 94), goal)).toHaveLength(6)
})

test('coordinators keep their leaders when other topics make the brokers uneven', () => {
  const groups = topic('__consumer_offsets', [1, 2], [1, 2], [2, 1])
  const others = [...topic('a', [1, 2]), ...topic('b', [1, 2])]
  const moved = (partitions: PlacedPartition[]) =>
    planAtOnce(partitions, { brokers: withoutRacks(2) }).map(move => move.topic)
  expect(moved([...groups, ...others])).toEqual(['a'])
  expect(moved([...groups, ...others.map(one => ({ ...one, isPinned: true }))])).toEqual([])
})

test('coordinators keep their replicas when other topics make the brokers uneven', () => {
  const partitions = [...topic('__consumer_offsets', [1], [1], [2]), ...topic('a', [1]), ...topic('b', [1])]
  expect(planAtOnce(partitions, { brokers: withoutRacks(2) }).map(move => move.topic)).toEqual(['a'])
})

test('coordinators change their leaders if one broker has most of them', () => {
  const groups = topic('__consumer_offsets', [1, 2], [1, 2], [1, 2], [1, 2])
  const leaders = planBalance(groups, { brokers: withoutRacks(2) }).map(([first]) => first)
  expect(leaders.sort()).toEqual([1, 1, 2, 2])
})

test('a pinned partition moves only from a broker that is gone', () => {
  const pinned = topic('t', [1, 2], [1, 2], [1, 2], [1, 2]).map(one => ({ ...one, isPinned: true }))
  const brokers = withoutRacks(4).map(one => ({ ...one, host: `${(one.id - 1) >> 1}` }))
  expect(planAtOnce(pinned, { brokers })).toEqual([])
  expect(planBalance(pinned, { brokers: brokers.slice(1) }).flat()).not.toContain(1)
})

test('a full disk loses a few replicas to one with room, and does not get them again', () => {
  const withDisks = (...shares: number[]) =>
    withoutRacks(3).map((one, at) => ({ ...one, diskShare: shares[at] }))
  const partitions = topic('t', ...Array.from({ length: 12 }, (_, index) => [1 + (index % 3)]))
  const relieved = planBalance(partitions, { brokers: withDisks(0.85, 0.75, 0.3) })
  expect(relieved.flat().sort().join('')).toBe('112222333333')
  expect(planAtOnce(carryOut(partitions, relieved), { brokers: withDisks(0.78, 0.75, 0.4) })).toEqual([])
  // Brokers that share a full disk are evened out all the same.
  const onOneDisk = planBalance(carryOut(partitions, relieved), { brokers: withDisks(0.9, 0.9, 0.9) })
  expect(spreadOf(onOneDisk.flat(), withoutRacks(3))).toBe(0)
})

test('each move names the reason for which it was first planned', () => {
  const reasonsOf = (partitions: PlacedPartition[], brokers: LayoutBroker[]) => {
    const steps = plan(partitions, { brokers })
    for (;;) {
      const step = steps.next()
      if (step.done) return step.value.map(({ reason }) => reason)
    }
  }
  const [a, b, c] = withoutRacks(3) as [LayoutBroker, LayoutBroker, LayoutBroker]
  expect(reasonsOf(topic('t', [1], [1], [1], [9]), [a, b])).toEqual(['factor', 'replicas'])
  expect(reasonsOf(topic('t', [1, 2]), [{ ...a, host: 'x' }, { ...b, host: 'x' }, c])).toEqual(['spread'])
  expect(reasonsOf(topic('t', [1]), [{ ...a, diskShare: 0.85 }, b])).toEqual(['disk'])
  expect(reasonsOf(topic('t', [1, 2], [1, 2]), [a, b])).toEqual(['leaders'])
})

test('racks are no reason to fill a disk', () => {
  const withDisk = (diskShare: number) =>
    withoutRacks(3).map(one => (one.id === 3 ? { ...one, rack: 'b', diskShare } : { ...one, rack: 'a' }))
  const plan = (replicas: number[], share: number) =>
    planBalance(topic('t', replicas), { brokers: withDisk(share) })[0]
  expect([plan([1, 2], 0.75), plan([1, 2], 0.85)]).toEqual([
    [3, 2],
    [1, 2],
  ])
  // The replica of a lost broker is worth more.
  expect([plan([1, 9], 0.85), plan([1, 9], 0.95)]).toEqual([
    [1, 3],
    [1, 2],
  ])
})

test('the most important moves come first', () => {
  const brokers = withoutRacks(4).map(one => ({ ...one, host: one.id < 3 ? 'shared' : '' }))
  const partitions = [
    ...topic('uneven', [1, 3], [1, 3], [1, 3], [1, 3], [1, 3]),
    ...topic('crowded', [1, 2]),
    ...topic('leaving', [3, 9]),
    ...topic('short', [3]).map(one => ({ ...one, factor: 2 })),
  ]
  const order = new Set(planAtOnce(partitions, { brokers }).map(one => one.topic))
  expect([...order]).toEqual(['short', 'leaving', 'crowded', 'uneven'])
})

/** Returns topics of 100 partitions as the controller places them. */
function placedOn(brokers: readonly LayoutBroker[], topics: number): PlacedPartition[] {
  const random = new SeededRandom(1)
  const alive = brokers.map(one => ({ ...one, nodeId: one.id, isAlive: true }))
  return Array.from({ length: topics }).flatMap((_, at) =>
    placeReplicas(alive, 100, 3, random).map((replicas, partition) => ({
      topic: `t${at}`,
      partition,
      replicas,
    })),
  )
}

test('a new broker gets a share of every topic, and only it gets copies', () => {
  const partitions = placedOn(withoutRacks(5), 4)
  const planned = planBalance(partitions, { brokers: withoutRacks(6), tolerance: 0.1 })
  expect(copiesIn(planned, partitions)).toBe(200)
  const ofTopic = (at: number) =>
    planned.slice(at * 100, at * 100 + 100).filter(ids => ids.includes(6)).length
  for (const at of [0, 1, 2, 3]) expect(Math.abs(ofTopic(at) - 50)).toBeLessThan(13)
})

test("most of a lost broker's replicas are rebuilt on the partners of the other copies", () => {
  const partitions = placedOn(withoutRacks(50), 40)
  const pairs = new Set(
    partitions.flatMap(({ replicas }) => replicas.flatMap(a => replicas.map(b => `${a} ${b}`))),
  )
  const goal = { brokers: withoutRacks(50).slice(1), onlyRepairs: true, tolerance: 0.1 }
  const moves = planAtOnce(partitions, goal)
  const near = moves.filter(({ to }) => to.every(a => to.every(b => pairs.has(`${a} ${b}`))))
  expect(near.length / moves.length).toBeGreaterThan(0.5)
})

test('the work between two pauses does not grow with the partitions', () => {
  const mostLooksFor = (topics: number) => {
    let [looks, most] = [0, 0]
    const counted = placedOn(withoutRacks(10), topics).map(one => ({
      ...one,
      get isPinned() {
        return ++looks < 0
      },
    }))
    const steps = plan(counted, { brokers: withoutRacks(11), tolerance: 0.1 })
    for (let isDone = false; !isDone; looks = 0) {
      isDone = steps.next().done === true
      most = Math.max(most, looks)
    }
    return most
  }
  for (const topics of [50, 200]) expect(mostLooksFor(topics)).toBeLessThanOrEqual(5_000)
})
