/**
 * Has what the routes of the REST Proxy share: media types, responses and errors.
 *
 * A route throws a `refusal` or a `KafkaError`, as in the rest of the bus, so that an error can cross to
 * another broker. Only the client sees Confluent's form, `{"error_code":40403,"message":"…"}`.
 */
import type { HttpError, HttpRequest, HttpResponse } from '../../../base/http/http.ts'
import { JsonError } from '../../../base/json/json-parser.ts'
import type { Principal } from '../../../security/authorizer.ts'
import { apiError, apiFailureOf } from '../../api/failure.ts'
import type { RouteRight } from '../../api/route.ts'
import type { RouteMatch } from '../../router.ts'
import type { Bus, BusHost } from '../core/context.ts'

export interface ProxyCall {
  readonly bus: Bus
  readonly principal: Principal
  readonly request: HttpRequest
  readonly parameters: RouteMatch['parameters']
}

export type ProxyHandler = (call: ProxyCall) => Promise<HttpResponse>

export interface ProxyRoute {
  readonly right: Exclude<RouteRight<ProxyCall['parameters']>, 'public'>
  readonly serve: ProxyHandler
}

/** Declares a route that does its work with a Kafka client of the caller, whose rights the broker checks. */
export function delegatedRoute(serve: ProxyHandler): ProxyRoute {
  return { right: 'delegated', serve }
}

/** The numbers of records for the metrics. */
export class ProxyTotals {
  produced = 0
  polled = 0
}

/** The ways in which keys and values appear in JSON. */
export const EMBEDDED_FORMATS = ['binary', 'json', 'avro', 'jsonschema', 'protobuf'] as const
export type EmbeddedFormat = (typeof EMBEDDED_FORMATS)[number]

export const V2 = 'application/vnd.kafka.v2+json'
export const V3 = 'application/json'

const MEDIA_TYPE = new RegExp(`application/vnd\\.kafka(?:\\.(${EMBEDDED_FORMATS.join('|')}))?\\.v[12]\\+json`)

/** Returns the format in the first of Confluent's media types that a header has. The default is binary. */
export function formatOf(header: string | undefined): EmbeddedFormat | undefined {
  const match = MEDIA_TYPE.exec(header?.toLowerCase() ?? '')
  return match ? ((match[1] as EmbeddedFormat | undefined) ?? 'binary') : undefined
}

export function respond(body: unknown, type = V2, status = 200): HttpResponse {
  return { status, headers: { 'content-type': type }, body: JSON.stringify(body) }
}

/** Confluent's codes. The first three digits are the status. Any other error has its status as its code. */
const CODES = {
  INVALID_REQUEST: 400,
  INVALID_TOPIC_EXCEPTION: 40002,
  LOGIN_REQUIRED: 40101,
  PARTITION_NOT_FOUND: 40402,
  UNKNOWN_TOPIC_OR_PARTITION: 40403,
  INSTANCE_NOT_FOUND: 40403,
  WRONG_FORMAT: 40601,
  UNREADABLE_RECORD: 40801,
  ALREADY_SUBSCRIBED: 40901,
  INSTANCE_EXISTS: 40902,
  ILLEGAL_STATE: 40903,
  UNSUPPORTED_MEDIA_TYPE: 415,
  INVALID_FIELD: 422,
  KEY_SCHEMA_MISSING: 42201,
  VALUE_SCHEMA_MISSING: 42202,
  INVALID_CONSUMER_CONFIG: 42204,
  INVALID_SCHEMA: 42205,
  SERIALIZATION_FAILED: 42207,
} as const

type ErrorName = keyof typeof CODES

export function proxyError(name: ErrorName, message: string): HttpError {
  return apiError(Number(String(CODES[name]).slice(0, 3)), name, message)
}

/** Returns the status and the body for an error. */
export function proxyErrorOf(thrown: unknown, host: BusHost) {
  const known =
    thrown instanceof JsonError
      ? proxyError('INVALID_REQUEST', `invalid JSON: ${thrown.message.slice(0, 200)}`)
      : thrown
  const { status, error, message } = apiFailureOf(known, host)
  const code = CODES[error as ErrorName] ?? (status === 403 ? 40301 : status === 503 ? 50003 : status)
  return { status, body: { error_code: code, message } }
}
