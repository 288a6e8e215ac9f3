/** Encodes requests of Kafka's protocol that go from one broker to another, and decodes the responses. */

import { decodeFrom } from '../protocol/codec.ts'
import { ErrorCode, errorFromCode, KafkaError } from '../protocol/errors.ts'
import { encodeRequest, readResponseHeader } from '../protocol/header.ts'
import { bytesCodec, peerMethod } from '../protocol/peer-method.ts'
import { Reader } from '../protocol/reader.ts'
import type { AnyApi, Api, DecodedResponseOf, Encodable, Fields, ResponseOf } from '../protocol/schema.ts'
import type { Cluster } from './cluster.ts'
import type { TopicImage } from './metadata/metadata-image.ts'

export const LEADER_TIMEOUT_MS = 5_000
const SIZE_BYTES = 4

/** A broker's own request of Kafka's protocol, such as the markers of a transaction. */
export const brokerRequestMethod = peerMethod('kafka.request', { input: bytesCodec, output: bytesCodec })

/** A message whose API is known only at run time. */
type AnyBody = Readonly<Record<string, unknown>>

/** Returns a request as a frame without its size. */
export function requestFrameOf(
  api: AnyApi,
  version: number,
  clientId: string | null,
  request: AnyBody,
): Buffer {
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
 * Sends a request to a broker, on behalf of this one. Rejects with REQUEST_TIMED_OUT if it is unknown
 * whether the request was carried out.
 */
export async function askBroker<Request extends Fields, Response extends Fields>(
  { peers }: Cluster,
  nodeId: number,
  { api, version, timeoutMs }: { api: Api<Request, Response>; version: number; timeoutMs: number },
  request: Encodable<Request>,
): Promise<ResponseOf<Api<Request, Response>>> {
  const frame = requestFrameOf(api, version, null, request as AnyBody)
  const answer = await peers.call(nodeId, brokerRequestMethod, frame, { timeoutMs })
  return readResponse(api, version, answer) as ResponseOf<Api<Request, Response>>
}

/** Sends requests of this broker, with its own rights, to the leaders of partitions. It may be the leader. */
export class InterBrokerClient {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Returns the id of the broker that leads a partition, or −1. */
  of(topic: TopicImage, index: number): number {
    return this.#cluster.leadershipOf(topic, index).leaderId
  }

  /** Sends the newest version of a request. Rejects with REQUEST_TIMED_OUT if its outcome is unknown. */
  async ask<Request extends Fields, Response extends Fields>(
    nodeId: number,
    api: Api<Request, Response>,
    request: Encodable<Request>,
  ): Promise<DecodedResponseOf<Api<Request, Response>>> {
    if (nodeId < 0) throw new KafkaError('LEADER_NOT_AVAILABLE')
    const [, version] = api.versions
    const response = await askBroker(
      this.#cluster,
      nodeId,
      { api, version, timeoutMs: LEADER_TIMEOUT_MS },
      request,
    )
    return response as DecodedResponseOf<Api<Request, Response>>
  }
}

/** Returns a part of a response, or throws its error. */
export function requireSuccess<T extends { errorCode: number; errorMessage?: string | null }>(result: T): T {
  if (result.errorCode === ErrorCode.NONE) return result
  throw errorFromCode(result.errorCode, result.errorMessage)
}
