/**
 * Reads and writes whole ranges of a file, although one system call may transfer fewer bytes. The loader of
 * the build uses this file at every start, so it imports nothing else.
 */
import { readSync, writeSync } from 'node:fs'

/**
 * Largest number of bytes that are read or written with one call. Node refuses calls with more than 2^31−1
 * bytes.
 */
export const CALL_BYTES_MAX = 2 ** 30

/**
 * Reads synchronously, which blocks the thread. Returns the number of bytes read, which is smaller than the
 * length of `into` only at the end of the file.
 */
export function readBlocking(descriptor: number, position: number, into: Uint8Array): number {
  let done = 0
  while (done < into.length) {
    const length = Math.min(into.length - done, CALL_BYTES_MAX)
    const count = readSync(descriptor, into, done, length, position + done)
    if (count === 0) break
    done += count
  }
  return done
}

/** Writes all bytes synchronously, which blocks the thread. */
export function writeBlocking(descriptor: number, position: number, bytes: Uint8Array): void {
  for (let done = 0; done < bytes.length;) {
    const length = Math.min(bytes.length - done, CALL_BYTES_MAX)
    done += writeSync(descriptor, bytes, done, length, position + done)
  }
}
