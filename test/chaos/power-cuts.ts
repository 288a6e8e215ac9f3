/**
 * Cuts the power of nodes. Their disks lose everything that was not synced, and their processes end. The
 * nodes can start again afterwards.
 */

import { type ClusterNode, killAll } from '../support/harness/cluster/cluster.ts'
import { Volume } from '../support/harness/volume.ts'

/**
 * Cuts the power of nodes at the same moment. The disks are cut while the processes run. If the processes
 * were killed first, the kernel could still write unsynced data to the disks.
 */
export async function cutPowerOf(nodes: readonly ClusterNode[]): Promise<void> {
  const volumes = nodes.map(({ disk }) => disk!.volume!)
  await Volume.cutPowerOf(volumes)
  await killAll(nodes)
  await Promise.all(volumes.map(volume => volume.restorePower()))
}
