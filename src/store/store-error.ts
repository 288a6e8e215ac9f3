/** The error of a store. Its code says what has happened, and its message also says what to do. */
import { CorruptionError, hasCode, LockedError, UnlockableError } from '../base/disk.ts'
import { EngineFailedError } from '../storage/engine.ts'
import { UnknownVersionError } from '../storage/sealed-file.ts'

/** The causes of a `StoreError`. */
export type StoreErrorCode =
  /** The store was closed before or during the call. */
  | 'CLOSED'
  /** Another process or another store in this process has the folder open. */
  | 'LOCKED'
  /** The folder cannot be locked, or somebody has removed its lock and locked it again. */
  | 'UNLOCKABLE'
  /** The folder cannot be read or created. */
  | 'NO_ACCESS'
  /** There is no store in the folder, and none may be created. */
  | 'MISSING'
  /** There is a store in the folder, although there must not be one. */
  | 'EXISTS'
  /** The folder has files of another program, or a store with another engine. */
  | 'OTHER_FILES'
  /** The store was opened only for reading. */
  | 'READ_ONLY'
  /** A file is damaged. Nothing in the folder was changed. */
  | 'DAMAGED'
  /** A newer version of Loggerhead has written the files. */
  | 'NEWER_VERSION'
  /** The disk is full. Nothing of the batch was written. Writes succeed again when there is space. */
  | 'DISK_FULL'
  /** A read, a write or a sync has failed. Writes succeed again when the store was closed and opened. */
  | 'FAILED'

/**
 * An error of a store. A wrong argument causes a `TypeError` or a `RangeError` instead.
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
    return convert('DAMAGED', '`loggerhead check` lists all damage, and a backup has the lost entries')
  if (error instanceof UnknownVersionError) return convert('NEWER_VERSION', 'update loggerhead to open it')
  if (error instanceof EngineFailedError)
    return convert('FAILED', 'reads still work; open the store again to write')
  if (hasCode(error, 'ENOSPC')) return convert('DISK_FULL', 'free some space, then write again')
  return error
}
