/**
 * A member of a share group that fetches for workers without a Kafka client. All `receive` requests of one
 * user for the same group and topics share it.
 *
 *     fetch ─► a receiver that waits ─► receipt ─► ack, release, reject, or the lock expires
 *        └───► spare, if its receiver has gone ─► the next receiver, or released
 *
 * Invariants:
 * - It locks only as many records as its receivers ask for. A receiver leaves when the fetches for it have
 *   ended, because the group counts each lock as a delivery.
 * - It renews a lock only for `extend`, and while its receiver waits for memory. So the events of a dead
 *   worker come again.
 * - What it keeps of a fetch counts towards the bus's delivery memory. What has no room there is dropped.
 * - It fetches no more while many of its records wait to be sent.
 * - A receipt is random, and ends with its lock.
 */

import { type Timer, waitAtMost } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { decodedBytesOf } from '../../../client/share/acquired-records.ts'
import type { AcknowledgeOutcome, ShareDelivery } from '../../../client/share/held-records.ts'
import { ShareConsumer } from '../../../client/share/share-consumer.ts'
import { prepareShareGroup, type ShareStart } from '../../../client/share/share-start.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { DeliveryMemory, MemoryLease } from '../core/delivery-memory.ts'
import { EVENT_HEADERS_MAX } from '../events/cloud-event.ts'
import { deliveryBytesOf, lacksBatch, reserveOrDrop, restoreBatches } from './deferred-batches.ts'

/**
 * The wait of a fetch. Nothing can cancel one, so it may lock records this long after a receiver has gone.
 */
const FETCH_WAIT_MS = 100
const FETCH_BYTES = 128 << 10
/**
 * The size of the decoded records that one fetch keeps, and of the unsent ones at which fetching pauses.
 */
const UNSENT_BYTES_MAX = 512 << 10
/** The longest time for which a receiver waits for its last fetches, in case a leader hangs. */
const DRAIN_MS = 1_000
/** The time for which a spare record waits for the next receiver. */
const SPARE_MS = 1_000
const RENEW_MS = 500

export type SettleAction = AcknowledgeOutcome | 'renew'
/** `stale`: the lock had ended, and nothing has changed. `unknown`: the response of the leader was lost. */
export type SettleResult = 'done' | 'stale' | 'unknown'

interface Receiver {
  readonly max: number
  readonly locks: AcquisitionLock[]
  readonly lease: MemoryLease
  /** Whether the consumer still has its demand. */
  isOpen: boolean
  readonly woken: PromiseWithResolvers<Error | undefined>
}

export interface AcquisitionLock {
  readonly delivery: ShareDelivery
  readonly token: string
  unsentBytes: number
  /** The requests that wait for the leader. */
  waiters: { readonly action: SettleAction; resolve(verdict: SettleResult): void }[]
}

export class QueueMember {
  readonly user: string
  readonly group: string
  /** The time at which it last had a receiver or a lock. */
  usedMs: number
  readonly #client: KafkaClient
  readonly #consumer: ShareConsumer
  readonly #started: Promise<void>
  /** The receivers in the order of their arrival. */
  readonly #receivers = new Set<Receiver>()
  readonly #locks = new Map<ShareDelivery, AcquisitionLock>()
  readonly #receipts = new Map<string, AcquisitionLock>()
  readonly #spares = new Map<AcquisitionLock, Timer>()
  readonly #memory: DeliveryMemory
  readonly #spareLease: MemoryLease
  /** For the batches that the consumer remembers, so that it need not decompress them again. */
  readonly #cacheLease: MemoryLease
  #calls = 0
  #unsentBytes = 0

  /** The member owns the client. */
  constructor(client: KafkaClient, user: string, start: ShareStart, memory: DeliveryMemory) {
    this.user = user
    this.group = start.group
    this.usedMs = client.clock.mono()
    this.#client = client
    this.#memory = memory
    this.#spareLease = memory.lease(user)
    this.#cacheLease = memory.lease(user, () => this.#dropCache())
    this.#consumer = new ShareConsumer(client, {
      group: start.group,
      topics: start.topics,
      renewsLocks: false,
      waitMs: FETCH_WAIT_MS,
      fetchBytes: FETCH_BYTES,
      decodedBytes: UNSENT_BYTES_MAX,
      headersMax: EVENT_HEADERS_MAX,
      deliver: delivery => this.#lock(delivery),
      fetched: () => this.#cover(),
      renewed: delivery => this.#renewed(delivery),
      confirmed: delivery => this.#unlock(delivery, 'done'),
      lost: (delivery, reason) => this.#unlock(delivery, isExpiry(reason) ? 'stale' : 'unknown'),
      failed: error => this.#wakeAll(error),
    })
    this.#started = prepareShareGroup(client, start).then(topicIds => this.#consumer.start(topicIds))
    this.#started.catch(() => {}) // `receive` reports it
  }

  get id(): string {
    return this.#consumer.memberId
  }

  get isIdle(): boolean {
    return this.#calls === 0 && this.#locks.size === 0
  }

  /**
   * Returns up to `max` locked records, as soon as there is one and the lease has the memory to deliver them.
   * Returns none if the caller has gone.
   */
  async receive(
    max: number,
    waitMs: number,
    lease: MemoryLease,
    signal: AbortSignal,
  ): Promise<AcquisitionLock[]> {
    this.#calls++
    try {
      await this.#started
      const collected = signal.aborted ? [] : await this.#collect(max, waitMs, lease, signal)
      await this.#waitForMemory(collected, lease, signal)
      const locks = collected.filter(({ delivery }) => this.#locks.has(delivery))
      for (const lock of locks) {
        if (signal.aborted) this.#offer(lock)
        else if (lacksBatch(lock.delivery)) lock.delivery.acknowledge('release')
        else this.#setUnsent(lock, 0)
      }
      if (!signal.aborted) return locks.filter(({ delivery }) => !lacksBatch(delivery))
      lease.resize(0)
      if (locks.length > 0) this.#cover()
      return []
    } finally {
      this.#calls--
      this.usedMs = this.#client.clock.mono()
    }
  }

  /** Resolves when the leader has stored an outcome or renewed the lock, or when that has failed. */
  async settle(token: string, action: SettleAction): Promise<SettleResult> {
    const lock = this.#receipts.get(token)
    if (!lock || lock.delivery.untilMs <= this.#client.clock.mono()) return 'stale'
    // The first outcome counts. A repeated request waits for the same verdict.
    if (lock.waiters.some(one => one.action !== 'renew' && one.action !== action)) return 'stale'
    if (action === 'renew') lock.delivery.renew()
    else lock.delivery.acknowledge(action)
    return new Promise(resolve => lock.waiters.push({ action, resolve }))
  }

  /** Leaves the group, which releases all records. */
  async close(): Promise<void> {
    this.#wakeAll()
    for (const { delivery } of this.#locks.values()) delivery.acknowledge('release')
    await this.#consumer.close()
    this.#dropCache()
    await this.#client.close()
  }

  async #collect(
    max: number,
    waitMs: number,
    lease: MemoryLease,
    signal: AbortSignal,
  ): Promise<AcquisitionLock[]> {
    const { clock } = this.#client
    const receiver: Receiver = { max, locks: [], lease, isOpen: true, woken: Promise.withResolvers() }
    const wake = () => receiver.woken.resolve(undefined)
    this.#receivers.add(receiver)
    this.#consumer.request(max)
    for (const lock of [...this.#spares.keys()].slice(0, max)) this.#offer(lock)
    if (receiver.locks.length > 0) this.#cover()
    const stopListening = onAbort(signal, wake)
    const error = await waitAtMost(clock, waitMs, receiver.woken.promise, 'queue-wait')
    stopListening()

    receiver.isOpen = false
    await waitAtMost(clock, DRAIN_MS, this.#consumer.withdraw(max - receiver.locks.length), 'queue-drain')
    this.#receivers.delete(receiver)

    const locks = receiver.locks.filter(({ delivery }) => this.#locks.has(delivery))
    if (error && locks.length === 0) throw error
    return locks
  }

  /** Keeps the locks meanwhile, because an expiry would count as a failed delivery. */
  async #waitForMemory(
    locks: readonly AcquisitionLock[],
    lease: MemoryLease,
    signal: AbortSignal,
  ): Promise<void> {
    const deliveries = deliveriesOf(locks)
    const whileRenewing = async (work: Promise<unknown>) => {
      const done = work.then(() => true)
      while (!(await waitAtMost(this.#client.clock, RENEW_MS, done, 'queue-memory')))
        for (const delivery of deliveries) delivery.renew()
    }
    if (!reserveOrDrop(lease, deliveries)) {
      this.#dropCache()
      await whileRenewing(lease.acquire(deliveryBytesOf(deliveries), signal))
    }
    if (deliveries.some(lacksBatch)) await whileRenewing(restoreBatches(this.#client, deliveries, signal))
  }

  /** Brings the leases up to date, after records have arrived or changed hands. */
  #cover(): void {
    reserveOrDrop(this.#spareLease, deliveriesOf(this.#spares.keys()))
    for (const { lease, locks } of this.#receivers)
      if (locks.length > 0) reserveOrDrop(lease, deliveriesOf(locks))
    this.#cacheLease.resize(this.#consumer.lastReaders.reduce((sum, one) => sum + one.rememberedBytes, 0))
    if (!this.#memory.hasRoomForCaches) this.#dropCache()
  }

  #dropCache(): void {
    for (const reader of this.#consumer.lastReaders) reader.forget()
    this.#cacheLease.resize(0)
  }

  #lock(delivery: ShareDelivery): void {
    const token = this.#client.random.bytes(16).toString('base64url')
    const lock: AcquisitionLock = { delivery, token, unsentBytes: 0, waiters: [] }
    this.#setUnsent(lock, delivery.deferred?.bytes ?? decodedBytesOf(delivery.record))
    this.#locks.set(delivery, lock)
    this.#receipts.set(lock.token, lock)
    // The demand follows the open receivers, and this record may go to none of them.
    this.#consumer.request(1)
    this.#offer(lock)
  }

  #setUnsent(lock: AcquisitionLock, bytes: number): void {
    this.#unsentBytes += bytes - lock.unsentBytes
    lock.unsentBytes = bytes
    this.#consumer.setPaused(this.#unsentBytes >= UNSENT_BYTES_MAX)
  }

  /** Gives a record to the receiver that has waited longest, or keeps it as a spare. */
  #offer(lock: AcquisitionLock): void {
    const { clock } = this.#client
    this.#dropSpare(lock)
    const withRoom = () => this.#receivers.values().filter(({ max, locks }) => locks.length < max)
    const receiver = withRoom().find(({ isOpen }) => isOpen) ?? withRoom().next().value
    if (!receiver) {
      const release = () => {
        this.#dropSpare(lock)
        lock.delivery.acknowledge('release')
      }
      this.#spares.set(lock, clock.after(SPARE_MS, release, 'queue-spare'))
      return
    }
    if (receiver.isOpen) this.#consumer.request(-1)
    // Until the end of the turn, the consumer may ask the leader for the rest of its backlog.
    if (receiver.locks.push(lock) === 1) clock.soon(() => receiver.woken.resolve(undefined))
  }

  #dropSpare(lock: AcquisitionLock): void {
    this.#spares.get(lock)?.cancel()
    this.#spares.delete(lock)
    if (this.#spares.size === 0) this.#spareLease.resize(0)
  }

  #renewed(delivery: ShareDelivery): void {
    const lock = this.#locks.get(delivery)!
    lock.waiters = lock.waiters.filter(({ action, resolve }) => action !== 'renew' || void resolve('done'))
  }

  #unlock(delivery: ShareDelivery, verdict: SettleResult): void {
    const lock = this.#locks.get(delivery)
    if (!lock) return // its session has ended before the consumer could deliver it
    this.#locks.delete(delivery)
    this.#setUnsent(lock, 0)
    this.#receipts.delete(lock.token)
    this.#dropSpare(lock)
    this.usedMs = this.#client.clock.mono()
    for (const { action, resolve } of lock.waiters) resolve(action === 'renew' ? 'stale' : verdict)
  }

  #wakeAll(error?: Error): void {
    for (const { woken } of this.#receivers) woken.resolve(error)
  }
}

function deliveriesOf(locks: Iterable<AcquisitionLock>): ShareDelivery[] {
  return Array.from(locks, ({ delivery }) => delivery)
}

function isExpiry(reason: Error): boolean {
  return reason instanceof KafkaError && reason.error === 'INVALID_RECORD_STATE'
}
