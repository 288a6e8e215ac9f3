/**
 * The input of the assignors of consumer groups. An assignor is a pure function: the same input always has
 * the same result, and each partition of a subscribed topic is in exactly one target.
 */

import { addToList } from '../../../base/collections/maps.ts'
import type { TargetAssignment } from '../heartbeat/assignment.ts'
import type { SlicedWork } from '../heartbeat/pace.ts'
import type { TopicLayout } from '../topic-directory.ts'

export interface AssignorMember {
  readonly id: string
  readonly instanceId: string | null
  readonly rackId: string | null
  /**
   * The subscribed topics that exist. Members with the same subscription share one array, and each topic is
   * one object. So the work does not grow with members × topics.
   */
  readonly topics: readonly TopicLayout[]
  /** The member's last target. It may have partitions that are gone, or that the member no longer wants. */
  readonly target: TargetAssignment
}

/** Returns for each topic the readers that have it. A reader is a subscription, or has one. */
export function* subscribersByTopic<Topic, Reader>(
  readers: readonly Reader[],
  topicsOf: (reader: Reader) => readonly Topic[],
): SlicedWork<Map<Topic, Reader[]>> {
  const byTopic = new Map<Topic, Reader[]>()
  for (const reader of readers) {
    for (const topic of topicsOf(reader)) addToList(byTopic, topic, reader)
    yield
  }
  return byTopic
}

/** Returns the new target of each member, in the order of `members`. */
export type PartitionAssignor = (members: readonly AssignorMember[]) => SlicedWork<TargetAssignment[]>
