/** @module-tag system */
import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import type { MemberChange } from './member-changes.ts'

const addressOf = (nodeId: number) => ({ host: `new-${nodeId}`, port: 9093 })
const changeIn = (cluster: SimulatedCluster, change: MemberChange) =>
  cluster.brokers.get(2)!.context.cluster.assignments.memberChanges!.request(change)

test('at most ten members wait for their first start, and they cost no majority', () =>
  SimulatedCluster.play(async cluster => {
    const add = (nodeId: number) => changeIn(cluster, { type: 'add', nodeId, address: addressOf(nodeId) })
    for (let nodeId = 11; nodeId <= 20; nodeId++) expect(await add(nodeId)).toBe('done')
    expect(await add(21)).toBe('too many unstarted')
    expect(await changeIn(cluster, { type: 'remove', nodeId: 11 })).toBe('done')
    expect(await add(21)).toBe('done')
  }))

test('a change that cannot be made says why', () =>
  SimulatedCluster.play(async cluster => {
    const address = addressOf(4)
    expect(await changeIn(cluster, { type: 'add learner', nodeId: 4, address })).toBe('done')
    const refused: [MemberChange, string][] = [
      [{ type: 'add', nodeId: 5, address }, 'address exists'],
      [{ type: 'update', nodeId: 1, address }, 'address exists'],
      [{ type: 'add', nodeId: 1, address: addressOf(1) }, 'id exists'],
      [{ type: 'promote', nodeId: 4 }, 'not in sync'],
      [{ type: 'promote', nodeId: 1 }, 'not a learner'],
      [{ type: 'remove', nodeId: 5 }, 'not found'],
    ]
    for (const [change, outcome] of refused) expect(await changeIn(cluster, change)).toBe(outcome)
  }))

test('a removed member that starts again stays out until it is added again', () =>
  SimulatedCluster.play(async cluster => {
    expect(await changeIn(cluster, { type: 'remove', nodeId: 1 })).toBe('done')
    cluster.hosts.get(1)!.loseDisk()
    const started = cluster.start(1).then(() => 'started')
    const outcome = () => Promise.race([started, cluster.pause(3_000).then(() => 'waits')])
    expect(await outcome()).toBe('waits')
    await changeIn(cluster, { type: 'add', nodeId: 1, address: { host: 'broker-1', port: 9093 } })
    expect(await outcome()).toBe('started')
  }))
