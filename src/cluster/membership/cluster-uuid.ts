/**
 * Gives a UUID to the clusters that `bootstrap` does not begin.
 *
 * A single broker draws one by itself. It draws another one when it becomes the first node of a cluster, so
 * that an earlier copy of its folder is foreign to this cluster. A forced recovery draws a new UUID too
 * (`recover-quorum`).
 */
import type { ClusterIdentity } from '../../base/cluster-identity.ts'
import type { Random } from '../../base/random.ts'
import { ZERO_UUID } from '../../protocol/schema.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { DataFolderError } from '../../storage/directory/data-folder.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { ClusterId } from '../links/cluster-id.ts'
import type { MetadataImage } from '../metadata/metadata-image.ts'

export interface ClusterUuidOptions {
  clusterId: ClusterId
  metadata: MetadataImage
  directories: readonly LogDirectory[]
  random: Random
  controller: { readonly nodeId: number }
  /** Undefined if the broker is alone. */
  quorum?: object | undefined
}

/** Returns a random UUID for a cluster. */
export function newClusterUuid(random: Random): string {
  return newUuid(random.fork('cluster uuid'))
}

/**
 * Checks and completes the identity of a broker that has read its metadata, before its directories start.
 * `isGrowing` tells whether it was a single broker until now.
 */
export async function prepareIdentity(options: ClusterUuidOptions, isGrowing: boolean): Promise<void> {
  const { clusterId, metadata, random, quorum } = options
  if (quorum) requireOwnFolders(options)
  // A cluster that got its UUID in an upgrade may have stopped before it copied the record to this folder.
  const known = clusterId.uuid ?? metadata.clusterUuid
  const draws = quorum ? isGrowing : known === undefined
  if (draws || metadata.place !== undefined)
    await clusterId.adopt({ clusterId: clusterId.value, clusterUuid: draws ? newClusterUuid(random) : known })
}

/** Stores an identity while the directories run. Their checkpoints restore a lost `meta.properties`. */
export async function storeIdentity(
  { clusterId, directories }: Pick<ClusterUuidOptions, 'clusterId' | 'directories'>,
  identity: ClusterIdentity,
): Promise<void> {
  await clusterId.adopt(identity)
  await Promise.all(directories.map(directory => directory.checkpoint()))
}

/**
 * Throws if another broker of the cluster has registered one of the log directories. Somebody has then copied
 * the folder of that broker, and changed `node.id` in its `meta.properties`.
 */
export function requireOwnFolders({
  metadata,
  directories,
  controller: { nodeId },
}: Pick<ClusterUuidOptions, 'metadata' | 'directories' | 'controller'>): void {
  for (const [otherId, { incarnationId, presentDirectories }] of metadata.registrations) {
    // A single broker may have changed its id. It has registered without an incarnation.
    if (otherId === nodeId || incarnationId === ZERO_UUID) continue
    const copy = directories.find(({ directoryId }) => presentDirectories.includes(directoryId))
    if (!copy) continue
    throw new DataFolderError(
      `${copy.root} is a copy of the directory of node ${otherId} (directory.id=${copy.directoryId}). Start node ${nodeId} with its own directory or an empty one (log.dirs).`,
    )
  }
}
