/**
 * The assignor `uniform`. Its goals, in their order:
 *
 * 1. Balance: two members differ by one partition at most, where their subscriptions allow it.
 * 2. Few moves. If all members have the same subscription, no balanced assignment needs fewer.
 * 3. Racks: a partition that moves goes to a member in a rack that has a replica, if one has room.
 *
 * `shares` first divides each topic among the cohorts, which are the members with the same subscription. Then
 * members keep what their quota allows, and the rest is dealt out.
 */

import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import { addToSet, adjustCount } from '../../../base/collections/maps.ts'
import type { TargetAssignment } from '../heartbeat/assignment.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'
import type { TopicLayout } from '../topic-directory.ts'
import { type AssignorMember, subscribersByTopic } from './assignor.ts'
import { balanceShares, type Cohort } from './shares.ts'

/** A member while the assignor works. */
interface Slot {
  readonly member: AssignorMember
  /** The partitions that the member may keep. Those that it keeps first are at the end. */
  held: { readonly topic: TopicLayout; readonly number: number }[]
  readonly target: Map<string, Set<number>>
  count: number
}

/** For each topic, whether a partition is spoken for. */
type Taken = Map<TopicLayout, Uint8Array>

export function* assignUniformly(members: readonly AssignorMember[]): SlicedWork<TargetAssignment[]> {
  const slots = members.map((member): Slot => ({ member, held: [], target: new Map(), count: 0 }))
  const bySubscription = Map.groupBy(slots, ({ member }) => member.topics)
  const cohorts = Array.from(bySubscription, ([topics, own]) => new MemberCohort(topics, own))
  const readers = yield* subscribersByTopic(cohorts, ({ topics }) => topics)
  const taken: Taken = new Map(Array.from(readers.keys(), topic => [topic, new Uint8Array(topic.partitions)]))
  for (const cohort of cohorts) yield* cohort.claim(taken)
  yield* balanceShares(cohorts)
  for (const flags of taken.values()) flags.fill(0)
  for (const cohort of cohorts) yield* cohort.keep(taken)
  const hasRacks = members.some(({ rackId }) => rackId !== null)
  for (const isByRack of hasRacks ? [true, false] : [false])
    for (const [topic, own] of readers) yield* deal(topic, own, taken.get(topic)!, isByRack)
  return slots.map(({ target }) => target)
}

/** Deals the free partitions of a topic out. With `isByRack`, only to members in the rack of a replica. */
function* deal(
  topic: TopicLayout,
  readers: readonly MemberCohort[],
  taken: Uint8Array,
  isByRack: boolean,
): SlicedWork {
  const takers = readers.filter(({ shares }) => shares.get(topic))
  for (let number = 0; number < topic.partitions && takers.length > 0; number++) {
    if (taken[number]) continue
    yield
    const racks = isByRack ? (topic.racks[number] ?? []) : undefined
    const at = takers.findLastIndex(cohort => cohort.offer(topic, number, racks))
    if (at < 0) continue
    taken[number] = 1
    if (!takers[at]!.shares.get(topic)) takers.splice(at, 1)
  }
}

class MemberCohort implements Cohort<TopicLayout> {
  readonly topics: readonly TopicLayout[]
  readonly shares = new Map<TopicLayout, number>()
  readonly #slots: readonly Slot[]
  /** Each member gets `#quota` partitions, and `#extras` of them get one more. */
  #quota = 0
  #extras = 0
  readonly #all: Rotation
  readonly #byRack = new LongKeyMap<Rotation, string | null>()

  constructor(topics: readonly TopicLayout[], slots: readonly Slot[]) {
    this.topics = topics
    this.#slots = slots
    this.#all = { slots: [...slots], next: 0 }
    for (const [rack, own] of LongKeyMap.grouping(slots, ({ member }) => member.rackId))
      this.#byRack.set(rack, { slots: own, next: 0 })
  }

  get size(): number {
    return this.#slots.length
  }

  /** Finds the partitions of the last target that the members may keep, and counts them in `shares`. */
  *claim(taken: Taken): SlicedWork {
    const byId = new Map(this.topics.map(topic => [topic.topicId, topic]))
    for (const slot of this.#slots) {
      const { target, rackId } = slot.member
      const near: Slot['held'] = []
      for (const [topicId, numbers] of target) {
        const topic = byId.get(topicId)
        if (!topic) continue
        const flags = taken.get(topic)!
        for (const number of numbers) {
          if (flags[number] !== 0) continue
          flags[number] = 1
          adjustCount(this.shares, topic, 1)
          const isNear = rackId !== null && topic.racks[number]?.includes(rackId)
          ;(isNear ? near : slot.held).push({ topic, number })
        }
      }
      slot.held = slot.held.sort(byFallingNumber).concat(near.sort(byFallingNumber))
      yield
    }
  }

  /** Lets the members keep partitions, one each in a round, so that a loss is spread over all of them. */
  *keep(taken: Taken): SlicedWork {
    const total = this.shares.values().reduce((sum, share) => sum + share, 0)
    this.#quota = Math.floor(total / this.size)
    this.#extras = total % this.size
    const keepOne = (slot: Slot) => {
      while (slot.held.length > 0 && this.#hasRoom(slot)) {
        const { topic, number } = slot.held.pop()!
        if (!this.shares.get(topic)) continue
        this.#give(slot, topic, number)
        taken.get(topic)![number] = 1
        return true
      }
      return false
    }
    for (let keeping = this.#slots; keeping.length > 0; keeping = keeping.filter(keepOne)) yield
  }

  /** Adds a partition to the next member with room, in one of `racks` if they are given. */
  offer(topic: TopicLayout, number: number, racks: readonly string[] | undefined): boolean {
    let rotation = racks ? undefined : this.#all
    for (const rack of racks ?? []) {
      const own = this.#byRack.get(rack)
      const count = this.#peek(own)?.count
      if (count !== undefined && count < (this.#peek(rotation)?.count ?? Infinity)) rotation = own
    }
    const slot = this.#peek(rotation)
    if (!slot) return false
    rotation!.next++
    this.#give(slot, topic, number)
    return true
  }

  /** Returns the next member of a rotation that has room, and removes the full ones before it. */
  #peek(rotation: Rotation | undefined): Slot | undefined {
    while (rotation && rotation.slots.length > 0) {
      const { slots } = rotation
      if (rotation.next >= slots.length) rotation.next = 0
      if (this.#hasRoom(slots[rotation.next]!)) return slots[rotation.next]
      slots[rotation.next] = slots.at(-1)!
      slots.pop()
    }
    return undefined
  }

  #hasRoom({ count }: Slot): boolean {
    return count < this.#quota || (count === this.#quota && this.#extras > 0)
  }

  #give(slot: Slot, topic: TopicLayout, number: number): void {
    if (slot.count++ === this.#quota) this.#extras--
    this.shares.set(topic, this.shares.get(topic)! - 1)
    addToSet(slot.target, topic.topicId, number)
  }
}

/** Members that get partitions in turn, so that each topic is spread over all of them. */
interface Rotation {
  readonly slots: Slot[]
  next: number
}

/** A member keeps the low numbers of all its topics, rather than all of one topic. */
function byFallingNumber(a: { number: number }, b: { number: number }): number {
  return b.number - a.number
}
