/**
 * Measures how long a broker takes, without the time for which it and this process have waited for a
 * processor. So a busy machine does not look like a slow broker.
 */
import { readdirSync, readFileSync } from 'node:fs'

export class Stopwatch {
  readonly #pids: readonly number[]
  #at = performance.now()
  #waitedMs: number

  constructor(brokerPid: number) {
    this.#pids = [brokerPid, process.pid]
    this.#waitedMs = this.#waited()
  }

  /** Returns the time in milliseconds since the last call, or since the start. */
  lap(): number {
    const [at, waitedMs] = [performance.now(), this.#waited()]
    const ms = at - this.#at - Math.max(0, waitedMs - this.#waitedMs)
    this.#at = at
    this.#waitedMs = waitedMs
    return Math.max(0, Math.round(ms))
  }

  #waited(): number {
    return this.#pids.reduce((ms, pid) => ms + waitedMs(pid), 0)
  }
}

/**
 * Returns the total time for which threads of a process have waited for a processor. `names` selects the
 * threads besides the main one.
 */
export function waitedMs(pid: number, names = /./): number {
  let ms = 0
  for (const id of readdirSync(`/proc/${pid}/task`)) {
    try {
      const folder = `/proc/${pid}/task/${id}`
      const isWanted = id === String(pid) || names.test(readFileSync(`${folder}/comm`, 'utf8'))
      if (isWanted) ms += Number(readFileSync(`${folder}/schedstat`, 'utf8').split(' ')[1]) / 1e6
    } catch {
      // The thread has ended in the meantime.
    }
  }
  return ms
}
