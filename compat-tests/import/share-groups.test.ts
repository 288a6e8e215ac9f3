/** Moves a share group from Apache Kafka to Loggerhead and back, in the middle of its work. */
import { readFile } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { deleteGroup, listGroups } from '../../src/client/groups.ts'
import type { KafkaClient } from '../../src/client/kafka-client.ts'
import { fetchShareOffsets } from '../../src/client/share/share-offsets.ts'
import { QueueMember, testClientFor } from '../../test/support/clients/heartbeat-member.ts'
import { type BrokerProcess, startBroker } from '../../test/support/harness/broker.ts'
import { runOrThrow } from '../../test/support/harness/process.ts'
import { cliFor } from '../cli/command.ts'
import { kcatRead } from '../kcat/client.ts'

const PATIENCE = { timeout: 30_000 }
const settings = {
  'offsets.topic.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '2',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'group.share.assignment.interval.ms': '0',
}
const groupSettings = {
  'share.auto.offset.reset': 'earliest',
  'errors.deadletterqueue.topic.name': 'dlq.mails',
}

/** Starts Kafka with eight jobs in `mails`, and with the settings of the group `mailer`. */
async function startKafka() {
  const kafka = await startBroker('kafka', { settings })
  onTestFinished(() => kafka.remove())
  const cli = cliFor(kafka.bootstrap)
  for (const args of [['mails'], ['dlq.mails', '-c', 'errors.deadletterqueue.group.enable=true']])
    expect(await cli(['topic', 'create', ...args])).toMatchObject({ code: 0 })
  await runOrThrow('kcat', ['-b', kafka.bootstrap, '-P', '-t', 'mails'], { input: 'job\n'.repeat(8) })
  const client = testClientFor(kafka.bootstrap)
  const changes = Object.entries(groupSettings).map(([name, value]) => ({
    operation: 'set' as const,
    name,
    value,
  }))
  expect(await alterConfigs(client, { type: 'group', name: 'mailer' }, changes)).toBeUndefined()
  return { kafka, cli, client }
}

async function importFrom(kafka: BrokerProcess): Promise<BrokerProcess> {
  await kafka.stop()
  expect(await cliFor(kafka.bootstrap)(['import', kafka.logFolder])).toMatchObject({ code: 0, errors: [] })
  const ours = await startBroker('loggerhead', { settings: { ...settings, 'log.dirs': kafka.logFolder } })
  onTestFinished(() => ours.remove())
  return ours
}

/** Returns the lines that the command prints. */
async function returnTo(kafka: BrokerProcess, ours: BrokerProcess): Promise<string[]> {
  await ours.stop()
  const undone = await cliFor(kafka.bootstrap)(['import', '--undo', kafka.logFolder])
  expect(undone).toMatchObject({ code: 0, errors: [] })
  await kafka.start()
  return undone.lines as string[]
}

/** Fetches until the member has some records. Kafka loads a partition only after its first response. */
async function take(member: QueueMember, count: number): Promise<Record<number, number>> {
  const taken = {}
  const fetch = async () =>
    Object.keys(Object.assign(taken, await member.fetch(count - Object.keys(taken).length, 200)))
  await expect.poll(fetch, PATIENCE).toHaveLength(count)
  return taken
}

/** Lets a member go on with another broker, without joining again. */
async function moveTo(broker: BrokerProcess, member: QueueMember): Promise<KafkaClient> {
  member.client = testClientFor(broker.bootstrap)
  await member.heartbeat()
  expect(member.count).toBe(1)
  return member.client
}

async function restart(broker: BrokerProcess, times: number): Promise<void> {
  for (let i = 0; i < times; i++) {
    await broker.stop()
    await broker.start()
  }
}

async function deadOffsets(broker: BrokerProcess): Promise<number[]> {
  const letters = await kcatRead(broker.bootstrap, 'dlq.mails')
  return letters.map(({ headers = [] }) => Number(headers[headers.indexOf('__dlq.errors.offset') + 1]))
}

test('a share group goes on after an import and after its undo, whichever broker has had more leader epochs', {
  timeout: 300_000,
}, async () => {
  const { kafka, client } = await startKafka()
  // No batch of the topic has the epochs that Kafka begins now, but the state of the group will.
  await restart(kafka, 1)
  await client.close()
  const ann = await new QueueMember(testClientFor(kafka.bootstrap), 'mailer', 'ann', 'mails').settle(1)
  const bob = await new QueueMember(ann.client, 'doomed', 'bob', 'mails').settle(1)
  expect(await take(ann, 4)).toEqual({ 0: 1, 1: 1, 2: 1, 3: 1 })
  await ann.acknowledge({ 0: 'accept', 1: 'release', 2: 'accept', 3: 'reject' })
  await expect
    .poll(() => fetchShareOffsets(ann.client, 'mailer'), PATIENCE)
    .toMatchObject([{ offset: 1, lag: 5 }])

  const ours = await importFrom(kafka)
  bob.client = await moveTo(ours, ann)
  expect(await fetchShareOffsets(ann.client, 'mailer')).toMatchObject([{ offset: 1, lag: 5 }])
  expect(await take(ann, 1)).toEqual({ 1: 2 })
  await ann.acknowledge({ 1: 'release' })
  await bob.leave()
  expect(await deleteGroup(bob.client, 'doomed')).toBeUndefined()

  await restart(ours, 5) // now our epoch is the higher one
  await moveTo(ours, ann)
  // Kafka will not know that the topic has refused dead letters meanwhile.
  const refusing = ['topic', 'alter', 'dlq.mails', '--set', 'errors.deadletterqueue.group.enable=false']
  expect(await cliFor(ours.bootstrap)(refusing)).toMatchObject({ code: 0 })
  expect(await take(ann, 3)).toEqual({ 1: 3, 4: 1, 5: 1 })
  await ann.acknowledge({ 1: 'release', 4: 'accept', 5: 'reject' })
  await new QueueMember(ann.client, 'newer', 'eve', 'mails').settle(1)
  expect(await deadOffsets(ours)).toEqual([3])

  await returnTo(kafka, ours)
  const after = await moveTo(kafka, ann)
  expect(await take(ann, 3)).toEqual({ 1: 4, 6: 1, 7: 1 })
  await ann.acknowledge({ 1: 'accept', 6: 'accept', 7: 'accept' })
  await expect.poll(() => deadOffsets(kafka), PATIENCE).toEqual([3, 5])
  await expect.poll(() => fetchShareOffsets(after, 'mailer'), PATIENCE).toMatchObject([{ lag: 0 }])
  expect((await listGroups(after)).map(({ group }) => group)).toEqual(['mailer', 'newer'])
  expect(await readFile(kafka.logFile, 'utf8')).not.toMatch(/ERROR.*(?:Coordinator|Replaying)/)
})

test('a Kafka that has never had a share group serves one after the undo, once its offsets are set', {
  timeout: 300_000,
}, async () => {
  const { kafka, cli, client } = await startKafka()
  await client.findCoordinator('mailer') // creates __consumer_offsets
  const ours = await importFrom(kafka)
  const ann = await new QueueMember(testClientFor(ours.bootstrap), 'mailer', 'ann', 'mails').settle(1)
  await take(ann, 2)
  await ann.acknowledge({ 0: 'accept', 1: 'accept' })
  await ann.leave()

  expect((await returnTo(kafka, ours)).join('\n')).toContain('loggerhead group seek')
  expect(await cli(['group', 'seek', 'mailer', '--to', '2', '--topics', 'mails'])).toMatchObject({ code: 0 })
  const bob = await new QueueMember(testClientFor(kafka.bootstrap), 'mailer', 'bob', 'mails').settle(1)
  expect(await take(bob, 2)).toEqual({ 2: 1, 3: 1 })
})
