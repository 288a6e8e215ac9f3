/** Runs real clients with `group.protocol=consumer`, whose members come and go while records arrive. */
import { expect } from 'vitest'
import { goMissing } from '../../test/support/harness/go.ts'
import { confluentMissing } from '../confluent/client.ts'
import { pythonMissing } from '../support/python.ts'
import type { Admin } from './admin.ts'
import { type Client, confluentNode, franzGo, java, kafkajs, platformatic, python } from './clients.ts'
import { PARTITIONS, ReadingGroup } from './reading-group.ts'
import { groupSuite } from './suite.ts'

async function prepare(admin: Admin): Promise<ReadingGroup> {
  await admin.createTopics({ a: PARTITIONS })
  const group = new ReadingGroup(admin.broker.bootstrap, admin.group, admin.name('a'))
  admin.cleanups.push(() => group.close())
  return group
}

/** Waits until the consumers share the partitions, and returns the type of their group. */
async function typeWhenBalanced(admin: Admin, group: ReadingGroup): Promise<string> {
  await group.balanced()
  return (await admin.listed()).split(' ')[0]!
}

interface Sharing {
  settingsOf?: (admin: Admin, name: string) => Record<string, string>
  topicOf?: (admin: Admin) => string
  /** Whether the client may read a record again after a rebalance. It does so with Apache Kafka too. */
  repeats?: boolean
}

/** Returns a scenario in which a second consumer joins, and then the first one leaves. */
const shareGroups =
  (client: Client, { settingsOf, topicOf, repeats }: Sharing = {}) =>
  async (admin: Admin) => {
    const group = await prepare(admin)
    for (const name of ['one', 'two']) {
      await group.start(name, client, settingsOf?.(admin, name), topicOf?.(admin))
      await group.balanced()
    }
    const { assignorName, members } = await admin.consumerGroup()
    await group.stop('one')
    await group.balanced()
    const { lost, ...others } = await group.finish()
    expect(lost).toBe(0)
    return {
      assignorName,
      members: members.map(({ clientId, memberType }) => `${clientId} has type ${memberType}`).sort(),
      ...(!repeats && others),
      atLast: await admin.listed(),
    }
  }

/** Returns a scenario in which a static member stops and starts again. */
const restarting = (client: Client) => async (admin: Admin) => {
  const group = await prepare(admin)
  for (const name of ['one', 'two']) await group.start(name, client, { 'group.instance.id': name })
  const [before, { groupEpoch }] = [await group.balanced(), await admin.consumerGroup()]
  await group.stop('one')
  const whileAway = (await admin.consumerGroup()).members.length
  await group.start('one', client, { 'group.instance.id': 'one' })
  expect(await group.balanced()).toEqual(before)
  const newEpochs = (await admin.consumerGroup()).groupEpoch - groupEpoch
  return { whileAway, newEpochs, ...(await group.finish()) }
}

/** Returns a scenario that replaces two classic consumers one by one with new ones, and then goes back. */
const rolling =
  (classic: Client, settings: Record<string, string>, modern: Client) => async (admin: Admin) => {
    const group = await prepare(admin)
    const startClassic = (name: string) =>
      group.start(name, classic, { 'group.protocol': 'classic', 'heartbeat.interval.ms': '200', ...settings })
    const startModern = (name: string) => group.start(name, modern)
    await Promise.all(['one', 'two'].map(startClassic))
    const types = [await typeWhenBalanced(admin, group)]
    for (const start of [startModern, startClassic])
      for (const name of ['one', 'two']) {
        await group.stop(name)
        await start(name)
        types.push(await typeWhenBalanced(admin, group))
      }
    // A classic consumer cannot commit while its group rebalances, so records may be read again.
    expect(await group.finish()).toMatchObject({ lost: 0 })
    return types
  }

const range: Sharing = { settingsOf: () => ({ 'group.remote.assignor': 'range' }) }
const pattern: Sharing = { topicOf: admin => `^${admin.name('[a-c]')}` }
const strategy = (name: string) => ({
  'partition.assignment.strategy': `org.apache.kafka.clients.consumer.${name}`,
})

groupSuite('consumer protocol', scenario => {
  scenario('Java consumers share a topic', shareGroups(java))
  scenario('Java consumers share a topic with the range assignor', shareGroups(java, range))
  scenario('Java consumers subscribe to a pattern', shareGroups(java, pattern))
  scenario(
    'Java consumers commit their offsets in transactions',
    shareGroups(java, { settingsOf: (admin, name) => ({ 'transactional.id': admin.name(name) }) }),
  )
  scenario('a static Java consumer restarts without a rebalance', restarting(java))
  scenario('eager Java consumers are upgraded and downgraded', rolling(java, strategy('RangeAssignor'), java))
  scenario(
    'cooperative Java consumers are upgraded and downgraded',
    rolling(java, strategy('CooperativeStickyAssignor'), java),
  )
  scenario('confluent-kafka consumers share a topic', shareGroups(python, range), pythonMissing)
  scenario('confluent-kafka consumers subscribe to a pattern', shareGroups(python, pattern), pythonMissing)
  scenario(
    'a static confluent-kafka consumer restarts without a rebalance',
    restarting(python),
    pythonMissing,
  )
  scenario('franz-go consumers share a topic', shareGroups(franzGo), goMissing)
  scenario('platformatic consumers share a topic', shareGroups(platformatic, { repeats: true }))
  scenario(
    "consumers of Confluent's client for Node share a topic",
    shareGroups(confluentNode, { repeats: true }),
    confluentMissing,
  )
  scenario(
    "kafkajs consumers are replaced with those of Confluent's client, and come back",
    rolling(kafkajs, {}, confluentNode),
    confluentMissing,
  )
})
