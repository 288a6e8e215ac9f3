/**
 * Lets the folder of a simulated node forget something that it has confirmed, in the ways of an operator. The
 * other faults go on meanwhile. Each run has at most one such mistake, so a good copy of everything remains.
 */

import { pause } from '../../src/base/clock.ts'
import { CorruptionError, hasCode, parentOf, readWhole } from '../../src/base/disk.ts'
import { textsOf } from '../../src/base/dump-line.ts'
import type { Random } from '../../src/base/random.ts'
import { describePositions } from '../../src/cluster/membership/rollback-detector.ts'
import { METADATA_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import { DataFolderError, listPartitionFolders } from '../../src/storage/directory/data-folder.ts'
import { cutLog, restoreSnapshot, takeSnapshot } from '../support/harness/simulation/operator.ts'
import type { ClusterNode, ClusterNodes } from './cluster-nodes.ts'
import type { Fault } from './fault-plan.ts'
import { truncateFile } from './truncated-files.ts'

export const MISTAKES = [
  'repair',
  'removed partition',
  'removed journal',
  'old snapshot',
  'truncated file',
] as const

const PROBE_MS = 20

/** `roots` are the log directories of each node. Resolves when the node is starting again. */
export async function makeMistake(
  nodes: ClusterNodes,
  fault: Fault,
  roots: readonly string[],
  random: Random,
) {
  const node = nodes.machines[fault.node - 1]!
  const pick = <T>(all: readonly T[]) => all[random.below(all.length)]!
  while (!node.broker) await pause(nodes.clock, PROBE_MS)
  if (fault.kind === 'truncated file') return truncateFile(nodes, fault, roots, random)
  const snapshot = fault.kind === 'old snapshot' ? takeSnapshot(node.host) : undefined
  if (snapshot) await restartAndBeSeen(nodes, node, roots[0]!)
  nodes.keepDown([node])
  node.mayBeOutdated = true
  const root = pick(roots)
  const { disk } = node.host.boot()
  const folders = await listPartitionFolders(disk, root)
  const folder = folders.length > 0 ? pick(folders) : 'none-0'
  if (snapshot) restoreSnapshot(node.host, snapshot)
  else if (fault.kind === 'removed partition') node.host.disk.lose(`${root}/${folder}`)
  else if (fault.kind === 'removed journal') {
    node.host.disk.lose(`${root}/journal`)
    // A broker refuses to start if only the journal had its metadata, and the checkpoint is gone too.
    const mayGo = root !== roots[0] || folders.includes(`${METADATA_TOPIC}-0`)
    if (random.below(2) === 0 && mayGo) node.host.disk.lose(`${root}/loggerhead-checkpoint`)
  } else await cutLog(node.host, root, folder, random.below(2_000)).catch(ignoreRefusal)
  node.host.kill()
  await pause(nodes.clock, fault.forMs)
  nodes.start(node)
}

/**
 * Starts a node again, and waits until its partners have stored a position of its new run. A rollback is then
 * noticed whatever happens to them; see "Rolling back to a disk snapshot" in `docs/reference/failures.md`.
 */
async function restartAndBeSeen(nodes: ClusterNodes, node: ClusterNode, root: string): Promise<void> {
  nodes.stop([node], true, 1)
  for (const other of nodes.all.filter(one => one !== node)) {
    for (;;) {
      await pause(nodes.clock, PROBE_MS)
      const processId = node.broker?.context.cluster.quorum?.rollbacks.processId
      if (!processId) continue
      if (!other.isPresent || !node.broker!.context.cluster.quorum!.replicas.partners.has(other.id)) break
      // If the other node is killed meanwhile, its disk never answers.
      const stored = hasStored(other, `${root}/peer-positions`, processId)
      if (await Promise.race([stored, pause(nodes.clock, 1_000)])) break
    }
  }
}

async function hasStored({ host: { disk } }: ClusterNode, path: string, processId: string): Promise<boolean> {
  try {
    const lines = textsOf(describePositions(await readWhole(disk, path), path))
    await disk.syncDirectory(parentOf(path))
    return lines.some(line => line.includes(processId))
  } catch {
    return false
  }
}

/** The command may find nothing to cut at that place, and another fault may have filled the disk. */
function ignoreRefusal(error: unknown): void {
  const isRefusal = error instanceof DataFolderError || error instanceof CorruptionError
  if (!isRefusal && !hasCode(error, 'ENOENT') && !/ENOSPC/.test(String(error))) throw error
}
