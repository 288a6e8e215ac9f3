/**
 * Stores the share partitions of one partition of `__share_group_state` in a key-value engine.
 *
 * Each has one entry, in the back section (see `partition-state`). A start reads none of them.
 *
 *     s  the key of its records, without their type → int64 offset of its last snapshot,
 *                                                      int32 number of updates since then,
 *                                                      the merged state, as the value of a snapshot
 */
import {
  encodeRecordKey,
  encodeRecordValue,
  readRecordKey,
  readRecordValue,
  shareStateRecords,
} from '../../protocol/internal/coordinator-records.ts'
import { shareSnapshot, shareUpdate } from '../../protocol/internal/share-state-records.ts'
import { isTransactionMarker, type LoggedEntry, type LoggedRecord } from '../../protocol/logged-entry.ts'
import type { EngineOperation } from '../../storage/engine.ts'
import { readUint64, writeUint64 } from '../../storage/int64.ts'
import { type PartitionState, REST_START } from '../../storage/state/partition-state.ts'
import type { AppliedStore } from '../apply-log.ts'
import { type ShareKey, type ShareState, withUpdate } from './share-state.ts'

const STATE = 's'.charCodeAt(0)
const TYPE_BYTES = 2
const HEAD_BYTES = 12

export interface StoredShareState {
  readonly state: ShareState
  readonly snapshotOffset: number
  readonly updates: number
}

export class ShareStateStore implements AppliedStore {
  readonly state: PartitionState

  private constructor(state: PartitionState) {
    this.state = state
  }

  static async open(state: PartitionState): Promise<ShareStateStore> {
    return new ShareStateStore(state)
  }

  async apply(entries: readonly LoggedEntry[], nextOffset: number): Promise<number[]> {
    const unknown: number[] = []
    const changed = new Map<string, { key: Buffer; stored: StoredShareState | undefined }>()
    for (const entry of entries) {
      if (isTransactionMarker(entry)) continue
      const type = entry.key.length < TYPE_BYTES ? -1 : entry.key.readInt16BE(0)
      if (type !== shareSnapshot.number && type !== shareUpdate.number) {
        unknown.push(type)
        continue
      }
      const name = entry.key.toString('latin1', TYPE_BYTES)
      const key = this.state.key(STATE, entry.key, TYPE_BYTES)
      const before = changed.get(name) ?? { stored: read(await this.state.get(key)) }
      changed.set(name, { key, stored: withRecord(before.stored, type, entry) })
    }
    const operations = Array.from(
      changed.values(),
      ({ key, stored }): EngineOperation =>
        stored ? { type: 'put', key, value: write(stored) } : { type: 'delete', key },
    )
    await this.state.apply(operations, nextOffset)
    return unknown
  }

  clear(): Promise<void> {
    return this.state.clear()
  }

  async find(key: ShareKey): Promise<StoredShareState | undefined> {
    return read(await this.state.get(this.state.key(STATE, encodeRecordKey(shareSnapshot, key), TYPE_BYTES)))
  }

  /** Yields the keys of all share partitions, many at a time. */
  async *keys(): AsyncIterable<ShareKey[]> {
    const type = Buffer.alloc(TYPE_BYTES)
    type.writeInt16BE(shareSnapshot.number)
    const keyOf = (key: Buffer) =>
      readRecordKey(shareStateRecords, Buffer.concat([type, key.subarray(REST_START)]))!.key
    for await (const entries of this.state.scan({
      from: this.state.key(STATE),
      to: this.state.key(STATE + 1),
    }))
      yield entries.map(({ key }) => keyOf(key))
  }
}

function withRecord(before: StoredShareState | undefined, type: number, { offset, value }: LoggedRecord) {
  if (value === null) return undefined
  if (type === shareSnapshot.number)
    return { state: readRecordValue(shareSnapshot, value), snapshotOffset: offset, updates: 0 }
  // The log may begin after the snapshot of an update. A later snapshot or a tombstone follows then.
  if (!before) return undefined
  const state = withUpdate(before.state, readRecordValue(shareUpdate, value))
  return { state, snapshotOffset: before.snapshotOffset, updates: before.updates + 1 }
}

function read(value: Buffer | undefined): StoredShareState | undefined {
  if (!value) return undefined
  const state = readRecordValue(shareSnapshot, value.subarray(HEAD_BYTES))
  return { state, snapshotOffset: readUint64(value, 0), updates: value.readInt32BE(8) }
}

function write({ state, snapshotOffset, updates }: StoredShareState): Buffer {
  const head = Buffer.allocUnsafe(HEAD_BYTES)
  writeUint64(head, snapshotOffset, 0)
  head.writeInt32BE(updates, 8)
  return Buffer.concat([head, encodeRecordValue(shareSnapshot, state)])
}
