/**
 * Knows the offsets that open transactions will commit, unless they are aborted. Their values are in the
 * store.
 *
 * An offset has the key that it has in the store: group, topic and partition. The time of a search does not
 * depend on the number of open transactions, because a client can have many.
 */

import { LongKeyMap } from '../../base/collections/long-key-map.ts'
import { addToSet, deleteNested } from '../../base/collections/maps.ts'
import { OwnerQuota } from '../../base/owner-quota.ts'

interface PendingOffset {
  readonly key: Buffer
  /** The ids of the producers whose transactions have the offset. */
  readonly producers: Set<number>
}

/** Estimates the memory for one offset of one transaction. Its key is kept as bytes and as a string. */
export function pendingBytesOf(key: Buffer): number {
  return 512 + 3 * key.length
}

export class PendingOffsets {
  /** The offsets by producer id. */
  readonly #transactions = new Map<number, Set<PendingOffset>>()
  /** The offsets by group, and then by their whole key. Both are the bytes as a latin1 string. */
  readonly #groups = new LongKeyMap<Map<string, PendingOffset>>()
  /** The estimated memory by group. */
  #bytes = new OwnerQuota()

  get isEmpty(): boolean {
    return this.#transactions.size === 0
  }

  has(producerId: number): boolean {
    return this.#transactions.has(producerId)
  }

  add(producerId: number, key: Buffer): void {
    const group = groupOf(key)
    const name = key.toString('latin1')
    const ofGroup = this.#groups.getOrInsertComputed(group, () => new LongKeyMap())
    const offset = ofGroup.getOrInsertComputed(name, () => ({ key, producers: new Set<number>() }))
    if (!offset.producers.has(producerId)) this.#bytes.add(group, pendingBytesOf(key))
    offset.producers.add(producerId)
    addToSet(this.#transactions, producerId, offset)
  }

  /** Removes an offset from all transactions. Returns the ids of the producers that had it. */
  remove(key: Buffer): number[] {
    const offset = this.#find(key)
    if (!offset) return []
    for (const id of offset.producers) deleteNested(this.#transactions, id, offset)
    this.#bytes.add(groupOf(key), -offset.producers.size * pendingBytesOf(key))
    this.#forget(offset)
    return [...offset.producers]
  }

  /** Removes a transaction. Returns its offsets. */
  take(producerId: number): readonly Buffer[] {
    const keys = this.of(producerId)
    for (const offset of this.#transactions.get(producerId) ?? []) {
      offset.producers.delete(producerId)
      this.#bytes.add(groupOf(offset.key), -pendingBytesOf(offset.key))
      if (offset.producers.size === 0) this.#forget(offset)
    }
    this.#transactions.delete(producerId)
    return keys
  }

  /** Returns whether a transaction has an offset with this key. */
  includes(key: Buffer): boolean {
    return this.#find(key) !== undefined
  }

  /** Returns the keys that begin with the name of a group. */
  ofGroup(group: Buffer): Buffer[] {
    return Array.from(this.#groups.get(group.toString('latin1'))?.values() ?? [], ({ key }) => key)
  }

  /** Returns the keys of a transaction. */
  of(producerId: number): readonly Buffer[] {
    return Array.from(this.#transactions.get(producerId) ?? [], ({ key }) => key)
  }

  bytesOf(group: Buffer): number {
    return this.#bytes.heldBy(group.toString('latin1'))
  }

  clear(): void {
    this.#bytes = new OwnerQuota()
    this.#transactions.clear()
    this.#groups.clear()
  }

  #find(key: Buffer): PendingOffset | undefined {
    return this.isEmpty ? undefined : this.#groups.get(groupOf(key))?.get(key.toString('latin1'))
  }

  #forget({ key }: PendingOffset): void {
    const group = groupOf(key)
    deleteNested(this.#groups, group, key.toString('latin1'))
  }
}

/** Returns the first part of a key: the name of the group, with its length in front. */
function groupOf(key: Buffer): string {
  return key.toString('latin1', 0, 2 + key.readUInt16BE(0))
}
