/**
 * Collects garbage and returns unused memory to the system when the process receives SIGUSR2. The broker
 * under attack loads this file. So a test can measure the memory that the broker really needs.
 *
 * The C library keeps freed memory if something above it is still in use. Without `malloc_trim`, the memory
 * that one attack has needed would count as a leak in all attacks that follow.
 *
 * If `HEAP_REPORTS` names a folder, the file `heap-PID` in it gets the bytes of the heap without code. V8
 * optimises more functions for hours, which would look like a leak. The file is written last, so it also
 * shows that the memory has been returned.
 */
import { dlopen } from 'node:ffi'
import { writeFileSync } from 'node:fs'
import { getHeapSpaceStatistics } from 'node:v8'
import { BroadcastChannel } from 'node:worker_threads'

/** V8 frees the memory of buffers a little later than the buffers. */
const FREEING_MS = 100

const { functions } = dlopen(null, { malloc_trim: { arguments: ['uint64'], return: 'int32' } })
const { gc } = globalThis as { gc?: (options: object) => void }
const collect = () => gc?.({ type: 'major', flavor: 'last-resort' })

// Each thread loads this file and has its own heap, but only the main thread receives signals.
const threads = new BroadcastChannel('collect-garbage').unref()
threads.onmessage = collect

process.on('SIGUSR2', () => {
  threads.postMessage('collect')
  collect()
  const spaces = getHeapSpaceStatistics().filter(space => !/code|trusted/.test(space.space_name))
  const bytes = spaces.reduce((sum, space) => sum + space.space_used_size, 0)
  setTimeout(() => {
    functions.malloc_trim(0n)
    const { HEAP_REPORTS: folder } = process.env
    if (folder) writeFileSync(`${folder}/heap-${process.pid}`, `${bytes}`)
  }, FREEING_MS)
})
