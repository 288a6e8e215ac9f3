/**
 * Contains calls of the file system that several files of this folder need, and the handling of their errors.
 */

import { readSync, writeSync } from 'node:fs'
import { backoffMs } from '../backoff.ts'
import { type Clock, pause } from '../clock.ts'
import { NodeClock } from './node-clock.ts'

/** The modes of all that is created. Files are closed too, because an operator's folder may be open. */
export const OWNER_ONLY = { file: 0o600, folder: 0o700 } as const

/**
 * Largest number of bytes that are read or written with one call. Node refuses calls with more than 2^31−1
 * bytes.
 */
export const CALL_BYTES_MAX = 2 ** 30

/** The codes with which Windows refuses a call while another program has the file open. */
const IN_USE = new Set(['EPERM', 'EBUSY', 'EACCES', 'ENOTEMPTY'])
const RETRY_MS_MAX = 5_000
const BACKOFF = { minMs: 5, maxMs: 200 }

/**
 * Returns a function that makes a call which opens, renames or removes a file. On Windows, virus scanners and
 * indexers open each new file for a moment, and such calls fail meanwhile. So there, the function repeats a
 * refused call for five seconds, and then rejects with the last error. A refused call has changed nothing.
 */
export function retryingOn(platform: NodeJS.Platform, clock: Clock = new NodeClock({ keepsAlive: true })) {
  if (platform !== 'win32') return <T>(call: () => Promise<T>) => call()
  return async <T>(call: () => Promise<T>): Promise<T> => {
    const end = clock.mono() + RETRY_MS_MAX
    for (let retries = 0; ; retries++) {
      try {
        return await call()
      } catch (error) {
        if (!IN_USE.has((error as NodeJS.ErrnoException).code ?? '') || clock.mono() >= end) throw error
      }
      await pause(clock, backoffMs(retries, BACKOFF), 'file-in-use')
    }
  }
}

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
  for (let done = 0; done < bytes.length; ) {
    const length = Math.min(bytes.length - done, CALL_BYTES_MAX)
    done += writeSync(descriptor, bytes, done, length, position + done)
  }
}

/**
 * Adds the path of the file to an error that has none. Node omits the path if a call uses a file descriptor.
 * Without the path, the message would not say, for example, which disk is full.
 */
export function withPath(error: NodeJS.ErrnoException, path: string): NodeJS.ErrnoException {
  if (error.path !== undefined) return error
  error.path = path
  error.message += ` '${path}'`
  return error
}

export function closedError(path: string, operation: string): NodeJS.ErrnoException {
  const error: NodeJS.ErrnoException = new Error(`EBADF: the file is closed, ${operation} '${path}'`)
  error.code = 'EBADF'
  error.path = path
  return error
}
