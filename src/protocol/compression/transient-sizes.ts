/**
 * The bounds of `decompressTransient`. They cover the largest batches that clients send by default, and keep
 * a call within a millisecond or two. Crafted input can take ten times as long.
 */
export const TRANSIENT_INPUT_BYTES = 1088 << 10
export const TRANSIENT_OUTPUT_BYTES = 2 << 20
/** The output may be this many times the input, so that a sender pays for the event loop's time in bytes. */
export const TRANSIENT_RATIO_MAX = 64
/** A block costs a call or a set of tables, however small it is. Java's Snappy has 64 in that output. */
export const TRANSIENT_BLOCKS_MAX = 160
