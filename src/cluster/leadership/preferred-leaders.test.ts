import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ElectLeaders } from '../../protocol/messages/elect-leaders.ts'

test('partitions return to their preferred leaders at regular intervals', () =>
  SimulatedCluster.play(
    async cluster => {
      const assignments = Array.from({ length: 9 }, (_, index) => [0, 1, 2].map(i => 1 + ((index + i) % 3)))
      const preferred = assignments.map(([first]) => first)
      await cluster.createTopic('t', assignments)
      await cluster.until(() => cluster.leadersOf('t', 1).every((id, i) => id === preferred[i]), 70_000)

      cluster.hosts.get(3)!.kill()
      await cluster.until(() => !cluster.leadersOf('t', 1).some(id => id === 3 || id === -1))
      await cluster.start(3)
      await cluster.pause(50_000)
      expect(cluster.leadersOf('t', 1)).not.toContain(3)
      await cluster.pause(25_000)
      for (const nodeId of [1, 2, 3]) expect(cluster.leadersOf('t', nodeId)).toEqual(preferred)
    },
    { 'leader.imbalance.check.interval.seconds': 60 },
  ))

test('a leader serves clients again if its successor does not take over', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    cluster.hosts.get(1)!.kill()
    await cluster.until(() => cluster.leadersOf('t', 2)[0]! > 1)
    await cluster.start(1)
    const leader = cluster.leadersOf('t', 2)[0]!
    const { replica } = cluster.brokers.get(leader)!.context.cluster.partitions.find('t', 0)!
    await cluster.until(() => replica.inSync.includes(1))

    cluster.hosts.get(1)!.clock.pause()
    const election = { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 5_000 }
    const answer = cluster.ask(leader, ElectLeaders, election)
    await cluster.until(() => !replica.isServing)
    await cluster.until(() => replica.isServing, 600)
    const [result] = (await answer).replicaElectionResults[0]!.partitionResult
    expect(result!.errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
  }))
