/**
 * Measures the real CPU time of the turns of simulated processes, so that their clocks can charge it.
 *
 * A turn is one callback with all promises that it resolves. Time in which the machine runs other programs
 * does not count. The collection of garbage does, although all simulated processes share one heap.
 */

/** After a longer step of the real time, the meter asks the system whether this program has run in it. */
const TRUSTED_MS = 0.5

/** The real clocks, in milliseconds. */
export interface RealClocks {
  mono(): number
  cpu(): number
}

const realClocks: RealClocks = {
  mono: () => performance.now(),
  cpu() {
    const { user, system } = process.cpuUsage()
    return (user + system) / 1_000
  },
}

export class CpuMeter {
  readonly #clocks: RealClocks
  #charge: ((ms: number) => void) | undefined
  #slowdown = 1
  #beganAt = 0
  #cpuBefore = 0
  #ms = 0

  constructor(clocks = realClocks) {
    this.#clocks = clocks
  }

  /** The time that the present turn has taken so far. It never decreases, and is 0 between two turns. */
  get elapsedMs(): number {
    if (!this.#charge) return 0
    const ms = this.#clocks.mono() - this.#beganAt
    const isTrusted = ms - this.#ms <= TRUSTED_MS
    this.#ms = Math.max(this.#ms, isTrusted ? ms : Math.min(ms, this.#clocks.cpu() - this.#cpuBefore))
    if (!isTrusted) this.#beganAt += ms - this.#ms
    return this.#ms * this.#slowdown
  }

  /** Begins a turn. `charge` gets its time, multiplied by `slowdown`, when it has ended. */
  begin(slowdown: number, charge: (ms: number) => void): void {
    this.#charge = charge
    this.#slowdown = slowdown
    this.#ms = 0
    this.#cpuBefore = this.#clocks.cpu()
    this.#beganAt = this.#clocks.mono()
  }

  end(): void {
    this.#charge?.(this.elapsedMs)
    this.#charge = undefined
  }
}
