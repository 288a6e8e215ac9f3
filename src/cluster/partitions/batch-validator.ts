/**
 * Checks the records of every batch that a producer sends, and returns the batch in the form in which the log
 * stores it.
 *
 * The header of a batch cannot be trusted. A compressed batch that cannot be read would block every consumer,
 * and a wrong largest timestamp would make retention delete records too early.
 *
 * Invariants:
 * - A returned batch is readable: it decompresses within the limits, and its records fill it exactly.
 * - The header of a returned batch has the largest timestamp of its records.
 * - Only small batches are decompressed on the event loop. Other threads decompress large batches, a few at a
 *   time. This limits the memory, and leaves threads for disk operations.
 */
import { isPromise } from '../../base/built-ins.ts'
import { Semaphore } from '../../base/semaphore.ts'
import {
  Compression,
  compress,
  compressAside,
  decompress,
  decompressAside,
  type InflateLimits,
} from '../../protocol/compression.ts'
import { LimitError } from '../../protocol/errors.ts'
import { Reader } from '../../protocol/reader.ts'
import { withRecords } from '../../protocol/record.ts'
import {
  BATCH_HEADER_BYTES,
  codecOf,
  maxTimestampOf,
  recordCountOf,
  setMaxTimestamp,
} from '../../protocol/record-batch.ts'
import { type BatchRules, walkRecordBytes, walkRecords } from '../../protocol/record-batch-check.ts'

/** A topic's rules for batches, and the compression in which its log stores them. */
export interface StorageRules extends BatchRules {
  /** Largest size of a record of a compressed batch in bytes (`max.decompressed.message.bytes`). */
  readonly inflatedRecordBytesMax: number
  /** Codec in which the log stores its batches. If undefined, each batch keeps the producer's codec. */
  readonly codec: number | undefined
  readonly compressionLevel: number | undefined
  /** The check of a topic that wants its records to have schemas. */
  readonly checkRecords?: CheckRecords
}

/**
 * Throws or rejects unless a topic accepts some records. They are well-formed and not compressed. Returns a
 * promise only if it must wait.
 */
export type CheckRecords = (records: Buffer, count: number) => Promise<void> | undefined

/**
 * Size in bytes above which a compressed batch is inflated by another thread. Inflating a batch of this size
 * takes less than half a millisecond.
 */
const OWN_INPUT_BYTES_MAX = 64 << 10
const OWN_OUTPUT_BYTES_MAX = 256 << 10
/**
 * Number of batches that other threads process at the same time. Disk operations use the same threads, and
 * must not wait for many batches.
 */
const THREADS = 2

export class BatchValidator {
  readonly #threads = new Semaphore(THREADS)

  /**
   * Checks the records of a batch whose header `checkBatch` has accepted, and returns the batch in the form
   * in which the log stores it. Returns a promise if another thread does a part of the work. The caller must
   * not change the batch until the promise has settled.
   *
   * Throws or rejects with INVALID_RECORD, INVALID_TIMESTAMP, UNSUPPORTED_COMPRESSION_TYPE or
   * MESSAGE_TOO_LARGE, or with the error of `checkRecords`.
   */
  validate(
    batch: Buffer,
    rules: StorageRules,
    limits: InflateLimits,
    nowMs: number,
  ): Buffer | Promise<Buffer> {
    const codec = codecOf(batch, 0)
    if (codec === Compression.none) {
      noteMaxTimestamp(batch, walkRecords(batch, 0, rules, nowMs))
      if (!mustConvert(batch, rules) && !rules.checkRecords) return batch
      return this.#accept(batch, batch.subarray(BATCH_HEADER_BYTES), rules)
    }
    const inflated = this.#inflate(codec, batch.subarray(BATCH_HEADER_BYTES), limits)
    const finish = (records: Buffer) => {
      noteMaxTimestamp(batch, walkRecordBytes(batch, 0, records, 0, records.length, rules, nowMs))
      requireRecordsFit(records, rules)
      return this.#accept(batch, records, rules)
    }
    return isPromise(inflated) ? inflated.then(finish) : finish(inflated)
  }

  /** Returns a batch with well-formed records as the log stores it, if the topic accepts them. */
  #accept(batch: Buffer, records: Buffer, rules: StorageRules): Buffer | Promise<Buffer> {
    const store = () => (mustConvert(batch, rules) ? this.#convert(batch, records, rules) : batch)
    return rules.checkRecords?.(records, recordCountOf(batch, 0))?.then(store) ?? store()
  }

  /**
   * Inflates the records of a batch. The size of a compressed batch does not reveal how large its records
   * are. The event loop therefore tries first, but gives up if the records exceed `OWN_OUTPUT_BYTES_MAX`.
   * Another thread then inflates them.
   */
  #inflate(codec: number, bytes: Buffer, limits: InflateLimits): Buffer | Promise<Buffer> {
    if (bytes.length <= OWN_INPUT_BYTES_MAX) {
      try {
        const outputBytesMax = Math.min(limits.outputBytesMax, OWN_OUTPUT_BYTES_MAX)
        return decompress(codec, bytes, { ...limits, outputBytesMax })
      } catch (error) {
        if (!(error instanceof LimitError) || limits.outputBytesMax <= OWN_OUTPUT_BYTES_MAX) throw error
      }
    }
    return this.#threads.run(() => decompressAside(codec, bytes, limits))
  }

  /** Compresses the records with the topic's codec, and returns the new batch. */
  #convert(batch: Buffer, records: Buffer, rules: StorageRules): Buffer | Promise<Buffer> {
    const { codec = Compression.none, compressionLevel: level } = rules
    const finish = (compressed: Buffer) => requireFits(withRecords(batch, codec, compressed), rules)
    if (codec === Compression.none || records.length <= OWN_INPUT_BYTES_MAX) {
      return finish(compress(codec, records, level))
    }
    return this.#threads.run(() => compressAside(codec, records, level)).then(finish)
  }
}

/** Throws INVALID_RECORD if one of the inflated records is too large. They must be well-formed. */
function requireRecordsFit(records: Buffer, { inflatedRecordBytesMax }: StorageRules): void {
  if (records.length <= inflatedRecordBytesMax) return
  for (const reader = new Reader(records); reader.remaining > 0; ) {
    // A length is zigzag-encoded, which doubles a number that is not negative.
    const bytes = reader.unsignedVarint() / 2
    if (bytes > inflatedRecordBytesMax) {
      const text = `a record has ${bytes} bytes after decompression, allowed are ${inflatedRecordBytesMax}`
      throw new LimitError('max.decompressed.message.bytes', 'INVALID_RECORD', text)
    }
    reader.position += bytes
  }
}

function mustConvert(batch: Buffer, { codec }: StorageRules): boolean {
  return codec !== undefined && codec !== codecOf(batch, 0)
}

/**
 * Corrects the largest timestamp in the header. Some clients write a wrong timestamp there, or none, if the
 * batch is compressed.
 */
function noteMaxTimestamp(batch: Buffer, largest: number): void {
  if (largest !== maxTimestampOf(batch, 0)) setMaxTimestamp(batch, 0, largest)
}

function requireFits(batch: Buffer, { batchBytesMax }: BatchRules): Buffer {
  if (batch.length <= batchBytesMax) return batch
  throw new LimitError(
    'message.max.bytes',
    'MESSAGE_TOO_LARGE',
    `the batch has ${batch.length} bytes in the topic's compression, more than max.message.bytes=${batchBytesMax}`,
  )
}
