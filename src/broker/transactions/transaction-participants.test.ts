import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import type { TransactionEnd } from '../../protocol/record-control.ts'
import { TransactionParticipants, type TransactionParticipantsOptions } from './transaction-participants.ts'

const end: TransactionEnd = {
  producerId: 7,
  producerEpoch: 1,
  isCommit: true,
  coordinatorEpoch: 3,
  hasNewEpoch: true,
}

test('a partition needs no marker only if the controller confirms that there is none', async () => {
  const topics = new Map([['small', { partitions: [] }]])
  const cluster = { metadata: { findTopic: (name: string) => topics.get(name) } } as unknown as Cluster
  let hasController = false
  const confirmMetadata = async () => {
    if (!hasController) throw new Error('there is no controller')
  }
  const clock = new ManualClock()
  const participants = new TransactionParticipants({
    cluster,
    clock,
    confirmMetadata,
  } as unknown as TransactionParticipantsOptions)
  for (const topic of ['deleted', 'small']) {
    const partitions = new Map([[topic, new Set([0])]])
    hasController = false
    expect(await participants.writeMarkers(end, partitions)).toEqual(partitions)
    hasController = true
    expect(await participants.writeMarkers(end, partitions)).toEqual(new Map())
  }
})

test('a partition that cannot store its marker does not hold up the others', async () => {
  const clock = new ManualClock()
  const ends: Record<string, () => Promise<number>> = {
    stuck: () => new Promise(() => {}),
    fine: async () => 0,
  }
  const cluster = {
    nodeId: 1,
    metadata: { findTopic: () => ({ partitions: [{}] }) },
    leadershipOf: () => ({ leaderId: 1 }),
    partitions: { require: (topic: string) => ({ endTransaction: ends[topic] }) },
  } as unknown as Cluster
  const participants = new TransactionParticipants({
    cluster,
    clock,
  } as unknown as unknown as TransactionParticipantsOptions)
  const partitions = new Map(Object.keys(ends).map(topic => [topic, new Set([0])]))
  let left: unknown
  void participants.writeMarkers(end, partitions).then(result => {
    left = result
  })
  await clock.advance(5_000)
  await clock.settle()
  expect(left).toEqual(partitions)
  expect(clock.timers).toBe(0)
})

test('markers do not wait until the controller has said what became of an unknown topic', async () => {
  const clock = new ManualClock()
  const ended: string[] = []
  const cluster = {
    nodeId: 1,
    metadata: { findTopic: (name: string) => (name === 'deleted' ? undefined : { partitions: [{}] }) },
    leadershipOf: () => ({ leaderId: 1 }),
    partitions: { require: (topic: string) => ({ endTransaction: async () => ended.push(topic) }) },
  } as unknown as Cluster
  const confirmMetadata = () => new Promise<void>(() => {})
  const options = { cluster, clock, confirmMetadata } as unknown as unknown as TransactionParticipantsOptions
  const partitions = new Map(['deleted', 'present'].map(topic => [topic, new Set([0])]))
  const left = new TransactionParticipants(options).writeMarkers(end, partitions)
  await clock.settle()
  expect(ended).toEqual(['present'])
  await clock.advance(5_000)
  expect(await left).toEqual(new Map([['deleted', new Set([0])]]))
})
