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
 * - Usual batches are validated at once, until they have used up the event loop's turn. All others are
 *   deferred, take turns request by request, and are validated in steps.
 * - Memory that compression has multiplied is bounded for the whole broker.
 */

import { freeNow, lastingCopyOf } from '../../base/buffer-pool.ts'
import { isPromise } from '../../base/built-ins.ts'
import { type Clock, nextTurn } from '../../base/clock.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { hasLinkedLz4Blocks } from '../../protocol/compression/lz4.ts'
import { checkZstdBlocks, widenZstdWindows } from '../../protocol/compression/zstd.ts'
import { canCheckZstdBlocks } from '../../protocol/compression/zstd-entropy.ts'
import {
  Compression,
  compress,
  compressAsync,
  type DecompressionLimits,
  decompressIfSmall,
  decompressTransient,
  outputBytesMaxOf,
  requirePortable,
  SMALL_INPUT_BYTES,
  SMALL_OUTPUT_BYTES,
  transientBytesMaxOf,
} from '../../protocol/compression.ts'
import { Decompressor, TRIVIAL_BATCH_BYTES } from '../../protocol/decompressor.ts'
import { KafkaError, LimitError } from '../../protocol/errors.ts'
import { withRecords } from '../../protocol/record.ts'
import {
  BATCH_HEADER_BYTES,
  codecOf,
  maxTimestampOf,
  recordCountOf,
  setMaxTimestamp,
  stampCrc,
} from '../../protocol/record-batch.ts'
import { type BatchRules, RecordValidator } from '../../protocol/record-batch-check.ts'
import { STEP_HEADERS } from '../../protocol/record-cursor.ts'
import { type ProduceBudget, workOf } from './produce-budget.ts'

/** A topic's rules for batches, and the compression in which its log stores them. */
export interface StorageRules extends BatchRules {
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

/** Work after which further batches of a turn are deferred: 5 to 10 ms. See `workOf` for the unit. */
const TURN_WORK_MAX = 4 << 20
/** Converts measured time to work. */
const WORK_PER_MS = TURN_WORK_MAX / 8
/** Work of setting up a codec, and of each byte that it reads. */
const CODEC_CALL_WORK = 8 << 10
const CODEC_BYTE_WORK = 4
/** The same for LZ4 and Snappy if they allocate nothing. Each byte then counts once. */
const TRANSIENT_CALL_WORK = 2 << 10
/** Bytes beyond those of their requests that batches may hold while they wait for a check or the disk. */
const HELD_BYTES_MAX = 32 << 20
/** Memory of all deferred batches. Each counts with its promises and its place in the partition's queue. */
const DEFERRED_BYTES_MAX = 256 << 20
const DEFERRED_OVERHEAD_BYTES = 4 << 10
/** Number of deferred batches that are converted, or checked by `checkRecords`, at the same time. */
const PROCESSED_MAX = 2

export class BatchValidator {
  readonly #clock: Clock
  readonly #decompressor: Decompressor
  /** For topics that check or convert records. They may wait long, and must not hold up other topics. */
  readonly #processingDecompressor: Decompressor
  readonly #processing = new Semaphore(PROCESSED_MAX)
  readonly #held = new Semaphore(HELD_BYTES_MAX)
  readonly #walk = new RecordValidator()
  #turnWork = 0
  #deferredBytes = 0

  constructor(clock: Clock) {
    this.#clock = clock
    this.#decompressor = new Decompressor(clock)
    this.#processingDecompressor = new Decompressor(clock)
  }

  /**
   * Checks the records of a batch whose header `checkBatch` has accepted, and returns the batch in the form
   * in which the log stores it. Returns a promise if the work is deferred. The caller must not change the
   * batch until the promise has settled. A single uncompressed batch needs no `budget`.
   *
   * Throws or rejects with INVALID_RECORD, INVALID_TIMESTAMP, UNSUPPORTED_COMPRESSION_TYPE or
   * MESSAGE_TOO_LARGE, or with the error of `checkRecords`. Rejects with REQUEST_TIMED_OUT if the request or
   * the broker has too much work.
   */
  validate(
    batch: Buffer,
    rules: StorageRules,
    limits: DecompressionLimits,
    nowMs: number,
    budget?: ProduceBudget,
  ): Buffer | Promise<Buffer> {
    const hasTime =
      Math.max(this.#turnWork, budget?.spent ?? 0) < TURN_WORK_MAX || isTrivial(batch, rules, budget)
    const valid = hasTime ? this.#validateAtOnce(batch, rules, limits, nowMs, budget) : undefined
    return valid ?? this.#defer(batch, rules, limits, nowMs, budget, hasTime)
  }

  /** Counts memory that no request accounts for, until a promise settles. */
  hold(bytes: number, until: Promise<unknown>): void {
    const settled = until.catch(() => {})
    void this.#held.run(() => settled, bytes)
  }

  /** Resolves when a request with many batches may hand in the next ones. */
  pause(budget: ProduceBudget): Promise<void> {
    return budget.defer(() => this.#decompressor.pause())
  }

  /** Returns undefined if the batch is too much work for one turn. */
  #validateAtOnce(
    batch: Buffer,
    rules: StorageRules,
    limits: DecompressionLimits,
    nowMs: number,
    budget: ProduceBudget | undefined,
  ): Buffer | Promise<Buffer> | undefined {
    const codec = codecOf(batch, 0)
    const isProcessed = needsProcessing(batch, rules)
    if (isProcessed && !this.#held.tryAcquire(0)) return undefined
    const isConverted = isProcessed && mustConvert(batch, rules)
    if (isConverted && !compressesQuickly(batch, rules)) return undefined
    let decompressed: Buffer | undefined
    if (codec !== Compression.none) {
      decompressed = this.#decompressTransient(batch, limits, budget)
      // A topic's check may keep the records beyond this call. A quick conversion does not.
      if (decompressed && rules.checkRecords) decompressed = lastingCopyOf(decompressed)
      decompressed ??= this.#decompressIfSmall(batch, limits, budget)
      if (!decompressed) return undefined
    }
    if (isConverted) {
      if (!compressesQuickly(decompressed ?? batch, rules)) return undefined
      this.#spend(codecWorkOf(decompressed ?? batch), budget)
    }
    const walk = this.#walk.open(batch, 0, decompressed)
    let isValid = false
    try {
      isValid = walk.step(rules, nowMs)
    } finally {
      walk.close()
      // The headers of a malformed record were read, but not counted.
      this.#spend(workOf(0, walk.items + (isValid ? 0 : STEP_HEADERS)), budget)
    }
    if (!isValid) return undefined
    // What was quick to decompress is quick to check, and needs no pause.
    if (codec === Compression.zstd) for (const _ of checkZstdBlocks(batch.subarray(BATCH_HEADER_BYTES)));
    updateMaxTimestamp(batch, walk.largestTimestamp)
    if (decompressed) updateWindows(batch, decompressed)
    return isProcessed ? this.#process(batch, decompressed, rules) : batch
  }

  /**
   * The cost of a check or of compression depends on the content far more than on the size, so it is
   * measured. It counts only for the turn: a busy machine must not use up the budget of a request.
   */
  #process(batch: Buffer, decompressed: Buffer | undefined, rules: StorageRules): Buffer | Promise<Buffer> {
    const beganMs = this.#clock.mono()
    try {
      const accepted = accept(batch, decompressed ?? batch.subarray(BATCH_HEADER_BYTES), rules)
      if (decompressed && isPromise(accepted)) this.hold(decompressed.length, accepted)
      return accepted
    } finally {
      this.#spend(Math.round((this.#clock.mono() - beganMs) * WORK_PER_MS), undefined)
    }
  }

  #decompressTransient(batch: Buffer, limits: DecompressionLimits, budget: ProduceBudget | undefined) {
    const codec = codecOf(batch, 0)
    const sent = batch.subarray(BATCH_HEADER_BYTES)
    const outputBytesMax = transientBytesMaxOf(codec, sent, limits)
    if (outputBytesMax === 0) return undefined
    const records = decompressTransient(codec, sent, limits)
    const hasTables = codec === Compression.gzip || codec === Compression.zstd
    const inputWork = hasTables ? codecWorkOf(sent) : TRANSIENT_CALL_WORK + sent.length
    this.#spend(inputWork + (records?.length ?? outputBytesMax), budget)
    return records
  }

  #decompressIfSmall(batch: Buffer, limits: DecompressionLimits, budget: ProduceBudget | undefined) {
    if (batch.length > SMALL_INPUT_BYTES) return undefined
    let records: Buffer | undefined
    try {
      records = decompressIfSmall(codecOf(batch, 0), batch.subarray(BATCH_HEADER_BYTES), strict(limits))
      if (records) requireConsumable(batch, records)
      return records
    } finally {
      this.#spend(codecWorkOf(batch) + (records?.length ?? SMALL_OUTPUT_BYTES), budget)
    }
  }

  /** Hot path: the end of the turn is watched only once half of its work is spent, so rarely. */
  #spend(work: number, budget: ProduceBudget | undefined): void {
    if (budget) budget.spent += work
    const before = this.#turnWork
    this.#turnWork += work
    if (before < TURN_WORK_MAX / 2 && this.#turnWork >= TURN_WORK_MAX / 2) this.#clock.soon(this.#endTurn)
  }

  readonly #endTurn = () => {
    this.#turnWork = 0
  }

  /** Unless the batch `needsSteps`, it has only come too late for its turn. */
  async #defer(
    batch: Buffer,
    rules: StorageRules,
    limits: DecompressionLimits,
    nowMs: number,
    budget: ProduceBudget | undefined,
    needsSteps: boolean,
  ): Promise<Buffer> {
    if (this.#deferredBytes >= DEFERRED_BYTES_MAX)
      throw new KafkaError('REQUEST_TIMED_OUT', 'too many batches are waiting for validation: retry this one')
    const run = async () => {
      budget?.requireLeft(limits)
      if (!needsProcessing(batch, rules)) {
        const atOnce = () => {
          budget?.requireLeft(limits)
          return this.#validateAtOnce(batch, rules, limits, nowMs, budget)
        }
        // The scheduler does not know of the work that was done at once, and would add its share to it.
        if (!needsSteps && this.#turnWork >= TURN_WORK_MAX) await nextTurn(this.#clock)
        const valid = needsSteps ? undefined : await this.#decompressor.inTurn(atOnce)
        return valid ?? validateInSteps(this.#decompressor, batch, rules, limits, nowMs, budget)
      }
      return this.#processing.run(async () => {
        await this.#held.acquire(0)
        return validateInSteps(this.#processingDecompressor, batch, rules, limits, nowMs, budget)
      })
    }
    const bytes = batch.length + DEFERRED_OVERHEAD_BYTES
    this.#deferredBytes += bytes
    try {
      return await (budget ? budget.defer(run) : run())
    } finally {
      this.#deferredBytes -= bytes
    }
  }
}

async function validateInSteps(
  decompressor: Decompressor,
  batch: Buffer,
  rules: StorageRules,
  limits: DecompressionLimits,
  nowMs: number,
  budget: ProduceBudget | undefined,
): Promise<Buffer> {
  const sent = batch.subarray(BATCH_HEADER_BYTES)
  const walk = new RecordValidator()
  // A codec that fails does not tell how far it got.
  let decompressedBytes = outputBytesMaxOf(sent, limits)
  const check = async (records: Buffer) => {
    decompressedBytes = records.length
    requireConsumable(batch, records)
    walk.open(batch, 0, records)
    while (!walk.step(rules, nowMs)) await decompressor.pause()
    if (codecOf(batch, 0) === Compression.zstd)
      for (const _ of checkZstdBlocks(sent)) await decompressor.pause()
    updateMaxTimestamp(batch, walk.largestTimestamp)
    updateWindows(batch, records)
    if (needsProcessing(batch, rules)) return accept(batch, records, rules)
    // V8 would collect its whole heap for every few dozen of these.
    if (records !== sent && records.length > SMALL_OUTPUT_BYTES) freeNow(records)
    return batch
  }
  try {
    return await decompressor.decompress(codecOf(batch, 0), sent, check, strict(limits), budget)
  } finally {
    // The stack of an error refers to the walk, and may be kept until the response is sent.
    walk.close()
    if (budget) budget.spent += workOf(decompressedBytes, walk.items)
  }
}

function strict(limits: DecompressionLimits): DecompressionLimits {
  return { ...limits, limitsBlocks: true }
}

function requireConsumable(batch: Buffer, records: Buffer): void {
  if (!hasLinkedBlocks(batch)) requirePortable(codecOf(batch, 0), batch.subarray(BATCH_HEADER_BYTES), records)
}

/** Returns a batch with well-formed records as the log stores it, if the topic accepts them. */
function accept(batch: Buffer, records: Buffer, rules: StorageRules): Buffer | Promise<Buffer> {
  const store = () => (mustConvert(batch, rules) ? convert(batch, records, rules) : batch)
  return rules.checkRecords?.(records, recordCountOf(batch, 0))?.then(store) ?? store()
}

/** Compresses the records with the topic's codec or else the producer's, and returns the new batch. */
function convert(batch: Buffer, records: Buffer, rules: StorageRules): Buffer | Promise<Buffer> {
  const { codec = codecOf(batch, 0), compressionLevel: level } = rules
  const finish = (compressed: Buffer) => {
    requireFits(BATCH_HEADER_BYTES + compressed.length, rules)
    return withRecords(batch, codec, compressed)
  }
  return compressesQuickly(records, rules)
    ? finish(compress(codec, records, level))
    : compressAsync(codec, records, level).then(finish)
}

/** The levels above 6 of gzip and zstd can take a hundred times as long for a byte. */
function compressesQuickly(records: Buffer, { codec, compressionLevel = 0 }: StorageRules): boolean {
  return codec === Compression.none || (records.length <= SMALL_INPUT_BYTES && compressionLevel <= 6)
}

function codecWorkOf(input: Buffer): number {
  return CODEC_CALL_WORK + CODEC_BYTE_WORK * input.length
}

function isTrivial(batch: Buffer, rules: StorageRules, budget: ProduceBudget | undefined): boolean {
  if (codecOf(batch, 0) !== Compression.none || needsProcessing(batch, rules)) return false
  return (budget?.requestBytes ?? batch.length) <= TRIVIAL_BATCH_BYTES
}

function needsProcessing(batch: Buffer, rules: StorageRules): boolean {
  return rules.checkRecords !== undefined || mustConvert(batch, rules)
}

/** Returns whether the stored batch can be many times larger than the one that was sent. */
export function mayGrow(batch: Buffer, rules: StorageRules): boolean {
  return codecOf(batch, 0) !== Compression.none && mustConvert(batch, rules)
}

function mustConvert(batch: Buffer, { codec }: StorageRules): boolean {
  const sentCodec = codecOf(batch, 0)
  if (codec !== undefined && codec !== sentCodec) return true
  // Blocks that nobody has checked might stop consumers. Those that the broker writes do not.
  return sentCodec === Compression.zstd ? !canCheckZstdBlocks() : hasLinkedBlocks(batch)
}

/** Linked blocks stop Java's consumers (KIP-57). Many LZ4 libraries write them, so they are recompressed. */
function hasLinkedBlocks(batch: Buffer): boolean {
  return codecOf(batch, 0) === Compression.lz4 && hasLinkedLz4Blocks(batch, BATCH_HEADER_BYTES)
}

/**
 * Corrects the largest timestamp in the header. Some clients write a wrong timestamp there, or none, if the
 * batch is compressed.
 */
function updateMaxTimestamp(batch: Buffer, largest: number): void {
  if (largest !== maxTimestampOf(batch, 0)) setMaxTimestamp(batch, 0, largest)
}

function updateWindows(batch: Buffer, records: Buffer): void {
  if (codecOf(batch, 0) !== Compression.zstd) return
  if (widenZstdWindows(batch.subarray(BATCH_HEADER_BYTES), records.length)) stampCrc(batch, 0)
}

function requireFits(batchBytes: number, { batchBytesMax }: BatchRules): void {
  if (batchBytes <= batchBytesMax) return
  throw new LimitError(
    'message.max.bytes',
    'MESSAGE_TOO_LARGE',
    `the batch is ${batchBytes} bytes after recompression, which exceeds ` +
      `max.message.bytes=${batchBytesMax}`,
  )
}
