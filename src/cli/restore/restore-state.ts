/**
 * Restores the parts of a cluster's snapshot that are not topics: schemas, settings, groups, users, rules,
 * subscriptions and quotas.
 *
 * Invariant: each function only adds what the cluster lacks. So it can run again. It replaces only a position
 * that is behind the saved one, which a client has stored while its topic was still empty.
 */

import { jumpFrom } from '../../base/counter-jump.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { createAcls } from '../../client/admin/acls.ts'
import { alterConfigs, describeConfigs } from '../../client/admin/configs.ts'
import { alterQuotas, type EntityPart, findQuotas } from '../../client/admin/quotas.ts'
import { listUsers, setCredential } from '../../client/admin/users.ts'
import { errorOf } from '../../client/error-response.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { readBounds } from '../../client/offsets.ts'
import { PartitionFetcher } from '../../client/partition-fetcher.ts'
import { Producer } from '../../client/producer.ts'
import { alterShareOffsets, fetchShareOffsets } from '../../client/share/share-offsets.ts'
import { topicPartitionKey } from '../../client/topic-partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { RestoreSubscription } from '../../protocol/messages/restore-subscription.ts'
import { parseFields, registryRecords, registryValues } from '../../services/registry/state/records.ts'
import type {
  ClusterSnapshot,
  SavedPosition,
  SavedSettings,
  SavedSubscription,
} from '../../tiering/format/cluster-snapshot.ts'
import { InputError } from '../failure.ts'
import { namesText } from '../output/table.ts'
import type { RestoreReport } from './plan.ts'
import type { RestoredPositions } from './positions.ts'

const GROUPS_AT_ONCE = 8
/** `source` is that of a value which was set for such a resource itself. */
const SETTINGS = {
  broker: { title: 'all topics', source: 'all brokers' },
  group: { title: 'groups', source: 'group' },
  'client-metrics': { title: 'client metrics', source: 'client metrics' },
} as const
const IDS_KEY = registryRecords.ids(new Map()).key

/** Fills `_schemas`, which must exist. Leaves it alone if it has anything that the snapshot lacks. */
export async function restoreSchemas(
  client: KafkaClient,
  snapshot: ClusterSnapshot,
  report: RestoreReport,
): Promise<void> {
  const saved = new Map(snapshot.schemas.map(({ key, value }) => [key, value]))
  // Records may name schemas that were registered after the snapshot. No new schema may get their ids.
  const ids = new Map(registryValues.ids(parseFields(saved.get(IDS_KEY) ?? '{"ids":{}}')))
  ids.set('*', jumpFrom(Math.max(0, ...ids.values()), client.clock.wall(), 1))
  saved.delete(IDS_KEY)
  const missing = new Map([[IDS_KEY, registryRecords.ids(ids).value!], ...saved])
  const [bounds] = await readBounds(client, [{ topic: SCHEMAS_TOPIC, partition: 0 }])
  let hasOthers = false
  for await (const batch of new PartitionFetcher(client, [
    { ...bounds!, offset: bounds!.start, endOffset: bounds!.end },
  ]).batches())
    for (const record of batch.records) {
      const key = String(record.key)
      if (key === IDS_KEY || saved.get(key) === record.value?.toString()) missing.delete(key)
      else hasOthers = true
    }
  if (hasOthers && missing.size > 0) {
    report.problems.push(
      `the registry already contains other schemas; delete ${SCHEMAS_TOPIC} to restore those in the snapshot`,
    )
    return
  }
  const producer = new Producer(client)
  const rest = { headers: [], timestamp: client.clock.wall(), partition: 0 }
  for (const [key, value] of missing)
    await producer.send(SCHEMAS_TOPIC, { key: Buffer.from(key), value: Buffer.from(value), ...rest })
  await producer.flush()
  report.restored.push('the schemas')
}

export async function restoreSettings(
  client: KafkaClient,
  all: readonly SavedSettings[],
  report: RestoreReport,
): Promise<void> {
  await forEachConcurrently(GROUPS_AT_ONCE, all, async ({ configs, ...resource }) => {
    const { title, source } = SETTINGS[resource.type]
    const present = await client.retry(() => describeConfigs(client, resource))
    const changes = Object.entries(configs)
      .filter(([name]) => !present.some(one => one.name === name && one.source === source))
      .map(([name, value]) => ({ operation: 'set' as const, name, value }))
    if (changes.length === 0 || !(await alterConfigs(client, resource, changes))) return
    // One value that this cluster refuses must not keep out the others.
    for (const change of changes) {
      const error = await alterConfigs(client, resource, [change])
      if (error) report.problems.push(`${change.name} of ${resource.name || title}: ${error.message}`)
    }
  })
  for (const type of new Set(all.map(one => one.type)))
    report.restored.push(`the settings of ${SETTINGS[type].title}`)
}

/**
 * Gives consumer groups and share groups their settings and positions. Their topics must have no new records
 * yet.
 */
export async function restoreGroupPositions(
  client: KafkaClient,
  { offsets, queues, settings }: ClusterSnapshot,
  positions: RestoredPositions,
  isWhole: boolean,
  report: RestoreReport,
): Promise<void> {
  const readers = new Set([...offsets, ...queues].flatMap(one => (positions.has(one.topic) ? one.group : [])))
  const ofGroups = settings.filter(({ type, name }) => type === 'group' && (isWhole || readers.has(name)))
  await restoreSettings(client, ofGroups, report)
  const restoreEach = async <
    Saved extends SavedPosition & { group: string; stateBatches?: readonly unknown[] },
  >(
    all: readonly Saved[],
    fit: (group: string, saved: readonly Saved[]) => Saved[],
    fetch: (client: KafkaClient, group: string) => Promise<SavedPosition[]>,
    store: (client: KafkaClient, group: string, lacking: Saved[]) => Promise<unknown>,
  ) => {
    const groups = Array.from(
      Map.groupBy(all, one => one.group),
      ([group, saved]) => ({ group, wanted: fit(group, saved) }),
    ).filter(({ wanted }) => wanted.length > 0)
    await forEachConcurrently(GROUPS_AT_ONCE, groups, async ({ group, wanted }) => {
      const present = new Map((await fetch(client, group)).map(one => [topicPartitionKey(one), one.offset]))
      // An equal start offset does not tell whether the state above it is there.
      const lacking = wanted.filter(
        one => (present.get(topicPartitionKey(one)) ?? -1) < one.offset + (one.stateBatches?.length ? 1 : 0),
      )
      if (lacking.length > 0) await store(client, group, lacking).catch(error => explain(group, error))
    })
    return groups.map(({ group }) => group)
  }
  const groups = [
    ...(await restoreEach(offsets, positions.fitOffsets.bind(positions), fetchCommitted, commitOffsets)),
    ...(await restoreEach(queues, positions.fitQueues.bind(positions), fetchShareOffsets, alterShareOffsets)),
  ]
  if (groups.length > 0) report.restored.push(`the offsets of the groups ${namesText(groups)}`)
  report.notes.push(...positions.notes)
}

function explain(group: string, error: unknown): never {
  if (!(error instanceof KafkaError) || !['UNKNOWN_MEMBER_ID', 'NON_EMPTY_GROUP'].includes(error.error))
    throw error
  throw new InputError(
    `group ${group} has members, so its offsets cannot be restored; stop them, and run this command again`,
  )
}

/** Creates the subscriptions whose topics are all among `positions`. Their users should be there already. */
export async function restoreSubscriptions(
  client: KafkaClient,
  all: readonly SavedSubscription[],
  positions: RestoredPositions,
  report: RestoreReport,
): Promise<void> {
  for (const saved of all) {
    const { name } = saved
    const lacking = saved.positions.find(({ topic }) => !positions.has(topic))
    if (lacking) {
      report.problems.push(`the subscription ${name}: it also requires the topic ${lacking.topic}`)
      continue
    }
    const subscription = JSON.stringify({ ...saved, positions: positions.fit(name, saved.positions) })
    const { errorCode, errorMessage, outcome } = await client.ask(RestoreSubscription, { subscription })
    const error = errorOf(errorCode, errorMessage)
    report[error ? 'problems' : 'restored'].push(`the subscription ${name}: ${error?.message ?? outcome}`)
  }
}

export async function restoreQuotas(
  client: KafkaClient,
  { quotas }: ClusterSnapshot,
  report: RestoreReport,
): Promise<void> {
  if (quotas.length === 0) return
  const nameOf = (entity: readonly EntityPart[]) =>
    entity
      .map(({ type, name }) => `${type} ${JSON.stringify(name)}`)
      .sort()
      .join(', ')
  const present = new Map(
    (await findQuotas(client, [])).map(({ entity, values }) => [nameOf(entity), values]),
  )
  await forEachConcurrently(GROUPS_AT_ONCE, quotas, async ({ entity, values }) => {
    const lacking = Object.entries(values).filter(([key]) => !present.get(nameOf(entity))?.has(key))
    const error = lacking.length > 0 && (await alterQuotas(client, entity, new Map(lacking)))
    if (error) report.problems.push(`the quotas of ${nameOf(entity)}: ${error.message}`)
  })
  report.restored.push('the quotas')
}

export async function restoreAccess(
  client: KafkaClient,
  { credentials, acls }: ClusterSnapshot,
  report: RestoreReport,
): Promise<void> {
  const present = new Set(credentials.length > 0 ? (await listUsers(client)).map(({ name }) => name) : [])
  for (const [name, saved] of Map.groupBy(credentials, one => one.name)) {
    if (present.has(name)) report.notes.push(`user ${name} already exists, and keeps its password`)
    for (const { mechanism, iterations, salt, storedKey, serverKey } of present.has(name) ? [] : saved) {
      const keys = Buffer.concat([storedKey, serverKey].map(key => Buffer.from(key, 'base64')))
      const error = await setCredential(client, {
        name,
        mechanism,
        iterations,
        salt: Buffer.from(salt, 'base64'),
        keys,
      })
      if (error) throw error
    }
  }
  if (credentials.length > 0) report.restored.push('the users')
  if (acls.length === 0) return
  // One request has all rules, because some of them alone could lock this client out.
  const error = (await createAcls(client, acls)).find(Boolean)
  if (error) report.problems.push(`ACLs were rejected: ${error.message}`)
  else report.restored.push('the ACLs')
}
