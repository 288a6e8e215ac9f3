/**
 * The loads for programs that measure only Loggerhead: the CPU profiler and the comparison of two commits.
 */
import type { Mode, Shape } from './load.ts'

export const loads: Record<string, { mode: Mode; shape: Shape }> = {
  small: { mode: 'produce', shape: { connections: 20, records: 1, bytes: 100 } },
  wide: {
    mode: 'produce',
    shape: { connections: 100, partitions: 100, records: 1, bytes: 100, 'in-flight': 1 },
  },
  batches: { mode: 'produce', shape: { records: 100, bytes: 100 } },
  bulk: { mode: 'produce', shape: { records: 1_000, bytes: 1_000, 'bytes-max': 6e9 } },
  fetch: { mode: 'fetch', shape: { records: 100, bytes: 1_000 } },
  tail: { mode: 'fetch', shape: { records: 100, bytes: 1_000, tail: 16 * 2 ** 20 } },
  classic: { mode: 'commits', shape: { connections: 20 } },
}

/** Returns the loads with these names, in the same order. Throws if a name is unknown. */
export function chooseLoads(names: readonly string[]): { name: string; mode: Mode; shape: Shape }[] {
  return names.map(name => {
    const load = loads[name]
    if (!load) throw new Error(`no load ${name}: ${Object.keys(loads).join(', ')}`)
    return { name, ...load }
  })
}
