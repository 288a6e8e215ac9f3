/**
 * Sends all live data of a tab in one response, because browsers open at most six connections to a host.
 *
 * The tab names the GET routes that it watches. A route with `everyMs` is sampled, and its output is sent
 * when it has changed. Any other route runs once, and all events of its stream are sent:
 *
 *     {"watch":0,"data":{…}}       an output or an event of the first watch
 *     {"watch":1,"failure":{…}}    a sampled route is tried again, a stream has ended
 *     {}                           a heartbeat
 *
 * Invariants: nothing is sampled while nobody watches, and a watch waits until its last line has been sent.
 */
import * as v from 'valibot'
import type { Clock } from '../../base/clock.ts'
import { onAbort } from '../../base/connection-fault.ts'
import { type ApiFailure, apiError, apiFailureOf } from '../api/failure.ts'
import { type ConsoleCall, route } from './route.ts'

const HEARTBEAT_MS = 3_000
/** Streams hold their connections, and health checks must still find a free one on this port. */
const STREAMS_MAX = 32

const watch = v.strictObject({
  route: v.string(),
  input: v.optional(v.unknown(), {}),
  everyMs: v.optional(v.pipe(v.number(), v.minValue(250), v.maxValue(60_000))),
})

export interface LiveLine {
  readonly watch?: number
  readonly data?: unknown
  readonly failure?: ApiFailure & { status: number }
}

class OpenStreams {
  count = 0
}

export const liveRoutes = {
  'POST /live': route({
    summary: 'Streams the changes of several GET routes as JSON lines.',
    input: v.strictObject({ watches: v.pipe(v.array(watch), v.maxLength(16)) }),
    right: 'delegated',
    isSafe: true,
    async *serve({ watches }, call) {
      const streams = call.singleton(OpenStreams)
      if (streams.count >= STREAMS_MAX)
        throw apiError(
          429,
          'TOO_MANY_REQUESTS',
          `${STREAMS_MAX} tabs are already showing live data from this broker: close one`,
        )
      streams.count++
      const ended = new AbortController()
      const signal = AbortSignal.any([call.signal, ended.signal])
      try {
        const sources = watches.map((one, index) => linesOf(index, one, { ...call, signal }))
        yield* merge([heartbeats({ ...call, signal }), ...sources])
      } finally {
        streams.count--
        ended.abort()
      }
    },
  }),
}

/** Yields heartbeats. They also give `api` its chances to check the caller's login again. */
async function* heartbeats({ host, signal }: ConsoleCall): AsyncGenerator<LiveLine> {
  while (!signal.aborted) {
    yield {}
    await sleep(host.clock, HEARTBEAT_MS, signal)
  }
}

async function* linesOf(
  index: number,
  { route, input, everyMs }: v.InferOutput<typeof watch>,
  { follow, host, signal }: ConsoleCall,
): AsyncGenerator<LiveLine> {
  let last: string | undefined
  const isNews = (line: LiveLine) => {
    const before = last
    if (everyMs !== undefined) last = JSON.stringify(line)
    return last === undefined || last !== before
  }
  do {
    try {
      for await (const data of follow(route, input, signal))
        if (isNews({ data })) yield { watch: index, data }
    } catch (error) {
      const failure = signal.aborted ? undefined : apiFailureOf(error, host)
      if (failure && isNews({ failure })) yield { watch: index, failure }
    }
    if (everyMs !== undefined) await sleep(host.clock, everyMs, signal)
  } while (everyMs !== undefined && !signal.aborted)
}

/** Yields the values of all sources as they come. A source waits until its last value has been taken. */
async function* merge<Value>(sources: readonly AsyncGenerator<Value>[]): AsyncGenerator<Value> {
  // `Promise.race` would keep one reaction for each value on every source that is silent.
  const settled: { source: AsyncGenerator<Value>; next: Promise<IteratorResult<Value>> }[] = []
  let wake = () => {}
  const ask = (source: AsyncGenerator<Value>) => {
    const next = source.next()
    const settle = () => {
      settled.push({ source, next })
      wake()
    }
    next.then(settle, settle)
  }
  try {
    sources.forEach(ask)
    for (let open = sources.length; open > 0;) {
      if (settled.length === 0) await new Promise<void>(resolve => (wake = resolve))
      const { source, next } = settled.shift()!
      const { done, value } = await next
      if (done) open--
      else {
        yield value
        ask(source)
      }
    }
  } finally {
    for (const source of sources) source.return(undefined).catch(() => {})
  }
}

/** Resolves after a time, or at once when the signal is aborted. */
export function sleep(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve()
  return new Promise(resolve => {
    const end = () => {
      timer.cancel()
      stopListening()
      resolve()
    }
    const timer = clock.after(delayMs, end, 'console')
    const stopListening = onAbort(signal, end)
  })
}
