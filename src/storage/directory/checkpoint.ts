/**
 * The checkpoint of a log directory: the catalogue of its replicas, and for each replica the position up to
 * which its own files are durable. `docs/formats/checkpoint.md` describes the format.
 *
 * The file is always replaced as a whole. Once the new file is durable, the journal's frames up to `sequence`
 * are no longer needed.
 */

import { type Disk, readIfExists, replaceFile } from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import type { ClockHistory } from '../../base/retention-clock.ts'
import type { JournalSizes } from '../journal/journal-trailer.ts'
import { NO_HARD_STATE, type ReplicaCheckpoint, type ReplicaHardState } from '../log/replica-checkpoint.ts'
import { openSealedFile, sealFile } from '../sealed-file.ts'
import type { FolderIdentity } from './folder-identity.ts'

export const CHECKPOINT_FILE = 'loggerhead-checkpoint'
const MAGIC = 'LHCP'
const VERSION = 1

/** The rollbacks of a directory. All fields are missing until it has gone back, or was copied. */
export interface RollbackState {
  /** True if another folder may go on with the same history, and no broker has started on this one since. */
  isCopy?: boolean | undefined
  /** True if, in addition, `loggerhead repair` has found that it was copied while its broker ran. */
  wasLive?: boolean | undefined
  /** True if, in addition, `loggerhead restore` has made its broker the one that continues a cluster. */
  isPrimary?: boolean | undefined
  /** True if the directory may lack replicas altogether, because it is older than what it has confirmed. */
  isPending?: boolean | undefined
  /** Grows with each rollback that was noticed, so that other brokers do not report the same one again. */
  generation?: number | undefined
  /** The generation with which a restore from several backups has filled the directory. */
  restoredGeneration?: number | undefined
  /** The id under which the metadata log in this directory votes, if it is not that of the directory. */
  voterId?: string | undefined
}

/** A run of a broker in a cluster on a directory. */
export interface BrokerRun {
  readonly processId: string
  /** The position of the journal before the process has written to it. */
  readonly sequence: number
}

export interface DirectoryCheckpoint {
  sequence: number
  /**
   * True if the directory was closed cleanly. Its files then contain no data after the positions in this
   * checkpoint.
   */
  isClean: boolean
  /** The files that may have frames after `sequence`. Missing in checkpoints of early versions. */
  journalFiles?: JournalSizes | undefined
  /**
   * Time of the `RetentionClock` when the checkpoint was written. Missing in checkpoints of early versions.
   */
  timeMs?: number
  /** Missing unless a clock has been behind. */
  clockHistory?: ClockHistory | undefined
  /**
   * Copy of the identity in `meta.properties`, from which that file can be restored. Missing in checkpoints
   * of early versions.
   */
  identity?: FolderIdentity | undefined
  /**
   * Creation time of the checkpoint file, as `Disk.birthTimeOf` returns it. A copy of the file has another
   * creation time, so the copy can be recognised. Missing if the file system does not record creation times.
   */
  birth?: string | undefined
  /** True if the directory is a restored copy that no broker has opened yet. */
  isRestored?: boolean
  /**
   * Offset of the newest metadata record after which a replica was added to this directory, or removed from
   * it. Missing in checkpoints of early versions.
   */
  followedTo?: number
  /** Id of the log directory that contains the metadata log. Missing in checkpoints of early versions. */
  metadataIn?: string | undefined
  /** Newest term of the metadata log when the broker started. Missing in checkpoints of early versions. */
  metadataTerm?: number
  rollback?: RollbackState | undefined
  /**
   * The latest runs, oldest first. It is not a part of `rollback`, because a version that does not add its
   * own run must drop the list.
   */
  runs?: readonly BrokerRun[] | undefined
  replicas: ReplicaCheckpoint[]
}

export async function writeCheckpoint(
  disk: Disk,
  root: string,
  checkpoint: DirectoryCheckpoint,
): Promise<void> {
  const path = `${root}/${CHECKPOINT_FILE}`
  const replicas = checkpoint.replicas.map(toJson)
  const format = (birth: string | undefined) =>
    sealFile(MAGIC, VERSION, Buffer.from(JSON.stringify({ ...checkpoint, birth, replicas })))
  let birth: string | undefined
  await replaceFile(disk, path, async aside => {
    birth = await disk.birthTimeOf(aside)
    return format(birth)
  })
  // A checkpoint contains the creation time of its own file. If the file has another creation time, it is
  // recognised as a copy. On some network file systems, renaming a file changes its creation time, so every
  // checkpoint would look like a copy. There, the checkpoint is written again without a creation time.
  if (birth !== undefined && (await disk.birthTimeOf(path)) !== birth)
    await replaceFile(disk, path, format(undefined))
}

/**
 * Returns the checkpoint, or undefined if the directory has none. Throws CorruptionError if the file is
 * damaged, and UnknownVersionError if a newer version of Loggerhead wrote it.
 */
export async function readCheckpoint(disk: Disk, root: string): Promise<DirectoryCheckpoint | undefined> {
  const path = `${root}/${CHECKPOINT_FILE}`
  const bytes = await readIfExists(disk, path)
  if (!bytes) return undefined
  const { body } = openSealedFile(MAGIC, VERSION, bytes, path)
  const parsed = JSON.parse(body.toString()) as Omit<DirectoryCheckpoint, 'replicas'> & {
    replicas: ReplicaJson[]
  }
  // The next checkpoint has its own creation time, so it must inherit what this one has shown.
  const isCopy =
    parsed.birth !== undefined && ((await disk.birthTimeOf(path)) ?? parsed.birth) !== parsed.birth
  const rollback = isCopy && { rollback: { ...parsed.rollback, isCopy } }
  return { ...parsed, ...rollback, replicas: parsed.replicas.map(fromJson) }
}

type ReplicaJson = Omit<ReplicaCheckpoint, 'topicId'> & { topicId: string }

function toJson(replica: ReplicaCheckpoint): ReplicaJson {
  return { ...replica, topicId: replica.topicId.toString('base64url') }
}

/** Early versions had no voters, and stored a vote as a number, which was always −1. */
function fromJson({ vote, ...replica }: ReplicaJson): ReplicaCheckpoint {
  return {
    ...NO_HARD_STATE,
    ...replica,
    vote: typeof vote === 'string' ? vote : null,
    topicId: Buffer.from(replica.topicId, 'base64url'),
  }
}

export function* describeCheckpoint(bytes: Buffer, file: string): Iterable<DumpLine> {
  const { version, body } = openSealedFile(MAGIC, VERSION, bytes, file)
  const { sequence, isClean, replicas } = JSON.parse(body.toString())
  yield dumpLine('header', { version, sequence, clean: isClean, replicas: replicas.length })
  for (const replica of replicas) yield dumpLine('replica', replica, JSON.stringify(replica))
}

/** Encodes a replica for a journal entry, in the same format as in the checkpoint. */
export function formatReplica(replica: ReplicaCheckpoint): Buffer {
  return Buffer.from(JSON.stringify(toJson(replica)))
}

export function parseReplica(bytes: Buffer): ReplicaCheckpoint {
  return fromJson(JSON.parse(bytes.toString()) as ReplicaJson)
}

/** The content of a HARD_STATE entry in the journal. */
type HardStateNote = ReplicaHardState & Pick<ReplicaCheckpoint, 'addedAt' | 'isMoving' | 'jump'>

export function formatHardState(note: HardStateNote): Buffer {
  const { term, vote, voters, termStart, addedAt, isMoving, jump } = note
  return Buffer.from(JSON.stringify({ term, vote, voters, termStart, addedAt, isMoving, jump }))
}

export function parseHardState(bytes: Buffer): HardStateNote {
  return { ...NO_HARD_STATE, ...(JSON.parse(bytes.toString()) as HardStateNote) }
}
