/** The things that an operator does to the folder of a stopped broker, on a simulated machine. */
import type { MemoryDisk } from '../../../../src/base/memory/memory-disk.ts'
import { recoverQuorum } from '../../../../src/cluster/membership/recover-quorum.ts'
import { requireIdentity } from '../../../../src/storage/directory/data-folder.ts'
import { repairPartition } from '../../../../src/storage/directory/repair.ts'
import { parseSegmentName } from '../../../../src/storage/log/segment-names.ts'
import type { SimulatedHost } from './simulation.ts'

/** Takes a snapshot of the whole disk, as a hypervisor does. The broker may be running. */
export function takeSnapshot({ disk }: SimulatedHost): MemoryDisk {
  return disk.afterCrash({ keep: 'all' })
}

/** Kills the process, and lets the machine continue with a snapshot. */
export function restoreSnapshot(host: SimulatedHost, snapshot: MemoryDisk): void {
  host.kill()
  snapshot.quotaBytes = host.disk.quotaBytes // the disk may have been full when it was taken
  host.disk = snapshot
  host.kill()
}

/** Runs `loggerhead repair --cut-at` with a position in the first segment of a partition. */
export async function cutLog(host: SimulatedHost, root: string, folder: string, position: number) {
  const { disk, clock } = host.boot()
  const [segment] = (await disk.list(`${root}/${folder}`)).flatMap(name => {
    const parsed = parseSegmentName(name)
    return parsed?.suffix === '.log' && !parsed.stage ? [parsed.baseOffset] : []
  })
  return repairPartition({ disk, clock, root, folder, cutAt: { segment, position } })
}

/** Runs `loggerhead cluster recover --data`. */
export async function recoverFolder(host: SimulatedHost, root: string) {
  const { disk, clock, random } = host.boot()
  return recoverQuorum(
    { disk, clock, root, identity: await requireIdentity(disk, root) },
    async () => true,
    random,
  )
}
