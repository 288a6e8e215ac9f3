/** The tasks that a run sends to its processes, and the results that they return. */
import type { Contender } from '../stores/index.ts'

export interface Fill {
  do: 'fill'
  order: 'sequential' | 'random'
  batch: number
  durable: boolean
}

/** Concurrent writers. Each writer puts one durable entry after another. */
export interface Writers {
  do: 'writers'
  count: number
}

export interface Read {
  do: 'read'
  /** Whether to read keys that exist. Otherwise the workload reads absent keys. */
  present: boolean
  /**
   * Whether the caches are filled before the measurement. Otherwise no data is in memory, and each key is
   * read only once.
   */
  hot: boolean
  /** The number of keys in the store, if it does not depend on the form of the run. */
  keys?: number
}

export interface Scan {
  do: 'scan'
  reverse: boolean
  hot: boolean
}

/** Four reads for each write, with filled caches. */
export interface Mixed {
  do: 'mixed'
}

/** Measures how long the event loop is blocked while writers yield after each batch, as in a server. */
export interface Pauses {
  do: 'pauses'
}

/** Writes and reads with small caches, to measure the resident memory. */
export interface Memory {
  do: 'memory'
  order: Fill['order']
}

export type Work = Fill | Writers | Read | Scan | Mixed | Pauses | Memory

export interface Task {
  contender: Contender
  folder: string
  work: Work
  /**
   * The number of keys in the store. If the store is new, the workload writes at most this number of
   * different keys.
   */
  keys: number
  /**
   * The duration, in seconds, of workloads that would not end by themselves. All other workloads end after
   * `secondsMax` seconds at the latest.
   */
  seconds: number
  secondsMax: number
  cacheBytes: number
}

export interface Outcome {
  seconds: number
  reads: number
  writes: number
  /**
   * Pauses of the event loop in milliseconds: the 99.9th percentile, the longest pause, and the CPU time of
   * the longest turn (`busyMs`). Other processes hardly affect `busyMs`.
   */
  pauses?: { p999Ms: number; maxMs: number; busyMs: number }
}

/**
 * A callback that a workload calls after it has filled the caches. The measurement begins when the callback's
 * promise resolves.
 */
export type Begin = () => Promise<void>

export interface Measured extends Outcome {
  /** CPU time of all threads, from the end of the warm-up to the last result. */
  cpuSeconds: number
  /**
   * Bytes that system calls have read since the warm-up, including the background work after the last result.
   */
  readBytes: number
  /**
   * Bytes that system calls have written since the warm-up, including the background work after the last
   * result.
   */
  writtenBytes: number
  /** Bytes that a cold workload has read from the disk, also through memory maps and by reading ahead. */
  coldBytes?: number
  /** The disk space that the store's files occupy at the end. */
  diskBytes: number
  residentBytesMax: number
}
