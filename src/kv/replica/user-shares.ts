/**
 * Divides the quota of a region among the users who write to it, by the rule of `OwnerQuota`.
 *
 * Each version names its owner, and each answer of a session its user. The sums are only in memory: a scan
 * finds them, and what the replica writes afterwards comes on top, whichever broker has proposed it. They can
 * only be too high, so the scan is repeated only for a user who is close to a refusal.
 *
 * Invariants:
 * - A write is admitted before it enters the log. No replica's state depends on these sums.
 * - A version is charged in advance for what its deletion adds, so a deletion needs no room.
 * - Nothing is scanned or counted before the first write with an owner.
 */
import type { Clock } from '../../base/clock.ts'
import { isFairShare, OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import type { EngineEntry, EngineOperation } from '../../storage/engine.ts'
import { chargeOfKey, FREE_ANSWER_BYTES } from '../machine/cost.ts'
import { isHistoryKey, isLatestKey, keyOfHistory, keyOfLatest, userOfSessionKey } from '../mvcc/keys.ts'
import { PLAN_LIMITS } from '../mvcc/transaction-plan.ts'
import { decodeVersion } from '../mvcc/view.ts'
import type { RegionReplica } from './region-replica.ts'
import { scanEntries } from './scan-entries.ts'

/** A user may write this fraction of the quota without waiting for the first scan. */
const ADVANCE = 1 / 1_024
/** The sums are stale after writes of this fraction of the quota, */
const STALE_AFTER = 1 / 64
/** and are then renewed for a user who has less room than this. So the user seldom waits for the scan. */
const LOW_ROOM = 1 / 16
/** Small answers of a user's sessions may take this fraction above the share, so that they can delete. */
const SMALL_ANSWERS = 1 / 32

class Sums extends OwnerQuota {
  /** The answers of sessions, each up to the size of a small one. */
  readonly answers = new OwnerQuota()

  charge({ owner, bytes, isAnswer }: Charge): void {
    this.add(owner, bytes)
    if (isAnswer) this.answers.add(owner, Math.min(bytes, FREE_ANSWER_BYTES))
  }
}

export class UserShares {
  readonly #region: RegionReplica
  readonly #clock: Clock
  readonly #quota: number
  #stored = new Sums()
  /** The writes that were admitted, and are not applied yet. */
  readonly #reserved = new OwnerQuota()
  /** The state of the replica when the last complete scan began. */
  #scanned: { readonly replacements: number; readonly shape: string } | undefined
  #scanning: Promise<void> | undefined
  /** The sums of the scan that is under way. */
  #next: Sums | undefined
  #addedBytes = 0
  /** No value is larger, whether it is stored or admitted. */
  #largestValue = 0

  constructor(region: RegionReplica, clock: Clock, quota: number) {
    this.#region = region
    this.#clock = clock
    this.#quota = quota
  }

  get isInUse(): boolean {
    return this.#scanned !== undefined
  }

  /**
   * Reserves room for a write, with a number of puts that copy a stored value. Returns the function to call
   * when the write has ended, unless it is refused. `ownBytes` is 0 if it stores only the small answer of a
   * session.
   */
  async reserve(owner: string, ownBytes: number, copies: number): Promise<(() => void) | undefined> {
    if (this.#quota === Infinity) return () => {}
    if (copies > 0 && !this.#scanned) await this.#scan()
    const bytes =
      (ownBytes || FREE_ANSWER_BYTES) + Math.min(copies * this.#largestValue, PLAN_LIMITS.copiedBytes)
    const fits = () => this.#allows(owner, bytes) || (ownBytes === 0 && this.#allowsSmallAnswer(owner))
    // A scan that is under way may have begun before the compaction that makes room.
    for (let scans = 0; scans < 2 && this.#isStale && !fits(); scans++) await this.#scan()
    if (!fits()) return undefined
    // If this scan fails, the next write tries again.
    if (this.#isStale && !this.#allows(owner, bytes + this.#quota * LOW_ROOM)) this.#scan().catch(() => {})
    this.#trackValue(ownBytes)
    this.#reserved.add(owner, bytes)
    return () => this.#reserved.add(owner, -bytes)
  }

  #allows(owner: string, bytes: number): boolean {
    const held = this.#stored.heldBy(owner) + this.#reserved.heldBy(owner) + bytes
    if (this.#scanned?.replacements !== this.#region.machine.replacements)
      return held <= this.#quota * ADVANCE
    return isFairShare(held, this.#quota - this.#stored.used - this.#reserved.used - bytes)
  }

  #allowsSmallAnswer(owner: string): boolean {
    return this.#stored.answers.heldBy(owner) + this.#reserved.heldBy(owner) <= this.#quota * SMALL_ANSWERS
  }

  get #isStale(): boolean {
    return this.#scanned?.shape !== this.#shape || this.#addedBytes > this.#quota * STALE_AFTER
  }

  /** Changes whenever versions may have been removed. */
  get #shape(): string {
    const { replacements, compactedRevision, shard } = this.#region.machine
    return `${replacements} ${compactedRevision} ${shard?.layout}`
  }

  #scan(): Promise<void> {
    this.#scanning ??= this.#count().finally(() => {
      this.#scanning = this.#next = undefined
    })
    return this.#scanning
  }

  async #count(): Promise<void> {
    const { machine, cleaner } = this.#region
    machine.onWritten = operations => this.#record(operations)
    const scanned = { replacements: machine.replacements, shape: this.#shape }
    await cleaner.run()
    const [sums, addedBefore] = [new Sums(), this.#addedBytes]
    this.#next = sums
    await machine.atOnce(engine =>
      scanEntries(engine, this.#clock, entry => {
        addEntry(sums, entry)
        this.#trackValue(entry.value.length)
      }),
    )
    this.#stored = sums
    this.#scanned = scanned
    this.#addedBytes -= addedBefore
  }

  #record(operations: readonly EngineOperation[]): void {
    for (const operation of operations) {
      // An older version was charged when it was the latest.
      const charge = operation.type === 'put' && !isHistoryKey(operation.key) && chargeOf(operation)
      if (!charge) continue
      this.#stored.charge(charge)
      this.#next?.charge(charge)
      this.#addedBytes += charge.bytes
      this.#trackValue(charge.bytes)
    }
  }

  #trackValue(bytes: number): void {
    this.#largestValue = Math.max(this.#largestValue, bytes)
  }
}

/** The total gets the real size of an entry, and the room that is kept for the deletion of a user's key. */
function addEntry(sums: Sums, entry: EngineEntry): void {
  sums.add(undefined, entry.key.length + entry.value.length)
  const charge = chargeOf(entry)
  if (!charge?.owner) return
  sums.charge(charge)
  sums.add(undefined, charge.futureBytes - charge.bytes)
}

/** Size of a change in the list of changes, without its key. */
const EVENT_BYTES = 14

interface Charge {
  readonly owner: QuotaOwner
  readonly bytes: number
  readonly futureBytes: number
  readonly isAnswer?: boolean
}

/** Returns undefined unless an entry is a version or the answer of a session. */
function chargeOf({ key, value }: EngineEntry): Charge | undefined {
  const user = userOfSessionKey(key)
  if (user !== undefined)
    return { owner: user || undefined, bytes: key.length + value.length, futureBytes: 0, isAnswer: true }
  const isLatest = isLatestKey(key)
  if (!isLatest && (!isHistoryKey(key) || value.length === 0)) return undefined
  const version = decodeVersion(isLatest ? keyOfLatest(key) : keyOfHistory(key), value)
  const keyBytes = chargeOfKey(version.key)
  // The key is stored already in the version, in its change, and in the index of its lease.
  const presentBytes = (version.lease ? 3 : 2) * (version.key.length + EVENT_BYTES)
  return {
    owner: version.owner || undefined,
    bytes: keyBytes + value.length,
    futureBytes: isLatest ? keyBytes - presentBytes : 0,
  }
}
