/**
 * The assignor `range`: each member gets the same partition numbers of all topics that have the same
 * subscribers and the same number of partitions. So a member can join the records of these topics.
 *
 * Static members come first, by instance id, so a restart moves nothing. Without racks, each member gets a
 * range of numbers. With racks, it first gets numbers that have a replica in its rack, in all those topics.
 */

import { LongKeyMap } from '../../../base/collections/long-key-map.ts'
import { addToList, addToSet } from '../../../base/collections/maps.ts'
import type { TargetAssignment } from '../heartbeat/assignment.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'
import type { TopicLayout } from '../topic-directory.ts'
import { type AssignorMember, subscribersByTopic } from './assignor.ts'

export function* assignRanges(members: readonly AssignorMember[]): SlicedWork<TargetAssignment[]> {
  const targets = new Map(members.map(member => [member, new Map<string, Set<number>>()]))
  const ordered = members.toSorted(byStableId)
  const subscriptions = [...new Set(members.map(({ topics }) => topics))]
  const readers = yield* subscribersByTopic([...subscriptions.keys()], i => subscriptions[i]!)
  const alike = new Map<string, TopicLayout[]>()
  for (const [topic, own] of readers) {
    addToList(alike, `${topic.partitions} ${own}`, topic)
    yield
  }
  for (const topics of alike.values()) {
    const own = new Set(readers.get(topics[0]!)!.map(i => subscriptions[i]))
    const subscribers = ordered.filter(member => own.has(member.topics))
    for (const [number, owner] of ownersOf(topics, subscribers).entries()) {
      for (const { topicId } of topics) addToSet(targets.get(owner)!, topicId, number)
      yield
    }
  }
  return [...targets.values()]
}

/** Returns the owner of each partition number of some topics with equally many partitions. */
function ownersOf(topics: readonly TopicLayout[], members: readonly AssignorMember[]): AssignorMember[] {
  const count = topics[0]!.partitions
  const quotas = members.map((member, i) => ({
    member,
    left: Math.floor(count / members.length) + (i < count % members.length ? 1 : 0),
    order: i,
  }))
  // Each list has the members that have room left, with the first one at its end.
  const open = quotas.filter(({ left }) => left > 0).reverse()
  const byRack = LongKeyMap.grouping(open, ({ member }) => member.rackId)
  const owners: AssignorMember[] = []
  for (const [number, racks] of topics[0]!.racks.entries()) {
    const [first] = racks
      .filter(rack => topics.every(topic => topic.racks[number]?.includes(rack)))
      .flatMap(rack => byRack.get(rack)?.at(-1) ?? [])
      .sort((a, b) => a.order - b.order)
    if (!first) continue
    owners[number] = first.member
    if (--first.left === 0) byRack.get(first.member.rackId)!.pop()
  }
  for (let number = 0; number < count; number++) {
    if (owners[number]) continue
    while (open.at(-1)!.left === 0) open.pop()
    owners[number] = open.at(-1)!.member
    open.at(-1)!.left--
  }
  return owners
}

function byStableId(a: AssignorMember, b: AssignorMember): number {
  if ((a.instanceId === null) !== (b.instanceId === null)) return a.instanceId === null ? 1 : -1
  return (a.instanceId ?? a.id) < (b.instanceId ?? b.id) ? -1 : 1
}
