/**
 * Stores the groups and committed offsets of one partition of `__consumer_offsets` in a key-value engine.
 *
 * The store holds the last record of each group and of each committed offset. Keys of kind `g`, `m`, `n`
 * and `p` are in the front section, which is read at every start (see `partition-state`):
 *
 *     g  int16 length, group             → int64 offset of the record, then the record's value
 *     m  int16 length, group,
 *        int16 type of the record,
 *        the rest of its key             → as for g; a record of a group that is not classic
 *     n  int16 length, group             → empty; marks a group without a record of its own
 *     o  int16 length, group,
 *        int16 length, topic,
 *        int32 partition                 → as for g
 *     p  int64 producer id, then as for o → as for g; an offset in a transaction that is still open
 *
 * After the letter, a key has the same bytes as the key of the record in the log, but the record's type
 * is left out or moved. Records can therefore be stored without being decoded. With the keys of kind `n`, all
 * groups can be listed without reading their offsets.
 *
 * When a transaction ends, its offsets move from `p` to `o`, or they are dropped. The offset of each record
 * is stored for this: a transaction must not replace an offset that was committed later without one.
 */
import { isPromise } from '../../base/built-ins.ts'
import { LongKeyMap, LongKeySet } from '../../base/collections/long-key-map.ts'
import {
  isTransactionMarker,
  type LoggedEntry,
  type LoggedMarker,
  type LoggedRecord,
} from '../../protocol/logged-entry.ts'
import { prefixRange } from '../../storage/engine/prefix-range.ts'
import type { EngineOperation } from '../../storage/engine.ts'
import { readUint64, writeUint64 } from '../../storage/int64.ts'
import { type PartitionState, REST_START } from '../../storage/state/partition-state.ts'
import type { StoredRecord } from './heartbeat/record-format.ts'
import { PendingOffsets } from './pending-offsets.ts'
import { type CommittedOffset, GROUP_KEY, groupKeyTypeOf, isLastOfGroup, readOffset } from './record-codec.ts'

export interface StoredOffset {
  topic: string
  partitionIndex: number
  committed: CommittedOffset
}

const RECORD_OFFSET_BYTES = 8
/** Size of the type at the beginning of a record's key. */
const TYPE_BYTES = 2
const GROUP = 'g'.charCodeAt(0)
const PART = 'm'.charCodeAt(0)
const OFFSET = 'o'.charCodeAt(0)
const NAME = 'n'.charCodeAt(0)
const PENDING = 'p'.charCodeAt(0)
const PRODUCER_BYTES = 8
const NOTHING = Buffer.alloc(0)

/** The stored state of one partition. */
export class GroupStore {
  readonly state: PartitionState
  readonly #pending = new PendingOffsets()
  /**
   * Encoded names of groups whose names are known to be in the store (as keys of kind `n`), as latin1
   * strings. Any other name is written with the group's next record, even if it may already be stored.
   */
  readonly #names = new LongKeySet()
  /**
   * Encoded group name of the previous record. It is compared first, because most commits contain many
   * partitions of one group.
   */
  #lastName: Buffer = NOTHING

  private constructor(state: PartitionState) {
    this.state = state
  }

  static async open(state: PartitionState): Promise<GroupStore> {
    const store = new GroupStore(state)
    const range = { from: state.frontKey(PENDING), to: state.frontKey(PENDING + 1) }
    for await (const entries of state.scan(range)) {
      for (const { key } of entries) {
        const offsetKey = Buffer.from(key.subarray(REST_START + PRODUCER_BYTES))
        store.#pending.add(readUint64(key, REST_START), offsetKey)
      }
    }
    return store
  }

  /** Stores committed records. Returns the types of the records that this version does not know. */
  async apply(entries: readonly LoggedEntry[], nextOffset: number): Promise<number[]> {
    const unknown: number[] = []
    let operations: EngineOperation[] = []
    for (const entry of entries) {
      if (isTransactionMarker(entry)) {
        if (!this.#pending.has(entry.producerId)) continue
        // The end of the transaction needs the offsets that were committed before it.
        await this.state.apply(operations, entry.offset)
        operations = await this.#endTransaction(entry)
        continue
      }
      const kind = groupKeyTypeOf(entry.key)
      if (kind === 'unknown') unknown.push(entry.key.length < 2 ? -1 : entry.key.readInt16BE(0))
      else if (kind === 'group') this.#applyGroup(entry, operations)
      else if (kind === 'part') this.#applyPart(entry, operations)
      else this.#applyOffset(entry, operations)
    }
    await this.state.apply(operations, nextOffset)
    return unknown
  }

  #applyGroup({ offset, key, value }: LoggedRecord, operations: EngineOperation[]): void {
    const stored = this.state.frontKey(GROUP, key, TYPE_BYTES)
    if (value === null) {
      operations.push({ type: 'delete', key: stored })
      this.#removeName(key, operations)
      return
    }
    operations.push({ type: 'put', key: stored, value: withOffset(offset, value) })
    this.#addName(key, operations)
  }

  #applyPart({ offset, key, value }: LoggedRecord, operations: EngineOperation[]): void {
    const end = endOfName(key)
    const parts = [key.subarray(TYPE_BYTES, end), key.subarray(0, TYPE_BYTES), key.subarray(end)]
    const stored = this.state.frontKey(PART, Buffer.concat(parts))
    if (value !== null) operations.push({ type: 'put', key: stored, value: withOffset(offset, value) })
    else {
      operations.push({ type: 'delete', key: stored })
      if (isLastOfGroup(key)) this.#removeName(key, operations)
    }
  }

  #applyOffset({ offset, key, value, producerId }: LoggedRecord, operations: EngineOperation[]): void {
    const offsetKey = key.subarray(TYPE_BYTES)
    if (value === null) {
      operations.push({ type: 'delete', key: this.state.key(OFFSET, offsetKey) })
      // Who deletes an offset also means the one that a transaction would commit.
      for (const producer of this.#pending.remove(offsetKey))
        operations.push({ type: 'delete', key: this.#pendingKey(producer, offsetKey) })
      return
    }
    this.#addName(key, operations)
    const stored = withOffset(offset, value)
    if (producerId === undefined) {
      operations.push({ type: 'put', key: this.state.key(OFFSET, offsetKey), value: stored })
      return
    }
    this.#pending.add(producerId, Buffer.from(offsetKey))
    operations.push({ type: 'put', key: this.#pendingKey(producerId, offsetKey), value: stored })
  }

  /** Returns the operations that commit or drop the offsets of a transaction. */
  async #endTransaction({ producerId, isCommit }: LoggedMarker): Promise<EngineOperation[]> {
    const operations: EngineOperation[] = []
    for (const offsetKey of this.#pending.take(producerId)) {
      const pendingKey = this.#pendingKey(producerId, offsetKey)
      operations.push({ type: 'delete', key: pendingKey })
      if (!isCommit) continue
      const key = this.state.key(OFFSET, offsetKey)
      const [value, present] = [await this.state.get(pendingKey), await this.state.get(key)]
      const isNewer = value && (!present || readUint64(value, 0) > readUint64(present, 0))
      if (isNewer) operations.push({ type: 'put', key, value })
    }
    return operations
  }

  /** Returns the memory that open transactions take for the offsets of a group. */
  pendingBytesOf(groupId: string): number {
    return this.#pending.isEmpty ? 0 : this.#pending.bytesOf(sized(groupId))
  }

  #pendingKey(producerId: number, offsetKey: Buffer): Buffer {
    const rest = Buffer.allocUnsafe(PRODUCER_BYTES + offsetKey.length)
    writeUint64(rest, producerId, 0)
    offsetKey.copy(rest, PRODUCER_BYTES)
    return this.state.frontKey(PENDING, rest)
  }

  /** Returns whether an open transaction may still change a committed offset. */
  isUnstable(groupId: string, topic: string, partitionIndex: number): boolean {
    if (this.#pending.isEmpty) return false
    return this.#pending.includes(Buffer.concat([sized(groupId), sized(topic), int32(partitionIndex)]))
  }

  /** Returns the partitions for which an open transaction may commit an offset of a group. */
  unstableOffsets(groupId: string): { topic: string; partitionIndex: number }[] {
    const group = sized(groupId)
    return this.#pending.ofGroup(group).map(offsetKey => {
      const { text: topic, end } = readSized(offsetKey, group.length)
      return { topic, partitionIndex: offsetKey.readInt32BE(end) }
    })
  }

  /** Returns the groups for which an open transaction has offsets. */
  groupsIn(producerId: number): ReadonlySet<string> {
    return new Set(this.#pending.of(producerId).map(offsetKey => readSized(offsetKey, 0).text))
  }

  async clear(): Promise<void> {
    this.#pending.clear()
    this.#names.clear()
    this.#lastName = NOTHING
    await this.state.clear()
  }

  /**
   * Returns the records of all groups, by group id. A group that only has committed offsets has no records.
   * One scan finds all, because the keys of kind `g`, `m` and `n` follow each other.
   */
  async groups(): Promise<Map<string, StoredRecord[]>> {
    const groups = new LongKeyMap<StoredRecord[]>()
    const range = { from: this.state.frontKey(GROUP), to: this.state.frontKey(NAME + 1) }
    for await (const entries of this.state.scan(range)) {
      for (const { key, value } of entries) {
        const { text: groupId, end } = readSized(key, REST_START)
        const records = groups.getOrInsertComputed(groupId, () => [])
        const kind = key[REST_START - 1]
        if (kind === NAME) this.#names.add(key.toString('latin1', REST_START))
        else {
          records.push({
            type: kind === GROUP ? GROUP_KEY : key.readInt16BE(end),
            name: key.length > end + TYPE_BYTES ? readSized(key, end + TYPE_BYTES).text : '',
            offset: readUint64(value, 0),
            value: Buffer.from(value.subarray(RECORD_OFFSET_BYTES)),
          })
        }
      }
    }
    return groups
  }

  #addName(key: Buffer, operations: EngineOperation[]): void {
    const end = endOfName(key)
    if (this.#lastName.compare(key, TYPE_BYTES, end) === 0) return
    const name = Buffer.from(key.subarray(TYPE_BYTES, end))
    this.#lastName = name
    const known = name.toString('latin1')
    if (this.#names.has(known)) return
    this.#names.add(known)
    operations.push({ type: 'put', key: this.state.frontKey(NAME, name), value: NOTHING })
  }

  /**
   * Removes the name of a deleted group. In the log, the tombstones of the group's offsets come before the
   * tombstone of the group, so the store has no offsets of this group any more. A group that changes its type
   * keeps its offsets, but has other records at once.
   */
  #removeName(key: Buffer, operations: EngineOperation[]): void {
    const name = key.subarray(TYPE_BYTES, endOfName(key))
    this.#lastName = NOTHING
    this.#names.delete(name.toString('latin1'))
    operations.push({ type: 'delete', key: this.state.frontKey(NAME, name) })
  }

  find(
    groupId: string,
    topic: string,
    partitionIndex: number,
  ): CommittedOffset | undefined | Promise<CommittedOffset | undefined> {
    const value = this.state.get(this.#offsetKey(sized(groupId), sized(topic), int32(partitionIndex)))
    return isPromise(value) ? value.then(readStored) : readStored(value)
  }

  /**
   * Yields a group's offsets, sorted by topic name and partition. If `topic` is given, yields only the
   * offsets of this topic.
   */
  async *offsets(groupId: string, topic?: string): AsyncIterable<StoredOffset> {
    const names = topic === undefined ? [groupId] : [groupId, topic]
    const from = this.#offsetKey(...names.map(sized))
    const start = REST_START + sized(groupId).length
    for await (const entries of this.state.scan(prefixRange(from))) {
      for (const { key, value } of entries) {
        const name = readSized(key, start)
        const partitionIndex = key.readInt32BE(name.end)
        yield { topic: name.text, partitionIndex, committed: readStored(value)! }
      }
    }
  }

  #offsetKey(...parts: readonly Buffer[]): Buffer {
    return this.state.key(OFFSET, Buffer.concat(parts))
  }
}

/** Returns the position at which the group's name ends in a record's key. The name comes after the type. */
function endOfName(key: Buffer): number {
  return TYPE_BYTES + 2 + key.readUInt16BE(TYPE_BYTES)
}

function readStored(value: Buffer | undefined): CommittedOffset | undefined {
  return value && readOffset(value.subarray(RECORD_OFFSET_BYTES))
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value)
  return bytes
}

function withOffset(offset: number, value: Buffer): Buffer {
  const bytes = Buffer.allocUnsafe(RECORD_OFFSET_BYTES + value.length)
  writeUint64(bytes, offset, 0)
  value.copy(bytes, RECORD_OFFSET_BYTES)
  return bytes
}

/** Encodes a text with its length in front, so that no encoded text is a prefix of another. */
function sized(text: string): Buffer {
  const bytes = Buffer.from(text)
  const length = Buffer.alloc(2)
  length.writeUInt16BE(bytes.length)
  return Buffer.concat([length, bytes])
}

function readSized(key: Buffer, position: number): { text: string; end: number } {
  const end = position + 2 + key.readUInt16BE(position)
  return { text: key.toString('utf8', position + 2, end), end }
}
