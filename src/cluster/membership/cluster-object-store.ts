/**
 * Decides which remote store is that of the cluster, if its brokers were given different ones. A broker with
 * another store, or with none, could not read the history of a tiered partition, and nobody could read its
 * uploads. So it writes nothing there, and leads such a partition only if no other replica can.
 *
 * Until the first upload, the store of most brokers counts. From then on, it stays for as long as one
 * registered broker has it, however many brokers join with a wrong setting.
 */
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import { ConfigResourceCode, type MetadataImage, targetNodesOf } from '../metadata/metadata-image.ts'
import { type BrokerImage, hasRole, type MetadataChange, NodeRole } from '../metadata/metadata-records.ts'
import { MOUNT_SOURCE } from '../metadata/tier-table.ts'

export const LACKS_OBJECT_STORE =
  "this node is not configured with the cluster's object store, so it leaves tiered partitions to other replicas, and takes no snapshots while it is the controller. Set remote.log.storage.system.enable, loggerhead.remote.url and loggerhead.remote.endpoint as on the other nodes"

/** Returns some registrations, followed by the changes that mark the brokers which lack the store then. */
export function withObjectStoreMarks(
  metadata: MetadataImage,
  changes: readonly MetadataChange[],
): MetadataChange[] {
  const next = new Map(metadata.registrations)
  for (const change of changes)
    if (change.type === 'broker' && change.value) next.set(change.nodeId, change.value)
  const store = chooseStore(metadata, [...next.values()])
  const marks = [...next].flatMap(([nodeId, image]) => {
    const lacksStore = store !== undefined && image.store !== null && image.store !== store
    return lacksStore === image.lacksStore
      ? []
      : { type: 'broker' as const, nodeId, value: { ...image, lacksStore } }
  })
  return [...changes, ...marks]
}

function chooseStore(metadata: MetadataImage, nodes: readonly BrokerImage[]): string | undefined {
  const stores = nodes.flatMap(node => (hasRole(node, NodeRole.BROKER) && node.store) || [])
  const counts = Map.groupBy(stores, store => store)
  const present = metadata.brokers.values().find(one => one.store && !one.lacksStore)?.store ?? ''
  const [most] = [...counts.values()].sort((a, b) => b.length - a.length)
  const holders = counts.get(present)?.length ?? 0
  const stays = holders > 0 && (holders === most!.length || metadata.tiers.hasManifests(() => true))
  return stays ? present : most?.[0]
}

/** Returns false if a partition needs the store, and another of its brokers has it but this one does not. */
export function canServe(
  metadata: MetadataImage,
  { topicId, partition }: LogIdentity,
  nodeId: number,
): boolean {
  if (!metadata.findBroker(nodeId)?.lacksStore) return true
  const topic = metadata.findTopicById(topicId.toString('base64url'))
  const image = topic?.partitions[partition]
  return (
    !image ||
    !canAnyServe(metadata, topic.name, targetNodesOf(image)) ||
    canAnyServe(metadata, topic.name, [nodeId])
  )
}

/** Returns whether the history of a partition can be read on the brokers `from`, but not on those `to`. */
export function losesObjectStore(
  metadata: MetadataImage,
  topic: string,
  from: readonly number[],
  to: readonly number[],
): boolean {
  return canAnyServe(metadata, topic, from) && !canAnyServe(metadata, topic, to)
}

/** Returns false if a topic needs the store, and none of some brokers has it. */
function canAnyServe(metadata: MetadataImage, topic: string, nodeIds: readonly number[]): boolean {
  if (nodeIds.some(id => !metadata.findBroker(id)?.lacksStore)) return true
  const configs = metadata.configsOf(ConfigResourceCode.TOPIC, topic)
  return configs.get('remote.storage.enable') !== 'true' || configs.has(MOUNT_SOURCE)
}
