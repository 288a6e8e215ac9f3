import type { Clock } from '../../../src/base/clock.ts'
import { openMemoryEngine } from '../../../src/storage/engine/memory-engine.ts'
import type { KeyValueEngine } from '../../../src/storage/engine.ts'
import type { StateOwner } from '../../../src/storage/state/partition-state.ts'
import { StateEngine } from '../../../src/storage/state/state-engine.ts'

/**
 * Returns an engine for the state of coordinators, in memory by default. If the engine fails, the test fails
 * too. A broker would rebuild the state instead. Only the state of `owners` is kept from before.
 */
export function openStateEngine(
  clock: Clock,
  engine: KeyValueEngine = openMemoryEngine(),
  owners: readonly StateOwner[] = [],
): StateEngine {
  return new StateEngine({
    clock,
    owners: () => Promise.resolve(owners),
    open: () => Promise.resolve(engine),
    discard: () => Promise.resolve(),
    onDiscard(error) {
      throw error
    },
  })
}

/** Returns an engine in memory of which `change` replaces some methods. */
export function changedEngine(change: (memory: KeyValueEngine) => Partial<KeyValueEngine>): KeyValueEngine {
  const memory = openMemoryEngine()
  return Object.assign(Object.create(memory), {
    get: memory.get.bind(memory),
    write: memory.write.bind(memory),
    scan: memory.scan.bind(memory),
    ...change(memory),
  })
}
