import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { startLiveBroker, temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { setPassword } from '../../client/admin/users.ts'
import { KafkaClient } from '../../client/kafka-client.ts'
import { type BrokerOptions, createCluster } from '../../index.ts'
import { ScramMechanism } from '../../security/credentials.ts'

const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }
const record = (fields: object[]) => JSON.stringify({ type: 'record', name: 'Order', fields })

async function start(options: BrokerOptions = {}) {
  const config = { ...AUTHORIZER, 'super.users': 'User:ANONYMOUS', ...options.config }
  const { broker } = await startLiveBroker({ schemaRegistry: true, ...options, config })
  const folder = await temporaryFolder()
  const env: Record<string, string> = { ...broker.env, APP_PASSWORD: 'hunter2' }
  const write = (name: string, text: string) => writeFile(join(folder, name), text)
  const run = (...args: string[]) => runCommand(args, { env })
  const apply = async (text: string, ...flags: string[]) => {
    await write('cluster.yaml', text)
    const { code, lines, notes } = await run('apply', join(folder, 'cluster.yaml'), ...flags)
    return { code, lines, notes: notes.map(note => note.replaceAll(`${folder}/`, '')) }
  }
  return { broker, env, write, run, apply }
}

const EVERYTHING = `
topics:
  007:
    partitions: 2
    config: { retention.ms: 1d, min.cleanable.dirty.ratio: 0.50, cleanup.policy: [delete, compact] }
    schemas:
      value: { file: order.avsc, compatibility: FULL }
groups:
  workers: { config: { share.renew.acknowledge.enable: FALSE } }
users:
  app: { password: { env: APP_PASSWORD } }
acls:
  - { principal: app, allow: read, topic: 007, group: app-* }
quotas:
  - { user: app, clientId: <default>, producer_byte_rate: 1MiB }
`

test('creates all that a file declares, and then finds no difference', { tags: 'system' }, async () => {
  const { broker, env, write, apply } = await start()
  await write('order.avsc', record([]))
  const steps = [
    'create topic 007: partitions=2, retention.ms=86400000, min.cleanable.dirty.ratio=0.50, cleanup.policy=delete,compact',
    'configure group workers: share.renew.acknowledge.enable true (default) → FALSE',
    'set the compatibility of subject 007-value: default → FULL',
    'register the first version of subject 007-value',
    'create user app',
    'set quotas of client-id=<default>,user=app: producer_byte_rate none → 1048576',
    'create ACL ALLOW User:app READ on TOPIC 007',
    'create ACL ALLOW User:app READ on GROUP app-… (prefix)',
  ]
  const planned = steps.map(step => `to do: ${step}`)
  expect(await apply(EVERYTHING, '--dry-run')).toEqual({ code: 0, lines: planned, notes: [] })
  expect(await apply(EVERYTHING, '--check')).toEqual({ code: 3, lines: planned, notes: [] })
  expect(broker.topics({ internal: true })).toEqual([])

  expect(await apply(EVERYTHING)).toEqual({ code: 0, lines: steps.map(step => `done: ${step}`), notes: [] })
  expect(broker.topic('007')?.config).toMatchObject({ 'min.cleanable.dirty.ratio': '0.5' })
  for (const flags of [['--check'], [], ['--yes']])
    expect(await apply(EVERYTHING, ...flags)).toEqual({
      code: 0,
      lines: ['the cluster matches the file'],
      notes: [],
    })
  delete env.APP_PASSWORD
  expect(await apply(EVERYTHING, '--check')).toEqual({
    code: 0,
    lines: ['no differences found, but some secrets were not compared'],
    notes: [expect.stringContaining('set the environment variable APP_PASSWORD')],
  })
})

test('after a password variable has changed, --yes lets only the new password log in', async () => {
  const { env, apply } = await start({ users: { admin: 'secret' }, config: { 'super.users': 'User:admin' } })
  env.LOGGERHEAD_PASSWORD = 'secret'
  const file = 'users: { app: { password: { env: APP_PASSWORD } } }'
  expect(await apply(file, '--user', 'admin')).toMatchObject({ code: 0 })
  env.APP_PASSWORD = 'new'
  const { lines } = await apply(file, '--user', 'admin', '--yes')
  const logIn = async (LOGGERHEAD_PASSWORD: string) =>
    (await runCommand(['topic', 'list', '--user', 'app'], { env: { ...env, LOGGERHEAD_PASSWORD } })).code
  expect([await logIn('hunter2'), await logIn('new'), lines]).toEqual([
    1,
    0,
    ['done: replace the password of user app'],
  ])
})

test('finishes a user whose creation was interrupted, and replaces a changed password with consent', async () => {
  const { broker, env, apply } = await start()
  const client = new KafkaClient({ bootstrap: broker.listeners, world: nodeWorld() })
  await setPassword(client, 'half', 'hunter2', client.random, [ScramMechanism.SHA_256])
  await setPassword(client, 'whole', 'another', client.random).finally(() => client.close())
  const file = 'users: { half: &user { password: { env: APP_PASSWORD } }, whole: *user }'
  expect([(await apply(file, '--check')).code, (await apply(file)).code]).toEqual([3, 1])
  expect((await apply(file, '--yes')).lines).toEqual([
    'done: add a password for SCRAM-SHA-512 to user half',
    'done: replace the password of user whole',
  ])
  expect(await apply(file, '--check')).toEqual({
    code: 0,
    lines: ['the cluster matches the file'],
    notes: [],
  })
  env.APP_PASSWORD = 'another'
  expect((await apply(file, '--check')).lines).toContain('to do: replace the password of user whole')
})

test('leaves alone what the file does not declare', async () => {
  const { broker, apply } = await start({
    topics: ['other', { name: 'orders', config: { 'segment.ms': 9 } }],
  })
  const { lines } = await apply('topics: { orders: { config: { retention.ms: -1 } } }', '--json')
  expect(JSON.parse(lines[0]!)).toMatchObject({
    steps: [{ action: 'configure', name: 'orders', risks: [], done: true }],
    problems: [],
  })
  expect(broker.topics().map(({ name, config }) => [name, config])).toEqual([
    ['orders', { 'segment.ms': '9', 'retention.ms': '-1' }],
    ['other', {}],
  ])
})

test.each(['partitions: 2', 'config: { retention.ms: 1h }', 'config: { cleanup.policy: compact }'])(
  'changes nothing without --yes if a topic gets %s',
  async change => {
    const { broker, apply } = await start({ topics: ['orders'] })
    const before = broker.topics()
    const file = `topics: { new: {}, orders: { ${change} } }`
    const refused = await apply(file)
    expect([refused.code, refused.notes.at(-1)]).toEqual([1, expect.stringContaining('add --yes')])
    expect(broker.topics()).toEqual(before)
    expect((await apply(file, '--yes')).code).toBe(0)
    expect((await apply(file, '--check')).code).toBe(0)
  },
)

test.each([
  [
    '  b:\n    config:\n      segment.ms: 9\n      retention.mss: 1',
    /^cluster.yaml:6:7: .*did you mean retention.ms/,
  ],
  [
    '  b:\n    config:\n      segment.ms: soon',
    /^cluster.yaml:5:7: cannot create topic b: Invalid value soon/,
  ],
  ['  b:\n    replicas: 3', /^cluster.yaml:4:5: .*INVALID_REPLICATION_FACTOR/],
  ['  old:\n    partitions: 1', /^cluster.yaml:4:5: topic old has 2 partitions/],
  ['  old:\n    replicas: 2', /^cluster.yaml:4:5: topic old has replication factor 1.*omit replicas/],
  ['  old:\n    partitions: 9999999', /^cluster.yaml:4:5: cannot add partitions/],
  [
    'groups:\n  g:\n    config:\n      share.session.timeout.ms: 1',
    /^cluster.yaml:6:7: cannot configure group g/,
  ],
  ['quotas:\n  - { ip: 10.0.0.1, producer_byte_rate: 1 }', /^cluster.yaml:4:5: cannot set quotas/],
  [
    'users:\n  ann:\n    password: { env: UNSET }',
    /^cluster.yaml:\d:\d: .*set the environment variable UNSET/,
  ],
])('changes nothing if the cluster refuses %j', async (rest, note) => {
  const { broker, apply } = await start({ topics: [{ name: 'old', partitions: 2 }] })
  const { code, notes } = await apply(`topics:\n  a:\n${rest}`, '--yes')
  expect([code, notes]).toEqual([1, [expect.stringMatching(note), 'nothing was changed']])
  expect(broker.topics().map(({ name }) => name)).toEqual(['old'])
})

test('exits with 2 for an invalid file, before it connects', async () => {
  const result = await runCommand(['apply', '-', '--brokers', '127.0.0.1:1'], { input: '\ntopic: {}' })
  expect([result.code, result.notes]).toEqual([2, ['<stdin>:2:1: topic is unknown, did you mean topics?']])
})

test('refuses an incompatible schema, unless the file also lifts the check', { tags: 'system' }, async () => {
  const { broker, write, apply } = await start()
  const file = (more = '') => `topics:\n  orders:\n    schemas:\n      value: { file: order.avsc${more} }\n`
  await write('order.avsc', record([]))
  await apply(file())
  await write('order.avsc', record([{ name: 'id', type: 'int' }]))
  const refused = await apply(`${file()}  new:`)
  expect([refused.code, refused.notes[0]]).toEqual([
    1,
    expect.stringMatching(/^cluster.yaml:4:7: .*not compatible/),
  ])
  expect(broker.topic('new')).toBeUndefined()
  expect((await apply(file(', compatibility: NONE'))).lines.at(-1)).toContain('done: register a new version')
})

test('says so if the declared schema is not the latest version', { tags: 'system' }, async () => {
  const { write, apply } = await start()
  const file = 'topics: { orders: { schemas: { value: { file: order.avsc } } } }'
  for (const fields of [[], [{ name: 'id', type: 'int', default: 0 }]]) {
    await write('order.avsc', record(fields))
    await apply(file)
  }
  expect((await apply(file)).notes).toEqual([])
  await write('order.avsc', record([]))
  expect(await apply(file)).toMatchObject({
    code: 0,
    notes: [expect.stringMatching(/^cluster.yaml:1:\d+: .*version 1 of subject orders-value.*latest is 2/)],
  })
})

test('registers the files that a Protobuf schema imports', { tags: 'system' }, async () => {
  const { write, run, apply } = await start()
  await write('money.proto', 'syntax = "proto3"; message Money { int32 cents = 1; }')
  await write('order.proto', 'syntax = "proto3"; import "money.proto"; message Order { Money price = 1; }')
  const file = 'topics: { orders: { schemas: { value: { file: order.proto } } } }'
  expect((await apply(file)).code).toBe(0)
  expect((await apply(file, '--check')).code).toBe(0)
  expect((await run('schema', 'list')).lines.join()).toContain('money.proto')
})

test('creates all ACLs even if the first one locks the caller out, and then changes nothing', async () => {
  const config = { 'super.users': 'User:root', 'allow.everyone.if.no.acl.found': true }
  const { broker, apply } = await start({ config })
  const acls = `acls:
  - { principal: root, allow: all, cluster: true }
  - { principal: ANONYMOUS, allow: [describe, create], cluster: true }`
  expect((await apply(`${acls}\nusers: { app: { password: { env: APP_PASSWORD } } }`)).code).toBe(0)
  const refused = await apply(`${acls}\n  - { principal: app, allow: read, topic: a }\ntopics: { a: {} }`)
  expect(refused.notes[0]).toMatch(/^cluster.yaml:4:5: .*missing permission: ALTER on the cluster/)
  expect(broker.topics()).toEqual([])
})

test.each([
  ['topics: { a: {} }', 'topic a: .*DESCRIBE on the topic'],
  [
    'groups: { g: { config: { share.record.lock.duration.ms: 45s } } }',
    'group g: .*DESCRIBE_CONFIGS on the group',
  ],
  ['acls: [{ principal: app, allow: read, topic: a }]', 'ACLs: .*DESCRIBE on the cluster'],
  ['quotas: [{ user: app, producer_byte_rate: 1MiB }]', 'quotas: .*DESCRIBE_CONFIGS on the cluster'],
])('names the right that the caller lacks to check %s', async (text, reason) => {
  const { apply } = await start({ config: { 'super.users': 'User:root' } })
  const { code, notes } = await apply(text, '--check')
  expect([code, notes]).toEqual([1, [expect.stringMatching(reason)]])
})

test('names the default profile once, although the registry uses it too', { tags: 'system' }, async () => {
  const { broker } = await start()
  const env = { XDG_CONFIG_HOME: await temporaryFolder() }
  await runCommand(['profile', 'create', 'lab', '--brokers', broker.address], { env })
  await runCommand(['profile', 'use', 'lab'], { env })
  const input = `topics: { a: { schemas: { value: { type: avro, text: '${record([])}' } } } }`
  const { code, notes } = await runCommand(['apply', '-'], { env, input })
  expect([code, notes]).toEqual([0, [`profile lab (${broker.address})`]])
})

test('names the line of the ACLs if the cluster has no authorizer', async () => {
  const { broker, apply } = await start({ config: { 'authorizer.class.name': undefined } })
  const { code, notes } = await apply(
    'topics: { a: {} }\nacls:\n  - { principal: app, allow: read, topic: a }',
  )
  expect([code, notes[0]]).toEqual([1, expect.stringMatching(/^cluster.yaml:3:5: ACLs: .*SECURITY_DISABLED/)])
  expect(broker.topics()).toEqual([])
})

test('works with three brokers that require TLS, a login and ACLs', { tags: 'system' }, async () => {
  const config = { ...AUTHORIZER, 'super.users': 'User:admin' }
  await using cluster = await createCluster({
    tls: true,
    users: { admin: 'secret' },
    schemaRegistry: true,
    config,
  })
  const folder = await temporaryFolder()
  const files = { 'ca.pem': cluster.authority!, 'order.avsc': record([]), 'c.yaml': EVERYTHING }
  for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), text)
  const runAs = (user: string, password: string, ...args: string[]) =>
    runCommand([...args, '--tls-ca', join(folder, 'ca.pem'), '--user', user], {
      env: { ...cluster.env, LOGGERHEAD_PASSWORD: password, APP_PASSWORD: 'hunter2' },
    })
  const apply = ['apply', join(folder, 'c.yaml')]
  expect(await runAs('admin', 'secret', ...apply)).toMatchObject({ code: 0, notes: [] })
  expect((await runAs('admin', 'secret', ...apply, '--check')).code).toBe(0)
  expect((await runAs('app', 'hunter2', 'topic', 'list')).lines[1]).toMatch(/^007 +2 +3$/)
  const refused = await runAs('app', 'hunter2', ...apply)
  expect([refused.code, refused.notes[0]]).toEqual([
    1,
    expect.stringMatching(
      /c.yaml:\d+.*users: missing permission: DESCRIBE on the cluster .*AUTHORIZATION_FAILED/,
    ),
  ])
})
