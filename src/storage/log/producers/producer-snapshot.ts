/**
 * The `.snapshot` file in Kafka's format. It has the state of a partition's producers at one offset, which is
 * the name of the file.
 *
 * For each producer, the file has only the last batch. `docs/formats/producer-snapshot.md` describes the
 * bytes.
 */

import { crc32c } from '../../../base/crc32c.ts'
import { CorruptionError } from '../../../base/disk.ts'
import { type DumpLine, dumpLine, fieldsText } from '../../../base/dump-line.ts'
import { readStoredInt64, writeStoredInt64 } from '../../int64.ts'
import { UnknownVersionError } from '../../sealed-file.ts'
import { parseSegmentName } from '../segment-names.ts'

const VERSION = 1
const CRC_AT = 2
const COUNT_AT = 6
const HEADER_BYTES = 10
const ENTRY_BYTES = 46

/** The state of one producer at an offset. */
export interface ProducerEntry {
  producerId: number
  producerEpoch: number
  /**
   * Sequence of the producer's last record in this epoch. If the producer has no batch in this epoch,
   * `lastSequence` and `lastOffset` are −1, and `offsetDelta` is 0.
   */
  lastSequence: number
  lastOffset: number
  offsetDelta: number
  /**
   * The largest timestamp of the producer's last batch. If a transaction marker came after this batch, the
   * timestamp of the marker.
   */
  lastTimestamp: number
  /** Epoch of the coordinator that wrote the last marker, or −1 if there is no marker. */
  coordinatorEpoch: number
  /** First offset of the open transaction, or −1 if none is open. */
  currentTxnFirstOffset: number
}

export function formatProducerSnapshot(entries: readonly ProducerEntry[]): Buffer {
  const bytes = Buffer.allocUnsafeSlow(HEADER_BYTES + entries.length * ENTRY_BYTES)
  bytes.writeInt16BE(VERSION, 0)
  bytes.writeInt32BE(entries.length, COUNT_AT)
  let at = HEADER_BYTES
  for (const entry of entries) {
    writeStoredInt64(bytes, at, entry.producerId)
    bytes.writeInt16BE(entry.producerEpoch, at + 8)
    bytes.writeInt32BE(entry.lastSequence, at + 10)
    writeStoredInt64(bytes, at + 14, entry.lastOffset)
    bytes.writeInt32BE(entry.offsetDelta, at + 22)
    writeStoredInt64(bytes, at + 26, entry.lastTimestamp)
    bytes.writeInt32BE(entry.coordinatorEpoch, at + 34)
    writeStoredInt64(bytes, at + 38, entry.currentTxnFirstOffset)
    at += ENTRY_BYTES
  }
  bytes.writeUInt32BE(crc32c(bytes, COUNT_AT, bytes.length), CRC_AT)
  return bytes
}

/**
 * Parses a snapshot file. Throws if a producer appears twice, or has an offset that is not below `endOffset`.
 */
export function parseProducerSnapshot(
  bytes: Buffer,
  file: string,
  endOffset = parseSegmentName(file.slice(file.lastIndexOf('/') + 1))?.baseOffset ?? Number.MAX_SAFE_INTEGER,
): ProducerEntry[] {
  if (bytes.length < HEADER_BYTES) throw new CorruptionError(file, bytes.length, 'its header is truncated')
  const version = bytes.readInt16BE(0)
  if (crc32c(bytes, COUNT_AT, bytes.length) !== bytes.readUInt32BE(CRC_AT)) {
    throw new CorruptionError(file, CRC_AT, 'its checksum does not match')
  }
  if (version !== VERSION) throw new UnknownVersionError(file, version, VERSION)
  const count = bytes.readInt32BE(COUNT_AT)
  if (count < 0 || bytes.length !== HEADER_BYTES + count * ENTRY_BYTES) {
    throw new CorruptionError(file, COUNT_AT, `its size does not match ${count} producers`)
  }
  const ids = new Set<number>()
  const entries: ProducerEntry[] = []
  for (let at = HEADER_BYTES; at < bytes.length; at += ENTRY_BYTES) {
    const entry = readEntry(bytes, at, file)
    const { producerId, lastOffset, currentTxnFirstOffset } = entry
    if (Math.max(lastOffset, currentTxnFirstOffset) >= endOffset || ids.has(producerId)) {
      throw new CorruptionError(
        file,
        at,
        `producer ${producerId} appears twice, or has offsets at or after ${endOffset}`,
      )
    }
    ids.add(producerId)
    entries.push(entry)
  }
  return entries
}

/**
 * Returns the producers without the open transactions that begin below `cleanedTo`. These transactions have
 * ended after the snapshot, because compaction stays below the oldest open transaction. It may have removed
 * their markers, so the batches after the snapshot may not end them.
 */
export function withoutEnded(entries: readonly ProducerEntry[], cleanedTo: number): ProducerEntry[] {
  return entries.map(entry => {
    const hasEnded = entry.currentTxnFirstOffset >= 0 && entry.currentTxnFirstOffset < cleanedTo
    return hasEnded ? { ...entry, currentTxnFirstOffset: -1 } : entry
  })
}

/** Yields one line per producer, as Kafka's dump tool prints it. */
export function* describeProducerSnapshot(bytes: Buffer, file: string): Iterable<DumpLine> {
  for (const entry of parseProducerSnapshot(bytes, file)) {
    const { producerId, producerEpoch, coordinatorEpoch, currentTxnFirstOffset: first } = entry
    const { lastOffset, lastSequence, offsetDelta, lastTimestamp } = entry
    const firstSequence = firstSequenceOf(entry)
    const fields = {
      producerId,
      producerEpoch,
      coordinatorEpoch,
      currentTxnFirstOffset: first < 0 ? null : first,
      lastTimestamp,
      ...(lastOffset >= 0 && {
        firstSequence,
        lastSequence,
        lastOffset,
        offsetDelta,
        timestamp: lastTimestamp,
      }),
    }
    const currentTxnFirstOffset = first < 0 ? 'OptionalLong.empty' : `OptionalLong[${first}]`
    yield dumpLine('producer', fields, fieldsText({ ...fields, currentTxnFirstOffset }))
  }
}

/** Returns the first sequence of the last batch. After 2^31−1, sequences continue at 0. */
export function firstSequenceOf({ lastSequence, offsetDelta }: ProducerEntry): number {
  const first = lastSequence - offsetDelta
  return first < 0 ? first + 0x8000_0000 : first
}

function readEntry(bytes: Buffer, at: number, file: string): ProducerEntry {
  return {
    producerId: readStoredInt64(bytes, at, file),
    producerEpoch: bytes.readInt16BE(at + 8),
    lastSequence: bytes.readInt32BE(at + 10),
    lastOffset: readStoredInt64(bytes, at + 14, file),
    offsetDelta: bytes.readInt32BE(at + 22),
    lastTimestamp: readStoredInt64(bytes, at + 26, file),
    coordinatorEpoch: bytes.readInt32BE(at + 34),
    currentTxnFirstOffset: readStoredInt64(bytes, at + 38, file),
  }
}
