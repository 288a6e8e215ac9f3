/** Converts anything that was thrown while a request was handled to one of Kafka's error codes. */
import { InvariantError } from '../base/assert.ts'
import { ErrorCode, KafkaError } from './errors.ts'
import { DecodeError } from './reader.ts'

/**
 * Returns the error code that the client receives. For an unexpected error, this is UNKNOWN_SERVER_ERROR, and
 * the caller logs the error.
 *
 * If an invariant is broken, throws the `InvariantError` again. The state of the broker may then be wrong,
 * so clients must not receive responses that are based on it.
 */
export function errorCodeOf(error: unknown): number {
  if (error instanceof InvariantError) throw error
  if (error instanceof KafkaError) return error.code
  if (error instanceof DecodeError) return ErrorCode.INVALID_REQUEST
  return ErrorCode.UNKNOWN_SERVER_ERROR
}
