/**
 * Runs the simulation with a truncated file as its only fault.
 *
 * @module-tag system
 */
import { test } from 'vitest'
import { ClusterRun } from './cluster-run.ts'

/** With this seed, a journal is truncated while another node is behind. */
const SEED = 9

test('three brokers lose nothing if a file is truncated, and the good copy comes back last', () => {
  const fault = { kind: 'truncated file', at: 0, forMs: 500, node: 2, other: 3 } as const
  return new ClusterRun(SEED, { only: 'records', faults: [fault] }).play()
})
