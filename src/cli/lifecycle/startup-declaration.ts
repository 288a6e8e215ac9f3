/** Loads what a start must create. A start without a declaration loads nothing of `src/apply`. */
import type { StartupApply } from '../../apply/startup-apply.ts'
import { NodeDisk } from '../../base/node/node-disk.ts'
import type { Config } from '../../settings/load.ts'

/** Rejects with a `ConfigError` if the declaration is invalid. */
export async function loadStartupApply(config: Config): Promise<StartupApply | undefined> {
  const { env } = process
  if (!config.value('loggerhead.apply.file') && !env.KAFKA_CREATE_TOPICS) return undefined
  const { StartupApply } = await import('../../apply/startup-apply.ts')
  return StartupApply.load(config, { disk: new NodeDisk(), env })
}
