/**
 * Decides what a restore brings back: which snapshot counts, and which folder of the store has each topic.
 *
 * A store may have several clusters, among them the one that is being filled, and several topics with one
 * name. Where it is not clear which is meant, the user must choose. Planning changes nothing.
 */
import { CorruptionError } from '../../base/disk.ts'
import { isObjectMissing, type ObjectStore } from '../../base/objects/object-store.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { isTiered, RESTORE_NEXT_OFFSET, RESTORE_SOURCE } from '../../cluster/metadata/tier-table.ts'
import {
  listStoredPartitions,
  listStoredTopics,
  newestManifest,
  type StoredTopic,
} from '../../tiering/format/catalog.ts'
import {
  type ClusterSnapshot,
  listClusterSnapshots,
  readClusterSnapshot,
  type SavedTopic,
  type SnapshotObject,
} from '../../tiering/format/cluster-snapshot.ts'
import { joinSpans, type RemoteManifest, spansOf } from '../../tiering/format/manifest.ts'
import { hasOnlyLateMarks, listMarks } from '../../tiering/format/marks.ts'
import { topicPrefix, versionOfId } from '../../tiering/format/names.ts'
import { RemoteMetadataCache, type RemotePartition } from '../../tiering/format/remote-partition.ts'
import { valuesByName } from '../../tiering/format/retention-configs.ts'
import { InputError } from '../failure.ts'
import { timeText } from '../output/table.ts'

export interface RestorePlanOptions {
  readonly source: ObjectStore
  /** The names or ids of the topics. Without any, the whole cluster is restored. */
  readonly topics?: readonly string[]
  /** The name of the snapshot. It is needed if the store has several clusters. */
  readonly snapshot?: string | undefined
  /** Whether records in missing or damaged objects are given up. Otherwise their topic stays unfinished. */
  readonly skipsDamage?: boolean | undefined
  /** Whether records return that wait for their deletion from the store. */
  readonly undeletes?: boolean | undefined
  /** The name that the only topic gets. It is then a copy of the records, and its source may be in use. */
  readonly newName?: string | undefined
  /** Manifests and snapshots from this time on are ignored. */
  readonly beforeMs?: number | undefined
}

/** The outcome of a restore, as sentences. Another run may solve `problems`; what is `lost` stays so. */
export type RestoreReport = Record<'restored' | 'lost' | 'notes' | 'problems', string[]>

export interface PlannedPartition {
  readonly partition: number
  readonly archive: RemotePartition
  readonly manifestId: string
  /** No restored record is below it. */
  readonly startOffset: number
  readonly endOffset: number
  readonly bytes: number
  readonly writtenAtMs: number
  /** The time from which the retention of its oldest records counts. */
  readonly oldestMs: number
}

export interface PlannedTopic extends SavedTopic {
  /** The partitions that have a manifest. */
  readonly uploaded: readonly PlannedPartition[]
  /** The time of the newest of them. */
  readonly writtenAtMs: number
  /** The retention and compaction that were in force at that time. */
  readonly retention?: RemoteManifest['retention']
  /** Whether the topic was deleted, or its tiering switched off, so that its objects wait for their purge. */
  readonly isDeleted?: boolean
  /** Its name in the store, if it gets another one. */
  readonly oldName?: string
}

export type RestoreSnapshot = ClusterSnapshot & SnapshotObject

const REQUESTS_AT_ONCE = 8

/** `ownIds` are the ids of the topics in the cluster that is being filled. */
export async function planRestore(
  options: RestorePlanOptions,
  ownIds: ReadonlySet<string>,
  report: RestoreReport,
) {
  const { source, topics: words = [], newName } = options
  const isCopy = newName !== undefined
  const isNamed = ({ name, topicId }: Pick<StoredTopic, 'name' | 'topicId'>) =>
    words.some(word => word === topicId || topicPrefix(word, topicId) === topicPrefix(name, topicId))
  const isWanted = (topic: SavedTopic) => words.length === 0 || isNamed(topic)
  const listed = isCopy ? [] : (await listClusterSnapshots(source)).filter(({ kind }) => kind === 'cluster')
  const candidates = listed.filter(({ timeMs }) => timeMs < (options.beforeMs ?? Infinity))
  const clusters = isCopy ? [] : await findClusters(candidates, options, ownIds, report)
  const newest = chooseSnapshot(
    clusters.filter(one => words.length === 0 || one.topics.some(isNamed)),
    options,
  )
  const all = await listStoredTopics(source)
  const deleted = all.filter(one => !isCopy && isNamed(one) && !ownIds.has(one.topicId))
  const snapshot = newest ?? (await findBeforeDeletion(deleted, candidates, options, report))
  if (snapshot) requireUnambiguousTime(snapshot, listed, options)
  const saved = new Map(snapshot?.topics.filter(isWanted).map(topic => [topic.topicId, topic]))
  const foreignIds = new Set(clusters.flatMap(one => (one === snapshot ? [] : idsOf(one))))
  const found = new Map<string, PlannedTopic>()
  for (const topic of saved.values()) found.set(topic.topicId, { ...topic, uploaded: [], writtenAtMs: 0 })
  const cache = new RemoteMetadataCache()
  await forEachConcurrently(REQUESTS_AT_ONCE, all, async stored => {
    const { topicId } = stored
    const isLeftOut =
      (ownIds.has(topicId) && !isCopy) || foreignIds.has(topicId) || (words.length > 0 && !isNamed(stored))
    if (isLeftOut && !saved.has(topicId) && !words.includes(topicId)) return
    const topic = await readTopic(
      stored,
      { ...options, cache, saved: saved.get(topicId), savedAtMs: snapshot?.timeMs ?? 0 },
      report,
    )
    if (!topic) return
    if (saved.has(topicId) || words.includes(topicId) || topic.writtenAtMs >= (newest?.timeMs ?? 0))
      found.set(topicId, topic)
    else
      report.notes.push(
        `an older ${topic.name} is not in the snapshot, and was skipped; to restore it, add --topic ` +
          `${topicId}`,
      )
  })
  const unknown = words.find(
    word => ![...found.values()].some(one => word === one.name || word === one.topicId),
  )
  if (unknown)
    throw new InputError(
      `${source.url} has no topic ${unknown} to restore; see loggerhead remote list. A topic that exists ` +
        'in this cluster requires --as',
    )
  const topics = [...Map.groupBy(found.values(), one => one.name).values()].flatMap(same =>
    chooseTopic(
      isCopy || (words.length > 0 && isNewestDeleted(same)) ? same : withoutReplaced(same, report),
      report,
    ),
  )
  return {
    snapshot,
    topics: isCopy ? topics.map(one => ({ ...one, name: newName, oldName: one.name })) : topics,
  }
}

/** Returns the newest snapshot of each other cluster, or for one of them the snapshot that the user names. */
async function findClusters(
  candidates: readonly SnapshotObject[],
  options: RestorePlanOptions,
  ownIds: ReadonlySet<string>,
  report: RestoreReport,
) {
  const { source, snapshot: wanted } = options
  const named = candidates.find(({ name }) => name === wanted)
  if (wanted !== undefined && !named) throw new InputError(`${source.url} has no snapshot ${wanted}`)
  const clusters: RestoreSnapshot[] = []
  const seen = new Set(ownIds)
  for (const object of named ? [named, ...candidates] : candidates) {
    if (seen.has(object.clusterUuid)) continue
    try {
      const snapshot = { ...(await readClusterSnapshot(source, object.name)), ...object }
      // Growing from one broker and a forced recovery give a cluster a new UUID, but keep its topic ids.
      // A snapshot without topics is most likely that of the new cluster, which has only its first users.
      const ids = idsOf(snapshot)
      if (object === named || (ids.length > 0 && !ids.some(id => seen.has(id)))) clusters.push(snapshot)
      for (const id of [object.clusterUuid, ...ids]) seen.add(id)
    } catch (error) {
      if (!isObjectDamage(error) || object === named) throw error
      report.notes.push(`a snapshot was skipped: ${error.message}`)
    }
  }
  return clusters
}

/**
 * Returns the newest of the snapshots that have most of these topics, reduced to them and their groups. The
 * deletion of a topic also deletes the positions in it, and a group without one would skip its records.
 */
async function findBeforeDeletion(
  deleted: readonly StoredTopic[],
  candidates: readonly SnapshotObject[],
  options: RestorePlanOptions,
  report: RestoreReport,
) {
  const ids = new Set(deleted.map(({ topicId }) => topicId))
  let best: RestoreSnapshot | undefined
  for (const object of ids.size > 0 ? candidates : []) {
    try {
      const snapshot = await readClusterSnapshot(options.source, object.name)
      const topics = snapshot.topics.filter(({ topicId }) => ids.has(topicId))
      if (topics.length > (best?.topics.length ?? 0))
        best = { ...snapshot, ...object, topics, schemas: [], subscriptions: [] }
      if (topics.length === ids.size) break
    } catch (error) {
      if (!isObjectDamage(error)) throw error
      report.notes.push(`a snapshot that may contain newer offsets was skipped: ${error.message}`)
    }
  }
  return best
}

/** If an older snapshot has a later time, nothing tells which of the two clocks was wrong. */
function requireUnambiguousTime(
  chosen: RestoreSnapshot,
  listed: readonly SnapshotObject[],
  { beforeMs, snapshot }: RestorePlanOptions,
) {
  if (beforeMs === undefined || snapshot !== undefined) return
  const own = listed.filter(({ clusterUuid }) => clusterUuid === chosen.clusterUuid)
  if (!own.some(({ version, timeMs }) => version < chosen.version && timeMs >= beforeMs)) return
  const lines = own.filter(({ timeMs }) => timeMs < beforeMs).map(({ name }) => `\n  --snapshot ${name}`)
  throw new InputError(
    `a clock was wrong, so ${chosen.name} may be newer than ${timeText(beforeMs)}; choose a snapshot (newest first):${lines.join('')}`,
  )
}

function idsOf({ topics, internalTopics }: ClusterSnapshot): string[] {
  return [...topics, ...internalTopics].map(({ topicId }) => topicId)
}

function chooseSnapshot(
  clusters: readonly RestoreSnapshot[],
  { source, snapshot: wanted }: RestorePlanOptions,
): RestoreSnapshot | undefined {
  if (wanted !== undefined) return clusters.find(({ name }) => name === wanted)
  if (clusters.length <= 1) return clusters[0]
  const lines = clusters.map(
    one => `\n  --snapshot ${one.name}  (${timeText(one.timeMs)}, topics: ${one.topics.length})`,
  )
  throw new InputError(`${source.url} contains several clusters; choose one:${lines.join('')}`)
}

/** A restored topic that is deleted later has the name of its source, which lacks all newer records. */
function isNewestDeleted(same: readonly PlannedTopic[]): boolean {
  const uploaded = same.filter(one => one.uploaded.length > 0).sort((a, b) => b.writtenAtMs - a.writtenAtMs)
  return uploaded.length > 1 && uploaded[0]!.isDeleted === true
}

/** Leaves out the deleted topics whose name another one has taken. */
function withoutReplaced(same: readonly PlannedTopic[], report: RestoreReport): readonly PlannedTopic[] {
  const alive = same.filter(({ isDeleted }) => !isDeleted)
  for (const { name, topicId } of same.filter(({ isDeleted }) => isDeleted))
    report.notes.push(
      alive.length > 0
        ? `a deleted ${name} was skipped; to restore it, add --topic ${topicId} --as NAME`
        : `${name} had been deleted, or its tiering disabled; it is restored as of its last upload`,
    )
  return alive.length > 0 ? alive : same
}

function chooseTopic(same: readonly PlannedTopic[], report: RestoreReport): PlannedTopic[] {
  const uploaded = same.filter(one => one.uploaded.length > 0)
  const topic = uploaded[0] ?? same[0]!
  const origin = topic.configs[RESTORE_SOURCE]
  if (uploaded.length > 1) {
    const choices = uploaded.map(
      one =>
        `--topic ${one.topicId} (written ${timeText(one.writtenAtMs)}${one.isDeleted ? ', then deleted' : ''})`,
    )
    report.problems.push(
      `the store contains several topics named ${topic.name}; choose ${choices.join(' or ')}`,
    )
  } else if (origin)
    report.problems.push(`${topic.name} was itself being restored; restore it from ${origin}`)
  else return [topic]
  return []
}

/** Returns undefined if no partition has a manifest. The newest description of the topic counts. */
async function readTopic(
  stored: StoredTopic,
  options: RestorePlanOptions & {
    cache: RemoteMetadataCache
    saved: SavedTopic | undefined
    savedAtMs: number
  },
  report: RestoreReport,
): Promise<PlannedTopic | undefined> {
  const { source, cache, saved, savedAtMs, beforeMs } = options
  const uploaded: PlannedPartition[] = []
  const mayBePurged = savedAtMs > 0 && !isTiered(new Map(Object.entries(saved?.configs ?? {})))
  let newest: RemoteManifest | undefined
  await forEachConcurrently(
    REQUESTS_AT_ONCE,
    await listStoredPartitions(source, stored, cache),
    async ({ partition, archive }) => {
      let manifest = await newestManifest(archive).catch(async error => {
        if (!isObjectDamage(error)) throw error
        if (mayBePurged && (await hasOnlyLateMarks(archive)))
          return void report.notes.push(
            `${stored.name}-${partition} contains only the remains of a deleted history`,
          )
        if (!options.skipsDamage)
          throw new InputError(`${error.message}; to use an older manifest, add --skip-damaged`)
        report.lost.push(`the last uploads of ${stored.name}-${partition}: ${error.message}`)
        return newestIntact(archive)
      })
      if (manifest && beforeMs !== undefined) {
        manifest = await newestIntact(archive, beforeMs)
        if (!manifest)
          report.lost.push(
            `${stored.name}-${partition}: the store has no manifest from before ${timeText(beforeMs)}`,
          )
      }
      if (!manifest) return
      const { id: manifestId, writtenAtMs } = manifest
      const spans = spansOf(manifest)
      const [endOffset, oldestMs] = [restoredEndOf(manifest), spans[0]?.retainedFromMs ?? Infinity]
      uploaded.push({
        partition,
        archive,
        manifestId,
        startOffset: options.undeletes ? 0 : manifest.startOffset,
        endOffset,
        bytes: joinSpans(spans).bytes,
        writtenAtMs,
        oldestMs,
      })
      if (writtenAtMs >= (newest?.writtenAtMs ?? 0)) newest = manifest
    },
  )
  if (!newest) return undefined
  const { topic: name, writtenAtMs, partitionCount } = newest
  const own = valuesByName(newest.configs)
  // A restore writes manifests too, so their time says nothing about a snapshot that was taken during one.
  const isSavedNewer =
    saved && (RESTORE_SOURCE in saved.configs ? !hasJumped(saved, uploaded) : savedAtMs > writtenAtMs)
  const { archive, manifestId } = uploaded[0]!
  return {
    name,
    isDeleted: (await listMarks(archive, versionOfId(manifestId))).purged.includes(manifestId),
    topicId: stored.topicId,
    partitions: Math.max(partitionCount, saved?.partitions ?? 0),
    replicationFactor: saved?.replicationFactor ?? -1,
    highestOffset: saved?.highestOffset,
    configs: { ...(isSavedNewer ? saved.configs : own), 'remote.storage.enable': 'true' },
    retention: newest.retention,
    uploaded: uploaded.sort((a, b) => a.partition - b.partition),
    writtenAtMs,
  }
}

/** Returns whether a topic's restore has ended since the snapshot. Its last step lets the offsets jump. */
function hasJumped({ configs }: SavedTopic, uploaded: readonly PlannedPartition[]): boolean {
  return uploaded.some(({ endOffset }) => endOffset >= Number(configs[RESTORE_NEXT_OFFSET]))
}

async function newestIntact(
  archive: RemotePartition,
  beforeMs = Infinity,
): Promise<RemoteManifest | undefined> {
  for (const id of (await listMarks(archive)).ids) {
    const manifest = await archive
      .manifest(id)
      .catch(error => (isObjectDamage(error) ? undefined : Promise.reject(error)))
    if (manifest && manifest.writtenAtMs < beforeMs) return manifest
  }
  return undefined
}

/** Returns the offset after the uploaded and the deleted records. */
export function restoredEndOf({ startOffset, endOffset }: RemoteManifest): number {
  return Math.max(startOffset, endOffset)
}

export function isObjectDamage(error: unknown): error is Error {
  return isObjectMissing(error) || error instanceof CorruptionError
}
