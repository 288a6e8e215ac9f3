/**
 * Implements `HostProcess` with functions of Node and the files in Linux's /proc.
 *
 * Measuring the delay of the event loop has a small cost, so the measurement begins with the first call of
 * `usage`. All brokers in the process share the measurement. Each call returns the delay since the previous
 * call, as Prometheus' client for Node does. Otherwise the maximum would never decrease.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { hostname, networkInterfaces, totalmem } from 'node:os'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import type { HostProcess, ProcessUsage } from '../host-process.ts'
import { processTimes } from './time/real-time.ts'

const SAMPLE_MS = 20
const NANOSECONDS = 1e9

type IntervalHistogram = ReturnType<typeof monitorEventLoopDelay>

let loopDelay: IntervalHistogram | undefined

export class NodeHostProcess implements HostProcess {
  #heapBytesMax: number | undefined
  #memoryBytesMax: number | undefined

  get machineName(): string {
    return hostname()
  }

  get openFilesMax(): number | undefined {
    return numberIn(readText('/proc/self/limits'), /^Max open files\s+(\d+)/m)
  }

  get heapBytesMax(): number {
    // A start does not need this module.
    this.#heapBytesMax ??= process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit
    return this.#heapBytesMax
  }

  get memoryBytesMax(): number {
    // Zero means that the size is unknown. Other runtimes may lack the first function.
    this.#memoryBytesMax ??= Math.min(process.constrainedMemory?.() || Infinity, totalmem() || Infinity)
    return this.#memoryBytesMax
  }

  ipAddresses(): string[] {
    try {
      return Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address))
    } catch {
      return [] // a sandbox may forbid the question
    }
  }

  loopTimes(): { activeMs: number; idleMs: number } {
    return processTimes()
  }

  usage(): ProcessUsage {
    if (!loopDelay) {
      loopDelay = monitorEventLoopDelay({ resolution: SAMPLE_MS })
      loopDelay.enable()
    }
    const memory = process.memoryUsage()
    const cpu = process.cpuUsage()
    const times = processTimes()
    const io = readText('/proc/self/io')
    const delay = delayOf(loopDelay)
    loopDelay.reset()
    return {
      nodeVersion: process.version,
      startedAtSeconds: times.startedAtMs / 1_000,
      userSeconds: cpu.user / 1e6,
      systemSeconds: cpu.system / 1e6,
      residentBytes: memory.rss,
      heapUsedBytes: memory.heapUsed,
      heapTotalBytes: memory.heapTotal,
      externalBytes: memory.external,
      loopActiveMs: times.activeMs,
      loopIdleMs: times.idleMs,
      loopDelay: delay,
      openFiles: countFiles('/proc/self/fd'),
      openFilesMax: this.openFilesMax,
      diskReadBytes: numberIn(io, /^read_bytes: (\d+)/m),
      diskWrittenBytes: numberIn(io, /^write_bytes: (\d+)/m),
    }
  }
}

/**
 * Returns the delay of the event loop, in seconds. Node's histogram contains the time between two runs of a
 * timer. This time includes the interval of the timer, which is therefore subtracted.
 */
function delayOf(histogram: IntervalHistogram): ProcessUsage['loopDelay'] {
  const seconds = (nanoseconds: number) =>
    Number.isFinite(nanoseconds) ? Math.max(0, nanoseconds / NANOSECONDS - SAMPLE_MS / 1_000) : 0
  if (histogram.count === 0) return { meanSeconds: 0, p99Seconds: 0, maxSeconds: 0 }
  return {
    meanSeconds: seconds(histogram.mean),
    p99Seconds: seconds(histogram.percentile(99)),
    maxSeconds: seconds(histogram.max),
  }
}

function countFiles(path: string): number | undefined {
  try {
    return readdirSync(path).length
  } catch {
    return undefined
  }
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

function numberIn(text: string, pattern: RegExp): number | undefined {
  const [, digits] = pattern.exec(text) ?? []
  return digits === undefined ? undefined : Number(digits)
}
