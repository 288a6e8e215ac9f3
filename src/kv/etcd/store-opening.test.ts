import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/simulated-cluster.ts'
import { post } from '../../../test/support/store-gateway.ts'
import { bytesOf, type RpcMethods } from '../../base/rpc.ts'
import { decodeMessage, encodeMessage, int64 } from '../../protocol/protobuf/protobuf-message.ts'
import { PutRequest, PutResponse } from '../messages.ts'
import { StatusResponse } from './maintenance-service.ts'

const NOTHING: Buffer = Buffer.alloc(0)
const PUT = encodeMessage(PutRequest, { key: Buffer.from('a') })

/** Makes a call with one request, as the server for gRPC does. */
async function call(methods: RpcMethods, path: string, request = NOTHING, sent: Record<string, string> = {}) {
  const method = methods.get(path)!
  const headers = (name: string) => sent[name]
  if ('unary' in method) return bytesOf(await method.unary(request, headers))
  let response = NOTHING
  async function* requests() {
    yield request
  }
  await method.stream({
    headers,
    requests: requests(),
    send: async message => {
      response = await bytesOf(message)
    },
    signal: new AbortController().signal,
  })
  return response
}

test('the first call of a cluster creates the store, and later ones go to it directly', () =>
  SimulatedCluster.play(async cluster => {
    const methods = await cluster.brokers.get(2)!.context.store.methods()
    await expect(call(methods, '/etcdserverpb.KV/Missing')).rejects.toMatchObject({ code: 12 })
    expect(methods.get('/etcdserverpb.KV/Put')).toHaveProperty('unary')
    const first = await call(
      await cluster.brokers.get(3)!.context.store.methods(),
      '/etcdserverpb.KV/Put',
      PUT,
    )
    expect(decodeMessage(PutResponse, first).header?.revision).toBe(2)
  }))

test('without a majority, a member that has no store yet answers Status, and other calls fail as in etcd', () =>
  SimulatedCluster.play(async cluster => {
    const { clock } = cluster.client
    const broker = cluster.brokers.get(1)!
    for (const id of [2, 3]) await cluster.brokers.get(id)!.close()
    await cluster.until(() => broker.context.cluster.controllerId < 0)
    const methods = await broker.context.store.methods()
    const began = clock.mono()
    const errors = ['etcdserver: no leader']
    const status = decodeMessage(StatusResponse, await call(methods, '/etcdserverpb.Maintenance/Status'))
    expect(status).toMatchObject({ header: { memberId: 1n }, leader: 0n, errors })
    expect(await post(broker, 'maintenance/status')).toMatchObject({ errors })
    const health = await call(methods, '/grpc.health.v1.Health/Check')
    expect(decodeMessage({ status: int64(1) }, health).status).toBeGreaterThan(0)
    const noLeader = { code: 14, message: errors[0] }
    await expect(call(methods, '/etcdserverpb.KV/Put', PUT, { hasleader: 'true' })).rejects.toMatchObject(
      noLeader,
    )
    expect(clock.mono() - began).toBeLessThan(2_000)
    expect(await post(broker, 'kv/put', { key: 'YQ==' })).toEqual(noLeader)

    // A call that waits is served when the majority is back.
    const waiting = call(methods, '/etcdserverpb.KV/Put', PUT)
    await Promise.all([2, 3].map(id => cluster.start(id)))
    expect(decodeMessage(PutResponse, await waiting).header?.revision).toBe(2)
  }))
