/**
 * Keeps a broker from starting empty beside its data. The systemd unit sets `KAFKA_LOG_DIRS`, which takes
 * precedence over `log.dirs` in a file that the operator has brought along.
 */
import { type Disk, hasCode, readIfExists } from '../../base/disk.ts'
import { type Config, type ConfigSources, loadConfig } from '../../settings/load.ts'
import { UsageError } from '../failure.ts'

const VARIABLE = 'KAFKA_LOG_DIRS'

/** Throws if the variable names only new directories, and the files name one that holds a broker's data. */
export async function requireNoHiddenFolder(
  disk: Disk,
  config: Config,
  { files = [], secrets }: ConfigSources,
): Promise<void> {
  // The image's own file names a directory, which another user id may be unable to read.
  if (config.origin('log.dirs') !== VARIABLE || config.value('loggerhead.container')) return
  const ofFiles = loadConfig({ files, secrets, only: ['log.dirs', 'log.dir'] })
  const origin = ofFiles.origin('log.dirs') ?? ofFiles.origin('log.dir')
  if (origin === undefined || (await findUsed(disk, config.logDirs))) return
  const hidden = await findUsed(disk, ofFiles.logDirs)
  if (hidden)
    throw new UsageError(
      `${VARIABLE} would start an empty broker in ${config.logDirs.join(', ')}, although ${origin} has data ` +
        `in ${hidden}: set the variable to that directory, or remove it from the file`,
    )
}

async function findUsed(disk: Disk, folders: readonly string[]): Promise<string | undefined> {
  for (const folder of folders) {
    // The directory may still belong to Kafka's user.
    const isUsed = await readIfExists(disk, `${folder}/meta.properties`).catch(error =>
      hasCode(error, 'EACCES'),
    )
    if (isUsed) return folder
  }
  return undefined
}
