/**
 * Reads the state from which a log directory starts: its checkpoint, and the journal entries after it.
 *
 * Neither can be read without the other. If one of them is damaged or missing, the error says how the
 * operator can continue, and what is lost then. Only a node of a cluster goes on with a damaged journal,
 * because it gets its replicas from the others again.
 */

import type { Clock } from '../../base/clock.ts'
import { CorruptionError, type Disk, withFile } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import { JOURNAL_FOLDER, listJournalFiles } from '../journal/journal-files.ts'
import { type JournalContents, readJournal } from '../journal/journal-recovery.ts'
import { CHECKPOINT_FILE, type DirectoryCheckpoint, readCheckpoint } from './checkpoint.ts'

export interface DirectoryState {
  /** Undefined if the directory is new. */
  checkpoint: DirectoryCheckpoint | undefined
  contents: JournalContents
  /** True if the journal may have had frames that the checkpoint lacks, and that are gone. */
  lacksFrames: boolean
}

const REMEDY =
  `Move ${CHECKPOINT_FILE} and the directory ${JOURNAL_FOLDER} aside: the next startup then reads ` +
  'every partition from its own files. A node in a cluster fetches its replicas from the other nodes ' +
  'again. A single broker loses the records that were only in the journal, and deleted records may ' +
  'reappear, so restore a recent backup instead if you have one'

const KEPT_JOURNAL = `${JOURNAL_FOLDER}.damaged`

/**
 * Reads the checkpoint and the journal. Throws CorruptionError if the checkpoint is damaged, or if the
 * journal is and `toleratesDamage` is false.
 */
export async function readDirectoryState(
  disk: Disk,
  root: string,
  directoryId: Buffer,
  toleratesDamage = false,
): Promise<DirectoryState> {
  const folder = `${root}/${JOURNAL_FOLDER}`
  const hasJournal = (await listJournalFiles(disk, folder)).length > 0
  const checkpoint = await readOwnCheckpoint(disk, root, hasJournal)
  const contents = await readJournal(disk, folder, directoryId, checkpoint)
  const { damage } = contents
  if (damage && !toleratesDamage) {
    const remedy = `Acknowledged records may be missing. Put the file back, or restore a backup. To continue with the remaining records, run: loggerhead repair ${root} --copy`
    throw new CorruptionError(damage.file, damage.position, `${damage.reason}. ${remedy}`)
  }
  if (checkpoint && (!checkpoint.isClean || contents.frames > 0)) await syncState(disk, root, contents)
  // Early versions did not list the files.
  const isGone = !hasJournal && checkpoint?.isClean === false && !checkpoint.journalFiles
  return { checkpoint, contents, lacksFrames: damage !== undefined || isGone }
}

/**
 * Makes durable what was read. After `kill -9`, the checkpoint's name and the newest frames may be only in
 * the page cache. Recovery deletes files on their word, so a power cut must not take them back.
 */
async function syncState(disk: Disk, root: string, { files }: JournalContents): Promise<void> {
  await disk.syncDirectory(root)
  for (const path of files) await withFile(disk, path, 'write', file => file.sync())
}

/**
 * Reports a damaged journal, and renames its folder. The frames after the damage may be the only copy of
 * their records. The checkpoint must no longer list any of its files.
 */
export async function keepDamagedJournal(
  { disk, clock, logger, root }: { disk: Disk; clock: Clock; logger: Logger; root: string },
  { file, position, message }: CorruptionError,
): Promise<void> {
  const [folder, kept] = [`${root}/${JOURNAL_FOLDER}`, `${root}/${KEPT_JOURNAL}.${Math.floor(clock.wall())}`]
  logger.error(
    { event: 'journal-damaged', directory: root, file, position },
    `${message}. The replicas in ${root} will not vote until they have been rebuilt from the other replicas. A partition without other replicas may have lost its newest records. The remains of the journal are kept in ${kept}`,
  )
  await disk.makeDirectory(folder)
  await disk.rename(folder, kept)
}

/** Returns the path of a folder that `keepDamagedJournal` has renamed, or undefined if there is none. */
export async function findKeptJournal(disk: Disk, root: string): Promise<string | undefined> {
  const name = (await disk.list(root)).find(one => one.startsWith(KEPT_JOURNAL))
  return name && `${root}/${name}`
}

async function readOwnCheckpoint(
  disk: Disk,
  root: string,
  hasJournal: boolean,
): Promise<DirectoryCheckpoint | undefined> {
  try {
    const checkpoint = await readCheckpoint(disk, root)
    if (!checkpoint && hasJournal) {
      const reason = 'it is missing, and the journal cannot be read without it'
      throw new CorruptionError(`${root}/${CHECKPOINT_FILE}`, 0, reason)
    }
    return checkpoint
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    throw new CorruptionError(error.file, error.position, `${error.reason}. ${REMEDY}`)
  }
}
