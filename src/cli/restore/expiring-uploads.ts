/** Finds the topics whose records in an object store would expire as soon as a cluster takes them over. */
import { EXPIRY_SETTINGS, type ExpiringTopic, findExpiring } from '../../backup/expired-records.ts'
import type { ObjectStore } from '../../base/objects/object-store.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { describeConfigs } from '../../client/admin/configs.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { createTopics } from '../../client/topics.ts'
import { isTiered, MOUNT_SOURCE } from '../../cluster/metadata/tier-table.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { topicSettings } from '../../settings/topic-settings.ts'
import { ifReadable, listStoredPartitions, newestManifest } from '../../tiering/format/catalog.ts'
import { type RemoteManifest, spansOf } from '../../tiering/format/manifest.ts'
import { topicPrefix } from '../../tiering/format/names.ts'
import { RemoteMetadataCache } from '../../tiering/format/remote-partition.ts'
import { changesToKeep, type RetentionConfigs, valuesByName } from '../../tiering/format/retention-configs.ts'
import type { PlannedTopic } from './plan.ts'

const REQUESTS_AT_ONCE = 8

/**
 * Checks the topics that a restore is about to create. `given` are the user's settings, and `brokerDefaults`
 * those that the cluster will get from a snapshot.
 */
export async function findExpiringAtRestore(
  client: KafkaClient,
  topics: readonly PlannedTopic[],
  given: ReadonlyMap<string, string>,
  brokerDefaults: Readonly<Record<string, string>>,
): Promise<ExpiringTopic[]> {
  const uploaded = topics.filter(one => one.uploaded.length > 0 && one.name !== SCHEMAS_TOPIC)
  const inherited = EXPIRY_SETTINGS.flatMap(key => {
    const value = brokerDefaults[topicSettings[key].broker!]
    return value === undefined ? [] : [[key, value] as const]
  })
  const found: ExpiringTopic[] = []
  await forEachConcurrently(
    REQUESTS_AT_ONCE,
    uploaded,
    async ({ name, configs, retention = [], uploaded }) => {
      const probe = { name, partitions: 1, replicationFactor: 1, configs: new Map() }
      const [validated] = await createTopics(client, [probe], { validateOnly: true })
      const defaults = Array.from(validated!.configs, ([key, value]) => [key, value ?? ''] as const)
      const chosen = { ...configs, ...Object.fromEntries(given) }
      const own = { ...Object.fromEntries([...defaults, ...inherited]), ...chosen }
      const effective = keepingAsMuch(own, { ...valuesByName(retention), ...chosen })
      const parts = uploaded.map(({ oldestMs }) => ({ retainedFromMs: oldestMs }))
      const expiring = findExpiring(name, effective, parts, client.clock.wall())
      if (expiring) found.push(expiring)
    },
  )
  return found.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** Checks the tiered topics of a copy. Without the store, all their records count as old. */
export async function findExpiringAtAdoption(
  client: KafkaClient,
  store: ObjectStore | undefined,
): Promise<ExpiringTopic[]> {
  const found: ExpiringTopic[] = []
  for (const { name, topicId } of await client.refresh(null)) {
    const described = await client.retry(() => describeConfigs(client, { type: 'topic', name }))
    const own = valuesByName(described)
    if (!isTiered(new Map(Object.entries(own))) || own[MOUNT_SOURCE]) continue
    const manifests = store ? await readManifests(store, name, topicId) : []
    const parts = store ? manifests.flatMap(one => spansOf(one).slice(0, 1)) : [{ retainedFromMs: 0 }]
    const configs = keepingAsMuch(own, valuesByName(manifests[0]?.retention ?? []))
    const expiring = findExpiring(name, configs, parts, client.clock.wall())
    if (expiring) found.push(expiring)
  }
  return found
}

/** Returns the settings with which a topic ends up, because it may not delete more than its original. */
function keepingAsMuch(own: RetentionConfigs, original: RetentionConfigs): RetentionConfigs {
  if (!EXPIRY_SETTINGS.every(name => name in own && name in original)) return own
  return { ...own, ...valuesByName(changesToKeep(own, original)) }
}

async function readManifests(store: ObjectStore, name: string, topicId: string): Promise<RemoteManifest[]> {
  const topic = { name, topicId, prefix: topicPrefix(name, topicId) }
  const manifests: RemoteManifest[] = []
  for (const { archive } of await listStoredPartitions(store, topic, new RemoteMetadataCache())) {
    // The adoption itself reports a manifest that cannot be read.
    const manifest = await ifReadable(newestManifest(archive))
    if (manifest) manifests.push(manifest)
  }
  return manifests
}
