import type { Store } from '../stores/store.ts'
import { keyOf, scattered } from './entries.ts'
import type { Begin, Outcome, Read, Scan, Task } from './work.ts'

/**
 * The number of keys that hot reads use again and again. The keys are created before the measurement begins.
 */
const SAMPLE = 50_000
/**
 * The number of keys for cold reads. The number is small because each read through a memory map also loads
 * neighbouring pages. After many reads, most of the file would be in memory.
 */
export const COLD_SAMPLE = 2_000
/** The number of reads between two checks of the time limit. */
const SLICE = 200
/**
 * To fill the caches, one key in eight is read. Every block and page contains more than eight entries, so all
 * of them are loaded.
 */
const ENTRIES_BETWEEN = 8
const WARM_UP_AT_ONCE = 64
const WARM_UP_MS = 300
/**
 * The maximum number of keys for hot workloads. In a larger store, these workloads use only the first keys,
 * so that all their data fits into the caches.
 */
export const HOT_KEYS_MAX = 1_000_000

export async function read(store: Store, work: Read, task: Task, begin: Begin): Promise<Outcome> {
  const { seconds } = task
  const keys = work.hot ? Math.min(task.keys, HOT_KEYS_MAX) : task.keys
  const numberAt = scattered(keys)
  const sample = Array.from({ length: Math.min(work.hot ? SAMPLE : COLD_SAMPLE, keys) }, (_, i) =>
    keyOf(numberAt(i), work.present),
  )
  if (work.hot) {
    await fillCaches(store, keys)
    await readFor(store, sample, work.present, WARM_UP_MS)
  }
  await begin()
  const began = performance.now()
  const reads = await readFor(store, sample, work.present, seconds * 1_000, !work.hot)
  return { seconds: (performance.now() - began) / 1_000, reads, writes: 0 }
}

/** Fills the caches with every block that contains one of the first `keys` keys. */
export async function fillCaches(store: Store, keys: number): Promise<void> {
  for (let number = 0; number < keys; number += ENTRIES_BETWEEN * WARM_UP_AT_ONCE) {
    const reads = Array.from({ length: WARM_UP_AT_ONCE }, (_, i) =>
      store.read(keyOf(Math.min(number + i * ENTRIES_BETWEEN, keys - 1))),
    )
    await Promise.all(reads)
  }
}

async function readFor(
  store: Store,
  sample: readonly Buffer[],
  present: boolean,
  ms: number,
  once = false,
): Promise<number> {
  const deadline = performance.now() + ms
  let reads = 0
  for (let at = 0; performance.now() < deadline; at += SLICE) {
    if (at >= sample.length) {
      if (once) break
      at = 0
    }
    const end = Math.min(at + SLICE, sample.length)
    for (let i = at; i < end; i++) {
      const pending = store.read(sample[i]!)
      const value = pending instanceof Promise ? await pending : pending
      if ((value !== undefined) !== present)
        throw new Error(`${sample[i]} is ${present ? 'missing' : 'there'}`)
    }
    reads += end - at
  }
  return reads
}

export async function scan(store: Store, work: Scan, task: Task, begin: Begin): Promise<Outcome> {
  const limit = Math.min(task.keys, HOT_KEYS_MAX)
  if (work.hot) await store.scan(work.reverse, limit)
  await begin()
  const began = performance.now()
  const deadline = began + task.seconds * 1_000
  let reads = 0
  do {
    const seen = await store.scan(work.reverse, limit)
    if (seen !== limit) throw new Error(`a scan returned ${seen} of ${limit} entries`)
    reads += seen
  } while (work.hot && performance.now() < deadline)
  return { seconds: (performance.now() - began) / 1_000, reads, writes: 0 }
}
