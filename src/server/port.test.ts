import { expect, test } from 'vitest'
import { admitAll } from '../../test/support/fakes/admit-all.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { strictTasks } from '../../test/support/fakes/strict-tasks.ts'
import { certificateText } from '../../test/support/fixtures/certificates.ts'
import type { HttpRequest, ServeOptions } from '../base/http/http.ts'
import { type LogFields, silentLogger } from '../base/logger.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import type { Address } from '../base/network.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import type { RpcStream } from '../base/rpc.ts'
import { Certificates } from '../certificates/certificates.ts'
import { allSettings } from '../services/catalogue.ts'
import { parseEndpoint } from '../services/endpoints.ts'
import { type Port, type PortHandlers, portOf } from '../services/port.ts'
import { loadConfig, type SettingFlag } from '../settings/load.ts'
import { hostNamesOf } from './cross-site.ts'
import { openPort, unavailable } from './port.ts'

const SETTING = 'loggerhead.kv.listeners'

interface Service extends Partial<Port> {
  readonly load?: () => Promise<PortHandlers>
}

/** Opens a port on a machine on which some addresses are in use, or missing. */
async function open(
  settings: Record<string, string | boolean> = {},
  failures: Record<string, string> = {},
  flags: readonly SettingFlag[] = [],
  { load = async () => ({ http: async () => ({ status: 200 }) }), ...described }: Service = {},
) {
  const lines: string[] = []
  const bound: Address[] = []
  const served: ServeOptions[] = []
  let closed = 0
  const note = ({ event }: LogFields, text: string) => void lines.push(`${event}: ${text}`)
  const config = loadConfig({ table: allSettings(), flags, overrides: settings })
  const port: Port = { ...portOf({ name: 'kv', title: 'the store', setting: SETTING }, config), ...described }
  const serve = async ({ host, port }: Address, options: ServeOptions) => {
    const code = failures[host]
    if (code) throw Object.assign(new Error(code), { code })
    const address = { host, port: port || 30_000 + bound.length }
    bound.push(address)
    served.push(options)
    return { address, close: async () => void closed++ }
  }
  const context = {
    ...{ config, disk: new MemoryDisk(), clock: new ManualClock(), http: { serve } },
    logger: { ...silentLogger, info: note, warn: note, error: note },
    limiter: { admitTo: () => admitAll, admitFromReserve: admitAll, fitReserve: (wanted: number) => wanted },
    hostNames: hostNamesOf(config, [port]),
    metrics: async () => ({ status: 203 }),
  }
  const certificates = new Certificates({
    ...nodeWorld(),
    disk: context.disk,
    clock: context.clock,
    tasks: strictTasks(context.clock),
    config,
    logger: context.logger,
  })
  const server = await openPort({ ...context, certificates }, port, load)
  const ask = async (headers: Record<string, string>, url = '/', method = 'GET') => {
    const header = (name: string) => headers[name]
    return (await served[0]!.handler({ method, url, header } as HttpRequest)).status
  }
  return { server, lines, bound, served, ask, countClosed: () => closed }
}

test('by default, clients of etcd find the store on both loopback addresses', async () => {
  const { server, lines } = await open()
  const loopbacks = ['127.0.0.1', '::1'].map(host => ({ host, port: 2379 }))
  expect(server.addresses).toEqual(loopbacks)
  expect(server.endpoints).toMatchObject([{ host: 'localhost', port: 2379 }])
  expect(lines).toEqual([])
})

test('an empty setting opens no port', async () => {
  expect((await open({ [SETTING]: '' })).bound).toEqual([])
})

test('both loopback addresses get the port that is chosen for port 0, and one may be missing', async () => {
  const { server } = await open({ [SETTING]: 'http://localhost:0,http://[::1]:5' })
  expect(server.endpoints).toMatchObject([
    { host: 'localhost', port: 30_000 },
    { host: '::1', port: 5 },
  ])
  expect(new Set(server.addresses.map(({ port }) => port))).toEqual(new Set([30_000, 5]))
  expect((await open({}, { '::1': 'EADDRNOTAVAIL' })).server.addresses).toHaveLength(1)
})

test.each(['127.0.0.1', '::1'])(
  'if the default port is in use on %s, the broker starts without it',
  async host => {
    const { server, lines, bound, countClosed } = await open({}, { [host]: 'EADDRINUSE' })
    expect(server).toMatchObject({ addresses: [], endpoints: [] })
    expect(countClosed()).toBe(bound.length)
    expect(lines).toEqual([expect.stringMatching(/^kv-port-taken: .*http:\/\/localhost:2379 is in use: /)])
  },
)

test('a port that another program has chosen may be in use', async () => {
  const flags = [
    { name: SETTING, text: 'http://localhost:2380', flag: 'default of --nodes', isDefault: true },
  ]
  const { server, lines } = await open({}, { '127.0.0.1': 'EADDRINUSE' }, flags)
  expect(server.addresses).toEqual([])
  expect(lines).toEqual([expect.stringMatching(/^kv-port-taken: .*http:\/\/localhost:2380 is in use: /)])
})

test('the advice for a high port that is in use names a port that exists', async () => {
  const opening = open({ [SETTING]: 'http://localhost:60000' }, { '127.0.0.1': 'EADDRINUSE' })
  await expect(opening).rejects.toThrow('such as http://localhost:50000,')
})

test('a port that the user has chosen must be free', async () => {
  await expect(open({ [SETTING]: 'http://localhost:2379' }, { '127.0.0.1': 'EADDRINUSE' })).rejects.toThrow(
    `${SETTING}=http://localhost:2379 (createBroker) is in use: stop the program that uses the port, choose another one such as http://localhost:12379, or set loggerhead.kv.enable=false`,
  )
  await expect(
    open({ [SETTING]: 'http://203.0.113.1:1' }, { '203.0.113.1': 'EADDRNOTAVAIL' }),
  ).rejects.toThrow(/^cannot listen on loggerhead\.kv\.listeners=http:\/\/203\.0\.113\.1:1 .*EADDRNOTAVAIL/)
})

test('on every address, the log says that the store is open', async () => {
  const { server, lines } = await open({ [SETTING]: 'http://:2379' })
  expect(server.addresses).toEqual([{ host: '', port: 2379 }])
  expect(lines).toEqual([expect.stringMatching(/^kv-open: .*port 2379 is open to every client/)])
})

test('a store that is open to the network refuses pages of other sites, too', async () => {
  const { ask } = await open({ [SETTING]: 'http://:2379' })
  expect(await ask({ host: 'kv.default.svc:2379' })).toBe(200)
  expect(await ask({ host: 'a.example:2379' })).toBe(403)
  expect(await ask({ host: 'kv.default.svc:2379', origin: 'http://a.example' })).toBe(403)
})

test('a service with any name has its own certificate, log events and host names', async () => {
  const pem = certificateText('server.pem')
  const prefix = 'listener.name.registry.ssl.keystore'
  const settings = { [`${prefix}.key`]: pem, [`${prefix}.certificate.chain`]: pem }
  const endpoints = ['https://a.example:8081', 'http://localhost:8082'].map(parseEndpoint)
  const { served, lines, ask } = await open(settings, {}, [], { name: 'registry', endpoints })
  expect(served.map(({ tls }) => tls !== undefined)).toEqual([true, false, false])
  expect(lines).toEqual([expect.stringMatching(/^registry-open: .* 8081 .* unless authorizer/)])
  expect([await ask({ host: 'a.example' }), await ask({ host: 'b.example' })]).toEqual([200, 403])
  await expect(open(settings, {}, [], { name: 'other', endpoints })).rejects.toThrow('requires TLS')
})

test('the handlers are asked for only when a client needs them', async () => {
  let loads = 0
  const load = async () => {
    loads++
    return { http: async () => ({ status: 200 }), limits: { calls: 7 } }
  }
  const { ask, served } = await open({ 'connections.max.idle.ms': '5000' }, {}, [], {
    load,
    servesMetrics: true,
  })
  expect([await ask({}, '/metrics?a'), loads]).toEqual([203, 0])
  expect([await ask({}), await ask({}), loads]).toEqual([200, 200, 2])
  expect((await served[1]!.http2!()).limits).toMatchObject({ calls: 7, idleMs: 5_000 })
})

test('a service that cannot be loaded is unavailable with HTTP and gRPC', async () => {
  const { ask, served } = await open({}, {}, [], { load: () => Promise.resolve(unavailable('broken')) })
  expect(await ask({})).toBe(503)
  const method = (await served[0]!.http2!()).methods.get('/any/Method')!
  await expect('stream' in method && method.stream({} as RpcStream)).rejects.toMatchObject({ code: 14 })
})

test('only the probes that a port has are served under any name, and only for reading', async () => {
  const foreign = { host: 'a.example' }
  const plain = await open()
  for (const url of ['/health', '/metrics', '/metrics/push']) expect(await plain.ask(foreign, url)).toBe(403)
  const { ask } = await open({}, {}, [], { servesMetrics: true, healthPaths: /^\/health$/ })
  expect([await ask(foreign, '/health?a'), await ask(foreign, '/metrics')]).toEqual([200, 403])
  expect([await ask(foreign, '/health', 'POST'), await ask(foreign, '/metrics/push')]).toEqual([403, 403])
})

test('the probes and heartbeats of a service are urgent, and its metrics are not', async () => {
  const paths = { servesMetrics: true, healthPaths: /^\/health$/, heartbeatPaths: /^\/renew$/ }
  const { served } = await open({}, {}, [], paths)
  const urls = ['/health?a', '/renew', '/metrics', '/put?/renew']
  expect(urls.map(served[0]!.isUrgent!)).toEqual([true, true, false, false])
  expect(served[0]!.carriesHeartbeats).toBe(true)
})
