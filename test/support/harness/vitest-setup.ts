/** Prepares each process of vitest, before it loads a test file. */
import { enableCompileCache, flushCompileCache } from 'node:module'
import { afterAll, expect, vi } from 'vitest'

// Many files have a process of their own, and each would remove the types from the same sources again.
// vitest kills its processes, so Node would not write the cache by itself.
enableCompileCache()
afterAll(() => flushCompileCache())

// vitest would compare buffers one byte at a time, which takes half a second for each megabyte.
expect.addEqualityTesters([(a, b) => (Buffer.isBuffer(a) && Buffer.isBuffer(b) ? a.equals(b) : undefined)])

// The next file may run in the same process.
afterAll(() => void vi.useRealTimers())
