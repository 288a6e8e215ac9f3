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
import { ROOT } from '../machine/region-map.ts'
import { spanOfLease } from '../machine/root-commands.ts'
import { CompareTarget } from '../messages.ts'
import { endingLeaseKey, isIn, leaseKey } from '../mvcc/keys.ts'
import { ALL_KEYS } from '../mvcc/spans.ts'
import type { Version } from '../mvcc/view.ts'
import type { Region } from '../replica/region.ts'
import type { Commits } from './commit.ts'
import { takeEmpty } from './hand-over.ts'
import { RoutedView } from './routed-reads.ts'
import type { Transactions } from './transactions.ts'

export interface RepairOptions {
  readonly root: Region
  readonly commits: Commits
  readonly transactions: Transactions
}

/** Does nothing unless there was a loss. Throws if a region does not answer; then it must be called again. */
export async function repair({ root, commits, transactions }: RepairOptions): Promise<void> {
  const { lossRevision } = root.machine.shard!
  if (lossRevision === 0) return
  const { router } = commits
  for (const { region, span } of (await router.refresh()).pieces) {
    const { isBlank } = (await router.ask(region, { describe: {} })).report!
    if (isBlank) await takeEmpty(commits, span, region)
  }
  const { revision } = await router.now()
  await root.whenCurrent()
  for await (const versions of new RoutedView(router, { revision, keysOnly: true }).scan(ALL_KEYS))
    for (const version of versions)
      if (version.lease !== 0n && !(await isLeased(root, version)))
        await transactions.run(deletionOf(version))
  await router.propose(ROOT, { repaired: { lossRevision } })
}

function isLeased({ machine }: Region, { key, lease }: Version): Promise<boolean> {
  return machine.atOnce(async engine => {
    const stored = (await engine.get(leaseKey(lease))) ?? (await engine.get(endingLeaseKey(lease)))
    const span = stored && spanOfLease(stored)
    return span !== undefined && isIn(key, span)
  })
}

/** Returns the command that deletes a key, unless it has changed. */
function deletionOf({ key, modRevision }: Version): Buffer {
  const compare = [{ key, target: CompareTarget.MOD, modRevision }]
  return encodeCommand({ txn: { compare, success: [{ deleteRange: { key } }] } })
}
