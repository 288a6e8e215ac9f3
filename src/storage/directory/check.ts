/**
 * Checks every file of a log directory whose broker is not running, and reports all damage. Does not change
 * any file.
 *
 * Some findings are only notes, because the next start repairs them by itself. An example is a torn write at
 * the end of a log.
 */
import type { Disk } from '../../base/disk.ts'
import { findingOf, parseChecked, type StorageFinding } from '../finding.ts'
import { identityKey, type JournalEntry, JournalEntryKind } from '../journal/journal-entry.ts'
import { readJournal } from '../journal/journal-recovery.ts'
import { parseOffsetCheckpoint } from '../log/checkpoint-file.ts'
import { applyRestarts } from '../log/recovery/restart-entries.ts'
import type { ReplicaCheckpoint } from '../log/replica-checkpoint.ts'
import { folderName, parseFolderName, segmentName } from '../log/segment-names.ts'
import { readCheckpoint } from './checkpoint.ts'
import { isLiveCopy, surveyDirectory } from './copied-directory.ts'
import { describeRanges, missingOffsetsIn } from './copied-log.ts'
import { requireIdentity } from './data-folder.ts'
import { checkEngineFolder, isEngineFolder } from './engine-folder.ts'
import type { FolderIdentity } from './folder-identity.ts'
import { checkPartition } from './partition-check.ts'

/** The content of the checkpoint and the journal. */
export interface DirectoryKnowledge {
  /** Replicas, with the result of `identityKey` as the key. */
  replicas: Map<string, ReplicaCheckpoint>
  entries: Map<string, JournalEntry[]>
  /** True if the broker stopped cleanly. */
  isClean: boolean
}

export async function* checkDirectory(disk: Disk, root: string): AsyncGenerator<StorageFinding> {
  const identity = await requireIdentity(disk, root)
  if (await isLiveCopy(disk, root, identity)) return yield* checkCopy(disk, root, identity)
  const findings: StorageFinding[] = []
  const known = await readKnowledge(disk, root, Buffer.from(identity.directoryId, 'base64url'), findings)
  yield* findings.splice(0)
  const names = await disk.list(root)
  const folders = new Map<string, ReplicaCheckpoint>()
  for (const replica of known?.replicas.values() ?? []) {
    folders.set(folderName(replica.topic, replica.partition), replica)
  }
  for (const [folder, replica] of folders) {
    if (!replica.hasFolder || names.includes(folder)) continue
    yield { kind: 'damage', file: `${root}/${folder}`, position: 0, reason: 'the directory is missing' }
  }
  for (const name of names) {
    if (/-offset-checkpoint$/.test(name)) {
      const path = `${root}/${name}`
      await parseChecked(disk, path, bytes => parseOffsetCheckpoint(bytes, path), findings)
      yield* findings.splice(0)
      continue
    }
    if (isEngineFolder(name)) yield* checkEngineFolder(disk, `${root}/${name}`)
    const parsed = parseFolderName(name)
    if (!parsed) continue
    const path = `${root}/${name}`
    if (parsed.stage !== 'live') {
      yield {
        kind: 'note',
        file: path,
        position: 0,
        reason: `not checked, because it was renamed to be deleted or kept (${parsed.stage})`,
      }
      continue
    }
    const replica = folders.get(name)
    if (replica?.restart) {
      const reason = `the next startup removes all records and continues at offset ${replica.startOffset}`
      yield { kind: 'note', file: path, position: 0, reason }
      continue
    }
    const entries = replica ? (known?.entries.get(identityKey(replica)) ?? []) : []
    yield* await checkPartition({ disk, path, replica, entries, isClean: known?.isClean ?? false })
  }
}

/** Reports what the next start will find in a directory that was copied while its broker ran. */
async function* checkCopy(
  disk: Disk,
  root: string,
  identity: FolderIdentity,
): AsyncGenerator<StorageFinding> {
  const reason =
    'it was copied while its broker was running; the next startup serves the intact part of each partition'
  yield { kind: 'note', file: root, position: 0, reason }
  for await (const { folder, log } of surveyDirectory(disk, root, identity)) {
    const { damage, segments, cutAt = 0 } = log
    const missing = missingOffsetsIn(log)
    const pathOf = (segment: number) => `${root}/${folder}/${segmentName(segment, '.log')}`
    if (damage) yield { ...damage, kind: 'damage', file: pathOf(damage.segment) }
    else if (missing.length > 0) {
      const file = pathOf(segments.at(-1) ?? log.startOffset)
      yield { kind: 'missing', file, position: cutAt, reason: describeRanges(missing) }
    }
  }
}

/**
 * Reads the checkpoint and the journal. Returns undefined if one of them cannot be read. The logs are then
 * checked without them.
 */
async function readKnowledge(
  disk: Disk,
  root: string,
  directoryTag: Buffer,
  findings: StorageFinding[],
): Promise<DirectoryKnowledge | undefined> {
  try {
    const checkpoint = await readCheckpoint(disk, root)
    const journal = await readJournal(disk, `${root}/journal`, directoryTag, checkpoint)
    if (journal.damage) throw journal.damage
    const replicas = new Map(checkpoint?.replicas.map(replica => [identityKey(replica), replica]))
    for (const [key, entries] of journal.entries) {
      if (entries.some(entry => entry.kind === JournalEntryKind.REMOVED)) replicas.delete(key)
      const replica = replicas.get(key)
      if (!replica) continue
      const restarted = applyRestarts(replica, entries)
      replicas.set(key, restarted.replica)
      journal.entries.set(key, restarted.entries)
    }
    return { replicas, entries: journal.entries, isClean: checkpoint?.isClean ?? false }
  } catch (error) {
    findings.push(findingOf(error))
    return undefined
  }
}
