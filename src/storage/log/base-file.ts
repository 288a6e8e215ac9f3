/**
 * The Base of a partition: the state of the partition at S, the offset at which its oldest segment begins.
 * The Base is the file `base` in the partition's folder, in our own format.
 *
 * If S is above 0, older batches were removed, and the remaining ones do not contain the whole state. The
 * Base has the missing parts: the producers at S, and what Raft calls the last index, term and configuration
 * of a snapshot. The Base is written before any batch below S is removed. S never exceeds the commit offset.
 * It decreases only if the whole log is replaced (`restart.ts`). `docs/formats/base.md` describes the bytes.
 */

import { CorruptionError, type Disk, readIfExists, replaceFile } from '../../base/disk.ts'
import { type DumpLine, dumpLine, fieldsText } from '../../base/dump-line.ts'
import { readStoredInt64, writeStoredInt64 } from '../int64.ts'
import { openSealedFile, sealFile } from '../sealed-file.ts'
import {
  describeProducerSnapshot,
  formatProducerSnapshot,
  type ProducerEntry,
  parseProducerSnapshot,
} from './producers/producer-snapshot.ts'

export const BASE_FILE = 'base'
const MAGIC = 'LHBS'
const VERSION = 1
const HEADER_BYTES = 16

export interface LogBase {
  /** Base offset of the log's oldest segment. The other fields describe the partition at this offset. */
  logStart: number
  /** Leader epoch of the last record before `logStart`, or −1 if this epoch is unknown. */
  epochBefore: number
  /**
   * Voters of the partition's Raft group at `logStart`, as an encoded VotersRecord. Empty if the voters have
   * not changed since the partition was created.
   */
  voters: Buffer
  /** State of all producers at `logStart`. */
  producers: ProducerEntry[]
}

export function formatBase(base: LogBase): Buffer {
  const header = Buffer.alloc(HEADER_BYTES)
  writeStoredInt64(header, 0, base.logStart)
  header.writeInt32BE(base.epochBefore, 8)
  header.writeUInt32BE(base.voters.length, 12)
  return sealFile(
    MAGIC,
    VERSION,
    Buffer.concat([header, base.voters, formatProducerSnapshot(base.producers)]),
  )
}

export function parseBase(bytes: Buffer, file: string): LogBase {
  const { voters, snapshot, ...rest } = openBase(bytes, file)
  return { ...rest, voters, producers: parseProducerSnapshot(snapshot, file, rest.logStart) }
}

/**
 * Writes the Base (the partition's state at its oldest segment) to the partition's folder. The write is
 * atomic and durable.
 */
export async function writeBase(disk: Disk, folder: string, base: LogBase): Promise<void> {
  await replaceFile(disk, `${folder}/${BASE_FILE}`, formatBase(base))
}

/**
 * Reads the Base (the partition's state at its oldest segment) from the partition's folder. Returns undefined
 * if there is no Base. A partition needs one only after its first segment was removed.
 */
export async function readBase(disk: Disk, folder: string): Promise<LogBase | undefined> {
  const path = `${folder}/${BASE_FILE}`
  const bytes = await readIfExists(disk, path)
  return bytes && parseBase(bytes, path)
}

export function* describeBase(bytes: Buffer, file: string): Iterable<DumpLine> {
  const { logStart, epochBefore, voters, snapshot } = openBase(bytes, file)
  const fields = { version: VERSION, logStart, epochBefore, voters: voters.toString('hex') }
  yield dumpLine('header', fields, fieldsText({ ...fields, voters: fields.voters || 'none' }))
  yield* describeProducerSnapshot(snapshot, file)
}

function openBase(bytes: Buffer, file: string): Omit<LogBase, 'producers'> & { snapshot: Buffer } {
  const { body } = openSealedFile(MAGIC, VERSION, bytes, file)
  if (body.length < HEADER_BYTES) throw new CorruptionError(file, bytes.length, 'it is truncated')
  const votersEnd = HEADER_BYTES + body.readUInt32BE(12)
  if (votersEnd > body.length)
    throw new CorruptionError(file, HEADER_BYTES, 'its list of voters is truncated')
  return {
    logStart: readStoredInt64(body, 0, file),
    epochBefore: body.readInt32BE(8),
    voters: body.subarray(HEADER_BYTES, votersEnd),
    snapshot: body.subarray(votersEnd),
  }
}
