/** Shows what this broker remembers of the rebalances that it has coordinated. */
import { AclOperation, ResourceType } from '../../security/acl.ts'
import type { Principal } from '../../security/authorizer.ts'
import { accessContextOf, isAllowed } from '../requests/access.ts'
import type { ViewContext } from './introspection-view.ts'

const GROUPS_MAX = 50
/** A group id may have 32 KB, and six times as much in JSON. */
const IDS_LENGTH_MAX = 64 << 10

/** Returns the rebalances of one group, newest first. */
export function rebalances({ context }: ViewContext, { group }: { group: string }) {
  const history = context.groups.rebalances
  return { since: history.since, rebalances: history.of(group).rebalances }
}

/** Returns the groups that have rebalanced last, of those that a user may describe. */
export async function rebalancedGroups(
  { context }: ViewContext,
  input: { principal: Principal; filter: string },
) {
  const history = context.groups.rebalances
  const asking = accessContextOf(context, input.principal)
  const wanted = input.filter.toLowerCase()
  const groups = []
  let length = 0
  for (const group of history.groupIds()) {
    const turn = context.backgroundWork.pause()
    if (turn) await turn
    if (!group.toLowerCase().includes(wanted)) continue
    if (!isAllowed(asking, AclOperation.DESCRIBE, ResourceType.GROUP, group)) continue
    if (groups.length === GROUPS_MAX || length > IDS_LENGTH_MAX)
      return { since: history.since, groups, hasMore: true }
    const {
      count,
      rebalances: [last],
    } = history.of(group, 1)
    if (!last) continue
    const { groupType, beganAt, durationMs, state, steps, partitions } = last
    groups.push({
      group,
      count,
      groupType,
      beganAt,
      durationMs,
      state,
      cause: steps[0]!,
      moved: partitions?.moved,
    })
    length += group.length
  }
  return { since: history.since, groups, hasMore: false }
}
