/**
 * Runs the LZ4 and Snappy decoders of `lz-blocks.wat`, which decode into memory that is used again. The
 * library that can do so accepts an LZ4 match at distance 0, which the reader of our stored batches refuses
 * (docs/decisions/event-loop.md).
 *
 *   memory: │ input │ slack │ output │ slack │
 *
 * Invariant: the decoders accept only what the libraries accept, with the same output. They explain no
 * refusal; the caller then asks the library.
 */
import { LZ_BLOCKS_WASM } from './lz-blocks-wasm.ts'
import { TRANSIENT_INPUT_BYTES, TRANSIENT_OUTPUT_BYTES } from './transient-sizes.ts'
import { instantiateWasm, WASM_PAGE_BYTES } from './wasm-modules.ts'

/** The address of the output. The input is at address 0, so its positions are also its addresses. */
export const LZ_OUTPUT_AT = TRANSIENT_INPUT_BYTES + WASM_PAGE_BYTES
const MEMORY_BYTES = LZ_OUTPUT_AT + TRANSIENT_OUTPUT_BYTES + WASM_PAGE_BYTES
export const NO_HASH = 1 << 29

/** Each decoder returns the end of its output, or 0 if the block is malformed or would pass `outEnd`. */
export interface LzBlockDecoders {
  readonly memory: Buffer
  lz4(start: number, end: number, out: number, outEnd: number): number
  snappy(start: number, end: number, out: number, outEnd: number): number
  /** Lets `lz4` hash its output from an address on, or `NO_HASH`. */
  beginHash(start: number): void
  /** Returns the merged lanes of xxHash32 for all whole stripes before `end`. */
  endHash(end: number): number
}

let decoders: LzBlockDecoders | null | undefined

/** Copies the input into the decoders' memory. Returns null if this process cannot run WebAssembly. */
export function lzDecodersFor(input: Buffer): LzBlockDecoders | null {
  if (decoders === undefined) decoders = instantiateWasm<LzBlockDecoders>(LZ_BLOCKS_WASM, MEMORY_BYTES)
  decoders?.memory.set(input)
  return decoders
}
