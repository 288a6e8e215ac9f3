/**
 * The names and the format of a cluster's snapshots. They have what a restore needs besides the records.
 *
 *     clusters/<cluster id>/<time>.<cluster UUID>.<id>           topics, groups, schemas, settings, users
 *                           <time>.<cluster UUID>.<id>.kv.<n>    a part of a snapshot of the key-value store
 *                           <time>.<cluster UUID>.<id>.kv        empty: "all parts are there"
 *
 * The id is `<version>-<random>`, as for a manifest. So a late request overwrites nothing, and a wrong clock
 * does not change the order of a cluster's snapshots.
 *
 * A cluster that replaces a lost one often has the same id and the same prefix. Its UUID is new, and a
 * cluster removes only objects with its own. `docs/formats/cluster-snapshot.md` describes the contents.
 */

import { listPages, type ObjectStore } from '../../base/objects/object-store.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { Acl } from '../../security/acl.ts'
import { openSealedFile, sealFile } from '../../storage/sealed-file.ts'

export interface SavedTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: number
  readonly replicationFactor: number
  /** An offset that one of its partitions had reached. Older snapshots have none. */
  readonly highestOffset?: number | undefined
  readonly configs: Readonly<Record<string, string>>
}

export interface SavedPosition {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export interface SavedOffset extends SavedPosition {
  readonly group: string
  readonly metadata: string
}

/**
 * The state of a share group in one partition. `offset` is its start offset, or −1 before the first fetch.
 */
export interface SavedQueue extends SavedPosition {
  readonly group: string
  readonly stateBatches: readonly Readonly<
    Record<'firstOffset' | 'lastOffset' | 'deliveryState' | 'deliveryCount', number>
  >[]
}

export interface SavedSubscription {
  readonly name: string
  readonly positions: readonly SavedPosition[]
  /** All else about it. Only the event bus reads this. */
  readonly fields: object
}

/** Of the type `broker`, there are only the defaults for topics that were set for all brokers. */
export interface SavedSettings {
  readonly type: 'broker' | 'group' | 'client-metrics'
  readonly name: string
  readonly configs: Readonly<Record<string, string>>
}

export interface SavedQuota {
  readonly entity: readonly { readonly type: string; readonly name: string | null }[]
  readonly values: Readonly<Record<string, number>>
}

/** A password as SCRAM stores it. The salt and the keys are in base64. */
export interface SavedCredential {
  readonly name: string
  readonly mechanism: number
  readonly iterations: number
  readonly salt: string
  readonly storedKey: string
  readonly serverKey: string
}

export interface ClusterSnapshot {
  readonly topics: SavedTopic[]
  /** The internal topics that exist. Their records are not in the store. */
  readonly internalTopics: Pick<SavedTopic, 'name' | 'topicId'>[]
  readonly offsets: SavedOffset[]
  readonly queues: SavedQueue[]
  readonly subscriptions: SavedSubscription[]
  readonly settings: SavedSettings[]
  readonly quotas: SavedQuota[]
  /** The newest record of each key of `_schemas`, in the order of the log. */
  readonly schemas: { readonly key: string; readonly value: string }[]
  readonly credentials: SavedCredential[]
  readonly acls: Acl[]
  /** The things that the cluster had and the snapshot lacks, in words for the report of a restore. */
  readonly leftOut: string[]
}

/** The name of an object below `clusters/`, with its parts. */
export interface SnapshotObject {
  readonly name: string
  readonly clusterUuid: string
  /** 0 for a name without an id, as early versions wrote them. */
  readonly version: number
  readonly timeMs: number
  readonly kind: 'cluster' | 'kv' | 'kv part'
}

const MAGIC = 'LHCS'
const VERSION = 1
const ENTRIES_PER_LINE = 500
const NAME = /\/(\d{4})(\d\d)(\d\dT\d\d)(\d\d)(\d\d)Z\.([\w-]{22})(?:\.(\d+)-[0-9a-f]+)?(\.kv(\.\d+)?)?$/

export function emptySnapshot(): ClusterSnapshot {
  return {
    topics: [],
    internalTopics: [],
    offsets: [],
    queues: [],
    subscriptions: [],
    settings: [],
    quotas: [],
    schemas: [],
    credentials: [],
    acls: [],
    leftOut: [],
  }
}

export function snapshotFolder(clusterId: string): string {
  return `clusters/${clusterId.replace(/[^\w-]/g, '_')}/`
}

export function snapshotName(clusterId: string, clusterUuid: string, timeMs: number, id: string): string {
  const time = new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, '')
  return `${snapshotFolder(clusterId)}${time}.${clusterUuid}.${id}`
}

/** Returns the name of a part. `name` is that of the empty object which says that all parts are there. */
export function kvPartName(name: string, index: number): string {
  return `${name}.${String(index).padStart(6, '0')}`
}

/** Returns the objects of snapshots below a prefix, cluster by cluster. The newest of each come first. */
export async function listClusterSnapshots(
  store: ObjectStore,
  prefix = 'clusters/',
): Promise<SnapshotObject[]> {
  const found: SnapshotObject[] = []
  for await (const page of listPages(store, prefix)) {
    for (const { name } of page) {
      const [, year, month, dayAndHour, minute, second, clusterUuid, version = 0, kv, part] =
        NAME.exec(name) ?? []
      if (clusterUuid === undefined) continue
      const timeMs = Date.parse(`${year}-${month}-${dayAndHour}:${minute}:${second}Z`)
      const kind = part ? 'kv part' : kv ? 'kv' : 'cluster'
      found.push({ name, clusterUuid, version: Number(version), timeMs, kind })
    }
  }
  found.sort((a, b) => b.version - a.version || b.timeMs - a.timeMs)
  const clusters = [...Map.groupBy(found, ({ clusterUuid }) => clusterUuid).values()]
  return clusters.sort(([a], [b]) => b!.timeMs - a!.timeMs).flat()
}

/** Returns the parts of a cluster's newest complete snapshot of the key-value store, in order. */
export async function findKvParts(
  store: ObjectStore,
  { name, clusterUuid }: SnapshotObject,
  beforeMs = Infinity,
) {
  const all = await listClusterSnapshots(store, name.slice(0, name.lastIndexOf('/') + 1))
  const newest = all.find(
    one => one.kind === 'kv' && one.clusterUuid === clusterUuid && one.timeMs < beforeMs,
  )
  if (!newest) return undefined
  return {
    timeMs: newest.timeMs,
    names: all.map(one => one.name).filter(one => one.startsWith(`${newest.name}.`)),
  }
}

/** Returns the file of a snapshot. Equal snapshots have equal bytes. */
export async function encodeClusterSnapshot(
  snapshot: ClusterSnapshot,
  budget: SchedulingGroup,
): Promise<Buffer> {
  const lines: Buffer[] = []
  for (const [list, entries] of Object.entries(snapshot)) {
    for (let at = 0; at < entries.length; at += ENTRIES_PER_LINE) {
      lines.push(Buffer.from(`${JSON.stringify([list, entries.slice(at, at + ENTRIES_PER_LINE)])}\n`))
      await budget.pause()
    }
  }
  return sealFile(MAGIC, VERSION, Buffer.concat(lines))
}

export async function readClusterSnapshot(store: ObjectStore, name: string): Promise<ClusterSnapshot> {
  const { body } = openSealedFile(MAGIC, VERSION, await store.get(name), `${store.url}/${name}`)
  const snapshot = emptySnapshot()
  for (const line of body.toString().split('\n').slice(0, -1)) {
    const [list, entries] = JSON.parse(line) as [keyof ClusterSnapshot, never[]]
    if (Object.hasOwn(snapshot, list)) snapshot[list].push(...entries)
  }
  return snapshot
}
