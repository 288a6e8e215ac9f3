/**
 * Remembers what clients have sent, what was acknowledged and what was read, and checks it.
 *
 * Every value is unique. It names its writer, and its number among the records of that writer in the
 * partition: `writer/number`. A record that deletes its key in a compacted topic has this text in a header.
 */
import { topicPartitionKey } from '../../src/client/topic-partition.ts'
import type { HeaderInput } from '../../src/protocol/record-writer.ts'

export interface Entry {
  readonly offset: number
  readonly value: string
}

/** The history of one partition. */
export class PartitionHistory {
  readonly name: string
  /** Values that were sent, whether they were acknowledged or not. */
  readonly sent = new Set<string>()
  readonly acknowledged: Entry[] = []
  /** End of what was acknowledged, or read by a consumer. Nobody may ever see an earlier end again. */
  end = 0
  /** Highest offset below which a client may have deleted records. */
  deletedBelow = 0
  /** All values that were ever seen, by offset. */
  readonly #seen = new Map<number, string>()
  /** Number of the newest record that deletes a key, by key. */
  readonly #deletions = new Map<string, number>()
  readonly #fail: (text: string) => void

  constructor(name: string, fail: (text: string) => void) {
    this.name = name
    this.#fail = fail
  }

  acknowledge(baseOffset: number, values: readonly string[]): void {
    if (baseOffset < 0) this.#fail(`${this.name}: an answer has no offset for ${values[0]}`)
    for (const [index, value] of values.entries()) {
      const entry = { offset: baseOffset + index, value }
      this.see(entry, 'was acknowledged')
      this.acknowledged.push(entry)
    }
  }

  /** Notes that somebody has seen a record. */
  see({ offset, value }: Entry, how: string): void {
    const known = this.#seen.get(offset)
    if (known === undefined) this.#seen.set(offset, value)
    else if (known !== value)
      this.#fail(`${this.name}: ${value} ${how} at ${offset}, where ${known} was before`)
    if (!this.sent.has(value)) this.#fail(`${this.name}: ${value} ${how} at ${offset}, but was never sent`)
    this.end = Math.max(this.end, offset + 1)
    if (!deletesKey(value)) return
    const key = keyOfValue(value)
    this.#deletions.set(key, Math.max(numberOf(value), this.#deletions.get(key) ?? -1))
  }

  /** A deleted key must not come back because its deletion was compacted away before its old records. */
  #checkDeletions(newest: ReadonlyMap<string, number>): void {
    for (const [key, deletion] of this.#deletions) {
      const number = newest.get(key)
      if (number !== undefined && number < deletion)
        this.#fail(`${this.name}: the key ${key} was deleted by ${deletion}, and has ${number} again`)
    }
  }

  /**
   * Checks a whole log. `startOffset` is its beginning, and `isCompacted` tells whether records may be
   * missing because a later one has the same key, or because their key was deleted.
   */
  check(log: readonly Entry[], startOffset: number, isCompacted: boolean): void {
    const byOffset = new Map(log.map(entry => [entry.offset, entry.value]))
    const newest = new Map(log.map(({ value }) => [keyOfValue(value), numberOf(value)]))
    if (isCompacted) this.#checkDeletions(newest)
    const last = new Map<string, number>()
    for (const entry of log) {
      this.see(entry, 'is in the log')
      const writer = writerOf(entry.value)
      const number = numberOf(entry.value)
      const before = last.get(writer) ?? -1
      if (number <= before)
        this.#fail(`${this.name}: ${entry.value} at ${entry.offset} follows ${writer}/${before}`)
      last.set(writer, number)
    }
    for (const [offset, value] of this.#seen) {
      if (offset < startOffset || byOffset.get(offset) === value) continue
      const deletion = this.#deletions.get(keyOfValue(value)) ?? -1
      const isReplaced = (newest.get(keyOfValue(value)) ?? -1) > numberOf(value)
      if (isCompacted && (isReplaced || deletion >= numberOf(value))) continue
      this.#fail(`${this.name}: ${value} was at ${offset}, and is lost (the log begins at ${startOffset})`)
    }
  }
}

export class History {
  readonly #partitions = new Map<string, PartitionHistory>()
  readonly #fail: (text: string) => void

  constructor(fail: (text: string) => void) {
    this.#fail = fail
  }

  of(topic: string, partition: number): PartitionHistory {
    const key = topicPartitionKey({ topic, partition })
    let history = this.#partitions.get(key)
    if (!history) {
      history = new PartitionHistory(`${topic}-${partition}`, this.#fail)
      this.#partitions.set(key, history)
    }
    return history
  }

  get acknowledged(): number {
    let count = 0
    for (const { acknowledged } of this.#partitions.values()) count += acknowledged.length
    return count
  }

  *[Symbol.iterator](): Iterator<PartitionHistory> {
    yield* this.#partitions.values()
  }
}

const KEYS = 5

/**
 * Returns the key of the record with a value. Each writer has its own keys. It uses five of them twice, and
 * then the next five.
 */
export function keyOfValue(value: string): string {
  const number = numberOf(value)
  return `${writerOf(value)} ${Math.floor(number / KEYS / 2)} ${number % KEYS}`
}

/** Returns whether the record deletes its key, if its topic is compacted. Some keys end this way. */
function deletesKey(value: string): boolean {
  const number = numberOf(value)
  return number % (KEYS * 2) >= KEYS && number % 3 === 0
}

const TEXT = 'text'

/** Returns the content of a record with this text. */
export function contentOf(
  text: string,
  isCompacted: boolean,
): { value: Buffer | null; headers: HeaderInput[] } {
  const bytes = Buffer.from(text)
  if (isCompacted && deletesKey(text)) return { value: null, headers: [{ key: TEXT, value: bytes }] }
  return { value: bytes, headers: [] }
}

/** Returns the text of a record that `contentOf` has made. */
export function textOf({
  value,
  headers,
}: {
  value: Buffer | null
  headers: readonly HeaderInput[]
}): string {
  return String(value ?? headers.find(({ key }) => String(key) === TEXT)?.value)
}

function writerOf(value: string): string {
  return value.slice(0, value.lastIndexOf('/'))
}

function numberOf(value: string): number {
  return Number(value.slice(value.lastIndexOf('/') + 1))
}
