/**
 * Tests that a start or a command which refuses a folder leaves it as it is. The brokers are killed before,
 * so that a recovery would have something to write.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { contentsOf } from '../../test/support/folder-contents.ts'
import { SimulatedCluster } from '../../test/support/simulated-cluster.ts'
import type { World } from '../base/world.ts'
import { requireIdentity } from '../storage/directory/data-folder.ts'
import { repairPartition } from '../storage/directory/repair.ts'
import { requireKnownLevel } from './folder-inspection.ts'
import { followRecovery } from './membership/recover-quorum.ts'
import { OWN_LEVELS } from './metadata/feature-level.ts'

const ALONE = { 'controller.quorum.voters': '' }
const OLDER = { oldest: 1, newest: OWN_LEVELS.newest - 1 }
const root = '/data'

type Refusal = [message: RegExp, attempt: (cluster: SimulatedCluster, world: World) => Promise<unknown>]

function startOlder(cluster: SimulatedCluster): Promise<unknown> {
  cluster.levels = OLDER
  return cluster.start(1).finally(() => {
    cluster.levels = OWN_LEVELS
  })
}

const OF_ANY: Refusal[] = [
  [/cannot start.*level/, startOlder],
  [/level/, (_, world) => requireKnownLevel(world, root, OLDER)],
  [/belongs to cluster/, cluster => cluster.start(1, { 'loggerhead.cluster.id': 'MkU3OEVBNTcwNTJENDM2Qk' })],
  [/belongs to node 1/, cluster => cluster.start(1, { ...ALONE, 'node.id': 7 })],
  [/has no partition/, (_, world) => repairPartition({ ...world, root, folder: 'typo-0', cutAt: undefined })],
  [
    /has no segment/,
    (_, world) => repairPartition({ ...world, root, folder: 't-0', cutAt: { segment: 7, position: 0 } }),
  ],
]
const OF_ONE: Refusal[] = [
  [
    /cannot join another cluster/,
    cluster => cluster.start(1, { 'controller.quorum.voters': '2@broker-2:9093' }),
  ],
]
const OF_THREE: Refusal[] = [
  [/belongs to a cluster of 3/, cluster => cluster.start(1, ALONE)],
  [
    /process.roles is controller/,
    cluster =>
      cluster.start(1, {
        'process.roles': 'controller',
        listeners: 'CONTROLLER://broker-1:9093',
        'loggerhead.kv.listeners': '',
      }),
  ],
  [
    /not the one that was recovered/,
    async (_, world) => {
      const point = { clusterUuid: 'new', formerUuid: 'other', newestTerm: 0, endOffset: 0 }
      return followRecovery(
        { ...world, root, identity: await requireIdentity(world.disk, root) },
        point,
        async () => true,
      )
    },
  ],
]

test.each([
  ['a single broker', 1, OF_ONE],
  ['a node of a cluster', 3, OF_THREE],
])('no refusal changes the folder of %s', (_, brokers, refusals) =>
  SimulatedCluster.playOn({ brokers, settings: brokers === 1 ? ALONE : {} }, async cluster => {
    await cluster.createTopic('t', [cluster.nodes])
    await cluster.produce('t', ['kept'])
    const host = cluster.hosts.get(1)!
    for (const [message, attempt] of [...OF_ANY, ...refusals]) {
      host.kill()
      const world = host.boot()
      const before = await contentsOf(world.disk, root)
      await expect(attempt(cluster, world)).rejects.toThrow(message)
      const after = await contentsOf(world.disk, root)
      const changed = Object.keys({ ...before, ...after }).filter(path => before[path] !== after[path])
      expect(changed, String(message)).toEqual([])
    }
    await cluster.start(1)
  }),
)
