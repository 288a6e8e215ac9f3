/** Gathers the payloads of a batch, and lets a thread check them, about a mebibyte at a time. */
import type { InvalidRecord } from '../../protocol/errors.ts'
import type { MessageIndexes } from '../../schemas/format.ts'
import type { KeyedSource } from '../../schemas/tasks.ts'
import type { RecordPart } from '../../schemas/wire-format.ts'
import { costOf, TASK_BYTES, type ThreadedAnalyzer } from './analyzer.ts'
import { FIXED_LIMITS, findLimitSetting } from './state/errors.ts'
import type { StoredSchema } from './state/state.ts'

/** The schema that a key or a value names, and the place of its payload in the records. */
export interface TaggedSpan {
  readonly schema: StoredSchema
  readonly indexes: MessageIndexes
  readonly start: number
  readonly end: number
  /** Whether the schema is not of the topic's own subject, so that its producers may have no right to it. */
  readonly isSecret: boolean
}

export interface InvalidPayload extends InvalidRecord {
  /** The rest of the reason, if only the broker's log may have it. */
  readonly secret?: string
}

export class PayloadBatch {
  readonly #records: Buffer
  readonly #sourceOf: (schema: StoredSchema) => KeyedSource | string
  readonly #analyzer: ThreadedAnalyzer
  #payloads: { batchIndex: number; part: RecordPart; message: number; tagged: TaggedSpan }[] = []
  #messages: { source: KeyedSource; indexes: MessageIndexes }[] = []
  /** The places in `#messages`, by schema and indexes. */
  readonly #places = new Map<StoredSchema, Map<string, number>>()
  #schemaBytes = 0

  /** `sourceOf` returns a schema for a thread, or why it cannot be used. */
  constructor(
    records: Buffer,
    sourceOf: (schema: StoredSchema) => KeyedSource | string,
    analyzer: ThreadedAnalyzer,
  ) {
    this.#records = records
    this.#sourceOf = sourceOf
    this.#analyzer = analyzer
  }

  /** Whether it is time for `check`. One schema travels with any number of payloads, however large it is. */
  get isFull(): boolean {
    const [start, end] = this.#span
    return (
      end - start > TASK_BYTES ||
      this.#payloads.length >= 10_000 ||
      (this.#messages.length > 2 && this.#schemaBytes > TASK_BYTES)
    )
  }

  /** Adds the next payload. Returns why it cannot be checked, if so. */
  add(batchIndex: number, part: RecordPart, tagged: TaggedSpan): string | undefined {
    const { schema, indexes } = tagged
    const places = this.#places.get(schema) ?? new Map<string, number>()
    let message = places.get(indexes.join())
    if (message === undefined) {
      const source = this.#sourceOf(schema)
      if (typeof source === 'string') return source
      message = this.#messages.push({ source, indexes }) - 1
      this.#places.set(schema, places.set(indexes.join(), message))
      this.#schemaBytes += costOf(source)
    }
    this.#payloads.push({ batchIndex, part, message, tagged })
    return undefined
  }

  /** Checks the payloads that were added since the last call, and returns the invalid ones. */
  async check(): Promise<InvalidPayload[]> {
    const [payloads, messages, [start, end]] = [this.#payloads, this.#messages, this.#span]
    if (payloads.length === 0) return []
    this.#payloads = []
    this.#messages = []
    this.#places.clear()
    this.#schemaBytes = 0
    const spans = new Int32Array(3 * payloads.length)
    for (const [index, { message, tagged }] of payloads.entries())
      spans.set([message, tagged.start - start, tagged.end - start], 3 * index)
    const result = await this.#analyzer.checkPayloads({
      messages,
      bytes: this.#records.subarray(start, end),
      spans,
    })
    if ('fault' in result) throw new Error(result.fault)
    return result.faults.map(({ payload, fault, limit }) => {
      const { batchIndex, part, tagged } = payloads[payload]!
      if (limit) {
        const bound = findLimitSetting(limit) ?? `${FIXED_LIMITS.depthMax} levels of nesting`
        return { batchIndex, reason: `its ${part} cannot be checked within ${bound}` }
      }
      const [reason, detail] = [
        `its ${part} does not match its schema ${tagged.schema.id}`,
        fault.slice(0, 500),
      ]
      return tagged.isSecret
        ? { batchIndex, reason, secret: detail }
        : { batchIndex, reason: `${reason}: ${detail}` }
    })
  }

  get #span(): [start: number, end: number] {
    return [this.#payloads[0]?.tagged.start ?? 0, this.#payloads.at(-1)?.tagged.end ?? 0]
  }
}
