import { expect, test } from 'vitest'
import { post } from '../../../../test/support/clients/store-calls.ts'
import { SimulatedCluster } from '../../../../test/support/fixtures/simulated-cluster.ts'
import { PutRequest, PutResponse } from '../../../kv/messages.ts'
import { decodeMessage, encodeMessage, int64 } from '../../../protocol/protobuf/protobuf-message.ts'
import { StatusResponse } from './maintenance-service.ts'

const PUT = encodeMessage(PutRequest, { key: Buffer.from('a') })

test('the first call of a cluster creates the store', () =>
  SimulatedCluster.play(async cluster => {
    await expect(cluster.portOf(2).call('/etcdserverpb.KV/Missing')).rejects.toMatchObject({ code: 12 })
    const first = await cluster.portOf(3).call('/etcdserverpb.KV/Put', PUT)
    expect(decodeMessage(PutResponse, first).header?.revision).toBe(2)
  }))

test('without a majority, a member that has no store yet answers Status, and other calls fail as in etcd', () =>
  SimulatedCluster.play(async cluster => {
    const { clock } = cluster.client
    const broker = cluster.brokers.get(1)!
    for (const id of [2, 3]) await cluster.brokers.get(id)!.close()
    await cluster.until(() => broker.context.cluster.controllerId < 0)
    const port = cluster.portOf(1)
    const began = clock.mono()
    const errors = ['etcdserver: no leader']
    const status = decodeMessage(StatusResponse, await port.call('/etcdserverpb.Maintenance/Status'))
    expect(status).toMatchObject({ header: { memberId: 1n }, leader: 0n, errors })
    expect(await post(port, 'maintenance/status')).toMatchObject({ errors })
    const health = await port.call('/grpc.health.v1.Health/Check')
    expect(decodeMessage({ status: int64(1) }, health).status).toBeGreaterThan(0)
    const noLeader = { code: 14, message: errors[0] }
    await expect(port.call('/etcdserverpb.KV/Put', PUT, { hasleader: 'true' })).rejects.toMatchObject(
      noLeader,
    )
    expect(clock.mono() - began).toBeLessThan(2_000)
    expect(await post(port, 'kv/put', { key: 'YQ==' })).toEqual(noLeader)

    // A call that waits is served when the majority is back.
    const waiting = port.call('/etcdserverpb.KV/Put', PUT)
    await Promise.all([2, 3].map(id => cluster.start(id)))
    expect(decodeMessage(PutResponse, await waiting).header?.revision).toBe(2)
  }))
