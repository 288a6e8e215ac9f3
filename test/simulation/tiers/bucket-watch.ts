/**
 * Judges the bucket as somebody would who has nothing else.
 *
 * - No object is overwritten.
 * - After every change, the newest mark of a partition names only objects that exist. Their records are
 *   those of the log, without a gap, and all of them are decided.
 * - No object of a partition is deleted within the delay after the newest mark has last needed it, or after
 *   its purge has begun. An orphan counts from its arrival.
 * - In the end, the bucket has only what the manifests name.
 */
import { readFetched } from '../../../src/client/fetched-records.ts'
import type { MetadataImage } from '../../../src/cluster/metadata/metadata-image.ts'
import type { BatchRecord } from '../../../src/protocol/record.ts'
import type { RemoteManifest } from '../../../src/tiering/format/manifest.ts'
import * as names from '../../../src/tiering/format/names.ts'
import { RemoteMetadataCache, RemotePartition } from '../../../src/tiering/format/remote-partition.ts'
import { ManualClock } from '../../support/fakes/manual-clock.ts'
import { MemoryObjectStore, type StoreCall } from '../../support/fakes/memory-object-store.ts'
import type { Witness, Witnessed } from './witness.ts'

const prefixOf = ({ topic, topicId, index }: Witnessed) => `${names.topicPrefix(topic, topicId)}${index}/`

/** The clocks of the machines run at different speeds. */
const CLOCK_TOLERANCE = 0.95

export class BucketWatch {
  readonly counts = { versions: 0, deletedObjects: 0, crossingTransactions: 0, compactedVersions: 0 }
  readonly #bucket: MemoryObjectStore
  readonly #witness: Witness
  readonly #fail: (text: string) => void
  /** The names of the objects that the manifests need, by the ids of those whose records were checked. */
  readonly #needed = new Map<string, string[]>()
  readonly #arrivals = new Map<string, number>()
  /** The newest mark of each partition so far. */
  readonly #newest = new Map<Witnessed, string>()
  /** The last time at which a newest mark that needed an object was replaced. */
  readonly #releases = new Map<string, number>()
  readonly #firstArrivals = new Map<string, number>()

  constructor(bucket: MemoryObjectStore, witness: Witness, fail: (text: string) => void) {
    this.#bucket = bucket
    this.#witness = witness
    this.#fail = fail
    bucket.afterChange = call => this.#onChange(call)
  }

  /**
   * Returns an object that nobody needs, or a missing mark. A purge waits for uploads only for `delayMs`, so
   * an object that arrives later may stay.
   */
  async findRemains({ tiers }: MetadataImage, delayMs: number): Promise<string | undefined> {
    if (tiers.purges.size > 0) return `${tiers.purges.size} purges are not finished`
    for (const seen of this.#witness.all) {
      const archive = archiveOf(seen, this.#bucket.objects)
      const { manifest: id } = tiers.find(seen.topicId, seen.index)
      if (id !== '' && (await archive.newestMark()) !== id) return `${seen.log.name} lacks the mark of ${id}`
      const needed = id === '' ? [] : await namesOf(archive, await archive.manifest(id))
      const isLate = (name: string) =>
        this.#arrivals.get(archive.prefix + name)! >= seen.purged.atMs + delayMs
      for await (const found of archive.names()) {
        const extra = found.find(name => (id === '' ? !isLate(name) : !needed.includes(name)))
        if (extra) return `the bucket still has ${archive.prefix}${extra}, and the manifest is "${id}"`
      }
    }
    return undefined
  }

  #onChange({ method, name }: StoreCall): void {
    if (method === 'put') this.#arrivals.set(name, this.#witness.clock.mono())
    if (method === 'put' && !this.#firstArrivals.has(name))
      this.#firstArrivals.set(name, this.#witness.clock.mono())
    const [overwritten] = this.#bucket.overwritten
    if (overwritten) this.#fail(`${overwritten} was overwritten`)
    const seen = this.#witness.all.find(one => name.startsWith(prefixOf(one)))
    if (!seen || (method === 'put' && !name.includes(names.MARKS_PREFIX))) return
    if (method === 'delete') this.counts.deletedObjects++
    this.#witness.noteOffsets()
    const own = name.slice(prefixOf(seen).length)
    const timing = method === 'put' ? this.#noteMark(seen, own) : this.#checkDelay(seen, own)
    Promise.all([timing, this.#checkNewest(seen)]).catch(error =>
      this.#fail(`after the ${method} of ${name}: ${error.message}`),
    )
  }

  async #noteMark(seen: Witnessed, name: string): Promise<void> {
    const [id, last] = [names.idOfMark(name), this.#newest.get(seen)]
    if (!id || names.versionOfId(id) <= names.versionOfId(last ?? '')) return
    this.#newest.set(seen, id)
    if (!last || names.versionOfId(last) <= seen.purged.version) return
    for (const one of this.#needed.get(last) ?? [])
      this.#releases.set(prefixOf(seen) + one, this.#witness.clock.mono())
  }

  async #checkDelay(seen: Witnessed, name: string): Promise<void> {
    const [path, version] = [prefixOf(seen) + name, names.versionOfName(name)]
    if (version === undefined || names.idOfPurgeNotice(name)) return // holds and notices have no data
    const purge = seen.purges.find(one => version <= one.version)
    const wasLast = purge && this.#needed.get(purge.manifest)?.includes(name)
    const releasedAt = this.#releases.get(path) ?? this.#firstArrivals.get(path) ?? -Infinity
    const since = wasLast ? purge.atMs : Math.min(releasedAt, purge?.atMs ?? Infinity)
    const waitedMs = this.#witness.clock.mono() - since
    if (waitedMs < this.#witness.deleteDelayMs * CLOCK_TOLERANCE)
      throw new Error(`it has waited for only ${waitedMs} of ${this.#witness.deleteDelayMs} ms`)
  }

  async #checkNewest(seen: Witnessed): Promise<void> {
    const archive = archiveOf(seen, this.#bucket.objects)
    const id = await archive.newestMark()
    if (names.versionOfId(id) <= seen.purged.version) return
    if (!this.#needed.has(id)) {
      const manifest = await archive.manifest(id)
      this.#needed.set(id, await namesOf(archive, manifest))
      await this.#checkRecords(seen, archive, manifest)
    }
    const missing = this.#needed.get(id)!.find(name => !this.#bucket.objects.has(archive.prefix + name))
    if (missing) throw new Error(`the newest manifest ${id} names ${missing}, which is missing`)
  }

  async #checkRecords(
    { log, highestStart }: Witnessed,
    archive: RemotePartition,
    manifest: RemoteManifest,
  ): Promise<void> {
    const { id, startOffset, endOffset, transactions } = manifest
    this.counts.versions++
    this.counts.crossingTransactions += transactions.length
    if (startOffset > highestStart) throw new Error(`${id} begins at ${startOffset}, not at ${highestStart}`)
    if (startOffset >= endOffset) return
    for (const isCommitted of [false, true]) {
      const reading = { from: startOffset, to: endOffset, records: [] as BatchRecord[], isCommitted }
      for await (const piece of archive.piecesFrom(manifest, startOffset)) {
        const bytes = await archive.store.get(archive.prefix + names.pieceName(piece))
        const aborted = isCommitted ? (await archive.index(piece)).aborted : []
        for await (const { records } of readFetched(bytes, Math.max(startOffset, piece.startOffset), aborted))
          reading.records.push(...records)
      }
      const stale = isCommitted && log.isCompacted ? log.findStaleKey(reading) : undefined
      const difference = log.findDifference(reading) ?? stale
      if (difference) throw new Error(`the manifest ${id} differs from the log: ${difference}`)
      if (log.isCompacted && !isCommitted && reading.records.length < endOffset / 2)
        this.counts.compactedVersions++
    }
    for (const { firstOffset, isAborted } of transactions) {
      const { outcome } = log.batchAt(firstOffset)!
      if (isAborted !== (outcome === 'aborted'))
        throw new Error(`${id} does not say that ${firstOffset} is ${outcome}`)
    }
  }
}

/** Returns the objects that a reader of a manifest needs. */
async function namesOf(archive: RemotePartition, manifest: RemoteManifest): Promise<string[]> {
  const found = [
    names.markName(manifest.id),
    names.manifestName(manifest.id),
    ...manifest.pages.map(names.pageName),
  ]
  for await (const piece of archive.piecesFrom(manifest, 0))
    found.push(names.pieceName(piece), names.indexName(piece))
  return found
}

/** Returns a copy of a partition's objects. It responds without a timer, and so in no simulated time. */
export function archiveOf(seen: Witnessed, objects: ReadonlyMap<string, Buffer>): RemotePartition {
  const copy = new MemoryObjectStore(new ManualClock())
  const prefix = prefixOf(seen)
  for (const [name, bytes] of objects) if (name.startsWith(prefix)) copy.objects.set(name, bytes)
  return new RemotePartition(
    copy,
    names.topicPrefix(seen.topic, seen.topicId),
    seen.index,
    new RemoteMetadataCache(),
  )
}
