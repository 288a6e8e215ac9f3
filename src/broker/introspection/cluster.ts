/** Shows a broker as a member of its cluster: its disks, whom it sees, and the partitions that move. */
import { formatAddress } from '../../base/network.ts'
import { LOGGERHEAD_VERSION } from '../../base/version.ts'
import { movingIn } from '../../cluster/balance/balancer.ts'
import type { SwimStatus } from '../../cluster/gossip/swim-message.ts'
import { drainedOf } from '../../cluster/metadata/metadata-image.ts'
import { PlacedBy } from '../../cluster/metadata/metadata-records.ts'
import { membersOf } from '../handlers/describe-cluster.ts'
import { certificateRows } from './certificates.ts'
import type { ViewContext } from './introspection-view.ts'

const MOVES_MAX = 100

export function member({ context: { cluster, directories, space, certificates } }: ViewContext) {
  const logDirs = directories.map(directory => ({
    path: directory.root,
    isOffline: directory.isOffline,
    isCordoned: cluster.isCordoned(directory),
    totalBytes: known(space.find(directory.root)?.totalBytes),
    freeBytes: known(space.find(directory.root)?.availableBytes),
    replicas: 0,
    bytes: 0,
  }))
  let leaders = 0
  for (const { log, replica } of cluster.partitions) {
    leaders += Number(replica.isLeader)
    const logDir = logDirs.find(({ path }) => path === log.root)
    if (!logDir) continue
    logDir.replicas++
    logDir.bytes += log.sizeBytes
  }
  return {
    version: LOGGERHEAD_VERSION,
    isController: cluster.isController,
    leaders,
    logDirs,
    certificates: certificateRows(certificates),
    busyShare: cluster.quorum?.gossip.loadOf(cluster.nodeId)?.busyShare ?? null,
    // A healthy cluster has no entry, so the answers of all brokers together do not grow with its square.
    doubts: membersOf(cluster, false)
      .filter(({ status, link }) => link === 'down' || (status !== null && status !== 'alive'))
      .map(({ brokerId, status }) => ({ nodeId: brokerId, status: status as SwimStatus | null })),
  }
}

/** Returns what this broker's copy of the metadata says, which it can tell without a majority. */
export function layout({ context: { cluster, config }, server }: ViewContext) {
  const { metadata } = cluster
  const drained = drainedOf(metadata)
  const moving = []
  let movingCount = 0
  for (const [{ name: topic, partitions }, partition] of movingIn(metadata)) {
    if (++movingCount > MOVES_MAX) continue
    const { previous: from, wanted: to, learners, placedBy } = partitions[partition]!
    const copying = learners.map(({ nodeId }) => nodeId)
    moving.push({ topic, partition, from, to, copying, isByBalancer: placedBy === PlacedBy.BALANCER })
  }
  // A broker that runs alone has registered itself before the system chose a port for it.
  const chosenPort = (listener: string) =>
    server.ports[config.listeners.findIndex(({ name }) => name === listener)] ?? 0
  const brokers = Array.from(metadata.registrations, ([nodeId, { rack, listeners }]) => ({
    nodeId,
    rack,
    addresses: listeners.map(({ name, host, port }) =>
      formatAddress({ host, port: port || (cluster.hasOthers ? 0 : chosenPort(name)) }),
    ),
    isDrained: drained.includes(nodeId),
  }))
  return { featureLevel: metadata.featureLevel, brokers, moving, movingCount }
}

/** Returns the balancer's moves. Only the controller has planned ones. Null for a broker that runs alone. */
export function balancer({ context: { cluster } }: ViewContext) {
  const { balancer } = cluster.assignments
  if (!balancer) return null
  return {
    mode: balancer.mode,
    planned: balancer.firstWaiting(MOVES_MAX),
    plannedCount: balancer.waitingCount,
    begun: balancer.begun.newestFirst(),
    since: balancer.begun.since,
  }
}

function known(bytes: number | undefined): number | null {
  return Number.isSafeInteger(bytes) ? bytes! : null
}
