/**
 * Copies the logs of a running broker up to a consistent cut, which the broker provides (`cut-files.ts`).
 *
 * A round asks for a cut, and copies what the last round has not. It fails if it takes longer than the broker
 * keeps its logs pinned, or if a partition is deleted or moved before it is copied. The next round has less
 * to copy, and so it is more likely to succeed. The pre-copy of a virtual machine's migration works the same
 * way.
 *
 * The journal is not needed: the broker writes all records of the cut to their segments before it answers.
 */

import { readCheckpoint, writeCheckpoint } from '../storage/directory/checkpoint.ts'
import { type FolderIdentity, META_FILE } from '../storage/directory/folder-identity.ts'
import { identityKey } from '../storage/journal/journal-entry.ts'
import { readPartitionMetadata } from '../storage/log/partition-metadata.ts'
import { folderName } from '../storage/log/segment-names.ts'
import { type ConsistentCut, type CutLog, NoCutError, requestCut } from './cut-files.ts'
import { type CopyWork, copyFile, PartitionBackup } from './partition-backup.ts'

/** A log directory, and the folder for its copy. */
export interface CopiedDirectory {
  from: string
  to: string
  identity: FolderIdentity
}

interface Copy {
  readonly key: string
  readonly backup: PartitionBackup
  /** The end of the cut up to which the copy is complete; −1 if it is not. */
  endOffset: number
}

const ROUNDS_MAX = 20

/**
 * Fills the folders with the logs and a checkpoint. Rejects with `NoCutError` if
 * the broker provides no cut, or if no round succeeds.
 */
export async function copyCut(
  work: CopyWork,
  directories: readonly CopiedDirectory[],
): Promise<Pick<ConsistentCut, 'flaws' | 'hasRegions' | 'elsewhere' | 'ofCluster'>> {
  const { disk, clock } = work
  /** The copies of partitions, by their path. */
  const copies = new Map<string, Copy>()
  const [{ from, to }] = directories as [CopiedDirectory]
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const cut = await requestCut(disk, clock, from, `${to} ${clock.wall()} ${round}`, () => work.onBytes(0))
    const isCopied = await copyLogs(work, directories, cut, copies).catch(async error => {
      await cut.release()
      throw error
    })
    if (!(await cut.release()) || !isCopied) continue
    for (const directory of directories) await writeDirectory(work, directory, cut)
    const isNamed = (id: string) => directories.some(({ identity }) => identity.directoryId === id)
    const leftOut = cut.directories.filter(({ directoryId }) => !isNamed(directoryId))
    const others = leftOut.map(({ root }) => `the broker also uses ${root}; specify all of its log.dirs`)
    return { ...cut, flaws: [...cut.flaws, ...others] }
  }
  throw new NoCutError(`the data changed faster than it could be copied, ${ROUNDS_MAX} times in a row`)
}

/** Brings the copies up to a cut. Resolves with false if the files no longer have all of it. */
async function copyLogs(
  work: CopyWork,
  directories: readonly CopiedDirectory[],
  cut: ConsistentCut,
  copies: Map<string, Copy>,
): Promise<boolean> {
  const wanted = new Map<string, { from: string; log: CutLog }>()
  for (const directory of directories) {
    for (const log of partOf(cut, directory).logs) {
      const folder = folderName(log.replica.topic, log.replica.partition)
      if (log.replica.hasFolder)
        wanted.set(`${directory.to}/${folder}`, { from: `${directory.from}/${folder}`, log })
    }
  }
  for (const [to, { key }] of copies) {
    const log = wanted.get(to)?.log
    if (log && keyOf(log) === key) continue
    copies.delete(to)
    await work.disk.removeDirectory(to)
  }
  let isComplete = true
  // New partitions come first. Those of short-lived topics are then copied before they are deleted.
  for (const [to, { from, log }] of [...wanted].sort(([a], [b]) => +copies.has(a) - +copies.has(b))) {
    const copy = copies.getOrInsertComputed(to, () => ({
      key: keyOf(log),
      backup: new PartitionBackup(work, from, to),
      endOffset: -1,
    }))
    const { topicId, startOffset, endOffset } = log.replica
    if (copy.endOffset === endOffset) continue
    if (log.isDamaged) await copy.backup.copy()
    const isCopied =
      log.isDamaged ||
      ((await copy.backup.copyRange(startOffset, endOffset)) &&
        (await readPartitionMetadata(work.disk, to))?.equals(topicId) !== false)
    copy.endOffset = isCopied ? endOffset : -1
    isComplete &&= isCopied
  }
  return isComplete
}

function keyOf({ replica, lineage, isDamaged }: CutLog): string {
  return `${identityKey(replica)} ${lineage} ${isDamaged}`
}

function partOf(
  cut: ConsistentCut,
  { from, identity }: CopiedDirectory,
): ConsistentCut['directories'][number] {
  const part = cut.directories.find(({ directoryId }) => directoryId === identity.directoryId)
  if (!part) throw new NoCutError(`the running broker does not use ${from}`)
  return part
}

/** Writes the identity of a directory, and a checkpoint that describes its logs at the cut. */
async function writeDirectory(work: CopyWork, directory: CopiedDirectory, cut: ConsistentCut): Promise<void> {
  const { from, to } = directory
  const { followedTo, logs } = partOf(cut, directory)
  await copyFile(work, `${from}/${META_FILE}`, `${to}/${META_FILE}`)
  await writeCheckpoint(work.disk, to, {
    ...(await readCheckpoint(work.disk, from)),
    sequence: 0,
    isClean: false,
    timeMs: cut.timeMs,
    followedTo,
    replicas: logs.map(({ replica }) => replica),
  })
}
