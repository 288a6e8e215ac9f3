/**
 * Reads and writes the headers of requests and responses, and builds complete frames.
 *
 * The header of a request has version 2 if the body is flexible, and version 1 otherwise. Version 2 adds
 * tagged fields. The client id never uses the compact encoding, so the broker can read it even if it does not
 * support the version of the request.
 *
 * The header of a response has version 1 if the body is flexible, and version 0 otherwise. The only exception
 * is ApiVersions: the header of its response always has version 0, because the client does not know yet which
 * versions the broker supports.
 */
import { encoderOf } from './codec.ts'
import type { Reader } from './reader.ts'
import {
  type AnyApi,
  type Api,
  type Encodable,
  type Fields,
  int16,
  int32,
  message,
  string,
} from './schema.ts'
import { Writer } from './writer.ts'

/**
 * The schema of the request header, for tools and tests. The broker uses the functions below instead, because
 * they are faster and every request needs them.
 */
export const RequestHeader = message('RequestHeader', {
  versions: [1, 2],
  flexibleSince: 2,
  fields: {
    requestApiKey: int16,
    requestApiVersion: int16,
    correlationId: int32,
    clientId: string.nullable().neverCompact(),
  },
})

export const ResponseHeader = message('ResponseHeader', {
  versions: [0, 1],
  flexibleSince: 1,
  fields: { correlationId: int32 },
})

export interface ReceivedHeader {
  apiKey: number
  apiVersion: number
  correlationId: number
  clientId: string | null
}

const API_VERSIONS = 18

/**
 * Reads the header of a request, and leaves the reader at the beginning of the body.
 *
 * `flexibleSince` contains the first flexible version of each API, indexed by API key. If the API key is
 * unknown, the header is read only up to the client id. This is enough to refuse the request.
 */
export function readRequestHeader(
  reader: Reader,
  flexibleSince: readonly (number | undefined)[],
): ReceivedHeader {
  const apiKey = reader.int16('header requestApiKey')
  const apiVersion = reader.int16('header requestApiVersion')
  const correlationId = reader.int32('header correlationId')
  const clientId = reader.nullableString('header clientId')
  if (apiVersion >= (flexibleSince[apiKey] ?? Infinity)) reader.skipTags('header')
  return { apiKey, apiVersion, correlationId, clientId }
}

/** Reads the header of a response, and returns its correlation id. */
export function readResponseHeader(reader: Reader, api: AnyApi, version: number): number {
  const correlationId = reader.int32('header correlationId')
  if (hasTags(api, version)) reader.skipTags('header')
  return correlationId
}

/** Encodes a response as a complete frame, including the 4-byte size and the header. */
export function encodeResponse<Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  version: number,
  correlationId: number,
  response: Encodable<Response>,
  writer = new Writer(true),
): Buffer[] {
  const encode = encoderOf(api.response, version)
  writer.int32(correlationId)
  if (hasTags(api, version)) writer.unsignedVarint(0)
  encode(writer, response)
  return writer.finish()
}

/** Encodes a request as a complete frame, including the 4-byte size and the header. */
export function encodeRequest<Request extends Fields, Response extends Fields>(
  api: Api<Request, Response>,
  version: number,
  header: { correlationId: number; clientId: string | null },
  request: Encodable<Request>,
): Buffer[] {
  const encode = encoderOf(api.request, version)
  const writer = new Writer(true)
  writer.int16(api.key)
  writer.int16(version)
  writer.int32(header.correlationId)
  writer.nullableString(header.clientId)
  if (version >= api.flexibleSince) writer.unsignedVarint(0)
  encode(writer, request)
  return writer.finish()
}

function hasTags(api: { key: number; flexibleSince: number }, version: number): boolean {
  return version >= api.flexibleSince && api.key !== API_VERSIONS
}
