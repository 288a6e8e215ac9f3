/**
 * Judges the history of a share group whose lag has reached 0. Pure.
 *
 * A rule blames the broker only for what the clients know for certain. Two requests have an order only if one
 * was answered before the other was sent. A confirmed acknowledgement does not prove that its sender had the
 * lock, because a broker ignores offsets below the start offset.
 */
import type { Delivery, Job, Place, WorkerHistory } from './history.ts'

export const workerPromises = {
  owners: 'workers: a record has one owner at a time in a term',
  finished: 'workers: a record is never delivered after its end was confirmed',
  counts: 'workers: delivery counts grow, up to the limit',
  unfinished: 'workers: each record is accepted, or has a dead letter',
  starts: 'workers: the start offset is durable, and passes only finished records',
  letters: 'workers: only rejected and exhausted records have dead letters',
  committed: 'workers: only committed records are delivered',
  errors: 'workers: clients get only errors that they can handle',
} as const

export type WorkerVerdict = Record<keyof typeof workerPromises, string[]>

/** Returns the violations of each promise. */
export function checkWorkers(history: WorkerHistory): WorkerVerdict {
  const facts = new Facts(history)
  const pairs = (judge: (one: Delivery, other: Delivery) => string | false) =>
    [...facts.deliveries.values()].flatMap(all =>
      all.flatMap(one => all.flatMap(other => (one !== other && judge(one, other)) || [])),
    )
  const mayRepeat = (one: Delivery) =>
    one.count === history.deliveryLimit &&
    facts.deliveriesOf(one).filter(other => other.count === one.count && isSameTerm(one, other)).length <= 2
  return {
    owners: pairs(
      (one, other) =>
        isSameTerm(one, other) &&
        one.heldUntil > other.receivedAt &&
        other.heldUntil > one.receivedAt &&
        `${describe(one)}, while ${other.worker} had the lock`,
    ),
    finished: pairs(
      (one, later) =>
        isFinal(one, history) &&
        isConfirmedBefore(one, later) &&
        `${describe(later)}, after the ${one.acknowledgement!.outcome} of ${one.worker} was confirmed`,
    ),
    counts: [
      ...pairs(
        (one, later) =>
          isCountWrong(one, later, mayRepeat(one)) && `${describe(later)}, after ${describe(one)}`,
      ),
      ...history.deliveries.filter(({ count }) => count < 1 || count > history.deliveryLimit).map(describe),
    ],
    unfinished: facts.due
      .filter(job => facts.sentAt(job, 'accept') === Infinity && !facts.letterIndexes.has(nameOf(job)))
      .map(job => `${nameOf(job)} is lost after ${facts.deliveriesOf(job).length} deliveries`),
    starts: [...findWrongStarts(history, facts)],
    letters: history.letters.flatMap(letter => {
      if (!facts.isCommitted(letter)) return `the letter for ${nameOf(letter)} has ${letter.value}`
      const hasCause = letter.count >= history.deliveryLimit || facts.sentAt(letter, 'reject') < Infinity
      return hasCause ? [] : `${nameOf(letter)} has a letter after ${letter.count} deliveries`
    }),
    committed: history.deliveries
      .filter(one => !facts.isCommitted(one))
      .map(one => `${describe(one)}, but ${one.value} is not committed there`),
    errors: history.errors,
  }
}

/** The history, indexed by record. */
class Facts {
  readonly deliveries: ReadonlyMap<string, Delivery[]>
  /** The position of a record's first letter among the letters of its partition. */
  readonly letterIndexes = new Map<string, number>()
  /** The jobs that the group must do. */
  readonly due: readonly Job[]
  readonly #values: ReadonlyMap<string, string>

  constructor({ deliveries, letters, jobs, reset, sentAt, openedAt }: WorkerHistory) {
    this.deliveries = Map.groupBy(deliveries, nameOf)
    this.#values = new Map(jobs.map(job => [nameOf(job), job.value]))
    for (const own of byPartition(letters))
      for (const [index, letter] of [...own.entries()].reverse())
        this.letterIndexes.set(nameOf(letter), index)
    const isDue = (job: Job) =>
      reset === 'earliest' ||
      this.deliveries.has(nameOf(job)) ||
      sentAt[job.value]! > openedAt[job.partition]!
    this.due = byPartition(jobs).flatMap(own => (own.some(isDue) ? own.slice(own.findIndex(isDue)) : []))
  }

  deliveriesOf(place: Place): readonly Delivery[] {
    return this.deliveries.get(nameOf(place)) ?? []
  }

  isCommitted(job: Job): boolean {
    return this.#values.get(nameOf(job)) === job.value
  }

  /** The first time at which an outcome was sent that may have counted, or Infinity. */
  sentAt(place: Place, outcome: string): number {
    const sent = this.deliveriesOf(place).flatMap(({ acknowledgement }) => acknowledgement ?? [])
    return Math.min(...sent.filter(one => one.outcome === outcome && !one.isRefused).map(one => one.sentAt))
  }
}

function* findWrongStarts({ starts, deliveries, openedAt }: WorkerHistory, facts: Facts): Iterable<string> {
  const jobs = facts.due.map(job => ({
    ...job,
    acceptedAt: facts.sentAt(job, 'accept'),
    letterIndex: facts.letterIndexes.get(nameOf(job)) ?? Infinity,
  }))
  for (const start of starts) {
    const text = `partition ${start.partition} starts at ${start.offset} at ${Math.round(start.receivedAt)} ms`
    const isBelow = ({ partition, offset }: Place) => partition === start.partition && offset < start.offset
    if (start.offset < 0 && start.sentAt > openedAt[start.partition]!) yield `${text}, after a fetch`
    const lower = starts.find(later => isBelow(later) && later.sentAt > start.receivedAt)
    if (lower) yield `${text}, and later at ${lower.offset}`
    const late = deliveries.find(later => isBelow(later) && later.sentAt > start.receivedAt)
    if (late) yield `${text}, but ${describe(late)}`
    const passed = jobs.find(
      job => isBelow(job) && job.acceptedAt > start.receivedAt && job.letterIndex >= start.letters,
    )
    if (passed) yield `${text}, but offset ${passed.offset} was not accepted and had no letter`
  }
}

/**
 * A new leader does not count the latest delivery, unless its release was stored. Within a term, only the
 * delivery at the limit may repeat, once: it may have failed because of a neighbour.
 */
function isCountWrong(one: Delivery, later: Delivery, mayRepeat: boolean): boolean {
  const isLater = later.sentAt > one.receivedAt
  if (later.count < one.count) return isLater
  return (
    later.count === one.count && ((isSameTerm(one, later) && !mayRepeat) || isConfirmedBefore(one, later))
  )
}

function isFinal({ acknowledgement, count }: Delivery, { deliveryLimit }: WorkerHistory): boolean {
  return acknowledgement?.outcome !== 'release' || count >= deliveryLimit
}

function isConfirmedBefore({ acknowledgement }: Delivery, later: Delivery): boolean {
  return (acknowledgement?.confirmedAt ?? Infinity) < later.sentAt
}

function isSameTerm(one: Delivery, other: Delivery): boolean {
  return one.term !== undefined && one.term === other.term
}

function byPartition<T extends Place>(all: readonly T[]): T[][] {
  return [...Map.groupBy(all, ({ partition }) => partition).values()]
}

function nameOf({ partition, offset }: Place): string {
  return `offset ${offset} of partition ${partition}`
}

function describe(one: Delivery): string {
  const [from, to] = [one.sentAt, one.receivedAt].map(Math.round)
  return `${one.worker} got delivery ${one.count} of ${nameOf(one)} between ${from} and ${to} ms`
}
