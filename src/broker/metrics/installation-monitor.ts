/**
 * Tells the operator that the broker needs a restart, because its installed files were replaced. The broker
 * keeps running the build with which it has started.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Logger } from '../../base/logger.ts'
import type { Metrics } from '../../base/metrics.ts'
import { LOGGERHEAD_VERSION } from '../../base/version.ts'
import type { World } from '../../base/world.ts'

interface MonitorParts extends Pick<World, 'findInstallationChange'> {
  readonly tasks: BackgroundTasks
  readonly logger: Logger
}

const CHECK_EVERY_MS = 3_000

export class InstallationMonitor {
  /** The warning for health, if there is one. */
  problem: string | undefined
  readonly #task: BackgroundTask | undefined

  constructor({ findInstallationChange, tasks, logger }: MonitorParts) {
    if (!findInstallationChange) return
    this.#task = tasks.start('installation-check', { everyMs: CHECK_EVERY_MS }, async () => {
      const change = await findInstallationChange()
      const problem =
        change && `${change}. The broker is still running version ${LOGGERHEAD_VERSION} and must be restarted`
      if (problem && problem !== this.problem)
        logger.warn({ event: 'restart-required', version: LOGGERHEAD_VERSION }, problem)
      this.problem = problem
    })
  }

  registerMetrics(metrics: Metrics): void {
    metrics.gauge('loggerhead_build_info', 'Running version of Loggerhead. The value is always 1.', () => [
      { labels: { version: LOGGERHEAD_VERSION }, value: 1 },
    ])
    metrics.gauge(
      'loggerhead_restart_required',
      "1 if Loggerhead's installed files have changed since startup, otherwise 0.",
      () => Number(this.problem !== undefined),
    )
  }

  close(): void {
    this.#task?.stop()
  }
}
