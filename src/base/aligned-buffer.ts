/** Allocates the memory for direct I/O, which must begin at a page boundary. */

export const PAGE_BYTES = 4 << 10

const allocate: (bytes: number, alignment: number) => Buffer = Buffer.allocUnsafeSlow

/** Bun and Deno have no parameter for the alignment. */
export const CAN_ALIGN_BUFFERS = allocate.length >= 2

/** Returns uninitialized memory. It is aligned if `CAN_ALIGN_BUFFERS` is true. */
export function allocatePages(bytes: number): Buffer {
  return allocate(bytes, PAGE_BYTES)
}
