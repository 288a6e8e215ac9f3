/**
 * Compresses and decompresses records with Kafka's codecs. The attributes of a batch contain the number of
 * its codec.
 *
 * The size of the output is limited, both in bytes and relative to the size of the input. The limits do not
 * rely on the size that the input announces. They take effect before or during decompression.
 * `decompressAsync` uses Node's thread pool for large inputs, with the same limits and errors. It
 * decompresses synchronously only if both the input and the output are small. `decompressTransient` is the
 * path of nearly all batches that producers send.
 *
 * docs/decisions/dependencies.md explains the choice of libraries.
 */

import type * as Zlib from 'node:zlib'
import {
  decompressGzipTransient,
  hasLongGzipText,
  isOneGzipMember,
  lastGzipMemberBytes,
} from './compression/gzip.ts'
import {
  compressLz4,
  compressLz4Async,
  decompressLz4,
  decompressLz4Async,
  decompressLz4Transient,
  requirePortableLz4,
} from './compression/lz4.ts'
import { OutputTooLarge } from './compression/output-too-large.ts'
import {
  compressSnappy,
  compressSnappyAsync,
  decompressSnappy,
  decompressSnappyAsync,
  decompressSnappyTransient,
  hasManySnappyBlocks,
  requireOneSnappyFrame,
} from './compression/snappy.ts'
import {
  TRANSIENT_INPUT_BYTES,
  TRANSIENT_OUTPUT_BYTES,
  TRANSIENT_RATIO_MAX,
} from './compression/transient-sizes.ts'
import { ZlibContext } from './compression/zlib-context.ts'
import { decompressZstdTransient, prepareZstdInput, requireWholeZstdFrames } from './compression/zstd.ts'
import { KafkaError, LimitError } from './errors.ts'

export const Compression = { none: 0, gzip: 1, snappy: 2, lz4: 3, zstd: 4 } as const
export type CompressionName = keyof typeof Compression

export interface DecompressionLimits {
  readonly outputBytesMax: number
  readonly ratioMax: number
  /**
   * Name of the setting that defines `outputBytesMax`, for error messages. The default is the setting for
   * record batches.
   */
  readonly setting?: string
  /** Also limits the number of zstd blocks, and the output of each. Stored batches may exceed both. */
  readonly limitsBlocks?: boolean
}

const BYTES_SETTING = 'loggerhead.decompressed.batch.max.bytes'
const RATIO_SETTING = 'loggerhead.decompressed.batch.max.ratio'

/** Default limits: the output may have 32 MiB, and may be 1,000 times as large as the input. */
export const DECOMPRESSION_LIMITS: DecompressionLimits = { outputBytesMax: 32 * 1024 * 1024, ratioMax: 1000 }

/**
 * Returns the limits for reading stored batches. The ratio does not apply: compaction and a topic's own codec
 * can raise it after the batch was accepted. Nor does a size limit that was lowered below the default.
 */
export function storedBatchLimits({
  outputBytesMax,
}: DecompressionLimits = DECOMPRESSION_LIMITS): DecompressionLimits {
  return {
    outputBytesMax: Math.max(outputBytesMax, DECOMPRESSION_LIMITS.outputBytesMax),
    ratioMax: Number.MAX_SAFE_INTEGER,
  }
}

/**
 * If the output has at most this number of bytes, it may be any number of times larger than the input.
 * Legitimate data can have a very high compression ratio: zstd compresses a megabyte of zeros to less than a
 * hundred bytes.
 */
const RATIO_FREE_BYTES = 1024 * 1024

/**
 * Inputs with fewer bytes than this are decompressed synchronously. Passing them to another thread would take
 * longer than decompressing them (20 to 60 µs in a measurement).
 */
const ASYNC_BYTES_MIN = 4096

/** The largest input and output of `decompressIfSmall`. They take about half a millisecond. */
export const SMALL_INPUT_BYTES = 64 << 10
export const SMALL_OUTPUT_BYTES = 256 << 10
/** Each chunk of output is a round trip to the thread pool. */
const ASYNC_CHUNK_BYTES_MIN = 64 << 10

interface Codec {
  readonly name: CompressionName
  compress(bytes: Buffer, level: number | undefined): Buffer
  compressAsync(bytes: Buffer, level: number | undefined): Promise<Buffer>
  decompress(bytes: Buffer, outputBytesMax: number, limits: DecompressionLimits): Buffer
  decompressAsync(bytes: Buffer, outputBytesMax: number, limits: DecompressionLimits): Promise<Buffer>
  /**
   * Decompresses into shared memory. May decline any input, by returning undefined or with a
   * `KafkaError`, but accepts none that `decompress` or `requirePortable` refuses.
   */
  decompressTransient(bytes: Buffer, outputBytesMax: number): Buffer | undefined
  requirePortable?(bytes: Buffer, output: Buffer): void
}

let gzipContext: ZlibContext | undefined
let zstdContext: ZlibContext | undefined

const CODECS: readonly Codec[] = [
  {
    name: 'none',
    compress: bytes => bytes,
    compressAsync: async bytes => bytes,
    decompress: bytes => bytes,
    decompressAsync: async bytes => bytes,
    decompressTransient: bytes => bytes,
  },
  {
    name: 'gzip',
    compress: (bytes, level) => zlib().gzipSync(bytes, gzipOptions(level)),
    compressAsync: (bytes, level) => settled(done => zlib().gzip(bytes, gzipOptions(level), done)),
    decompress: (bytes, outputBytesMax) =>
      gunzipped(bytes, zlib().gunzipSync(bytes, { ...decompressOptions(bytes, outputBytesMax), info: true })),
    async decompressAsync(bytes, outputBytesMax) {
      const declared = lastGzipMemberBytes(bytes)
      const options = decompressOptions(bytes, outputBytesMax, Math.max(ASYNC_CHUNK_BYTES_MIN, declared + 1))
      return gunzipped(bytes, await settled(done => zlib().gunzip(bytes, { ...options, info: true }, done)))
    },
    decompressTransient(bytes, outputBytesMax) {
      gzipContext ??= new ZlibContext({
        open: () => zlib().createInflateRaw(),
        finish: zlib().constants.Z_FINISH,
        needsReset: true,
        probe: Buffer.from('2b28ca4f4a0500', 'hex'),
      })
      return decompressGzipTransient(gzipContext, bytes, outputBytesMax)
    },
    requirePortable(bytes, output) {
      if (hadTrailingBytes.has(output) || !isOneGzipMember(bytes, output.length, hasContent))
        throw new KafkaError('INVALID_RECORD', 'gzip: a batch must contain exactly one member')
      if (hasLongGzipText(bytes))
        throw new KafkaError('INVALID_RECORD', 'gzip: the name or comment is too long')
    },
  },
  {
    name: 'snappy',
    compress: compressSnappy,
    compressAsync: compressSnappyAsync,
    decompress: decompressSnappy,
    decompressAsync: decompressSnappyAsync,
    decompressTransient: decompressSnappyTransient,
    requirePortable: requireOneSnappyFrame,
  },
  {
    name: 'lz4',
    compress: compressLz4,
    compressAsync: compressLz4Async,
    decompress: decompressLz4,
    decompressAsync: decompressLz4Async,
    decompressTransient: decompressLz4Transient,
    requirePortable: requirePortableLz4,
  },
  {
    // If the data is truncated, Deno returns the part that it could decompress. If the data consists of
    // several frames, it returns only the first. `requirePortable` refuses both.
    name: 'zstd',
    compress: (bytes, level) => zlib().zstdCompressSync(bytes, zstdOptions(bytes, level)),
    compressAsync: (bytes, level) =>
      settled(done => zlib().zstdCompress(bytes, zstdOptions(bytes, level), done)),
    decompress: (bytes, outputBytesMax, limits) =>
      zlib().zstdDecompressSync(...zstdArguments(bytes, decompressOptions(bytes, outputBytesMax), limits)),
    decompressAsync: (bytes, outputBytesMax, limits) => {
      const options = decompressOptions(bytes, outputBytesMax, ASYNC_CHUNK_BYTES_MIN)
      return settled(done => zlib().zstdDecompress(...zstdArguments(bytes, options, limits), done))
    },
    decompressTransient(bytes, outputBytesMax) {
      zstdContext ??= new ZlibContext({
        open: () => zlib().createZstdDecompress(),
        finish: zlib().constants.ZSTD_e_end,
        needsReset: false,
        probe: Buffer.from('28b52ffd200529000070726f6265', 'hex'),
      })
      return decompressZstdTransient(zstdContext, bytes, outputBytesMax)
    },
    requirePortable(bytes, output) {
      if (requireWholeZstdFrames(bytes, output) > 1 && !readsAllZstdFrames())
        throw new KafkaError('INVALID_RECORD', 'zstd: this runtime can validate only one frame')
    },
  },
]

/**
 * Compresses bytes. The level applies only to gzip (1 to 9) and zstd, because the other codecs have no
 * levels.
 */
export function compress(codec: number, bytes: Buffer, level?: number): Buffer {
  return requireCodec(codec).compress(bytes, level)
}

/** Does the same as `compress`, but in another thread. Do not change the bytes until the promise settles. */
export async function compressAsync(codec: number, bytes: Buffer, level?: number): Promise<Buffer> {
  return requireCodec(codec).compressAsync(bytes, level)
}

/**
 * Decompresses bytes. Throws INVALID_RECORD if the bytes are malformed or the output exceeds the limits.
 * Throws UNSUPPORTED_COMPRESSION_TYPE if the library of the codec does not exist for this platform.
 */
export function decompress(
  codec: number,
  bytes: Buffer,
  limits: DecompressionLimits = DECOMPRESSION_LIMITS,
): Buffer {
  const { name, decompress: run } = requireCodec(codec)
  try {
    return run(bytes, outputBytesMaxOf(bytes, limits), limits)
  } catch (error) {
    throw refusalOf(error, name, bytes, limits)
  }
}

/**
 * Does the same as `decompress` if that is quick enough for the event loop, and otherwise returns undefined.
 * The size of the input does not reveal that of the output, so this function tries, and gives up early.
 */
export function decompressIfSmall(
  codec: number,
  bytes: Buffer,
  limits: DecompressionLimits = DECOMPRESSION_LIMITS,
): Buffer | undefined {
  if (bytes.length > SMALL_INPUT_BYTES) return undefined
  if (codec === Compression.snappy && hasManySnappyBlocks(bytes)) return undefined
  if (limits.outputBytesMax <= SMALL_OUTPUT_BYTES) return decompress(codec, bytes, limits)
  const { name, decompress: run } = requireCodec(codec)
  try {
    return run(bytes, SMALL_OUTPUT_BYTES, limits)
  } catch (error) {
    const refusal = refusalOf(error, name, bytes, limits)
    if (refusal instanceof LimitError) return undefined
    throw refusal
  }
}

/**
 * Decompresses a usual batch without allocating. The output is valid only until the next call. Returns
 * undefined for all else: input that is malformed, unusual or too much work for the event loop. The other
 * functions then give the output or the error.
 */
export function decompressTransient(
  codec: number,
  bytes: Buffer,
  limits: DecompressionLimits = DECOMPRESSION_LIMITS,
): Buffer | undefined {
  const outputBytesMax = transientBytesMaxOf(codec, bytes, limits)
  if (outputBytesMax === 0) return undefined
  try {
    return CODECS[codec]?.decompressTransient(bytes, outputBytesMax)
  } catch (error) {
    if (error instanceof KafkaError) return undefined
    throw error
  }
}

/** Returns the size of the output at which `decompressTransient` gives up, or 0 if it would not even try. */
export function transientBytesMaxOf(codec: number, bytes: Buffer, limits: DecompressionLimits): number {
  // The blocks of gzip cannot be counted without decoding them, and every few bytes may begin another one.
  const inputBytesMax = codec === Compression.gzip ? SMALL_INPUT_BYTES : TRANSIENT_INPUT_BYTES
  if (bytes.length > inputBytesMax) return 0
  const byRatio = Math.max(SMALL_OUTPUT_BYTES, TRANSIENT_RATIO_MAX * bytes.length)
  return Math.min(TRANSIENT_OUTPUT_BYTES, byRatio, outputBytesMaxOf(bytes, limits))
}

/**
 * Does the same as `decompress`, but without blocking the event loop. Another thread reads `bytes`. Until the
 * promise settles, the caller may also read `bytes` or send them to a client, but must not change them or
 * return their buffer to a pool.
 */
export async function decompressAsync(
  codec: number,
  bytes: Buffer,
  limits: DecompressionLimits = DECOMPRESSION_LIMITS,
): Promise<Buffer> {
  const small = bytes.length < ASYNC_BYTES_MIN && decompressIfSmall(codec, bytes, limits)
  if (small) return small
  const { name, decompressAsync: run } = requireCodec(codec)
  try {
    return await run(bytes, outputBytesMaxOf(bytes, limits), limits)
  } catch (error) {
    throw refusalOf(error, name, bytes, limits)
  }
}

/**
 * Throws INVALID_RECORD if `bytes`, which have decompressed to `output` here, would stop the consumers of a
 * common client. It is for new batches: those that are already stored must stay readable.
 */
export function requirePortable(codec: number, bytes: Buffer, output: Buffer): void {
  requireCodec(codec).requirePortable?.(bytes, output)
}

export function compressionName(codec: number): CompressionName {
  return requireCodec(codec).name
}

function requireCodec(codec: number): Codec {
  const found = CODECS[codec]
  if (!found) throw new KafkaError('INVALID_RECORD', `unknown compression codec ${codec}`)
  return found
}

export function outputBytesMaxOf(bytes: Buffer, limits: DecompressionLimits): number {
  return Math.min(limits.outputBytesMax, outputBytesMaxByRatio(bytes, limits))
}

function outputBytesMaxByRatio(bytes: Buffer, limits: DecompressionLimits): number {
  return Math.max(RATIO_FREE_BYTES, bytes.length * limits.ratioMax)
}

/** Converts an error of a codec or its library to an error that the client can receive. */
function refusalOf(
  error: unknown,
  name: CompressionName,
  bytes: Buffer,
  limits: DecompressionLimits,
): KafkaError {
  const { code, message } = error as NodeJS.ErrnoException
  const isTooLarge = code === 'ERR_BUFFER_TOO_LARGE'
  if (!isTooLarge && !(error instanceof OutputTooLarge)) {
    if (error instanceof KafkaError) return error
    return new KafkaError('INVALID_RECORD', message.startsWith(name) ? message : `${name}: ${message}`)
  }
  const isByRatio = outputBytesMaxByRatio(bytes, limits) < limits.outputBytesMax
  const setting = isByRatio ? RATIO_SETTING : (limits.setting ?? BYTES_SETTING)
  const excess = isTooLarge
    ? `${name} expands to more than the ${outputBytesMaxOf(bytes, limits)} bytes allowed`
    : message
  return new LimitError(setting, 'INVALID_RECORD', `${excess}, by ${setting}`)
}

/**
 * The outputs of gzip inputs that have bytes after their last member. Node ignores those, but Go does not.
 */
const hadTrailingBytes = new WeakSet<Buffer>()

/** Returns the output of a call with the option `info`, whose result Node's types do not describe. */
function gunzipped(bytes: Buffer, result: Buffer): Buffer {
  if (ArrayBuffer.isView(result)) return result // other runtimes may ignore the option
  const { buffer, engine } = result as { buffer: Buffer; engine: Zlib.Gunzip }
  if (engine.bytesWritten < bytes.length) hadTrailingBytes.add(buffer)
  return buffer
}

/** A kilobyte is more than the tables of a block, and expands to a megabyte at most. */
function hasContent(blocks: Buffer): boolean {
  const finishFlush = zlib().constants.Z_SYNC_FLUSH
  return zlib().inflateRawSync(blocks.subarray(0, 1 << 10), { finishFlush }).length > 0
}

let zstdFramesRead: number | undefined

function readsAllZstdFrames(): boolean {
  const frameOfOneByte = '28b52ffd200109000061'
  zstdFramesRead ??= zlib().zstdDecompressSync(Buffer.from(frameOfOneByte.repeat(2), 'hex')).length
  return zstdFramesRead === 2
}

function gzipOptions(level: number | undefined): Zlib.ZlibOptions {
  return level === undefined ? {} : { level }
}

function zstdOptions(bytes: Buffer, level: number | undefined): Zlib.ZstdOptions {
  const params = level === undefined ? {} : { [zlib().constants.ZSTD_c_compressionLevel]: level }
  return { params, pledgedSrcSize: bytes.length }
}

/**
 * Loads zlib when it is first needed. Loading takes 8 ms and 3 MiB, and most brokers never decompress a
 * batch.
 */
function zlib(): typeof Zlib {
  return process.getBuiltinModule('node:zlib')
}

interface DecompressOptions {
  readonly maxOutputLength: number
  readonly chunkSize: number
}

/**
 * Makes the chunks for the output four times as large as the input. The output of most batches then fits into
 * one chunk, and no chunks have to be joined.
 */
function decompressOptions(bytes: Buffer, outputBytesMax: number, chunkBytesMin = 1024): DecompressOptions {
  const chunkSize = Math.min(Math.max(chunkBytesMin, bytes.length * 4), 1024 * 1024)
  return { maxOutputLength: outputBytesMax, chunkSize }
}

function zstdArguments(bytes: Buffer, options: DecompressOptions, limits: DecompressionLimits) {
  const { input, chunkBytesMax } = prepareZstdInput(bytes, options.maxOutputLength, limits.limitsBlocks)
  return [input, { ...options, chunkSize: Math.min(options.chunkSize, chunkBytesMax) }] as const
}

function settled(run: (done: (error: Error | null, output: Buffer) => void) => void): Promise<Buffer> {
  return new Promise((resolve, reject) => run((error, output) => (error ? reject(error) : resolve(output))))
}
