/**
 * @module-tag system
 */

import { expect, test } from 'vitest'
import type { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import {
  committedValues,
  createTransactionTopics,
  PLACE,
  startProducer,
} from '../../../test/support/fixtures/transaction-steps.ts'
import { interceptCalls } from '../../../test/support/harness/intercept-calls.ts'
import { fetchCommitted } from '../../client/group-offsets.ts'
import { brokerRequestMethod } from '../../cluster/inter-broker-client.ts'
import { recoverQuorum } from '../../cluster/membership/recover-quorum.ts'
import { GROUP_TOPIC, TRANSACTION_TOPIC } from '../../protocol/internal/topic-names.ts'
import { ElectionType, ElectLeaders } from '../../protocol/messages/elect-leaders.ts'
import { requireIdentity } from '../../storage/directory/data-folder.ts'

/** Time for several searches. */
const SEARCHES_MS = 16_000
const ALONE = {
  'controller.quorum.voters': '',
  'controller.listener.names': '',
  listeners: 'PLAINTEXT://broker-1:9092',
}

const contextOf = (cluster: SimulatedCluster, nodeId: number) => cluster.brokers.get(nodeId)!.context

/** Returns the topics in which a broker's first partition has an open transaction. */
function openTopics(cluster: SimulatedCluster, nodeId: number): string[] {
  return [PLACE.topic, GROUP_TOPIC].filter(topic => {
    const partition = contextOf(cluster, nodeId).cluster.partitions.require(topic, 0)
    return partition.lastStableOffset < partition.highWatermark
  })
}

async function write(producer: TransactionalClient, value: string, offset: number): Promise<void> {
  await producer.send(PLACE, [Buffer.from(value)])
  await producer.commitOffsets('g', [{ ...PLACE, offset }])
}

/** Lets the coordinators begin again with an empty log. */
async function emptyCoordinators(cluster: SimulatedCluster, replicas: readonly number[]): Promise<void> {
  const controller = contextOf(cluster, contextOf(cluster, 1).cluster.controllerId).cluster
  await controller.admin.deleteTopic(controller.metadata.findTopic(TRANSACTION_TOPIC)!)
  if (replicas.length > 0) await cluster.createTopic(TRANSACTION_TOPIC, [replicas])
}

function playAlone(story: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  const cluster = new SimulatedCluster(1, ALONE)
  const played = async () => {
    await cluster.start(1)
    await createTransactionTopics(cluster, { coordinator: [1], records: [1] })
    await story(cluster)
  }
  return cluster.simulation.schedule.finish(played(), 3_600_000)
}

test.each([
  ['has begun again with an empty log', [1]],
  ['is gone', []],
])('a single broker aborts records and offsets whose coordinator %s', (_, replicas) =>
  playAlone(async cluster => {
    await write(await startProducer(cluster, 'new'), 'hanging', 1)
    await emptyCoordinators(cluster, replicas)
    expect(openTopics(cluster, 1)).toEqual([PLACE.topic, GROUP_TOPIC])
    await cluster.until(() => openTopics(cluster, 1).length === 0, 5_100)
    expect(await committedValues(cluster, 1)).toEqual([])
    expect(await fetchCommitted(cluster.client, 'g')).toEqual([])
    expect(contextOf(cluster, 1).groups.runtime.require(0).store.isUnstable('g', PLACE.topic, 0)).toBe(false)
    expect(
      contextOf(cluster, 1)
        .health()
        .map(({ name }) => name),
    ).toContain('hanging transactions')
  }),
)

test('a leader aborts a hanging transaction, and leaves the live one beside it alone', () =>
  SimulatedCluster.play(async cluster => {
    await createTransactionTopics(cluster, { coordinator: [1, 3, 2], records: [2, 3, 1] })
    await write(await startProducer(cluster, 'old'), 'hanging', 1)
    await emptyCoordinators(cluster, [1, 3, 2])
    const producer = await startProducer(cluster, 'old')
    await write(producer, 'live', 2)
    await cluster.pause(SEARCHES_MS)
    await producer.end(true)
    await cluster.until(() => openTopics(cluster, 2).length === 0, 100)
    expect(await committedValues(cluster, 2)).toEqual(['live'])
    expect(await fetchCommitted(cluster.client, 'g')).toMatchObject([{ offset: 2 }])
  }))

test('nothing is aborted while the coordinator is away', () =>
  SimulatedCluster.play(async cluster => {
    await createTransactionTopics(cluster, { coordinator: [1], records: [2, 3, 1] })
    const producer = await startProducer(cluster, 'new')
    await write(producer, 'live', 1)
    cluster.hosts.get(1)!.kill()
    await cluster.pause(SEARCHES_MS)
    await cluster.start(1)
    await producer.end(true)
    await cluster.until(() => openTopics(cluster, 2).length === 0)
    expect(await committedValues(cluster, 2)).toEqual(['live'])
  }))

test('a committed transaction is not aborted while its markers are on their way', () =>
  SimulatedCluster.play(async cluster => {
    await createTransactionTopics(cluster, { coordinator: [1, 3, 2], records: [2, 3, 1] })
    const producer = await startProducer(cluster, 'new')
    await write(producer, 'committed', 1)
    const lose = () => Promise.reject(new Error('the markers are lost'))
    const endLoss = interceptCalls(contextOf(cluster, 1).cluster.peers, brokerRequestMethod, lose)
    await producer.end(true)
    await cluster.pause(SEARCHES_MS)
    expect(openTopics(cluster, 2)).toEqual([PLACE.topic, GROUP_TOPIC])
    endLoss()
    await cluster.until(() => openTopics(cluster, 2).length === 0)
    expect(await committedValues(cluster, 2)).toEqual(['committed'])
  }))

test('an answer about one transaction does not abort the next one of its producer', () =>
  playAlone(async cluster => {
    const producer = await startProducer(cluster, 'old')
    await write(producer, 'earlier', 0)
    await producer.end(true) // or the epoch of the coordinator would tell the next two transactions apart
    await write(producer, 'first', 1)
    const { transactions } = contextOf(cluster, 1)
    const { findOpen } = transactions
    let isAnswered = false
    transactions.findOpen = async indexes => {
      transactions.findOpen = findOpen
      await producer.end(true)
      await cluster.pause(100)
      const open = await transactions.findOpen(indexes)
      await write(producer, 'second', 2)
      isAnswered = true
      return open
    }
    await cluster.until(() => isAnswered)
    await cluster.pause(100)
    await producer.end(true)
    await cluster.until(() => openTopics(cluster, 1).length === 0)
    expect(await committedValues(cluster, 1)).toEqual(['earlier', 'first', 'second'])
    expect(await fetchCommitted(cluster.client, 'g')).toMatchObject([{ offset: 2 }])
  }))

test('a coordinator that was replaced does not say which transactions it knows', () =>
  SimulatedCluster.play(async cluster => {
    await createTransactionTopics(cluster, { coordinator: [1, 3, 2], records: [2, 3, 1] })
    await startProducer(cluster, 'new')
    for (const other of [2, 3]) cluster.simulation.network.cut('broker-1', `broker-${other}`)
    await expect(contextOf(cluster, 1).transactions.findOpen([0])).rejects.toThrow()
  }))

/**
 * Lets node 3 go on alone with the records of a transaction, but without what the coordinator has noted of
 * it. Returns the producer, which has noticed nothing.
 */
async function recoverWithoutTransaction(cluster: SimulatedCluster): Promise<TransactionalClient> {
  await createTransactionTopics(cluster, { coordinator: [1, 2, 3], records: [2, 3, 1] })
  const producer = await startProducer(cluster, 'new')
  await cluster.pause(100)
  cluster.simulation.network.cut('broker-1', 'broker-3')
  await write(producer, 'hanging', 1)
  await cluster.pause(100)
  for (const host of cluster.hosts.values()) host.kill()
  cluster.simulation.network.heal()
  const { disk, clock, random } = cluster.hosts.get(3)!.boot()
  const identity = await requireIdentity(disk, '/data')
  await recoverQuorum({ disk, clock, root: '/data', identity }, async () => true, random)
  await cluster.start(3)
  const topicPartitions = [TRANSACTION_TOPIC, GROUP_TOPIC, PLACE.topic].map(topic => ({
    topic,
    partitions: [0],
  }))
  await cluster.client.retry(() =>
    cluster.ask(3, ElectLeaders, { electionType: ElectionType.UNCLEAN, topicPartitions, timeoutMs: 5_000 }),
  )
  await cluster.client.refresh([PLACE.topic])
  expect(openTopics(cluster, 3)).toEqual([PLACE.topic, GROUP_TOPIC])
  return producer
}

test('a transaction that a forced recovery has lost is aborted, and its producer cannot go on with it', () =>
  SimulatedCluster.play(async cluster => {
    const producer = await recoverWithoutTransaction(cluster)
    await cluster.until(() => openTopics(cluster, 3).length === 0, 5_100)
    await expect(producer.send(PLACE, [Buffer.from('rest')])).rejects.toMatchObject({
      error: 'INVALID_PRODUCER_EPOCH',
    })
    expect(await committedValues(cluster, 3)).toEqual([])
  }))

test('the next producer does not commit a hanging transaction with its own, even before a search', () =>
  SimulatedCluster.play(async cluster => {
    await recoverWithoutTransaction(cluster)
    const next = await startProducer(cluster, 'old')
    await next.send(PLACE, [Buffer.from('next')])
    const offset = contextOf(cluster, 3).cluster.partitions.require(PLACE.topic, 0).highWatermark
    await next.commitOffsets('g', [{ ...PLACE, offset }])
    await next.end(true)
    await cluster.until(() => openTopics(cluster, 3).length === 0, 5_100)
    expect(await committedValues(cluster, 3)).toEqual(['next'])
    expect(await fetchCommitted(cluster.client, 'g')).toMatchObject([{ offset }])
  }))
