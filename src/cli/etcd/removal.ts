/** Ends a member that `etcdctl member remove` has removed, as etcd does. */
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Cluster } from '../../cluster/cluster.ts'

const CHECK_MS = 1_000

/** `isOver` resolves when the cluster has forgotten this member, and no longer counts its votes. */
export function monitorRemoval(
  cluster: Cluster,
  clock: Clock,
  logger: Logger,
): { isOver: Promise<undefined>; close(): void } {
  const { promise, resolve } = Promise.withResolvers<undefined>()
  const isRemoved = () => {
    const replicas = [...(cluster.quorum?.replicas ?? [])]
    const votes = replicas.some(({ id, voters }) => voters.members.includes(id))
    return cluster.hasOthers && !cluster.metadata.findBroker(cluster.nodeId) && !votes
  }
  // Until the second check, the client that has asked for the removal gets its response.
  const check = (wasRemoved: boolean) => {
    const removed = isRemoved()
    if (!removed || !wasRemoved) timer = clock.after(CHECK_MS, () => check(removed), 'member-removal')
    else {
      logger.warn(
        { event: 'member-removed' },
        'this member has been removed from the cluster: delete its --data-dir',
      )
      resolve(undefined)
    }
  }
  let timer = clock.after(CHECK_MS, () => check(false), 'member-removal')
  return { isOver: promise, close: () => timer.cancel() }
}
