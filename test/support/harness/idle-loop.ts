/**
 * Waits for `node:http2`, which defers its work with the real `setImmediate`. No test clock controls that.
 */

let observers = 0

/**
 * Like `setImmediate`, but does not make the loop busy. Otherwise two observers would wait for each other.
 */
export function observeNextTurn(run: () => void): void {
  observers++
  setImmediate(() => {
    observers--
    run()
  })
}

/** Returns whether work waits for the next turn of the event loop, including Node's own. */
export function isLoopBusy(): boolean {
  return process.getActiveResourcesInfo().filter(resource => resource === 'Immediate').length > observers
}

export async function untilLoopIsIdle(): Promise<void> {
  do await new Promise<void>(observeNextTurn)
  while (isLoopBusy())
}
