/** Defines the scenarios of `npm run bench -- scale`. Each one measures some rows of the table. */

/** The size of the cluster. A scenario that needs another size says so in its rows. */
export interface Size {
  readonly brokers: number
  readonly partitions: number
}

export interface Row {
  /** The measured quantity, with the size at which it was measured. */
  readonly what: string
  readonly value: number
  readonly unit: string
  /** The highest value that meets the goal. Undefined if the row has no goal. */
  readonly max?: number
}

/** Runs in a process of its own, which may call `gc()`, and ends when the promise has resolved. */
export type Scenario = (size: Size) => Promise<Row[]>

/** Returns a number with commas between its thousands, and with no more digits than mean something. */
export function figure(value: number): string {
  return value.toLocaleString('en', { maximumFractionDigits: value < 10 ? 1 : 0 })
}
