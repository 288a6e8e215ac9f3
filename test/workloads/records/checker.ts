/**
 * Judges what producers, consumers and the members of groups see. It does no I/O, and uses none of our codec.
 *
 * Unlike the checkers of other workloads, it judges each event when it happens. A crash loop needs a verdict
 * after each of hundreds of crashes, and cannot go through millions of records every time.
 */
import { type TopicPartition, topicPartitionKey } from '../../../src/client/topic-partition.ts'
import { GroupChecker } from './group-checker.ts'
import { type Cleanup, PartitionChecker } from './partition-checker.ts'
import { type RecordPromise, type ReportViolation, recordPromises } from './promises.ts'

/** One defect can break a promise for every record. */
const VIOLATIONS_MAX = 100

export class RecordChecker {
  /** The first violations of each promise. */
  readonly verdict = Object.fromEntries(
    Object.keys(recordPromises).map(promise => [promise, [] as string[]]),
  ) as Record<RecordPromise, string[]>
  readonly #partitions = new Map<string, PartitionChecker>()
  readonly #onViolation: ((text: string) => void) | undefined

  constructor(onViolation?: (text: string) => void) {
    this.#onViolation = onViolation
  }

  get violations(): string[] {
    return Object.values(this.verdict).flat()
  }

  /** The number of acknowledged records. */
  get acknowledged(): number {
    return [...this.#partitions.values()].reduce((sum, { acknowledged }) => sum + acknowledged, 0)
  }

  readonly report: ReportViolation = (promise, text) => {
    if (this.verdict[promise].length < VIOLATIONS_MAX) this.verdict[promise].push(text)
    this.#onViolation?.(text)
  }

  addPartition(place: TopicPartition, cleanup: Cleanup = 'none'): PartitionChecker {
    const checker = new PartitionChecker(cleanup, this.#reportAbout(`${place.topic}-${place.partition}`))
    this.#partitions.set(topicPartitionKey(place), checker)
    return checker
  }

  partition(place: TopicPartition): PartitionChecker {
    return this.#partitions.get(topicPartitionKey(place))!
  }

  addGroup(group: string): GroupChecker {
    return new GroupChecker(this.#reportAbout(`group ${group}`))
  }

  /** Returns what a failed run keeps for its investigation. */
  toJSON() {
    const seen = Array.from(this.#partitions, ([key, { seen }]) => [key, Object.fromEntries(seen)])
    return { verdict: this.verdict, seen: Object.fromEntries(seen) }
  }

  #reportAbout(subject: string): ReportViolation {
    return (promise, text) => this.report(promise, `${subject}: ${text}`)
  }
}
