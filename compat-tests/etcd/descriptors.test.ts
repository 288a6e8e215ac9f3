import { loadFileDescriptorSetFromBuffer, type ServiceDefinition } from '@grpc/proto-loader'
import { expect, test } from 'vitest'
import { KvAuthorizer } from '../../src/kv/access/kv-authorizer.ts'
import { TxnRequest } from '../../src/kv/messages.ts'
import {
  bytes,
  decodeMessage,
  encodeMessage,
  repeated,
} from '../../src/protocol/protobuf/protobuf-message.ts'
import { describeServices } from '../../src/services/etcd/grpc/descriptors.ts'
import { etcdServices } from '../../src/services/etcd/grpc/etcd-services.ts'
import type { KvServingNode } from '../../src/services/etcd/grpc/kv-serving-node.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { MemoryAccounts } from '../../test/support/fakes/store-accounts.ts'

/** The procedures are only described, not called, so they need no store. */
const clock = new ManualClock()
const services = etcdServices({ store: {} } as KvServingNode, {
  clock,
  random: new SeededRandom(1),
  progressMs: 1,
  authorizer: new KvAuthorizer(new MemoryAccounts(clock)),
})

function load(): Record<string, ServiceDefinition> {
  const files = describeServices(services).map(({ encoded }) => encoded)
  const set = encodeMessage({ file: repeated(bytes(1)) }, { file: files })
  const options = { keepCase: true, enums: String, longs: String, defaults: false }
  return loadFileDescriptorSetFromBuffer(set, options) as Record<string, ServiceDefinition>
}

test('a tool that reads the descriptors finds every procedure, and knows which ones are streams', () => {
  const loaded = load()
  for (const [name, methods] of Object.entries(services))
    expect(Object.keys(loaded[name]!)).toEqual(Object.keys(methods))
  const { KV, Watch } = { KV: loaded['etcdserverpb.KV']!, Watch: loaded['etcdserverpb.Watch']! }
  expect(KV.Range).toMatchObject({ requestStream: false, responseStream: false })
  expect(KV.RangeStream).toMatchObject({ requestStream: false, responseStream: true })
  expect(Watch.Watch).toMatchObject({ requestStream: true, responseStream: true })
  expect(loaded['v3lockpb.Lock']!.Lock).toMatchObject({ requestStream: false, responseStream: false })
})

test('messages that a tool encodes by the descriptors are understood', () => {
  const { Txn } = load()['etcdserverpb.KV']!
  const key = Buffer.from('a')
  const inner = { compare: [{ key, target: 'LEASE', lease: '-5' }], success: [{ request_put: { key } }] }
  const encoded = Txn!.requestSerialize({ success: [{ request_txn: inner }] })
  const { success } = decodeMessage(TxnRequest, encoded)
  const { compare } = decodeMessage(TxnRequest, success[0]!.txn!)
  expect(compare).toMatchObject([{ key, target: 4, lease: -5n }])
})
