/** Raises the feature level of members that have no port for `loggerhead cluster upgrade`. */
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { Cluster } from '../../cluster/cluster.ts'

const RETRY_MS = 1_000

export interface UpgradeOptions {
  readonly cluster: Pick<Cluster, 'levels' | 'metadata' | 'admin'>
  readonly clock: Clock
  readonly logger: Logger
  /** Whether the operator wants the newest level. */
  readonly isWanted: boolean
}

/**
 * Tries until the cluster has the newest level. That succeeds when this member is the controller, and all
 * members support the level. Returns a function that ends the attempts.
 */
export function upgradeCluster({ cluster, clock, logger, isWanted }: UpgradeOptions): () => void {
  const { newest } = cluster.levels
  const level = cluster.metadata.featureLevel
  if (level >= newest) return () => {}
  const remedy = isWanted
    ? 'it will be raised once all members run with this version and --upgrade-cluster'
    : 'when you are sure that you will keep this version, start all members with --upgrade-cluster'
  logger.info(
    { event: 'old-level', featureLevel: level },
    `the feature level is ${level} of ${newest}: ${remedy}`,
  )
  let isEnded = !isWanted
  const attempt = async () => {
    if (!isEnded) await cluster.admin.raiseLevel(newest, false).catch(() => {})
    if (isEnded) return
    if (cluster.metadata.featureLevel < newest) timer = clock.after(RETRY_MS, attempt, 'upgrade')
    else logger.info({ event: 'level-raised', featureLevel: newest }, `the feature level is now ${newest}`)
  }
  let timer = clock.after(0, attempt, 'upgrade')
  return () => {
    isEnded = true
    timer.cancel()
  }
}
