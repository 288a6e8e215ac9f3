/**
 * Collects the snapshot of a cluster (`storage/remote/cluster-snapshot`) on one of its brokers.
 *
 * Invariant: it fails if a coordinator or the leader of the schemas cannot be asked. A snapshot that lacked
 * their part would replace one that has it.
 */
import { FeatureLevel } from '../../cluster/metadata/feature-level.ts'
import { ConfigResource, goalOf } from '../../cluster/metadata/metadata.ts'
import { GROUP_TOPIC, SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { ListGroups } from '../../protocol/messages/list-groups.ts'
import { OffsetFetch } from '../../protocol/messages/offset-fetch.ts'
import { type ClusterSnapshot, emptySnapshot } from '../../storage/remote/cluster-snapshot.ts'
import type { BrokerContext } from '../context.ts'
import { PartitionSharedLog } from '../internal-topics/partition-shared-log.ts'
import { type Leaders, requireSuccess } from '../requests/broker-request.ts'

const GROUPS_AT_ONCE = 20
/** Characters of all schemas, and number of group offsets, above which a snapshot leaves the rest out. */
const SCHEMAS_LENGTH_MAX = 32 << 20
const OFFSETS_MAX = 500_000
const COMPACTED = `${SCHEMAS_TOPIC} was compacted while it was read: if that happens often, raise its segment.ms and segment.bytes`

export async function takeSnapshot(broker: BrokerContext, leaders: Leaders): Promise<ClusterSnapshot> {
  const snapshot = emptySnapshot()
  // Offsets come first, so that the snapshot has the topic of each of them.
  await addOffsets(snapshot, broker, leaders)
  await addSchemas(snapshot, broker)
  await addTopics(snapshot, broker)
  addAccess(snapshot, broker)
  return snapshot
}

async function addTopics(snapshot: ClusterSnapshot, broker: BrokerContext): Promise<void> {
  const { metadata } = broker.cluster
  for (const name of metadata.topicNamesFrom('')) {
    const { topicId, partitions } = metadata.findTopic(name)!
    const replicationFactor = goalOf(partitions[0]!).length
    const configs = Object.fromEntries(metadata.configsOf(ConfigResource.TOPIC, name))
    if (broker.internalTopics.isInternal(name)) snapshot.internalTopics.push({ name, topicId })
    else snapshot.topics.push({ name, topicId, partitions: partitions.length, replicationFactor, configs })
    await broker.turnBudget.pause()
  }
}

async function addOffsets(snapshot: ClusterSnapshot, broker: BrokerContext, leaders: Leaders): Promise<void> {
  const { metadata } = broker.cluster
  const log = metadata.findTopic(GROUP_TOPIC)
  const coordinators = () => log?.partitions.map((_, index) => leaders.of(log, index)) ?? []
  const before = coordinators()
  for (const nodeId of new Set(before)) {
    const listed = requireSuccess(await leaders.ask(nodeId, ListGroups, {})).groups
    const all = listed.filter(one => one.groupType !== 'share').map(one => one.groupId)
    all.sort()
    for (let at = 0; at < all.length; at += GROUPS_AT_ONCE) {
      if (snapshot.offsets.length >= OFFSETS_MAX) {
        snapshot.leftOut.push(`group offsets beyond the first ${OFFSETS_MAX}`)
        return
      }
      const groups = all.slice(at, at + GROUPS_AT_ONCE).map(groupId => ({ groupId, topics: null }))
      for (const found of (await leaders.ask(nodeId, OffsetFetch, { groups })).groups)
        for (const { topicId, partitions } of requireSuccess(found).topics) {
          const topic = metadata.findTopicById(topicId)?.name
          for (const { partitionIndex: partition, committedOffset: offset, metadata } of partitions)
            if (topic !== undefined && offset >= 0)
              snapshot.offsets.push({
                group: found.groupId,
                topic,
                partition,
                offset,
                metadata: metadata ?? '',
              })
        }
      await broker.turnBudget.pause()
    }
  }
  if (coordinators().join() !== before.join()) throw new Error('a coordinator of groups has changed')
}

async function addSchemas(snapshot: ClusterSnapshot, broker: BrokerContext): Promise<void> {
  if (!broker.cluster.metadata.findTopic(SCHEMAS_TOPIC)) return
  const topic = { name: SCHEMAS_TOPIC, featureLevel: FeatureLevel.SCHEMAS, configs: {} }
  const log = new PartitionSharedLog(topic, broker, () => Promise.reject(new Error('it serves no calls')))
  const { topicId, offset: end } = (await log.readIndex()) ?? { topicId: '', offset: 0 }
  const newest = new Map<string, string>()
  let length = 0
  for (let offset = 0, edition: number | undefined; offset < end; await broker.turnBudget.pause()) {
    const part = await log.read({ topicId, offset }, end)
    // Two editions could have a schema and lack its tombstone.
    edition ??= part.edition
    if (part.edition !== edition) throw new Error(COMPACTED)
    for (const record of part.records) {
      if (record.key === null) continue
      const [key, value] = [record.key.toString(), record.value?.toString()]
      length += (value?.length ?? 0) - (newest.get(key)?.length ?? 0)
      newest.delete(key)
      if (value !== undefined) newest.set(key, value)
    }
    if (length > SCHEMAS_LENGTH_MAX) {
      snapshot.leftOut.push('the schemas, which were too large: records that name one cannot be decoded')
      return
    }
    offset = part.end
  }
  for (const [key, value] of newest) snapshot.schemas.push({ key, value })
}

function addAccess(snapshot: ClusterSnapshot, { cluster, config }: BrokerContext): void {
  const { credentials, acls, storeAccess, certificates } = cluster.metadata
  if (certificates.has('authority'))
    snapshot.leftOut.push("the cluster's certificate authority: clients must trust that of the new cluster")
  if (storeAccess.isEnabled)
    snapshot.leftOut.push('the roles of the key-value store, and its need for logins')
  if (!config.value('loggerhead.remote.copy.secrets')) {
    if (credentials.count + acls.count > 0)
      snapshot.leftOut.push('users and access rules, because loggerhead.remote.copy.secrets was false')
    return
  }
  for (const acl of acls.all) snapshot.acls.push(acl)
  for (const name of credentials.users)
    for (const [mechanism, { iterations, salt, storedKey, serverKey }] of credentials.credentialsOf(name)!)
      snapshot.credentials.push({
        name,
        mechanism,
        iterations,
        salt: salt.toString('base64'),
        storedKey: storedKey.toString('base64'),
        serverKey: serverKey.toString('base64'),
      })
}
