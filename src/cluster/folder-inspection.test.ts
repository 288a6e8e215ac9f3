/**
 * Tests that a start or a command which refuses a folder leaves it as it is. Most brokers are killed
 * before, so that a recovery would have something to write.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { contentsOf } from '../../test/support/checkers/folder-contents.ts'
import { copyFolder } from '../../test/support/fixtures/copied-folder.ts'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import { backUpHost } from '../../test/support/fixtures/simulated-restore.ts'
import { slowDown } from '../../test/support/harness/simulation/slow-links.ts'
import { BRIDGE_BUILD, NEXT_BUILD, OBSOLETE_BUILD } from '../../test/support/other-builds.ts'
import type { World } from '../base/world.ts'
import { raiseFeature } from '../client/admin/features.ts'
import { METADATA_TOPIC } from '../protocol/internal/topic-names.ts'
import { requireIdentity } from '../storage/directory/data-folder.ts'
import { repairPartition } from '../storage/directory/repair.ts'
import { requireKnownLevel } from './folder-inspection.ts'
import type { MetadataReplica } from './membership/quorum.ts'
import { followRecovery } from './membership/recover-quorum.ts'
import { LEVEL_FEATURE, type LevelRange, OWN_LEVELS } from './metadata/feature-level.ts'
import { ConfigResourceCode } from './metadata/metadata-image.ts'

const ALONE = { 'controller.quorum.voters': '' }
const root = '/data'

type Refusal = [message: RegExp, attempt: (cluster: SimulatedCluster, world: World) => Promise<unknown>]

const OF_ANY: Refusal[] = [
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

/** Plays a story with brokers that have a record in topic t. */
function play(brokers: number, levels: LevelRange, story: (cluster: SimulatedCluster) => Promise<void>) {
  return SimulatedCluster.playOn({ brokers, levels, settings: brokers === 1 ? ALONE : {} }, async cluster => {
    await cluster.createTopic('t', [cluster.nodes])
    await cluster.produce('t', ['kept'])
    await story(cluster)
  })
}

async function expectUnchanged(cluster: SimulatedCluster, refusals: readonly Refusal[]): Promise<void> {
  const host = cluster.hosts.get(1)!
  for (const [message, attempt] of refusals) {
    host.kill()
    const world = host.boot()
    const before = await contentsOf(world.disk, root)
    await expect(attempt(cluster, world)).rejects.toThrow(message)
    const after = await contentsOf(world.disk, root)
    const changed = Object.keys({ ...before, ...after }).filter(path => before[path] !== after[path])
    expect(changed, String(message)).toEqual([])
  }
}

async function restartAll(cluster: SimulatedCluster, levels: LevelRange): Promise<void> {
  for (const host of cluster.hosts.values()) host.kill()
  cluster.levels = levels
  await Promise.all(cluster.nodes.map(nodeId => cluster.start(nodeId)))
}

const nodeOf = (cluster: SimulatedCluster, nodeId: number) => cluster.brokers.get(nodeId)!.context.cluster

/** The ways in which the folder of node 1 gets to another build. */
const ENDINGS: Record<string, (cluster: SimulatedCluster) => unknown> = {
  'a clean stop': cluster => cluster.brokers.get(1)!.close(),
  'a kill': cluster => cluster.hosts.get(1)!.kill(),
  async 'the restore of a backup'(cluster) {
    const host = cluster.hosts.get(1)!
    const backup = await backUpHost(host, [root])
    host.loseDisk()
    await copyFolder(backup.disk, root, host.boot().disk, root)
  },
}

describe.each([
  ['a single broker', 1, OF_ONE],
  ['a node of a cluster', 3, OF_THREE],
])('the folder of %s', (_, brokers, refusals) => {
  test('is changed by no refusal of settings or arguments', () =>
    play(brokers, OWN_LEVELS, async cluster => {
      await expectUnchanged(cluster, [...OF_ANY, ...refusals])
      await cluster.start(1)
    }))

  describe.each([
    ['low', OBSOLETE_BUILD, /cannot start.*loggerhead cluster upgrade/],
    ['high', NEXT_BUILD, /cannot start.*Upgrade it to the version/],
  ])('whose feature level is too %s', (_, levels, remedy) => {
    test.each(Object.entries(ENDINGS))('is refused after %s, and no file changes', (_, end) =>
      play(brokers, levels, async cluster => {
        const store = await cluster.brokers.get(1)!.context.store.open()
        await store.put({ key: Buffer.from('in the engine'), value: Buffer.from('kept') })
        await end(cluster)
        cluster.levels = OWN_LEVELS
        await expectUnchanged(cluster, [
          [remedy, () => cluster.start(1)],
          [remedy, (_, world) => requireKnownLevel(world, root)],
        ])
      }),
    )
  })
})

test('a new node joins a cluster that once had a level that is too low, even if it is killed at that level', () =>
  play(3, OBSOLETE_BUILD, async cluster => {
    // The log is so long that a new node gets it in several appends.
    const value = new Map([['filler', 'x'.repeat(30_000)]])
    const filler = {
      type: 'config',
      resourceType: ConfigResourceCode.GROUP,
      resourceName: 'g',
      value,
    } as const
    const { metadataLog } = nodeOf(cluster, nodeOf(cluster, 1).controllerId)
    for (let count = 0; count < 100; count++)
      await metadataLog.change(() => ({ changes: [filler], result: undefined }))
    await restartAll(cluster, BRIDGE_BUILD)
    await raiseFeature(cluster.client, LEVEL_FEATURE, OWN_LEVELS.oldest)
    await restartAll(cluster, OWN_LEVELS)

    const host = cluster.hosts.get(1)!
    host.loseDisk()
    slowDown(cluster.simulation, 'broker-1', ['broker-2', 'broker-3'])
    cluster.start(1).catch(() => {})
    const controller = () => [2, 3].map(id => nodeOf(cluster, id)).find(node => node.isController)
    const isPartial = ({ isVoter, endOffset }: MetadataReplica) => !isVoter && endOffset > 0 && endOffset < 50
    await cluster.until(() => controller()?.metadataReplicas.some(isPartial) === true)
    host.kill()
    await cluster.start(1)
    expect(nodeOf(cluster, 1).metadata.featureLevel).toBe(OWN_LEVELS.oldest)
  }))

test('a metadata log that a repair has emptied gets a feature level again', () =>
  play(1, OWN_LEVELS, async cluster => {
    await cluster.brokers.get(1)!.close()
    const cut = { root, folder: `${METADATA_TOPIC}-0`, cutAt: { segment: 0, position: 0 } }
    await repairPartition({ ...cluster.hosts.get(1)!.boot(), ...cut })
    await restartAll(cluster, OWN_LEVELS)
    expect(nodeOf(cluster, 1).metadata.featureLevel).toBe(OWN_LEVELS.newest)
  }))
