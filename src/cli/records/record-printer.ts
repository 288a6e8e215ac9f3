/**
 * Prints the records of batches, up to a limit. Each batch is printed with one write, which waits for a slow
 * reader. If the results go to a file, the terminal shows how far the reading has come.
 */
import type { Clock } from '../../base/clock.ts'
import type { ReadBatch, ReadPosition } from '../../client/partition-fetcher.ts'
import { type DecodedParts, recordJson, withDecodedParts } from '../../client/records/record-json.ts'
import { topicPartitionKey } from '../../client/topic-partition.ts'
import { findSchemaTag, type RecordPart, type TaggedRecord } from '../../schemas/wire-format.ts'
import { UsageError } from '../failure.ts'
import { ProgressLine } from '../output/progress.ts'
import { recordsText } from '../output/table.ts'
import type { DecodePart } from '../schemas/record-schemas.ts'
import type { Terminal } from '../terminal.ts'
import { compileFormat, type PrintableRecord, type RecordFormatter, textAsBuffer } from './record-format.ts'

/** The output for each record: JSON, or text according to a format. */
export type RecordStyle =
  | { readonly json: true; readonly metaOnly: boolean }
  | { readonly json: false; readonly format: RecordFormatter }

export interface PrintOptions {
  /** The maximum number of records to print, or Infinity to print all. */
  readonly limit: number
  readonly style: RecordStyle
  /** Called for the first record that seems to have a schema. Without it, records are printed as they are. */
  readonly openDecoder?: (() => Promise<DecodePart>) | undefined
}

type ReadRecord = PrintableRecord & TaggedRecord

const PARTS = ['key', 'value'] as const

export const DEFAULT_FORMAT = '%v\\n'

/** Returns the style that the options of a command ask for. */
export function styleFrom({
  json,
  format,
  metaOnly = false,
}: {
  json?: boolean
  format?: string
  metaOnly?: boolean
}): RecordStyle {
  if (json || format === 'json') return { json: true, metaOnly }
  if (metaOnly) throw new UsageError('--meta-only requires --json; in a format, omit %v')
  return { json: false, format: compileFormat(format ?? DEFAULT_FORMAT) }
}

/** Prints up to `limit` records, either as JSON or as text. */
export class RecordPrinter {
  readonly #terminal: Terminal
  readonly #style: RecordStyle
  readonly #limit: number
  readonly #openDecoder: PrintOptions['openDecoder']
  #decode: DecodePart | undefined
  readonly #progress: ProgressLine
  /** The next offset of each partition, by its key. */
  readonly #offsets = new Map<string, number>()
  /** The number of offsets up to the end. Compaction and transactions leave some without a record. */
  #total = Infinity
  #passed = 0
  #count = 0

  constructor(terminal: Terminal, clock: Clock, { style, limit, openDecoder }: PrintOptions) {
    this.#terminal = terminal
    this.#style = style
    this.#limit = limit
    this.#openDecoder = openDecoder
    this.#progress = new ProgressLine(terminal, clock)
    terminal.endWithReader()
  }

  /** Says where the reading begins and ends, so that its progress has a total. */
  expect(positions: readonly ReadPosition[]): void {
    this.#total = 0
    for (const position of positions) {
      const { offset, endOffset = Infinity } = position
      this.#offsets.set(topicPartitionKey(position), offset)
      this.#total += Math.max(0, endOffset - offset)
    }
  }

  get isDone(): boolean {
    return this.#count >= this.#limit
  }

  /**
   * Prints a batch, and returns the offset to commit. If the limit is reached within the batch, this is the
   * offset after the last printed record. Otherwise it is the offset after the batch.
   */
  async print(batch: ReadBatch): Promise<number> {
    const records = batch.records.slice(0, this.#limit - this.#count)
    const { topic, partition, logStartOffset, lastStableOffset, highWatermark } = batch
    const lines: Buffer[] = []
    for (const record of records) {
      const shown = { ...record, topic, partition, logStartOffset, lastStableOffset, highWatermark }
      lines.push(this.#mayDecode(shown) ? await this.#decodedLine(shown) : this.#line(shown))
    }
    if (lines.length > 0) await this.#terminal.write(Buffer.concat(lines))
    this.#pass(batch)
    const last = records.at(-1)
    return last && records.length < batch.records.length ? last.offset + 1 : batch.nextOffset
  }

  async printOne(record: ReadRecord): Promise<void> {
    await this.#terminal.write(this.#mayDecode(record) ? await this.#decodedLine(record) : this.#line(record))
    this.#showProgress()
  }

  end(): void {
    this.#progress.end()
  }

  #pass(batch: ReadBatch): void {
    const key = topicPartitionKey(batch)
    this.#passed += batch.nextOffset - (this.#offsets.get(key) ?? batch.nextOffset)
    this.#offsets.set(key, batch.nextOffset)
    this.#showProgress()
  }

  #showProgress(): void {
    if (this.#terminal.showsResults) return
    const [done, total] = this.#total < this.#limit ? [this.#passed, this.#total] : [this.#count, this.#limit]
    this.#progress.show(() => ({
      name: 'reading',
      done,
      total: total === Infinity ? undefined : total,
      amountText: recordsText,
    }))
  }

  #mayDecode(record: ReadRecord, parts: readonly RecordPart[] = PARTS): boolean {
    return this.#openDecoder !== undefined && parts.some(part => findSchemaTag(record, part))
  }

  async #decodedLine(record: ReadRecord): Promise<Buffer> {
    this.#decode ??= await this.#openDecoder!()
    const decoded: DecodedParts = {}
    for (const part of this.#style.json && this.#style.metaOnly ? (['key'] as const) : PARTS)
      if (this.#mayDecode(record, [part])) decoded[part] = await this.#decode(record, part)
    const shown = (part: RecordPart) => (decoded[part] ? Buffer.from(decoded[part].value) : record[part])
    return this.#line({ ...record, key: shown('key'), value: shown('value') }, decoded)
  }

  #line(shown: PrintableRecord, decoded?: DecodedParts): Buffer {
    this.#count++
    if (!this.#style.json) return this.#style.format(shown, this.#count)
    const fields = recordJson(shown, { metaOnly: this.#style.metaOnly })
    return textAsBuffer(`${decoded ? withDecodedParts(fields, decoded) : JSON.stringify(fields)}\n`)
  }
}
