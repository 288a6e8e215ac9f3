/**
 * Keeps the one stream of this tab, which has all that its components watch; see `console/live` in the
 * broker. The stream opens again when the watches change or the connection breaks, and is closed while the
 * tab is hidden.
 */
import { ApiError, changes, DISCONNECTED, errorOf, stream } from './api.ts'
import { Store } from './store.ts'

export interface Watch {
  readonly route: string
  /** Called whenever the stream opens, so that a feed can go on after its last event. */
  input(): unknown
  readonly everyMs?: number | undefined
  onData(data: unknown): void
  onError(error: ApiError): void
}

const RETRY_MS = 1_000
/** A frozen broker keeps its connections. It is recognized by its missing heartbeats. */
const SILENCE_MS = 8_000

/** The reason why live data does not arrive. */
export const interruption = new Store<ApiError | undefined>(undefined)

const watches = new Set<Watch>()
let current: AbortController | undefined
let timer: ReturnType<typeof setTimeout> | undefined

/** Returns the function that ends the watch. */
export function watch(one: Watch): () => void {
  watches.add(one)
  reopen()
  return () => {
    watches.delete(one)
    reopen()
  }
}

function reopen(delayMs = 0): void {
  current?.abort()
  clearTimeout(timer)
  if (!document.hidden && watches.size > 0) timer = setTimeout(follow, delayMs)
}

async function follow(): Promise<void> {
  const controller = new AbortController()
  current = controller
  const sent = [...watches]
  const fail = (error: ApiError) => {
    if (controller.signal.aborted) return
    interruption.value = error
    for (const one of sent) one.onError(error)
    reopen(RETRY_MS)
  }
  const expectLine = () => {
    clearTimeout(timer)
    timer = setTimeout(fail, SILENCE_MS, DISCONNECTED)
  }
  expectLine()
  const input = { watches: sent.map(({ route, input, everyMs }) => ({ route, input: input(), everyMs })) }
  try {
    for await (const { watch, data, failure } of stream('POST /live', input, controller.signal)) {
      if (controller.signal.aborted) return
      expectLine()
      interruption.value = undefined
      if (failure) sent[watch!]!.onError(errorOf(failure))
      else if (watch !== undefined) sent[watch]!.onData(data)
    }
    fail(DISCONNECTED)
  } catch (error) {
    if (!(error instanceof ApiError)) throw error
    fail(error)
  }
}

document.addEventListener('visibilitychange', () => reopen())
changes.subscribe(() => reopen())
