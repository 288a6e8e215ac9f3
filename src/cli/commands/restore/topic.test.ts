/** @module-tag system */
import { randomBytes } from 'node:crypto'
import { globSync } from 'node:fs'
import { open, writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test } from 'vitest'
import { runCommand, runOnTerminal } from '../../../../test/support/clients/command-line.ts'
import { TransactionalClient } from '../../../../test/support/clients/transactional-client.ts'
import { startLiveBroker, temporaryFolder } from '../../../../test/support/fixtures/live-broker.ts'
import { nodeWorld } from '../../../base/node/node-world.ts'
import { alterConfigs, describeConfigs } from '../../../client/admin/configs.ts'
import { KafkaClient } from '../../../client/kafka-client.ts'
import { readBounds } from '../../../client/offsets.ts'
import { PartitionFetcher } from '../../../client/partition-fetcher.ts'
import { Producer } from '../../../client/producer.ts'
import { trimPartitions } from '../../../client/topics.ts'
import {
  readTransactionalId,
  readTransactionState,
  transactionRecord,
} from '../../../coordinator/transactions/transaction-record.ts'
import { createBroker, createCluster } from '../../../index.ts'
import { TRANSACTION_TOPIC } from '../../../protocol/internal/topic-names.ts'
import { buildBatch } from '../../../protocol/record.ts'
import { openQueue, work } from '../../../queue.ts'
import { requireIdentity } from '../../../storage/directory/data-folder.ts'
import { withDirectory } from '../../../storage/directory/offline-directory.ts'
import { KEEP_EVERYTHING } from '../../../storage/log/log-settings.ts'
import { recordsInLog } from '../../dump/log-dump.ts'
import { run } from '../../main.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const config = { 'transaction.state.log.num.partitions': 1 }

function connect(address: string) {
  const [host, port] = address.split(':')
  const client = new KafkaClient({ bootstrap: [{ host: host!, port: Number(port) }], world: nodeWorld() })
  onTestFinished(() => client.close())
  const cli = (line: string) => runCommand([...line.split(' '), '-b', address])
  /** Returns the records of each partition, without what a copy changes. */
  const read = async (topic: string) => {
    const { partitions } = await client.requireTopic(topic)
    const bounds = await readBounds(
      client,
      partitions.map(({ partition }) => ({ topic, partition })),
    )
    const all = partitions.map((): object[] => [])
    const fetcher = new PartitionFetcher(
      client,
      bounds.map(one => ({ ...one, offset: one.start, endOffset: one.end })),
    )
    for await (const { partition, records } of fetcher.batches())
      for (const { key, value, headers, timestamp, attributes } of records)
        all[partition]!.push({
          text: JSON.stringify([key, headers]),
          value: value?.toString('latin1'),
          timestamp,
          codec: attributes & 7,
        })
    return all
  }
  const begin = async (transactionalId: string, value: string) => {
    const times = { transactionTimeoutMs: 600_000, requestTimeoutMs: 30_000 }
    const producer = new TransactionalClient(client, { transactionalId, protocol: 'new', ...times })
    await producer.start()
    await producer.send(ORDERS, [Buffer.from(value)])
    return producer
  }
  const values = async (topic: string) => (await cli(`consume ${topic} --exit`)).lines
  return { client, cli, read, begin, values }
}

async function start(topicOptions = '', settings = {}) {
  const folder = await temporaryFolder()
  const { broker } = await startLiveBroker({
    dataDir: `${folder}/data`,
    dev: true,
    config: { ...config, ...settings },
  })
  const tools = connect(`127.0.0.1:${broker.port}`)
  await tools.cli(`topic create orders ${topicOptions}`.trim())
  await tools.client.requireTopic('orders')
  const backUp = async () =>
    expect((await runCommand(['backup', `${folder}/monday`, '-d', `${folder}/data`])).code).toBe(0)
  const restore = (options = '--as copy') =>
    tools.cli(`restore ${folder}/monday --topic orders ${options}`.trim())
  return { ...tools, folder, broker, backUp, restore }
}

test('keeps partitions, keys, headers, timestamps, codecs, large records and settings', async () => {
  const settings =
    '-c message.timestamp.type=LogAppendTime -c cleanup.policy=compact -c max.message.bytes=700000'
  const { client, cli, read, backUp, restore } = await start(`-p 3 ${settings}`)
  const headers = [
    { key: 'trace', value: null },
    { key: 'trace', value: 'x' },
  ]
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
    const producer = new Producer(client, { compression })
    const large = compression === 'none' ? randomBytes(690_000) : Buffer.from('order '.repeat(150_000))
    for (const [at, value] of [null, Buffer.alloc(0), large].entries())
      await producer.send('orders', {
        key: Buffer.from(compression + at),
        value,
        headers,
        timestamp: 1,
        partition: at % 2,
      })
    await producer.flush()
  }
  const original = await read('orders')
  expect(original.map(({ length }) => length)).toEqual([10, 5, 0])
  const described = async () => (await cli('config get topic orders')).lines
  const before = await described()
  await backUp()
  await cli('topic delete orders')

  expect(await restore('--dry-run')).toMatchObject({ code: 0, notes: [] })
  expect((await cli('topic list')).lines.join()).not.toContain('orders')
  expect(await restore('')).toMatchObject({ code: 0, notes: [] })
  expect(await read('orders')).toEqual(original)
  expect([before.join(), await described()]).toEqual([expect.stringContaining('LogAppendTime'), before])
})

test('leaves out aborted and open transactions of a cluster, but not the records after them', async () => {
  const folder = await temporaryFolder()
  await using cluster = await createCluster({ dataDir: folder, dev: true, topics: ['orders'], config })
  const { cli, begin, values, client } = connect(cluster.brokers[0]!)
  await client.requireTopic('orders')
  await (await begin('billing', 'aborted')).end(false)
  await begin('shipping', 'open')
  await (await begin('billing', 'committed')).end(true)
  await cluster.produce('orders', [{ value: 'plain' }])
  await runCommand(['backup', `${folder}/monday`, '-d', `${folder}/2`])
  const { lines } = await cli(`restore ${folder}/monday --topic orders --as copy --json`)
  expect(JSON.parse(lines[0]!)).toMatchObject({ target: 'copy', records: 2, restored: true })
  expect(await values('copy')).toEqual(['committed', 'plain'])
  expect((await client.requireTopic('copy')).partitions[0]!.replicas).toHaveLength(3)
})

test('gives the topic of a single broker three replicas in a cluster', async () => {
  const { folder, broker, backUp } = await start()
  await broker.produce('orders', { value: 'tea' })
  await backUp()
  await using cluster = await createCluster({ config })
  const { cli, client } = connect(cluster.brokers[0]!)
  expect(await cli(`restore ${folder}/monday --topic orders`)).toMatchObject({ code: 0 })
  expect((await client.requireTopic('orders')).partitions[0]!.replicas).toHaveLength(3)
})

test('keeps the timestamps, even if a leader is slow to learn that it must not replace them', async () => {
  const folder = await temporaryFolder()
  await using cluster = await createCluster({ dataDir: folder, dev: true, config })
  const { cli, read, client } = connect(cluster.brokers[0]!)
  const setting = 'message.timestamp.type=LogAppendTime'
  await cli(`topic create orders -p 3 -c ${setting}`)
  await cli(`topic create copy -p 3 -r 1 -c ${setting}`)
  for (const partition of [0, 1, 2]) await cluster.produce('orders', [{ value: 'apples', partition }])
  await runCommand(['backup', `${folder}/monday`, '-d', `${folder}/1`])
  await client.requireTopic('copy')
  const line = `restore ${folder}/monday --topic orders --as copy`
  cluster.cut(client.view.controllerId === 3 ? 2 : 3)
  await cli(`${line} --timeout 1`)
  cluster.heal()
  expect(await cli(line)).toMatchObject({ code: 0 })
  expect(await read('copy')).toEqual(await read('orders'))
})

test('includes a transaction that was committed, but had no markers yet', async () => {
  const { folder, begin, backUp, restore, values } = await start()
  await begin('billing', 'decided')
  await begin('shipping', 'open')
  await backUp()
  const [root, world] = [`${folder}/monday`, nodeWorld()]
  const states = (await Array.fromAsync(recordsInLog(world.disk, `${root}/${TRANSACTION_TOPIC}-0`))).flat()
  const ongoing = states.findLast(({ key }) => readTransactionalId(key!) === 'billing')!
  const decision = transactionRecord('billing', {
    ...readTransactionState(ongoing.value!),
    status: 'PrepareCommit',
  })
  await withDirectory(
    { ...world, root, identity: await requireIdentity(world.disk, root) },
    async directory => {
      for (const { topic, ...one } of [...directory.replicas])
        await directory.openLog(one, topic, KEEP_EVERYTHING)
      await directory.start()
      const log = [...directory.logs].find(({ topic }) => topic === TRANSACTION_TOPIC)!
      await log.append(buildBatch([decision]), log.term).flight.committed
    },
  )
  expect((await restore()).code).toBe(0)
  expect(await values('copy')).toEqual(['decided'])
})

test('continues after an interruption without duplicates, even if two runs overlap', async () => {
  const { folder, broker, cli, read, backUp, restore } = await start(
    '-c message.timestamp.type=LogAppendTime',
  )
  for (let at = 0; at < 6; at++) await broker.produce('orders', [{ value: `${at}`.repeat(300_000) }])
  await backUp()
  const line = `restore ${folder}/monday --topic orders --as copy -b ${broker.address}`.split(' ')
  let steps = 0
  const onInterrupt = (interrupt: () => void) => {
    if (++steps === 2) interrupt()
    return () => {}
  }
  const { notes } = await runOnTerminal(terminal => run(line, { ...terminal, onInterrupt }))
  expect([notes, (await read('copy'))[0]!.length]).toEqual([[expect.stringContaining('interrupted')], 1])

  await Promise.all([restore(), restore()])
  expect((await restore()).code).toBe(0)
  expect(await read('copy')).toEqual(await read('orders'))
  expect((await cli('config get topic copy')).lines.join()).toContain('LogAppendTime')
})

test('never writes to a topic that has or had other records, or another number of partitions', async () => {
  const { broker, client, cli, backUp, restore, values } = await start()
  await broker.produce('orders', [{ value: 'a' }, { value: 'b' }])
  await backUp()
  const expectRefusal = async (options: string, reason: string) =>
    expect(await restore(options)).toMatchObject({ code: 1, notes: [expect.stringContaining(reason)] })
  await expectRefusal('', 'orders still exists')
  await broker.produce('emptied', [{ value: 'a' }])
  await trimPartitions(client, [{ topic: 'emptied', partition: 0, offset: 1 }])
  await expectRefusal('--as emptied', 'contained records that have since been deleted')
  await cli('topic create wide -p 2')
  await expectRefusal('--as wide', 'wide has 2 partitions')
  await restore()
  await broker.produce('copy', [{ value: 'c' }])
  await expectRefusal('--as copy', 'copy-0 has a record at offset 2 that was not restored')
  expect(await values('copy')).toEqual(['a', 'b', 'c'])
})

test('creates nothing from a damaged partition, or if a retention that nobody chose deletes the copy', async () => {
  const { folder, broker, cli, backUp, restore } = await start()
  await broker.produce('orders', [{ value: 'apples', timestamp: 1_000 }])
  await backUp()
  for (const options of ['--as copy --dry-run', '--as copy'])
    expect(await restore(options)).toMatchObject({
      code: 1,
      notes: [expect.stringContaining('add --expired keep')],
    })
  expect((await cli('topic list')).lines.join()).not.toContain('copy')
  expect(await restore('--as brief --topic-config retention.ms=7d')).toMatchObject({
    code: 0,
    notes: [],
  })
  expect((await restore('--as kept --topic-config retention.ms=-1')).notes).toEqual([])
  const file = await open(`${folder}/monday/orders-0/00000000000000000000.log`, 'r+')
  await file.write('rot', 66).finally(() => file.close())
  expect((await restore('--as rotten --topic-config retention.ms=-1')).code).toBe(1)
  expect((await cli('topic list')).lines.join()).not.toContain('rotten')
})

test.each([
  ['retention.ms', 3_600_000, 1_000],
  ['retention.bytes', 10, Date.now()],
])("requires a choice if the topic's own %s would delete the copy", async (setting, limit, timestamp) => {
  const { broker, cli, backUp, restore, values } = await start(`-c ${setting}=${limit}`)
  await broker.produce('orders', [{ value: 'apples', timestamp }])
  await backUp()
  await cli(`topic create empty -c ${setting}=${limit}`)
  const settingsOf = async (topic: string) => (await cli(`config get topic ${topic}`)).lines.join()
  for (const name of ['copy', 'empty']) {
    const notes = [
      expect.stringContaining(`would immediately delete records of ${name} (${setting}=${limit})`),
    ]
    expect(await restore(`--as ${name}`)).toMatchObject({ code: 1, lines: [], notes })
    expect(await values(name)).toEqual([])
    expect((await restore(`--as ${name} --expired keep`)).code).toBe(0)
    expect([await values(name), await settingsOf(name)]).toEqual([
      ['apples'],
      expect.stringMatching(`${setting} +-1`),
    ])
  }
  expect(await restore('--as brief --expired delete')).toMatchObject({ code: 0, notes: [] })
  expect(await settingsOf('brief')).toMatch(new RegExp(`${setting} +${limit}`))
})

test.each([
  'cleanup.policy=compact',
  'confluent.value.schema.validation=true',
  'redpanda.value.schema.id.validation=true',
  'loggerhead.schema.validation.payload=true',
])('copies records that were written before the topic got %s', async setting => {
  const { broker, cli, backUp, restore, values } = await start()
  await broker.produce('orders', [{ value: 'no key' }, { key: 'k', value: 'no schema' }])
  await cli(`topic alter orders --set ${setting}`)
  await backUp()
  const settingsOf = async (topic: string) => (await cli(`config get topic ${topic}`)).lines
  expect(await restore()).toMatchObject({ code: 0, notes: [] })
  expect(await values('copy')).toEqual(['no key', 'no schema'])
  expect(await settingsOf('copy')).toEqual(await settingsOf('orders'))

  // This is what an interrupted run leaves.
  await cli(`topic alter copy --set ${setting.replace('compact', '').replace('true', 'false')}`)
  expect((await restore()).code).toBe(0)
  expect(await settingsOf('copy')).toEqual(await settingsOf('orders'))
})

test('suspends no setting of an existing topic that a second run could not bring back', async () => {
  const { broker, cli, backUp, restore } = await start()
  await broker.produce('orders', [{ value: 'apples' }])
  await backUp()
  const option = '--topic-config message.timestamp.type=LogAppendTime'
  await cli('topic create copy -c message.timestamp.type=LogAppendTime')
  expect(await restore()).toMatchObject({ code: 1, notes: [expect.stringContaining(option)] })
  expect((await restore(`--as copy ${option}`)).code).toBe(0)
  expect((await cli('config get topic copy')).lines.join()).toContain('LogAppendTime')
})

test("keeps the retention that a topic had from its cluster's defaults, if the target's differ", async () => {
  const { client, broker, backUp, restore } = await start()
  const setDefault = (value: string | null) =>
    alterConfigs(client, { type: 'broker', name: '' }, [
      { operation: value === null ? 'delete' : 'set', name: 'log.retention.ms', value },
    ])
  await setDefault('-1')
  await broker.produce('orders', [{ value: 'apples', timestamp: 1_000 }])
  await backUp()
  expect((await restore('--as same')).lines.join()).not.toContain('retention.ms')
  await setDefault(null)
  expect(await restore()).toMatchObject({ code: 0, notes: [] })
  expect(await describeConfigs(client, { type: 'topic', name: 'copy' }, ['retention.ms'])).toMatchObject([
    { value: '-1', source: 'topic' },
  ])
})

test('does not silently skip the records that are only in the bucket', async () => {
  const tiering = {
    'remote.log.storage.system.enable': true,
    'loggerhead.remote.url': `file://${await temporaryFolder()}`,
    'loggerhead.remote.upload.interval.ms': 0,
    'remote.log.manager.task.interval.ms': 20,
    'log.retention.check.interval.ms': 50,
  }
  const options =
    '-c remote.storage.enable=true -c local.retention.ms=1 -c segment.ms=1 -c file.delete.delay.ms=0'
  const { folder, broker, backUp, restore } = await start(options, tiering)
  await expect
    .poll(
      async () => {
        await broker.produce('orders', [{ value: 'old' }])
        return globSync(`${folder}/data/orders-0/*.log`).sort()[0] ?? ''
      },
      { timeout: 30_000, interval: 200 },
    )
    .toMatch(/[1-9]\d*\.log$/)
  await backUp()
  const { code, notes } = await restore()
  expect([code, notes[0]]).toEqual([
    1,
    expect.stringMatching(/offsets 0 to \d+ of orders-0 are only in the bucket/),
  ])
  expect((await restore('--as copy --partial')).code).toBe(0)
})

test('needs only rights to its target on a broker with TLS, logins and ACLs, whose backup needs none', async () => {
  const folder = await temporaryFolder()
  await using broker = await createBroker({
    dataDir: `${folder}/data`,
    tls: true,
    users: { admin: 'secret', operator: 'secret' },
    httpPort: 0,
    config: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
      'loggerhead.http.tls.enable': true,
    },
  })
  await broker.produce('orders', [{ value: 'apples' }])
  await writeFile(`${folder}/ca.pem`, broker.authority!)
  const as = (user: string, line: string) =>
    runCommand(`${line} -b ${broker.address} --tls-ca ${folder}/ca.pem --user ${user}`.split(' '), {
      env: { LOGGERHEAD_PASSWORD: 'secret' },
    })
  const backup = await runCommand(['backup', `${folder}/all`, '--keep', '1', '-d', `${folder}/data`])
  expect(backup).toMatchObject({ code: 0, notes: [] })
  const line = `restore ${folder}/all --topic orders --as copy`
  expect((await as('operator', line)).notes).toEqual([
    expect.stringContaining('lacks a permission on the topic'),
  ])
  const rights = '--operation create,write,read,describe_configs'
  expect((await as('admin', `acl create --allow-principal User:operator --topic copy ${rights}`)).code).toBe(
    0,
  )
  expect(await as('operator', line)).toMatchObject({ code: 0, notes: [] })
  expect((await as('operator', 'consume copy --exit')).lines).toEqual(['apples'])
})

test('refuses the options of a whole restore with --topic, and those of a cluster without it', async () => {
  for (const options of ['--topic orders --data data', '--brokers localhost:9092', '--as copy'])
    expect((await runCommand(['restore', 'monday', ...options.split(' ')])).code).toBe(2)
})

test.each(['orders', 'orders.schedules'])(
  '%s is restored only when the workers have stopped',
  async topic => {
    const { broker, folder, cli, backUp } = await start()
    const brokers = [`127.0.0.1:${broker.port}`]
    await using queue = await openQueue({ brokers, topic: 'orders' })
    await queue.add({ value: 'now' })
    await queue.add({ value: 'later', delayMs: 3_600_000 })
    await backUp()
    await using worker = await work({ brokers, group: 'billing', topics: ['orders'], onError() {} }, () => {})
    await cli(`topic delete ${topic}`)
    const restore = () => cli(`restore ${folder}/monday --topic ${topic}`)
    expect(await restore()).toMatchObject({
      code: 1,
      notes: [expect.stringContaining('the workers of billing')],
    })
    await worker.close()
    expect(await restore()).toMatchObject({ code: 0 })
    expect(await queue.scheduled()).toHaveLength(1)
  },
)
