/**
 * @module-tag system
 */
import { once } from 'node:events'
import { get } from 'node:http'
import { connect } from 'node:http2'
import { type RequestOptions, request } from 'node:https'
import { createServer } from 'node:net'
import { text } from 'node:stream/consumers'
import type { TLSSocket } from 'node:tls'
import { expect, test } from 'vitest'
import { readPrometheusText } from '../../test/support/checkers/prometheus-text.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { certificateText } from '../../test/support/fixtures/certificates.ts'
import {
  createTopic,
  produce,
  startLiveBroker,
  temporaryFolder,
} from '../../test/support/fixtures/live-broker.ts'
import { type LogFields, type Logger, silentLogger } from '../base/logger.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { nodeWorld } from '../base/node/node-world.ts'
import { createBroker } from '../index.ts'
import { credentialFrom, ScramMechanism, saltPassword } from '../security/credentials.ts'
import { allSettings, closedPorts } from '../services/catalogue.ts'
import { loadConfig } from '../settings/load.ts'
import { type ServedBroker, startServedBroker } from './served-broker.ts'

async function start(
  overrides: Record<string, string | number>,
  logger: Logger = silentLogger,
  world = nodeWorld(),
) {
  const config = loadConfig({
    table: allSettings(),
    overrides: {
      listeners: 'PLAINTEXT://127.0.0.1:0',
      'log.dirs': '/data',
      'loggerhead.dev': true,
      ...closedPorts(),
      ...overrides,
    },
  })
  const disk = new MemoryDisk({ folders: ['/data', '/data/a', '/data/b'] })
  return { disk, served: await startServedBroker({ ...world, disk, config, logger }) }
}

const urlOf = ({ http }: ServedBroker) => `http://127.0.0.1:${http[0]!.port}`

test('an embedded broker serves HTTP only on request', async () => {
  const { broker } = await startLiveBroker()
  expect(() => broker.httpUrl).toThrow('is not enabled')
})

test('serves liveness, readiness and metrics over HTTP', async () => {
  const { broker } = await startLiveBroker({ httpPort: 0 })
  expect(broker.httpUrl).toMatch(/^http:\/\/127\.0\.0\.1:\d+$/)
  const live = await fetch(`${broker.httpUrl}/health/live`)
  expect([live.status, await live.json()]).toEqual([200, { status: 'ready' }])
  const ready = await fetch(`${broker.httpUrl}/health/ready`)
  const checks = ['listeners', 'log directories', 'group coordinator'].map(name => ({ name, ok: true }))
  expect([ready.status, await ready.json()]).toEqual([200, { status: 'ready', checks }])
  const metrics = await fetch(`${broker.httpUrl}/metrics?from=here`)
  expect(metrics.headers.get('content-type')).toBe('text/plain; version=0.0.4; charset=utf-8')
  expect(readPrometheusText(await metrics.text()).get('loggerhead_connections')?.samples).toHaveLength(1)
})

test('serves the probes of etcd beside the metrics, where kubeadm asks for them', async () => {
  const { broker } = await startLiveBroker({ httpPort: 0 })
  const ask = async (path: string) => (await fetch(`${broker.httpUrl}${path}`)).text()
  expect(await ask('/health?exclude=NOSPACE&serializable=true')).toBe('{"health":"true","reason":""}')
  expect([await ask('/livez'), await ask('/readyz')]).toEqual(['ok\n', 'ok\n'])
})

test('refuses other paths and methods', async () => {
  const { broker } = await startLiveBroker({ httpPort: 0 })
  const missing = await fetch(`${broker.httpUrl}/other`)
  expect([missing.status, ((await missing.json()) as { paths: string[] }).paths]).toEqual([
    404,
    ['/health/live', '/health/ready', '/metrics'],
  ])
  const posted = await fetch(`${broker.httpUrl}/metrics`, { method: 'POST', body: 'x' })
  expect([posted.status, posted.headers.get('allow')]).toEqual([405, 'GET, HEAD'])
})

test('both ports refuse a foreign name until clients must log in, except for probes', async () => {
  const { served } = await start({ 'loggerhead.http.port': 0, 'loggerhead.kv.listeners': 'http://:0' })
  const [http, store] = [served.http[0]!.port, served.ports.kv![0]!.port]
  const ask = async (port: number, path: string) => {
    const [response] = await once(
      get({ host: '127.0.0.1', port, path, headers: { host: 'a.example' } }),
      'response',
    )
    expect(response.resume().headers['x-content-type-options']).toBe('nosniff')
    return response.statusCode
  }
  expect([await ask(http, '/'), await ask(store, '/kv/v1/keys/a')]).toEqual([403, 403])
  expect([await ask(http, '/metrics'), await ask(store, '/metrics?a'), await ask(store, '/health')]).toEqual([
    403, 403, 200,
  ])
  const post = (path: string, body = {}) =>
    fetch(`http://127.0.0.1:${store}/v3/auth/${path}`, { method: 'POST', body: JSON.stringify(body) })
  await post('user/add', { name: 'root', password: 'secret' })
  await post('user/grant', { user: 'root', role: 'root' })
  await post('enable')
  expect(await ask(store, '/kv/v1/keys/a')).toBe(401)
  await served.close()
})

test('listens on both loopback addresses with the same port', async () => {
  const { served } = await start({ 'loggerhead.http.port': 0 })
  expect(new Set(served.http.map(({ port }) => port)).size).toBe(1)
  for (const { host } of served.http) expect(['127.0.0.1', '::1']).toContain(host)
  await served.close()
})

test('a port in use prevents the start, and the error says what to do', async () => {
  const taken = createServer()
  await new Promise<void>(resolve => taken.listen(0, '127.0.0.1', resolve))
  const { port } = taken.address() as { port: number }
  const dataDir = await temporaryFolder()
  const refused = createBroker({ httpPort: port, dataDir })
  await expect(refused).rejects.toThrow(
    `loggerhead.http.port=${port} is in use: stop the program that uses it, or choose another port or 0 for any free one, or set loggerhead.http.enable=false`,
  )
  await expect(createBroker({ port, dataDir })).rejects.toMatchObject({
    code: 'EADDRINUSE',
    message: expect.stringMatching(`^port ${port} is in use on 127.0.0.1: .* another \`port\``),
  })
  taken.close()
  // This start succeeds only if the failed start has released the folder and the port.
  await (await createBroker({ httpPort: port, dataDir })).close()
})

test('a default port in use disables health and metrics only', async () => {
  const lines: string[] = []
  const logger = {
    ...silentLogger,
    warn: (fields: LogFields, text: string) => lines.push(`${fields.event}: ${text}`),
  }
  const taken = { serve: () => Promise.reject(Object.assign(new Error('taken'), { code: 'EADDRINUSE' })) }
  const { served } = await start({}, logger, { ...nodeWorld(), http: taken })
  expect(served.http).toEqual([])
  expect(lines).toContainEqual(
    expect.stringMatching(/^http-port-taken: .*loggerhead.http.port=9644 is in use/),
  )
  await served.close()
})

test('an invalid address prevents the start', async () => {
  const config = { 'loggerhead.http.host': '203.0.113.1' }
  await expect(createBroker({ httpPort: 0, config })).rejects.toThrow(
    /^cannot listen on loggerhead\.http\.host=203\.0\.113\.1 with/,
  )
})

test('logs once that health and metrics are public when it listens on all addresses', async () => {
  const events: string[] = []
  const logger = { ...silentLogger, info: ({ event }: { event: string }) => void events.push(event) }
  const { served } = await start({ 'loggerhead.http.port': 0, 'loggerhead.http.host': '' }, logger)
  expect(events.filter(event => event === 'http-open')).toHaveLength(1)
  await served.close()
})

test('is not ready with an offline log directory, and not live without any log directory', async () => {
  const { disk, served } = await start({
    'loggerhead.http.port': 0,
    'log.dirs': '/data/a,/data/b',
    'loggerhead.dev': 'false',
  })
  const client = await RawClient.connect(served.broker.listeners[0]!.port)
  await createTopic(client, 't', { partitions: 2 })
  const health = async (path: string) => {
    const response = await fetch(`${urlOf(served)}/health/${path}`)
    return [response.status, await response.json()] as const
  }
  expect((await health('ready'))[0]).toBe(200)
  disk.fail({ on: ['write', 'sync'], path: '/data/b/', code: 'EIO', times: Number.POSITIVE_INFINITY })
  for (const partition of [0, 1]) await produce(client, 't', ['x'], { partition })
  expect(await health('ready')).toEqual([
    503,
    {
      status: 'not ready',
      checks: [
        { name: 'listeners', ok: true },
        { name: 'log directories', ok: false, reason: 'offline: /data/b' },
        { name: 'group coordinator', ok: true },
      ],
    },
  ])
  expect((await health('live'))[0]).toBe(200)
  disk.fail({ on: ['write', 'sync'], path: '/data/a/', code: 'EIO', times: Number.POSITIVE_INFINITY })
  for (const partition of [0, 1]) await produce(client, 't', ['x'], { partition })
  expect(await health('live')).toEqual([503, { status: 'failed' }])
  await client.close()
  await served.close()
})

test('answers while the broker starts and stops', async () => {
  const seen: unknown[] = []
  const look = async (port: number) => {
    for (const path of ['/health/live', '/health/ready', '/metrics']) {
      const response = await fetch(`http://127.0.0.1:${port}${path}`)
      const { status } = (await response.json()) as { status?: string }
      seen.push([path, response.status, status])
    }
  }
  const world = nodeWorld()
  const ports: number[] = []
  const http = {
    serve: async (...args: Parameters<typeof world.http.serve>) => {
      const listener = await world.http.serve(...args)
      ports.push(listener.address.port)
      await look(listener.address.port)
      return listener
    },
  }
  const config = loadConfig({
    table: allSettings(),
    overrides: {
      listeners: 'PLAINTEXT://127.0.0.1:0',
      'log.dirs': '/data',
      'loggerhead.http.port': 0,
      'loggerhead.http.host': '127.0.0.1',
      ...closedPorts(),
    },
  })
  const disk = new MemoryDisk({ folders: ['/data'] })
  const served = await startServedBroker({ ...world, http, disk, config, logger: silentLogger })
  let letGo = () => {}
  const authorizer = new Promise<void>(resolve => {
    letGo = resolve
  })
  disk.fail({ wait: () => authorizer, times: Number.POSITIVE_INFINITY })
  const stopped = served.close()
  const stopping = await fetch(`http://127.0.0.1:${ports[0]}/health/ready`)
  expect([stopping.status, ((await stopping.json()) as { status: string }).status]).toEqual([503, 'stopping'])
  letGo()
  await stopped
  expect(seen).toEqual([
    ['/health/live', 200, 'starting'],
    ['/health/ready', 503, 'starting'],
    ['/metrics', 503, undefined],
  ])
})

test('clients of etcd wait while the broker starts, and are disconnected if it cannot', async () => {
  const world = nodeWorld()
  const answers: Promise<number>[] = []
  const http = {
    serve: async (...args: Parameters<typeof world.http.serve>) => {
      const listener = await world.http.serve(...args)
      const asked = fetch(`http://127.0.0.1:${listener.address.port}/health`)
      answers.push(asked.then(({ status }) => status).catch(() => 0))
      await new Promise(resolve => setTimeout(resolve, 50)) // the request arrives in the meantime
      return listener
    },
  }
  const settings = {
    'log.dirs': '/data',
    'loggerhead.http.enable': false,
    ...closedPorts(),
    'loggerhead.kv.listeners': 'http://127.0.0.1:0',
  }
  const startOn = (listeners: string) => {
    const config = loadConfig({ table: allSettings(), overrides: { ...settings, listeners } })
    const disk = new MemoryDisk({ folders: ['/data'] })
    return startServedBroker({ ...world, http, disk, config, logger: silentLogger })
  }
  const served = await startOn('PLAINTEXT://127.0.0.1:0')
  expect(await answers[0]).toBe(200)
  await expect(startOn(`PLAINTEXT://127.0.0.1:${served.broker.listeners[0]!.port}`)).rejects.toThrow('in use')
  expect([0, 503]).toContain(await answers[1])
  await served.close()
})

test('metrics and the key-value store can be served with TLS', async () => {
  const [pem, ca] = [certificateText('server.pem'), certificateText('authority.pem')]
  const broker = await createBroker({
    host: '127.0.0.1',
    httpPort: 0,
    config: {
      'loggerhead.http.host': '127.0.0.1',
      'loggerhead.http.tls.enable': true,
      ...closedPorts(),
      'loggerhead.kv.listeners': 'https://127.0.0.1:0',
      'ssl.keystore.key': pem,
      'ssl.keystore.certificate.chain': pem,
    },
  })
  const ask = (url: string, options: RequestOptions = {}, body = '') =>
    new Promise<string>((resolve, reject) => {
      const asking = request(url, { ca, agent: false, ...options }, async answer =>
        resolve(await text(answer)),
      )
      asking.once('error', reject).end(body)
    })
  expect(await ask(`${broker.httpUrl}/health/live`)).toContain('status')
  expect(await ask(`${broker.kvUrl}/v3/kv/range`, { method: 'POST' }, '{"key":"YQ=="}')).toContain('"header"')
  const client = connect(broker.kvUrl, { ca })
  await once(client, 'connect')
  expect((client.socket as TLSSocket).alpnProtocol).toBe('h2')
  client.destroy()
  await broker.close()
})

test('a port with TLS but without a certificate prevents the start', async () => {
  const http = createBroker({ httpPort: 0, config: { 'loggerhead.http.tls.enable': true } })
  await expect(http).rejects.toThrow('loggerhead.http.tls.enable requires TLS: no certificate is configured')
  const store = createBroker({ config: { 'loggerhead.kv.listeners': 'https://localhost:0' } })
  await expect(store).rejects.toThrow('loggerhead.kv.listeners requires TLS: no certificate is configured')
})

test('with access rules, only users who may describe the cluster read metrics and warnings', async () => {
  const { served } = await start({
    'loggerhead.http.port': 0,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
  })
  const { cluster } = served.broker.context
  const mechanism = ScramMechanism.SHA_256
  const salted = await saltPassword(mechanism, 'pw', new SeededRandom(1))
  const value = credentialFrom(mechanism, salted)
  const changes = ['admin', 'bob'].map(user => ({ type: 'scramCredential', user, mechanism, value }) as const)
  await cluster.admin.changeAccess(() => ({ changes, result: undefined }))
  const statusOf = async (path: string, login?: string) => {
    const headers = login && { authorization: `Basic ${Buffer.from(login).toString('base64')}` }
    return (await fetch(`${urlOf(served)}${path}`, headers ? { headers } : {})).status
  }
  expect(await statusOf('/metrics')).toBe(401)
  expect(await statusOf('/metrics', 'admin:wrong')).toBe(401)
  expect(await statusOf('/metrics', 'bob:pw')).toBe(403)
  expect(await statusOf('/metrics', 'admin:pw')).toBe(200)
  expect([await statusOf('/health/live'), await statusOf('/health/ready')]).toEqual([200, 200])
  served.broker.context.logger.warn({ event: 'records-lost' }, 'payroll-0')
  const namesTopic = async (login: string) => {
    const headers = login ? { authorization: `Basic ${btoa(login)}` } : {}
    return (await (await fetch(`${urlOf(served)}/health/ready`, { headers })).text()).includes('payroll')
  }
  expect(await Promise.all(['', 'bob:pw', 'admin:pw'].map(namesTopic))).toEqual([false, false, true])
  await served.close()
})

test('a listener that cannot answer a challenge must not have its port', async () => {
  const settings = {
    listeners: 'PLAINTEXT://127.0.0.1:8443',
    'loggerhead.certificates.source': 'acme',
    'loggerhead.certificates.passphrase': 'secret',
    'loggerhead.acme.terms.accepted': 'true',
    'loggerhead.acme.challenge': 'tls-alpn-01',
    'loggerhead.acme.tls.port': 8443,
  }
  await expect(start(settings)).rejects.toThrow('=8443 is the port of the listener PLAINTEXT')
})
