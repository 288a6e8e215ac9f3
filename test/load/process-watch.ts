/**
 * Measures a process from outside, several times a second: resident memory, file descriptors and processor
 * time.
 */
import { readdirSync, readFileSync } from 'node:fs'
import { growthPerMinute, type Point, percentile } from '../support/checkers/trend.ts'

const EVERY_MS = 200
const MIB = 1 << 20
const PAGE_BYTES = 4_096
/** The unit of processor times in `/proc` (USER_HZ). It is 1/100 of a second for all programs on Linux. */
const TICKS_PER_SECOND = 100

export class ProcessWatch {
  readonly #pid: number
  readonly #limitMiB: number
  readonly #timer: NodeJS.Timeout
  #memory: Point[] = []
  #descriptors: Point[] = []

  /** Kills the process if it uses more memory than `limitMiB`, to protect the machine. */
  constructor(pid: number, limitMiB = 6_000) {
    this.#pid = pid
    this.#limitMiB = limitMiB
    this.#timer = setInterval(() => this.#look(), EVERY_MS)
  }

  /** Discards the measurements so far. */
  restart(): void {
    this.#memory = []
    this.#descriptors = []
    this.#look()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** The median of the resident memory, in MiB. */
  get memoryMiB(): number {
    return percentile(valuesOf(this.#memory), 0.5)
  }

  get memoryPeakMiB(): number {
    return percentile(valuesOf(this.#memory), 1)
  }

  get memoryEndMiB(): number {
    return this.#memory.at(-1)?.value ?? 0
  }

  /** The growth of the resident memory, in MiB per minute. */
  get memoryGrowth(): number {
    return growthPerMinute(this.#memory)
  }

  get descriptorsPeak(): number {
    return percentile(valuesOf(this.#descriptors), 1)
  }

  /** The growth of the number of file descriptors, per minute. */
  get descriptorGrowth(): number {
    return growthPerMinute(this.#descriptors)
  }

  /** The processor time that the process has used since its start. */
  get cpuSeconds(): number {
    const text = readFileSync(`/proc/${this.#pid}/stat`, 'utf8')
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
    return (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND
  }

  #look(): void {
    try {
      const pages = Number(readFileSync(`/proc/${this.#pid}/statm`, 'utf8').split(' ')[1])
      const at = performance.now()
      const value = (pages * PAGE_BYTES) / MIB
      this.#memory.push({ at, value })
      this.#descriptors.push({ at, value: readdirSync(`/proc/${this.#pid}/fd`).length })
      if (value > this.#limitMiB) process.kill(this.#pid, 'SIGKILL')
    } catch {
      // The process has ended. The test that started it will notice this.
    }
  }
}

const valuesOf = (points: readonly Point[]) => points.map(({ value }) => value)
