/**
 * Finds the real timers and clocks of the process. No other file takes them from Node, so a test that fakes
 * them cannot stop a broker, and does not see the broker's timers among its own.
 *
 * The functions are kept when this file is loaded, so later fakes have no effect. If a fake is in place
 * already, a slower function that test runners leave alone does the work. Fakes replace the functions of
 * `node:timers` as well as the global ones (docs/decisions/operations.md).
 */
import * as hooks from 'node:perf_hooks'
import * as timers from 'node:timers'

/** Timers and clocks, in milliseconds. `Handle` identifies a timer. */
export interface TimeSource<Handle = unknown> {
  mono(): number
  wall(): number
  start(delayMs: number, run: () => void, keepsAlive: boolean): Handle
  stop(timer: Handle): void
  soon(run: () => void): void
}

type TimerSource<Handle> = Pick<TimeSource<Handle>, 'start' | 'stop' | 'soon'>

/** The functions that a test may have replaced. */
interface Candidates extends Pick<typeof timers, 'setTimeout' | 'clearTimeout' | 'setImmediate'> {
  readonly performance: object
  readonly Date: Pick<DateConstructor, 'now'>
}

export const realTime = findRealTime({
  setTimeout: timers.setTimeout,
  clearTimeout: timers.clearTimeout,
  setImmediate: timers.setImmediate,
  performance: hooks.performance,
  Date,
})

/** Returns a source that uses those candidates that are real, and substitutes for the others. */
export function findRealTime(candidates: Candidates): TimeSource {
  const names = ['setTimeout', 'clearTimeout', 'setImmediate'] as const
  const hasTimers = names.every(name => !isFake(candidates[name], name))
  return {
    ...(hasTimers ? plainTimers(candidates) : schedulerTimers()),
    mono: findMono(candidates.performance),
    wall: findWall(candidates.Date),
  }
}

/** Calls `run` after Node's streams have done what they have put off, as `process.nextTick` does. */
export const afterTick: (run: () => void) => void = areTicksFaked() ? realTime.soon : process.nextTick

/**
 * Returns whether `process.nextTick` is faked. Node's own sockets need it, and there is no way around that.
 */
export function areTicksFaked(): boolean {
  return isFake(process.nextTick, 'nextTick')
}

export function areImmediatesFaked(): boolean {
  return isFake(process.getBuiltinModule('node:timers').setImmediate, 'setImmediate')
}

/**
 * Loads a module of Node on which HTTP/2 rests. It keeps the `setImmediate` that it finds when it is loaded,
 * and with a fake, no response would ever end.
 */
export function loadWithRealTimers<Module>(name: 'node:http2' | 'node:tls'): Module {
  if (!areImmediatesFaked()) return process.getBuiltinModule(name) as Module
  const shared = process.getBuiltinModule('node:timers')
  const found = shared.setImmediate
  const substitute = (run: (...args: unknown[]) => void, ...args: unknown[]) =>
    realTime.soon(() => run(...args))
  Object.assign(shared, { setImmediate: substitute })
  try {
    return process.getBuiltinModule(name) as Module
  } finally {
    shared.setImmediate = found
  }
}

/** Recognizes a fake by its name, or by the property in which it keeps its clock or its calls. */
function isFake(candidate: { readonly name: string }, name: string): boolean {
  return candidate.name !== name || 'clock' in candidate || 'mock' in candidate
}

function plainTimers({ setTimeout, clearTimeout, setImmediate }: Candidates): TimerSource<NodeJS.Timeout> {
  return {
    start(delayMs, run, keepsAlive) {
      const timer = setTimeout(run, delayMs)
      return keepsAlive ? timer : timer.unref()
    },
    stop: timer => clearTimeout(timer),
    soon: run => void setImmediate(run),
  }
}

function schedulerTimers(): TimerSource<AbortController> {
  const { scheduler } = process.getBuiltinModule('node:timers/promises')
  // `node:test` hides `wait` with a property of the object. The method of the class stays as it is.
  const { wait = scheduler.wait } = Object.getPrototypeOf(scheduler) as Partial<typeof scheduler>
  return {
    start(delayMs, run, keepsAlive) {
      const timer = new AbortController()
      const options = { signal: timer.signal, ref: keepsAlive }
      wait.call(scheduler, delayMs, options).then(
        () => timer.signal.aborted || run(),
        () => {}, // the timer was stopped
      )
      return timer
    },
    stop: timer => timer.abort(),
    soon: run => void scheduler.yield().then(run),
  }
}

/**
 * Takes `now` from the class, because a spy is a property of the object. In a fake, and in Bun, it is not
 * there.
 */
function findMono(performance: object): () => number {
  const now: (() => number) | undefined = Object.getPrototypeOf(performance)?.now
  return now && !isFake(now, 'now') ? now.bind(performance) : () => process.uptime() * 1_000
}

/** Takes `Date` from a new realm if this one has a fake. A realm takes a millisecond to create. */
function findWall({ now }: Candidates['Date']): () => number {
  const isReal = !isFake(now, 'now') && String(now).includes('[native code]')
  return isReal ? now : process.getBuiltinModule('node:vm').runInNewContext('Date.now')
}

/** Returns when the process began, and for how long its event loop has been active and idle since. */
export function processTimes(): { startedAtMs: number; activeMs: number; idleMs: number } {
  // A fake `performance` reports nothing, and neither do some other runtimes.
  const { active = 0, idle = 0 } = hooks.performance.eventLoopUtilization?.() ?? {}
  return { startedAtMs, activeMs: active, idleMs: idle }
}

const startedAtMs = realTime.wall() - process.uptime() * 1_000
