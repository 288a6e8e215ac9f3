/**
 * Restores a group from the last record of each of its keys, without regard to their order in the log. So it
 * does not matter which records compaction has removed.
 *
 * An id can have records of several types of groups: compaction may have removed the tombstones of a
 * conversion (KAFKA-17306), or a broker that knew only classic groups has used the id. The type with the
 * newest record wins.
 */
import { groupRecords } from '../../protocol/internal/coordinator-records.ts'
import { ClassicGroup } from './classic/classic-group.ts'
import { ConsumerGroup } from './consumer/consumer-group.ts'
import type { Group, GroupType } from './group.ts'
import type { GroupWorld } from './heartbeat/heartbeat-group.ts'
import type { StoredRecord } from './heartbeat/record-format.ts'
import { readGroup } from './record-codec.ts'
import { ShareGroup } from './share/share-group.ts'
import { StreamsGroup } from './streams/streams-group.ts'

/** The type of group for each type of record. Kafka's names of the records begin with it. */
const TYPES: ReadonlyMap<number, GroupType> = new Map(
  Object.entries(groupRecords).flatMap(([name, { number }]) => {
    const type = name === 'groupMetadata' ? 'classic' : /^(consumer|share|streams)Group/.exec(name)?.[1]
    return type ? [[number, type as GroupType]] : []
  }),
)

function groupTypeOf({ type }: StoredRecord): GroupType {
  return TYPES.get(type)!
}

/**
 * Returns a group for each type that has records, the newest first. An id without records, which only has
 * committed offsets, is an empty classic group.
 */
export function groupsFromRecords(
  id: string,
  records: readonly StoredRecord[],
  world: GroupWorld,
): [Group, ...Group[]] {
  const now = { mono: world.clock.mono(), wall: world.clock.wall() }
  const newestFirst = records.toSorted((a, b) => b.offset - a.offset)
  const groups: Group[] = []
  for (const [type, own] of Map.groupBy(newestFirst, groupTypeOf)) {
    if (type === 'classic')
      groups.push(ClassicGroup.restore(id, readGroup(own[0]!.value), world.settings, now))
    else if (type === 'consumer') groups.push(ConsumerGroup.restore(id, world, own))
    else if (type === 'share') groups.push(ShareGroup.restore(id, world, own))
    else groups.push(StreamsGroup.restore(id, world, own))
  }
  const [newest = new ClassicGroup(id, world.settings, now), ...older] = groups
  return [newest, ...older]
}
