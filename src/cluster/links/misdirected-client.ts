/**
 * Answers a client of Kafka that has connected to the controller listener, as Kafka's tools do with
 * `--bootstrap-controller`. Without an answer, they would try again until their time is over.
 *
 * Invariant: the answers tell nothing about the cluster, because the client has not proved the secret.
 */
import { ErrorCode } from '../../protocol/errors.ts'
import { encodeResponse } from '../../protocol/header.ts'
import { ApiVersions } from '../../protocol/messages/api-versions.ts'
import { DescribeCluster } from '../../protocol/messages/describe-cluster.ts'

export const MISDIRECTED_CLIENT_TEXT =
  "Loggerhead's controller listener serves only other nodes: connect to a broker listener with --bootstrap-server"

const APIS = [ApiVersions, DescribeCluster].map(({ key, versions }) => ({
  apiKey: key,
  minVersion: versions[0],
  maxVersion: versions[1],
}))
/** Size of the API key, the version and the correlation id, with which each request begins. */
const HEADER_BYTES = 8

/**
 * Returns the response if a frame is one of the requests with which a client begins. The frame of a broker
 * begins with a checksum, which looks like that once in ten million times. That broker then dials again.
 */
export function answerMisdirectedClient(frame: Buffer): Buffer[] | undefined {
  if (frame.length < HEADER_BYTES || frame[2] !== 0) return undefined
  const [apiKey, version, correlationId] = [frame.readInt16BE(0), frame[3]!, frame.readInt32BE(4)]
  if (apiKey === ApiVersions.key) {
    const isKnown = version <= ApiVersions.versions[1]
    const errorCode = isKnown ? ErrorCode.NONE : ErrorCode.UNSUPPORTED_VERSION
    return encodeResponse(ApiVersions, isKnown ? version : 0, correlationId, { errorCode, apiKeys: APIS })
  }
  if (apiKey !== DescribeCluster.key || version > DescribeCluster.versions[1]) return undefined
  // Kafka's admin client gives up at once after this error, and shows its text.
  const refusal = { errorCode: ErrorCode.UNSUPPORTED_ENDPOINT_TYPE, errorMessage: MISDIRECTED_CLIENT_TEXT }
  return encodeResponse(DescribeCluster, version, correlationId, { ...refusal, clusterId: '', brokers: [] })
}
