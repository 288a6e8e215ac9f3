/**
 * Restores the topics of a lost cluster from its store, into a cluster that runs.
 *
 *     1. create the topics, with `loggerhead.remote.restore.source`       producers wait from here …
 *     2. schemas, and the settings and positions of groups
 *     3. copy the objects to the prefixes of the new topics (`copy-partition`)
 *     4. wait until the leaders have taken them over (`tiering/leader/take-over`)
 *     5. remove the setting, and let the offsets jump                     … to here
 *     6. users, access rules, subscriptions and quotas
 *
 * Invariants:
 * - The cluster and its store say how far an earlier run has come, so the next one goes on from there.
 * - A topic that exists without this setting is never changed, and neither is the source.
 * - A topic gets no record before its groups have their positions, so no early client can skip one.
 */
import { type ExpiryChoice, keptLines, settleExpiry } from '../../backup/expired-records.ts'
import { pause } from '../../base/clock.ts'
import type { ObjectStore } from '../../base/objects/object-store.ts'
import { forEachConcurrently, Semaphore } from '../../base/semaphore.ts'
import { type AdminConfigChange, alterConfigs, describeConfigs } from '../../client/admin/configs.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { findOffsets, OffsetSpec } from '../../client/offsets.ts'
import { createTopics, inheritedFactorOf, waitForMetadata } from '../../client/topics.ts'
import {
  isTiered,
  MOUNT_SOURCE,
  RESTORE_NEXT_OFFSET,
  RESTORE_SOURCE,
} from '../../cluster/metadata/tier-table.ts'
import { JUMP_OFFSETS_MIN } from '../../cluster/partitions/offset-jump.ts'
import { SCHEMAS_TOPIC } from '../../protocol/internal/topic-names.ts'
import { findBlobLog } from '../../services/catalogue.ts'
import { joinSpans, spansOf } from '../../tiering/format/manifest.ts'
import { topicPrefix } from '../../tiering/format/names.ts'
import { RemotePartition } from '../../tiering/format/remote-partition.ts'
import { changesToKeep, KEEP_ALL, valuesByName } from '../../tiering/format/retention-configs.ts'
import { InputError } from '../failure.ts'
import { bytesText, partitionsText, timeText } from '../output/table.ts'
import { copyPartition, PIECES_AT_ONCE } from './copy-partition.ts'
import { findExpiringAtRestore } from './expiring-uploads.ts'
import {
  type PlannedTopic,
  planRestore,
  type RestorePlanOptions,
  type RestoreReport,
  type RestoreSnapshot,
  restoredEndOf,
} from './plan.ts'
import { nextOffsetOf, RestoredPositions } from './positions.ts'
import {
  restoreAccess,
  restoreGroupPositions,
  restoreQuotas,
  restoreSchemas,
  restoreSettings,
  restoreSubscriptions,
} from './restore-state.ts'

export interface ClusterRestoreOptions extends RestorePlanOptions {
  readonly client: KafkaClient
  /** The store of the cluster that is being filled. It may be the same as `source`. */
  readonly target: ObjectStore
  /** Settings that the topics get in place of their own. */
  readonly configs?: ReadonlyMap<string, string>
  /** What happens to the records that retention would delete at once. Without it, they stop the restore. */
  readonly expired?: ExpiryChoice | undefined
  readonly replicationFactor?: number | undefined
  readonly onProgress?: (copiedBytes: number, totalBytes: number) => void
}

/** A topic that this run has created or goes on with. */
interface Filled extends PlannedTopic {
  readonly newId: string
  /** The end that each copied partition has once its leader is ready. */
  readonly ends: Map<number, number>
  /** The size of the copied partitions. */
  bytes: number
}

/**
 * What a snapshot lacks of each internal topic. Those of earlier versions have no queues or subscriptions.
 */
const NOT_SAVED: Readonly<Record<string, (snapshot: RestoreSnapshot) => string | false>> = {
  __transaction_state: () =>
    'transactional ids. A transaction near the end may be present in only some partitions',
  __share_group_state: ({ queues }) => queues.length === 0 && 'any share group offsets and settings',
  __push_state: ({ subscriptions }) => subscriptions.length === 0 && 'any event bus subscriptions',
}
const UNKNOWN_GROUPS =
  'a group without offsets skips the restored records by default, so set its offsets with loggerhead group ' +
  'seek'
/** They name the brokers of the lost cluster. */
const THROTTLES = ['leader.replication.throttled.replicas', 'follower.replication.throttled.replicas']
/** A topic with more partitions gets one line in the report. */
const LISTED_PARTITIONS_MAX = 12
const REQUESTS_AT_ONCE = 8
const POLL_MS = 500
/** Longer than a leader's longest back-off, and the election after it. */
const TAKE_OVER_MS = 90_000
const TOPIC_CHECK_MS = 10_000

export async function restoreCluster(
  options: ClusterRestoreOptions,
): Promise<RestoreReport & { snapshot: RestoreSnapshot | undefined }> {
  const { client, source, topics: words = [] } = options
  const report: RestoreReport = { restored: [], lost: [], notes: [], problems: [] }
  const own = new Map((await client.refresh(null)).map(({ name, topicId }) => [name, topicId]))
  const { snapshot, topics } = await planRestore(options, new Set(own.values()), report)
  if (!snapshot && topics.length + report.problems.length === 0)
    throw new InputError(`${source.url} contains no data from another cluster; see loggerhead remote list`)
  const isWhole = words.length === 0
  const fresh = options.undeletes ? [] : topics.filter(({ name }) => !own.has(name))
  const brokerDefaults = isWhole && snapshot?.settings.find(({ type }) => type === 'broker')?.configs
  const expiring = await findExpiringAtRestore(
    client,
    fresh,
    options.configs ?? new Map(),
    brokerDefaults || {},
  )
  const kept = settleExpiry(expiring, options.expired, options.configs)
  report.notes.push(...keptLines(kept))
  // Without these defaults, a topic could expire records that it had kept.
  if (snapshot && isWhole)
    await restoreSettings(
      client,
      snapshot.settings.filter(({ type }) => type !== 'group'),
      report,
    )
  const filled: Filled[] = []
  await forEachConcurrently(REQUESTS_AT_ONCE, topics, async planned => {
    const topic = { ...planned, configs: { ...planned.configs, ...kept.get(planned.name) } }
    const newId = await (own.has(topic.name)
      ? resumeTopic(topic, options, report)
      : createTopic(topic, nextOffsetOf(topic, snapshot, client.clock.wall()), options, report))
    if (newId === undefined) return
    await keepRetention(topic, client, report)
    filled.push({ ...topic, newId, ends: new Map(), bytes: 0 })
  })
  filled.sort((a, b) => (a.name < b.name ? -1 : 1))
  if (snapshot?.schemas.length) {
    if (topics.some(({ name }) => name === SCHEMAS_TOPIC)) await restoreSchemas(client, snapshot, report)
    else report.notes.push(`records may need the schemas; to restore them, add --topic ${SCHEMAS_TOPIC}`)
  }
  if (snapshot)
    await restoreGroupPositions(client, snapshot, new RestoredPositions(snapshot, filled), isWhole, report)
  const open = (some: readonly Filled[]) =>
    forEachConcurrently(REQUESTS_AT_ONCE, some, topic => openTopic(topic, options))
  await open(filled.filter(({ uploaded }) => uploaded.length === 0))
  await copyTopics(filled, options, report)
  const complete = filled.filter(({ ends, uploaded }) => ends.size === uploaded.length)
  await awaitLeaders(complete, options)
  await open(complete.filter(({ uploaded }) => uploaded.length > 0))
  for (const topic of complete) reportTopic(topic, report)
  if (snapshot) await restoreClients(client, snapshot, topics, isWhole, report)
  if (options.newName === undefined) report.lost.push(...lossesOf(snapshot, isWhole))
  return { ...report, snapshot }
}

/** Step 6. Rules and quotas come late, because they also apply to this client. */
async function restoreClients(
  client: KafkaClient,
  snapshot: RestoreSnapshot,
  topics: readonly PlannedTopic[],
  isWhole: boolean,
  report: RestoreReport,
): Promise<void> {
  const names = new Set(topics.map(({ name }) => name))
  const subscriptions = snapshot.subscriptions.filter(
    ({ positions }) => isWhole || (positions.length > 0 && positions.every(({ topic }) => names.has(topic))),
  )
  const read = new Set(subscriptions.flatMap(({ positions }) => positions.map(({ topic }) => topic)))
  const ready: PlannedTopic[] = []
  for (const topic of topics) if (read.has(topic.name) && (await hasRecords(client, topic))) ready.push(topic)
  if (isWhole) await restoreQuotas(client, snapshot, report)
  if (isWhole) await restoreAccess(client, snapshot, report)
  await restoreSubscriptions(client, subscriptions, new RestoredPositions(snapshot, ready), report)
}

/** Returns the id of a topic that exists, if an earlier run has left it unfinished. */
async function resumeTopic(topic: PlannedTopic, { client }: ClusterRestoreOptions, report: RestoreReport) {
  const { name, topicId } = topic
  const pending = await settingOf(client, name, RESTORE_SOURCE)
  if (pending ? pending.endsWith(topicId) : await settingOf(client, name, RESTORE_NEXT_OFFSET))
    return (await client.requireTopic(name)).topicId
  if (pending || !(await hasRecords(client, topic)))
    report.problems.push(
      `a different topic named ${name} already exists, perhaps created by a client; stop its clients, save ` +
        'any records it contains, delete it, and run this command again. To keep both, use --topic ' +
        `${topicId} --as NAME`,
    )
  else if (
    isClosedAtFirst(topic) &&
    !(await hasReached(client, name, [{ partition: 0, endOffset: JUMP_OFFSETS_MIN }]))
  )
    report.notes.push(
      `${name} was recreated, so its old settings are gone and its offsets have restarted. Its consumers ` +
        `may have skipped new records: stop them, and run loggerhead group seek GROUP --topics ${name} ` +
        '--to start',
    )
  else if (name !== SCHEMAS_TOPIC) report.notes.push(`${name} already exists, and was left unchanged`)
  return undefined
}

/** Returns the id of the new topic, or undefined if the cluster refuses it. */
async function createTopic(
  topic: PlannedTopic,
  nextOffset: number,
  options: ClusterRestoreOptions,
  report: RestoreReport,
) {
  const { client, source } = options
  const { name, topicId, partitions, uploaded } = topic
  // The settings that have deleted the records would delete them again.
  const keepsAll = options.undeletes && uploaded.length > 0
  if (keepsAll)
    report.notes.push(
      `${name} does not inherit retention or compaction; set them with loggerhead topic alter`,
    )
  const configs = new Map([
    ...Object.entries({ ...topic.configs, ...(keepsAll && KEEP_ALL) }),
    ...(name === SCHEMAS_TOPIC ? [] : (options.configs ?? [])),
  ])
  for (const throttle of THROTTLES) configs.delete(throttle)
  if (isClosedAtFirst(topic)) {
    configs.set(RESTORE_NEXT_OFFSET, String(nextOffset))
    configs.set(RESTORE_SOURCE, `${source.url}/${topicPrefix(topic.oldName ?? name, topicId).slice(0, -1)}`)
  }
  const replicationFactor =
    options.replicationFactor ?? (await inheritedFactorOf(client, name, topic.replicationFactor))
  const [created] = await createTopics(client, [{ name, partitions, replicationFactor, configs }])
  if (created!.error) {
    report.problems.push(`${name} could not be created: ${created!.error.message}`)
    return undefined
  }
  if (created!.replicationFactor < topic.replicationFactor)
    report.notes.push(
      `${name} had ${topic.replicationFactor} replicas, and now has ${created!.replicationFactor}`,
    )
  await waitForMetadata(client, [name], ({ errorCode }) => errorCode === 0)
  return (await client.requireTopic(name)).topicId
}

/** Sets what a topic has inherited in its old cluster, where the defaults of this one would delete more. */
async function keepRetention(
  { name, retention = [] }: PlannedTopic,
  client: KafkaClient,
  report: RestoreReport,
) {
  if (retention.length === 0) return
  const [resource, original] = [{ type: 'topic', name } as const, valuesByName(retention)]
  const present = await client.retry(() => describeConfigs(client, resource, Object.keys(original)))
  const chosen = valuesByName(present.filter(({ source }) => source === 'topic'))
  const changes = changesToKeep(valuesByName(present), { ...original, ...chosen })
  if (changes.length === 0) return
  await alterTopic(
    client,
    name,
    changes.map(one => ({ operation: 'set', ...one })),
  )
  const values = changes.map(one => `${one.name}=${one.value}`).join(' and ')
  report.notes.push(`${name} was given ${values}, because this cluster's defaults would delete more data`)
}

function alterTopic(client: KafkaClient, name: string, changes: readonly AdminConfigChange[]): Promise<void> {
  return client.retry(async () => {
    const error = await alterConfigs(client, { type: 'topic', name }, changes)
    if (error) throw error
  })
}

/** The command itself writes to `_schemas`, and a mount has the offsets of its source. */
function isClosedAtFirst({ name, configs }: PlannedTopic): boolean {
  return name !== SCHEMAS_TOPIC && !(MOUNT_SOURCE in configs)
}

async function settingOf(client: KafkaClient, topic: string, name: string): Promise<string | undefined> {
  const found = await client.retry(() => describeConfigs(client, { type: 'topic', name: topic }, [name]))
  return found[0]?.value ?? undefined
}

async function hasReached(
  client: KafkaClient,
  topic: string,
  ends: readonly { partition: number; endOffset: number }[],
): Promise<boolean> {
  const partitions = ends.map(({ partition }) => ({ topic, partition }))
  const found = await findOffsets(client, partitions, OffsetSpec.END)
  return found.every((end, at) => typeof end === 'number' && end >= ends[at]!.endOffset)
}

/** Returns whether a run has finished a topic. One that clients have filled instead lacks the jump. */
function hasRecords(client: KafkaClient, { name, uploaded }: PlannedTopic): Promise<boolean> {
  return hasReached(
    client,
    name,
    uploaded.map(one => ({ ...one, endOffset: one.endOffset + JUMP_OFFSETS_MIN })),
  )
}

async function copyTopics(
  topics: readonly Filled[],
  options: ClusterRestoreOptions,
  report: RestoreReport,
): Promise<void> {
  const { client, target, skipsDamage = false, undeletes = false, beforeMs } = options
  const all = topics.flatMap(topic => topic.uploaded.map(part => ({ topic, ...part })))
  const totalBytes = all.reduce((sum, { bytes }) => sum + bytes, 0)
  const slots = new Semaphore(PIECES_AT_ONCE)
  let copiedBytes = 0
  await forEachConcurrently(PIECES_AT_ONCE, all, async ({ topic, partition, archive: from, manifestId }) => {
    const { name, newId: topicId, partitions: partitionCount } = topic
    let checkAt = 0
    // Nobody would remove what is written long after the deletion of a topic.
    const requireTopic = async () => {
      checkAt = client.clock.mono() + TOPIC_CHECK_MS
      if ((await client.refresh([name]))[0]?.topicId !== topicId)
        throw new InputError(`${name} was deleted during its restore`)
    }
    const onCopied = async (bytes: number) => {
      copiedBytes += bytes
      options.onProgress?.(copiedBytes, Math.max(copiedBytes, totalBytes))
      if (client.clock.mono() >= checkAt) await requireTopic()
    }
    const configs = Object.entries(topic.configs).map(([name, value]) => ({ name, value }))
    const origin = {
      clusterId: client.view.clusterId ?? '',
      topic: name,
      topicId,
      partition,
      partitionCount,
      configs,
      retention: topic.retention ?? [],
    }
    const to = new RemotePartition(target, topicPrefix(name, topicId), partition, from.cache)
    const {
      manifest,
      damages,
      gaps = [],
    } = await copyPartition({
      from,
      to,
      manifestId,
      origin,
      skipsDamage,
      undeletes,
      followsSource: !undeletes && beforeMs === undefined,
      world: client,
      slots,
      onCopied,
    })
    if (manifest) topic.ends.set(partition, restoredEndOf(manifest) + manifest.transactions.length)
    if (manifest) topic.bytes += joinSpans(spansOf(manifest)).bytes
    for (const { startOffset, endOffset } of gaps)
      report.lost.push(
        `${name}-${partition} from offset ${startOffset} to ${endOffset - 1}: they were deleted before their upload`,
      )
    for (const { span, error } of damages) {
      const text = `${name}-${partition} from offset ${span.startOffset} to ${span.endOffset - 1}: ${error.message}`
      if (manifest) report.lost.push(text)
      else
        report.problems.push(
          `${name} remains unavailable because it is missing ${text}; to continue without these records, ` +
            'add --skip-damaged',
        )
    }
  })
}

async function awaitLeaders(
  topics: readonly Pick<Filled, 'name' | 'ends'>[],
  { client, target }: ClusterRestoreOptions,
): Promise<void> {
  for (const { name, ends } of topics) {
    const wanted = Array.from(ends, ([partition, endOffset]) => ({ partition, endOffset }))
    for (const deadline = client.clock.mono() + TAKE_OVER_MS; !(await hasReached(client, name, wanted));) {
      if (client.clock.mono() > deadline)
        throw new InputError(
          `the brokers have not taken over the copy of ${name} in ${target.url}; see their logs and health, and run this command again`,
        )
      await pause(client.clock, POLL_MS, 'await-take-over')
    }
  }
}

/** Step 5. The second setting goes only when no leader needs it any more. */
async function openTopic(topic: Filled, options: ClusterRestoreOptions): Promise<void> {
  if (!isClosedAtFirst(topic)) return
  const { name, partitions } = topic
  const { client } = options
  const remove = (setting: string) =>
    alterTopic(client, name, [{ operation: 'delete', name: setting, value: null }])
  const nextOffset = await settingOf(client, name, RESTORE_NEXT_OFFSET)
  await remove(RESTORE_SOURCE)
  if (nextOffset === undefined) return // an earlier version has begun this restore
  const ends = new Map(Array.from({ length: partitions }, (_, index) => [index, Number(nextOffset)]))
  await awaitLeaders([{ name, ends }], options)
  await remove(RESTORE_NEXT_OFFSET)
}

/** Reports what a topic has and lacks. */
function reportTopic(topic: Filled, report: RestoreReport): void {
  const { name, partitions, uploaded, configs } = topic
  if (name === SCHEMAS_TOPIC) return
  if (uploaded.length === 0) {
    const why = isTiered(new Map(Object.entries(configs))) ? 'none had been uploaded' : 'it was not tiered'
    if (MOUNT_SOURCE in configs) report.restored.push(`the mount ${name}`)
    else report.lost.push(`all records of ${name}, because ${why}; the topic was recreated empty`)
    return
  }
  report.restored.push(`${name}: ${partitionsText(partitions)}, ${bytesText(topic.bytes)}`)
  if (partitions > LISTED_PARTITIONS_MAX) {
    const oldestMs = uploaded.reduce((oldest, one) => Math.min(oldest, one.writtenAtMs), Infinity)
    const without = partitions > uploaded.length ? `; ${partitions - uploaded.length} have none` : ''
    report.lost.push(
      `any records of ${name} after the last upload of each partition, the oldest at ${timeText(oldestMs)}${without}; see loggerhead remote list`,
    )
    return
  }
  const byIndex = new Map(uploaded.map(one => [one.partition, one]))
  for (let index = 0; index < partitions; index++) {
    const one = byIndex.get(index)
    const place = one
      ? `from offset ${one.endOffset} onwards; its last upload was at ${timeText(one.writtenAtMs)}`
      : 'at all, because it has no upload'
    report.lost.push(`any records of ${name}-${index} ${place}`)
  }
}

function lossesOf(snapshot: RestoreSnapshot | undefined, isWhole: boolean): string[] {
  if (!isWhole)
    return [
      snapshot
        ? `the progress of groups in these topics since ${timeText(snapshot.timeMs)}; ${UNKNOWN_GROUPS}`
        : `the offsets of groups in these topics, because no snapshot contains them; ${UNKNOWN_GROUPS}`,
    ]
  if (!snapshot)
    return [
      `groups, subscriptions, schemas, users and topics without tiering, because no snapshot was found; ${UNKNOWN_GROUPS}`,
    ]
  const changes = `changes to groups, subscriptions, schemas and topics since ${timeText(snapshot.timeMs)}; ${UNKNOWN_GROUPS}`
  const internal = snapshot.internalTopics.flatMap(({ name }) => {
    const log = findBlobLog(name)
    return log ? `the ${log.title}, with its contents` : NOT_SAVED[name]?.(snapshot) || []
  })
  return [
    changes,
    ...snapshot.leftOut,
    ...internal,
    'any delegation tokens, access keys, and broker settings other than topic defaults',
  ]
}
