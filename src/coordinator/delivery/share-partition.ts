/**
 * Decides which member of a share group gets which records of one partition (KIP-932). Pure: the leader of
 * the partition reads the log, stores the updates, and writes the dead letters (`broker/share-groups`).
 *
 *                     lock                    accept
 *       available ───────────► acquired ───────────────────────────────────────────────► finished
 *           ▲                   │    │ reject, or the last delivery fails                    ▲
 *           │     release, or   │    └─────► rejected ──────────► archiving ─────────────────┘
 *           │     the lock ends ▼                      durable               the dead letter is written
 *        waiting ◄────────── released
 *                  durable
 *
 * Without a dead-letter topic, a rejected record is finished at once.
 *
 * A record is a suspect if it has one delivery left, and the one before has ended without an acknowledgement.
 * It may have crashed or frozen its member, or only have run beside a record that did. So it gets a member to
 * itself, and the records after it do not wait for that (docs/decisions/kafka-protocol.md). Other last
 * deliveries may have neighbours. If such a one ends without an acknowledgement, it does not count, and
 * leaves a suspect.
 *
 * Invariants:
 * 1. An offset has at most one owner.
 * 2. A finished offset is never delivered again. The caller confirms an acknowledgement when it is durable.
 * 3. Every other record from the start offset on is delivered, again and again.
 * 4. The start offset never passes an unfinished record that is still in the log.
 * 5. Each record that is given up is counted, and reported by `takeArchived`.
 */
import { backoffMs } from '../../base/backoff.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { Acknowledgement, AcknowledgeType } from './acknowledgements.ts'
import {
  FINISHED_STATE,
  type InFlightRange,
  InFlightRanges,
  type InFlightState,
  inFlightState,
  NEW_STATE,
  offsetCountOf,
} from './in-flight-ranges.ts'
import {
  addStateBatch,
  DeliveryState,
  isFinished,
  mergeStateBatches,
  type StateBatch,
  type StateBatches,
} from './state-batches.ts'

export interface DeliverySettings {
  readonly lockMs: number
  readonly deliveryLimit: number
  /** Whether a record is delivered again even after `deliveryLimit` deliveries. */
  readonly retriesForever: boolean
  /** The window: the number of records that may be delivered and unfinished at the same time. */
  readonly window: number
  /** Whether a member may get the rest of a batch, beyond its demand and the window. */
  readonly roundsUp: boolean
  readonly backoffMs: number
  readonly backoffMsMax: number
  readonly allowsRenewals: boolean
  readonly hasDeadLetters: boolean
}

/** Numbers of offsets, for metrics. */
export type DeliveryCounts = Record<
  AcknowledgeType | 'delivered' | 'expired' | 'exhausted' | 'deleted',
  number
>

/** Offsets that will not be delivered again, although no member has accepted them. */
export interface ArchivedOffsets {
  readonly first: number
  readonly last: number
  readonly cause: 'reject' | 'exhausted' | 'deleted'
  /** The number of their last delivery, if it has ended without an acknowledgement. */
  readonly abandonedDelivery?: number | undefined
}

/** The common parts of all share partitions of one group. The settings may change at any time. */
export interface DeliveryGroup {
  readonly settings: DeliverySettings
  readonly counts: DeliveryCounts
}

/** The offsets of a batch in the log. A void batch has no records for this group, such as a marker. */
export interface LogBatch {
  readonly first: number
  readonly last: number
  readonly isVoid: boolean
}

/**
 * The result of a read of the log from `from` to before `to`. Offsets between the batches have no records.
 */
export interface LogRead<Batch extends LogBatch> {
  readonly from: number
  readonly to: number
  readonly batches: Iterable<Batch>
}

export interface AcquireLimits {
  readonly records: number
  /** Whether `records` is exact (KIP-1206). Otherwise it is rounded up to the end of a batch. */
  readonly isExact: boolean
  /** Whether the response has records of other partitions already. */
  readonly hasOthers: boolean
  /** Whether the member is free, and gets one suspect in place of other records. */
  readonly takesSuspect: boolean
}

export interface AcquiredRecords {
  readonly firstOffset: number
  lastOffset: number
  readonly deliveryCount: number
}

export interface AcquireResult<Batch> {
  readonly acquired: AcquiredRecords[]
  readonly batches: Batch[]
  size: number
  /** Whether the records have failed so often that the response must have no others. */
  isIsolated: boolean
}

/** The reasons for a dead letter, in Kafka's words. */
const REJECTED = 'Offset rejected by client.'
const EXHAUSTED = 'Offset delivery count exceeded the threshold.'
const SUSPECT = 'suspect'
/** A batch can have millions of offsets, and an acknowledgement can make a range of each. */
const ROUNDING_MAX = 16_384
const INT16_MAX = 0x7fff
const INT32_MAX = 0x7fff_ffff
/** Without any back-off, a record that fails for ever would be the only one that its member gets. */
const FOREVER_BACKOFF_MS = 100

export class SharePartition {
  readonly ranges: InFlightRanges
  /** The end of the next lock or back-off, on the monotonic clock. It may be earlier than necessary. */
  wakeAt = Infinity
  readonly #group: DeliveryGroup
  #changes: StateBatch[] = []
  readonly #givenUp: ArchivedOffsets[] = []

  /** Restores a stored state. Records that were released before wait for their back-off, from `now`. */
  constructor(stored: StateBatches, group: DeliveryGroup, now: number) {
    this.ranges = new InFlightRanges(stored.startOffset)
    this.#group = group
    for (const batch of mergeStateBatches(stored.stateBatches, stored.startOffset)) {
      this.ranges.extend(batch.firstOffset - 1, NEW_STATE) // acquired under an earlier leader (KAFKA-18494)
      this.ranges.extend(batch.lastOffset, this.#restored(batch, now))
    }
  }

  /** Whether `takeUpdate` has something to store. */
  get hasChanges(): boolean {
    return this.#changes.length > 0
  }

  /** Whether the stored state, with all updates, says all that this object knows, and no work is left. */
  get isAtRest(): boolean {
    return this.ranges.unfinished === this.ranges.sizes.available
  }

  /** The lowest offset that any member could get, if the log has it. Infinity if the window is full. */
  get nextOffset(): number {
    const { unfinished, end } = this.ranges
    return this.#firstAvailable('') ?? (unfinished < this.#group.settings.window ? end : Infinity)
  }

  /** The lowest offset that only a free member could get, or Infinity. */
  get nextSuspect(): number {
    return this.#firstAvailable(SUSPECT) ?? Infinity
  }

  #firstAvailable(label: string): number | undefined {
    const { sizes, all } = this.ranges
    if (sizes.available === 0) return undefined
    return all.find(({ status }) => status.state === 'available' && status.label === label)?.first
  }

  hasLocksOf(memberId: string): boolean {
    return this.ranges.all.some(({ status }) => status.state === 'acquired' && status.label === memberId)
  }

  /**
   * Chooses the lowest available offsets of a read, and finishes those without records on the way. The caller
   * passes the result to `lock` in the same turn, or ignores it.
   */
  select<Batch extends LogBatch>(read: LogRead<Batch>, demand: AcquireLimits): AcquireResult<Batch> {
    const selection: AcquireResult<Batch> = { acquired: [], batches: [], size: 0, isIsolated: false }
    let next = read.from
    for (const batch of read.batches) {
      this.discard(next, batch.isVoid ? batch.last : batch.first - 1, wasDelivered)
      next = batch.last + 1
      if (!batch.isVoid && !this.#selectIn(batch, demand, selection)) return selection
    }
    this.discard(next, read.to - 1, wasDelivered)
    return selection
  }

  lock({ acquired, size }: AcquireResult<unknown>, memberId: string, now: number): void {
    const until = this.#deadline(now + this.#group.settings.lockMs)
    for (const { firstOffset, lastOffset, deliveryCount } of acquired)
      this.ranges.update(firstOffset, lastOffset, () =>
        inFlightState('acquired', deliveryCount, memberId, until),
      )
    this.#group.counts.delivered += size
  }

  /** Returns whether a record is given up if the delivery with this number fails. */
  isLastDelivery(count: number): boolean {
    return count >= this.#group.settings.deliveryLimit && !this.#group.settings.retriesForever
  }

  /** Notes that the last deliveries which a member holds do not run alone. It must hold no suspect. */
  markNeighbours(memberId: string): void {
    this.ranges.update(0, Infinity, ({ status }) => {
      const isHeld = status.state === 'acquired' && status.label === memberId
      return isHeld && this.isLastDelivery(status.count) ? { ...status, hasNeighbours: true } : undefined
    })
  }

  /**
   * Finishes the available offsets from `first` to `last`, which have no records. `first` was in reach. Those
   * that had records before are given up.
   */
  discard(first: number, last: number, hadRecords: (range: InFlightRange) => boolean): void {
    if (last < first) return
    this.ranges.extend(last, NEW_STATE)
    this.ranges.update(first, last, range => {
      if (range.status.state !== 'available') return undefined
      if (hadRecords(range)) this.#giveUp(range, 'deleted')
      return this.#finish(range, DeliveryState.ARCHIVED)
    })
  }

  /** Finishes all offsets below `end`, whatever their state. Later acknowledgements for them are ignored. */
  finishBefore(end: number): void {
    this.ranges.extend(end - 1, NEW_STATE)
    this.ranges.update(0, end - 1, range => this.#finish(range, DeliveryState.ARCHIVED))
  }

  /** Carries out all acknowledgements, or throws and changes nothing. Offsets below the start are ignored. */
  acknowledge(memberId: string, acknowledgements: readonly Acknowledgement[], now: number): void {
    for (const one of acknowledgements) this.#requireOwner(memberId, one)
    for (const { first, last, type } of acknowledgements) {
      this.ranges.update(first, last, range => {
        if (type === 'reject') this.#giveUp(range, type)
        else this.#group.counts[type] += offsetCountOf(range)
        return this.#acknowledged(range, type, now)
      })
    }
  }

  /** Releases all records of a member whose session has ended. */
  releaseAll(memberId: string, now: number): void {
    if (this.ranges.sizes.acquired === 0) return
    this.ranges.update(0, Infinity, range => {
      const { state, label } = range.status
      return state === 'acquired' && label === memberId ? this.#abandon(range, now) : undefined
    })
  }

  /** Ends the locks and back-offs that are due. Tests end locks early, with a later `locksDueAt`. */
  tick(now: number, locksDueAt = now): void {
    this.wakeAt = Infinity
    this.ranges.update(0, Infinity, range => {
      const { state, count, label, until } = range.status
      if (state === 'waiting' && until <= now) return inFlightState('available', count, label)
      if (state === 'acquired' && until <= locksDueAt) {
        this.#group.counts.expired += offsetCountOf(range)
        return this.#abandon(range, now)
      }
      if (state !== 'released') this.#deadline(until)
      return undefined
    })
  }

  /** Finishes offsets whose dead letters are written. */
  archive(first: number, last: number): void {
    this.ranges.update(first, last, range =>
      range.status.state === 'archiving' ? this.#finish(range, DeliveryState.ARCHIVED) : undefined,
    )
  }

  /** Returns the changes since the last call. The caller stores them, and then passes them to `onDurable`. */
  takeUpdate(): StateBatches {
    const { start: startOffset, sizes } = this.ranges
    const stateBatches = this.#changes.filter(({ lastOffset }) => lastOffset >= startOffset)
    this.#changes = []
    return { startOffset, deliveryCompleteCount: Math.min(sizes.finished, INT32_MAX), stateBatches }
  }

  /** Returns what was given up since the last call. */
  takeArchived(): ArchivedOffsets[] {
    return this.#givenUp.splice(0)
  }

  onDurable({ stateBatches }: StateBatches, now: number): void {
    for (const batch of stateBatches) {
      if (isFinished(batch)) continue
      this.ranges.update(batch.firstOffset, batch.lastOffset, ({ status: { state, count, label, until } }) =>
        state === 'rejected'
          ? inFlightState('archiving', count, label)
          : this.#waiting(count, label, until, now),
      )
    }
  }

  /** Adds the available offsets of one batch to a selection. Returns whether it may have later ones, too. */
  #selectIn<Batch extends LogBatch>(
    batch: Batch,
    demand: AcquireLimits,
    selection: AcquireResult<Batch>,
  ): boolean {
    const { ranges } = this
    const wanted = demand.records - selection.size
    const room = this.#group.settings.window - ranges.unfinished
    const isExact = demand.isExact || !this.#group.settings.roundsUp
    const added = isExact ? Math.min(room, wanted) : ROUNDING_MAX
    if (room > 0 && !demand.takesSuspect)
      ranges.extend(Math.min(batch.last, ranges.end + added - 1), NEW_STATE)
    let left = isExact ? wanted : ROUNDING_MAX
    for (const range of ranges.between(batch.first, batch.last)) {
      if (range.status.state !== 'available' || (range.status.label === SUSPECT) !== demand.takesSuspect)
        continue
      const sizeMax = this.#sizeMaxOf(range.status, batch)
      const isIsolated = sizeMax < Infinity
      if (isIsolated && (selection.size > 0 || demand.hasOthers)) return false
      const size = Math.min(offsetCountOf(range), left, sizeMax)
      addTo(selection, batch, range, size)
      selection.isIsolated = isIsolated
      left -= size
      if (isIsolated || left === 0) return false
    }
    return selection.size < demand.records && batch.last < ranges.end
  }

  /**
   * A record that crashes its consumer must not use up the deliveries of its neighbours (KAFKA-17541). So
   * from half of the limit on, each delivery has half as many records, and the last one has a single record.
   */
  #sizeMaxOf({ count, label }: InFlightState, batch: LogBatch): number {
    if (label === SUSPECT) return 1
    const { deliveryLimit } = this.#group.settings
    const halvings = count - Math.max(2, Math.ceil(deliveryLimit / 2)) + 1
    if (halvings <= 0) return Infinity
    return count + 1 >= deliveryLimit ? 1 : Math.max(1, Math.floor(offsetCountOf(batch) / 2 ** halvings))
  }

  #requireOwner(memberId: string, { first, last, type }: Acknowledgement): void {
    if (last >= this.ranges.end)
      throw new KafkaError('INVALID_REQUEST', `Offset ${last} has not been delivered.`)
    if (type === 'renew' && !this.#group.settings.allowsRenewals)
      throw new KafkaError('INVALID_RECORD_STATE', 'The group has share.renew.acknowledge.enable=false.')
    for (const { first: offset, status } of this.ranges.between(first, last)) {
      if (status.state === 'acquired' && status.label === memberId) continue
      const text = `The member has no lock on offset ${offset}. The lock may have expired (share.record.lock.duration.ms).`
      throw new KafkaError('INVALID_RECORD_STATE', text)
    }
  }

  #acknowledged(range: InFlightRange, type: AcknowledgeType, now: number): InFlightState {
    switch (type) {
      case 'gap':
        return this.#finish(range, DeliveryState.ARCHIVED)
      case 'accept':
        return this.#finish(range, DeliveryState.ACKNOWLEDGED)
      case 'release':
        return this.#release(range, now)
      case 'reject':
        return this.#reject(range, REJECTED)
      case 'renew':
        return { ...range.status, until: this.#deadline(now + this.#group.settings.lockMs) }
    }
  }

  /** Releases records that their member has not acknowledged. */
  #abandon(range: InFlightRange, now: number): InFlightState {
    const { count, hasNeighbours } = range.status
    if (!hasNeighbours && this.isLastDelivery(count)) return this.#exhaust(range, count)
    if (!hasNeighbours) return this.#release(range, now, this.#suspicionAfter(count))
    return this.#release({ ...range, status: inFlightState('acquired', count - 1) }, now, SUSPECT)
  }

  #suspicionAfter(count: number): string {
    return count > 0 && count + 1 >= this.#group.settings.deliveryLimit ? SUSPECT : ''
  }

  #giveUp(range: InFlightRange, cause: ArchivedOffsets['cause'], abandonedDelivery?: number): void {
    this.#group.counts[cause] += offsetCountOf(range)
    this.#givenUp.push({ first: range.first, last: range.last, cause, abandonedDelivery })
  }

  #exhaust(range: InFlightRange, abandonedDelivery?: number): InFlightState {
    this.#giveUp(range, 'exhausted', abandonedDelivery)
    return this.#reject(range, EXHAUSTED)
  }

  #release(range: InFlightRange, now: number, label = ''): InFlightState {
    const { count } = range.status
    if (this.isLastDelivery(count)) return this.#exhaust(range)
    this.#recordChange(range, DeliveryState.AVAILABLE)
    return inFlightState('released', count, label, now + this.#backoffMsAfter(count))
  }

  #reject(range: InFlightRange, reason: string): InFlightState {
    if (!this.#group.settings.hasDeadLetters) return this.#finish(range, DeliveryState.ARCHIVED)
    this.#recordChange(range, DeliveryState.ARCHIVING)
    return inFlightState('rejected', range.status.count, reason)
  }

  #finish(range: InFlightRange, deliveryState: number): InFlightState {
    this.#recordChange(range, deliveryState)
    return FINISHED_STATE
  }

  #recordChange({ first, last, status }: InFlightRange, deliveryState: number): void {
    const batch = { firstOffset: first, lastOffset: last, deliveryState, deliveryCount: status.count }
    addStateBatch(this.#changes, batch)
  }

  #restored(batch: StateBatch, now: number): InFlightState {
    const count = Math.max(0, batch.deliveryCount)
    if (isFinished(batch)) return FINISHED_STATE
    // The stored state does not say how a delivery has ended.
    if (batch.deliveryState !== DeliveryState.ARCHIVING)
      return this.#waiting(count, this.#suspicionAfter(count), now + this.#backoffMsAfter(count), now)
    return inFlightState(
      'archiving',
      count,
      count >= this.#group.settings.deliveryLimit ? EXHAUSTED : REJECTED,
    )
  }

  #waiting(count: number, label: string, until: number, now: number): InFlightState {
    return until <= now
      ? inFlightState('available', count, label)
      : inFlightState('waiting', count, label, this.#deadline(until))
  }

  #backoffMsAfter(count: number): number {
    const { backoffMs: minMs, backoffMsMax: maxMs, deliveryLimit, retriesForever } = this.#group.settings
    if (minMs > 0 && count > 0) return backoffMs(count - 1, { minMs, maxMs })
    if (!retriesForever || count < deliveryLimit) return 0
    return backoffMs(count - deliveryLimit, { minMs: FOREVER_BACKOFF_MS, maxMs })
  }

  #deadline(at: number): number {
    if (at < this.wakeAt) this.wakeAt = at
    return at
  }
}

/** Such offsets had records, which compaction or a repair may have removed since. */
function wasDelivered({ status }: InFlightRange): boolean {
  return status.count > 0
}

/** Adds the first `size` offsets of a range to a selection. */
function addTo<Batch>(
  selection: AcquireResult<Batch>,
  batch: Batch,
  range: InFlightRange,
  size: number,
): void {
  const { acquired, batches } = selection
  const deliveryCount = Math.min(range.status.count + 1, INT16_MAX)
  const lastOffset = range.first + size - 1
  const before = acquired.at(-1)
  if (before?.lastOffset === range.first - 1 && before.deliveryCount === deliveryCount)
    before.lastOffset = lastOffset
  else acquired.push({ firstOffset: range.first, lastOffset, deliveryCount })
  if (batches.at(-1) !== batch) batches.push(batch)
  selection.size += size
}
