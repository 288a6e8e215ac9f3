/**
 * @module-tag system
 */
import { readFile, stat, writeFile } from 'node:fs/promises'
import { describe, expect, test } from 'vitest'
import { type CommandOptions, runCommand } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'

const call = (line: string, options?: CommandOptions) =>
  runCommand(['kafka-tool', ...line.split(' ')], options)
const cells = ({ lines }: { lines: string[] }) => lines.slice(2).map(line => line.split(/ +/))

async function start(config: Record<string, string | number | boolean> = {}) {
  const { broker } = await startLiveBroker({ config: { 'group.initial.rebalance.delay.ms': 0, ...config } })
  const address = `127.0.0.1:${broker.port}`
  const tool = (line: string, options?: CommandOptions) =>
    call(`${line} --bootstrap-server ${address}`, options)
  return { address, tool }
}

describe('a command line', () => {
  test.each([
    [
      'kafka-topics --create --topic a --replica-assignment 1',
      'kafka-topics --create does not support --replica-assignment here, only --partitions,',
    ],
    ['kafka-topics --list --partitions 3', 'kafka-topics --list does not support --partitions here'],
    ['kafka-topics --list --zookeeper zk:2181', 'does not support --zookeeper'],
    ['kafka-topics --list --delete', 'requires exactly one of --list, --describe,'],
    ['kafka-topics --delete', 'requires --topic'],
    ['kafka-topics --delete --topic a --topic b', 'takes --topic only once'],
    ['kafka-topics --delete --topic a b', 'has an unexpected argument'],
    ['kafka-console-consumer --topic a --formatter Mine', 'does not support --formatter here'],
    [
      'kafka-console-consumer --topic a --property value.deserializer=Mine',
      'does not support --property value.deserializer',
    ],
    [
      'kafka-console-producer --topic a --property key.serializer=Mine',
      'does not support --property key.serializer',
    ],
    ['kafka-console-producer --topic a --property null.marker=,', 'requires different texts'],
    ['kafka-console-producer --topic a --property headers.separator=(', 'requires a regular expression'],
    ['kafka-consumer-groups --reset-offsets --group g --all-topics --to-offset -1', 'must be a whole number'],
    ['kafka-acls --remove --force', 'requires a resource'],
    ['kafka-acls --remove --topic a', 'requires --force'],
    ['kafka-configs --alter --entity-type topics --add-config a=1', 'requires --entity-name'],
    ['kafka-cluster list-endpoints --bootstrap-controller c:9093', "as a controller's health check"],
    ['cub zk-ready zk:2181 30', 'cub requires exactly one of kafka-ready'],
  ])('%s fails before it connects', async (line, message) => {
    const result = await call(`${line} --bootstrap-server 127.0.0.1:1`)
    expect(result).toMatchObject({ code: 1, lines: [], notes: [expect.stringContaining(message)] })
  })

  test('may have a single dash, abbreviations, equals signs and the name of a listener', async () => {
    const { address } = await start()
    const created = await call(
      `kafka-topics --create -topic a --partition=2 --bootstrap-server=PLAINTEXT://${address}`,
    )
    expect(created).toMatchObject({ code: 0, lines: ['Created topic a.'] })
  })

  test('with --help shows what is supported', async () => {
    expect((await call('kafka-topics --help')).lines.join('\n')).toContain('--create --partitions VALUE')
  })
})

test('kafka-topics creates, lists, describes, extends and deletes topics', async () => {
  const { tool } = await start()
  await tool(
    'kafka-topics --create --topic orders --partitions 2 --replication-factor 1 --config retention.ms=5000',
  )
  await tool('kafka-topics --create --topic old-orders')
  expect(await tool('kafka-topics --create --topic orders')).toMatchObject({
    code: 1,
    lines: ["Error while executing topic command : Topic 'orders' already exists."],
  })
  expect(await tool('kafka-topics --create --topic orders --if-not-exists')).toMatchObject({
    code: 0,
    lines: [],
  })
  expect((await tool('kafka-topics --create --topic b --replication-factor 3 --if-not-exists')).code).toBe(1)
  expect((await tool('kafka-topics --list --exclude-internal')).lines).toEqual(['old-orders', 'orders'])
  expect((await tool('kafka-topics --alter --topic orders --partitions 3')).code).toBe(0)
  expect((await tool('kafka-topics --alter --topic orders --partitions 2')).code).toBe(1)
  expect((await tool('kafka-topics --describe --topic orders')).lines).toEqual([
    expect.stringMatching(
      /^Topic: orders\tTopicId: \S{22}\tPartitionCount: 3\tReplicationFactor: 1\tConfigs: .*retention.ms=5000/,
    ),
    ...[0, 1, 2].map(at => `\tTopic: orders\tPartition: ${at}\tLeader: 1\tReplicas: 1\tIsr: 1`),
  ])
  expect((await tool('kafka-topics --describe --under-replicated-partitions')).lines).toEqual([])
  expect((await tool('kafka-topics --delete --topic orders')).code).toBe(0)
  expect((await tool('kafka-topics --list --topic .*orders')).lines).toEqual(['old-orders'])
  expect((await tool('kafka-topics --describe --topic orders')).code).toBe(1)
  expect((await tool('kafka-topics --delete --topic orders --if-exists')).code).toBe(0)
})

test('kafka-topics matches a name between \\Q and \\E literally, and ignores quotes around it', async () => {
  const { tool } = await start()
  for (const name of ['audit.events', 'audit-events']) await tool(`kafka-topics --create --topic ${name}`)
  for (const pattern of ['\\Qaudit.events\\E', 'a.*\\Q.events', '"audit[.]events"', "'\\Qaudit.\\E.*'"])
    expect((await tool(`kafka-topics --list --topic ${pattern}`)).lines, pattern).toEqual(['audit.events'])
  expect((await tool('kafka-topics --delete --if-exists --topic \\Qaudit.events\\E')).code).toBe(0)
  expect((await tool('kafka-topics --list --topic audit.*')).lines).toEqual(['audit-events'])
})

describe('the console tools', () => {
  test('create the topic, and pass on keys, empty lines and a last line without an end', async () => {
    const { tool } = await start()
    const keyed = '--property parse.key=true --property key.separator=→'
    expect(await tool(`kafka-console-producer --topic a ${keyed}`, { input: 'k→ä→1\r\n→\n' })).toMatchObject({
      code: 0,
      lines: [],
    })
    await tool('kafka-console-producer --topic a', { input: '\n%v 2' })
    const shown = '--property print.key=true --property print.offset=true --property key.separator=|'
    expect(
      await tool(`kafka-console-consumer --topic a --from-beginning --max-messages 4 ${shown}`),
    ).toMatchObject({
      code: 0,
      lines: ['Offset:0|k|ä→1', 'Offset:1||', 'Offset:2|null|', 'Offset:3|null|%v 2'],
      notes: ['Processed a total of 4 messages'],
    })
    expect(
      (await tool('kafka-console-consumer --topic a --partition 0 --offset 3 --max-messages 1')).lines,
    ).toEqual(['%v 2'])
  })

  test('pass on tombstones and headers, and tell null from an empty text', async () => {
    const { tool } = await start()
    const properties = (line: string) => line.replaceAll(/\S+/g, '--property $&')
    const reading = 'parse.key=true parse.headers=true null.marker=∅ headers.delimiter=# key.separator=='
    const input = 'a:1:2,b:∅,c:,#k=∅\n∅#∅=\n'
    expect((await tool(`kafka-console-producer --topic a ${properties(reading)}`, { input })).code).toBe(0)
    const lenient = properties(`${reading} ignore.error=true headers.separator=[;|] headers.key.separator=>`)
    await tool(`kafka-console-producer --topic a ${lenient}`, { input: 'a>1;b|c>3;#k=v\nbare\n' })
    const shown = properties('print.key=true print.headers=true headers.separator=+ null.literal=NIL')
    const { lines } = await tool(
      `kafka-console-consumer --topic a --from-beginning --max-messages 4 ${shown}`,
    )
    expect(lines).toEqual([
      'a:1:2+b:NIL+c:\tk\tNIL',
      'NO_HEADERS\tNIL\t',
      'a:1+b:NIL+c:3\tk\tv',
      'NO_HEADERS\tNIL\tbare',
    ])
    expect(
      await tool(`kafka-console-producer --topic a ${properties(reading)}`, { input: 'a#k=v' }),
    ).toMatchObject({
      code: 1,
      notes: ['No header key separator found on line number 1'],
    })
  })

  test('send the records before a line without a key, and fail', async () => {
    const { tool } = await start()
    const sent = await tool('kafka-console-producer --topic a --property parse.key=true', {
      input: 'k\t1\n2\nk\t3\n',
    })
    expect(sent).toMatchObject({ code: 1, notes: ['No key separator found on line number 2'] })
    await tool('kafka-console-producer --topic a', { input: 'next\n' })
    const read = await tool('kafka-console-consumer --topic a --from-beginning --max-messages 2')
    expect(read.lines).toEqual(['1', 'next'])
  })

  test.each(['--topic a', '--topic a --group g', '--topic missing'])(
    'read nothing with %s, and end after --timeout-ms',
    async options => {
      const { tool } = await start({ 'auto.create.topics.enable': false })
      await tool('kafka-topics --create --topic a')
      await tool('kafka-console-producer --topic a', { input: 'old\n' })
      for (const timeoutMs of [0, 200])
        expect(await tool(`kafka-console-consumer ${options} --timeout-ms ${timeoutMs}`)).toMatchObject({
          code: 0,
          lines: [],
        })
    },
  )

  test('take the group and the start from a file', async () => {
    const { tool } = await start()
    const file = `${await temporaryFolder()}/consumer.properties`
    await writeFile(file, 'group.id=readers\nauto.offset.reset=earliest\n')
    await tool('kafka-console-producer --topic a --producer-property acks=1', { input: '1\n2\n' })
    const read = async () =>
      (await tool(`kafka-console-consumer --topic a --consumer.config ${file} --max-messages 1`)).lines
    expect([await read(), await read()]).toEqual([['1'], ['2']])
  })
})

test('kafka-consumer-groups shows the lag, and moves offsets only with --execute', async () => {
  const { tool } = await start()
  await tool('kafka-console-producer --topic a', { input: '1\n2\n3\n' })
  await tool('kafka-console-consumer --topic a --group g --from-beginning --max-messages 2')
  const groups = (line: string) => tool(`kafka-consumer-groups ${line}`)
  const committed = async () => cells(await groups('--describe --group g'))[0]?.[3]
  expect((await groups('--list')).lines).toEqual(['g'])
  expect(cells(await groups('--describe --all-groups'))).toEqual([
    ['g', 'a', '0', '2', '3', '1', '-', '-', '-'],
  ])
  expect(cells(await groups('--describe --group g --state'))[0]).toContain('Empty')
  expect(cells(await groups('--reset-offsets --group g --topic a --to-earliest'))).toEqual([
    ['g', 'a', '0', '0'],
  ])
  expect(await committed()).toBe('2')
  for (const [target, offset] of [
    ['--shift-by -1', '1'],
    ['--shift-by 9', '3'],
    ['--to-datetime 2001-01-01T00:00:00.000', '0'],
    ['--to-offset 2', '2'],
  ]) {
    await groups(`--reset-offsets --group g --topic a:0 ${target} --execute`)
    expect(await committed(), target).toBe(offset)
  }
  expect((await groups('--delete --group g')).code).toBe(0)
  expect((await groups('--describe --group g')).code).toBe(1)
})

test('kafka-configs changes settings, quotas and passwords', async () => {
  const { tool } = await start()
  const configs = async (line: string) => (await tool(`kafka-configs ${line}`)).lines
  await tool('kafka-topics --create --topic a')
  const changed = await configs(
    '--alter --entity-type topics --entity-name a --add-config cleanup.policy=[compact,delete],retention.ms=7',
  )
  expect(changed).toEqual(['Completed updating config for topic a.'])
  await configs('--alter --topic a --delete-config retention.ms')
  expect(await configs('--describe --topic a')).toEqual([
    'Dynamic configs for topic a are:',
    '  cleanup.policy=compact,delete sensitive=false synonyms={}',
  ])
  expect((await tool('kafka-configs --alter --topic a --add-config retention.ms=soon')).code).toBe(1)
  await configs('--alter --entity-type brokers --entity-default --add-config log.retention.ms=9s')
  expect((await configs('--describe --entity-type brokers --entity-default'))[1]).toContain(
    'log.retention.ms=9000',
  )
  await configs('--alter --user ann --add-config producer_byte_rate=1KiB')
  await configs(
    '--alter --user ann --add-config SCRAM-SHA-256=[iterations=8192,password=a],SCRAM-SHA-512=[password=a]',
  )
  expect(await configs('--describe --entity-type users')).toEqual([
    "Quota configs for user-principal 'ann' are producer_byte_rate=1024.0",
    "SCRAM credential configs for user-principal 'ann' are SCRAM-SHA-256, SCRAM-SHA-512",
  ])
})

test('kafka-acls gives a producer and a consumer the rights that they need, and removes only exact matches', async () => {
  const { tool } = await start({
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
    'loggerhead.users': 'admin:secret',
    'super.users': 'User:admin',
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  })
  const folder = await temporaryFolder()
  for (const [user, password] of Object.entries({ admin: 'secret', ann: 'a=b' })) {
    const jaas = `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`
    await writeFile(
      `${folder}/${user}`,
      `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=${jaas}`,
    )
  }
  const admin = (line: string) => tool(`${line} --command-config ${folder}/admin`)
  const produce = () =>
    tool(`kafka-console-producer --topic a --producer.config ${folder}/ann`, { input: '1\n' })
  await admin('kafka-configs --alter --user ann --add-config SCRAM-SHA-512=[password=a=b]')
  expect((await produce()).code).toBe(1)
  await admin('kafka-acls --add --allow-principal User:ann --producer --consumer --topic a --group g')
  expect((await produce()).code).toBe(0)
  const read = await tool(
    `kafka-console-consumer --topic a --group g --from-beginning --max-messages 1 --consumer.config ${folder}/ann`,
  )
  expect(read.lines).toEqual(['1'])
  const ofGroup = [
    'Current ACLs for resource `ResourcePattern(resourceType=GROUP, name=g, patternType=LITERAL)`:',
    '\t(principal=User:ann, host=*, operation=READ, permissionType=ALLOW)',
    '',
  ]
  await admin('kafka-acls --remove --force --allow-principal User:ann --group g')
  expect((await admin('kafka-acls --list --group g')).lines).toEqual(ofGroup)
  await admin('kafka-acls --remove --force --topic a')
  expect((await admin('kafka-acls --list --principal User:ann')).lines).toEqual(ofGroup)
})

test('the tools of health checks describe the cluster', async () => {
  const { address, tool } = await start()
  const { code, lines } = await tool('kafka-broker-api-versions')
  expect([code, lines[0], lines.at(-1)]).toEqual([
    0,
    `${address} (id: 1 rack: null isFenced: false) -> (`,
    ')',
  ])
  expect(lines[1]).toMatch(/^\tProduce\(0\): \d+ to \d+ \[usable: \d+\],$/)
  expect((await tool('kafka-cluster cluster-id')).lines).toEqual([
    expect.stringMatching(/^Cluster ID: \S{22}$/),
  ])
  expect((await tool('kafka-metadata-quorum describe --status')).lines).toContain('LeaderId:               1')
  expect((await call(`cub kafka-ready -b ${address} 1 30`)).code).toBe(0)
  expect(await call(`cub kafka-ready 2 1 -b ${address}`)).toMatchObject({
    code: 1,
    notes: ['Expected 2 brokers within 1 s, but found only 1'],
  })
})

test('kafka-storage leaves the users of --add-scram in a private file', async () => {
  const folder = await temporaryFolder()
  await writeFile(`${folder}/server.properties`, `log.dirs=${folder}/data`)
  const users =
    '-S SCRAM-SHA-512=[name=ann,password=a] --add-scram SCRAM-SHA-256=[name="bob",password="b,]c"]'
  expect((await call(`kafka-storage format -t id -c ${folder}/server.properties ${users}`)).code).toBe(0)
  const file = `${folder}/data/first-users.json`
  expect(JSON.parse(await readFile(file, 'utf8'))).toEqual({ ann: 'a', bob: 'b,]c' })
  expect((await stat(file)).mode & 0o077).toBe(0)
  expect((await call('kafka-storage random-uuid')).lines).toEqual([expect.stringMatching(/^\w[\w-]{21}$/)])
})
