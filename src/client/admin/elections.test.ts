import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { pause } from '../../base/clock.ts'
import { ElectionType } from '../../protocol/messages/elect-leaders.ts'
import { electLeaders } from './elections.ts'

test('an unclean election succeeds although the survivor needs seconds to take over', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[3, 2]])
    await cluster.produce('t', ['kept'])
    cluster.hosts.get(3)!.kill()
    await cluster.until(() => cluster.leadersOf('t', 1)[0] === -1)
    await cluster.pause(10_000)
    const { disk, clock } = cluster.hosts.get(2)!
    disk.fail({ on: ['write', 'sync'], times: Infinity, wait: () => pause(clock, 400) })
    const place = { topic: 't', partition: 0 }
    expect(await electLeaders(cluster.client, ElectionType.UNCLEAN, [place])).toEqual([place])
    expect(cluster.leadersOf('t', 2)).toEqual([2])
  }))
