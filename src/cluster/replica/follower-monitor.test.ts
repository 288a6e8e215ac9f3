import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { buildBatch } from '../../protocol/record.ts'
import type { FollowerProgress } from '../raft/follower-progress.ts'
import { FollowerMonitor } from './follower-monitor.ts'

test('a follower stays in sync when producers begin to write after a long pause', { tags: 'system' }, () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    const leader = cluster.brokers
      .get(cluster.leadersOf('t', 1)[0]!)!
      .context.cluster.partitions.find('t', 0)!
    const { clock } = cluster.client
    const missing: number[] = []
    const write = async (ms: number) => {
      for (const end = clock.mono() + ms; clock.mono() < end;) {
        const records = buildBatch([{ value: 'x', timestamp: clock.wall() }])
        void (await leader.append(records, null)).done
        if (leader.replica.inSync.length < 3) missing.push(clock.mono())
        await cluster.pause(1)
      }
    }
    await write(1_000)
    await cluster.pause(60_000)
    await write(1_000)
    expect(missing).toEqual([])
  }),
)

test('a broker that comes back is in sync only when it has what it missed', { tags: 'system' }, () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    const leaderId = cluster.leadersOf('t', 1)[0]!
    const away = (leaderId % 3) + 1
    const { log, replica } = cluster.partitionOn(leaderId)
    const write = async () => {
      const records = buildBatch([{ value: 'x'.repeat(500_000), timestamp: cluster.client.clock.wall() }])
      await (await cluster.partitionOn(leaderId).append(records, null)).done
    }
    await write()
    await cluster.until(() => replica.inSync.includes(away))

    cluster.hosts.get(away)!.kill()
    await cluster.until(() => !replica.inSync.includes(away))
    for (let i = 0; i < 40; i++) await write()
    void cluster.start(away)
    while (!replica.inSync.includes(away)) await cluster.pause(1)
    const follower = replica.followers!.states().find(({ id }) => id.startsWith(`${away}.`))!
    expect(follower.matchEnd).toBe(log.endOffset)
  }),
)

test('a replica that has left its group is forgotten when another one joins', () => {
  const monitor = new FollowerMonitor()
  const followers = (...ids: string[]) => new Map(ids.map(id => [id, { matchEnd: 5 } as FollowerProgress]))
  monitor.sample(followers('stays', 'leaves'), 5, 1)
  for (const id of ['stays', 'leaves']) monitor.tell(id, 5, 0)
  monitor.sample(followers('stays', 'joins'), 5, 2)
  const isKnown = (id: string) => [monitor.hasMovedSince(id, 0), !monitor.tell(id, 5, 0)]
  expect(isKnown('stays')).toEqual([true, true])
  expect(isKnown('leaves')).toEqual([false, false])
})
