/** Defects in consumer groups and streams groups. */
import type { Mutant } from './mutant.ts'

const GROUPS = 'src/coordinator/groups'

export const groupMutants: readonly Mutant[] = [
  {
    breaks: 'a consumer gets a partition before its owner has given it up',
    file: `${GROUPS}/heartbeat/heartbeat-group.ts`,
    text: 'return this.members.ownersOf(key, number).every(owner => owner === member)',
    instead: 'return true',
  },
  {
    breaks: 'a consumer loses a partition that it still owns',
    file: `${GROUPS}/heartbeat/reconcile.ts`,
    text: '  if (ownsAny(current.revoking)) return withoutUnwanted(current, goal)\n',
  },
  {
    breaks: 'a consumer gets its partitions before they are durable',
    file: `${GROUPS}/group-partition.ts`,
    text: '    await entry.saved\n    if (group instanceof ShareGroup)',
    instead: '    if (group instanceof ShareGroup)',
  },
  {
    breaks: 'a consumer commits with an old epoch for a partition that it has lost',
    file: `${GROUPS}/heartbeat/heartbeat-group.ts`,
    text: 'revoking.get(key)?.get(index) ?? NEVER',
    instead: 'revoking.get(key)?.get(index) ?? 0',
  },
  {
    breaks: 'two threads of a streams process have the same task',
    file: `${GROUPS}/streams/streams-group.ts`,
    text: 'isExclusive || metadata.processId === member.metadata.processId',
    instead: 'isExclusive',
  },
  {
    breaks: 'the upgrade of a group to the consumer protocol frees a partition that is being revoked',
    file: `${GROUPS}/consumer/conversion.ts`,
    text: 'withTopicIds(subscription.ownedPartitions, world.topics)',
    instead: 'withTopicIds([], world.topics)',
  },
  {
    breaks: 'a state without the records of consumer groups is not rebuilt',
    file: 'src/storage/state/partition-state.ts',
    text: "groups: ' 2'",
    instead: "groups: ''",
  },
]
