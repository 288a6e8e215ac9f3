/**
 * Moves consumer groups and streams groups from Apache Kafka to Loggerhead and back. Their members never join
 * again: they only send their next heartbeat to the other broker.
 */
import { readFile } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { GroupMembership } from '../../src/client/group-membership.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import { deleteGroup, describeGroup, listGroups } from '../../src/client/groups.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import {
  ConsumerMember,
  type HeartbeatMember,
  StreamsMember,
  testClientFor,
} from '../../test/support/clients/heartbeat-member.ts'
import { startBroker } from '../../test/support/harness/broker.ts'
import { cliFor } from '../cli/command.ts'

const ORDERS = ['orders']
const OFFSETS = [{ topic: 'orders', partition: 1, offset: 7 }]

const kafkaSettings = {
  'offsets.topic.num.partitions': '2',
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.consumer.assignment.interval.ms': '0',
  'group.streams.assignment.interval.ms': '0',
}

/** Starts Kafka with a topic of four partitions, and with stable groups. */
async function startKafkaWithGroups() {
  const kafka = await startBroker('kafka', { settings: kafkaSettings })
  onTestFinished(() => kafka.remove())
  const cli = cliFor(kafka.bootstrap)
  expect(await cli(['topic', 'create', 'orders', '-p', '4'])).toMatchObject({ code: 0 })
  const client = testClientFor(kafka.bootstrap)
  await commitOffsets(client, 'billing', OFFSETS)
  const members = {
    ann: new ConsumerMember(client, 'billing', 'ann', ORDERS),
    bob: new ConsumerMember(client, 'billing', 'bob', ORDERS),
    rex: new ConsumerMember(client, 'patterns', 'rex', 'ord.*'),
    sam: new StreamsMember(client, 'counts', 'sam', ORDERS),
    tom: new StreamsMember(client, 'counts', 'tom', ORDERS),
    una: new StreamsMember(client, 'sums', 'una', ORDERS),
  }
  const { ann, bob, rex, sam, tom, una } = members
  await Promise.all([share(ann, bob), share(sam, tom), rex.settle(4), una.settle(4)])
  return { kafka, cli, client, members }
}

/** Lets two members of a group send heartbeats until each has half of the partitions. */
async function share(first: HeartbeatMember, second: HeartbeatMember): Promise<void> {
  await first.heartbeat()
  await second.heartbeat()
  await Promise.all([first.settle(2), second.settle(2)])
  await first.heartbeat()
}

async function startOurs(folder: string) {
  const ours = await startBroker('loggerhead', {
    settings: { 'log.dirs': folder },
  })
  onTestFinished(() => ours.remove())
  return { ours, client: testClientFor(ours.bootstrap) }
}

/**
 * Returns all groups with their offsets and their members. Epochs are left out: each broker has its own hash
 * of the topics, and so begins a new epoch in which nothing moves.
 */
async function describeAll(client: KafkaClient) {
  const describing = (await listGroups(client)).map(async ({ group, type }) => {
    const { members } = await describeGroup(client, group)
    const sorted = members.toSorted((a, b) => a.memberId.localeCompare(b.memberId))
    const offsets = await fetchCommitted(client, group)
    return { group, type, offsets, members: sorted.map(({ epoch: _, ...member }) => member) }
  })
  return Promise.all(describing)
}

/** Lets members go on with another broker, and checks that they keep what they have. */
async function moveTo(client: KafkaClient, members: readonly HeartbeatMember[]): Promise<void> {
  for (const member of members) member.client = client
  for (const member of [...members, ...members]) {
    const { count } = member
    await member.heartbeat()
    expect(member.count, member.memberId).toBe(count)
  }
}

/** Starts a classic group, and converts it. Returns the member that has converted it. */
async function upgrade(client: KafkaClient, group: string): Promise<ConsumerMember> {
  await new GroupMembership(client, { group, topics: ORDERS, sessionTimeoutMs: 60_000 }).join()
  const member = new ConsumerMember(client, group, 'new', ORDERS)
  await member.heartbeat()
  return member
}

/** Converts groups in all directions, and returns the types that they have afterwards. */
async function convertGroups(client: KafkaClient): Promise<Record<string, string>> {
  await upgrade(client, 'upgraded')
  await (await upgrade(client, 'downgraded')).leave()
  const former = [
    new ConsumerMember(client, 'was-consumer', 'vic', ORDERS),
    new StreamsMember(client, 'was-streams', 'wes', ORDERS),
  ]
  for (const member of former) {
    await (await member.settle(4)).leave()
    await new GroupMembership(client, {
      group: member.groupId,
      topics: ORDERS,
      sessionTimeoutMs: 60_000,
    }).join()
  }
  await commitOffsets(client, 'was-classic', OFFSETS)
  await new StreamsMember(client, 'was-classic', 'zoe', ORDERS).settle(4)
  return {
    upgraded: 'consumer',
    downgraded: 'classic',
    'was-consumer': 'classic',
    'was-streams': 'classic',
    'was-classic': 'streams',
  }
}

test('groups keep their members in an import, and Kafka loads all that has happened to them since', {
  timeout: 240_000,
}, async () => {
  const { kafka, cli, client: before, members } = await startKafkaWithGroups()
  const imported = await describeAll(before)
  await kafka.stop()
  expect(await cli(['import', kafka.logFolder])).toMatchObject({ code: 0, errors: [] })
  const { ours, client } = await startOurs(kafka.logFolder)
  expect(await describeAll(client)).toEqual(imported)
  await moveTo(client, Object.values(members))

  const { ann, bob, rex, sam, tom, una } = members
  const eve = new ConsumerMember(client, 'billing', 'eve', '.*ders')
  const max = new StreamsMember(client, 'counts', 'max', ORDERS)
  for (const member of [bob, tom, rex, una]) await member.leave()
  await Promise.all([share(ann, eve), share(sam, max)])
  for (const { groupId } of [rex, una]) expect(await deleteGroup(client, groupId)).toBeUndefined()
  const types = { billing: 'consumer', counts: 'streams', ...(await convertGroups(client)) }
  const changed = await describeAll(client)
  expect(Object.fromEntries(changed.map(({ group, type }) => [group, type]))).toEqual(types)
  await client.close()
  await ours.stop()

  expect(await cli(['import', '--undo', kafka.logFolder])).toMatchObject({ code: 0, errors: [] })
  await kafka.start()
  const after = testClientFor(kafka.bootstrap)
  // Until its members have joined again, a classic group in a rebalance shows no assignments.
  const comparable = (groups: typeof changed) =>
    groups.map(one => (one.group === 'downgraded' ? { ...one, members: one.members.length } : one))
  await expect
    .poll(async () => comparable(await describeAll(after)), { timeout: 20_000 })
    .toEqual(comparable(changed))
  await moveTo(after, [ann, eve, sam, max])
  expect(await readFile(kafka.logFile, 'utf8')).not.toMatch(/ERROR.*(?:GroupCoordinator|Replaying)/)
})
