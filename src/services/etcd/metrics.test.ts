/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { readPrometheusText } from '../../../test/support/checkers/prometheus-text.ts'
import { post } from '../../../test/support/clients/store-calls.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import type { Broker } from '../../broker/broker.ts'
import { PutRequest } from '../../kv/messages.ts'
import { encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'

/** The metrics that the dashboard and the alerts of etcd read, except for those of the process. */
const OF_MIXIN = {
  etcd_server_: ['has_leader', 'leader_changes_seen_total', 'quota_backend_bytes'],
  etcd_server_proposals_: ['applied_total', 'committed_total', 'failed_total', 'pending'],
  etcd_disk_: ['wal_fsync_duration_seconds', 'backend_commit_duration_seconds'],
  etcd_mvcc_db_total_size_: ['in_bytes', 'in_use_in_bytes'],
  etcd_network_client_grpc_: ['received_bytes_total', 'sent_bytes_total'],
  etcd_network_peer_: [
    'received_bytes_total',
    'sent_bytes_total',
    'sent_failures_total',
    'round_trip_time_seconds',
  ],
  grpc_server_: ['started_total', 'handled_total', 'handling_seconds'],
}

/** Returns the first sample of a broker that begins with a text. */
async function sampleOf(broker: Broker, start: string): Promise<number | undefined> {
  const line = (await broker.metrics()).split('\n').find(one => one.startsWith(start))
  return line === undefined ? undefined : Number(line.split(' ').at(-1))
}

test('every broker has the metrics of etcd once the store exists, also if no client has asked it', () =>
  SimulatedCluster.play(async cluster => {
    const brokers = [1, 2, 3].map(id => cluster.brokers.get(id)!)
    const valuesOf = (start: string) => Promise.all(brokers.map(broker => sampleOf(broker, start)))
    expect(await valuesOf('etcd_server_has_leader')).toEqual([undefined, undefined, undefined])
    for (const key of ['YQ==', 'Yg==']) await post(cluster.portOf(1), 'kv/put', { key })
    await post(cluster.portOf(1), 'kv/deleterange', { key: 'YQ==' })
    await cluster.pause(61_000)
    expect(await valuesOf('etcd_server_has_leader')).toEqual([1, 1, 1])
    expect((await valuesOf('etcd_server_is_leader')).toSorted()).toEqual([0, 0, 1])
    expect(await valuesOf('etcd_debugging_mvcc_current_revision')).toEqual([4, 4, 4])
    expect(await valuesOf('etcd_disk_backend_commit_duration_seconds_count')).toEqual([1, 1, 1])
    const names = Object.entries(OF_MIXIN).flatMap(([start, ends]) => ends.map(end => start + end))
    const metrics = readPrometheusText(await brokers[0]!.metrics())
    expect(names.filter(name => !metrics.get(name)?.samples.length)).toEqual([])
    expect([
      await sampleOf(brokers[0]!, 'etcd_mvcc_put'),
      await sampleOf(brokers[0]!, 'etcd_mvcc_delete'),
    ]).toEqual([2, 1])
  }))

test('the metrics measure the bytes and times of a call, and show a member that is away', () =>
  SimulatedCluster.play(async cluster => {
    const broker = cluster.brokers.get(1)!
    await broker.context.store.open()
    const value = async (start: string) => (await sampleOf(broker, start))!
    const syncs = await value('etcd_disk_wal_fsync_duration_seconds_count')
    const request = encodeMessage(PutRequest, { key: Buffer.alloc(100, 1) })
    const response = await cluster.portOf(1).call('/etcdserverpb.KV/Put', request)
    await cluster.pause(1_000)
    expect(await value('etcd_network_client_grpc_received_bytes_total')).toBe(request.length)
    expect(await value('etcd_network_client_grpc_sent_bytes_total')).toBe(response.length)
    expect(await value('grpc_server_handling_seconds_sum')).toBeGreaterThan(0)
    expect(await value('etcd_disk_wal_fsync_duration_seconds_count')).toBeGreaterThan(syncs)
    expect(await value('etcd_network_peer_round_trip_time_seconds_sum{To="2"}')).toBeGreaterThan(0)

    const failuresOf = (id: number) => value(`etcd_network_peer_sent_failures_total{To="${id}"}`)
    const before = [await failuresOf(2), await failuresOf(3)]
    await cluster.brokers.get(3)!.close()
    await cluster.pause(10_000)
    expect(await failuresOf(2)).toBe(before[0])
    expect(await failuresOf(3)).toBeGreaterThan(before[1]!)
  }))
