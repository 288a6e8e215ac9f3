/** Prepares each process of vitest, before it loads a test file. */
import { afterAll, expect, vi } from 'vitest'

// vitest would compare buffers one byte at a time, which takes half a second for each megabyte.
expect.addEqualityTesters([(a, b) => (Buffer.isBuffer(a) && Buffer.isBuffer(b) ? a.equals(b) : undefined)])

// The next file may run in the same process.
afterAll(() => void vi.useRealTimers())
