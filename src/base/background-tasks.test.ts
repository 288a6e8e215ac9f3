import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { InvariantError } from './assert.ts'
import { type BackgroundTaskOptions, BackgroundTasks } from './background-tasks.ts'
import { pause } from './clock.ts'
import { type Logger, silentLogger } from './logger.ts'
import { MetricRegistry } from './metrics.ts'

/** Starts a task whose runs take `runMs`, and return or throw the outcomes in turn. */
function start(options: BackgroundTaskOptions, outcomes: (Error | number | undefined)[] = [], runMs = 0) {
  const clock = new ManualClock(0)
  const lines: string[] = []
  const broken: Error[] = []
  const starts: number[] = []
  const limited: Logger['limited'] = (_cause, { event }, _text, level) => lines.push(`${level} ${event}`)
  const tasks = new BackgroundTasks(clock, { ...silentLogger, limited }, error => broken.push(error))
  const task = tasks.start('sweep', options, async () => {
    const outcome = outcomes[starts.push(clock.mono()) - 1]
    await pause(clock, runMs)
    if (outcome instanceof Error) throw outcome
    return outcome
  })
  return { clock, tasks, task, starts, lines, broken }
}

async function samplesOf(tasks: BackgroundTasks): Promise<string[]> {
  const metrics = new MetricRegistry()
  tasks.registerMetrics(metrics)
  return (await metrics.text()).match(/^loggerhead_task.*/gm) ?? []
}

const full = new Error('the disk is full')

test('the pause begins when a run ends, and a run may choose it', async () => {
  const { clock, starts } = start({ everyMs: 100 }, [undefined, 5], 150)
  await clock.advance(800)
  expect(starts).toEqual([100, 350, 505, 755])
})

test('a task without a period rests without a timer, and runs once at the earliest request', async () => {
  const { clock, task, starts } = start({})
  await clock.advance(100)
  expect(clock.timers).toBe(0)
  for (const delayMs of [50, 20, 70]) task.schedule(delayMs)
  await clock.advance(100)
  expect(starts).toEqual([0, 120])
})

test('a request during a run is served after that run', async () => {
  const { clock, task, starts } = start({}, [], 50)
  await clock.advance(10)
  task.schedule(0)
  await clock.advance(500)
  expect(starts).toEqual([0, 50])
})

test('failures back off, warn when they repeat, and are forgotten after a success', async () => {
  const { clock, starts, lines } = start({ backoff: { minMs: 10, maxMs: 30 } }, [full, full, full, 100, full])
  await clock.advance(500)
  expect(starts).toEqual([0, 10, 30, 60, 160, 170])
  expect(lines).toEqual(['info', 'warn', 'warn', 'info'].map(level => `${level} task-failed`))
})

test('a task may report its own failures, but cannot hide a bug', async () => {
  const counts: number[] = []
  const onFailure = (_: unknown, failures: number) => counts.push(failures)
  const { clock, starts, lines } = start({ everyMs: 10, onFailure }, [full, new TypeError('a bug')])
  await clock.advance(30)
  expect([starts, counts, lines]).toEqual([[10, 20, 30], [1, 2], ['error unknown-error']])
})

test.each([false, true])('a broken invariant stops the broker (task stopped: %s)', async isStopped => {
  const error = new InvariantError('two leaders')
  const { clock, task, starts, broken } = start({ everyMs: 10, onFailure() {} }, [error], 5)
  await clock.advance(12)
  if (isStopped) task.stop()
  await clock.advance(100)
  expect([starts, broken]).toEqual([[10], [error]])
})

test.each([
  ['before a run', 5, undefined, []],
  ['during a run', 12, undefined, [10]],
  ['during a run that fails', 12, full, [10]],
])('a task that is stopped %s leaves no timer and logs nothing', async (_, atMs, outcome, expected) => {
  const closing = new AbortController()
  const { clock, task, starts, lines } = start({ everyMs: 10, signal: closing.signal }, [outcome], 5)
  await clock.advance(atMs)
  closing.abort()
  task.schedule(0)
  await clock.advance(100)
  expect([starts, lines, clock.timers]).toEqual([expected, [], 0])
})

test('a run in which parts have failed is no success', async () => {
  const { clock, tasks, lines } = start({ signal: AbortSignal.abort() })
  tasks.start('sweep', { everyMs: 1_000 }, task => {
    if (clock.mono() === 2_000) task.countFailure()
    if (clock.mono() === 3_000) task.reportFailure(full)
  })
  await clock.advance(3_000)
  expect(lines).toEqual(['warn task-failed'])
  expect((await samplesOf(tasks)).map(line => line.split(' ')[1])).toEqual(['2', '1'])
})

test('a task whose signal is already aborted never runs', () => {
  expect(start({ signal: AbortSignal.abort() }).clock.timers).toBe(0)
})

test('tasks of the same name share one series of failures, and one of the last success', async () => {
  const { clock, tasks } = start({ everyMs: 1_000 }, [full, undefined, full])
  tasks.start('sweep', { everyMs: 2_500 }, () => Promise.reject<undefined>(full))
  await clock.advance(3_000)
  expect(await samplesOf(tasks)).toEqual([
    'loggerhead_task_failures_total{task="sweep"} 3',
    'loggerhead_task_last_success_timestamp_seconds{task="sweep"} 2',
  ])
})
