/**
 * Requests between brokers that arrive after their sender has given up; see docs/decisions/replication.md.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import {
  committedValues,
  createTransactionTopics,
  moveLeader,
  PLACE,
  startProducer,
} from '../../test/support/fixtures/transaction-steps.ts'
import { interceptCalls } from '../../test/support/harness/intercept-calls.ts'
import { fetchCommitted } from '../client/group-offsets.ts'
import { brokerRequestMethod } from '../cluster/inter-broker-client.ts'
import { NotAppliedError } from '../protocol/call-error.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { GROUP_TOPIC, KV_TOPIC } from '../protocol/internal/topic-names.ts'
import { DeleteTopics } from '../protocol/messages/delete-topics.ts'
import { IncrementalAlterConfigs } from '../protocol/messages/incremental-alter-configs.ts'
import { ZERO_UUID } from '../protocol/schema.ts'
import { replicatedAppendMethod } from '../state-machines/partition-replicated-log.ts'
import { KV_ENGINE_FOLDER } from '../storage/directory/engine-folder.ts'

const STALL_MS = 16_000
const TOPIC_RESOURCE = 2

/** Holds back the next frames from one broker to another for 8 s. Returns a promise for their arrival. */
async function stall(cluster: SimulatedCluster, from: number, to: number) {
  cluster.simulation.stalls.begin(`broker-${from}`, `broker-${to}`, STALL_MS)
  const arrival = cluster.pause(STALL_MS + 500)
  await cluster.pause(STALL_MS / 2) // by now, heartbeats are all that still gets through
  return { arrival }
}

const contextOf = (cluster: SimulatedCluster, nodeId: number) => cluster.brokers.get(nodeId)!.context

function rolesIn(cluster: SimulatedCluster) {
  const controller = contextOf(cluster, 1).cluster.controllerId
  return { controller, sender: (controller % 3) + 1 }
}

/**
 * Aborts a transaction while node 2 leads its partitions, and begins the next one while node 3 does. Commits
 * that one when node 2 leads again, and has got the first markers. Node 1 is the coordinator. `holdMarkers`
 * returns a function that resolves when the markers have arrived.
 */
async function playLateMarkers(
  cluster: SimulatedCluster,
  holdMarkers: () => Promise<() => Promise<unknown>>,
) {
  await createTransactionTopics(cluster, { coordinator: [1, 3, 2], records: [2, 3, 1] })
  const producer = await startProducer(cluster, 'old')
  const write = async (value: string, offset: number) => {
    await producer.send(PLACE, [Buffer.from(value)])
    await producer.commitOffsets('g', [{ ...PLACE, offset }])
  }
  const moveLeaders = (nodeId: number) =>
    Promise.all([PLACE.topic, GROUP_TOPIC].map(topic => moveLeader(cluster, topic, nodeId)))
  await write('aborted', 1)
  const deliver = await holdMarkers()
  await producer.end(false)
  await moveLeaders(3)
  await write('A', 2)
  await moveLeaders(2)
  await cluster.pause(100) // until the groups are loaded
  await deliver()
  await producer.send(PLACE, [Buffer.from('B')])
  await producer.end(true)
  await cluster.pause(100)
  expect(await committedValues(cluster, 2)).toEqual(['A', 'B'])
  expect(await fetchCommitted(cluster.client, 'g')).toMatchObject([{ offset: 2 }])
}

test('a late marker does not end the next transaction', () =>
  SimulatedCluster.play(cluster =>
    playLateMarkers(cluster, async () => {
      const { arrival } = await stall(cluster, 1, 2)
      return () => arrival
    }),
  ))

test('a marker for an earlier leader epoch is refused, even if it meets its deadline', () =>
  SimulatedCluster.play(cluster =>
    playLateMarkers(cluster, async () => {
      const held: (() => Promise<Buffer>)[] = []
      const end = interceptCalls(contextOf(cluster, 1).cluster.peers, brokerRequestMethod, send => {
        end()
        held.push(send)
        return Promise.reject(new KafkaError('REQUEST_TIMED_OUT'))
      })
      return () => held[0]!()
    }),
  ))

test('a late DeleteTopics does not delete the topic that the client has created since', () =>
  SimulatedCluster.play(async cluster => {
    const { controller, sender } = rolesIn(cluster)
    const remove = async (nodeId: number) => {
      const answer = await cluster.ask(nodeId, DeleteTopics, {
        topics: [{ name: 't', topicId: ZERO_UUID }],
        timeoutMs: 2_000,
      })
      return answer.responses[0]!.errorCode
    }
    await cluster.createTopic('t', [[controller]], sender)
    const { arrival } = await stall(cluster, sender, controller)
    expect(await remove(sender)).toBe(ErrorCode.REQUEST_TIMED_OUT)
    expect(await remove(controller)).toBe(ErrorCode.NONE)
    const { topicId } = await cluster.createTopic('t', [[controller]], controller)
    await arrival
    expect(contextOf(cluster, controller).cluster.metadata.findTopic('t')).toMatchObject({ topicId })
  }))

test('a late change of a setting does not replace the next one, although its broker still waits', () =>
  SimulatedCluster.play(async cluster => {
    const { controller, sender } = rolesIn(cluster)
    const set = async (nodeId: number, value: string) => {
      const configs = [{ name: 'retention.ms', configOperation: 0, value }]
      const resources = [{ resourceType: TOPIC_RESOURCE, resourceName: 't', configs }]
      const answer = await cluster.ask(nodeId, IncrementalAlterConfigs, { resources, validateOnly: false })
      return answer.responses[0]!.errorCode
    }
    await cluster.createTopic('t', [[controller]], sender)
    await stall(cluster, sender, controller)
    const late = set(sender, '1')
    await cluster.pause(3_000) // the client gives up
    expect(await set(controller, '-1')).toBe(ErrorCode.NONE)
    expect(await late).toBe(ErrorCode.REQUEST_TIMED_OUT)
    const { metadata } = contextOf(cluster, controller).cluster
    expect(metadata.configsOf(TOPIC_RESOURCE, 't').get('retention.ms')).toBe('-1')
  }))

const key = Buffer.from('k')

/** Opens the store, which node 1 leads. Returns functions that write and read a key through a broker. */
async function openStore(cluster: SimulatedCluster) {
  const storeOf = (nodeId: number) => contextOf(cluster, nodeId).store.open()
  for (const nodeId of [1, 2, 3]) await storeOf(nodeId)
  await moveLeader(cluster, KV_TOPIC, 1)
  await cluster.pause(10)
  return {
    put: async (nodeId: number, value: string) =>
      (await storeOf(nodeId)).put({ key, value: Buffer.from(value) }),
    get: async (nodeId: number) => String((await (await storeOf(nodeId)).range({ key })).kvs?.[0]?.value),
  }
}

test('a late write to the store does not replace the next write of its client', () =>
  SimulatedCluster.play(async cluster => {
    const { put, get } = await openStore(cluster)
    await put(2, 'first')
    const { arrival } = await stall(cluster, 2, 1)
    await expect(put(2, 'given up')).rejects.toMatchObject({ error: 'TIMED_OUT' })
    await put(3, 'last')
    await arrival
    expect(await get(3)).toBe('last')
  }))

test('a write that waits until the leader has opened the store does not count in a later term', () =>
  SimulatedCluster.play(async cluster => {
    const { put, get } = await openStore(cluster)
    const opening = Promise.withResolvers<void>()
    const host = cluster.hosts.get(1)!
    host.kill()
    host.disk.fail({ path: KV_ENGINE_FOLDER, times: Infinity, wait: () => opening.promise })
    await cluster.start(1)
    await moveLeader(cluster, KV_TOPIC, 1)
    await cluster.pause(10)
    await expect(put(2, 'given up')).rejects.toMatchObject({ error: 'TIMED_OUT' })
    await moveLeader(cluster, KV_TOPIC, 3)
    await put(3, 'last')
    await moveLeader(cluster, KV_TOPIC, 1)
    opening.resolve()
    await cluster.pause(1_000)
    expect(await get(3)).toBe('last')
  }))

test('a write that finds a leader at the last moment expires before its client hears of the timeout', () =>
  SimulatedCluster.play(async cluster => {
    const { put } = await openStore(cluster)
    const { peers } = contextOf(cluster, 2).cluster
    const { clock } = cluster.client
    const electedAt = clock.mono() + 4_900
    let givesUpAt = 0
    interceptCalls(peers, replicatedAppendMethod, async (_, timeoutMs) => {
      if (clock.mono() < electedAt) throw new NotAppliedError()
      givesUpAt = clock.mono() + timeoutMs
      return new Promise(() => {})
    })
    await expect(put(2, 'given up')).rejects.toMatchObject({ error: 'TIMED_OUT' })
    expect(givesUpAt).toBeGreaterThan(electedAt)
    expect(givesUpAt).toBeLessThan(clock.mono())
  }))
