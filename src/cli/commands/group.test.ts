/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import {
  ConsumerMember,
  StreamsMember,
  testClientFor,
} from '../../../test/support/clients/heartbeat-member.ts'
import { startLiveBroker } from '../../../test/support/fixtures/live-broker.ts'

test('does not count deleted records in the lag of a group', async () => {
  const { broker } = await startLiveBroker({ topics: ['orders'] })
  const env = { LOGGERHEAD_BROKERS: `127.0.0.1:${broker.port}` }
  const cli = (...args: string[]) => runCommand(args, { env })
  await broker.produce('orders', [{ value: '1' }, { value: '2' }, { value: '3' }])
  expect((await cli('group', 'seek', 'billing', '--to', 'start', '--topics', 'orders')).code).toBe(0)
  expect((await cli('topic', 'trim', 'orders', '-o', '2')).code).toBe(0)
  const { lines } = await cli('group', 'describe', 'billing', '--json')
  expect(JSON.parse(lines.join('\n'))).toMatchObject([
    { totalLag: 1, partitions: [{ committedOffset: 0, logStartOffset: 2, endOffset: 3, lag: 1 }] },
  ])
})

/**
 * Starts a broker whose topic has two records in each of two partitions. The group has committed only 0:1.
 */
async function startWithOneOffset() {
  const { broker } = await startLiveBroker({ topics: [{ name: 'orders', partitions: 2 }] })
  const cli = (line: string) => runCommand(['group', ...line.split(' '), '-b', broker.address])
  const json = async (line: string) => JSON.parse((await cli(`${line} --json`)).lines[0]!)
  await broker.produce(
    'orders',
    [0, 0, 1, 1].map(partition => ({ value: 'a', partition })),
  )
  await cli('seek billing --to 1 --topics orders')
  expect(await json('delete-offsets billing --topics orders -p 1')).toEqual([
    { topic: 'orders', partition: 1, error: null },
  ])
  return { broker, cli, json }
}

test('all records of a partition without a committed offset count as lag', async () => {
  const { broker, json } = await startWithOneOffset()
  const partitions = [
    { committedOffset: 1, lag: 1 },
    { committedOffset: null, lag: 2 },
  ]
  expect(await json('describe billing')).toMatchObject([{ totalLag: 3, partitions }])
  expect(await broker.group('billing')).toMatchObject({ lag: 3 })
})

test.each([
  ['end', 2],
  ['@2020-01-01', 0],
])('seek --to %s also moves a partition without a committed offset', async (to, offset) => {
  const { json } = await startWithOneOffset()
  expect(await json(`seek billing --to ${to}`)).toMatchObject([
    { partition: 0, priorOffset: 1, offset },
    { partition: 1, priorOffset: null, offset },
  ])
})

test('seek --to-group names the partitions for which the other group has no offset', async () => {
  const { cli } = await startWithOneOffset()
  expect((await cli('seek audit --to-group billing')).notes).toEqual([
    'not moved, because billing has no offset there: orders-1',
  ])
})

test('seek fails if the other group has no offset in one of --topics', async () => {
  const { cli } = await startWithOneOffset()
  expect(await cli('seek audit --to-group billing --topics orders,odrers')).toMatchObject({
    code: 1,
    lines: [],
    notes: ['billing has no offsets for the topic odrers'],
  })
})

test('the total lag is unknown while the end of a partition is unknown', async () => {
  const { broker, cli, json } = await startWithOneOffset()
  broker.faults.error('ListOffsets', 'LEADER_NOT_AVAILABLE')
  expect(await json('describe billing --timeout 1')).toMatchObject([{ totalLag: null }])
  expect((await cli('describe billing --timeout 1')).lines).toContain(
    'TOTAL LAG    0 or more (unknown for orders-0, orders-1)',
  )
})

test('delete-offsets fails if there is no such offset', async () => {
  const { cli } = await startWithOneOffset()
  expect(await cli('delete-offsets billing --topics orders -p 1')).toMatchObject({
    code: 1,
    notes: [expect.stringMatching(/^group billing has no offsets for these partitions/)],
  })
})

test('describe names the member for which the rebalance of a consumer group waits', async () => {
  const { broker, cli, json } = await startWithOneOffset()
  const client = testClientFor(broker.address)
  const ann = await new ConsumerMember(client, 'billing', 'ann', ['orders']).settle(2)
  const bob = new ConsumerMember(client, 'billing', 'bob', ['orders'])
  // The coordinator may compute the new target only after it has answered the join.
  while (bob.epoch <= ann.epoch) await bob.heartbeat()
  expect(await json('describe billing')).toMatchObject([{ state: 'Reconciling', waitsFor: ['ann'] }])
  const { lines } = await cli('describe billing')
  expect(lines).toContain('WAITING FOR   ann')
  expect(lines.find(line => line.startsWith('ann'))).toMatch(/ orders-0, orders-1 +orders-\d$/)
  await ann.settle(1)
  expect(await json('describe billing')).toMatchObject([{ waitsFor: ['bob'] }])
  await bob.settle(1)
  expect(await json('describe billing')).toMatchObject([
    { type: 'consumer', state: 'Stable', balancer: 'uniform', waitsFor: [], totalLag: 3 },
  ])
})

test('describe shows the regular expression of a member, which explains why it has no partitions', async () => {
  const { broker, cli } = await startWithOneOffset()
  await new ConsumerMember(testClientFor(broker.address), 'billing', 'ann', 'ord').heartbeat()
  const { lines } = await cli('describe billing')
  expect(lines.find(line => line.startsWith('ann'))).toMatch(/ \/ord\/ +none/)
})

test('describe shows the tasks of a streams group, and the partitions that they read', async () => {
  const { broker, json } = await startWithOneOffset()
  await broker.createTopic('rates', { partitions: 1 })
  await new StreamsMember(testClientFor(broker.address), 'billing', 'ann', ['orders', 'rates']).settle(2)
  const partitions = [
    { topic: 'orders', partition: 0, lag: 1, memberId: 'ann' },
    { topic: 'orders', partition: 1, lag: 2, memberId: 'ann' },
    { topic: 'rates', partition: 0, lag: 0, memberId: 'ann' },
  ]
  expect(await json('describe billing')).toMatchObject([
    { type: 'streams', members: [{ tasks: { active: ['0_0', '0_1'], standby: [] } }], partitions },
  ])
})

test.each([
  ['consumer', ConsumerMember],
  ['streams', StreamsMember],
])('a %s group is listed, and can be moved and deleted when its members have left', async (type, Member) => {
  const { broker, cli, json } = await startWithOneOffset()
  const ann = await new Member(testClientFor(broker.address), 'billing', 'ann', ['orders']).settle(2)
  expect(await json('list')).toMatchObject([{ group: 'billing', type, state: 'Stable' }])
  expect((await cli('seek billing --to end')).notes).toEqual([expect.stringContaining('has 1 member')])
  expect((await cli('delete billing')).code).toBe(1)
  await ann.leave()
  expect(await json('seek billing --to end')).toMatchObject([{ offset: 2 }, { offset: 2 }])
  expect((await cli('delete billing')).code).toBe(0)
  expect((await cli('describe billing')).notes).toEqual(['there is no group billing'])
})
