/**
 * Reports the records that `loggerhead produce` has stored. With a format or `--json` it prints one line for
 * each record, otherwise a summary at the end.
 */
import type { DeliveredBatch, OutgoingRecord } from '../../client/producer.ts'
import { recordsText } from '../output/table.ts'
import type { Terminal } from '../terminal.ts'
import { type RecordFormatter, textAsBuffer } from './record-format.ts'

interface Place {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/** Counts and prints stored records, in the order in which the broker acknowledges them. */
export class SentRecords {
  readonly #terminal: Terminal
  readonly #line: ((record: OutgoingRecord, place: Place, count: number) => Buffer | string) | undefined
  readonly #offsets = new Map<number, { first: number; last: number }>()
  /** A promise that resolves when a slow reader has taken the latest output. */
  #slow: Promise<void> | undefined
  #count = 0

  constructor(terminal: Terminal, { json, format }: { json: boolean; format: RecordFormatter | undefined }) {
    this.#terminal = terminal
    if (json) this.#line = jsonLine
    else if (format) this.#line = (record, place, count) => format({ ...record, ...place }, count)
  }

  /**
   * Reports the records of a stored batch. They are printed immediately, because the user may be typing
   * records and waiting for the result of each.
   */
  add({ topic, partition, baseOffset, records }: DeliveredBatch): void {
    const lines: Buffer[] = []
    for (const [index, record] of records.entries()) {
      this.#count++
      const place = { topic, partition, offset: baseOffset < 0 ? baseOffset : baseOffset + index }
      if (this.#line) lines.push(textAsBuffer(this.#line(record, place, this.#count)))
    }
    const last = baseOffset < 0 ? baseOffset : baseOffset + records.length - 1
    const range = this.#offsets.get(partition)
    if (range) range.last = last
    else this.#offsets.set(partition, { first: baseOffset, last })
    if (lines.length > 0) this.#slow = this.#terminal.write(Buffer.concat(lines))
  }

  /** The number of records that are stored. */
  get count(): number {
    return this.#count
  }

  /** Waits until a slow reader has taken the output. */
  async settle(): Promise<void> {
    await this.#slow
  }

  async finish(topic: string): Promise<void> {
    await this.settle()
    if (!this.#line) await this.#terminal.write(`${this.#summary(topic)}\n`)
  }

  #summary(topic: string): string {
    const sent = `${recordsText(this.#count)} sent to ${topic}`
    const places = [...this.#offsets]
      .sort(([a], [b]) => a - b)
      .map(([partition, range]) => {
        if (range.first < 0) return `partition ${partition}`
        return `partition ${partition}: ${range.first === range.last ? 'offset' : 'offsets'} ${rangeText(range)}`
      })
    return places.length === 0 ? sent : `${sent} (${places.join(', ')})`
  }
}

function rangeText({ first, last }: { first: number; last: number }): string {
  return first === last ? `${first}` : `${first}–${last}`
}

function jsonLine({ timestamp }: OutgoingRecord, { topic, partition, offset }: Place): string {
  return `${JSON.stringify({ topic, partition, offset, timestamp })}\n`
}
