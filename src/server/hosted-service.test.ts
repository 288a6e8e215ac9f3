import { expect, onTestFinished, test } from 'vitest'
import { loggedLines } from '../../test/support/fakes/logged-lines.ts'
import type { HttpResponse } from '../base/http/http.ts'
import type { Logger } from '../base/logger.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { ConnectionError } from '../client/connection-error.ts'
import { KafkaError } from '../protocol/errors.ts'
import { stateTopic } from '../services/bus/topics.ts'
import { allSettings } from '../services/catalogue.ts'
import { implement, uncheckedContract } from '../services/contract.ts'
import { endpoints } from '../services/endpoints.ts'
import { objectStore } from '../services/objects/definition.ts'
import type { PortDescription } from '../services/port.ts'
import type { Service, ServiceDefinition, ServiceHost } from '../services/service.ts'
import { loadConfig } from '../settings/load.ts'
import { startServedBroker } from './served-broker.ts'

const SETTING = 'loggerhead.sample.listeners'

async function start(open: (host: ServiceHost) => Service | Promise<Service>, port?: PortDescription) {
  const definition: ServiceDefinition = {
    name: 'sample',
    settings: { [SETTING]: endpoints('', { doc: 'Where it listens.' }) },
    limits: ['loggerhead.sample.max'],
    port: { ...port, name: 'sample', title: 'the sample', setting: SETTING },
    load: async () => ({ open }),
  }
  const services = [definition]
  const ports = {
    listeners: 'PLAINTEXT://localhost:0',
    'loggerhead.http.port': 0,
    [SETTING]: 'http://127.0.0.1:0',
  }
  const config = loadConfig({ table: allSettings(services), overrides: { ...ports, 'log.dirs': '/data' } })
  const log = loggedLines()
  const logger: Logger = { ...log.logger, limited: (_, fields, text) => log.logger.error(fields, text) }
  const served = await startServedBroker({ ...nodeWorld(), disk: new MemoryDisk(), config, services, logger })
  onTestFinished(served.close)
  const get = (path = '/') => fetch(`http://127.0.0.1:${served.ports.sample![0]!.port}${path}`)
  const health = () => fetch(`http://localhost:${served.http[0]!.port}/health/ready`)
  return { served, log, get, health }
}

test('a service is opened once, by its first client, and then is reset and closed with the broker', async () => {
  const events: string[] = []
  const { served, get, health } = await start(() => {
    events.push('open')
    return { reset: () => void events.push('reset'), close: () => void events.push('close') }
  })
  await health()
  await served.resetServices()
  expect(await served.broker.metrics()).toContain('limit="loggerhead.sample.max"} 0')
  expect(events).toEqual([])
  await Promise.all([get(), get()])
  await served.resetServices()
  await served.close()
  await served.close()
  expect(events).toEqual(['open', 'reset', 'close'])
})

test('a service that cannot be opened answers 503 and shows in health, and the broker stays ready', async () => {
  const { log, get, health } = await start(() => Promise.reject(new Error('no luck')))
  expect((await get()).status).toBe(503)
  const response = await health()
  expect(response.status).toBe(200)
  const check = { name: 'service sample', ok: true, reason: 'not available: Error: no luck' }
  expect(await response.json()).toMatchObject({ checks: expect.arrayContaining([check]) })
  expect(log.lines).toContain('error service-unavailable: the sample is not available')
})

test('an object store that cannot be opened answers with an error of S3', async () => {
  const { get } = await start(() => Promise.reject(new Error('no luck')), objectStore.port)
  const response = await get()
  expect([response.status, response.headers.get('content-type')]).toEqual([503, 'application/xml'])
  expect(await response.text()).toContain('<Code>ServiceUnavailable</Code>')
})

test('only the program that embeds the broker gets a contract that checks no rights', async () => {
  const Secret = uncheckedContract<string>('sample')
  let host!: ServiceHost
  const { served } = await start(given => {
    host = given
    return { contracts: [implement(Secret, () => 'secret')] }
  })
  expect(await served.use(Secret, undefined)).toBe('secret')
  const caller = { principal: { user: 'ann', host: '127.0.0.1' } }
  // @ts-expect-error The compiler refuses it too.
  await expect(host.use(Secret, caller)).rejects.toThrow('checks no rights')
  await expect(host.use({ port: 'sample', checksRights: true }, caller)).rejects.toThrow('does not implement')
})

test('a service cannot open the state of another', async () => {
  const { get, health } = await start(host => host.open(stateTopic).then(() => ({})))
  await get()
  expect(await (await health()).text()).toContain('only the state of its own definition')
})

test('a check of a service can make the broker unready', async () => {
  const { get, health } = await start(() => ({ health: () => [{ name: 'sample', ok: false }] }))
  await get()
  expect((await health()).status).toBe(503)
})

test.each([
  [new KafkaError('TOPIC_AUTHORIZATION_FAILED'), 403],
  [new KafkaError('UNKNOWN_TOPIC_OR_PARTITION'), 404],
  [new KafkaError('LEADER_NOT_AVAILABLE'), 503],
  [new ConnectionError({ host: 'node', port: 2 }, 'the broker has stopped'), 503],
  [new TypeError('a bug'), 500],
])('a handler that throws "%s" causes status %i, and only a bug is logged', async (error, status) => {
  const { log, get } = await start(() => ({ http: () => Promise.reject(error) }))
  expect((await get()).status).toBe(status)
  expect(log.lines.filter(line => line.includes('because of a bug'))).toHaveLength(status === 500 ? 1 : 0)
})

const failing = (error: Error) => ({ status: 200, body: () => Promise.reject(error) })

test.each<[string, HttpResponse, number]>([
  ['an invalid header', { status: 200, headers: { a: '\n' } }, 1],
  ['a bug in its body', failing(new TypeError('a bug')), 1],
  ['an error of the broker in its body', failing(new KafkaError('LEADER_NOT_AVAILABLE')), 0],
  ['its own way to report errors', { ...failing(new Error('expected')), onError() {} }, 0],
])('a response with %s is logged only if the service has a bug', async (_, response, lines) => {
  const { log, get } = await start(() => ({ http: async () => response }))
  await get()
    .then(answer => answer.text())
    .catch(() => {})
  expect(log.lines.filter(line => line.includes('because of a bug'))).toHaveLength(lines)
})

test('the broker stops without waiting for a service that is still opening, which is closed later', async () => {
  const [opening, opened, closed] = [0, 1, 2].map(() => Promise.withResolvers<void>())
  const { served, get } = await start(async () => {
    opening!.resolve()
    await opened!.promise
    return { close: closed!.resolve }
  })
  get().catch(() => {})
  await opening!.promise
  await served.close()
  opened!.resolve()
  await closed!.promise
})
