/** Lets a fetch request wait for new records (long polling). */

import type { Clock, Timer } from '../../base/clock.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { ClientSession } from '../requests/session.ts'
import { MissingBytes } from './missing-bytes.ts'

/** The time for which the first partition that has arrived from the bucket waits for the others. */
const LINGER_MS = 50

/**
 * Resolves with `moved` when one of the partitions gets new records, with `timeout` after `waitMs`
 * milliseconds, and with `closed` when the connection closes. If several partitions get records in the same
 * turn of the event loop, the promise resolves once, after that turn.
 *
 * `partitions` maps each partition to the high watermark that the caller has already seen. If a high
 * watermark has risen since then, the promise resolves with `moved` immediately.
 *
 * `loads` are those of the partitions that wait for the bucket. Their end counts as new records.
 * Appends end the wait only when they may amount to `missingBytes`.
 */
export function waitForAppend(
  partitions: ReadonlyMap<Partition, number>,
  waitMs: number,
  session: ClientSession,
  clock: Clock,
  loads: readonly Promise<void>[] = [],
  missingBytes = 1,
): Promise<'moved' | 'timeout' | 'closed'> {
  if (session.isClosed) return Promise.resolve('closed')
  for (const [partition, seen] of partitions) {
    if (partition.highWatermark > seen) return Promise.resolve('moved')
  }
  return new Promise(resolve => {
    const watched = [...partitions.keys()]
    let isOver = false
    let loaded = 0
    let linger: Timer | undefined
    const end = (why: 'moved' | 'timeout' | 'closed') => {
      if (isOver) return
      isOver = true
      timer.cancel()
      linger?.cancel()
      stopListening()
      for (const partition of watched) partition.unwatch(onChange)
      if (why === 'moved') clock.soon(() => resolve(why))
      else resolve(why)
    }
    const wake = () => end('moved')
    const missing = missingBytes > 1 ? new MissingBytes(missingBytes, watched) : undefined
    const onChange = missing ? (partition: Partition) => missing.mayBeEnough(partition) && wake() : wake
    const timer = clock.after(waitMs, () => end('timeout'), 'fetch-wait')
    const stopListening = session.onClose(() => end('closed'))
    for (const partition of watched) partition.watch(onChange)
    const onLoaded = () => {
      if (++loaded === loads.length) wake()
      else if (!isOver) linger ??= clock.after(LINGER_MS, wake, 'fetch-linger')
    }
    for (const load of loads) void load.then(onLoaded)
  })
}
