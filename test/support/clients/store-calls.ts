/** Sends requests to the port of a key-value store, as clients of etcd do. */
import {
  type DecodedMessage,
  decodeMessage,
  type EncodableMessage,
  encodeMessage,
  type ProtobufFields,
} from '../../../src/protocol/protobuf/protobuf-message.ts'
import type { PortClient, SentHeaders } from './port-client.ts'

/** Calls a procedure such as `KV/Put` with gRPC. Throws an `RpcError` if the store refuses. */
export async function callStore<Request extends ProtobufFields, Response extends ProtobufFields>(
  port: PortClient,
  name: string,
  [request, response]: readonly [Request, Response],
  body: EncodableMessage<Request>,
  headers?: SentHeaders,
): Promise<DecodedMessage<Response>> {
  return decodeMessage(
    response,
    await port.call(`/etcdserverpb.${name}`, encodeMessage(request, body), headers),
  )
}

/** Posts a message to a path after `/v3/`. Returns the message of the answer, which may be an error. */
export async function post(port: PortClient, path: string, message: object = {}) {
  return JSON.parse(String((await port.fetch(`POST /v3/${path}`, JSON.stringify(message))).body))
}
