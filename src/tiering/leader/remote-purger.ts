/**
 * Empties the prefixes of deleted topics, and of those whose tiering was switched off. The controller does
 * this, and the metadata keeps each purge until it is finished. A prefix without a purge is never touched.
 *
 *     announce ─► wait one delay ─► delete the marks, then the rest ─► wait ─► nothing found? ─► end
 *
 * The marks go first, so that no reader of the bucket follows one to missing objects. The second look finds
 * the uploads that were under way.
 *
 * Invariants:
 * - The delay begins when the store has the notices. Until it is over, the history can be restored.
 * - Nothing is deleted while another cluster has written to a partition of the topic, or holds one.
 */
import { forEachConcurrently } from '../../base/semaphore.ts'
import type { Purge } from '../../cluster/metadata/tier-table.ts'
import { ifReadable, listStoredPartitions, type StoredPartition } from '../format/catalog.ts'
import { findForeignMark } from '../format/marks.ts'
import { MARKS_PREFIX, purgeNoticeName, topicPrefix, versionOfName } from '../format/names.ts'
import { RemoteMetadataCache } from '../format/remote-partition.ts'
import { allObjectNamesIn } from '../format/sweep.ts'
import { ownHistory } from './own-history.ts'
import { SupersededError } from './partition-archiver.ts'
import type { TierContext } from './tier-context.ts'

const CONCURRENT_REQUESTS = 8
/** The wait is stored this often, so a long delay ends even if no controller lasts as long. */
const STORE_WAIT_MS = 300_000

export class RemotePurger {
  readonly #context: TierContext
  readonly #mayDelete: () => boolean
  /** Since when this broker counts the wait of a purge, and when it last emptied it. Both are monotonic. */
  readonly #countsSince = new WeakMap<Purge, number>()
  readonly #emptiedAt = new WeakMap<Purge, number>()

  constructor(context: TierContext, mayDelete: () => boolean) {
    this.#context = context
    this.#mayDelete = mayDelete
  }

  /** Takes the next step of each purge whose time has come. One that fails does not stop the others. */
  async run(): Promise<void> {
    const { cluster } = this.#context
    let failure: unknown
    for (const [topicId, purge] of cluster.metadata.tiers.purges) {
      if (!cluster.isController) return
      await this.#step(topicId, purge).catch(error => {
        failure ??= error
      })
    }
    if (failure) throw failure
  }

  async #step(topicId: string, purge: Purge): Promise<void> {
    const { cluster, clock, settings, logger } = this.#context
    if (!this.#countsSince.has(purge)) {
      if (purge.waitedMs === 0) await this.#announce(topicId, purge)
      this.#countsSince.set(purge, clock.mono())
    }
    const countedMs = Math.floor(clock.mono() - this.#countsSince.get(purge)!)
    const waitedMs = purge.waitedMs + countedMs
    if (waitedMs < settings.deleteDelayMs) {
      if (countedMs >= STORE_WAIT_MS)
        await cluster.tierRecords.replacePurge(topicId, purge, { ...purge, waitedMs })
      return
    }
    if (clock.mono() - (this.#emptiedAt.get(purge) ?? -Infinity) < settings.deleteDelayMs) return
    let hadObjects = false
    for (const stored of await this.#ownPartitions(topicId, purge))
      if (await this.#empty(stored, purge)) hadObjects = true
    if (hadObjects) return void this.#emptiedAt.set(purge, clock.mono())
    await cluster.tierRecords.replacePurge(topicId, purge, null)
    logger.info(
      { event: 'remote-purged', topic: purge.name },
      `deleted the history of ${purge.name} from the bucket`,
    )
  }

  async #announce(topicId: string, purge: Purge): Promise<void> {
    const { logger, settings } = this.#context
    const partitions = await this.#ownPartitions(topicId, purge)
    await forEachConcurrently(CONCURRENT_REQUESTS, partitions, async ({ archive, partition }) => {
      const id = purge.manifests?.[partition]
      if (!id || !(await ifReadable(archive.manifest(id)))) return
      await archive.putMark(id) // the last leader may not have got that far
      await archive.put(purgeNoticeName(id), [])
    })
    if (partitions.length === 0) return
    logger.info(
      { event: 'remote-purge-pending', topic: purge.name, topicId },
      `the history of ${purge.name} will be deleted from the bucket in ${settings.deleteDelayMs} ms; to recover it, run: loggerhead remote restore --undelete --topic ${topicId} --as NAME`,
    )
  }

  /** Returns the partitions that have objects. Throws if another cluster uses one of them. */
  async #ownPartitions(topicId: string, { name }: Purge): Promise<StoredPartition[]> {
    const { cluster, store } = this.#context
    const { tiers } = cluster.metadata
    const topic = { name, topicId, prefix: topicPrefix(name, topicId) }
    const partitions = await listStoredPartitions(store, topic, new RemoteMetadataCache())
    await forEachConcurrently(CONCURRENT_REQUESTS, partitions, async ({ archive, partition }) => {
      const own = ownHistory(tiers, topicId, partition)
      const { rival, isHeld } = await findForeignMark(archive, own)
      if (!rival && !isHeld) return
      await cluster.tierRecords.propose()
      if (tiers.lastManifest(topicId, partition) !== own.manifest) throw new SupersededError()
      const isTieredAgain = tiers.find(topicId, partition).manifest !== ''
      const remedy = isTieredAgain ? 'run: loggerhead remote adopt' : `delete ${archive.urlOf('')} manually`
      throw new Error(
        `the history of ${name} is kept in the bucket, because another cluster uses it. If that cluster is permanently gone, ${remedy}`,
      )
    })
    return partitions
  }

  /** Deletes the objects that a purge has in a partition. Returns whether there were any. */
  async #empty({ topic, partition, archive }: StoredPartition, { versions }: Purge): Promise<boolean> {
    const lastVersion = versions ? (versions[partition] ?? 0) : Infinity
    // An adoption may have taken objects of the purged versions into the present history.
    const { manifest } = this.#context.cluster.metadata.tiers.find(topic.topicId, partition)
    const needed = await allObjectNamesIn(
      archive,
      manifest === '' ? undefined : await archive.manifest(manifest),
    )
    let hadObjects = false
    for (const folder of [MARKS_PREFIX, '']) {
      for await (const names of archive.names(folder)) {
        await forEachConcurrently(CONCURRENT_REQUESTS, names, async name => {
          const version = versionOfName(name)
          if (version === undefined || version > lastVersion || needed.has(name)) return
          if (!this.#mayDelete()) throw new SupersededError()
          hadObjects = true
          await archive.delete(name)
        })
      }
    }
    return hadObjects
  }
}
