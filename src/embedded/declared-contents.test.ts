import { existsSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../test/support/clients/command-line.ts'
import { temporaryFolder } from '../../test/support/fixtures/live-broker.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { KafkaClient } from '../client/kafka-client.ts'
import { type ClusterDeclaration, createBroker, createCluster } from '../index.ts'

const config = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin',
}
const users = { admin: 'secret' }
const ACCESS: ClusterDeclaration = {
  users: { app: { password: { env: 'APP_PASSWORD' } } },
  acls: [{ principal: 'app', allow: 'describe', topic: 'orders' }],
}
const EVERYTHING: ClusterDeclaration = {
  ...ACCESS,
  topics: { orders: { partitions: 2, schemas: { value: { text: '"string"', type: 'avro' } } }, other: null },
  groups: { workers: { config: { 'share.delivery.count.limit': 3 } } },
  quotas: [{ user: 'app', producer_byte_rate: '1MiB' }],
}

function setPassword(password: string | undefined) {
  vi.stubEnv('APP_PASSWORD', password)
  onTestFinished(() => void vi.unstubAllEnvs())
}

function command(
  target: { env: Readonly<Record<string, string>> },
  line: string,
  input = '',
  user = 'admin',
) {
  const login = { LOGGERHEAD_USER: user, LOGGERHEAD_PASSWORD: user === 'admin' ? 'secret' : 'hunter2' }
  return runCommand(line.split(' '), { env: { ...target.env, ...login, APP_PASSWORD: 'hunter2' }, input })
}

const differences = async (target: Parameters<typeof command>[0], apply: ClusterDeclaration) =>
  (await command(target, 'apply - --check', JSON.stringify(apply))).lines.filter(one =>
    one.startsWith('to do'),
  )

test.for([
  ['broker', createBroker],
  ['cluster', createCluster],
] as const)('a %s has what is declared, also after each reset', { tags: 'system' }, async ([, create]) => {
  setPassword('hunter2')
  await using broker = await create({ apply: EVERYTHING, users, config, schemaRegistry: true })
  const check = () => command(broker, 'apply - --check', JSON.stringify(EVERYTHING))
  expect((await check()).lines).toEqual(['the cluster matches the file'])
  for (const keepClients of [true, false]) {
    await broker.produce('orders', { value: 'tea' })
    await broker.deleteTopic('other')
    if (!keepClients)
      for (const line of ['user delete app', 'acl delete --all --yes']) await command(broker, line)
    await broker.reset({ keepClients })
    expect((await check()).lines).toEqual(['the cluster matches the file'])
    expect(await broker.records('orders')).toEqual([])
    expect((await command(broker, 'topic list', '', 'app')).lines.slice(1).join()).toMatch(/^orders [^,]*$/)
  }
})

test('a later start creates missing topics, but changes none and brings back no user or ACL', async () => {
  setPassword('hunter2')
  const options = { dataDir: await temporaryFolder(), dev: true, users, config }
  const first = await createBroker({ ...options, apply: { ...ACCESS, topics: { a: { partitions: 1 } } } })
  expect(await differences(first, ACCESS)).toEqual([])
  for (const line of ['user delete app', 'acl delete --all --yes', 'topic delete a'])
    await command(first, line)
  await first.createTopic('b')
  await first.close()

  setPassword(undefined)
  const topics = { a: { partitions: 2 }, b: { partitions: 2, config: { 'retention.ms': 1 } } }
  await using second = await createBroker({ ...options, apply: { ...ACCESS, topics } })
  expect(second.topics().map(({ partitions, config }) => [partitions.length, config])).toEqual([
    [2, {}],
    [1, {}],
  ])
  expect(await differences(second, ACCESS)).toHaveLength(2)
})

test.each([
  ['has lost all its ACLs', { apply: { acls: ACCESS.acls! } }],
  ['has topics', { topics: ['orders'] }],
])('a cluster without users is not new if it %s', async (_, earlier) => {
  const options = { dataDir: await temporaryFolder(), config: { ...config, 'super.users': 'User:ANONYMOUS' } }
  const first = await createBroker({ ...options, ...earlier })
  expect((await runCommand(['acl', 'delete', '--all', '--yes'], { env: first.env })).code).toBe(0)
  await first.close()
  await using second = await createBroker({ ...options, apply: ACCESS })
  expect((await runCommand(['acl', 'list', '--json'], { env: second.env })).lines).toEqual(['[]'])
})

test('a first start that lacks a password creates nothing, so the next one finishes', async () => {
  const options = { dataDir: await temporaryFolder(), dev: true, users, config, apply: ACCESS }
  await expect(createBroker(options)).rejects.toThrow(
    'user app has no password: set the environment variable APP_PASSWORD',
  )
  setPassword('hunter2')
  await using broker = await createBroker(options)
  expect((await command(broker, 'topic list', '', 'app')).code).toBe(0)
})

test('a file with an invalid setting is refused before the data folder is made', async () => {
  const folder = await temporaryFolder()
  await writeFile(`${folder}/c.yaml`, 'topics:\n  a:\n    config:\n      segment.ms: 0')
  const starting = createBroker({ dataDir: `${folder}/data`, apply: `${folder}/c.yaml` })
  await expect(starting).rejects.toThrow('c.yaml:4:7: topic a: Invalid value 0')
  expect(existsSync(`${folder}/data`)).toBe(false)
})

test('a single broker takes the file of a cluster, and the option `topics` beside it', async () => {
  const apply = { topics: { a: { partitions: 2, replicas: 3, config: { 'min.insync.replicas': 2 } } } }
  await using broker = await createBroker({ apply, topics: ['a', 'b'] })
  await broker.produce('a', { value: 'tea' })
  expect(broker.topics().map(({ partitions }) => partitions.length)).toEqual([2, 1])
})

test('a topic gets the three replicas that a single broker could not give it', {
  tags: 'system',
}, async () => {
  const dataDir = await temporaryFolder()
  const apply = { topics: { three: { replicas: 3 }, one: { replicas: 1 } } }
  await (await createBroker({ dataDir: `${dataDir}/1`, apply, topics: ['any'] })).close()
  await using cluster = await createCluster({ dataDir, config: { 'loggerhead.balance.mode': 'all' } })
  const list = async () =>
    JSON.parse((await runCommand(['topic', 'list', '--json', '-b', cluster.brokers[0]!])).lines[0]!)
  await expect.poll(list, { timeout: 20_000 }).toMatchObject([
    { name: 'any', replicas: 3 },
    { name: 'one', replicas: 1 },
    { name: 'three', replicas: 3 },
  ])
})

test('a declared topic that a client creates by using it is as declared', async () => {
  const apply = { topics: { a: { partitions: 3, config: { 'retention.ms': '1s' } } } } as const
  await using broker = await createBroker({ apply })
  await broker.deleteTopic('a')
  const client = new KafkaClient({ bootstrap: broker.listeners, world: nodeWorld() })
  const { partitions } = await client.requireTopic('a', { allowCreate: true }).finally(() => client.close())
  expect([partitions.length, broker.topic('a')?.config]).toEqual([3, { 'retention.ms': '1000' }])
})

test('a broker that has lost its disk brings back no deleted user', { tags: 'system' }, async () => {
  setPassword('hunter2')
  const dataDir = await temporaryFolder()
  await using cluster = await createCluster({ dataDir, dev: true, users, config, apply: ACCESS })
  await command(cluster, 'user delete app')
  await cluster.stop(1)
  await rm(`${dataDir}/1`, { recursive: true })
  await cluster.start(1)
  expect(await differences(cluster, ACCESS)).toContain('to do: create user app')
})
