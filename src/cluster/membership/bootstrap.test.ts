import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { CreateTopics } from '../../protocol/messages/create-topics.ts'
import type { Voters } from '../raft/voters.ts'
import { type BootstrapMember, decideBootstrap, firstLevelOf } from './bootstrap.ts'

const derived = { clusterId: 'derived' }
const fresh = (nodeId: number, newestLevel = 21): [number, BootstrapMember] => [
  nodeId,
  { replica: `${nodeId}.disk`, voters: null, newestLevel, cluster: derived },
]
const own = {
  nodeId: 1,
  replica: '1.disk',
  newestLevel: 21,
  cluster: { ...derived, clusterUuid: 'drawn' },
  founders: [1, 2, 3],
}

test('the first node founds the cluster as soon as it has heard of all others', () => {
  expect(decideBootstrap(own, new Map([fresh(2)]), ['node 3'])).toMatchObject({ type: 'wait' })
  const others = new Map([fresh(3), fresh(2)])
  const voters = { version: 20, members: ['1.disk', '2.disk', '3.disk'], learners: [] }
  expect(decideBootstrap(own, others, [])).toEqual({ type: 'join', cluster: own.cluster, voters })
  const second = { ...own, nodeId: 2, replica: '2.disk' }
  expect(decideBootstrap(second, new Map([fresh(1), fresh(3)]), [])).toMatchObject({ type: 'wait' })
})

test('a node that joins neither founds a cluster nor becomes one of its first voters', () => {
  const all = new Map([fresh(1), fresh(2), fresh(3), fresh(0)])
  expect(decideBootstrap({ ...own, nodeId: 0, replica: '0.disk' }, all, [])).toMatchObject({ type: 'wait' })
  expect(decideBootstrap(own, all, [])).toMatchObject({ voters: { members: ['1.disk', '2.disk', '3.disk'] } })
})

test('a new cluster begins with the newest feature level that all nodes support', () => {
  const founded = decideBootstrap(own, new Map([fresh(2, 20), fresh(3)]), [])
  const { voters } = founded as { voters: Voters }
  expect([voters.version, firstLevelOf(voters)]).toEqual([19, 20]) // the version is stored
  const founder = { replica: '1.disk', voters, newestLevel: 21, cluster: own.cluster }
  const third = { ...own, nodeId: 3, replica: '3.disk' }
  expect(decideBootstrap(third, new Map([[1, founder]]), [])).toEqual(founded)
})

test('one node that knows the cluster prevents a second founding', () => {
  const voters = { version: 0, members: ['1.lost', '2.lost', '3.disk'], learners: [] }
  const others = new Map<number, BootstrapMember>([fresh(2), [3, { ...fresh(3)[1], voters }]])
  expect(decideBootstrap(own, others, [])).toMatchObject({ type: 'wait' })
})

test('a node that has lost its folder does not vote under its old name', () =>
  SimulatedCluster.play(async cluster => {
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const [wiped, survivor] = [1, 2, 3].filter(id => id !== controllerId) as [number, number]
    await cluster.createTopic('t', [[controllerId, wiped, survivor]])
    for (const id of [wiped, controllerId]) cluster.hosts.get(id)!.kill()
    cluster.hosts.get(wiped)!.disk = new MemoryDisk()
    cluster.start(wiped).catch(() => {}) // it waits until the end of the test
    await cluster.pause(10_000)
    expect(cluster.leadersOf('t', survivor)).toEqual([-1])
    expect(cluster.brokers.get(survivor)!.context.cluster.controllerId).toBe(-1)
  }))

test('topics can be created while a broker joins with an empty disk', () =>
  SimulatedCluster.play(async cluster => {
    const wiped = [1, 2, 3].find(id => id !== cluster.brokers.get(1)!.context.cluster.controllerId)!
    const other = [1, 2, 3].find(id => id !== wiped)!
    await cluster.createTopic('before', [[1, 2, 3]])
    cluster.hosts.get(wiped)!.kill()
    cluster.hosts.get(wiped)!.disk = new MemoryDisk()
    cluster.start(wiped).catch(() => {}) // it waits until the end of the test
    await cluster.pause(5_000)
    const create = async (name: string) => {
      const begun = cluster.client.clock.mono()
      const topic = { name, numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }
      const answer = await cluster.ask(other, CreateTopics, { topics: [topic], timeoutMs: 5_000 })
      expect(answer.topics[0]!.errorCode).toBe(ErrorCode.NONE)
      return cluster.client.clock.mono() - begun
    }
    expect(await create('first')).toBeLessThan(2_500)
    expect(await create('second')).toBeLessThan(500)
  }))

test('a broker comes back with an empty disk, and gets its replicas again', () =>
  SimulatedCluster.play(async cluster => {
    const { controllerId } = cluster.brokers.get(1)!.context.cluster
    const [wiped, survivor] = [1, 2, 3].filter(id => id !== controllerId) as [number, number]
    await cluster.createTopic('t', [[wiped, survivor, controllerId]])
    cluster.hosts.get(wiped)!.kill()
    cluster.hosts.get(wiped)!.disk = new MemoryDisk()
    await cluster.start(wiped)
    const { cluster: node } = cluster.brokers.get(controllerId)!.context
    const topic = () => node.metadata.findTopic('t')!
    await cluster.until(() => node.leadershipOf(topic(), 0).inSync.length === 3)

    // The broker votes again, on the partition and on the metadata.
    cluster.hosts.get(controllerId)!.kill()
    const { cluster: left } = cluster.brokers.get(survivor)!.context
    await cluster.until(() => left.controllerId !== controllerId && left.controllerId !== -1)
    await cluster.until(() => ![controllerId, -1].includes(cluster.leadersOf('t', survivor)[0]!))
  }))
