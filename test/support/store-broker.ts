/** Starts brokers with a key-value store, and sends requests to it as a client of etcd does. */

import { afterEach } from 'vitest'
import { silentLogger } from '../../src/base/logger.ts'
import { MemoryDisk } from '../../src/base/memory-disk.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import { bytesOf, type RpcStream } from '../../src/base/rpc.ts'
import { type Broker, startBroker } from '../../src/broker/broker.ts'
import { configOf } from '../../src/embedded/broker-options.ts'
import type { BrokerSettings } from '../../src/embedded/settings.ts'
import {
  DeleteRangeRequest,
  Event,
  PutRequest,
  RangeRequest,
  RangeResponse,
  TxnRequest,
} from '../../src/kv/messages.ts'
import {
  bool,
  bytes,
  type DecodedMessage,
  decodeMessage,
  type EncodableMessage,
  encodeMessage,
  id64,
  int64,
  message,
  type ProtobufFields,
  repeated,
  string,
} from '../../src/protocol/protobuf/protobuf-message.ts'

const open: Broker[] = []

afterEach(async () => {
  for (const broker of open.splice(0)) await broker.close()
})

const alarm = { memberId: id64(1), alarm: int64(2) }

export class StoreBroker {
  readonly broker: Broker

  constructor(broker: Broker) {
    this.broker = broker
  }

  static async start(config: BrokerSettings = {}, disk = new MemoryDisk()): Promise<StoreBroker> {
    const options = { dataDir: '/data', config: { listeners: 'PLAINTEXT://127.0.0.1:0', ...config } }
    const broker = await startBroker({
      ...nodeWorld(),
      disk,
      config: configOf(options),
      logger: silentLogger,
    })
    open.push(broker)
    return new StoreBroker(broker)
  }

  async call<Request extends ProtobufFields, Response extends ProtobufFields>(
    path: string,
    request: Request,
    body: EncodableMessage<Request>,
    response: Response,
  ): Promise<DecodedMessage<Response>> {
    const method = (await this.broker.context.store.services()).get(`/etcdserverpb.${path}`)!
    if (!('unary' in method)) throw new Error(`${path} has a stream`)
    return decodeMessage(
      response,
      await bytesOf(await method.unary(encodeMessage(request, body), () => undefined)),
    )
  }

  async put(key: string, value = ''): Promise<void> {
    await this.call('KV/Put', PutRequest, { key: Buffer.from(key), value: Buffer.from(value) }, {})
  }

  async delete(key: string, rangeEnd = ''): Promise<void> {
    const body = { key: Buffer.from(key), rangeEnd: Buffer.from(rangeEnd) }
    await this.call('KV/DeleteRange', DeleteRangeRequest, body, {})
  }

  /** Returns the value of a key, or undefined if there is none. */
  async get(key: string): Promise<string | undefined> {
    const { kvs } = await this.call('KV/Range', RangeRequest, { key: Buffer.from(key) }, RangeResponse)
    return kvs[0] && String(kvs[0].value)
  }

  /** Sends a transaction with a number of reads. */
  async transact(reads: number): Promise<void> {
    const success = Array.from({ length: reads }, () => ({ range: { key: Buffer.from('a') } }))
    await this.call('KV/Txn', TxnRequest, { success }, {})
  }

  async compact(revision: number): Promise<void> {
    await this.call('KV/Compact', { revision: int64(1) }, { revision }, {})
  }

  async grant(id: bigint): Promise<void> {
    await this.call('Lease/LeaseGrant', { ttl: int64(1), id: id64(2) }, { ttl: 60, id }, {})
  }

  /** Opens a stream of watches. */
  async watch(): Promise<WatchStream> {
    const method = (await this.broker.context.store.services()).get('/etcdserverpb.Watch/Watch')!
    if (!('stream' in method)) throw new Error('watches need a stream')
    return new WatchStream(method.stream)
  }

  /** Sends a request about alarms, and returns the alarms in its response. */
  async alarms(request: { action?: number; memberId?: bigint; alarm?: number } = {}) {
    const fields = { action: int64(1), memberId: id64(2), alarm: int64(3) }
    const response = await this.call('Maintenance/Alarm', fields, request, {
      alarms: repeated(message(2, alarm)),
    })
    return response.alarms
  }
}

const WatchRequest = { create: message(1, { key: bytes(1) }) }
const WatchResponse = {
  watchId: int64(2),
  created: bool(3),
  canceled: bool(4),
  cancelReason: string(6),
  events: repeated(message(11, Event)),
}

/** A client that takes one response at a time, and only when the test wants it. */
class WatchStream {
  readonly #ended = new AbortController()
  readonly #requests = new TransformStream<Buffer, Buffer>()
  readonly #writer = this.#requests.writable.getWriter()
  readonly #responses = new TransformStream<Buffer, Buffer>()
  readonly #reader = this.#responses.readable.getReader()

  constructor(serve: (stream: RpcStream) => Promise<void>) {
    const writer = this.#responses.writable.getWriter()
    void serve({
      headers: () => undefined,
      requests: this.#requests.readable,
      send: async response => writer.write(await bytesOf(response)),
      signal: this.#ended.signal,
    })
  }

  async create(key: string): Promise<void> {
    await this.#writer.write(encodeMessage(WatchRequest, { create: { key: Buffer.from(key) } }))
  }

  async next(): Promise<DecodedMessage<typeof WatchResponse>> {
    const { value } = await this.#reader.read()
    return decodeMessage(WatchResponse, value!)
  }

  close(): void {
    this.#ended.abort()
  }
}
