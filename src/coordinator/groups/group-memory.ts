/**
 * Limits the memory of all groups of a broker. Clients choose how many members there are, and how large each
 * is, so limits for each of these would multiply to terabytes.
 *
 * Each group estimates its own size, and asks before it grows. The limit is a dynamic threshold (Choudhury
 * and Hahne, 1998): a group may be as large as the memory that is still free. So one group gets half of the
 * memory at most, and while large groups are refused, small ones still find room. The groups of one user have
 * a threshold of the same kind together.
 *
 * Invariants:
 * - `usedBytes` is the sum of the sizes of all groups. It can exceed the limit, because a coordinator that
 *   takes over restores every group.
 * - Nothing that keeps a group at its size, or makes it smaller, is refused.
 */

import { LongKeyMap } from '../../base/collections/long-key-map.ts'
import { isFairShare, OwnerQuota, type QuotaOwner } from '../../base/owner-quota.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { GroupSettings } from './group-settings.ts'

/** A group takes this much without its members and its id. */
export const GROUP_BYTES = 2_048
/** A member takes this much without the fields that its client sends. */
export const MEMBER_BYTES = 1_024

/** Work that had no room is tried again after this time. */
export const MEMORY_RETRY_MS = 5_000

/** The members that a group has go before new ones: for them, the threshold is this many times as high. */
const PRIORITY_OF_MEMBERS = 4
const LIMIT = 'loggerhead.groups.memory.bytes'

interface SizedGroup {
  readonly id: string
  readonly bytes: number
}

export class GroupMemory {
  readonly #settings: Pick<GroupSettings, 'memoryBytes' | 'onLimit'>
  readonly quota = new OwnerQuota()
  /** The number of groups that each user owns. */
  readonly counts = new OwnerQuota()
  /** The owners by group id, including that of a group which a request is about to create. */
  readonly owners = new LongKeyMap<QuotaOwner>()

  constructor(settings: Pick<GroupSettings, 'memoryBytes' | 'onLimit'>) {
    this.#settings = settings
  }

  get usedBytes(): number {
    return this.quota.used
  }

  get limit(): number {
    return this.#settings.memoryBytes()
  }

  /** Returns whether a group may grow by `growth`, for the members that it has. */
  allows({ id, bytes }: SizedGroup, growth: number, priority = PRIORITY_OF_MEMBERS): boolean {
    if (growth <= 0) return true
    const room = priority * (this.limit - this.usedBytes - growth)
    const held = this.quota.presumedHeldBy(this.owners.get(id))
    if (bytes + growth <= room && isFairShare(held + growth, room)) return true
    this.#settings.onLimit(LIMIT)
    return false
  }

  /**
   * Throws unless a group may grow for a request. A new member gets GROUP_MAX_SIZE_REACHED, which clients
   * report. Any other gets an error after which it keeps its partitions, and tries again.
   */
  require(group: SizedGroup, growth: number, isNew: boolean): void {
    if (this.allows(group, growth, isNew ? 1 : PRIORITY_OF_MEMBERS)) return
    throw new KafkaError(
      isNew ? 'GROUP_MAX_SIZE_REACHED' : 'COORDINATOR_NOT_AVAILABLE',
      `The group would use ${group.bytes + growth} bytes, which exceeds its share or its user's share: ${this.shortage}.`,
    )
  }

  /** The state of the memory, for a message. */
  get shortage(): string {
    return (
      `all groups together use ${this.usedBytes} of ${this.limit} bytes. Delete empty groups, or ` +
      `increase ${LIMIT}`
    )
  }
}

/** Estimates the bytes that V8 needs for a decoded field of a request. The cost grows with its elements. */
export function estimateHeapBytes(value: unknown): number {
  // A string has two bytes for each character if one of them is beyond Latin-1.
  if (typeof value === 'string') return 24 + 2 * value.length
  if (typeof value !== 'object' || value === null) return 8
  if (ArrayBuffer.isView(value)) return 200 + value.byteLength
  let bytes = 48
  for (const part of Symbol.iterator in value ? (value as Iterable<unknown>) : Object.values(value))
    bytes += estimateHeapBytes(part)
  return bytes
}
