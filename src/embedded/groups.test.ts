import { describe, expect, test } from 'vitest'
import { ConsumerMember, StreamsMember, testClientFor } from '../../test/support/clients/heartbeat-member.ts'
import { commit, joinGroup } from '../../test/support/clients/orders-group.ts'
import { fetchOnce, startLiveBroker } from '../../test/support/fixtures/live-broker.ts'

/** A wait with these options looks once. */
const NOW = { timeoutMs: 0 }

describe.each([
  ['consumer', ConsumerMember, 'ConsumerGroupHeartbeat'],
  ['streams', StreamsMember, 'StreamsGroupHeartbeat'],
] as const)('a %s group', (type, Member, heartbeatApi) => {
  async function start() {
    const { broker, client } = await startLiveBroker({ topics: ['orders'] })
    const members = testClientFor(broker.address)
    const join = (id: string, count = 1) => new Member(members, 'billing', id, ['orders']).settle(count)
    return { broker, client, join }
  }

  test('shows its type, its members and its lag', async () => {
    const { broker, join } = await start()
    await broker.produce('orders', [{ value: 'tea' }, { value: 'milk' }])
    await join('ann')
    const member = { id: 'ann', clientHost: '127.0.0.1', assignment: [{ topic: 'orders', partition: 0 }] }
    const groups = await broker.groups()
    expect(groups).toMatchObject([{ id: 'billing', type, state: 'Stable', members: [member], lag: 2 }])
    const tasks = type === 'streams' ? { active: ['0_0'], standby: [] } : undefined
    expect(groups[0]!.members[0]!.tasks).toEqual(tasks)
  })

  test('is ready only when its partition was fetched after it was assigned', async () => {
    const { broker, client, join } = await start()
    await fetchOnce(client, 'orders', 0)
    const ann = await join('ann')
    await expect(broker.waitForGroup('billing', NOW)).rejects.toThrow('ann has not started fetching orders-0')
    await fetchOnce(client, 'orders', 0)
    await ann.heartbeat()
    expect(await broker.waitForGroup('billing', NOW)).toMatchObject({ members: [{ isReading: true }] })
  })

  test('moves the partition of an expired member to another one', async () => {
    const { broker, join } = await start()
    const ann = await join('ann')
    const bob = await join('bob', 0)
    await broker.expireMember('billing', 'ann')
    await bob.settle(1)
    await expect(ann.heartbeat()).rejects.toMatchObject({ error: 'UNKNOWN_MEMBER_ID' })
    await expect(broker.expireMember('billing', 'ann')).rejects.toMatchObject({ error: 'UNKNOWN_MEMBER_ID' })
  })

  test('stays after a reset that keeps clients only while it has members', async () => {
    const { broker, join } = await start()
    const ann = await join('ann')
    const { epoch } = ann
    await broker.reset({ keepClients: true })
    await ann.heartbeat()
    expect(ann).toMatchObject({ epoch, count: 1 })
    await ann.leave()
    await broker.reset({ keepClients: true })
    expect(await broker.groups()).toEqual([])
  })

  test('is gone after a full reset, and can begin again', async () => {
    const { broker, join } = await start()
    await join('ann')
    await broker.reset()
    expect(await broker.groups()).toEqual([])
    expect(broker.topics().map(({ name }) => name)).toEqual(['orders'])
    await join('bob')
    expect(await broker.group('billing')).toMatchObject({ members: [{ id: 'bob' }] })
  })

  test('gets the errors of a fault', async () => {
    const { broker, join } = await start()
    const ann = await join('ann')
    broker.faults.error(heartbeatApi, 'FENCED_MEMBER_EPOCH', { times: 1 })
    await expect(ann.heartbeat()).rejects.toMatchObject({ error: 'FENCED_MEMBER_EPOCH' })
    await ann.heartbeat()
  })
})

test('a wait for a streams group says that its source topic may be missing', async () => {
  const { broker } = await startLiveBroker()
  await new StreamsMember(testClientFor(broker.address), 'billing', 'ann', ['orders']).heartbeat()
  await expect(broker.waitForGroup('billing', NOW)).rejects.toThrow('NotReady with 1 member: do the source')
})

test('a member of a classic group can be expired, and the group keeps its offsets', async () => {
  const { broker, client } = await startLiveBroker({ topics: [{ name: 'orders', partitions: 2 }] })
  await expect(broker.expireMember('billing', 'ann')).rejects.toMatchObject({ error: 'UNKNOWN_MEMBER_ID' })
  await commit(client, 'billing', 0)
  await broker.expireMember('billing', await joinGroup(client, 'billing'))
  expect(await broker.group('billing')).toMatchObject({
    type: 'classic',
    members: [],
    offsets: [{ offset: 0 }],
  })
})
