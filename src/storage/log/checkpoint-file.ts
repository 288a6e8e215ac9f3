/**
 * Reads and writes Kafka's text checkpoints. Such a file has a line with the version (0), a line with the
 * number of entries, and a line for each entry.
 *
 * In a log directory, `recovery-point-offset-checkpoint`, `log-start-offset-checkpoint`,
 * `replication-offset-checkpoint` and `cleaner-offset-checkpoint` have entries of the form `topic partition
 * offset`. A partition's `leader-epoch-checkpoint` has entries of the form `epoch offset`.
 *
 * Kafka creates these files empty when it first starts. An empty file has no entries.
 */

import { CorruptionError, type Disk, readIfExists } from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import { UnknownVersionError } from '../sealed-file.ts'

const VERSION = 0

export interface OffsetCheckpointEntry {
  topic: string
  partition: number
  offset: number
}

export function formatCheckpoint(lines: readonly string[]): Buffer {
  return Buffer.from([VERSION, lines.length, ...lines, ''].join('\n'))
}

/**
 * Parses a checkpoint file. `parseLine` converts the fields of a line to an entry. If `parseLine` returns
 * undefined for a line, this function throws a CorruptionError.
 */
export function parseCheckpoint<Entry>(
  bytes: Buffer,
  file: string,
  parseLine: (fields: string[]) => Entry | undefined,
): Entry[] {
  if (bytes.length === 0) return []
  const text = bytes.toString('latin1')
  if (!text.endsWith('\n')) throw new CorruptionError(file, bytes.length, 'its last line is truncated')
  const [version = '', count = '', ...lines] = text.slice(0, -1).split('\n')
  const versionNumber = parseUnsigned(version)
  if (versionNumber === undefined) throw new CorruptionError(file, 0, 'its first line is not a version')
  if (versionNumber !== VERSION) throw new UnknownVersionError(file, versionNumber, VERSION)
  let at = version.length + 1
  if (parseUnsigned(count) !== lines.length) {
    throw new CorruptionError(file, at, `it should have ${count || 'no'} entries, but has ${lines.length}`)
  }
  at += count.length + 1
  return lines.map(line => {
    const entry = parseLine(line.split(' '))
    if (entry === undefined) throw new CorruptionError(file, at, `"${line.slice(0, 80)}" is not an entry`)
    at += line.length + 1
    return entry
  })
}

export function formatOffsetCheckpoint(entries: Iterable<OffsetCheckpointEntry>): Buffer {
  return formatCheckpoint(
    Array.from(entries, ({ topic, partition, offset }) => `${topic} ${partition} ${offset}`),
  )
}

export function parseOffsetCheckpoint(bytes: Buffer, file: string): OffsetCheckpointEntry[] {
  return parseCheckpoint(bytes, file, fields => {
    const [topic, partitionText, offsetText] = fields
    const partition = parseUnsigned(partitionText)
    const offset = parseUnsigned(offsetText)
    if (fields.length !== 3 || !topic || partition === undefined || offset === undefined) return undefined
    return { topic, partition, offset }
  })
}

/**
 * Reads the log start offset of each partition folder from Kafka's checkpoint file. As in Kafka, a damaged
 * file counts as empty. In this case, deleted records reappear if their segments still exist.
 */
export async function readLogStarts(disk: Disk, root: string): Promise<ReadonlyMap<string, number>> {
  const path = `${root}/log-start-offset-checkpoint`
  try {
    const entries = parseOffsetCheckpoint((await readIfExists(disk, path)) ?? Buffer.alloc(0), path)
    return new Map(entries.map(({ topic, partition, offset }) => [`${topic}-${partition}`, offset]))
  } catch (error) {
    if (error instanceof CorruptionError || error instanceof UnknownVersionError) return new Map()
    throw error
  }
}

export function* describeOffsetCheckpoint(bytes: Buffer, file: string): Iterable<DumpLine> {
  for (const { topic, partition, offset } of parseOffsetCheckpoint(bytes, file))
    yield dumpLine('entry', { topic, partition, offset })
}

/**
 * Parses a number from 0 to 2^53−1 that is written in decimal digits. Returns undefined for any other text.
 */
export function parseUnsigned(text: string | undefined): number | undefined {
  if (text === undefined || !/^\d{1,16}$/.test(text)) return undefined
  const value = Number(text)
  return Number.isSafeInteger(value) ? value : undefined
}
