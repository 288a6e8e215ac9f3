/** The hooks with which components read from the broker, and act on it. */
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { ApiError, changes, type GetRoute, type Input, type Output, request } from './api.ts'
import { watch } from './live.ts'
import { useStore } from './store.ts'

/** Without both fields, the query is loading. With both, the data is from before the error. */
export interface Query<Data> {
  readonly data?: Data | undefined
  readonly error?: ApiError | undefined
  /** Whether the data belongs to an earlier input, such as the filter before the last key was pressed. */
  readonly isStale?: boolean
}

/**
 * Returns the output of a route, and reads it again after each change. Without an input, it reads nothing.
 */
export function useQuery<Name extends GetRoute>(
  name: Name,
  input: Input<Name> | undefined,
): Query<Output<Name>> {
  const { key, query, onData, onError } = useResult<Output<Name>>(name, input)
  useLayoutEffect(() => {
    if (input === undefined) return
    const controller = new AbortController()
    const { signal } = controller
    request(name, input, signal).then(
      data => signal.aborted || onData(data),
      error => signal.aborted || onError(error),
    )
    return () => controller.abort()
  }, [key, useStore(changes)])
  return query
}

/** Like `useQuery`, but the broker samples the route at an interval, and sends what has changed. */
export function useLive<Name extends GetRoute>(
  route: Name,
  input: Input<Name> | undefined,
  everyMs = 2_000,
): Query<Output<Name>> {
  const { key, query, onData, onError } = useResult<Output<Name>>(route, input)
  useLayoutEffect(
    () => input && watch({ route, input: () => input, everyMs, onData, onError }),
    [key, everyMs],
  )
  return query
}

/**
 * Follows a route with an endless stream while `key` is defined, and begins again when it changes. The
 * connection may open again at any time. So `input` must return a position after the last event.
 */
export function useFeed<Name extends GetRoute>(
  route: Name,
  key: string | undefined,
  feed: { input(): Input<Name>; onEvent(event: Output<Name>): void },
): ApiError | undefined {
  const [error, onError] = useState<ApiError>()
  const latest = useRef(feed)
  latest.current = feed
  useLayoutEffect(() => {
    onError(undefined)
    if (key === undefined) return
    const onData = (event: Output<Name>) => {
      onError(undefined)
      latest.current.onEvent(event)
    }
    return watch({ route, input: () => latest.current.input(), onData, onError })
  }, [route, key])
  return error
}

/** Runs what a button asks for, and keeps its error. `run` resolves to false if it has failed. */
export function useAction() {
  const [state, setState] = useState<{ isBusy: boolean; error?: Error }>({ isBusy: false })
  async function run(action: () => unknown): Promise<boolean> {
    setState({ isBusy: true })
    try {
      await action()
      setState({ isBusy: false })
      return true
    } catch (error) {
      setState({ isBusy: false, error: error as Error })
      return false
    }
  }
  return { ...state, run }
}

function useResult<Data>(name: string, input: unknown) {
  const key = JSON.stringify([name, input])
  const [result, setResult] = useState<Query<Data> & { key?: string }>({})
  const onData = (data: Data) => setResult({ key, data })
  const onError = (error: unknown) => {
    if (!(error instanceof ApiError)) throw error
    // The last state helps during an outage. After a refusal, it must not stay on the screen.
    const keepsData = error.status === 0 || error.status >= 500
    setResult(last => ({ key, error, data: keepsData && last.key === key ? last.data : undefined }))
  }
  const ofOtherInput = input === undefined ? {} : { data: result.data, isStale: true }
  const query: Query<Data> = result.key === key ? result : ofOtherInput
  return { key, query, onData, onError }
}
