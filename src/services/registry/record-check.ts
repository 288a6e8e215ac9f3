/**
 * Checks the records that producers send to a topic that demands schemas: each key or value must name a
 * schema that is registered under its subject, and may also have to be a value of that schema.
 *
 *     all ids are known here ─► accepted at once, in the turn in which the batch has arrived
 *     otherwise ─► catch up with the leader of `_schemas` ─► find the names of records ─► check payloads
 *
 * Invariants:
 * - No record is refused for an id that was registered before it was sent.
 * - INVALID_RECORD means that a record is wrong. If the registry cannot tell, the producer tries again.
 */

import type { Logger } from '../../base/logger.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { InvalidRecordsError, KafkaError } from '../../protocol/errors.ts'
import { RecordCursor, STEP_HEADERS } from '../../protocol/record-cursor.ts'
import type { KeyedSource } from '../../schemas/tasks.ts'
import { type RecordPart, readIndexes, readSchemaId, SCHEMA_HEADERS } from '../../schemas/wire-format.ts'
import type { SchemaRules } from '../../settings/schema-settings.ts'
import type { ThreadedAnalyzer } from './analyzer.ts'
import type { SchemaStore } from './log/store.ts'
import { type InvalidPayload, PayloadBatch, type TaggedSpan } from './payload-batch.ts'
import { RegistryError } from './state/errors.ts'
import { findInSubject, resolveAlias, resolveStored } from './state/queries.ts'
import type { RegistryState, StoredSchema } from './state/state.ts'
import { DEFAULT_CONTEXT } from './state/subjects.ts'

/** Number of invalid records after which the others of a batch are not looked at. */
const INVALID_MAX = 100
/** Number of messages of one schema whose names are remembered. */
const NAMES_MAX = 1_000
/** Number of look-ups after which a batch goes on in later turns of the event loop. */
const LOOKUPS_MAX = 2_000
/** Number of records and headers after which it does. */
const ITEMS_MAX = 50_000
const NO_ID = 'has no schema id: send it with a serializer of the schema registry'
const PARTS = ['key', 'value'] as const

/** Why a key or a value is not accepted yet: a fault, or a message whose name is still unknown. */
type Objection = string | { readonly unnamed: TaggedSpan }

/** Runs a search in some state. */
type Search = SchemaStore['peek']

export class RecordCheck {
  readonly #store: SchemaStore
  readonly #analyzer: ThreadedAnalyzer
  readonly #turns: SchedulingGroup
  readonly #logger: Logger
  readonly #hasAcls: boolean
  readonly #peek: Search = find => this.#store.peek(find)
  readonly #cursor = new RecordCursor()
  /** The names of records by their indexes. Null for one without a name. */
  readonly #names = new WeakMap<StoredSchema, Map<string, string | null>>()
  /** Number of batches that were refused for their records. */
  refusals = 0

  constructor(
    store: SchemaStore,
    analyzer: ThreadedAnalyzer,
    turns: SchedulingGroup,
    logger: Logger,
    hasAcls: boolean,
  ) {
    this.#store = store
    this.#analyzer = analyzer
    this.#turns = turns
    this.#logger = logger
    this.#hasAcls = hasAcls
  }

  check(rules: SchemaRules, records: Buffer, count: number): Promise<void> | undefined {
    const areKnown =
      this.#areKnown(rules, 'key', records, count) && this.#areKnown(rules, 'value', records, count)
    if (areKnown && !rules.checksPayloads) return undefined
    return this.#checkInTurns(rules, records, count).catch(error => {
      if (error instanceof InvalidRecordsError) throw error
      // Every client tries again after this error, and takes it for no change of the leader.
      throw new KafkaError(
        'NOT_ENOUGH_REPLICAS',
        `the schema registry cannot check the records now: ${(error as Error).message}`,
      )
    })
  }

  /**
   * Returns whether all keys or all values name schemas that this broker knows under their subjects.
   *
   * Hot path: most records of a batch begin with the same bytes as the one before, and need no look-up.
   */
  #areKnown(rules: SchemaRules, part: RecordPart, records: Buffer, count: number): boolean {
    if (!rules[part]) return true
    const cursor = this.#cursor.open(records, 0, records.length)
    const isKey = part === 'key'
    let knownAt = 0
    let knownBytes = Infinity
    let knownHeader: Buffer | undefined
    let index = 0
    for (let lookups = 0, items = 0; index < count && lookups < LOOKUPS_MAX; index++) {
      cursor.next()
      items += 1 + cursor.headerCount
      if (items > ITEMS_MAX) break
      const bytes = isKey ? cursor.keyBytes : cursor.valueBytes
      if (bytes < 0) continue
      const at = isKey ? cursor.keyAt : cursor.valueAt
      const header = cursor.headerCount > 0 ? cursor.findHeader(SCHEMA_HEADERS[part]) : null
      if (
        header
          ? knownHeader?.equals(header)
          : bytes >= knownBytes && areSame(records, at, knownAt, knownBytes)
      )
        continue
      lookups++
      const tagged = this.#inspect(rules, part, cursor, this.#peek)
      if (!isTagged(tagged)) break
      if (header) knownHeader = header
      else [knownAt, knownBytes] = [at, tagged.start - at]
    }
    cursor.close()
    return index === count
  }

  async #checkInTurns(rules: SchemaRules, records: Buffer, count: number): Promise<void> {
    const cursor = new RecordCursor().open(records, 0, records.length)
    const payloads = new PayloadBatch(records, schema => this.#sourceOf(schema), this.#analyzer)
    const invalid: InvalidPayload[] = []
    const batch = { hasAsked: false }
    for (let batchIndex = 0; batchIndex < count && invalid.length < INVALID_MAX; batchIndex++) {
      cursor.next()
      for (const part of PARTS) {
        if (!rules[part] || (part === 'key' ? cursor.keyBytes : cursor.valueBytes) < 0) continue
        const seen = this.#inspect(rules, part, cursor, this.#peek)
        const tagged =
          isTagged(seen) || seen === NO_ID ? seen : await this.#settle(rules, part, cursor, batch)
        const fault =
          typeof tagged === 'string' ? tagged : rules.checksPayloads && payloads.add(batchIndex, part, tagged)
        if (fault) invalid.push({ batchIndex, reason: `its ${part} ${fault}` })
      }
      if (payloads.isFull) invalid.push(...(await payloads.check()))
      if (batchIndex % 64 === 63 || cursor.headerCount > 64) await this.#turns.pause()
    }
    invalid.push(...(await payloads.check()))
    if (invalid.length === 0) return
    this.refusals++
    const byIndex = new Map(
      invalid.sort((a, b) => a.batchIndex - b.batchIndex).map(one => [one.batchIndex, one]),
    )
    const error = new InvalidRecordsError('INVALID_RECORD', [...byIndex.values()], count)
    // Some clients show their users only the name of the error.
    const fields = { event: 'records-without-schema', topic: rules.topic }
    const secret = byIndex.values().next().value!.secret
    this.#logger.limited(
      `schema-check ${rules.topic}`,
      fields,
      `${rules.topic} rejected a batch: ${error.message}${secret ? ` (${secret})` : ''}`,
    )
    throw error
  }

  /**
   * Looks at a key or a value again, with all that it takes to be sure. A batch asks the leader only once.
   */
  async #settle(
    rules: SchemaRules,
    part: RecordPart,
    cursor: RecordCursor,
    batch: { hasAsked: boolean },
  ): Promise<TaggedSpan | string> {
    const inspect = async (search: Search) => {
      while (true) {
        const seen = this.#inspect(rules, part, cursor, search)
        if (typeof seen === 'string' || isTagged(seen)) return seen
        await this.#learnName(seen.unnamed)
      }
    }
    const known = await inspect(this.#peek)
    if (typeof known !== 'string') return known
    const certain = await this.#store.read(({ state }) => inspect(find => find(state)), {
      isFresh: batch.hasAsked,
    })
    batch.hasAsked = true
    return certain
  }

  /** Looks at the key or the value at a cursor, which is not null. */
  #inspect(
    rules: SchemaRules,
    part: RecordPart,
    cursor: RecordCursor,
    search: Search,
  ): TaggedSpan | Objection {
    if (cursor.headerCount > STEP_HEADERS)
      return `has more than ${STEP_HEADERS} headers to search for a schema id`
    const bytes = cursor[part]!
    const header = cursor.findHeader(SCHEMA_HEADERS[part])
    const id = readSchemaId(header ?? bytes, header !== null)
    if (id === undefined) return NO_ID
    const inSubject = (subject: string) =>
      search(state => findInSubject(state, resolveAlias(state, subject), id))
    const unknown = (subject: string) =>
      `has the schema ${id}, which is not registered under the subject ${subject}`
    const strategy = rules[part]
    const isByTopic = strategy === 'TopicName'
    const own = `${rules.topic}-${part}`
    const version = isByTopic ? inSubject(own) : search(state => findAny(state, id))
    if (!version) return isByTopic ? unknown(own) : `has the schema ${id}, which is not registered`
    const { schema } = version
    // The serializer of kafkajs writes no indexes, so they are read only where they count.
    const prefix = readIndexes(
      header ?? bytes,
      schema.definition.schemaType === 'PROTOBUF' && (!isByTopic || rules.checksPayloads),
    )
    if (!prefix)
      return (
        `has the schema ${id}, but no message indexes, which the kafkajs serializer omits: use another ` +
        'serializer, or check only ids by topic name'
      )
    const at = part === 'key' ? cursor.keyAt : cursor.valueAt
    const tagged = {
      schema,
      indexes: prefix.indexes,
      start: header ? at : at + prefix.end,
      end: at + bytes.length,
      // Whoever may configure a topic can point it at any subject, with an alias or a strategy.
      isSecret: this.#hasAcls && version.subject !== own,
    }
    if (isByTopic) return tagged
    const name = this.#names.get(schema)?.get(prefix.indexes.join())
    if (name === undefined) return { unnamed: tagged }
    if (name === null) return `has the schema ${id}, which has no record name for ${strategy}Strategy`
    const subject = strategy === 'RecordName' ? name : `${rules.topic}-${name}`
    // A producer can send any id, so the name would reveal a schema that it may have no right to see.
    return inSubject(subject) ? tagged : unknown(`that ${strategy}Strategy derives from its record name`)
  }

  async #learnName({ schema, indexes }: TaggedSpan): Promise<void> {
    const source = this.#sourceOf(schema)
    const found = typeof source === 'string' ? undefined : await this.#analyzer.nameRecord(source, indexes)
    const known = this.#names.get(schema)
    const names = known && known.size < NAMES_MAX ? known : new Map<string, string | null>()
    this.#names.set(schema, names.set(indexes.join(), (found && 'name' in found && found.name) || null))
  }

  /** Returns a stored schema for a thread, or why it cannot be used. */
  #sourceOf(schema: StoredSchema): KeyedSource | string {
    try {
      return this.#analyzer.sourceOf(resolveStored(this.#store.view, schema))
    } catch (error) {
      if (error instanceof RegistryError)
        return `has the schema ${schema.id}, which cannot be used: ${error.message}`
      throw error
    }
  }
}

function isTagged(seen: TaggedSpan | Objection): seen is TaggedSpan {
  return typeof seen !== 'string' && 'schema' in seen
}

function findAny(state: RegistryState, id: number | string) {
  return (typeof id === 'string' ? state.findByGuid(id)[0] : state.findById(DEFAULT_CONTEXT, id))?.versions[0]
}

function areSame(bytes: Buffer, at: number, otherAt: number, length: number): boolean {
  for (let index = 0; index < length; index++) if (bytes[at + index] !== bytes[otherAt + index]) return false
  return true
}
