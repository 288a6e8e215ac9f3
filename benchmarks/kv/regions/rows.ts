/** The rows about regions in the benchmark of the key-value store. They run in simulated clusters. */
import type { Finding } from '../../finding.ts'
import { idle, moreBrokers, moreRegions, transfers } from './costs.ts'
import { kills, split, watch } from './waits.ts'

export interface Sizes {
  readonly rounds: number
  /** Applies `--scale` to a number of requests, keys or regions. */
  readonly scaled: (size: number) => number
}

export type RegionRow = (sizes: Sizes) => Promise<Finding[]>

/** The rows by their names for `--rows`. */
export const REGION_ROWS: Readonly<Record<string, RegionRow>> = {
  'regions-brokers': moreBrokers,
  'regions-puts': moreRegions,
  'regions-transfers': transfers,
  'regions-split': split,
  'regions-kills': kills,
  'regions-watch': watch,
  'regions-idle': idle,
}
