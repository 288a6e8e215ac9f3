import { expect, test } from 'vitest'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { buildBatch } from '../../protocol/record.ts'
import { CATCH_UP_SLOTS, CatchUpWindow } from './catch-up-window.ts'

test('places are given in order of arrival, for each broker on its own', async () => {
  const catchUp = new CatchUpWindow()
  const taken = await Promise.all(Array.from({ length: CATCH_UP_SLOTS }, () => catchUp.take(1)))
  const order: string[] = []
  const first = catchUp.take(1).then(free => {
    order.push('first')
    free()
  })
  const second = catchUp.take(1).then(() => order.push('second'))
  await catchUp.take(2)
  expect(order).toEqual([])
  taken[0]!()
  taken[0]!() // has no effect
  await Promise.all([first, second])
  expect(order).toEqual(['first', 'second'])
})

test('a broker with an empty disk gets records of a few partitions at a time', { tags: 'system' }, () =>
  SimulatedCluster.play(async cluster => {
    const count = CATCH_UP_SLOTS * 2
    const [leader, newcomer] = [1, 3]
    const replicasOn = (id: number) => {
      const { partitions } = cluster.brokers.get(id)!.context.cluster
      return Array.from({ length: count }, (_, index) => partitions.find('t', index))
    }
    await cluster.createTopic('t', Array<number[]>(count).fill([leader, 2, newcomer]))
    await cluster.until(() => cluster.leadersOf('t', leader).every(id => id === leader))
    for (const partition of replicasOn(leader)) {
      const records = buildBatch([{ key: null, value: 'x'.repeat(200_000), timestamp: 1 }])
      await (await partition!.append(records, null)).done
    }
    const host = cluster.hosts.get(newcomer)!
    host.loseDisk()
    await cluster.start(newcomer)
    const healed = Promise.withResolvers<void>()
    const wait = () => healed.promise
    const heal = host.disk.fail({ on: ['write', 'sync'], path: /t-\d+\/0.*log/, times: Infinity, wait })
    await cluster.pause(800)
    const begun = replicasOn(newcomer).filter(partition => partition && partition.log.endOffset > 0)
    expect(begun.length).toBeGreaterThan(0)
    expect(begun.length).toBeLessThanOrEqual(CATCH_UP_SLOTS)
    heal()
    healed.resolve()
    await cluster.until(() => replicasOn(newcomer).every(partition => partition?.log.committedEnd === 1))
  }),
)
