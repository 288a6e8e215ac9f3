import { expect, test } from 'vitest'
import { loadConfig } from '../settings/load.ts'
import { allSettings } from './catalogue.ts'
import { announcedEndpoints, type Endpoint, registeredEndpoints } from './endpoints.ts'
import { etcd } from './etcd/definition.ts'
import { portOf } from './port.ts'

type Settings = Record<string, string>

const local = [{ scheme: 'http', host: 'localhost', port: 2379 }] as const
const wide = [{ scheme: 'https', host: '0.0.0.0', port: 30_000 }] as const
const ADVERTISED = 'loggerhead.kv.advertised.listeners'

/** Returns the settings of the second of three nodes. */
const member = (hosts: readonly string[], settings: Settings = {}) => ({
  'node.id': '2',
  listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': hosts.map((host, index) => `${index + 1}@${host}:9093`).join(','),
  ...settings,
})
const machines = member(['kafka-1', 'kafka-2', 'kafka-3'])
const processes = member(['127.0.0.1', 'localhost', '[::1]'])

function urls(settings: Settings, served: readonly Endpoint[] = local) {
  const config = loadConfig({ table: allSettings(), overrides: settings })
  const textsOf = (all: readonly Endpoint[]) => all.map(({ host, port }) => `${host}:${port}`)
  const port = { ...portOf(etcd.port, config), endpoints: served }
  return [textsOf(announcedEndpoints(config, port)), textsOf(registeredEndpoints(config, port))]
}

test.each([
  ['a single broker is where it listens', {}, local, 'localhost:2379', 'localhost:2379'],
  ['one that listens everywhere is where the client found it', {}, wide, ':30000', ':30000'],
  ['nodes on one machine differ by their ports', processes, local, 'localhost:2379', 'localhost:2379'],
  ['nodes on several machines have their names', machines, wide, 'kafka-2:30000', 'kafka-2:30000'],
  ['but localhost is another node elsewhere', machines, local, 'localhost:2379', undefined],
] as const)('%s', (_, settings, served, announced, registered) => {
  expect(urls(settings, [...served])).toEqual([[announced], registered ? [registered] : []])
})

test('the advertised addresses count, but only if the store is served', () => {
  const settings = { ...machines, [ADVERTISED]: 'http://kv.example:80,http://[::1]:12379/' }
  expect(urls(settings)[0]).toEqual(['kv.example:80', '::1:12379'])
  expect(urls({ ...machines, [ADVERTISED]: 'http://localhost:0' })).toEqual([
    ['localhost:2379'],
    ['localhost:2379'],
  ])
  expect(urls(settings, [])).toEqual([[], []])
})

test('a broker without a name in the quorum has that for clients of Kafka', () => {
  const settings = {
    ...machines,
    'controller.quorum.voters': '',
    'controller.quorum.bootstrap.servers': 'kafka-1:9093,kafka-2:9093',
    'advertised.listeners': 'PLAINTEXT://kafka.example:19092',
  }
  expect(urls(settings, wide)[0]).toEqual(['kafka.example:30000'])
})

test.each(['ftp://localhost:2379', 'localhost:2379', 'http://localhost:2379/v3', 'http://a b:1'])(
  'refuses %s',
  text => {
    expect(() =>
      loadConfig({ table: allSettings(), overrides: { 'loggerhead.kv.listeners': text } }),
    ).toThrow('must be a comma-separated list of addresses such as http://localhost:2379')
  },
)

test.each([
  ['volumes', 'nbd://localhost', 10_809],
  ['volumes', 'nbds://:7', 7],
  ['files', 'nfs://[::1]/', 2049],
  ['volumes', 'http://localhost:10809', undefined],
  ['files', 'nfss://localhost', undefined],
  ['kv', 'nbd://localhost', undefined],
])('a setting takes only its own schemes: %s at %s has the port %s', (service, url, port) => {
  const setting = `loggerhead.${service}.listeners`
  const read = () =>
    portOf({ ...etcd.port, setting }, loadConfig({ table: allSettings(), overrides: { [setting]: url } }))
  if (port) expect(read().endpoints).toMatchObject([{ port }])
  else expect(read).toThrow('a comma-separated list of addresses such as')
})
