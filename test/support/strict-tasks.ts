/** Background tasks for the test of a component. A bug in a task fails the run, as an unhandled rejection. */
import { BackgroundTasks } from '../../src/base/background-tasks.ts'
import type { Clock } from '../../src/base/clock.ts'
import { type LogFields, silentLogger } from '../../src/base/logger.ts'

export function strictTasks(clock: Clock): BackgroundTasks {
  const limited = (_cause: string, { event, stack }: LogFields) => {
    if (event === 'unknown-error') throw new Error(String(stack))
  }
  return new BackgroundTasks(clock, { ...silentLogger, limited }, error => {
    throw error
  })
}
