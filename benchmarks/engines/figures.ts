/** Collects measurements, and computes figures such as rates and amplification from them. */
import type { Contender } from './stores/index.ts'
import { ENTRY_BYTES } from './work/entries.ts'
import type { Measured } from './work/work.ts'
import type { Workload } from './workloads.ts'

/** A measurement, with the number of keys that were in the store at the end. */
interface Sample extends Measured {
  keys: number
}

interface Kind {
  unit: string
  /**
   * Computes the figure, such as the entries per second, from a sample. Returns undefined if the workload
   * does not measure this figure.
   */
  of(sample: Sample): number | undefined
}

const MIB = 2 ** 20
const share = (bytes: number, entries: number) =>
  entries === 0 ? undefined : bytes / (entries * ENTRY_BYTES)

export const kinds = {
  rate: { unit: 'entries/s', of: ({ reads, writes, seconds }) => (reads + writes) / seconds },
  cpu: { unit: 'µs/entry', of: ({ reads, writes, cpuSeconds }) => (cpuSeconds * 1e6) / (reads + writes) },
  /**
   * Bytes read from files for each byte of data that the workload reads. For workloads that only write, it is
   * the number of bytes read from files for each byte of data that they write.
   */
  readAmplification: { unit: '×', of: ({ readBytes, reads, writes }) => share(readBytes, reads || writes) },
  writeAmplification: { unit: '×', of: ({ writtenBytes, writes }) => share(writtenBytes, writes) },
  spaceAmplification: { unit: '×', of: ({ diskBytes, keys }) => share(diskBytes, keys) },
  /** The bytes that cold workloads read from the disk. Unlike the amplification, they include memory maps. */
  fromDisk: { unit: 'MiB', of: ({ coldBytes }) => coldBytes && coldBytes / MIB },
  pauseP999: { unit: 'ms', of: ({ pauses }) => pauses?.p999Ms },
  pauseMax: { unit: 'ms', of: ({ pauses }) => pauses?.maxMs },
  busy: { unit: 'ms', of: ({ pauses }) => pauses?.busyMs },
  resident: { unit: 'MiB', of: ({ residentBytesMax }) => residentBytesMax / MIB },
} as const satisfies Record<string, Kind>

export type KindOfFigure = keyof typeof kinds

export class Figures {
  readonly #samples = new Map<string, Sample[]>()

  add(workload: Workload, contender: Contender, measured: Measured, keys: number): void {
    const name = `${workload.id} ${contender}`
    const alive = workload.store === 'filled' ? keys : Math.min(measured.writes, keys)
    const samples = this.#samples.get(name) ?? []
    samples.push({ ...measured, keys: alive })
    this.#samples.set(name, samples)
  }

  /** Returns the figure of each round, or an empty array if the figure was not measured. */
  of(workload: string, contender: Contender, kind: KindOfFigure): number[] {
    const samples = this.#samples.get(`${workload} ${contender}`) ?? []
    return samples.map(kinds[kind].of).filter(value => value !== undefined)
  }
}
