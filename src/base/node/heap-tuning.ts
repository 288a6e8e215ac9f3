/**
 * Tunes V8's garbage collector for the calls of `node:http2` (docs/decisions/event-loop.md).
 *
 * Invariants:
 * - The flags apply to the whole process, so only its owner may set them.
 * - V8 reads both anew for each decision, which is why they may change while it runs.
 * - The heap grows by no larger factor than V8 itself may choose.
 */

/** From about this limit on, V8 lets a heap grow to four times its live size, and otherwise only to twice. */
const LARGE_HEAP_BYTES = 2 ** 31

export function tuneHeapForHttp2(): void {
  const v8 = process.getBuiltinModule('node:v8')
  // After a burst, V8 takes streams for long-lived. In the old generation, dead ones keep their calls alive.
  v8.setFlagsFromString('--no-allocation-site-pretenuring')
  // V8 weighs only the CPU time of full collections, and would run one every few seconds on a small heap.
  if (v8.getHeapStatistics().heap_size_limit >= LARGE_HEAP_BYTES)
    v8.setFlagsFromString('--heap-growing-percent=200')
}
