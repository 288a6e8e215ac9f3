/** Makes answers with JSON, and turns errors into them. */
import type { HttpResponse } from '../../../base/http/http.ts'
import { JsonError } from '../../../base/json/json-parser.ts'
import { KvStatus } from '../../../kv/errors.ts'

type Headers = HttpResponse['headers']

export interface KvHttpFailure {
  /** Status code of gRPC. */
  readonly code: number
  readonly message: string
}

export function kvJsonResponse(status: number, value: unknown, headers?: Headers): HttpResponse {
  return { status, headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(value) }
}

export function kvTextResponse(status: number, body: string, headers?: Headers): HttpResponse {
  return { status, headers: { 'content-type': 'text/plain; charset=utf-8', ...headers }, body }
}

/** A request that the client must change. */
export class RequestError extends Error {
  override name = 'RequestError'
  /** Status code of gRPC. */
  readonly code: number

  constructor(message: string, code: number = KvStatus.INVALID_ARGUMENT) {
    super(message)
    this.code = code
  }
}

export function kvFailureOf(error: unknown): KvHttpFailure {
  const { message, code } = error as { readonly message: string; readonly code?: unknown }
  if (error instanceof JsonError) return { code: KvStatus.INVALID_ARGUMENT, message }
  return { code: typeof code === 'number' ? code : KvStatus.INTERNAL, message }
}

const httpStatuses: Readonly<Record<number, number>> = {
  [KvStatus.INVALID_ARGUMENT]: 400,
  [KvStatus.DEADLINE_EXCEEDED]: 504,
  [KvStatus.NOT_FOUND]: 404,
  [KvStatus.RESOURCE_EXHAUSTED]: 429,
  [KvStatus.FAILED_PRECONDITION]: 400,
  [KvStatus.OUT_OF_RANGE]: 400,
  [KvStatus.UNIMPLEMENTED]: 501,
  [KvStatus.UNAVAILABLE]: 503,
  // Codes that the store itself does not use: cancelled, already exists, permission denied, aborted and
  // unauthenticated.
  1: 499,
  6: 409,
  7: 403,
  10: 409,
  16: 401,
}

/** Returns the status of HTTP for a status code of gRPC, as etcd's gateway does. */
export function httpStatusOf(code: number): number {
  return httpStatuses[code] ?? 500
}
