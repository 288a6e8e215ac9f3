/**
 * Keeps the rows of the page: the hits of a search, and before them what a live tail has added.
 *
 * Invariant: the number of rows is bounded, however long the tail runs. It drops the oldest.
 */
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { ApiError, changes, stream } from '../../data/api.ts'
import { useFeed } from '../../data/hooks.ts'
import { useStore } from '../../data/store.ts'
import type { Progress, RecordsView, Shown } from './view.ts'

const LIVE_ROWS_MAX = 200
const ROWS_MAX = 500

interface State {
  readonly rows: readonly Shown[]
  /** The progress of the last page, and the sums of the pages before it. */
  readonly progress?: Progress
  readonly before?: Pick<Progress, 'scanned' | 'bytes'>
  readonly isRunning: boolean
  readonly error?: ApiError
  /** The last news of the tail, and the sum of what it has skipped. */
  readonly tail?: Progress
  readonly skipped: number
  /** Whether the tail has dropped the rows after which the search would go on. */
  readonly hasDropped?: boolean
}

export type Records = ReturnType<typeof useRecords>

const FRESH: State = { rows: [], isRunning: true, skipped: 0 }

export function useRecords(view: RecordsView) {
  const [state, setState] = useState(FRESH)
  const running = useRef<AbortController>(undefined)
  const input = { ...view.selection, ...view.origin, ...view.display }

  async function readPage(cursor: number[] = []) {
    running.current?.abort()
    running.current = new AbortController()
    const { signal } = running.current
    const update = (change: (last: State) => Partial<State>) =>
      signal.aborted || setState(last => ({ ...last, ...change(last) }))
    update(({ progress, before }) => ({
      isRunning: true,
      error: undefined,
      before: sumOf(before, progress),
      progress: progress && { ...progress, scanned: 0, bytes: 0 },
    }))
    let found: Shown[] = []
    try {
      for await (const { record, progress } of stream('POST /records/search', { ...input, cursor }, signal)) {
        if (record) found.push(record)
        else {
          // Rows and cursor change together, so that a search that was stopped can go on.
          const added = found
          found = []
          update(({ rows, tail }) => ({
            rows: [...rows, ...added].slice(-ROWS_MAX),
            progress,
            tail: tail ?? progress,
          }))
        }
      }
      update(() => ({ isRunning: false }))
    } catch (error) {
      if (!(error instanceof ApiError)) throw error
      update(() => ({ isRunning: false, error }))
    }
  }

  function restart() {
    setState(FRESH)
    void readPage()
  }

  function stop() {
    running.current?.abort()
    setState(last => ({ ...last, isRunning: false }))
  }

  // A search may have taken minutes, so only a plain list is read again after a change.
  const changeCount = useStore(changes)
  useLayoutEffect(() => {
    restart()
    return () => running.current?.abort()
  }, [JSON.stringify(input), view.isSearch || view.origin.from !== 'newest' || changeCount])
  const tailError = useTail(view, state.tail, setState)
  const total = sumOf(state.before, state.progress)
  return { ...state, ...total, tailError, restart, stop, readMore: () => readPage(state.progress?.cursor) }
}

/** Follows the topic from the last news on. The first cursor of a search is at the end of the topic. */
function useTail(
  view: RecordsView,
  last: Progress | undefined,
  setState: (change: (last: State) => State) => void,
) {
  const arrived = useRef<Shown[]>([])
  const input = { ...view.selection, ...view.display }
  return useFeed('GET /records/tail', view.isLive && last ? JSON.stringify(input) : undefined, {
    input() {
      arrived.current = []
      return { ...input, cursor: last?.cursor }
    },
    onEvent({ record, progress }) {
      if (record) return void arrived.current.unshift(record)
      const added = arrived.current.splice(0)
      setState(state => {
        const rows = [...added, ...state.rows]
        const isFull = added.length > 0 && rows.length > LIVE_ROWS_MAX
        const news = { tail: progress, skipped: state.skipped + progress.remaining }
        return {
          ...state,
          ...news,
          rows: isFull ? rows.slice(0, LIVE_ROWS_MAX) : rows,
          hasDropped: state.hasDropped || isFull,
        }
      })
    },
  })
}

function sumOf(a: State['before'], b: State['before']) {
  return { scanned: (a?.scanned ?? 0) + (b?.scanned ?? 0), bytes: (a?.bytes ?? 0) + (b?.bytes ?? 0) }
}
