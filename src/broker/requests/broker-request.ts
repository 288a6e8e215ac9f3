/** Encodes requests of Kafka's protocol that go from one broker to another, and decodes the responses. */
import type { Cluster } from '../../cluster/cluster.ts'
import { PeerMethod } from '../../cluster/links/peer-methods.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import { encodeRequest, readResponseHeader } from '../../protocol/header.ts'
import { Reader } from '../../protocol/reader.ts'
import type { AnyApi, Api, Encodable, Fields, ResponseOf } from '../../protocol/schema.ts'

const SIZE_BYTES = 4

/** A message whose API is known only at run time. */
type AnyBody = Readonly<Record<string, unknown>>

/** Returns a request as a frame without its size. */
export function frameOf(api: AnyApi, version: number, clientId: string | null, request: AnyBody): Buffer {
  return Buffer.concat(encodeRequest(api, version, { correlationId: 0, clientId }, request)).subarray(
    SIZE_BYTES,
  )
}

export function readResponse(api: AnyApi, version: number, frame: Buffer): AnyBody {
  const reader = new Reader(frame)
  readResponseHeader(reader, api, version)
  return decodeFrom(reader, api.response, version) as AnyBody
}

/**
 * Sends a request to another broker, on behalf of this one. Rejects with REQUEST_TIMED_OUT if it is unknown
 * whether the request was carried out.
 */
export async function askBroker<Request extends Fields, Response extends Fields>(
  { peers }: Cluster,
  nodeId: number,
  { api, version, timeoutMs }: { api: Api<Request, Response>; version: number; timeoutMs: number },
  request: Encodable<Request>,
): Promise<ResponseOf<Api<Request, Response>>> {
  const frame = frameOf(api, version, null, request as AnyBody)
  const answer = await peers.call(nodeId, PeerMethod.SERVE_BROKER, frame, timeoutMs)
  return readResponse(api, version, answer) as ResponseOf<Api<Request, Response>>
}
