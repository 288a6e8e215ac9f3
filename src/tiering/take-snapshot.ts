/**
 * Collects the snapshot of a cluster (`tiering/format/cluster-snapshot`) on one of its brokers.
 *
 * Invariant: it fails if a coordinator, the owner of a subscription or the leader of the schemas cannot be
 * asked. A snapshot that lacked their part would replace one that has it.
 *
 * `test/integration/backup-kinds.test.ts` restores every kind of state from a snapshot, so a new kind cannot
 * be forgotten.
 */

import { addToList } from '../base/collections/maps.ts'
import { InterBrokerClient, requireSuccess } from '../cluster/inter-broker-client.ts'
import { ConfigResourceCode, targetNodesOf } from '../cluster/metadata/metadata-image.ts'
import { LATEST_TIMESTAMP } from '../cluster/partitions/offset-lookup.ts'
import { NO_START } from '../coordinator/delivery/state-batches.ts'
import { GROUP_TOPIC, SCHEMAS_TOPIC } from '../protocol/internal/topic-names.ts'
import { DescribeShareGroupOffsets } from '../protocol/messages/describe-share-group-offsets.ts'
import { ListGroups } from '../protocol/messages/list-groups.ts'
import { ListOffsets } from '../protocol/messages/list-offsets.ts'
import { OffsetFetch } from '../protocol/messages/offset-fetch.ts'
import type { DecodedResponseOf, EncodableRequestOf } from '../protocol/schema.ts'
import { topicSettings } from '../settings/topic-settings.ts'
import { PartitionSharedLog } from '../state-machines/partition-shared-log.ts'
import { type ClusterSnapshot, emptySnapshot } from './format/cluster-snapshot.ts'
import type { TieringContext } from './tiering-context.ts'

const GROUPS_AT_ONCE = 20
const PARTITIONS_AT_ONCE = 500
/**
 * Characters of all schemas, and number of offsets and ranges of groups, above which a snapshot leaves the
 * rest out.
 */
const SCHEMAS_LENGTH_MAX = 32 << 20
const OFFSETS_MAX = 500_000
export const TOO_LARGE = {
  offsets: `group offsets beyond the first ${OFFSETS_MAX}`,
  schemas: 'the schemas, which were too large: records that refer to one cannot be decoded',
}
const OFFSET_STEP = 100_000_000
const RESOURCES = [
  ['group', ConfigResourceCode.GROUP],
  ['client-metrics', ConfigResourceCode.CLIENT_METRICS],
] as const
const COMPACTED = `${SCHEMAS_TOPIC} was compacted while it was being read: if this happens often, increase its segment.ms and segment.bytes`

export async function takeSnapshot(broker: TieringContext): Promise<ClusterSnapshot> {
  const snapshot = emptySnapshot()
  // Offsets come first, so that the snapshot has the topic of each of them.
  await addGroups(snapshot, broker)
  await addSubscriptions(snapshot, broker)
  await addSchemas(snapshot, broker)
  await addTopics(snapshot, broker)
  await addSettings(snapshot, broker)
  addAccess(snapshot, broker)
  return snapshot
}

async function addTopics(snapshot: ClusterSnapshot, broker: TieringContext): Promise<void> {
  const { metadata } = broker.cluster
  const elsewhere = await findEndsElsewhere(broker)
  for (const name of metadata.topicNamesFrom('')) {
    const { topicId, partitions } = metadata.findTopic(name)!
    const replicationFactor = targetNodesOf(partitions[0]!).length
    const configs = Object.fromEntries(metadata.configsOf(ConfigResourceCode.TOPIC, name))
    const highestOffset = highestOffsetOf(topicId, partitions.length, elsewhere.get(name) ?? 0, broker)
    if (broker.internalTopics.isInternal(name)) snapshot.internalTopics.push({ name, topicId })
    else
      snapshot.topics.push({
        name,
        topicId,
        partitions: partitions.length,
        replicationFactor,
        highestOffset,
        configs,
      })
    await broker.backgroundWork.pause()
  }
}

/**
 * Returns the highest end of each topic among the partitions of which this broker has no replica. It leaves
 * out those whose leader does not respond: one offline partition must not stop all snapshots.
 */
async function findEndsElsewhere({ cluster, internalTopics, backgroundWork }: TieringContext) {
  const leaders = new InterBrokerClient(cluster)
  const byLeader = new Map<number, EncodableRequestOf<typeof ListOffsets>['topics'][number][]>()
  for (const topic of [...cluster.metadata.topics]) {
    const { name, topicId, partitions } = topic
    for (const partitionIndex of internalTopics.isInternal(name) ? [] : partitions.keys()) {
      if (cluster.partitions.findById(topicId, partitionIndex)) continue
      const nodeId = leaders.of(topic, partitionIndex)
      addToList(byLeader, nodeId, { name, partitions: [{ partitionIndex, timestamp: LATEST_TIMESTAMP }] })
    }
    await backgroundWork.pause()
  }
  const ends = new Map<string, number>()
  for (const [nodeId, all] of byLeader)
    for (let at = 0; at < all.length; at += PARTITIONS_AT_ONCE) {
      const request = { replicaId: -1, topics: all.slice(at, at + PARTITIONS_AT_ONCE) }
      const response = await leaders.ask(nodeId, ListOffsets, request).catch(() => undefined)
      if (!response) break
      for (const { name, partitions } of response.topics)
        ends.set(name, Math.max(ends.get(name) ?? 0, ...partitions.map(({ offset }) => offset)))
    }
  return ends
}

/** It is rounded down, so that new records alone rarely cause a new snapshot. */
function highestOffsetOf(
  topicId: string,
  partitions: number,
  endElsewhere: number,
  { cluster }: TieringContext,
): number {
  let highest = 0
  for (let index = 0; index < partitions; index++) {
    const end = cluster.partitions.findById(topicId, index)?.log.endOffset ?? endElsewhere
    highest = Math.max(highest, end - (end % OFFSET_STEP), cluster.metadata.gaps.endOf(topicId, index))
  }
  return highest
}

async function addGroups(snapshot: ClusterSnapshot, broker: TieringContext): Promise<void> {
  const leaders = new InterBrokerClient(broker.cluster)
  const log = broker.cluster.metadata.findTopic(GROUP_TOPIC)
  const coordinators = () => log?.partitions.map((_, index) => leaders.of(log, index)) ?? []
  const before = coordinators()
  let count = 0
  for (const nodeId of new Set(before)) {
    const listed = requireSuccess(await leaders.ask(nodeId, ListGroups, {})).groups
    const all = listed.toSorted((a, b) => (a.groupId < b.groupId ? -1 : 1))
    for (let at = 0; at < all.length; at += GROUPS_AT_ONCE) {
      if (count >= OFFSETS_MAX) {
        snapshot.leftOut.push(TOO_LARGE.offsets)
        return
      }
      for (const [isShare, some] of Map.groupBy(
        all.slice(at, at + GROUPS_AT_ONCE),
        one => one.groupType === 'share',
      )) {
        const groups = some.map(({ groupId }) => ({ groupId, topics: null }))
        count += isShare
          ? await addQueues(
              snapshot,
              await leaders.ask(nodeId, DescribeShareGroupOffsets, { groups }),
              broker,
            )
          : addOffsets(snapshot, await leaders.ask(nodeId, OffsetFetch, { groups }), broker)
      }
      await broker.backgroundWork.pause()
    }
  }
  if (coordinators().join() !== before.join()) throw new Error('a group coordinator changed')
}

/** Returns the number of added offsets. */
function addOffsets(
  { offsets }: ClusterSnapshot,
  { groups }: DecodedResponseOf<typeof OffsetFetch>,
  { cluster }: TieringContext,
): number {
  const before = offsets.length
  for (const found of groups)
    for (const { topicId, partitions } of requireSuccess(found).topics) {
      const topic = cluster.metadata.findTopicById(topicId)?.name
      for (const { partitionIndex: partition, committedOffset: offset, metadata } of partitions)
        if (topic !== undefined && offset >= 0)
          offsets.push({ group: found.groupId, topic, partition, offset, metadata: metadata ?? '' })
    }
  return offsets.length - before
}

/** Returns the number of added offsets and ranges. */
async function addQueues(
  { queues }: ClusterSnapshot,
  { groups }: DecodedResponseOf<typeof DescribeShareGroupOffsets>,
  { cluster, shareGroups, backgroundWork }: TieringContext,
): Promise<number> {
  let count = 0
  for (const { groupId, topics } of groups.map(requireSuccess))
    for (const { topicName: topic, topicId, partitions } of topics)
      for (const { partitionIndex: partition } of cluster.metadata.findTopicById(topicId) ? partitions : []) {
        const state = await shareGroups.states.peek({ groupId, topicId, partition })
        const { startOffset: offset, stateBatches } = state ?? { startOffset: NO_START, stateBatches: [] }
        queues.push({ group: groupId, topic, partition, offset, stateBatches })
        count += 1 + stateBatches.length
        await backgroundWork.pause()
      }
  return count
}

async function addSubscriptions(
  snapshot: ClusterSnapshot,
  { subscriptions, config }: TieringContext,
): Promise<void> {
  const saved = await subscriptions?.save(config.value('loggerhead.remote.copy.secrets.enable'))
  for (const one of saved?.subscriptions ?? []) snapshot.subscriptions.push(one)
  for (const text of saved?.leftOut ?? []) snapshot.leftOut.push(text)
}

async function addSettings(
  { settings, quotas }: ClusterSnapshot,
  { cluster: { metadata }, backgroundWork }: TieringContext,
): Promise<void> {
  // The other settings of brokers belong to their machines, or are secret.
  const defaults = [...metadata.configsOf(ConfigResourceCode.BROKER, '')].filter(([name]) =>
    Object.values(topicSettings).some(({ broker }) => broker === name),
  )
  if (defaults.length > 0) settings.push({ type: 'broker', name: '', configs: Object.fromEntries(defaults) })
  for (const [type, resourceType] of RESOURCES)
    for (const name of metadata.resourcesOf(resourceType)) {
      settings.push({ type, name, configs: Object.fromEntries(metadata.configsOf(resourceType, name)) })
      await backgroundWork.pause()
    }
  for (const { entity, values } of metadata.clientQuotas.all) {
    quotas.push({
      entity: Array.from(entity, ([type, name]) => ({ type, name })),
      values: Object.fromEntries(values),
    })
    await backgroundWork.pause()
  }
}

async function addSchemas(snapshot: ClusterSnapshot, broker: TieringContext): Promise<void> {
  if (!broker.cluster.metadata.findTopic(SCHEMAS_TOPIC)) return
  const topic = { name: SCHEMAS_TOPIC, configs: {} }
  const log = new PartitionSharedLog(topic, broker)
  const { topicId, offset: end } = (await log.readIndex()) ?? { topicId: '', offset: 0 }
  const newest = new Map<string, string>()
  let length = 0
  for (let offset = 0, edition: number | undefined; offset < end; await broker.backgroundWork.pause()) {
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
      snapshot.leftOut.push(TOO_LARGE.schemas)
      return
    }
    offset = part.end
  }
  for (const [key, value] of newest) snapshot.schemas.push({ key, value })
}

function addAccess(snapshot: ClusterSnapshot, { cluster, config }: TieringContext): void {
  const { credentials, acls, storeAccess, certificates } = cluster.metadata
  if (certificates.has('authority'))
    snapshot.leftOut.push("the cluster's certificate authority: clients must trust the new cluster's CA")
  if (!config.value('loggerhead.remote.copy.secrets.enable')) {
    if (storeAccess.isEnabled)
      snapshot.leftOut.push("the key-value store's roles, and its requirement to authenticate")
    if (credentials.count + acls.count > 0)
      snapshot.leftOut.push('users and ACLs, because loggerhead.remote.copy.secrets.enable was false')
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
