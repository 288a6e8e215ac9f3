/** Lets many callers share the runs of one operation, as group commit does for a sync. */

/**
 * Returns a function that settles with a run of `work` which began after the call. Runs never overlap, and
 * all calls during a run share the next one.
 *
 * @example
 * const syncRoot = coalesced(() => disk.syncDirectory(root))
 */
export function coalesced<T>(work: () => Promise<T>): () => Promise<T> {
  let running: Promise<unknown> | undefined
  let next: Promise<T> | undefined
  const runNext = async () => {
    await running
    next = undefined
    const result = work()
    running = result.catch(() => {})
    return result
  }
  return () => {
    next ??= runNext()
    return next
  }
}
