/** Gives all errors of the services' own JSON APIs one form, `ApiFailure`. */

import { isAbortError } from '../../base/built-ins.ts'
import { CorruptionError } from '../../base/disk.ts'
import { HttpError, type HttpResponse } from '../../base/http/http.ts'
import { logBug } from '../../base/logger.ts'
import { isRestartRequired } from '../../base/restart-required.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import { KvError, KvStatus } from '../../kv/errors.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { UnitError } from '../../protocol/setting-units.ts'
import { httpStatusOfError, jsonResponse } from '../router.ts'
import type { ServiceHost } from '../service.ts'

/** The body of each response that is no success, and the last line of a stream that fails. */
export interface ApiFailure {
  /** A constant for programs, such as `TOPIC_AUTHORIZATION_FAILED`. */
  readonly error: string
  /** A sentence for people. */
  readonly message: string
}

/** Returns the error with which a route refuses a request. A route may also throw a `KafkaError`. */
export function apiError(
  status: number,
  error: string,
  message: string,
  headers?: HttpResponse['headers'],
): HttpError {
  return new HttpError(jsonResponse(status, { error, message } satisfies ApiFailure, headers))
}

/** The errors for the statuses with which the server and its authentication refuse a request. */
const ERRORS: Readonly<Record<number, string>> = {
  401: 'LOGIN_REQUIRED',
  403: 'FORBIDDEN',
  413: 'REQUEST_TOO_LARGE',
  429: 'TOO_MANY_REQUESTS',
  503: 'UNAVAILABLE',
}

const STORE_STATUSES: Readonly<Record<number, number>> = {
  [KvStatus.RESOURCE_EXHAUSTED]: 429,
  [KvStatus.UNAVAILABLE]: 503,
  [KvStatus.DATA_LOSS]: 503,
}

/** Returns what the caller learns of an error. The message of a bug may have secrets, and is only logged. */
export function apiFailureOf(
  error: unknown,
  { name: service, logger }: Pick<ServiceHost, 'name' | 'logger'>,
): ApiFailure & { status: number } {
  if (error instanceof HttpError) return { status: error.response.status, ...bodyOf(error) }
  if (error instanceof KafkaError)
    return { status: statusOfKafka(error), error: error.error, message: sentenceOf(error) }
  if (error instanceof UnitError) return { status: 400, error: 'INVALID_CONFIG', message: error.message }
  if (error instanceof KvError) {
    const message = error.message.replace(/^etcdserver: /, '')
    return { status: STORE_STATUSES[error.code] ?? 400, error: error.error, message }
  }
  if (error instanceof ConnectionError) {
    const name = error.code === 'ETIMEDOUT' ? 'REQUEST_TIMED_OUT' : 'BROKER_NOT_AVAILABLE'
    return { status: 503, error: name, message: error.message }
  }
  // The broker restores the damaged batches from other replicas, and has logged where they are.
  if (error instanceof CorruptionError)
    return { status: 503, error: 'KAFKA_STORAGE_ERROR', message: 'a log on the broker is corrupt' }
  if (isAbortError(error)) return { status: 503, error: 'UNAVAILABLE', message: 'the request was cancelled' }
  if (isRestartRequired(error)) return { status: 503, error: 'UNAVAILABLE', message: error.message }
  const culprit = `the service ${service}`
  logBug(logger, culprit, error)
  return {
    status: 500,
    error: 'UNKNOWN_SERVER_ERROR',
    message: `internal error in ${culprit}: see the broker log`,
  }
}

/** Returns the response to an error. It keeps the headers of an `HttpError`, such as a challenge. */
export function responseToFailure(error: unknown, host: Pick<ServiceHost, 'name' | 'logger'>): HttpResponse {
  const { status, ...failure } = apiFailureOf(error, host)
  const { 'content-type': _, ...headers } = (error instanceof HttpError && error.response.headers) || {}
  return jsonResponse(status, failure, headers)
}

/** Most errors of Kafka's protocol are only a code. */
function sentenceOf({ error, detail }: KafkaError): string {
  if (detail !== null) return detail
  if (error.endsWith('_AUTHORIZATION_FAILED'))
    return 'permission denied: the console shows the missing permission under Denied requests'
  if (error === 'UNKNOWN_TOPIC_OR_PARTITION') return 'there is no such topic or partition'
  return `the broker returned ${error}`
}

function bodyOf({ response: { status, headers, body } }: HttpError): ApiFailure {
  const isJson = headers?.['content-type']?.startsWith('application/json')
  const { error, message }: Partial<ApiFailure> = isJson ? JSON.parse(String(body)) : { error: String(body) }
  if (error !== undefined && message !== undefined) return { error, message }
  return { error: ERRORS[status] ?? 'INVALID_REQUEST', message: error?.trim() ?? `status ${status}` }
}

function statusOfKafka(error: KafkaError): number {
  if (/_NOT_FOUND$|^UNKNOWN_(?:TOPIC|MEMBER)/.test(error.error)) return 404
  if (/_EXISTS$|^NON_EMPTY_GROUP$|^GROUP_SUBSCRIBED_TO_TOPIC$|_IN_PROGRESS$|_DISABLED$/.test(error.error))
    return 409
  return error.error === 'POLICY_VIOLATION' || error.error === 'OFFSET_OUT_OF_RANGE'
    ? 400
    : httpStatusOfError(error)
}
