/**
 * Empties the prefixes of deleted topics, and of those whose tiering was switched off. The controller does
 * this, and the metadata keeps each purge until it is finished. A prefix without a purge is never touched.
 *
 *     delete the marks ─► delete the rest ─► wait one delay ─► nothing found? ─► remove the purge
 *
 * The marks go first, so that no reader of the bucket follows one to missing objects. The second look finds
 * the uploads that were under way.
 */
import { listPages, type ObjectStore } from '../../base/objects/object-store.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { MARKS, topicPrefix, versionOfName } from '../../storage/remote/names.ts'
import type { Purge } from '../metadata/tier-table.ts'
import type { TierContext } from './tier-context.ts'

const CONCURRENT_DELETES = 8

export class Purges {
  readonly #context: TierContext
  /** When this broker last emptied the prefix of a purge, on the monotonic clock. */
  readonly #emptiedAt = new WeakMap<Purge, number>()

  constructor(context: TierContext) {
    this.#context = context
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
    const { cluster, store, clock, settings, logger } = this.#context
    const emptiedAt = this.#emptiedAt.get(purge)
    if (emptiedAt !== undefined && clock.mono() - emptiedAt < settings.deleteDelayMs) return
    const prefix = topicPrefix(purge.name, topicId)
    const hadObjects = await deleteObjects(store, prefix, purge, name => name.startsWith(MARKS))
    if (hadObjects) await deleteObjects(store, prefix, purge, () => true)
    if (hadObjects || emptiedAt === undefined) {
      this.#emptiedAt.set(purge, clock.mono())
      return
    }
    await cluster.tierRecords.endPurge(topicId, purge)
    logger.info(
      { event: 'remote-purged', topic: purge.name },
      `the history of ${purge.name} has left the bucket`,
    )
  }
}

/** Deletes the chosen objects of a purge. Returns whether the purge had any objects, chosen or not. */
async function deleteObjects(
  store: ObjectStore,
  prefix: string,
  { versions }: Purge,
  isChosen: (name: string) => boolean,
): Promise<boolean> {
  let hadObjects = false
  for await (const objects of listPages(store, prefix)) {
    await forEachConcurrently(CONCURRENT_DELETES, objects, async object => {
      const [, partition, name = ''] = /^(\d+)\/(.*)$/.exec(object.name.slice(prefix.length)) ?? []
      const version = versionOfName(name)
      if (version === undefined || (versions && version > (versions[Number(partition)] ?? 0))) return
      hadObjects = true
      if (isChosen(name)) await store.delete(object.name)
    })
  }
  return hadObjects
}
