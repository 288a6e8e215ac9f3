/** Keeps a broker running until somebody stops it or it fails, and then closes it. */
import { InvariantError } from '../../base/assert.ts'
import type { Logger } from '../../base/logger.ts'
import type { ServedBroker } from '../../server/served-broker.ts'
import type { Lifecycle } from './lifecycle.ts'

export async function untilStopped(
  served: ServedBroker,
  lifecycle: Lifecycle,
  logger: Logger,
  ...otherEnds: Promise<undefined>[]
): Promise<void> {
  const failure = await Promise.race([lifecycle.stopRequested(logger), served.broker.failed, ...otherEnds])
  // After a broken invariant, the state in memory may be wrong. The process exits without saving this state,
  // and the next start recovers from the files.
  if (failure instanceof InvariantError) process.exit(1)
  if (failure) {
    process.exitCode = 1
    logger.error({ event: 'failed' }, failure.message)
  }
  await served.close()
  if (!failure) logger.info({ event: 'stopped' }, 'stopped')
}
