/**
 * Remembers the consumer lag of the groups that this broker coordinates, for each of their topics. When a
 * group moves to another coordinator, its earlier samples stay here until they leave the window.
 *
 * Invariants:
 * - A round reads a bounded number of offsets, and the pause after it grows with their number. So rounds take
 *   a small, fixed share of the broker's time.
 * - A group is sampled as a whole or not at all, and a lag that nobody could report is a gap.
 */
import type { TopicImage } from '../../cluster/metadata/metadata-image.ts'
import type { Group } from '../../coordinator/groups/group.ts'
import type { GroupPartition } from '../../coordinator/groups/group-partition.ts'
import { sharedPartitionsOf } from '../../coordinator/groups/share/share-requests.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import { type GroupPosition, lagsAt } from '../metrics/partition-lags.ts'
import { SampleTable, SLOT_MS, SLOTS, slotAt, windowOf } from './sample-table.ts'

type Parts = Pick<BrokerContext, 'backgroundWork' | 'clock' | 'cluster' | 'groups' | 'shareGroups'>

export interface LagWindow {
  /** Null stands for a slot in which this broker has not sampled the group, or did not learn all its lag. */
  readonly lags: (number | null)[]
  /** The slots at the start of the window that belong to a deleted group with this name, on any broker. */
  readonly deletedCount: number
  /** Whether this broker coordinates the group, but has left it out of the last round. */
  readonly isOverLimit: boolean
}

/** What a round has found out about one group in one topic. */
interface Reading {
  readonly key: string
  lag: number
  readonly positions: GroupPosition[]
}

/** The pairs of a group and a topic in one round. The table has as many again for groups that have left. */
export const HISTORY_PAIRS_MAX = 2_000
/** The offsets in one round. At most, there is one round a minute. */
const COST_MAX = 30_000
const REST_MS_PER_COST = 2
/** An offset of a share group takes a call to its share coordinator. */
const SHARE_COST = 10
const GROUP_ID_LENGTH_MAX = 255
const UNKNOWN = -1

/** A topic id has no space, so a key can be split at its first one. */
const keyOf = (topicId: string, groupId: string) => `${topicId} ${groupId}`
const topicIdIn = (key: string) => key.slice(0, key.indexOf(' '))
const groupIdIn = (key: string) => key.slice(key.indexOf(' ') + 1)

export class LagHistory {
  readonly #parts: Parts
  readonly #pairs = new SampleTable(2 * HISTORY_PAIRS_MAX)
  /** The slots in which groups were deleted, oldest first. */
  readonly #deletions = new Map<string, number>()
  /** The last round. `sampled` has its groups. */
  #round = { slot: -Infinity, nextSlot: -Infinity, sampled: new Set<string>(), isFull: false }

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Records the lag of all groups, unless the pause after the last round still lasts. */
  async sample(): Promise<void> {
    const { clock, cluster } = this.#parts
    const slot = slotAt(clock.wall())
    if (slot < this.#round.slot) this.clear() // the clock was set back
    const last = this.#round
    if (slot < last.nextSlot) return
    const { readings, sampled, cost, isFull } = await this.#readAll()
    const lags = await lagsAt(
      this.#parts,
      readings.flatMap(({ positions }) => positions),
    )
    if (this.#round !== last) return // cleared meanwhile
    for (const [groupId, deletedIn] of this.#deletions)
      if (deletedIn <= slot - SLOTS) this.#deletions.delete(groupId)
    this.#pairs.sweep(slot, key => {
      const deletedIn = this.#deletions.get(groupIdIn(key)) ?? -Infinity
      return (
        this.#pairs.rings.get(key)!.lastSlot <= deletedIn || !cluster.metadata.findTopicById(topicIdIn(key))
      )
    })
    // A sample also stands for the slots of the pause before it, unless the round is late.
    const isOnTime = slot <= last.nextSlot + 2
    let next = 0
    for (const { key, lag, positions } of readings) {
      const own = lags.slice(next, next + positions.length)
      next += positions.length
      const sum = lag === UNKNOWN || own.includes(null) ? UNKNOWN : own.reduce<number>((a, b) => a + b!, lag)
      const ring = this.#pairs.ensure(key)
      if (!ring) sampled.delete(groupIdIn(key))
      ring?.write(isOnTime && ring.lastSlot === last.slot ? last.slot + 1 : slot, slot, [sum])
    }
    const nextSlot = slot + Math.max(1, Math.ceil((cost * REST_MS_PER_COST) / SLOT_MS))
    this.#round = { slot, nextSlot, sampled, isFull: isFull || this.#pairs.isFull }
  }

  /** Returns the sum over the topics that `counts` accepts, for the window that ends now. */
  read(groupId: string, counts: (topic: TopicImage) => boolean): LagWindow {
    const { clock, cluster, groups } = this.#parts
    const lastSlot = slotAt(clock.wall())
    const rings = [...this.#pairs.rings].flatMap(([key, ring]) => {
      const topic = groupIdIn(key) === groupId && cluster.metadata.findTopicById(topicIdIn(key))
      return topic && counts(topic) ? ring : []
    })
    const lags = windowOf(lastSlot, slot => {
      // During the pause after a round, its samples are the best that is known.
      const known = slot < this.#round.nextSlot ? Math.min(slot, this.#round.slot) : slot
      const all = rings.map(ring => ring.read(known)).filter(lag => !Number.isNaN(lag))
      return all.length === 0 || all.includes(UNKNOWN) ? null : all.reduce((a, b) => a + b)
    })
    const isHere = [...groups.runtime.coordinators()].some(coordinator => coordinator.find(groupId))
    const { isFull, sampled } = this.#round
    return {
      lags,
      deletedCount: Math.max(0, (this.#deletions.get(groupId) ?? -Infinity) - (lastSlot - SLOTS)),
      isOverLimit: isHere && (groupId.length > GROUP_ID_LENGTH_MAX || (isFull && !sampled.has(groupId))),
    }
  }

  /** Notes the deletion of a group. Readers must learn of it, as an earlier coordinator has samples too. */
  forget(groupId: string): void {
    if (groupId.length > GROUP_ID_LENGTH_MAX) return
    this.#deletions.delete(groupId)
    this.#deletions.set(groupId, slotAt(this.#parts.clock.wall()))
    if (this.#deletions.size <= 2 * HISTORY_PAIRS_MAX) return
    this.#deletions.delete(this.#deletions.keys().next().value!)
  }

  clear(): void {
    this.#pairs.rings.clear()
    this.#deletions.clear()
    this.#round = { slot: -Infinity, nextSlot: -Infinity, sampled: new Set(), isFull: false }
  }

  /** Reads the offsets of as many groups as fit into a round. */
  async #readAll() {
    const { backgroundWork } = this.#parts
    const round = { readings: [] as Reading[], sampled: new Set<string>(), cost: 0, isFull: false }
    for (const { coordinator, group } of this.#groupsByPriority()) {
      round.isFull = round.cost >= COST_MAX || round.readings.length >= HISTORY_PAIRS_MAX
      if (round.isFull) break
      const nextTurn = backgroundWork.pause()
      if (nextTurn) await nextTurn
      const own: Reading[] = []
      round.cost++
      const read = group.type === 'share' ? this.#readShared : this.#readCommitted
      const isWhole = await read.call(this, coordinator, group, own, round).catch(error => {
        // If the coordinator has moved, its store is closed.
        if ([...this.#parts.groups.runtime.coordinators()].some(one => one === coordinator)) throw error
      })
      round.isFull = isWhole === false || round.readings.length + own.length > HISTORY_PAIRS_MAX
      if (round.isFull) break
      if (!isWhole) continue
      round.readings.push(...own)
      round.sampled.add(group.id)
    }
    return round
  }

  /** Yields the groups with members first, because abandoned ones must not take their place. */
  *#groupsByPriority() {
    const coordinators = [...this.#parts.groups.runtime.coordinators()]
    const entries = coordinators.map(coordinator => ({ coordinator, entries: [...coordinator.groups()] }))
    const seen = new Set<Group>()
    for (const needsMembers of [true, false])
      for (const { coordinator, entries: own } of entries)
        for (const { group } of own) {
          if ((needsMembers && group.size === 0) || seen.has(group)) continue
          seen.add(group)
          if (group.id.length <= GROUP_ID_LENGTH_MAX) yield { coordinator, group }
        }
  }

  /** Adds a reading for each topic of a group. Returns false if the round cannot afford all of them. */
  async #readCommitted({ store }: GroupPartition, group: Group, into: Reading[], round: { cost: number }) {
    const { cluster, backgroundWork } = this.#parts
    // Members that subscribe must read the whole topic, also the partitions in which they have not committed.
    const subscribes = group.protocolType === 'consumer' || group.protocolType === 'streams'
    const offsets = new Map<TopicImage['topicId'], Map<number, number>>()
    for await (const { topic: name, partitionIndex, committed } of store.offsets(group.id)) {
      const topic = cluster.metadata.findTopic(name)
      const nextTurn = backgroundWork.pause()
      if (nextTurn) await nextTurn
      if (!subscribes || !topic) round.cost++
      if (topic?.partitions[partitionIndex] && committed.offset >= 0) {
        if (!offsets.has(topic.topicId)) {
          if (subscribes) round.cost += topic.partitions.length
          offsets.set(
            topic.topicId,
            new Map(subscribes ? topic.partitions.map((_, index) => [index, 0]) : []),
          )
        }
        offsets.get(topic.topicId)!.set(partitionIndex, committed.offset)
      }
      if (round.cost > COST_MAX) return false
    }
    for (const [topicId, own] of offsets) {
      const positions = Array.from(own, ([index, offset]): GroupPosition => [topicId, index, offset])
      into.push({ key: keyOf(topicId, group.id), lag: 0, positions })
    }
    return true
  }

  /** Like `#readCommitted`, for a share group. */
  async #readShared(coordinator: GroupPartition, group: Group, into: Reading[], round: { cost: number }) {
    const { cluster, shareGroups } = this.#parts
    for (const { topicName, partitions } of sharedPartitionsOf(coordinator, group.id)) {
      const topic = cluster.metadata.findTopic(topicName)
      if (!topic) continue
      round.cost += SHARE_COST * partitions.length
      if (round.cost > COST_MAX) return false
      const offsets = await shareGroups.offsets.of(group.id, topic, partitions)
      const sum = offsets.reduce((sum, { lag }) => sum + Math.max(0, lag), 0)
      const lag = offsets.some(({ error }) => error) ? UNKNOWN : sum
      into.push({ key: keyOf(topic.topicId, group.id), lag, positions: [] })
    }
    return true
  }
}
