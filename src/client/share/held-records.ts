/**
 * Keeps the records of one partition that a share session has locked, and the acknowledgements that it has
 * yet to send. It does no I/O.
 *
 * Invariants:
 *
 * - Each delivery ends exactly once: it is confirmed, or it is lost.
 * - A lost delivery is never acknowledged. The member may have acquired its offset again, and the
 *   acknowledgement would then count for the new delivery.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { FetchDecodeLimits } from '../fetched-records.ts'
import { type Acquired, AcquiredReader, type AcquiredRecord } from './acquired-records.ts'

/** The types of acknowledgements, with their numbers in the protocol. */
const AcknowledgeType = { gap: 0, accept: 1, release: 2, reject: 3, renew: 4 } as const

/** The fate of a record: it is done, it is delivered again, or it cannot be processed. */
export type AcknowledgeOutcome = 'accept' | 'release' | 'reject'

export interface AssignedSharePartition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
}

/** A record that is locked for this member. */
export interface ShareDelivery extends AcquiredRecord {
  readonly source: AssignedSharePartition
  /** The number of this delivery. The first has 1. */
  readonly deliveryCount: number
  /** The earliest time at which the broker may end the lock, on the monotonic clock. */
  readonly untilMs: number
  /** Sends the outcome with the next request. Only the first call counts, and none after the lock is lost. */
  acknowledge(outcome: AcknowledgeOutcome): void
  /** Asks for a whole lock duration again with the next request, unless such a request is under way. */
  renew(): void
}

export interface DeliveryEvents {
  /** Called when the broker has stored the outcome of a delivery. */
  confirmed?(delivery: ShareDelivery, outcome: AcknowledgeOutcome): void
  /** Called when the broker has renewed a lock. */
  renewed?(delivery: ShareDelivery): void
  /**
   * Called when a lock has ended without a confirmed outcome, so that the record may be delivered again.
   * `outcome` is undefined if the delivery was not acknowledged yet.
   */
  lost(delivery: ShareDelivery, reason: Error, outcome: AcknowledgeOutcome | undefined): void
}

interface Lock extends ShareDelivery {
  untilMs: number
  outcome: AcknowledgeOutcome | undefined
  isRenewing: boolean
}

interface Acknowledgement {
  readonly first: number
  readonly last: number
  readonly type: keyof typeof AcknowledgeType
  readonly lock?: Lock
}

export class HeldRecords {
  /** Decodes the records of a response for `acquire`. */
  readonly reader: AcquiredReader
  readonly source: AssignedSharePartition
  readonly #events: DeliveryEvents
  readonly #wake: () => void
  readonly #locks = new Map<number, Lock>()
  #unsent: Acknowledgement[] = []
  #sent: Acknowledgement[] = []
  /** Acknowledgements that were refused together. They are sent one at a time, to find the bad ones. */
  #suspects: Acknowledgement[] = []
  #hasRenewals = false

  /** `wake` is called when there is an acknowledgement to send. */
  constructor(
    source: AssignedSharePartition,
    events: DeliveryEvents,
    wake: () => void,
    limits?: FetchDecodeLimits,
  ) {
    this.reader = new AcquiredReader(limits)
    this.source = source
    this.#events = events
    this.#wake = wake
  }

  get isEmpty(): boolean {
    return this.#locks.size === 0 && !this.hasUnsent
  }

  get hasUnsent(): boolean {
    return this.#unsent.length > 0 || this.#suspects.length > 0
  }

  /** Whether the next acknowledgements need a request that fetches nothing. */
  get isUrgent(): boolean {
    return this.#hasRenewals || this.#suspects.length > 0
  }

  /** Whether a record is still being processed, so that an acknowledgement may come at any time. */
  get isWorking(): boolean {
    for (const { outcome } of this.#locks.values()) if (!outcome) return true
    return false
  }

  /**
   * Adds the records of a response to `deliveries`. Releases those that cannot be read, and returns the error
   * about them.
   */
  acquire(decoded: readonly Acquired[], untilMs: number, deliveries: ShareDelivery[]) {
    let failure: KafkaError | undefined
    for (const found of decoded) {
      if ('record' in found) {
        deliveries.push(this.#lock(found, untilMs))
        continue
      }
      const { first, last, unreadable } = found
      this.#unsent.push({ first, last, type: unreadable === undefined ? 'gap' : 'release' })
      if (unreadable !== undefined)
        failure = new KafkaError(
          'INVALID_RECORD',
          `offsets ${first} to ${last} cannot be read: ${unreadable}`,
        )
    }
    return failure
  }

  /** Gives up the locks that end before `loseBeforeMs`, and renews those that end before `renewBeforeMs`. */
  checkLocks(loseBeforeMs: number, renewBeforeMs: number): void {
    for (const lock of this.#locks.values()) {
      if (lock.outcome || lock.untilMs > renewBeforeMs) continue
      if (lock.untilMs <= loseBeforeMs) this.#lose(lock, expired())
      else lock.renew()
    }
  }

  /** Returns the acknowledgements for the next request. `answered` must follow. */
  takeBatches(): { firstOffset: number; lastOffset: number; acknowledgeTypes: [number] }[] {
    const isAlone = this.#suspects.length > 0
    const taken = isAlone ? [this.#suspects.pop()!] : this.#unsent.splice(0)
    if (!isAlone) this.#hasRenewals = false
    this.#sent = taken
      .filter(({ lock, type }) => !lock || (this.#holds(lock) && type === (lock.outcome ?? 'renew')))
      .sort((a, b) => a.first - b.first)
    const batches: ReturnType<HeldRecords['takeBatches']> = []
    for (const { first, last, type } of this.#sent) {
      const [previous, code] = [batches.at(-1), AcknowledgeType[type]]
      if (previous?.lastOffset === first - 1 && previous.acknowledgeTypes[0] === code)
        previous.lastOffset = last
      else batches.push({ firstOffset: first, lastOffset: last, acknowledgeTypes: [code] })
    }
    return batches
  }

  get awaitsAnswer(): boolean {
    return this.#sent.length > 0
  }

  get isRenewing(): boolean {
    return this.#sent.some(({ type }) => type === 'renew')
  }

  /** Takes the broker's answer to the last acknowledgements. Renewed locks now last until `untilMs`. */
  answered(error: KafkaError | undefined, untilMs: number): void {
    const sent = this.#sent.splice(0)
    // One expired lock makes the broker refuse all acknowledgements of the partition.
    if (error?.error === 'INVALID_RECORD_STATE' && sent.length > 1) {
      this.#suspects = sent
      return
    }
    for (const { lock, type } of sent) {
      if (!lock || !this.#holds(lock)) continue
      if (error) this.#lose(lock, error.error === 'INVALID_RECORD_STATE' ? expired(error) : error)
      else if (type === 'renew') {
        Object.assign(lock, { untilMs, isRenewing: false })
        this.#events.renewed?.(lock)
      } else {
        this.#locks.delete(lock.record.offset)
        this.#events.confirmed?.(lock, lock.outcome!)
      }
    }
  }

  loseAll(reason: Error): void {
    this.#unsent = []
    this.#suspects = []
    for (const lock of this.#locks.values()) this.#lose(lock, reason)
  }

  #lock({ record, deliveryCount, deferred, origin }: AcquiredRecord, untilMs: number): Lock {
    const earlier = this.#locks.get(record.offset)
    if (earlier) this.#lose(earlier, expired())
    const lock: Lock = {
      source: this.source,
      record,
      deliveryCount,
      deferred,
      origin,
      untilMs,
      outcome: undefined,
      isRenewing: false,
      acknowledge: outcome => {
        if (lock.outcome || !this.#holds(lock)) return
        lock.outcome = outcome
        this.#queue(lock, outcome)
      },
      renew: () => {
        if (lock.outcome || lock.isRenewing || !this.#holds(lock)) return
        lock.isRenewing = true
        this.#hasRenewals = true
        this.#queue(lock, 'renew')
      },
    }
    this.#locks.set(record.offset, lock)
    return lock
  }

  #queue(lock: Lock, type: Acknowledgement['type']): void {
    const { offset } = lock.record
    this.#unsent.push({ first: offset, last: offset, type, lock })
    this.#wake()
  }

  #holds(lock: Lock): boolean {
    return this.#locks.get(lock.record.offset) === lock
  }

  #lose(lock: Lock, reason: Error): void {
    this.#locks.delete(lock.record.offset)
    this.#events.lost(lock, reason, lock.outcome)
  }
}

function expired(cause?: KafkaError): KafkaError {
  return new KafkaError('INVALID_RECORD_STATE', 'the lock has expired', cause && { cause })
}
