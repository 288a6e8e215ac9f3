/** Describes the machine on which a benchmark runs, and prepares its disk and page cache. */
import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { availableParallelism, cpus, release, totalmem } from 'node:os'
import { runOrThrow, sleep } from '../test/support/harness/process.ts'
import { node } from './install.ts'

const SETTLE_LOOK_MS = 250
const SETTLE_LOOKS_MAX = 40

/** Returns lines of text about the machine. `others` names the software that Loggerhead is compared with. */
export async function hostFacts(folder: string, others: string): Promise<string[]> {
  const filesystem = await runOrThrow('df', ['--output=fstype,source', folder])
  const nodeVersion = await runOrThrow(node, ['--version'])
  const busy = (await readFile('/proc/loadavg', 'utf8')).split(' ', 1)[0]
  return [
    `${availableParallelism()} × ${cpus()[0]?.model.trim()}, ${Math.round(totalmem() / 2 ** 30)} GiB, Linux ${release()}`,
    `data on ${filesystem.trim().split('\n').at(-1)!.trim().replace(/\s+/, ', ')}`,
    `Node ${nodeVersion.trim().slice(1)}; ${others}`,
    `load average before the run: ${busy}`,
  ]
}

/**
 * Returns a function that tells which percentage of the CPU time a hypervisor has given to other machines
 * since this call (`st` in top). Such a host also wakes threads late, so each wait for the disk takes longer.
 */
export function watchSteal(): () => number {
  const ticks = () => readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).slice(1).map(Number)
  const before = ticks()
  return () => {
    const spent = ticks().map((count, i) => count - before[i]!)
    return Math.round((100 * spent.at(-1)!) / spent.reduce((sum, count) => sum + count, 0))
  }
}

/** Writes all dirty pages to disk. Otherwise these writes would slow down the next measurement. */
export async function settleDisk(folder: string): Promise<void> {
  await runOrThrow('sync', ['-f', folder], { timeoutMs: 600_000 })
}

/** Waits until the cores are almost idle, so that the last run's background work does not slow the next. */
export async function settleCores(): Promise<void> {
  const idleMs = () => cpus().reduce((sum, { times }) => sum + times.idle, 0) / cpus().length
  for (let looks = 0; looks < SETTLE_LOOKS_MAX; looks++) {
    const beforeMs = idleMs()
    await sleep(SETTLE_LOOK_MS)
    if (idleMs() - beforeMs > 0.8 * SETTLE_LOOK_MS) return
  }
}
