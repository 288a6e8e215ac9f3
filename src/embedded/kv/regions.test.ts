import { expect, test } from 'vitest'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'
import { createBroker, createCluster } from '../../index.ts'

test('lists the regions after a split and a merge, with keys as strings or buffers', async () => {
  const { kv } = (await startLiveBroker()).broker
  await kv.put('n', '1')
  const id = await kv.regions.split('m')
  expect(await kv.regions.list()).toMatchObject([
    { id: 0, from: '', to: 'm', leader: 1, replicas: [1], problem: undefined },
    { id, from: 'm', to: undefined, leader: 1, replicas: [1], problem: undefined },
  ])
  expect((await kv.buffers.regions.list())[1]!.from).toEqual(Buffer.from('m'))
  expect(await kv.regions.merge(id, 0)).toBe(0)
  expect(await kv.regions.list()).toMatchObject([{ id: 0, from: '', to: undefined }])
  expect((await kv.get('n'))?.value).toBe('1')
})

test('names the reason for which a change is refused', async () => {
  const { regions } = (await startLiveBroker()).broker.kv
  await regions.split('g')
  const last = await regions.split(Buffer.from('m'))
  await expect(regions.split('m')).rejects.toMatchObject({ error: 'REGION_EXISTS' })
  await expect(regions.merge(0, last)).rejects.toMatchObject({ error: 'REGIONS_APART' })
  await expect(regions.merge(0, 9)).rejects.toMatchObject({ error: 'REGION_NOT_FOUND' })
  await expect(regions.merge(0, 0.5)).rejects.toThrow('a whole number')
  await expect(regions.move(last, [])).rejects.toThrow('brokerIds')
})

test('the metrics count regions, splits and merges', async () => {
  const { broker } = await startLiveBroker()
  await broker.kv.regions.split('g')
  await broker.kv.regions.merge(1, await broker.kv.regions.split('m'))
  expect((await broker.metrics()).split('\n')).toEqual(
    expect.arrayContaining([
      'loggerhead_kv_regions 2',
      'loggerhead_kv_region_hand_overs_total{result="split"} 2',
      'loggerhead_kv_region_hand_overs_total{result="merge"} 1',
    ]),
  )
})

test('moves a region to other brokers, but not to a dead one', { tags: 'system' }, async () => {
  await using cluster = await createCluster({ nodes: 4 })
  const { kv } = cluster
  await kv.put('n', '1')
  const id = await kv.regions.split('m')
  for (const brokerIds of [
    [1, 2, 3],
    [2, 3, 4],
  ]) {
    await kv.regions.move(id, brokerIds)
    expect((await kv.regions.list())[1]!.replicas.toSorted()).toEqual(brokerIds)
  }
  await cluster.stop(1)
  // The root may have to elect another leader first.
  await expect.poll(() => kv.put('a', '1').then(Boolean, () => false), { timeout: 10_000 }).toBe(true)
  await expect(kv.regions.move(id, [1, 2, 3])).rejects.toMatchObject({ error: 'REGION_NOT_MOVED' })
  expect((await kv.get('n'))?.value).toBe('1')
})

test('a broker in a thread has regions, too', { tags: 'system' }, async () => {
  await using broker = await createBroker({ thread: true })
  const { regions } = broker.kv.buffers
  const id = await regions.split(Buffer.of(0xff))
  expect((await regions.list())[1]).toMatchObject({ id, from: Buffer.of(0xff), to: undefined })
  await expect(regions.split(Buffer.of(0xff))).rejects.toMatchObject({ error: 'REGION_EXISTS' })
})

test('reset empties all regions, and merges them', async () => {
  await using broker = await createBroker()
  await broker.kv.regions.split('m')
  for (const key of ['a', 'x']) await broker.kv.put(key, '1')
  await broker.reset()
  expect([await broker.kv.get('a'), await broker.kv.get('x')]).toEqual([undefined, undefined])
  expect(await broker.kv.regions.list()).toMatchObject([{ id: 0, problem: undefined }])
})
