/** etcd's service `KV`: reads, writes, transactions and compaction. */
import { type RpcCaller, type RpcHeaders, rpcCallerOf } from '../../../base/rpc.ts'
import { Semaphore } from '../../../base/semaphore.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  ResponseHeader,
  TxnRequest,
  TxnResponse,
} from '../../../kv/messages.ts'
import { checkStreamedRange, type RangePart } from '../../../kv/mvcc/range.ts'
import type { KvCall } from '../../../kv/server/kv-store.ts'
import { bool, int64, message } from '../../../protocol/protobuf/protobuf-message.ts'
import { type StreamableMessage, StreamedMessage } from '../../../protocol/protobuf/streamed-message.ts'
import { readConsistencyOf, sessionOf } from './call-options.ts'
import { headerOf, type KvServingNode } from './kv-serving-node.ts'
import { type EtcdMethods, serverStreaming, unary } from './method.ts'

/** All responses of a stream together are the response that `Range` would send. */
const RangeStreamResponse = { rangeResponse: message(1, RangeResponse) }
export const CompactionRequest = { revision: int64(1), physical: bool(2) }
export const CompactionResponse = { header: message(1, ResponseHeader) }

/**
 * Each large `RangeStream` keeps the part that it has last read, for as long as its client does not take it.
 */
const LARGE_STREAMS_MAX = 64

export function kvMethods(node: KvServingNode, authorizer: KvAuthorizer): EtcdMethods {
  const { store } = node
  const largeStreams = new Semaphore(LARGE_STREAMS_MAX)
  const header = (revision: number) => headerOf(node, revision)
  const callOf = async (headers: RpcHeaders, caller: RpcCaller | undefined): Promise<KvCall> => ({
    // Hot path: a request without a login waits for no further promise.
    owner: authorizer.isOpenTo(headers) ? undefined : await authorizer.keyOwnerOf(headers),
    caller,
    headerOf: header,
  })
  const writeOf = async (headers: RpcHeaders, caller: RpcCaller | undefined): Promise<KvCall> => ({
    session: await sessionOf(headers, authorizer),
    ...(await callOf(headers, caller)),
  })

  const range = async (request: RangeRequest, headers: RpcHeaders, caller?: RpcCaller) =>
    store.serveRange(request, readConsistencyOf(headers, request.serializable), await callOf(headers, caller))
  return {
    Range: unary(RangeRequest, RangeResponse, range),
    RangeStream: serverStreaming(RangeRequest, RangeStreamResponse, async (request, stream) => {
      checkStreamedRange(request)
      const response = await range(request, stream.headers, rpcCallerOf(stream))
      if (response instanceof StreamedMessage)
        await largeStreams.run(() => sendInParts(response, stream.send))
      else await stream.send({ rangeResponse: response })
    }),
    Put: unary(PutRequest, PutResponse, async (request, headers, caller) =>
      store.serveOperation('put', request, await writeOf(headers, caller)),
    ),
    DeleteRange: unary(DeleteRangeRequest, DeleteRangeResponse, async (request, headers, caller) =>
      store.serveOperation('deleteRange', request, await writeOf(headers, caller)),
    ),
    Txn: unary(TxnRequest, TxnResponse, async (request, headers, caller) =>
      store.serveTxn(request, await writeOf(headers, caller)),
    ),
    Compact: unary(CompactionRequest, CompactionResponse, async ({ revision, physical }) => {
      if (revision === 0) await store.region.whenCurrent()
      // In etcd, a new store counts as compacted at −1, so this succeeds and has nothing to do.
      const isIdle = revision === 0 && store.compactedRevision === 0
      const newest = isIdle ? undefined : await store.compact(revision, physical)
      return { header: headerOf(node, newest) }
    }),
  }
}

/** Sends each part of a response as a message. A part is read when the server has room for it. */
async function sendInParts(
  response: StreamedMessage<typeof RangeResponse>,
  send: (message: StreamableMessage<typeof RangeStreamResponse>) => Promise<void>,
): Promise<void> {
  const parts = response.parts()[Symbol.asyncIterator]() as AsyncIterator<RangePart>
  try {
    // The header comes first here, but in etcd with the last part.
    const { header } = (await parts.next()).value as RangePart
    for (let hasMore = true; hasMore;) {
      let part: RangePart | undefined
      const message = new StreamedMessage<typeof RangeStreamResponse>(async function* () {
        part ??= (await parts.next()).value as RangePart
        yield { rangeResponse: part.count === undefined ? part : { ...part, header } }
      })
      await send(message)
      hasMore = part !== undefined && part.count === undefined
    }
  } finally {
    response.release()
    await parts.return?.()
  }
}
