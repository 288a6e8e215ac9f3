/**
 * Remembers what clients have sent to a partition and seen in it, and finds contradictions. A record whose
 * send has an unknown outcome may be in the log or not. Once anybody has seen it, it must stay.
 */
import type { ReportViolation } from './promises.ts'
import { deletesKey, type Entry, keyOfValue, numberOf, producerOf, uniqueValue } from './values.ts'

/** How records may leave a log: not at all, from its start, or because their key has a later record. */
export type Cleanup = 'none' | 'delete' | 'compact'

interface ProducerState {
  /** For each number that was sent to this partition, the one that was sent before it, or −1. */
  readonly previous: number[]
  lastAcknowledged: number
}

export class PartitionChecker {
  readonly cleanup: Cleanup
  readonly report: ReportViolation
  readonly producers = new Map<string, ProducerState>()
  /** The first value that anybody has seen at each offset. */
  readonly seen = new Map<number, string>()
  /** The number of the newest record that deletes each key. */
  readonly tombstones = new Map<string, number>()
  /** The number of acknowledged records. */
  acknowledged = 0
  /** The offset after the last record that anybody has seen. */
  end = 0
  readonly #failed = new Set<string>()
  #trimmedTo = 0

  constructor(cleanup: Cleanup, report: ReportViolation) {
    this.cleanup = cleanup
    this.report = report
  }

  /** Must be called before the values are sent for the first time. The numbers of a producer must grow. */
  send(values: readonly string[]): void {
    for (const value of values) {
      const name = producerOf(value)
      const producer = this.producers.get(name) ?? { previous: [], lastAcknowledged: -1 }
      this.producers.set(name, producer)
      producer.previous[numberOf(value)] = producer.previous.length - 1
    }
  }

  /** `baseOffset` is undefined if the broker has only said that the batch is a duplicate. */
  acknowledge(values: readonly string[], baseOffset: number | undefined): void {
    this.acknowledged += values.length
    for (const [index, value] of values.entries()) {
      const producer = this.producers.get(producerOf(value))!
      producer.lastAcknowledged = Math.max(producer.lastAcknowledged, numberOf(value))
      if (baseOffset === undefined) continue
      if (baseOffset < 0) this.report('errors', `an answer has no offset for ${value}`)
      else this.see({ offset: baseOffset + index, value }, 'was acknowledged')
    }
  }

  /** Notes that the brokers have certainly refused every attempt to send these values. */
  refuse(values: readonly string[]): void {
    for (const value of values) this.#failed.add(value)
  }

  /** Returns the number that was sent before a value, or undefined if nobody has sent the value. */
  findPrevious(value: string): number | undefined {
    const [name, number] = [producerOf(value), numberOf(value)]
    return value === uniqueValue(name, number) ? this.producers.get(name)?.previous[number] : undefined
  }

  see({ offset, value }: Entry, how: string): void {
    const known = this.seen.get(offset)
    if (known === undefined) this.seen.set(offset, value)
    else if (known !== value)
      this.report('changed', `${value} ${how} at ${offset}, where ${known} was before`)
    if (this.findPrevious(value) === undefined)
      this.report('phantom', `${value} ${how} at ${offset}, but was never sent here`)
    if (this.#failed.has(value)) this.report('phantom', `${value} ${how} at ${offset}, but was refused`)
    this.end = Math.max(this.end, offset + 1)
    if (this.cleanup !== 'compact' || !deletesKey(value)) return
    const key = keyOfValue(value)
    this.tombstones.set(key, Math.max(numberOf(value), this.tombstones.get(key) ?? -1))
  }

  /** Checks what a consumer has got at the offset `from`, and returns the offset that it must get next. */
  read(consumer: string, from: number, entries: readonly Entry[]): number {
    let next = from
    for (const entry of entries) {
      this.see(entry, `was read by ${consumer}`)
      if (this.cleanup === 'none' ? entry.offset !== next : entry.offset < next)
        this.report('skipped', `${consumer} got offset ${entry.offset}, and not ${next}`)
      next = entry.offset + 1
    }
    return next
  }

  /** Notes that a client asks for the end of the log. Returns a function that checks the answer. */
  askForEnd(): (end: number) => void {
    const known = this.end
    return end => {
      if (end < known) this.report('bounds', `ends at ${end}, although ${known} was seen before`)
    }
  }

  /** Notes that a broker has deleted the records below `offset`, and has answered with this start. */
  trim(offset: number, start: number): void {
    if (start < offset) this.report('bounds', `begins at ${start} after a deletion up to ${offset}`)
    this.#trimmedTo = Math.max(this.#trimmedTo, offset)
  }

  /** Checks a whole log, which was read after the producers had stopped. */
  checkLog(entries: readonly Entry[], start = 0): void {
    if (start > 0 && this.cleanup !== 'delete') this.report('bounds', `begins at ${start}`)
    if (start < this.#trimmedTo) this.report('revived', `the records below ${this.#trimmedTo} are back`)
    const audit = new LogAudit(this, start)
    const finish = audit.begin()
    audit.take(entries)
    finish()
  }

  checkReplica(node: string, replica: readonly Entry[], leader: readonly Entry[]): void {
    const describe = (entry: Entry | undefined) => (entry ? `${entry.value} at ${entry.offset}` : 'nothing')
    const longer = replica.length > leader.length ? replica : leader
    const at = longer.findIndex((_, index) => describe(replica[index]) !== describe(leader[index]))
    if (at >= 0)
      this.report('replicas', `${node} has ${describe(replica[at])}, and the leader ${describe(leader[at])}`)
  }
}

/** Compares a log with what the clients have seen. The log may grow meanwhile, and be read in parts. */
export class LogAudit {
  /** The offset at which the next part begins. */
  nextOffset: number
  readonly #partition: PartitionChecker
  /** The highest number in the log of each producer, and of each key if the log is compacted. */
  readonly #lastByProducer = new Map<string, number>()
  readonly #lastByKey = new Map<string, number>()
  readonly #missing: Entry[] = []

  constructor(partition: PartitionChecker, start = 0) {
    this.#partition = partition
    this.nextOffset = start
  }

  /**
   * Requires all that clients have seen until now. Returns a function that reports what is missing, once
   * `take` has reached the end of the log.
   */
  begin(): () => void {
    const { end, producers, cleanup, report } = this.#partition
    const acknowledged = Array.from(producers, ([name, state]) => [name, state.lastAcknowledged] as const)
    return () => {
      this.#noteMissingBelow(end)
      for (const entry of this.#missing.splice(0)) this.#judgeMissing(entry)
      this.#checkTombstones()
      // This also finds records that were acknowledged without an offset.
      for (const [name, number] of cleanup === 'none' ? acknowledged : [])
        if ((this.#lastByProducer.get(name) ?? -1) < number)
          report('lost', `${uniqueValue(name, number)} was acknowledged, and is lost`)
    }
  }

  take(entries: readonly Entry[]): void {
    const { seen, cleanup, report } = this.#partition
    for (const entry of entries) {
      const { offset, value } = entry
      if (offset < this.nextOffset) report('order', `offset ${offset} follows offset ${this.nextOffset - 1}`)
      this.#noteMissingBelow(offset)
      this.#partition.see(entry, 'is in the log')
      if (seen.get(offset) !== value) this.#missing.push({ offset, value: seen.get(offset)! })
      this.#checkOrder(entry)
      if (cleanup === 'compact') this.#lastByKey.set(keyOfValue(value), numberOf(value))
      this.nextOffset = Math.max(this.nextOffset, offset + 1)
    }
  }

  #checkOrder({ offset, value }: Entry): void {
    const { cleanup, report } = this.#partition
    const previous = this.#partition.findPrevious(value)
    if (previous === undefined) return // a phantom has no place in the order
    const [name, number] = [producerOf(value), numberOf(value)]
    const last = this.#lastByProducer.get(name) ?? -1
    if (number <= last) report('order', `${value} is repeated or late at ${offset}`)
    else if (cleanup === 'none' && previous !== last)
      report('order', `${value} is at ${offset} without ${uniqueValue(name, previous)} before it`)
    this.#lastByProducer.set(name, Math.max(last, number))
  }

  #noteMissingBelow(end: number): void {
    if (end <= this.nextOffset) return
    for (const [offset, value] of this.#partition.seen)
      if (offset >= this.nextOffset && offset < end) this.#missing.push({ offset, value })
  }

  #judgeMissing({ offset, value }: Entry): void {
    const { tombstones, producers, report } = this.#partition
    const [key, number] = [keyOfValue(value), numberOf(value)]
    const isCompacted = (this.#lastByKey.get(key) ?? -1) > number || (tombstones.get(key) ?? -1) >= number
    if (isCompacted) return
    if (number <= (producers.get(producerOf(value))?.lastAcknowledged ?? -1))
      report('lost', `${value} was acknowledged at ${offset}, and is lost`)
    else report('vanished', `${value} was read at ${offset}, and is gone`)
  }

  /** A key comes back if compaction removes its tombstone before its older records. */
  #checkTombstones(): void {
    for (const [key, tombstone] of this.#partition.tombstones) {
      const number = this.#lastByKey.get(key)
      if (number !== undefined && number < tombstone)
        this.#partition.report(
          'revived',
          `the key ${key} was deleted by ${tombstone}, and has ${number} again`,
        )
    }
  }
}
