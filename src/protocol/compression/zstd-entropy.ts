/**
 * Runs `zstd-entropy.wat`, which finds faults in zstd blocks that libzstd overlooks, but on which the decoder
 * of Go clients fails. Above all, libzstd does not check that a Huffman stream ends with its last literal.
 * Also finds the blocks that older versions of libzstd refuse, such as the one in librdkafka 2.3.
 *
 * A broker that cannot run WebAssembly recompresses produced batches instead
 * (docs/decisions/kafka-protocol.md).
 */

import { KafkaError } from '../errors.ts'
import { instantiateWasm, type WasmInstance } from './wasm-modules.ts'
import { ZSTD_ENTROPY_WASM } from './zstd-entropy-wasm.ts'

export const ZSTD_BLOCK_BYTES_MAX = 128 << 10
const BLOCK_BYTES_MIN = 3
const HUFFMAN_TABLE_BYTES = 2 << 10
const BLOCK_AT = 48 << 10
const FAULTS = [
  'a stream of Huffman codes or weights does not end with its last symbol',
  'a Huffman code has more than 11 bits',
  'an FSE table is too short, or has too few or too many symbols',
  'a sequence count of zero is encoded in two bytes',
]

let loaded: WasmInstance<{ checkBlock(start: number, end: number): void }> | null | undefined

function loadChecker() {
  if (loaded === undefined) {
    const refuse = (fault: number) => refuseZstd(FAULTS[fault]!)
    loaded = instantiateWasm(ZSTD_ENTROPY_WASM, BLOCK_AT + ZSTD_BLOCK_BYTES_MAX + 8, { refuse })
  }
  return loaded
}

/** If this returns false, `requirePortableZstdBlock` checks only the size of a block. */
export function canCheckZstdBlocks(): boolean {
  return loadChecker() !== null
}

/**
 * Throws INVALID_RECORD for such a fault in a compressed block that libzstd has accepted. Pass the blocks of
 * a frame in their order, because each may reuse the last Huffman table.
 */
export function requirePortableZstdBlock(bytes: Buffer, start: number, end: number): void {
  if (end - start < BLOCK_BYTES_MIN || end - start >= ZSTD_BLOCK_BYTES_MAX)
    refuseZstd(`a compressed block has ${end - start} bytes`)
  const checker = loadChecker()
  if (!checker) return
  bytes.copy(checker.memory, BLOCK_AT, start, end)
  checker.checkBlock(BLOCK_AT, BLOCK_AT + end - start)
}

/** Returns a function that restores the shared Huffman table, for a caller that pauses between two blocks. */
export function saveHuffmanTable(): () => void {
  const saved = Buffer.alloc(HUFFMAN_TABLE_BYTES)
  loaded?.memory.copy(saved)
  return () => loaded?.memory.set(saved)
}

export function refuseZstd(reason: string): never {
  throw new KafkaError('INVALID_RECORD', `zstd: ${reason}`)
}
