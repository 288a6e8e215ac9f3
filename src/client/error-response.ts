/** Converts the error codes in responses to errors. */
import { ErrorCode, errorName, KafkaError } from '../protocol/errors.ts'

/** Returns the error for an error code, or undefined if the code is NONE. */
export function errorOf(code: number, message?: string | null): KafkaError | undefined {
  if (code === ErrorCode.NONE) return undefined
  const name = errorName(code)
  if (name) return new KafkaError(name, message || name)
  return new KafkaError('UNKNOWN_SERVER_ERROR', message || `the broker returned error ${code}`)
}

/**
 * Like `errorOf`, for a topic. Brokers do not say for which topic a right is missing, so this adds its name.
 */
export function topicErrorOf(topic: string, code: number, message?: string | null): KafkaError | undefined {
  return errorOf(
    code,
    code === ErrorCode.TOPIC_AUTHORIZATION_FAILED ? `access to ${topic} is denied` : message,
  )
}

export function requireSuccess(code: number, message?: string | null): void {
  const error = errorOf(code, message)
  if (error) throw error
}

/** Returns whether a response has this error, at its top or in an entry of any list. */
export function hasErrorCode(response: object, code: number): boolean {
  return Object.entries(response).some(([name, value]) =>
    Array.isArray(value)
      ? value.some(entry => hasErrorCode(entry, code))
      : name === 'errorCode' && value === code,
  )
}
