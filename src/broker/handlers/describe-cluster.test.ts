import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { DescribeCluster } from '../../protocol/messages/describe-cluster.ts'

test('returns brokers that cannot be reached only to clients that ask for them', () =>
  SimulatedCluster.play(async cluster => {
    cluster.hosts.get(3)!.kill()
    await cluster.pause(5_000)
    const ask = async (includeFencedBrokers: boolean) => {
      const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers }
      const { brokers } = await cluster.ask(1, DescribeCluster, request)
      return brokers.map(({ brokerId, host, isFenced }) => [brokerId, host, isFenced])
    }
    const alive = [1, 2].map(nodeId => [nodeId, `broker-${nodeId}`, false])
    expect(await ask(false)).toEqual(alive)
    expect(await ask(true)).toEqual([...alive, [3, 'broker-3', true]])
  }))
