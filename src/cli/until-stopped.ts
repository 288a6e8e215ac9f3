/** Keeps a broker running until a signal or a failure ends it, and then closes it. */
import { AssertionError } from '../base/assert.ts'
import type { Logger } from '../base/logger.ts'
import type { ServedBroker } from '../server/served-broker.ts'
import type { StopSignals } from './stop-signals.ts'

export async function untilStopped(
  served: ServedBroker,
  signals: StopSignals,
  logger: Logger,
): Promise<void> {
  const failure = await Promise.race([signals.first(logger), served.broker.failed])
  // After a failed assertion, the state in memory may be wrong. The process exits without saving this state,
  // and the next start recovers from the files.
  if (failure instanceof AssertionError) process.exit(1)
  if (failure) {
    process.exitCode = 1
    logger.error({ event: 'failed' }, failure.message)
  }
  await served.close()
  if (!failure) logger.info({ event: 'stopped' }, 'stopped')
}
