import { expect, test } from 'vitest'
import { allSettings } from '../../services/catalogue.ts'
import { loadConfig } from '../../settings/load.ts'
import {
  choosePorts,
  clusterSettings,
  dependentSettings,
  nodeArguments,
  nodeServicePortsOf,
  parseNodes,
} from './node-settings.ts'

const freePorts = async (count: number) => [5001, 5002, 5003].slice(0, count)
const portsFor = (port?: string, nodes = 3) => choosePorts(nodes, port, freePorts)
const identity = { kind: 'nodes', nodes: 3, clusterId: 'turtles', secret: 'shell' } as const

test('the ports count up from the given one, and those for the nodes are far from them', async () => {
  expect(await portsFor()).toEqual({ clients: [9092, 9093, 9094], controllers: [19092, 19093, 19094] })
  expect(await portsFor('60000')).toEqual({
    clients: [60000, 60001, 60002],
    controllers: [50000, 50001, 50002],
  })
  expect(await portsFor('0')).toEqual({ clients: [0, 0, 0], controllers: [5001, 5002, 5003] })
})

test('refuses ports and numbers of nodes that are not possible', async () => {
  const allowed = 'must be a whole number from 0 to 65533, because each node needs its own port'
  await expect(portsFor('65534')).rejects.toThrow(`--port 65534: ${allowed}`)
  await expect(portsFor('x')).rejects.toThrow(`--port x: ${allowed}`)
  expect(parseNodes('3')).toBe(3)
  for (const text of ['1', '0', '10', '-3', 'three', ''])
    expect(() => parseNodes(text)).toThrow(`--nodes ${text}: must be a whole number from 2 to 9, such as 3`)
})

test('the settings of each node describe the same cluster', async () => {
  const ports = await portsFor()
  const configs = [1, 2, 3].map(id =>
    loadConfig({ table: allSettings(), overrides: clusterSettings(id, ports) }),
  )
  expect(configs.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3])
  expect(configs.map(({ listeners }) => listeners[0]!.advertised)).toEqual(
    [9092, 9093, 9094].map(port => ({ host: 'localhost', port })),
  )
  for (const { quorum, notices } of configs) {
    expect(quorum!.servers).toEqual(configs[0]!.quorum!.servers)
    expect(notices).toEqual([])
  }
})

test('a host that clients can reach is advertised, and a wildcard is not', async () => {
  const ports = await portsFor()
  const advertised = (host: string) => clusterSettings(2, ports, host)['advertised.listeners']
  expect(advertised('kafka.example')).toBe('PLAINTEXT://kafka.example:9093')
  expect(advertised('::1')).toBe('PLAINTEXT://[::1]:9093')
  expect(advertised('0.0.0.0')).toBe('PLAINTEXT://localhost:9093')
})

test('each node has its own folders and ports, and topics have three replicas', () => {
  const config = loadConfig({ table: allSettings(), overrides: { 'log.dirs': '/a,/b' } })
  expect(dependentSettings(2, config, identity)).toMatchObject({
    'log.dirs': '/a/2,/b/2',
    'loggerhead.http.port': 9645,
    'loggerhead.kv.listeners': 'http://localhost:2380',
    'loggerhead.kv.advertised.listeners': '',
    'loggerhead.cluster.id': 'turtles',
    'default.replication.factor': 3,
    'min.insync.replicas': 2,
  })
})

test('the settings of the user take precedence over these defaults', () => {
  const overrides = {
    'loggerhead.http.port': 0,
    'loggerhead.cluster.id': 'mine',
    'default.replication.factor': 1,
    'min.insync.replicas': 1,
    'loggerhead.kv.listeners': 'http://[::1]:12379,http://0.0.0.0:0',
    'loggerhead.kv.advertised.listeners': 'http://kafka.example:80',
  }
  const settings = dependentSettings(2, loadConfig({ table: allSettings(), overrides }), identity)
  for (const name of ['loggerhead.cluster.id', 'default.replication.factor', 'min.insync.replicas'])
    expect(Object.keys(settings)).not.toContain(name)
  expect(settings).toMatchObject({
    'log.dirs': './data/2',
    'loggerhead.http.port': 0,
    'loggerhead.kv.listeners': 'http://[::1]:12380,http://0.0.0.0:0',
    'loggerhead.kv.advertised.listeners': 'http://kafka.example:81',
  })
})

test('a node gets the options of the user, followed by its own settings', () => {
  const set = [{ name: 'node.id', text: '7', flag: '--set' }]
  const options = { config: ['a.properties', 'b.properties'], set, dev: true, logLevel: 'warn', port: '1' }
  const config = loadConfig({ table: allSettings(), overrides: { 'node.id': 1 } })
  expect(nodeArguments(options, config, { 'node.id': 2 }).join(' ')).toBe(
    '--config a.properties --config b.properties --dev --log-level warn --set node.id=7 --set node.id=2',
  )
})

test('a node must have the ports that the user has chosen, and can do without the others', () => {
  const argumentsOf = (overrides: Record<string, string>) => {
    const config = loadConfig({ table: allSettings(), overrides })
    return nodeArguments({ config: [], set: [] }, config, dependentSettings(1, config, identity)).join(' ')
  }
  const [http, store] = ['loggerhead.http.port=9644', 'loggerhead.kv.listeners=http://localhost:2379']
  const free = argumentsOf({})
  expect(free).toContain(`--default ${http} --default ${store}`)
  const chosen = Object.fromEntries([http, store].map(text => text.split('=') as [string, string]))
  expect(argumentsOf(chosen)).toContain(`--set ${http} --set ${store}`)
})

test('each further broker adds 100 to the ports of the registry and of the event bus', () => {
  const portsOf = (overrides: Record<string, boolean>) =>
    nodeServicePortsOf(3, loadConfig({ table: allSettings(), overrides }))
  expect(portsOf({})).toMatchObject({
    'loggerhead.schemas.listeners': 'http://localhost:8281',
    'loggerhead.events.listeners': '',
  })
  expect(portsOf({ 'loggerhead.dev': true })['loggerhead.events.listeners']).toBe('http://localhost:8282')
  expect(
    portsOf({ 'loggerhead.dev': true, 'loggerhead.container': true })['loggerhead.events.listeners'],
  ).toBe('http://:8282')
})
