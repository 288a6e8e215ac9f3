/**
 * Follows `docs/guides/mirror-maker.md` from Apache Kafka to three nodes of Loggerhead, and back. A producer
 * and a group run all the time, except for the restarts that the guide asks for.
 */
import { isDeepStrictEqual } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { startBroker } from '../../test/support/harness/broker.ts'
import { startCluster } from '../../test/support/harness/kraft-cluster.ts'
import { sleep, until } from '../../test/support/harness/process.ts'
import { cliFor } from '../cli/command.ts'
import { connectClient, withAdmin } from '../kafkajs/client.ts'
import { warmUp } from '../support/warm-up.ts'
import { type Guide, openGuide } from './guide.ts'
import { groupId, partitions, Shop, type Stop, topic } from './shop.ts'

const patienceMs = 180_000
const settings = [
  { name: 'retention.ms', value: '123456789' },
  { name: 'max.message.bytes', value: '2000000' },
]

test('clients move from Apache Kafka to Loggerhead and back, and lose no record', {
  timeout: 900_000,
}, async () => {
  const [kafka, loggerhead] = await Promise.all([startBroker('kafka'), startCluster('loggerhead')])
  onTestFinished(async () => void (await Promise.all([kafka.remove(), loggerhead.remove()])))
  await warmUp(kafka)
  const topics = [{ topic, numPartitions: partitions.length, configEntries: settings }]
  await withAdmin(connectClient(kafka.bootstrap), admin => admin.createTopics({ topics }))
  const shop = new Shop()
  const running = {
    stopProducer: await shop.startProducer(kafka.bootstrap),
    stopGroup: await shop.startGroup(kafka.bootstrap),
  }

  await move(shop, running, kafka.bootstrap, loggerhead.bootstrap)
  await (await openGuide(loggerhead.bootstrap, kafka.bootstrap)).type(`topic delete ${topic}`)
  await move(shop, running, loggerhead.bootstrap, kafka.bootstrap)

  await running.stopProducer()
  await untilBilled(shop, 0)
  await running.stopGroup()
  for (const billed of shop.billed) expect([...new Set(billed)]).toEqual(shop.committed)
  // These records have been through both clusters.
  for (const partition of partitions) {
    const options = ['--partitions', `${partition}`, '--read-committed', '--exit']
    const { lines } = await cliFor(kafka.bootstrap)(['consume', topic, ...options])
    expect(lines.map(Number)).toEqual(shop.committed)
  }
  const { resources } = await withAdmin(connectClient(kafka.bootstrap), admin =>
    admin.describeConfigs({ resources: [{ type: 2, name: topic }], includeSynonyms: false }),
  )
  const values = resources[0]!.configEntries.map(one => ({ name: one.configName, value: one.configValue }))
  expect(values).toEqual(expect.arrayContaining(settings))
})

async function move(shop: Shop, running: { stopProducer: Stop; stopGroup: Stop }, from: string, to: string) {
  const guide = await openGuide(from, to)
  const stopMirrorMaker = guide.startMirrorMaker()
  await untilBilled(shop, 100)

  // `poll` also tries again after an error: a new cluster first loads its coordinators, and kafkajs gives up.
  await expect
    .poll(async () => (await groupIn(to)).lag, { timeout: patienceMs, interval: 1_000 })
    .toBeLessThan(60)
  await running.stopGroup()
  await untilOffsetsRest(to)
  expect(await guide.type('group describe')).toContain(topic)
  const [read, repeatsBefore] = [shop.billed.flat().length, repeatsOf(shop)]
  running.stopGroup = await shop.startGroup(to)
  await untilBilled(shop, 30)
  const repeats = repeatsOf(shop) - repeatsBefore
  console.log(`the group moved after ${read} records, and read ${repeats} of them again`)
  // Without translated offsets, the group would read everything again.
  expect(repeats).toBeLessThan(read / 4)

  await running.stopProducer()
  await until('the last records to be copied', () => isCopied(guide, from), patienceMs, 1_000)
  running.stopProducer = await shop.startProducer(to)
  await untilBilled(shop, 30)

  await stopMirrorMaker()
  await guide.type('topic delete mm2-')
  for (const bootstrap of [from, to]) {
    const listed = () => withAdmin(connectClient(bootstrap), admin => admin.listTopics())
    const own = async () => (await listed()).filter(name => !name.startsWith('__'))
    await expect.poll(own, { timeout: 30_000 }).toEqual([topic])
  }
}

const repeatsOf = ({ billed }: Shop) => billed.reduce((sum, one) => sum + one.length - new Set(one).size, 0)

/** Waits until the producer has committed `more` transactions, and the group has read the last of them. */
async function untilBilled({ committed, billed }: Shop, more: number): Promise<void> {
  const last = committed.length + more - 1
  const isBilled = () => billed.every(numbers => numbers.includes(committed[last]!))
  await until(`the group to read ${last + 1} transactions`, isBilled, patienceMs)
}

const endsIn = (bootstrap: string) =>
  withAdmin(connectClient(bootstrap), admin => admin.fetchTopicOffsets(topic))

/**
 * Returns the committed offsets of the group, and its lag. The lag is infinite while an offset is missing.
 */
async function groupIn(bootstrap: string): Promise<{ offsets: number[]; lag: number }> {
  const [committed] = await withAdmin(connectClient(bootstrap), admin => admin.fetchOffsets({ groupId }))
  const offsets = partitions.map(id =>
    Number(committed?.partitions.find(one => one.partition === id)?.offset),
  )
  if (!offsets.every(offset => offset >= 0)) return { offsets, lag: Number.POSITIVE_INFINITY }
  const ends = await endsIn(bootstrap)
  return {
    offsets,
    lag: ends.reduce((sum, { partition, high }) => sum + Number(high) - offsets[partition]!, 0),
  }
}

async function untilOffsetsRest(bootstrap: string): Promise<void> {
  await until('the offsets to stay the same', async () => {
    const before = await groupIn(bootstrap)
    await sleep(4_000)
    return isDeepStrictEqual(before.offsets, (await groupIn(bootstrap)).offsets)
  })
}

/** Returns whether MirrorMaker has saved the offset before the last marker of each partition. */
async function isCopied(guide: Guide, from: string): Promise<boolean> {
  const output = await guide.type('consume mm2-offsets')
  const saved = output.matchAll(/"partition":(\d+).* \{"offset":(\d+)\}/g)
  const copied = new Map(Array.from(saved, ([, partition, offset]) => [Number(partition), Number(offset)]))
  return (await endsIn(from)).every(({ partition, high }) => copied.get(partition) === Number(high) - 2)
}
