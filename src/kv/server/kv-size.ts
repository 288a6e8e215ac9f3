/**
 * Knows how large the store is, as its quota counts it: the keys and values of all revisions that it keeps.
 *
 * The files of an engine can be much larger for a while, because it tidies up later. So when the files have
 * reached the quota, the entries are counted. They are counted again after a compaction, because nothing else
 * makes room, and after much was added, because the sizes of additions are estimates.
 */

import type { Clock } from '../../base/clock.ts'
import type { KeyValueEngine } from '../../storage/engine.ts'
import type { EngineReader } from '../mvcc/view.ts'
import type { RegionReplica } from '../replica/region-replica.ts'
import { scanEntries } from '../replica/scan-entries.ts'
import { UserShares } from '../replica/user-shares.ts'

/** The size of the files is read again after clients have added this fraction of the quota. */
const CHECK_SHARE = 1 / 256
/** The entries are counted again after clients have added this fraction of the quota. */
const RECOUNT_SHARE = 1 / 16

/** Returns the size of the files, or the memory of an engine that has none. */
export function engineBytesOf(engine: KeyValueEngine): number {
  const { diskBytes, memoryBytes } = engine.stats()
  return diskBytes || memoryBytes
}

export class KvSize {
  readonly shares: UserShares
  readonly #region: RegionReplica
  readonly #clock: Clock
  readonly #quota: number
  #engineBytes = 0
  /** Number of bytes that clients have added since `#engineBytes` was read. */
  #addedBytes = Number.POSITIVE_INFINITY
  /** Size of the entries when they were last counted. */
  #countedBytes = 0
  /** The same, with an estimate of what was added since then. */
  #estimatedBytes = Number.POSITIVE_INFINITY
  /** The last compaction that the count has seen. */
  #countedRevision = 0
  #isCounting = false

  constructor(region: RegionReplica, clock: Clock, quota: number) {
    this.#region = region
    this.#clock = clock
    this.#quota = quota
    this.shares = new UserShares(region, clock, quota)
  }

  /** Size of the store. It can be smaller if nothing was counted since the last compaction. */
  get bytes(): number {
    return Math.min(engineBytesOf(this.#region.machine.engine), this.#estimatedBytes)
  }

  /** Notes that a client wants to add some bytes. Returns false if the quota does not allow it. */
  add(bytes: number): boolean {
    if (this.#quota === Number.POSITIVE_INFINITY) return true
    this.#addedBytes += bytes
    this.#estimatedBytes += bytes
    if (this.#addedBytes > this.#quota * CHECK_SHARE) {
      this.#engineBytes = engineBytesOf(this.#region.machine.engine)
      this.#addedBytes = bytes
    }
    if (this.#engineBytes + this.#addedBytes < this.#quota || this.#estimatedBytes < this.#quota) return true
    const hasRoom = this.#countedBytes + bytes < this.#quota
    // With shares, estimates must not raise the alarm: writes that store nothing inflate them too.
    const hasGrown =
      this.shares.isInUse || this.#estimatedBytes - this.#countedBytes > this.#quota * RECOUNT_SHARE
    const isCompacted = this.#region.machine.compactedRevision > this.#countedRevision
    // Without a compaction, another count cannot find room that the last one did not find.
    if (isCompacted || (hasRoom && hasGrown)) void this.#count()
    return this.#isCounting
  }

  /** Counts the entries. Until the result is known, clients may add more. */
  async #count(): Promise<void> {
    if (this.#isCounting) return
    this.#isCounting = true
    const { machine, cleaner } = this.#region
    try {
      const { compactedRevision } = machine
      await cleaner.run()
      this.#estimatedBytes = 0 // what is added in the meantime comes on top
      this.#countedBytes = await machine.atOnce(engine => this.#sizeOf(engine))
      this.#estimatedBytes += this.#countedBytes
      this.#countedRevision = compactedRevision
    } catch {
      this.#estimatedBytes = Number.POSITIVE_INFINITY // the next write tries again
    } finally {
      this.#isCounting = false
    }
  }

  async #sizeOf(engine: EngineReader): Promise<number> {
    let bytes = 0
    await scanEntries(engine, this.#clock, ({ key, value }) => {
      bytes += key.length + value.length
    })
    return bytes
  }
}
