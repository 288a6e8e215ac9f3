/**
 * Thrown if the broker cannot serve a partition although its batches are intact. For example, the files have
 * a format that only another program can read, or belong to another partition.
 *
 * Recovery, check and repair must neither truncate nor move such files.
 */
import { CorruptionError } from '../../../base/disk.ts'

/** Thrown if the broker cannot serve a partition although its batches are intact. */
export class LogRefusedError extends CorruptionError {
  override name = 'LogRefusedError'
  /** `reason` should end with a sentence that tells the operator what to do. */
  constructor(file: string, position: number, reason: string) {
    super(file, position, reason)
    this.message = position === 0 ? `${file}: ${reason}` : `${file} from position ${position}: ${reason}`
  }
}

/**
 * Error message for a partition whose folder belongs to another topic. This happens if the disk ignores case,
 * and the names of the two topics differ only in case.
 */
export const SHARED_FOLDER =
  'the file system is case-insensitive, and another topic already uses this directory name. Delete one ' +
  'of the two topics, or move the data directory to a case-sensitive file system'
