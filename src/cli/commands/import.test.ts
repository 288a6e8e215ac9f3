/**
 * Tests the commands that work on a folder which Apache Kafka wrote, and the JSON that they print.
 *
 * @module-tag system
 */
import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { listKafkaFiles, readKafkaFile } from '../../../test/support/fixtures/kafka-log.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { createBroker, createCluster } from '../../index.ts'
import { encode } from '../../protocol/codec.ts'
import {
  KafkaRecordType,
  PartitionRecord,
  TopicRecord,
} from '../../protocol/internal/kafka-metadata-records.ts'
import { buildBatch } from '../../protocol/record.ts'

const LOG = '00000000000000000000.log'

/** Returns the folder of a stopped Kafka broker, whose topic `golden` has 600 records in 15 batches. */
async function kafkaFolder(): Promise<string> {
  const root = await temporaryFolder()
  await mkdir(join(root, 'golden-0'))
  for (const name of listKafkaFiles('golden-0'))
    await writeFile(join(root, 'golden-0', name), readKafkaFile('golden-0', name))
  const meta = `version=1\nnode.id=1\ncluster.id=kafkas\ndirectory.id=${'B'.repeat(21)}A\n`
  await writeFile(join(root, 'meta.properties'), meta)
  await writeFile(join(root, '.kafka_cleanshutdown'), '{}')
  return root
}

async function json(...words: string[]) {
  const { code, lines, notes } = await runCommand([...words, '--json'])
  return { code, values: lines.map(line => JSON.parse(line)), notes }
}

test('import prints what it has taken over, and --undo what it has returned', async () => {
  const root = await kafkaFolder()
  const imported = { roots: [root], clusterId: 'kafkas', topics: 1, partitions: 1, hasMetadata: false }
  expect(await json('import', root)).toMatchObject({ code: 0, values: [imported], notes: [] })
  expect(await json('import', '--undo', root)).toMatchObject({
    code: 0,
    values: [{ roots: [root], unknown: [] }],
  })
  expect(await json('import', join(root, 'none'))).toMatchObject({
    code: 1,
    values: [],
    notes: { length: 1 },
  })
})

test('import requires a choice if retention would delete the records at the start', async () => {
  const root = await kafkaFolder()
  const topicId = /topic_id: (\S+)/.exec(String(readKafkaFile('golden-0', 'partition.metadata')))![1]!
  const replicas = { replicas: [1], isr: [1], removingReplicas: [], addingReplicas: [] }
  const records = [
    [KafkaRecordType.TOPIC, encode(TopicRecord, 0, { name: 'golden', topicId })],
    [KafkaRecordType.PARTITION, encode(PartitionRecord, 0, { partitionId: 0, topicId, ...replicas })],
  ] as const
  const framed = records.map(([type, bytes]) => ({
    value: Buffer.concat([Buffer.from([1, type, 0]), bytes]),
  }))
  await mkdir(join(root, '__cluster_metadata-0'))
  await writeFile(join(root, '__cluster_metadata-0', LOG), buildBatch(framed, { leaderEpoch: 1 }))
  const file = join(await temporaryFolder(), 'server.properties')
  await writeFile(file, `log.dirs=${root}\nlog.retention.ms=1\n`)
  const notes = [expect.stringContaining('would immediately delete records of golden (retention.ms=')]
  expect(await json('import', '--config', file)).toMatchObject({ code: 1, notes })
  expect(await readdir(root)).not.toContain('apache-kafka')
  const values = [{ unlimited: ['golden'] }]
  expect(await json('import', '--config', file, '--expired', 'keep')).toMatchObject({ code: 0, values })
  await using broker = await createBroker({ dataDir: root })
  const { lines } = await runCommand(['config', 'get', 'topic', 'golden', '-b', broker.address])
  expect(lines.join()).toMatch(/retention.ms +-1/)
})

/** Imports a folder, and lets it grow into a cluster in which all three brokers have `golden`. */
async function grow() {
  const [imported, dataDir] = [await kafkaFolder(), await temporaryFolder()]
  await json('import', imported)
  await rename(imported, `${dataDir}/1`)
  const cluster = await createCluster({ dataDir, dev: true })
  onTestFinished(() => cluster.close())
  const run = async (line: string) => {
    const { code, notes } = await runCommand([...line.split(' '), '-b', cluster.brokers.join()])
    expect(code, notes.join('\n')).toBe(0)
  }
  await run('cluster balance --replicas 3 --yes')
  return { cluster, run, root: `${dataDir}/1` }
}

test('--undo refuses one broker of a cluster, and says what Kafka would lack', async () => {
  const { cluster, run, root } = await grow()
  await run('topic create elsewhere --replicas 1')
  await run('cluster reassign start elsewhere --to 2')
  await run('cluster reassign wait')
  await cluster.stop(1)
  await cluster.produce('golden', [{ value: 'missed' }])
  await cluster.close()
  const { code, notes } = await json('import', '--undo', root)
  const losses = /brokers 2, 3.*all records of elsewhere-0\n.*newest records of .*golden-0.*--force/s
  expect([code, notes.join('\n')]).toEqual([1, expect.stringMatching(losses)])
  expect(await readFile(`${root}/meta.properties`, 'utf8')).toContain('oggerhead')
  expect(await json('import', '--undo', '--force', root)).toMatchObject({ code: 0 })
})

test('--undo returns a broker whose cluster has been reduced to it', async () => {
  const { cluster, run, root } = await grow()
  await run('cluster drain 2,3 --fewer-replicas --yes')
  await run('cluster remove 2,3 --yes')
  await cluster.close()
  expect(await json('import', '--undo', root)).toMatchObject({ code: 0, notes: [] })
})

test('--undo refuses a topic that has been tiered since the import', async () => {
  const root = await kafkaFolder()
  await json('import', root)
  const config = {
    'remote.log.storage.system.enable': true,
    'loggerhead.remote.url': `file://${await temporaryFolder()}`,
  }
  const broker = await createBroker({ dataDir: root, config })
  await runCommand(['topic', 'alter', 'golden', '--set', 'remote.storage.enable=true', '-b', broker.address])
  await broker.close()
  const notes = [expect.stringContaining('the records of golden that are only in the object store')]
  expect(await json('import', '--undo', root)).toMatchObject({ code: 1, notes })
})

test('repair cuts a partition at the position that check reports', async () => {
  const root = await kafkaFolder()
  await json('import', root)
  await (await createBroker({ dataDir: root })).close()
  const path = join(root, 'golden-0', LOG)
  const log = await readFile(path)
  log[5000]! ^= 1
  await writeFile(path, log)
  const checked = await json('check', root)
  expect(checked.code).toBe(1)
  const { position } = checked.values.find(({ file }) => file === path)
  expect(await json('repair', root, '--topic-partition', 'golden-0', '--cut-at', String(position))).toEqual({
    code: 0,
    values: [
      {
        partition: 'golden-0',
        endOffset: 80,
        segment: expect.stringContaining(LOG),
        position: 3366,
        lostBytes: log.length - 3366,
        isRefilled: false,
      },
    ],
    notes: [],
  })
  expect(await json('repair', root, '--copy')).toMatchObject({
    code: 0,
    values: [{ incomplete: [], damaged: [], remains: null }],
  })
  expect(await json('check', root)).toMatchObject({ code: 0 })
})

test('dump prints one object for each line of its text', async () => {
  const folder = join(await kafkaFolder(), 'golden-0')
  const files = listKafkaFiles('golden-0').map(name => join(folder, name))
  const { lines } = await runCommand(['dump', '--records', ...files])
  const { values } = await json('dump', '--records', ...files)
  expect(values).toHaveLength(lines.length - files.length)
  const first = (suffix: string, kind: string) =>
    values.find(one => one.file.endsWith(suffix) && one.kind === kind)
  expect(first('.log', 'batch')).toMatchObject({ baseOffset: 0, lastOffset: 39, compression: 'none' })
  expect(first('.log', 'record')).toMatchObject({ offset: 0, headers: [{ key: 'from', value: 'kcat' }] })
  expect(first('.index', 'entry')).toMatchObject({ offset: expect.any(Number), position: expect.any(Number) })
})
