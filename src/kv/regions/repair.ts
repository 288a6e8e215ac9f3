/**
 * Mends what a forced recovery or a restore has left. The root's leader does it after a log has lost
 * commands.
 *
 * - A region that has begun again without records takes the span that the map has for it, without keys.
 * - A key whose lease no longer knows of it is deleted. Otherwise a lock would be held for ever. This
 *   also deletes a key whose lease lives, if a recovered root has lost the key's attachment to the lease.
 *
 * Any other difference between a region and the map remains, and `kv region list` shows it.
 */
import { encodeCommand } from '../machine/command.ts'
import { ROOT_REGION } from '../machine/region-map.ts'
import { spanOfLease } from '../machine/root-commands.ts'
import { CompareTarget } from '../messages.ts'
import { endingLeaseKey, isInSpan, leaseKey } from '../mvcc/keys.ts'
import { ALL_KEYS } from '../mvcc/spans.ts'
import type { KeyVersion } from '../mvcc/view.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import { assignEmptyRange } from './range-migration.ts'
import type { RegionTransactions } from './region-transactions.ts'
import { RoutedView } from './routed-reads.ts'
import type { TwoPhaseCommitter } from './two-phase-committer.ts'

export interface RegionRepairOptions {
  readonly root: RegionReplica
  readonly commits: TwoPhaseCommitter
  readonly transactions: RegionTransactions
}

/** Does nothing unless there was a loss. Throws if a region does not answer; then it must be called again. */
export async function repairRegions({ root, commits, transactions }: RegionRepairOptions): Promise<void> {
  const { lossRevision } = root.machine.shard!
  if (lossRevision === 0) return
  const { router } = commits
  for (const { region, span } of (await router.refresh()).pieces) {
    const { isBlank } = (await router.ask(region, { describe: {} })).report!
    if (isBlank) await assignEmptyRange(commits, span, region)
  }
  const { revision } = await router.now()
  await root.whenCurrent()
  for await (const versions of new RoutedView(router, { revision, keysOnly: true }).scan(ALL_KEYS))
    for (const version of versions)
      if (version.lease !== 0n && !(await isLeased(root, version)))
        await transactions.run(deletionOf(version))
  await router.propose(ROOT_REGION, { repaired: { lossRevision } })
}

function isLeased({ machine }: RegionReplica, { key, lease }: KeyVersion): Promise<boolean> {
  return machine.atOnce(async engine => {
    const stored = (await engine.get(leaseKey(lease))) ?? (await engine.get(endingLeaseKey(lease)))
    const span = stored && spanOfLease(stored)
    return span !== undefined && isInSpan(key, span)
  })
}

/** Returns the command that deletes a key, unless it has changed. */
function deletionOf({ key, modRevision }: KeyVersion): Buffer {
  const compare = [{ key, target: CompareTarget.MOD, modRevision }]
  return encodeCommand({ txn: { compare, success: [{ deleteRange: { key } }] } })
}
