/**
 * Reads the journal at startup: all entries that were written after the last checkpoint.
 *
 * Journal files are reused, so they contain old frames between new ones, and frames are not in order. The
 * frames are therefore sorted by their sequence number. The journal ends at the first missing sequence
 * number. `../frame.ts` and `journal-trailer.ts` describe how to distinguish a torn write from damage.
 */

import { CorruptionError, type Disk, readWhole } from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import { forEachConcurrently } from '../../base/semaphore.ts'
import { type FrameHeader, findLostFrame, framesIn, requireKnownVersion, SECTOR_BYTES } from '../frame.ts'
import { identityKey, type JournalEntry, journalEntriesOf, paddedFrameBytes } from './journal-entry.ts'
import { listJournalFiles } from './journal-files.ts'
import { findLostEnd, type JournalSizes, TRAILER_BYTES } from './journal-trailer.ts'

/** The journal bypasses the page cache, so a start waits for the disk. It checks other files meanwhile. */
const FILES_AT_ONCE = 3
const ZEROS = Buffer.alloc(16 << 10)

export interface JournalContents {
  /** Entries of each replica, oldest first. The keys of the map come from `identityKey`. */
  entries: Map<string, JournalEntry[]>
  /** Sequence number of the last frame whose entries were read. */
  lastSequence: number
  /**
   * Highest sequence number of any intact frame, including frames after a torn write, and of any frame that a
   * witness knows. New frames get higher sequence numbers.
   */
  highestSequence: number
  /** Number of frames whose entries were read. */
  frames: number
  /** Paths of the files that contain these frames. */
  files: Set<string>
  /** Total size of the entries in bytes, including their headers. */
  bytes: number
  /** Set if durable frames may be missing. The entries are then those before the first missing frame. */
  damage: CorruptionError | undefined
  /** The listed files that still have their end. */
  intact: JournalSizes
  /** For each of them, a position from which it has only zeros and the trailer. */
  used: JournalSizes
}

/** What a checkpoint says about the journal. */
export interface JournalStart {
  /** Frames up to this sequence number are no longer needed. */
  sequence: number
  /** True if no frame was written after the checkpoint. */
  isClean?: boolean
  journalFiles?: JournalSizes | undefined
}

interface JournalFrame {
  header: FrameHeader
  file: string
  /** Contents of the whole file. */
  buffer: Buffer
  position: number
}

/**
 * Reads all frames after a checkpoint. The caller must look at `damage`.
 *
 * If `isCopy` is true, the files were copied while the journal was being written. Frames may then be missing
 * anywhere in the copy. All other frames are read. With `isLive`, witnesses are ignored: a broker may have
 * written them after the frames were copied.
 */
export async function readJournal(
  disk: Disk,
  folder: string,
  directoryTag: Buffer,
  { sequence: afterSequence, isClean, journalFiles = {} }: JournalStart = { sequence: 0 },
  { isCopy = false, isLive = false } = {},
): Promise<JournalContents> {
  const frames: JournalFrame[] = []
  const names = await listJournalFiles(disk, folder)
  const missing = Object.keys(journalFiles).filter(name => !names.includes(name))
  const damages = missing.map(name => new CorruptionError(`${folder}/${name}`, 0, 'it is missing'))
  const intact: Record<string, number> = {}
  const used: Record<string, number> = {}
  const check = (name: string, buffer: Buffer) => {
    const file = `${folder}/${name}`
    requireKnownVersion(buffer, file)
    for (const { header, at } of framesIn(buffer, { alignment: SECTOR_BYTES, owner: directoryTag }))
      if ((isLive ? header.sequence : newestOf(header)) > afterSequence)
        frames.push({ header, file, buffer, position: at })
    const sizeBytes = journalFiles[name]
    if (sizeBytes === undefined) return
    const damage = findLostEnd(file, buffer, sizeBytes)
    if (damage) return void damages.push(damage)
    intact[name] = sizeBytes
    used[name] = usedBytesOf(buffer.subarray(0, sizeBytes - TRAILER_BYTES))
  }
  // Files are checked in the order of their names, so that the same damage always gives the same error.
  let checked = Promise.resolve()
  await forEachConcurrently(FILES_AT_ONCE, names, name => {
    const [earlier, reading] = [checked, readWhole(disk, `${folder}/${name}`)]
    checked = Promise.allSettled([reading]).then(async () => {
      await earlier
      check(name, await reading)
    })
    return checked
  })
  // A witness comes directly after the newest frame that it knows.
  frames.sort(({ header: a }, { header: b }) => newestOf(a) - newestOf(b) || b.sequence - a.sequence)
  const contents = collect(frames, afterSequence, folder, isCopy)
  return { ...contents, intact, used, damage: (isClean ? undefined : damages[0]) ?? contents.damage }
}

function usedBytesOf(bytes: Buffer): number {
  for (let end = bytes.length; end > 0; end -= ZEROS.length) {
    const last = bytes.subarray(Math.max(0, end - ZEROS.length), end)
    if (!last.equals(ZEROS.subarray(0, last.length))) return end
  }
  return 0
}

/** Returns the sequence number of a frame. For a witness, it is that of the newest frame that it knows. */
function newestOf({ sequence, durable }: FrameHeader): number {
  return Math.max(sequence, durable)
}

/**
 * Collects the entries of all frames up to the first missing frame. If `isCopy` is true, also collects the
 * entries after missing frames. The frames must be sorted by sequence number.
 */
function collect(
  frames: readonly JournalFrame[],
  afterSequence: number,
  folder: string,
  isCopy: boolean,
): Omit<JournalContents, 'intact' | 'used'> {
  const contents: Omit<JournalContents, 'intact' | 'used'> = {
    entries: new Map(),
    lastSequence: afterSequence,
    highestSequence: frames.length > 0 ? newestOf(frames.at(-1)!.header) : afterSequence,
    frames: 0,
    files: new Set(),
    bytes: 0,
    damage: undefined,
  }
  /** End of the last frame that was collected. If the next frame is missing, it was probably written here. */
  let end = { file: folder, position: 0 }
  for (const { header, file, buffer, position } of frames) {
    const nextSequence = contents.lastSequence + 1
    if (header.sequence !== nextSequence) {
      contents.damage ??= findLostFrame({ sequence: nextSequence, ...end }, header, file, position)
      if (!isCopy || header.sequence === 0) continue
    }
    for (const entry of journalEntriesOf(buffer, position, header)) {
      const key = identityKey(entry)
      const entries = contents.entries.get(key)
      if (entries) entries.push(entry)
      else contents.entries.set(key, [entry])
    }
    contents.lastSequence = header.sequence
    contents.frames++
    contents.files.add(file)
    contents.bytes += header.payloadBytes
    end = { file, position: position + paddedFrameBytes(header.payloadBytes) }
  }
  return contents
}

/**
 * Describes each frame and each entry in one line, for `loggerhead dump`. Includes frames that belong to
 * another log directory.
 */
export function* describeJournal(bytes: Buffer, file: string): Iterable<DumpLine> {
  for (const { header, at } of framesIn(bytes, { alignment: SECTOR_BYTES })) {
    const { sequence, durable, entries, payloadBytes } = header
    const text = `${file} at ${at}: sequence ${sequence} durable ${durable} entries ${entries} bytes ${payloadBytes}`
    yield dumpLine('frame', { position: at, sequence, durable, entries, bytes: payloadBytes }, text)
    for (const entry of journalEntriesOf(bytes, at, header)) {
      const { kind: type, segment, position, offset, epoch } = entry
      const [log, length] = [identityKey(entry), entry.bytes.length]
      yield dumpLine(
        'entry',
        { log, type, segment, position, offset, epoch, bytes: length },
        `  ${log} kind ${type} segment ${segment} position ${position} offset ${offset} epoch ${epoch} bytes ${length}`,
      )
    }
  }
}
