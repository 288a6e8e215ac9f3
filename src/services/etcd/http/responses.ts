/** Makes answers with JSON, and turns errors into them. */
import type { HttpResponse } from '../../../base/http/http.ts'
import { JsonError } from '../../../base/json/json-parser.ts'
import { Status } from '../../../kv/errors.ts'

export interface Failure {
  /** Status code of gRPC. */
  readonly code: number
  readonly message: string
}

export function json(
  status: number,
  value: unknown,
  headers: Readonly<Record<string, string>> = {},
): HttpResponse {
  return { status, headers: { 'content-type': 'application/json', ...headers }, body: JSON.stringify(value) }
}

export function text(
  status: number,
  body: string,
  headers: Readonly<Record<string, string>> = {},
): HttpResponse {
  return { status, headers: { 'content-type': 'text/plain; charset=utf-8', ...headers }, body }
}

/** A request that the client must change. */
export class RequestError extends Error {
  override name = 'RequestError'
  /** Status code of gRPC. */
  readonly code: number

  constructor(message: string, code: number = Status.INVALID_ARGUMENT) {
    super(message)
    this.code = code
  }
}

export function failureOf(error: unknown): Failure {
  const { message, code } = error as { readonly message: string; readonly code?: unknown }
  if (error instanceof JsonError) return { code: Status.INVALID_ARGUMENT, message }
  return { code: typeof code === 'number' ? code : Status.INTERNAL, message }
}

const httpStatuses: Readonly<Record<number, number>> = {
  [Status.INVALID_ARGUMENT]: 400,
  [Status.DEADLINE_EXCEEDED]: 504,
  [Status.NOT_FOUND]: 404,
  [Status.RESOURCE_EXHAUSTED]: 429,
  [Status.FAILED_PRECONDITION]: 400,
  [Status.OUT_OF_RANGE]: 400,
  [Status.UNIMPLEMENTED]: 501,
  [Status.UNAVAILABLE]: 503,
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
