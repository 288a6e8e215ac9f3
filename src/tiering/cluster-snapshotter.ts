/**
 * Lets the controller write snapshots of the cluster and of its key-value store to the remote store.
 *
 * Invariants:
 * - A snapshot that equals the one before is not written, nor is the first one of an empty cluster.
 * - Older snapshots go one delete delay after newer ones have replaced them, and only if they have this
 *   cluster's UUID.
 */

import type { ObjectStore } from '../base/objects/object-store.ts'
import type { Random } from '../base/random.ts'
import { KV_TOPIC } from '../protocol/internal/topic-names.ts'
import {
  encodeClusterSnapshot,
  kvPartName,
  listClusterSnapshots,
  type SnapshotObject,
  snapshotFolder,
  snapshotName,
} from './format/cluster-snapshot.ts'
import type { DeleteDelay } from './format/delete-delay.ts'
import { newObjectId } from './format/names.ts'
import { TOO_LARGE, takeSnapshot } from './take-snapshot.ts'
import type { TieringContext } from './tiering-context.ts'

const SNAPSHOTS_KEPT = 6
const KV_SNAPSHOTS_KEPT = 2
const KV_PART_BYTES = 8 << 20
/** Time before the first snapshot, and after a failure. A new controller also notices its duty within it. */
const CHECK_MS = 30_000
/** One attempt may fail only because a coordinator is moving, and that needs no alert. */
const FAILURES_TOLERATED = 1

export interface ClusterSnapshotterOptions {
  readonly broker: TieringContext
  /** Returns the store, or undefined while this cluster must not write to it. */
  readonly writableStore: () => ObjectStore | undefined
  readonly delay: DeleteDelay
}

export class ClusterSnapshotter {
  readonly #options: ClusterSnapshotterOptions
  readonly #random: Random
  readonly #closing = new AbortController()
  #dueAt = 0
  /** The version of the key-value store, with its users and roles, that this broker has written last. */
  #kvVersion = ''
  /** The attempts that have failed in a row, and the error of the last one. */
  #failed: { count: number; problem: string } | undefined
  /** What did not fit into the last snapshot. */
  #excess: string[] = []

  constructor(options: ClusterSnapshotterOptions) {
    this.#options = options
    this.#random = options.broker.random.fork('snapshots')
    const { config, tasks, logger } = options.broker
    const intervalMs = config.value('loggerhead.remote.snapshot.interval.ms')
    if (intervalMs === 0) return
    const onFailure = (error: unknown, count: number) => {
      const problem = (error as Error).message
      this.#failed = { count, problem }
      const text = `could not write a cluster snapshot and will retry: ${problem}`
      logger.limited('snapshot-failed', { event: 'cluster-snapshot-failed' }, text)
    }
    const task = { everyMs: Math.min(intervalMs, CHECK_MS), signal: this.#closing.signal, onFailure }
    tasks.start('cluster-snapshot', task, () => this.#check(intervalMs))
  }

  /** Why a restore would lack something: the snapshots keep failing, or have no room for it. */
  get problems(): { subject: string; problem: string }[] {
    const failed = this.#failed
    const texts =
      failed && failed.count > FAILURES_TOLERATED
        ? [failed.problem]
        : this.#excess.map(text => `they omit ${text}`)
    return texts.map(problem => ({ subject: 'snapshots of the cluster', problem }))
  }

  close(): void {
    this.#closing.abort()
  }

  async #check(intervalMs: number): Promise<void> {
    const { cluster, clock } = this.#options.broker
    const beganAt = clock.mono()
    if (!cluster.isController) [this.#failed, this.#excess] = [undefined, []]
    if (!cluster.isController || beganAt < this.#dueAt) return
    const store = this.#options.writableStore()
    if (!store || cluster.clusterUuid === undefined) return
    await this.#writeCluster(store)
    // This comes first, so that the parts of attempts that keep failing do not pile up.
    await this.#prune(store)
    await this.#writeKv(store)
    this.#dueAt = beganAt + intervalMs
    this.#failed = undefined
  }

  async #writeCluster(store: ObjectStore): Promise<void> {
    const { broker } = this.#options
    const snapshot = await takeSnapshot(broker)
    this.#excess = Object.values(TOO_LARGE).filter(text => snapshot.leftOut.includes(text))
    // A deposed controller would put old facts under the newest name.
    if (broker.cluster.hasOthers) await broker.cluster.confirmController()
    const own = await this.#listOwn(store)
    const newest = own.find(({ kind }) => kind === 'cluster')
    if (!newest && Object.values(snapshot).every(entries => entries.length === 0)) return
    const file = await encodeClusterSnapshot(snapshot, broker.backgroundWork)
    // With a time in the future, a restore would take the topics that are created later for deleted ones.
    if (newest && newest.timeMs <= broker.clock.wall() && file.equals(await store.get(newest.name))) return
    await store.put(this.#nameAfter(own), [file])
  }

  async #prune(store: ObjectStore): Promise<void> {
    const { delay } = this.#options
    const own = await this.#listOwn(store)
    const ofKind = (kind: SnapshotObject['kind']) => own.filter(one => one.kind === kind)
    const keptKv = ofKind('kv').slice(0, KV_SNAPSHOTS_KEPT)
    const old = [
      ...ofKind('cluster').slice(SNAPSHOTS_KEPT),
      ...[...ofKind('kv'), ...ofKind('kv part')].filter(
        ({ name }) => !keptKv.some(kept => name.startsWith(kept.name)),
      ),
    ]
    delay.track(old)
    for (const { name } of old) if (delay.isOver(name)) await store.delete(name)
  }

  async #writeKv(store: ObjectStore): Promise<void> {
    const { config, cluster, store: keys } = this.#options.broker
    if (!config.value('loggerhead.remote.copy.secrets.enable') || !cluster.metadata.findTopic(KV_TOPIC))
      return
    const node = await keys.node()
    const { accounts } = node.authorizer
    const replica = await node.open()
    await replica.store.whenCurrent()
    const version = `${replica.store.revision} ${accounts.access.changes} ${cluster.metadata.credentials.changes}`
    if (version === this.#kvVersion) return
    const own = await this.#listOwn(store)
    const name = `${this.#nameAfter(own)}.kv`
    const { sendSnapshot } = await import('../kv/backup/send-snapshot.ts')
    let [blobs, bytes, parts] = [[] as Buffer[], 0, 0]
    const putPart = async () => {
      await store.put(kvPartName(name, parts++), blobs)
      blobs = []
      bytes = 0
    }
    const send = async (blob: Buffer) => {
      if (bytes >= KV_PART_BYTES) await putPart()
      blobs.push(blob)
      bytes += blob.length
    }
    await sendSnapshot(replica.store, { term: replica.term, accounts, signal: this.#closing.signal, send })
    await putPart()
    await store.put(name, [])
    this.#kvVersion = version
  }

  async #listOwn(store: ObjectStore): Promise<SnapshotObject[]> {
    const { clusterId, clusterUuid } = this.#options.broker.cluster
    const all = await listClusterSnapshots(store, snapshotFolder(clusterId))
    return all.filter(one => one.clusterUuid === clusterUuid)
  }

  #nameAfter([newest]: readonly SnapshotObject[]): string {
    const { cluster, clock } = this.#options.broker
    const id = newObjectId((newest?.version ?? 0) + 1, this.#random)
    return snapshotName(cluster.clusterId, cluster.clusterUuid!, clock.wall(), id)
  }
}
