/** Opens the directories that `log.dirs` names. */
import { GuardedDisk } from '../base/disks/guarded-disk.ts'
import { LockMonitor } from '../base/lock-monitor.ts'
import type { Logger } from '../base/logger.ts'
import type { World } from '../base/world.ts'
import { inspectFolders } from '../cluster/folder-inspection.ts'
import { ClusterId } from '../cluster/links/cluster-id.ts'
import type { LevelRange } from '../cluster/metadata/feature-level.ts'
import { decompressionLimitsOf } from '../settings/decompression-limits.ts'
import type { Config } from '../settings/load.ts'
import { derivedClusterId } from '../settings/quorum.ts'
import { type DataFolder, openDataFolders, storeCluster } from '../storage/directory/data-folder.ts'
import { LogDirectory, type LogDirectoryOptions } from '../storage/directory/log-directory.ts'
import { restoreIfCopied, warnOfLiveCopy } from '../storage/directory/restore-copy.ts'
import { syncCopy } from '../storage/directory/sync-copy.ts'
import { rolesOf } from './cluster-options.ts'
import { openFilesMaxOf } from './connections/descriptor-budget.ts'

interface DirectoryOptions extends World {
  config: Config
  logger: Logger
  levels?: LevelRange
}

/**
 * Locks every log directory, and reads the ids in its `meta.properties`. A new directory gets new ids. Throws
 * if this broker cannot use the directories, and has then changed none of them.
 */
export async function openFolders(
  { config, disk, clock, random, logger, levels }: DirectoryOptions,
  stops: (() => Promise<void> | void)[],
): Promise<DataFolder[]> {
  const { nodeId, quorum } = config
  const roots = config.logDirs.map(name => disk.absolute(name))
  const node = {
    disk,
    clock,
    nodeId,
    levels,
    quorum: quorum ?? undefined,
    registration: { roles: rolesOf(config) },
  }
  const folders = await openDataFolders(disk, roots, {
    nodeId,
    clusterId: config.value('loggerhead.cluster.id') ?? undefined,
    clusterIdOrigin: config.origin('loggerhead.cluster.id'),
    newClusterId: quorum ? derivedClusterId(quorum) : undefined,
    holder: `loggerhead, node ${nodeId}`,
    inspect: used => inspectFolders(node, used),
    random,
    logger,
  })
  for (const { lock } of folders) stops.push(() => lock.release())
  return folders
}

/** Returns the cluster to which the folders belong. A change of it is stored in all of them. */
export function clusterIdOf(disk: World['disk'], folders: readonly DataFolder[]): ClusterId {
  const { identity } = folders[0]!
  return new ClusterId(identity.clusterId, {
    ...identity,
    store: cluster => storeCluster(disk, folders, cluster),
  })
}

interface DirectoryHooks {
  /** Gets the functions that end the watching of the locks. */
  stops: (() => Promise<void> | void)[]
  /** Called when all directories are offline. */
  reportFailure: (error: Error) => void
  /** Called after each regular check of a directory's lock. */
  onLockChecked: (root: string) => void
}

/**
 * Opens the locked directories and recovers their journals. The disk of a directory refuses all changes once
 * its lock is lost, so a broker that was paused cannot damage the files of its successor.
 */
export async function openDirectories(
  { config, disk: unguarded, clock, logger, host }: DirectoryOptions,
  folders: readonly DataFolder[],
  shared: Pick<LogDirectoryOptions, 'pool' | 'cache' | 'producers' | 'time'>,
  { stops, reportFailure, onLockChecked }: DirectoryHooks,
): Promise<LogDirectory[]> {
  const journalBytes = config.value('loggerhead.journal.bytes')
  const openFilesMax = openFilesMaxOf(
    config.value('loggerhead.open.files.max'),
    host.openFilesMax,
    folders.length,
  )
  const decompressionLimits = decompressionLimitsOf(config)
  const directories: LogDirectory[] = []
  for (const folder of folders) {
    const { root, identity, lock } = folder
    const watch = new LockMonitor(clock, lock, error => {
      const directory = directories.find(one => one.root === root)
      if (directory && !directory.isOffline) directory.environment.fail(error)
    })
    watch.onChecked = () => onLockChecked(root)
    stops.push(() => watch.stop())
    const disk = new GuardedDisk(unguarded, watch)
    const directoryId = Buffer.from(identity.directoryId, 'base64url')
    const onOffline = (error: Error) => {
      logger.error(
        { event: 'log-dir-offline', directory: root, error: error.message },
        `${root} is offline: ${error.message}`,
      )
      if (directories.every(directory => directory.isOffline)) {
        reportFailure(
          new Error(`all log directories are offline (${error.message}); the next startup will run recovery`),
        )
      }
    }
    await restoreIfCopied({ disk, clock, root, identity }, logger)
    directories.push(
      await LogDirectory.open({
        disk,
        clock,
        logger,
        ...shared,
        root,
        identity: () => folder.identity,
        directoryId,
        wasUsed: folder.wasUsed,
        toleratesDamage: Boolean(config.quorum),
        journalBytes,
        openFilesMax,
        decompressionLimits,
        onOffline,
      }),
    )
    const { isCopy, wasLive } = directories.at(-1)!.rollback
    if (wasLive) warnOfLiveCopy(root, 'it has been repaired', logger)
    if (isCopy) await syncCopy(disk, root)
  }
  return directories
}

/**
 * Returns whether `cordoned.log.dirs` names a log directory. Its value has the same format as `log.dirs`, and
 * `*` means all directories.
 */
export function isCordoned(names: readonly string[], root: string, disk: World['disk']): boolean {
  return names.some(name => name === '*' || disk.absolute(name) === root)
}
