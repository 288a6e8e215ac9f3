/** The view of a broker as a whole: its addresses, its health, its disks, and how much it holds. */
import { announcedAddress } from '../../settings/quorum.ts'
import type { ViewContext } from './introspection-view.ts'

/** A disk in memory, and one whose size is not known, claim at least this size. */
const DISK_BYTES_MAX = 2 ** 50

export function summary({ context, server, health }: ViewContext) {
  const { cluster, config, space } = context
  const held = { replicas: 0, leaders: 0, bytes: 0 }
  for (const { replica, log } of cluster.partitions) {
    held.replicas++
    held.leaders += Number(replica.isServing)
    held.bytes += log.sizeBytes
  }
  return {
    ...held,
    controllerId: cluster.controllerId,
    /** An empty host means the one to which the client has connected. */
    listeners: config.listeners.map((listener, at) => ({
      protocol: listener.protocol,
      ...announcedAddress(listener, config, { host: '', port: server.ports[at] ?? listener.port }),
    })),
    checks: health(),
    disks: [...space.directories]
      .filter(({ totalBytes }) => totalBytes > 0 && totalBytes < DISK_BYTES_MAX)
      .map(({ root, availableBytes, totalBytes, isAlerting, isRefusing }) => ({
        root,
        availableBytes,
        totalBytes,
        isAlerting,
        isRefusing,
      })),
  }
}
