import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { byEffort } from '../../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../../test/support/harness/seeds.ts'
import type { Random } from '../../../base/random.ts'
import { itemListsOf, NO_ITEMS, type TargetAssignment } from '../heartbeat/assignment.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'
import type { TopicLayout } from '../topic-directory.ts'
import type { AssignorMember } from './assignor.ts'
import * as range from './range.ts'
import * as roundRobin from './round-robin.ts'
import type { StreamsMemberSpec } from './sticky-tasks.ts'
import * as sticky from './sticky-tasks.ts'
import * as uniform from './uniform.ts'

const RUNS = byEffort({ quick: 100, ci: 500, long: 50_000 })

/** Returns a function that takes all steps of a computation at once. */
function atOnce<Args extends unknown[], Result>(start: (...args: Args) => SlicedWork<Result>) {
  return (...args: Args): Result => {
    const steps = start(...args)
    for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value
  }
}

const assignUniformly = atOnce(uniform.assignUniformly)
const assignRanges = atOnce(range.assignRanges)
const assignTasks = atOnce(sticky.assignTasks)

function topic(name: string, partitions: number, racks: string[][] = []): TopicLayout {
  return { name, topicId: name, partitions, racks, hash: 0 }
}

function member(
  id: string,
  topics: readonly TopicLayout[],
  more: Partial<AssignorMember> = {},
): AssignorMember {
  return { id, instanceId: null, rackId: null, topics, target: NO_ITEMS, ...more }
}

const itemsOf = (target: TargetAssignment) =>
  itemListsOf(target).flatMap(({ key, partitions }) => partitions.map(n => `${key}:${n}`))
const shown = (targets: readonly TargetAssignment[]) =>
  targets.map(target => itemsOf(target).sort().join(' '))
const times = <T>(length: number, make: (i: number) => T) => Array.from({ length }, (_, i) => make(i))

/** Returns a group after a change: some members have a target from before, which may no longer be valid. */
function randomGroup(random: Random, subscriptions: number): AssignorMember[] {
  const rack = () => `rack${random.below(3)}`
  const topics = times(1 + random.below(5), i => {
    const partitions = 1 + random.below(9)
    return topic(
      `t${i}`,
      partitions,
      times(partitions, () => [rack()]),
    )
  })
  const lists = times(subscriptions, () => topics.filter(() => subscriptions === 1 || random.below(2) === 0))
  const targets = times(1 + random.below(7), () => new Map<string, Set<number>>())
  for (const { topicId, partitions } of [...topics, topic('gone', 2)]) {
    for (let number = 0; number <= partitions; number++) {
      const target = targets[random.below(1 + random.below(targets.length + 2))]
      target?.set(topicId, (target.get(topicId) ?? new Set<number>()).add(number))
    }
  }
  return targets.map((target, i) =>
    member(`m${i}`, lists[random.below(subscriptions)]!, { target, rackId: rack() }),
  )
}

function partitionsOf(topics: Iterable<TopicLayout>): string[] {
  return [...new Set(topics)].flatMap(({ topicId, partitions }) => times(partitions, n => `${topicId}:${n}`))
}

describe.each([
  ['uniform', assignUniformly],
  ['range', assignRanges],
])('%s', (_, assign) => {
  test('assigns each subscribed partition to one subscriber, and then changes nothing', () =>
    forEachSeed(RUNS, seed => {
      const random = new SeededRandom(seed)
      const members = randomGroup(random, 1 + random.below(4))
      const targets = assign(members)
      expect(targets.flatMap(itemsOf).sort()).toEqual(partitionsOf(members.flatMap(one => one.topics)).sort())
      for (const [i, { topics }] of members.entries())
        expect(itemsOf(targets[i]!).filter(item => !partitionsOf(topics).includes(item))).toEqual([])
      expect(shown(assign(members.map((one, i) => ({ ...one, target: targets[i]! }))))).toEqual(
        shown(targets),
      )
    }))

  test('assigns a partition to a member in the rack of a replica', () => {
    const topics = [topic('t', 4, [['y'], ['x', 'z'], ['y'], ['x']])]
    const members = [member('a', topics, { rackId: 'x' }), member('b', topics, { rackId: 'y' })]
    expect(shown(assign(members))).toEqual(['t:1 t:3', 't:0 t:2'])
  })

  test('prefers balance to racks', () => {
    const topics = [
      topic(
        't',
        4,
        times(4, () => ['x']),
      ),
    ]
    const members = [member('a', topics, { rackId: 'x' }), member('b', topics, { rackId: 'y' })]
    expect(assign(members).map(target => itemsOf(target).length)).toEqual([2, 2])
  })
})

describe('uniform', () => {
  test('leaves no chain of moves from a member to one with two partitions fewer', () =>
    forEachSeed(RUNS, seed => {
      const random = new SeededRandom(seed)
      const members = randomGroup(random, 1 + random.below(5))
      const targets = assignUniformly(members)
      const loads = targets.map(target => itemsOf(target).length)
      for (const [start, load] of loads.entries()) {
        const reached = new Set([start])
        for (const i of reached)
          for (const [j, { topics }] of members.entries())
            if (topics.some(one => targets[i]!.has(one.topicId))) reached.add(j)
        expect(Math.min(...Array.from(reached, i => loads[i]!))).toBeGreaterThanOrEqual(load - 1)
      }
    }))

  test('moves no more partitions than balance needs, if all members have one subscription', () =>
    forEachSeed(RUNS, seed => {
      const members = randomGroup(new SeededRandom(seed), 1)
      const all = partitionsOf(members[0]!.topics)
      const held = members.map(({ target }) => itemsOf(target).filter(item => all.includes(item)))
      const quota = Math.floor(all.length / members.length)
      const extras = Math.min(all.length % members.length, held.filter(({ length }) => length > quota).length)
      const kept = assignUniformly(members).flatMap((target, i) =>
        itemsOf(target).filter(one => held[i]!.includes(one)),
      )
      expect(kept.length).toBe(held.reduce((sum, { length }) => sum + Math.min(length, quota), extras))
    }))

  test('lets a member that must lose partitions keep those in its rack, and some of each topic', () => {
    const topics = [topic('t', 4, [['y'], ['y'], ['x'], ['x']])]
    const [target] = assignUniformly([member('a', topics)])
    const members = [
      member('a', topics, { rackId: 'x', target: target! }),
      member('b', topics, { rackId: 'y' }),
    ]
    expect(shown(assignUniformly(members))).toEqual(['t:2 t:3', 't:0 t:1'])
    const two = [topic('t', 2), topic('u', 2)]
    const first = member('a', two, { target: assignUniformly([member('a', two)])[0]! })
    expect(shown(assignUniformly([first, member('b', two)]))).toEqual(['t:0 u:0', 't:1 u:1'])
  })
})

test('range assigns the same numbers of all topics, static members first and by their instance ids', () => {
  const topics = [topic('t', 5), topic('u', 5)]
  const members = [
    member('a', topics),
    member('b', topics, { instanceId: 'z' }),
    member('c', topics, { instanceId: 'y' }),
  ]
  expect(shown(assignRanges(members))).toEqual(['t:4 u:4', 't:2 t:3 u:2 u:3', 't:0 t:1 u:0 u:1'])
})

describe('sticky tasks', () => {
  const thread = (processId: string, more: Partial<StreamsMemberSpec> = {}): StreamsMemberSpec => ({
    ...{ processId, tags: [], active: NO_ITEMS, standby: NO_ITEMS, stored: NO_ITEMS },
    ...more,
  })
  const tasks = (...partitions: number[]) => new Map([['0', new Set(partitions)]])
  const stateful = (count: number) => [{ id: '0', tasks: count, isStateful: true }]
  const activesOf = (...args: Parameters<typeof assignTasks>) =>
    shown(assignTasks(...args).map(one => one.active))

  test('balances active tasks, keeps them in place, and never has a task twice in a process', () =>
    forEachSeed(RUNS, seed => {
      const random = new SeededRandom(seed)
      const subtopologies = times(1 + random.below(3), i => ({
        id: `${i}`,
        tasks: 1 + random.below(8),
        isStateful: random.below(2) === 0,
      }))
      const replicas = random.below(3)
      let threads: StreamsMemberSpec[] = []
      for (let change = 0; change < 4; change++) {
        threads = [
          ...threads.filter(() => random.below(4) > 0),
          ...times(1 + random.below(2), () => thread(`p${random.below(4)}`)),
        ]
        const result = assignTasks(threads, subtopologies, replicas)
        const loads = result.map(({ active }) => itemsOf(active).length)
        expect(Math.max(...loads) - Math.min(...loads)).toBeLessThanOrEqual(1)
        const all = (list: typeof subtopologies) =>
          list.flatMap(one => times(one.tasks, n => `${one.id}:${n}`))
        expect(result.flatMap(({ active }) => itemsOf(active)).sort()).toEqual(all(subtopologies).sort())
        const copies = Math.min(replicas, new Set(threads.map(one => one.processId)).size - 1)
        const wanted = times(copies, () => all(subtopologies.filter(one => one.isStateful))).flat()
        expect(result.flatMap(({ standby }) => itemsOf(standby)).sort()).toEqual(wanted.sort())
        const states = result.flatMap((one, i) =>
          [...itemsOf(one.active), ...itemsOf(one.standby)].map(task => `${threads[i]!.processId} ${task}`),
        )
        expect(new Set(states).size).toBe(states.length)
        threads = threads.map((one, i) => ({ ...one, ...result[i] }))
        const again = assignTasks(threads, subtopologies, replicas)
        expect(shown(again.map(one => one.active))).toEqual(shown(result.map(one => one.active)))
        // A standby task moves only from a member with more than its share of all tasks.
        const totals = result.map((one, i) => loads[i]! + itemsOf(one.standby).length)
        if (Math.max(...totals) > Math.ceil(states.length / threads.length)) continue
        expect(shown(again.map(one => one.standby))).toEqual(shown(result.map(one => one.standby)))
      }
    }))

  test('moves a task to the process that has its standby task, or its state on disk', () => {
    const threads = [thread('p', { stored: tasks(2) }), thread('q', { standby: tasks(0) }), thread('r')]
    expect(activesOf(threads, stateful(3), 0)).toEqual(['0:2', '0:0', '0:1'])
  })

  test('spreads few tasks over the processes, and not over the threads of one', () => {
    expect(activesOf([thread('p'), thread('p'), thread('q'), thread('q')], stateful(2), 0)).toEqual([
      '0:0',
      '',
      '0:1',
      '',
    ])
  })

  test('puts a standby task into another zone, even if it was in the same one', () => {
    const threads = [
      thread('p', { tags: ['east'], active: tasks(0) }),
      thread('q', { tags: ['east'], standby: tasks(0) }),
      thread('r', { tags: ['west'] }),
    ]
    expect(shown(assignTasks(threads, stateful(1), 1).map(one => one.standby))).toEqual(['', '', '0:0'])
  })
})

test('a share group has three members for each partition, and balances the partitions of each topic', () =>
  forEachSeed(RUNS, seed => {
    const random = new SeededRandom(seed)
    const members = 1 + random.below(12)
    const topics = times(3, i => ({
      topicId: `t${i}`,
      partitions: new Set(times(1 + random.below(6), n => n)),
      readers: times(members, n => n).filter(n => n === 0 || random.below(4) > 0),
    }))
    const targets = atOnce(roundRobin.assignRoundRobin)(members, topics)
    for (const { topicId, partitions, readers } of topics) {
      const sizes = readers.map(reader => targets[reader]!.get(topicId)?.size ?? 0)
      const sharers = [...partitions].map(n => targets.filter(target => target.get(topicId)?.has(n)).length)
      expect(targets.filter(target => target.has(topicId))).toHaveLength(readers.length)
      expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1)
      expect(Math.min(...sharers)).toBeGreaterThanOrEqual(Math.min(3, readers.length))
    }
  }))
