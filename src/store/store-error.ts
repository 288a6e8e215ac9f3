/** The error of a store. Its code says what has happened, and its message also says what to do. */
import { CorruptionError, hasCode, LockedError, UnlockableError } from '../base/disk.ts'
import { EngineFailedError } from '../storage/engine.ts'
import { UnknownVersionError } from '../storage/sealed-file.ts'

/** The possible causes of a `StoreError`. */
export type StoreErrorCode =
  /** The store was closed before or during the call. */
  | 'CLOSED'
  /** Another process, or another store in this process, has the directory open. */
  | 'LOCKED'
  /** The directory cannot be locked, or someone removed the lock and took it over. */
  | 'UNLOCKABLE'
  /** The directory cannot be read or created. */
  | 'NO_ACCESS'
  /** The store does not exist, and the options do not allow creating it. */
  | 'MISSING'
  /** The store already exists, and `errorIfExists` is set. */
  | 'EXISTS'
  /** The directory contains another program's files, or a store with a different engine. */
  | 'OTHER_FILES'
  /** The `keys` or `values` option differs from the store's encoding, or a custom encoding is missing. */
  | 'OTHER_ENCODING'
  /** The store was opened read-only. */
  | 'READ_ONLY'
  /** A file is corrupt. Nothing in the directory was changed. */
  | 'DAMAGED'
  /** The files were written by a newer version of Loggerhead. */
  | 'NEWER_VERSION'
  /** The disk is full, and none of the batch was written. Writes succeed again once there is space. */
  | 'DISK_FULL'
  /** A read, write or sync failed. Close and reopen the store to write again. */
  | 'FAILED'

/**
 * An error from a store. Invalid arguments throw a `TypeError` or `RangeError` instead.
 *
 * @example
 * ```ts
 * import { openStore, StoreError } from 'loggerhead/store'
 *
 * try {
 *   await using prices = await openStore('data/prices', { createIfMissing: false })
 * } catch (error) {
 *   if (error instanceof StoreError && error.code === 'MISSING') console.log('there are no prices yet')
 *   else throw error
 * }
 * ```
 */
export class StoreError extends Error {
  override name = 'StoreError'
  readonly code: StoreErrorCode
  constructor(code: StoreErrorCode, message: string, options?: { cause?: unknown }) {
    super(message, options)
    this.code = code
  }
}

/** Converts an error of the engine or of the disk. Other errors, such as a `RangeError`, stay as they are. */
export function storeErrorOf(error: unknown): unknown {
  const convert = (code: StoreErrorCode, advice: string) =>
    new StoreError(code, `${(error as Error).message}: ${advice}`, { cause: error })
  if (error instanceof LockedError) return convert('LOCKED', 'close it there first')
  if (error instanceof UnlockableError) return new StoreError('UNLOCKABLE', error.message, { cause: error })
  if (error instanceof CorruptionError)
    return convert(
      'DAMAGED',
      'run `loggerhead check` to list all corruption, and restore the lost entries from a backup',
    )
  if (error instanceof UnknownVersionError) return convert('NEWER_VERSION', 'upgrade loggerhead to open it')
  if (error instanceof EngineFailedError)
    return convert('FAILED', 'reads still work; reopen the store to write again')
  if (hasCode(error, 'ENOSPC')) return convert('DISK_FULL', 'free some space, then write again')
  return error
}
