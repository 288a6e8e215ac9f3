/**
 * The history of a share group: all that its clients have sent and seen, and nothing from inside a broker.
 *
 * All times are milliseconds of one monotonic clock. A broker has acted on a request at an unknown moment
 * after it was sent, and before its response was received.
 */
import type { AcknowledgeOutcome } from '../../../src/client/share/held-records.ts'

export interface Place {
  readonly partition: number
  readonly offset: number
}

export interface Job extends Place {
  readonly value: string
}

export interface Delivery extends Job {
  readonly worker: string
  readonly count: number
  /** The fetch was sent at this time or later. */
  readonly sentAt: number
  readonly receivedAt: number
  /** The leader epoch in which the record was locked, if the worker knows it. */
  term?: number
  /** Within that term, the lock has certainly not ended before this time. */
  heldUntil: number
  acknowledgement?: Acknowledgement
}

/** Without a confirmation or a refusal, nobody knows whether it counts. */
export interface Acknowledgement {
  readonly outcome: AcknowledgeOutcome
  readonly sentAt: number
  confirmedAt?: number
  isRefused?: boolean
}

/** An answer about the start offset of a partition. `offset` is −1 if it has none. */
export interface Start extends Place {
  readonly sentAt: number
  readonly receivedAt: number
  /** The number of the partition's dead letters, some time after `receivedAt`. */
  readonly letters: number
}

/** Its place and value are those of the job. */
export interface Letter extends Job {
  readonly count: number
}

export interface WorkerHistory {
  readonly deliveryLimit: number
  /** The group's `share.auto.offset.reset`. */
  readonly reset: 'earliest' | 'latest'
  /** When each job was handed to a producer, by its value. */
  readonly sentAt: Record<string, number>
  /** When a response first showed that a partition has a start offset, by partition. */
  readonly openedAt: Record<number, number>
  readonly deliveries: Delivery[]
  readonly starts: Start[]
  /** The committed records of the topic, and the dead letters, in the order of their logs at the end. */
  jobs: Job[]
  letters: Letter[]
  /** The errors that a client may never get. */
  readonly errors: string[]
}

export function emptyHistory(deliveryLimit: number, reset: WorkerHistory['reset']): WorkerHistory {
  const lists = { deliveries: [], starts: [], jobs: [], letters: [], errors: [] }
  return { deliveryLimit, reset, sentAt: {}, openedAt: {}, ...lists }
}

/** Counts what has happened. A run in which one of these numbers is 0 has left a rule untested. */
export function countsOf({ jobs, deliveries, letters, starts, sentAt, deliveryLimit }: WorkerHistory) {
  const count = (test: (one: Delivery) => unknown) => deliveries.filter(test).length
  return {
    jobs: jobs.length,
    'uncommitted jobs': Object.keys(sentAt).length - jobs.length,
    deliveries: deliveries.length,
    'with a known term': count(({ term }) => term !== undefined),
    confirmed: count(({ acknowledgement }) => acknowledgement?.confirmedAt),
    refused: count(({ acknowledgement }) => acknowledgement?.isRefused),
    letters: letters.length,
    'of exhausted jobs': letters.filter(one => one.count >= deliveryLimit).length,
    'start offsets': starts.length,
  }
}
