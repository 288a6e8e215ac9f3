/**
 * Turns what a handler has thrown into an error of S3. A client repeats a request after status 500 or 503.
 * The text of an unexpected error goes only to the log, because it may have secrets.
 */
import { isAbortError } from '../../../base/built-ins.ts'
import { CorruptionError, hasCode } from '../../../base/disk.ts'
import { HttpError, type HttpResponse } from '../../../base/http/http.ts'
import { type Logger, logBug } from '../../../base/logger.ts'
import { CommandError } from '../../../blob-log/blob-log.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { S3_ERROR_TABLE, type S3ErrorCode, s3Error } from '../state/errors.ts'
import { xmlResponse } from './xml.ts'

/** By the name of a `KafkaError`, or by the status of an `HttpError`. All others are ServiceUnavailable. */
const CODES: Readonly<Record<string, S3ErrorCode>> = {
  CORRUPT_MESSAGE: 'InternalError',
  KAFKA_STORAGE_ERROR: 'InsufficientStorage',
  POLICY_VIOLATION: 'InvalidRequest',
  THROTTLING_QUOTA_EXCEEDED: 'SlowDown',
  TOPIC_AUTHORIZATION_FAILED: 'AccessDenied',
  UNKNOWN_SERVER_ERROR: 'InternalError',
  UNKNOWN_TOPIC_ID: 'NoSuchBucket',
  UNSUPPORTED_VERSION: 'NotImplemented',
  400: 'IncompleteBody',
  401: 'AccessDenied',
  403: 'AccessDenied',
  408: 'RequestTimeout',
  413: 'MaxMessageLengthExceeded',
}

export function toS3Error(error: unknown, logger: Logger): CommandError {
  if (error instanceof CommandError) return error
  if (error instanceof HttpError) return s3Error(CODES[error.response.status] ?? 'ServiceUnavailable')
  if (error instanceof KafkaError) {
    const code = CODES[error.error] ?? 'ServiceUnavailable'
    return s3Error(code, code === 'NoSuchBucket' ? undefined : error.message)
  }
  if (hasCode(error, 'ENOSPC')) return s3Error('InsufficientStorage')
  if (error instanceof CorruptionError) return s3Error('InternalError', 'The log of the bucket is corrupt.')
  if (isAbortError(error) || (Error.isError(error) && error.name === 'ConnectionError'))
    return s3Error('ServiceUnavailable')
  logBug(logger, 'the service objects', error)
  return s3Error('InternalError')
}

export function errorResponse({ code, message, details }: CommandError, requestId: string): HttpResponse {
  const [status] = S3_ERROR_TABLE[code as S3ErrorCode] ?? S3_ERROR_TABLE.InternalError
  const headers: Record<string, string> = status === 503 ? { 'retry-after': '1' } : {}
  const fields: Record<string, string> = { Code: code, Message: message }
  for (const [name, value] of Object.entries(details)) (/^[a-z]/.test(name) ? headers : fields)[name] = value
  return { ...xmlResponse('Error', { ...fields, RequestId: requestId }, headers), status }
}
