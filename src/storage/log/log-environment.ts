/** Everything that the logs of one directory share. */

import type { BufferPool } from '../../base/buffer-pool.ts'
import type { Clock } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import type { Semaphore } from '../../base/semaphore.ts'
import type { Decompressor } from '../../protocol/decompressor.ts'
import type { FileHandles } from '../file-handles.ts'
import type { Journal } from '../journal/journal.ts'
import type { LogIdentity } from '../journal/journal-entry.ts'
import type { ProducerStateOptions } from './producers/producer-state.ts'
import type { ReadAhead } from './read-ahead.ts'
import type { SlabAllocator } from './tail/slab-allocator.ts'
import type { TailCache } from './tail-cache.ts'

/** Services and limits that the logs of one directory share. */
export interface LogEnvironment {
  readonly disk: Disk
  readonly clock: Clock
  readonly logger: Logger
  readonly handles: FileHandles
  readonly pool: BufferPool
  readonly cache: TailCache
  readonly slabs: SlabAllocator
  readonly readAhead: ReadAhead
  /**
   * Lets logs take turns in `requestWriteOut`. The partitions of a topic fill up together, and would take all
   * threads from the journal's write.
   */
  readonly writeOuts: Semaphore
  readonly journal: Journal
  /**
   * Options for the producers of all logs, including the limit on the number of producers in the whole
   * broker.
   */
  readonly producers: ProducerStateOptions
  /** Opens stored batches, and has the limits for new ones. */
  readonly decompressor: Decompressor
  /** Path of the log directory. */
  readonly root: string
  /**
   * Number of bytes of the log between two index entries. Used only if an index is rebuilt, because the
   * topic's own setting is not known during the rebuild.
   */
  readonly indexIntervalBytes: number
  /**
   * If the waiting appends of a log have at least this size in bytes, they are written directly to the
   * segment, and not to the journal.
   */
  readonly directBytes: number
  /**
   * Error message for appends while the disk is almost full. Undefined if there is enough space. Logs with
   * `isEssential` accept appends even on a full disk.
   */
  full: string | undefined
  /** When the disk last refused an append with ENOSPC, on the monotonic clock. */
  outOfSpaceAt?: number
  /** Whether the broker stops. Work that waits for space must then end. */
  isClosing: boolean
  /**
   * Takes the directory offline after a failed write or sync, because it is then unknown which bytes are
   * durable.
   */
  fail(error: Error): void
  /** Called for each read that finds damage in a segment, even if the damage is known. */
  onDamage?: (log: LogIdentity, baseOffset: number) => void
  /** Returns whether other brokers have replicas of a log. */
  hasPeers(log: LogIdentity): boolean
  /** Adds to the number of bytes that were written directly to a segment, and not to the journal. */
  recordDirectBytes(bytes: number): void
}
