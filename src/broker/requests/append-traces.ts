/**
 * Measures the way of the batches that the console sends: when they are durable here, on each follower, and
 * committed. All times are taken by the leader, so a follower's includes the way of its answer.
 *
 * Invariant: a trace ends when all replicas in sync have the batch, and at the latest after `WAIT_MS`.
 */
import type { Clock } from '../../base/clock.ts'
import { EventRing, type Timestamped } from '../../base/collections/event-ring.ts'
import type { Disk } from '../../base/disk.ts'
import type { Partition, PartitionAppendResult } from '../../cluster/partitions/partition.ts'
import { nodeOf } from '../../cluster/replica/replica-id.ts'

/** The client id of the console's requests. */
const TRACED_CLIENT_ID = 'console'

/** Times are in milliseconds after the append. A missing one was not reached while the trace ran. */
interface Trace {
  readonly topicId: string
  readonly partition: number
  readonly baseOffset: number
  readonly leaderEpoch: number
  /** False if the topic's `flush.messages` lets a batch count as durable before it is synced. */
  readonly isSynced: boolean
  readonly times: { readonly durableMs: Record<number, number>; committedMs?: number }
}

const TRACES_MAX = 200
const WAIT_MS = 10_000

export class AppendTraces {
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #traces: EventRing<Trace>

  constructor(clock: Clock, disk: Disk) {
    this.#clock = clock
    this.#disk = disk
    this.#traces = new EventRing(TRACES_MAX, clock)
  }

  /** Returns the trace of a batch. The epoch tells it from one that a later leader has put in its place. */
  find(
    topicId: string,
    partition: number,
    baseOffset: number,
    epoch: number,
  ): Timestamped<Trace> | undefined {
    const isAtPlace = (one: Trace) => one.partition === partition && one.baseOffset === baseOffset
    return this.#traces
      .newestFirst()
      .find(one => one.topicId === topicId && isAtPlace(one) && one.leaderEpoch === epoch)
  }

  /** Follows a batch that a service has appended just now, if the service is the console. */
  begin(clientId: string | null, partition: Partition, { baseOffset, done }: PartitionAppendResult): void {
    if (clientId !== TRACED_CLIENT_ID) return
    const { topicId, index, leaderEpoch, log, replica } = partition
    // The producer may have sent a batch again that the log has had for some time.
    if (log.durableEnd > baseOffset || this.find(topicId, index, baseOffset, leaderEpoch)) return
    const times: Trace['times'] = { durableMs: {} }
    const isSynced = this.#disk.durability !== 'unsynced' && log.settings.syncEveryRecords === 1
    this.#traces.add({ topicId, partition: index, baseOffset, leaderEpoch, isSynced, times })
    const appendedAt = this.#clock.mono()
    const look = (): boolean => {
      const ms = this.#clock.mono() - appendedAt
      if (log.durableEnd > baseOffset) times.durableMs[nodeOf(replica.id)] ??= ms
      for (const { id, matchEnd } of replica.followers?.states() ?? [])
        if (matchEnd > baseOffset) times.durableMs[nodeOf(id)] ??= ms
      if (log.committedEnd > baseOffset) times.committedMs ??= ms
      return ms > WAIT_MS || ('committedMs' in times && replica.inSync.every(id => id in times.durableMs))
    }
    // Without followers, a batch is committed in the step in which it is durable.
    const end = replica.followers?.until(look) ?? done.then(look)
    end.catch(() => {}) // the producer hears of it
  }
}
