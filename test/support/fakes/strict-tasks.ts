/** Background tasks for the test of a component. A bug in a task fails the run, as an unhandled rejection. */
import { BackgroundTasks } from '../../../src/base/background-tasks.ts'
import type { Clock } from '../../../src/base/clock.ts'
import { type Logger, silentLogger } from '../../../src/base/logger.ts'

/** Writes nothing, but throws when it hears of a bug in a task. */
export const strictLogger: Logger = {
  ...silentLogger,
  get level() {
    return silentLogger.level
  },
  set level(_level) {},
  limited(cause, { event, stack }) {
    if (event === 'unknown-error' && cause.startsWith('the task ')) throw new Error(String(stack))
  },
}

export function strictTasks(clock: Clock): BackgroundTasks {
  return new BackgroundTasks(clock, strictLogger, error => {
    throw error
  })
}
