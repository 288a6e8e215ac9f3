/**
 * Holds the records of one worker in `__push_state`. A worker stores items, and each item is one key:
 *
 *     key     1/KIND/NAME/ITEM                     1 is the version of this format
 *     value   uint32 length │ JSON │ payload       or null, if the item is deleted
 *
 * Invariants:
 * - The JSON of each item is in memory. A payload stays in the log until the worker asks for it.
 * - A store belongs to one term of one leader. After that term, it writes nothing.
 */
import { packJson, unpackJson } from '../../../base/json/json-frame.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { isTransactionMarker, type KeyedRecord } from '../../../protocol/logged-entry.ts'
import type { ReplicatedLog } from '../../../state-machines/replicated-log.ts'

const KEY = /^1\/([^/]+)\/([^/]+)\/(.+)$/
/** More would make one write a long turn of the event loop. */
const CLEAR_ITEMS = 1_000

export interface WorkerStateChange {
  readonly item: string
  /** Null deletes the item. */
  readonly fields: object | null
  readonly payload?: Buffer
}

/** Returns the parts of a key, or undefined if it has a format that this version does not know. */
export function parseStateKey(key: Buffer): { kind: string; name: string; item: string } | undefined {
  const [, kind, name, item] = KEY.exec(key.toString()) ?? []
  return kind && name && item ? { kind, name, item } : undefined
}

export class WorkerState {
  /** The name of the worker. It has no slash. */
  readonly name: string
  readonly #prefix: string
  readonly #log: ReplicatedLog
  readonly #term: number
  readonly #items = new Map<string, { readonly json: string; readonly offset: number }>()

  constructor(kind: string, name: string, log: ReplicatedLog, term: number) {
    this.name = name
    this.#prefix = `1/${kind}/${name}/`
    this.#log = log
    this.#term = term
  }

  get isEmpty(): boolean {
    return this.#items.size === 0
  }

  items(): string[] {
    return [...this.#items.keys()]
  }

  get<Fields extends object>(item: string): Fields | undefined {
    const found = this.#items.get(item)
    return found && JSON.parse(found.json)
  }

  /** Reads the payload of an item. The caller must not change that item meanwhile. */
  async readPayload(item: string): Promise<Buffer> {
    const { offset } = this.#items.get(item)!
    for await (const { entries, end } of this.#log.read(offset, 1)) {
      const record = entries.find(entry => entry.offset === offset)
      if (record && !isTransactionMarker(record) && record.value)
        return Buffer.from(unpackJson(record.value).payload)
      if (end > offset) break
    }
    throw new KafkaError('CORRUPT_MESSAGE', `__push_state has no record at offset ${offset}`)
  }

  /**
   * Makes all changes or none, and resolves when a majority has them. If it rejects, either nothing was
   * written, or the term has ended, and the next owner finds out.
   */
  async write(changes: readonly WorkerStateChange[]): Promise<void> {
    if (changes.length === 0) return
    const records = changes.map(change => this.#recordOf(change))
    const first = (await this.#log.append(records, this.#term)) - records.length
    for (const [index, { item }] of changes.entries()) this.apply(item, records[index]!.value, first + index)
  }

  /**
   * Deletes the items that begin with a prefix. Only up to `CLEAR_ITEMS` are deleted atomically. The worker
   * must have no write under way.
   */
  async clear(prefix = ''): Promise<void> {
    const items = this.items().filter(item => item.startsWith(prefix))
    for (let at = 0; at < items.length; at += CLEAR_ITEMS)
      await this.write(items.slice(at, at + CLEAR_ITEMS).map(item => ({ item, fields: null })))
  }

  /** Takes in a committed record. */
  apply(item: string, value: Buffer | null, offset: number): void {
    if (value) this.#items.set(item, { json: unpackJson(value).json, offset })
    else this.#items.delete(item)
  }

  #recordOf({ item, fields, payload }: WorkerStateChange): KeyedRecord {
    return { key: Buffer.from(this.#prefix + item), value: fields && packJson(fields, payload) }
  }
}
