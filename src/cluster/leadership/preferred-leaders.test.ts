/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { ElectLeaders } from '../../protocol/messages/elect-leaders.ts'

const ASSIGNMENTS = Array.from({ length: 9 }, (_, index) => [0, 1, 2].map(i => 1 + ((index + i) % 3)))
const PREFERRED = ASSIGNMENTS.map(([first]) => first)

/** Restarts broker 3, which leads a third of the partitions, and tells a story about their leaders. */
function afterRestart(settings: object, story: (cluster: SimulatedCluster) => Promise<void>) {
  return SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', ASSIGNMENTS)
    await cluster.until(() => cluster.leadersOf('t', 1).every((id, i) => id === PREFERRED[i]), 40_000)
    await restart(cluster)
    await story(cluster)
  }, settings)
}

async function restart(cluster: SimulatedCluster): Promise<void> {
  cluster.hosts.get(3)!.kill()
  await cluster.pause(6_000)
  await cluster.start(3)
}

test('partitions return to their preferred leader when it has been in sync for 30 s without a break', () =>
  afterRestart({}, async cluster => {
    await cluster.pause(20_000)
    await restart(cluster)
    await cluster.pause(29_000)
    expect(cluster.leadersOf('t', 1)).not.toContain(3)
    await cluster.pause(8_000)
    for (const nodeId of [1, 2, 3]) expect(cluster.leadersOf('t', nodeId)).toEqual(PREFERRED)
  }))

test.each([{ 'auto.leader.rebalance.enable': false }, { 'loggerhead.balance.mode': 'off' as const }])(
  'partitions do not return with %o',
  settings =>
    afterRestart({ ...settings, 'loggerhead.balance.delay.ms': 500 }, async cluster => {
      await cluster.pause(11_000)
      expect(cluster.leadersOf('t', 1)).not.toContain(3)
    }),
)

test('a leader serves clients again if its successor does not take over', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    cluster.hosts.get(1)!.kill()
    await cluster.until(() => cluster.leadersOf('t', 2)[0]! > 1)
    await cluster.start(1)
    const leader = cluster.leadersOf('t', 2)[0]!
    const { replica } = cluster.partitionOn(leader)
    await cluster.until(() => replica.inSync.includes(1))

    cluster.hosts.get(1)!.clock.pause()
    const election = { electionType: 0, topicPartitions: [{ topic: 't', partitions: [0] }], timeoutMs: 5_000 }
    const answer = cluster.ask(leader, ElectLeaders, election)
    await cluster.until(() => !replica.isServing)
    await cluster.until(() => replica.isServing, 600)
    const [result] = (await answer).replicaElectionResults[0]!.partitionResult
    expect(result!.errorCode).toBe(ErrorCode.REQUEST_TIMED_OUT)
  }))
