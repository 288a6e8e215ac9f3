/**
 * The assignor `sticky` of streams groups (KIP-1071). Pure. A member is a thread, and the threads of a
 * process share their state on disk.
 *
 * Active tasks are balanced first: two members differ by one at most. Then a task stays with its member. If
 * it must move, it goes to a process that has its state: as an active task, as a standby task, or on disk.
 * The rest is dealt out in turn, the stateful tasks first.
 *
 * A standby task goes to a process without a copy of the task. Among those, the assignor prefers one that
 * differs from the other copies in most tags, then one that has the state, then the one with the least load.
 */

import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import { addToSet } from '../../../base/collections/maps.ts'
import { Heap } from '../../../base/heap.ts'
import type { TargetAssignment } from '../heartbeat/assignment.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'

export interface SubtopologySpec {
  readonly id: string
  readonly tasks: number
  readonly isStateful: boolean
}

/** Tasks are sets of partitions by subtopology id. */
export interface StreamsMemberSpec {
  readonly processId: string
  /** The values of the tags over which the copies of a task shall be spread, such as a zone. */
  readonly tags: readonly (string | undefined)[]
  readonly active: TargetAssignment
  readonly standby: TargetAssignment
  /** The tasks for which the process has reported state on its disk. */
  readonly stored: TargetAssignment
}

export interface MemberTasks {
  readonly active: Map<string, Set<number>>
  readonly standby: Map<string, Set<number>>
}

interface Slot extends MemberTasks {
  readonly thread: StreamsMemberSpec
  readonly instance: Instance
  readonly order: number
  actives: number
  /** Number of active and standby tasks. */
  load: number
}

/** An instance of the application, which is one process. */
interface Instance {
  readonly slots: Slot[]
  readonly tags: StreamsMemberSpec['tags']
  load: number
}

interface Task {
  readonly subtopology: SubtopologySpec
  readonly partition: number
  /** The members whose process has state of the task, best first. */
  readonly warm: Slot[]
  /** The member that has had the active task. */
  previous?: Slot
  /** The members that get the task. The first one gets the active task. */
  readonly copies: Slot[]
}

/** More processes with the state of a task than this are no better a choice. */
const WARM_MAX = 8

/** Returns the new tasks of each member, in the order of `threads`. */
export function* assignTasks(
  threads: readonly StreamsMemberSpec[],
  subtopologies: readonly SubtopologySpec[],
  standbyReplicas: number,
): SlicedWork<MemberTasks[]> {
  const instances = new LongKeyMap<Instance>()
  const slots = threads.map((thread, order) => {
    const instance = instances.get(thread.processId) ?? { slots: [], tags: thread.tags, load: 0 }
    const slot: Slot = { thread, instance, order, active: new Map(), standby: new Map(), actives: 0, load: 0 }
    instances.set(thread.processId, instance)
    instance.slots.push(slot)
    return slot
  })
  const tasks = yield* tasksOf(subtopologies, slots)
  yield* assignActives(tasks, slots)
  const stateful = tasks.filter(({ subtopology }) => subtopology.isStateful)
  const replicas = Math.min(standbyReplicas, instances.size - 1)
  const loadMax = Math.ceil((tasks.length + replicas * stateful.length) / slots.length)
  for (let replica = 0; replica < replicas; replica++)
    yield* assignStandbys(stateful, [...instances.values()], loadMax)
  return slots.map(({ active, standby }) => ({ active, standby }))
}

/** Returns all tasks, the stateful ones first, with what the members had of them. */
function* tasksOf(subtopologies: readonly SubtopologySpec[], slots: readonly Slot[]): SlicedWork<Task[]> {
  const byId = new Map(
    subtopologies.map(subtopology => [
      subtopology.id,
      Array.from({ length: subtopology.tasks }, (_, partition): Task => {
        return { subtopology, partition, warm: [], copies: [] }
      }),
    ]),
  )
  for (const role of ['active', 'standby', 'stored'] as const) {
    for (const slot of slots) {
      for (const [id, partitions] of slot.thread[role]) {
        for (const partition of partitions) {
          const task = byId.get(id)?.[partition]
          if (task && role === 'active') task.previous ??= slot
          if (!task || task.warm.length >= WARM_MAX) continue
          if (!task.warm.some(({ instance }) => instance === slot.instance)) task.warm.push(slot)
        }
      }
      yield
    }
  }
  const rank = ({ subtopology }: Task) => (subtopology.isStateful ? 0 : 1)
  return [...byId.values()].flat().sort((a, b) => rank(a) - rank(b) || a.partition - b.partition)
}

function* assignActives(tasks: readonly Task[], slots: readonly Slot[]): SlicedWork {
  const quota = Math.floor(tasks.length / slots.length)
  let extras = tasks.length % slots.length
  const hasRoom = ({ actives }: Slot) => actives < quota || (actives === quota && extras > 0)
  const give = (task: Task, slot: Slot | undefined) => {
    if (task.copies.length > 0 || !slot || !hasRoom(slot)) return
    if (slot.actives++ === quota) extras--
    place(task, slot, slot.active)
  }
  // A member that must lose tasks keeps its part of the stateful ones, and loses some of each kind.
  const statefulQuota = Math.ceil(tasks.filter(task => task.subtopology.isStateful).length / slots.length)
  for (const task of tasks) {
    if (!task.subtopology.isStateful || (task.previous?.actives ?? 0) < statefulQuota)
      give(task, task.previous)
    yield
  }
  for (const task of tasks) give(task, task.previous)
  for (const task of tasks) {
    for (const slot of task.copies.length > 0 ? [] : task.warm)
      give(task, hasRoom(slot) ? slot : leastLoaded(slot.instance))
    yield
  }
  // Processes take turns, so that a process does not get all tasks when there are more threads than tasks.
  const turns = new Map(slots.map(slot => [slot, slot.instance.slots.indexOf(slot)]))
  const byLoad = (a: Slot, b: Slot) =>
    a.actives - b.actives || turns.get(a)! - turns.get(b)! || a.order - b.order
  const heap = new Heap(byLoad, slots.toSorted(byLoad))
  for (const task of tasks) {
    if (task.copies.length > 0) continue
    const slot = heap.pop()!
    give(task, slot)
    heap.push(slot)
    yield
  }
}

/** Adds one standby task for each task. Those that can stay where they are come first. */
function* assignStandbys(
  tasks: readonly Task[],
  instances: readonly Instance[],
  loadMax: number,
): SlicedWork {
  // The work grows with the zones, which are the instances with equal tags, and not with all instances.
  const zones = [...LongKeyMap.grouping(instances, ({ tags }) => JSON.stringify(tags)).values()]
  const bestZonesOf = (task: Task) => {
    const spreads = zones.map(zone => (zone.some(one => !hasCopy(task, one)) ? spreadOf(task, zone[0]!) : -1))
    const spreadMax = Math.max(...spreads)
    return { spreads, spreadMax }
  }
  const stays = (task: Task) => {
    const { spreadMax } = bestZonesOf(task)
    for (const warm of task.warm) {
      const slot = warm.load < loadMax ? warm : leastLoaded(warm.instance)
      if (slot.load >= loadMax || hasCopy(task, slot.instance) || spreadOf(task, slot.instance) < spreadMax)
        continue
      place(task, slot, slot.standby)
      return true
    }
    return false
  }
  const homeless: Task[] = []
  for (const task of tasks) {
    if (!stays(task)) homeless.push(task)
    yield
  }
  const heaps = zones.map(zone => new Heap(byLoadPerThread, zone.toSorted(byLoadPerThread)))
  for (const task of homeless) {
    const { spreads, spreadMax } = bestZonesOf(task)
    const taken: [Heap<Instance>, Instance][] = []
    let best: Heap<Instance> | undefined
    for (const heap of heaps.filter((_, i) => spreads[i] === spreadMax)) {
      while (hasCopy(task, heap.first!)) taken.push([heap, heap.pop()!])
      if (!best || byLoadPerThread(heap.first!, best.first!) < 0) best = heap
    }
    const instance = best!.pop()!
    const slot = leastLoaded(instance)
    place(task, slot, slot.standby)
    best!.push(instance)
    for (const [heap, one] of taken) heap.push(one)
    yield
  }
}

function hasCopy({ copies }: Task, instance: Instance): boolean {
  return copies.some(copy => copy.instance === instance)
}

/** Returns in how many tags an instance differs from all copies of a task. */
function spreadOf({ copies }: Task, { tags }: Instance): number {
  let spread = 0
  for (let i = 0; i < tags.length; i++)
    if (tags[i] !== undefined && copies.every(({ instance }) => instance.tags[i] !== tags[i])) spread++
  return spread
}

function byLoadPerThread(a: Instance, b: Instance): number {
  return a.load / a.slots.length - b.load / b.slots.length || a.slots[0]!.order - b.slots[0]!.order
}

function leastLoaded({ slots }: Instance): Slot {
  return slots.reduce((least, slot) => (slot.load < least.load ? slot : least))
}

function place(task: Task, slot: Slot, tasks: Map<string, Set<number>>): void {
  task.copies.push(slot)
  slot.load++
  slot.instance.load++
  addToSet(tasks, task.subtopology.id, task.partition)
}
