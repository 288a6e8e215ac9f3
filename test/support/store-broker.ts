/** Starts brokers with a key-value store, and sends requests to it as a client of etcd does. */
import { onTestFinished } from 'vitest'
import { silentLogger } from '../../src/base/logger.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { nodeWorld } from '../../src/base/node/node-world.ts'
import type { Broker } from '../../src/broker/broker.ts'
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
import { startServedBroker } from '../../src/server/served-broker.ts'
import { PortClient } from './port-client.ts'
import type { SimulatedCluster } from './simulated-cluster.ts'
import { callStore } from './store-calls.ts'

/** With a small window, the store notices at once that a test does not read a watch. */
const WATCH_WINDOW_BYTES = 1_000

const alarm = { memberId: id64(1), alarm: int64(2) }

export class StoreBroker {
  readonly broker: Broker
  readonly port: PortClient

  private constructor(broker: Broker, port: PortClient) {
    this.broker = broker
    this.port = port
  }

  /** Returns the store of a broker that runs in a simulation. */
  static of(cluster: SimulatedCluster, nodeId: number): StoreBroker {
    return new StoreBroker(cluster.brokers.get(nodeId)!, cluster.portOf(nodeId))
  }

  static async start(
    config: BrokerSettings = {},
    disk = new MemoryDisk(),
    world = nodeWorld(),
  ): Promise<StoreBroker> {
    const listeners = {
      listeners: 'PLAINTEXT://127.0.0.1:0',
      'loggerhead.schemas.listeners': '',
      'loggerhead.kv.listeners': 'http://127.0.0.1:0',
    }
    const served = await startServedBroker({
      ...world,
      disk,
      config: configOf({ dataDir: '/data', config: { ...listeners, ...config } }),
      logger: silentLogger,
    })
    const broker = { ...served.broker, close: served.close }
    onTestFinished(() => broker.close())
    return new StoreBroker(broker, new PortClient(world.network, served.ports.kv![0]!))
  }

  async call<Request extends ProtobufFields, Response extends ProtobufFields>(
    path: string,
    request: Request,
    body: EncodableMessage<Request>,
    response: Response,
  ): Promise<DecodedMessage<Response>> {
    return callStore(this.port, path, [request, response], body)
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
    return new WatchStream(await this.port.another(WATCH_WINDOW_BYTES).converse('/etcdserverpb.Watch/Watch'))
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

type Call = Awaited<ReturnType<PortClient['converse']>>

/** A client that takes one response at a time, and only when the test wants it. */
class WatchStream {
  readonly #call: Call

  constructor(call: Call) {
    this.#call = call
  }

  async create(key: string): Promise<void> {
    await this.#call.send(encodeMessage(WatchRequest, { create: { key: Buffer.from(key) } }))
  }

  async next(): Promise<DecodedMessage<typeof WatchResponse>> {
    return decodeMessage(WatchResponse, (await this.#call.responses.next()).value)
  }

  close(): void {
    this.#call.cancel()
  }
}
