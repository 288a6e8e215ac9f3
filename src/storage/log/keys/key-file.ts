/**
 * The file with the sketch of the keys in a finished segment, so that each segment is counted only once. It
 * is a cache: without it, or if it is damaged, the broker counts the segment again.
 *
 * Invariant: a file describes a segment only if the base offset, the end offset and the size match. After
 * compaction, or if Apache Kafka has used the folder, a segment can have the same name and other records.
 *
 * `docs/formats/keys.md` has the byte table.
 */

import { HyperLogLog } from '../../../base/collections/hyper-log-log.ts'
import { CorruptionError } from '../../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../../base/dump-line.ts'
import { readStoredInt64, writeStoredInt64 } from '../../int64.ts'
import { openSealedFile, sealFile } from '../../sealed-file.ts'

const MAGIC = 'LHKY'
const VERSION = 1
const HEADER_BYTES = 24

export interface SegmentKeys {
  readonly baseOffset: number
  readonly endOffset: number
  readonly segmentBytes: number
  /** The sketch of the keys; see `HyperLogLog.toBytes`. */
  readonly sketch: Buffer
}

export function formatKeyFile({ baseOffset, endOffset, segmentBytes, sketch }: SegmentKeys): Buffer {
  const header = Buffer.alloc(HEADER_BYTES)
  for (const [index, value] of [baseOffset, endOffset, segmentBytes].entries())
    writeStoredInt64(header, index * 8, value)
  return sealFile(MAGIC, VERSION, Buffer.concat([header, sketch]))
}

export function parseKeyFile(bytes: Buffer, file: string): SegmentKeys {
  const { body } = openSealedFile(MAGIC, VERSION, bytes, file)
  if (body.length < HEADER_BYTES) throw new CorruptionError(file, bytes.length, 'it is truncated')
  return {
    baseOffset: readStoredInt64(body, 0, file),
    endOffset: readStoredInt64(body, 8, file),
    segmentBytes: readStoredInt64(body, 16, file),
    sketch: Buffer.from(body.subarray(HEADER_BYTES)),
  }
}

export function* describeKeyFile(bytes: Buffer, file: string): Iterable<DumpLine> {
  const { sketch, baseOffset, endOffset, segmentBytes } = parseKeyFile(bytes, file)
  const keys = new HyperLogLog()
  keys.mergeBytes(sketch)
  yield dumpLine('header', { version: VERSION, baseOffset, endOffset, segmentBytes })
  yield dumpLine('estimate', { keys: keys.estimate() }, `estimated keys: ${keys.estimate()}`)
}
