/**
 * Shows the members of a group in which the broker assigns, and finds those for which its rebalance waits.
 */
import type { DescribedMember, GroupDetails } from '../../../client/groups.ts'
import type { StreamsMemberTasks } from '../../../client/streams-tasks.ts'
import type { TopicPartition } from '../../../client/topic-partition.ts'
import { namesText, partitionName, tableLines } from '../../output/table.ts'

/**
 * Returns the ids of the members for which a rebalance waits. A member keeps its old epoch until it has given
 * up what others will get. While there is such a member, the others can only wait, so they are not named.
 */
export function awaitedMembers({ members, targetEpoch }: GroupDetails): string[] {
  if (targetEpoch === undefined) return []
  const behind = members.filter(({ epoch }) => epoch !== targetEpoch)
  const awaited = behind.length > 0 ? behind : members.filter(member => targetOf(member) !== undefined)
  return awaited.map(({ memberId }) => memberId)
}

/** Returns a table of the members. It has the target of each member whose assignment differs from it. */
export function memberLines({ type, members }: GroupDetails): string[] {
  if (type === 'share') {
    return tableLines(
      ['MEMBER', 'CLIENT', 'HOST', 'SUBSCRIPTION', 'PARTITIONS'],
      members.map(({ memberId, clientId, host, subscription, assigned }) => [
        memberId,
        clientId,
        host,
        listText(subscription?.topics),
        listText(assigned.map(partitionName)),
      ]),
    )
  }
  const items = type === 'streams' ? ['TASKS'] : ['SUBSCRIPTION', 'PARTITIONS']
  return tableLines(
    ['MEMBER', 'INSTANCE', 'CLIENT', 'HOST', 'EPOCH', ...items, 'TARGET'],
    members.map(member => [
      member.memberId,
      member.instanceId,
      member.clientId,
      member.host,
      member.isClassic ? `${member.epoch} (classic)` : member.epoch,
      ...(member.subscription ? [subscriptionText(member.subscription)] : []),
      listText(itemsOf(member.assigned, member.tasks)),
      listText(targetOf(member)),
    ]),
  )
}

/** Returns what a member will have after the rebalance, or undefined if it has that already. */
function targetOf({
  assigned,
  tasks,
  target = assigned,
  targetTasks,
}: DescribedMember): string[] | undefined {
  const items = itemsOf(target, targetTasks)
  return items.join() === itemsOf(assigned, tasks).join() ? undefined : items
}

function itemsOf(partitions: readonly TopicPartition[], tasks: StreamsMemberTasks | undefined): string[] {
  if (!tasks) return partitions.map(partitionName)
  return [
    ...tasks.active,
    ...tasks.standby.map(task => `${task} (standby)`),
    ...tasks.warmup.map(task => `${task} (warm-up)`),
  ]
}

function subscriptionText({ topics, regex }: NonNullable<DescribedMember['subscription']>) {
  return listText(regex === null ? topics : [`/${regex}/`, ...topics])
}

function listText(items: readonly string[] | undefined): string | undefined {
  return items && (namesText(items) || 'none')
}
