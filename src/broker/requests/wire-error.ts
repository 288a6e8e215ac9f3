/**
 * Converts errors to the codes and messages that clients receive. Logs the errors that were not caused by a
 * client.
 */
import { InvariantError } from '../../base/assert.ts'
import { CorruptionError, isSystemError } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { DecodeError } from '../../protocol/reader.ts'
import type { LimitHits } from '../../settings/limit-hits.ts'

/** The code and message of an error, as they appear in responses. */
export interface WireError {
  errorCode: number
  errorMessage: string | null
}

export const NO_ERROR: Readonly<WireError> = { errorCode: ErrorCode.NONE, errorMessage: null }

/** The logger and the counters to which errors are reported. */
export interface ErrorRecipient {
  readonly logger: Logger
  readonly limitHits: LimitHits
}

/** Runs a request whose response has only an error, and returns that. */
export async function outcomeOf(recipient: ErrorRecipient, run: () => Promise<void>): Promise<WireError> {
  try {
    await run()
    return NO_ERROR
  } catch (error) {
    return wireErrorOf(error, recipient)
  }
}

/**
 * Returns the code and message for any error. Logs errors that were not caused by a client: a damaged file
 * with the position of the damage, a disk error with the file, and an unexpected error with its stack.
 * Clients never receive such details. A broken invariant is thrown again, because it must stop the broker.
 */
export function wireErrorOf(error: unknown, { logger, limitHits }: ErrorRecipient): WireError {
  if (error instanceof InvariantError) throw error
  limitHits.recordError(error)
  if (error instanceof KafkaError) {
    if (isSystemError(error.cause)) reportDisk(error.cause, logger)
    return { errorCode: error.code, errorMessage: error.detail }
  }
  if (error instanceof DecodeError) return { errorCode: errorCodeOf(error), errorMessage: error.message }
  if (error instanceof CorruptionError) {
    const { file, position } = error
    logger.limited(`damage ${file}`, { event: 'damage', file, position }, error.message)
    return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, errorMessage: 'the log is corrupt at this position' }
  }
  if (isSystemError(error)) {
    reportDisk(error, logger)
    return { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, errorMessage: 'the disk has failed' }
  }
  const stack = Error.isError(error) ? error.stack : String(error)
  const fields = { event: 'unknown-error', stack }
  logger.limited(`unknown ${stack}`, fields, 'a request failed because of a bug in the broker', 'error')
  return { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR, errorMessage: null }
}

/**
 * Logs a disk error. While a request is handled, errors of the operating system can only come from the disk.
 * The log directory stays online, because the error might be temporary.
 */
function reportDisk({ path, message }: NodeJS.ErrnoException, logger: Logger): void {
  logger.limited(
    `disk ${path}`,
    { event: 'disk-error', file: path, error: message },
    `a request failed: ${message}`,
  )
}
