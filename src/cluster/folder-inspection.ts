/**
 * Reads the folders of a node before it starts, and refuses them for every reason that lies in the folders
 * themselves. The start checks most of them again, but only after it has recovered the metadata log.
 *
 * Invariant: no file is changed. So the version or the settings that fit a refused folder find it as they
 * have left it.
 */
import type { Clock } from '../base/clock.ts'
import { CorruptionError, type Disk } from '../base/disk.ts'
import { KafkaError } from '../protocol/errors.ts'
import { METADATA_TOPIC } from '../protocol/internal/topic-names.ts'
import { readCheckpoint } from '../storage/directory/checkpoint.ts'
import { isLiveCopy } from '../storage/directory/copied-directory.ts'
import { findFolderOwner, requireStandalone, type UsedFolder } from '../storage/directory/data-folder.ts'
import { dryRunOnOverlay } from '../storage/directory/dry-run.ts'
import type { LogDirectory } from '../storage/directory/log-directory.ts'
import { openOffline } from '../storage/directory/offline-directory.ts'
import { JOURNAL_FOLDER } from '../storage/journal/journal-files.ts'
import { KEEP_EVERYTHING } from '../storage/log/log-settings.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'
import { replicaCountOf } from '../storage/log/replica-checkpoint.ts'
import { requireSupportedLevel } from './controller/level-change.ts'
import { requireOwnFolders } from './membership/cluster-uuid.ts'
import { firstVoters, hasIntendedRole } from './membership/metadata-voters.ts'
import { type LevelRange, OWN_LEVELS } from './metadata/feature-level.ts'
import { findMetadataDirectory } from './metadata/metadata-folder.ts'
import { MetadataImage } from './metadata/metadata-image.ts'
import { METADATA_LOG, readChanges } from './metadata/metadata-log.ts'
import { metadataReplicaId } from './replica/replica-id.ts'
import { type NodeShape, requireFittingFolders } from './startup.ts'

interface Place {
  disk: Disk
  clock: Clock
}

export interface InspectedNode extends Place, NodeShape {
  nodeId: number
  levels?: LevelRange | undefined
}

/** Rejects with the error with which the start would refuse these folders. */
export async function inspectFolders(node: InspectedNode, folders: readonly UsedFolder[]): Promise<void> {
  const { disk, nodeId, quorum, levels = OWN_LEVELS } = node
  if (folders.length === 0) return
  // The start repairs a live copy, and a node of a cluster gets from the others what is damaged.
  let toleratesDamage = quorum !== undefined
  for (const { root, identity } of folders) toleratesDamage ||= await isLiveCopy(disk, root, identity)
  await readDirectories(node, folders, toleratesDamage, async directories => {
    const holder = await findMetadataDirectory(directories, METADATA_LOG, quorum !== undefined)
    const hardState = holder.hardStateOf(METADATA_LOG)
    const { members, version } = hardState.voters
    if (!quorum) requireStandalone(holder.root, replicaCountOf(hardState))
    const { metadata, log } = await readMetadata(holder, { nodeId, levels, toleratesDamage })
    if (!quorum && metadata.isReplicated) requireStandalone(holder.root, metadata.brokers.size)
    const isWhole =
      log.endOffset > 0 && !log.damage && !holder.lossOf(METADATA_LOG) && !holder.rollback.isPending
    const isGrowing = isWhole && firstVoters(replicaIdOf(nodeId, holder), members, true).version > version
    requireFittingFolders({ ...node, directories }, holder.root, isGrowing)
    if (quorum) requireOwnFolders({ metadata, directories, controller: { nodeId } })
  })
}

/**
 * Rejects if this build does not support the feature level of a folder. A command calls this before it
 * changes the folder. Only the folder with the metadata log knows the level.
 */
export async function requireKnownLevel(place: Place, root: string, levels = OWN_LEVELS): Promise<void> {
  const owner = await findFolderOwner(place.disk, root)
  if (owner.kind !== 'loggerhead') return
  await readDirectories(place, [{ root, identity: owner.identity }], true, async ([directory]) => {
    if (directory!.holds(METADATA_LOG))
      await readMetadata(directory!, { nodeId: owner.identity.nodeId, levels, toleratesDamage: true })
  })
}

function readDirectories(
  { disk: lower, clock }: Place,
  folders: readonly UsedFolder[],
  toleratesDamage: boolean,
  read: (directories: readonly LogDirectory[]) => Promise<void>,
): Promise<void> {
  return dryRunOnOverlay(lower, async disk => {
    const directories: LogDirectory[] = []
    try {
      for (const folder of folders) {
        await hideUnneededJournal(disk, folder.root)
        directories.push(await openOffline({ disk, clock, ...folder }, { toleratesDamage }))
      }
      await read(directories)
    } finally {
      for (const directory of directories) await directory.close()
    }
  })
}

/** After a clean stop, reading the journal would only take time. */
async function hideUnneededJournal(overlay: Disk, root: string): Promise<void> {
  const folder = `${root}/${JOURNAL_FOLDER}`
  const checkpoint = await readCheckpoint(overlay, root).catch(() => undefined) // `open` adds the remedy
  if (checkpoint?.isClean && (await overlay.exists(folder))) await overlay.removeDirectory(folder)
}

/**
 * Replays the whole metadata log, and rejects if this build does not support its feature level. A killed node
 * does not know that its newest records are committed, and one of them may have raised the level.
 */
export async function readMetadata(
  holder: LogDirectory,
  { nodeId, levels, toleratesDamage }: { nodeId: number; levels: LevelRange; toleratesDamage: boolean },
): Promise<{ metadata: MetadataImage; log: PartitionLog }> {
  const log = await holder.openLog(METADATA_LOG, METADATA_TOPIC, KEEP_EVERYTHING)
  const metadata = new MetadataImage()
  let isComplete = false
  try {
    await readChanges(log, (changes, place) => {
      metadata.replayAll(changes)
      metadata.place = place
    })
    isComplete = metadata.place !== undefined && !isCatchingUp(nodeId, holder, metadata)
  } catch (error) {
    const isDamage = error instanceof CorruptionError || error instanceof KafkaError
    if (!isDamage || !toleratesDamage) throw error
  }
  requireSupportedLevel(levels, metadata, { isComplete })
  return { metadata, log }
}

/** Returns whether a new node may have only the beginning of the metadata log. */
function isCatchingUp(nodeId: number, holder: LogDirectory, metadata: MetadataImage): boolean {
  const { voters } = holder.hardStateOf(METADATA_LOG)
  const id = replicaIdOf(nodeId, holder)
  return voters.learners.includes(id) && !hasIntendedRole({ id, voters }, metadata)
}

function replicaIdOf(nodeId: number, holder: LogDirectory): string {
  return metadataReplicaId(nodeId, holder.rollback.voterId ?? holder.directoryId)
}
