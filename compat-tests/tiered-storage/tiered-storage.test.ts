/**
 * Compares tiered storage with that of Apache Kafka (KIP-405, 950, 1005 and 1023). Both brokers tier into a
 * folder. `topic.ts` says how the scenarios make them agree on what has left the disk.
 */
import { copyFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { errorName } from '../../src/protocol/errors.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { type BrokerKind, stopAndRemove } from '../../test/support/harness/broker.ts'
import { until } from '../../test/support/harness/process.ts'
import { tool } from '../kafka-tools/tool.ts'
import { compare, requireSuccess } from '../support/comparison.ts'
import { answerOfPeer, isLive } from '../support/peer-answers.ts'
import { runTool } from '../support/tool-machine.ts'
import { RawProducer } from '../transactions/raw-producer.ts'
import { startTieredBroker, type TieredBroker } from './tiered-broker.ts'
import { BATCH_BYTES, type Settings, specs, Topic, tiered, timeOf, untiered } from './topic.ts'

const SUITE = 'tiered storage'
const READ_COMMITTED = 1

const brokers = new Map<BrokerKind, TieredBroker>()

beforeAll(async () => {
  const kinds: BrokerKind[] = isLive ? ['loggerhead', 'kafka'] : ['loggerhead']
  await Promise.all(kinds.map(async kind => brokers.set(kind, await startTieredBroker(kind))))
})

afterAll(() => Promise.all([...brokers.values()].map(stopAndRemove)))

/** Declares a scenario. It gets a topic of its own, which does not exist yet. */
function scenario(title: string, play: (topic: Topic) => Promise<unknown>): void {
  test(title, { timeout: 180_000 }, async () => {
    const playOn = (kind: BrokerKind) => play(new Topic(brokers.get(kind)!, title.replaceAll(/\W+/g, '_')))
    const [kafka, loggerhead] = await Promise.allSettled([
      answerOfPeer(title, () => playOn('kafka')),
      playOn('loggerhead'),
    ])
    compare(
      SUITE,
      title,
      requireSuccess(
        new Map([
          ['kafka', kafka],
          ['loggerhead', loggerhead],
        ]),
      ),
    )
  })
}

/** Creates the topic of the picture in `topic.ts`. */
async function filled(topic: Topic, seconds?: number[]): Promise<Topic> {
  await topic.create(tiered)
  await topic.fill(seconds)
  return topic.reach({ latestTiered: 59, earliestLocal: 40 })
}

describe.concurrent('offsets', () => {
  scenario('lists the offsets of a topic without tiering', async topic => {
    await topic.create(untiered)
    return { empty: await topic.offsets(0), filled: await (await topic.fill()).offsets(15) }
  })

  scenario('lists offsets before the first upload', async topic => {
    await topic.create(tiered)
    const empty = await topic.offsets(0)
    await topic.write(10)
    const written = await topic.offsets(0, 11)
    await topic.deleteRecords(3)
    return { empty, written, deleted: await topic.offsets(0) }
  })

  scenario('lists offsets in both tiers', async topic => {
    await filled(topic)
    const committed: Record<string, string> = {}
    const oldVersions: Record<string, string> = {}
    for (const [name, timestamp] of Object.entries(specs)) {
      committed[name] = await topic.offsetAt(timestamp, { isolationLevel: READ_COMMITTED })
      for (const version of [7, 8, 9, 10])
        oldVersions[`${name} v${version}`] = await topic.offsetAt(timestamp, { version })
    }
    return { offsets: await topic.offsets(-5, 0, 15, 30, 31, 45, 60, 61), committed, oldVersions }
  })

  scenario('finds times that are out of order', async topic => {
    await filled(topic, [20, 10, 90, 30, 5, 50, 60])
    return topic.offsets(5, 15, 25, 55, 90, 91)
  })

  scenario('deletes records in each tier', async topic => {
    await filled(topic)
    const steps: Record<string, unknown> = {}
    for (const [offset, earliestLocal] of [
      [15, 40],
      [5, 40],
      [45, 45],
      [63, 63],
    ] as const) {
      const response = await topic.deleteRecords(offset)
      await topic.reach({ earliestLocal })
      steps[`below ${offset}`] = {
        response,
        offsets: await topic.offsets(0),
        fetches: await topic.fetches(offset - 1, offset),
      }
    }
    await topic.whenBucketIsEmpty()
    return { steps, beyond: await topic.deleteRecords(66), produced: await topic.write(70) }
  })

  scenario('applies the total retention to both tiers', async topic => {
    await topic.create(tiered)
    // Retention removes whole objects. Loggerhead would put all segments that wait into one.
    for (let offset = 0; offset <= 60; offset += 10) {
      await topic.write(offset)
      await topic.reach({ latestTiered: offset - 1 })
    }
    await topic.reach({ earliestLocal: 40 })
    await topic.alter({ 'retention.bytes': 4.5 * BATCH_BYTES })
    await topic.reach({ earliest: 20 })
    return { offsets: await topic.offsets(0), fetches: await topic.fetches(19, 20) }
  })
})

describe.concurrent('records', () => {
  scenario('fetches across the border', async topic => {
    await filled(topic)
    // The start of the local log moves first. The segments before it are deleted when that is durable.
    await until('the segments to be deleted', async () => (await topic.size()) < 4 * BATCH_BYTES)
    return {
      fetches: await topic.fetches(0, 9, 15, 39, 40, 59, 60, 65, 66),
      localBytes: await topic.size(),
      produced: await topic.write(70),
    }
  })

  scenario('fetches transactions across the border', async topic => {
    await topic.create(tiered)
    const client = await RawClient.connect(topic.broker.port)
    const [early, crossing, open] = ['early', 'crossing', 'open'].map(id => new RawProducer(client, id))
    const write = async (producer: RawProducer, second: number) =>
      expect(await producer.write(topic.name, 'v'.repeat(BATCH_BYTES), timeOf(second))).toBe('NONE')
    const end = async (producer: RawProducer, isCommit: boolean, latest: number) => {
      await producer.end(isCommit)
      await topic.reach({ latest })
    }
    await until(
      'a coordinator',
      async () => (await client.request(FindCoordinator, 3, { key: 'early', keyType: 1 })).errorCode === 0,
    )
    for (const producer of [early!, crossing!, open!]) await producer.init()
    await write(early!, 0)
    await end(early!, false, 2)
    await write(crossing!, 2)
    await write(early!, 3)
    await end(early!, true, 5)
    await write(crossing!, 5)
    await write(crossing!, 6)
    await end(crossing!, false, 8)
    await write(open!, 8)
    await write(open!, 9)
    await topic.reach({ earliestLocal: 6, latestTiered: 7 })
    const fetches: Record<string, unknown> = {}
    for (let offset = 0; offset <= 8; offset++) {
      const [all, committed] = [await topic.fetch(offset), await topic.fetch(offset, READ_COMMITTED)]
      fetches[offset] = { all, committed }
    }
    const whileOpen = await topic.offsets()
    await end(open!, true, 11)
    await topic.reach({ latestTiered: 8 })
    await client.close()
    return { fetches, pending: whileOpen.earliestPendingUpload }
  })

  scenario('deletes a topic from the bucket and creates it again', async topic => {
    await filled(topic)
    const files = (await topic.uploadedFiles()).length > 0
    const deleted = await topic.delete()
    await topic.whenBucketIsEmpty()
    await topic.create(tiered)
    return { files, deleted, offsets: await topic.offsets(0), fetches: await topic.fetches(0, 15) }
  })
})

const on = { 'remote.storage.enable': true }

/** Returns the cases of the rules that exist both for `ms` and for `bytes`. */
const rulesOf = (unit: string): Settings[] => {
  const [total, local, lag] = [`retention.${unit}`, `local.retention.${unit}`, `remote.copy.lag.${unit}`]
  const readOnly = { ...on, 'remote.log.copy.disable': true }
  return [
    ...[-3, -2, -1, 0, 1_000, 1_001].map(value => ({ ...on, [total]: 1_000, [local]: value })),
    ...[-1, 1_001].map(value => ({ ...on, [total]: -1, [local]: value })),
    { ...on, [local]: -1 },
    { [total]: 1_000, [local]: 1_001, [lag]: 1_002 },
    ...[-2, -1, 500, 501].map(value => ({ ...on, [total]: 1_000, [local]: 500, [lag]: value })),
    ...[1_000, -1].map(value => ({ ...on, [total]: value, [lag]: 1_001 })),
    ...[-2, 500, 1_000].map(value => ({ ...readOnly, [total]: 1_000, [local]: value })),
    { 'remote.log.copy.disable': true, [total]: 1_000, [local]: 500 },
  ]
}

const textOf = (settings: Settings) =>
  Object.entries(settings)
    .map(([name, value]) => `${name}=${value}`)
    .join(' ')

describe.concurrent('settings', () => {
  scenario('describes the settings of tiering', async topic => {
    await topic.create({ ...tiered, 'remote.log.delete.on.disable': true })
    const all = Object.entries(await topic.describe())
    return Object.fromEntries(all.filter(([name]) => /^(remote|local)\./.test(name)))
  })

  scenario('refuses settings that contradict each other', async topic => {
    const policies = ['delete', '', 'compact', 'compact,delete'].map(one => ({
      ...on,
      'cleanup.policy': one,
    }))
    const results: Record<string, unknown> = {}
    await topic.create({})
    const other = new Topic(topic.broker, `${topic.name}_new`)
    for (const settings of [...rulesOf('ms'), ...rulesOf('bytes'), ...policies]) {
      const created = errorName((await other.tryCreate(settings, true)).errorCode)
      results[textOf(settings)] = `${created} ${await topic.alter(settings, true)}`
    }
    return results
  })

  scenario('tiers a topic that has records', async topic => {
    await topic.create(untiered)
    await topic.fill()
    const response = await topic.alter(tiered)
    await topic.reach({ latestTiered: 59, earliestLocal: 40 })
    return { response, offsets: await topic.offsets(15), fetches: await topic.fetches(0) }
  })

  scenario('stops and resumes copying', async topic => {
    await filled(topic)
    const stop = { 'remote.log.copy.disable': true }
    const responses = [await topic.alter(stop), await topic.alter({ ...stop, 'local.retention.bytes': -2 })]
    await topic.write(70)
    await topic.write(80)
    await afterRounds(topic)
    const stopped = { offsets: await topic.offsets(15), fetches: await topic.fetches(0, 65) }
    responses.push(await topic.alter({ ...tiered, 'remote.log.copy.disable': false }))
    await topic.reach({ latestTiered: 74, earliestLocal: 60 })
    return { responses, stopped, resumed: await topic.offsets(15) }
  })

  scenario('switches tiering off and on again', async topic => {
    await filled(topic)
    const responses = [
      await topic.alter({ 'remote.storage.enable': false }),
      await topic.alter({ 'remote.storage.enable': null }),
      await topic.alter({ 'remote.storage.enable': false, 'remote.log.delete.on.disable': true }),
    ]
    await topic.reach({ earliest: 40 })
    await topic.whenBucketIsEmpty()
    const off = { offsets: await topic.offsets(15), fetches: await topic.fetches(39, 40) }
    responses.push(await topic.alter(on))
    await topic.write(70)
    await topic.write(80)
    await topic.reach({ latestTiered: 74, earliestLocal: 60 })
    // Apache Kafka does not upload the offsets from 40 to 59 again, and loses them when they leave its disk.
    if (topic.broker.kind === 'loggerhead') expect((await topic.fetch(40)).offsets).toBe('40-49')
    return { responses, off, on: [(await topic.fetch(39)).error, (await topic.fetch(60)).offsets] }
  })
})

/** Waits until the broker has tiered another topic, and so has had the time to tier this one. */
async function afterRounds({ broker, name }: Topic): Promise<void> {
  await filled(new Topic(broker, `${name}_witness`))
}

// This scenario restarts the brokers, so it runs alone.
scenario('serves old leader epochs to the tools of Kafka', async topic => {
  const { broker, name } = topic
  const consume = async (count: number) => {
    const shown = ['print.offset=true', 'print.value=false'].flatMap(one => ['--formatter-property', one])
    const group = ['--group', name, '--from-beginning', '--max-messages', `${count}`]
    const { code, rows } = await tool('kafka-console-consumer', broker.bootstrap, [
      '--topic',
      name,
      ...group,
      ...shown,
    ])
    return `exit ${code}: ${rows.length} records, ${rows[0]} to ${rows.at(-1)}`
  }
  await topic.create(tiered)
  const consumed: string[] = []
  for (const second of [0, 10, 20, 30, 40, 50, 60]) {
    // The group commits an offset of the first epoch, which the next consumer validates.
    if (second === 10) consumed.push(await consume(5))
    if (second === 10 || second === 30) {
      await broker.stop()
      await broker.start()
      await topic.whenLed()
    }
    await topic.write(second)
  }
  await topic.reach({ latestTiered: 59, earliestLocal: 40 })
  consumed.push(await consume(65))

  // The brokers count epochs in different steps, so an epoch is named by its place in the log.
  const epochs: number[] = []
  for (const offset of [0, 10, 30]) epochs.push((await topic.fetch(offset)).epoch)
  const ends = []
  for (const epoch of epochs) {
    const { errorCode, leaderEpoch, endOffset } = await topic.endOfEpoch(epoch)
    ends.push({ errorCode, epoch: epochs.indexOf(leaderEpoch), endOffset })
  }
  const listed: Record<string, unknown> = {}
  for (const [spec, timestamp] of Object.entries({ ...specs, time: timeOf(15) }))
    listed[spec] = epochs.indexOf((await topic.listOffset(timestamp)).leaderEpoch)
  const printed: Record<string, unknown> = {}
  for (const time of [
    'earliest',
    'earliest-local',
    'latest-tiered',
    'earliest-pending-upload',
    `${timeOf(15)}`,
  ])
    printed[time] = (
      await tool('kafka-get-offsets', broker.bootstrap, ['--topic', name, '--time', time])
    ).rows
  return { consumed, ends, listed, printed, dumped: await dumpFirstFile(topic) }
})

/** Returns what `kafka-dump-log` says about the first batch in the bucket. */
async function dumpFirstFile(topic: Topic): Promise<unknown> {
  const { bootstrap, bucket, kind, logFolder } = topic.broker
  let path = join(bucket, (await topic.uploadedFiles())[0]!)
  if (kind === 'kafka') {
    // The tool does not accept the names of the files of `LocalTieredStorage`.
    const renamed = join(dirname(logFolder), '0.log')
    await copyFile(path, renamed)
    path = renamed
  }
  const { code, stdout } = await runTool(bootstrap, 'kafka-dump-log', ['--files', path])
  return { code, batch: stdout.split('\n').find(line => line.startsWith('baseOffset')) }
}
