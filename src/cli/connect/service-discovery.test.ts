/**
 * Tests which cluster the commands for services reach, and who gets their logins.
 *
 * @module-tag system
 */

import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../../test/support/clients/command-line.ts'
import { certificatePath, certificateText } from '../../../test/support/fixtures/certificates.ts'
import { temporaryFolder } from '../../../test/support/fixtures/live-broker.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { nodeWorld } from '../../base/node/node-world.ts'
import { BrokerConnection } from '../../client/broker-connection.ts'
import { type BrokerOptions, brokerConfigOf } from '../../embedded/broker-options.ts'
import { createCluster } from '../../index.ts'
import { type BrokerIdentity, IDENTITY_PATH } from '../../protocol/messages/describe-services.ts'
import { startServedBroker } from '../../server/served-broker.ts'
import { connectRegistry } from '../schemas/registry-client.ts'
import { ServiceAccess } from './service-access.ts'
import { CLI_SERVICES, KV_STORE } from './services.ts'

const USERS = { users: { ann: 'secret' } }
const TLS = {
  listeners: 'SASL_SSL://localhost:0',
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': certificatePath('server.pem'),
} as const

/** Starts a broker. All of them have the same cluster id, as those of two compose files often do. */
async function open(options: BrokerOptions = {}) {
  const all = { kv: true, schemaRegistry: true, ...options }
  const config = brokerConfigOf({
    ...all,
    config: { 'loggerhead.cluster.id': 'MkU3OEVBNTcwNTJENDM2Qk', ...options.config },
  })
  const world = nodeWorld()
  const disk = options.config && 'ssl.keystore.location' in options.config ? world.disk : new MemoryDisk()
  const { broker, ports, close } = await startServedBroker({ ...world, disk, config, logger: silentLogger })
  onTestFinished(close)
  const { context } = broker
  const { instanceId } = context.describePorts!()
  return {
    context,
    identity: { nodeId: 1, instanceId },
    address: `localhost:${broker.listeners[0]!.port}`,
    url: (name: string) => `http://localhost:${ports[name]![0]!.port}`,
    /** Lets all ports seem to be at an address, as a port mapping or a tunnel does. */
    seemsToListenOn(url: string, host = '', scheme = 'http') {
      const { port } = new URL(url)
      const listeners = [{ scheme, host, port: Number(port) }]
      const described = CLI_SERVICES.map(({ port: name }) => ({ name, listeners, advertised: [] }))
      vi.spyOn(context as { describePorts: () => unknown }, 'describePorts').mockReturnValue({
        instanceId,
        ports: described,
      })
    },
  }
}

interface StrangerOptions {
  identity?: BrokerIdentity
  certificate?: string
  host?: string
  body?: string
  status?: number
}

/** Starts a server that is no broker, and records what it gets. It may claim the identity of one. */
async function openStranger({
  identity,
  certificate,
  host = '127.0.0.1',
  body = '[]',
  status = 200,
}: StrangerOptions = {}) {
  const seen: string[] = []
  const respond: RequestListener = ({ url, headers }, response) => {
    seen.push(`${url} ${headers.authorization ?? 'without a login'}`)
    response.statusCode = status
    response.end(identity && url === IDENTITY_PATH ? JSON.stringify(identity) : body)
  }
  const pem = certificate && certificateText(certificate)
  const server = pem ? createSecureServer({ key: pem, cert: pem }, respond) : createServer(respond)
  server.listen(0, host)
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return { seen, url: `http://${host}:${(server.address() as AddressInfo).port}` }
}

async function openShell() {
  const XDG_CONFIG_HOME = await temporaryFolder()
  return (line: string, env: Record<string, string> = {}) =>
    runCommand(line.split(' '), { input: 'secret\n', env: { XDG_CONFIG_HOME, ...env } })
}

const failure = (text: string) => ({ code: 1, lines: [], notes: [expect.stringContaining(text)] })

test('kv writes to the cluster of the current profile, and says so', async () => {
  const [staging, cli] = [await open(), await openShell()]
  await cli(`profile create staging -b ${staging.address}`)
  await cli('profile use staging')
  expect(await cli('kv put a b')).toMatchObject({
    lines: ['OK'],
    notes: [`profile staging (${staging.address})`],
  })
  expect(await cli(`kv get a --endpoints ${staging.url('kv')}`)).toMatchObject({
    lines: ['a', 'b'],
    notes: [],
  })
})

test('an option that names a cluster outranks the variables of another one', async () => {
  const [named, other, cli] = [await open(), await open(), await openShell()]
  await cli(`profile create named -b ${named.address}`)
  await cli(`kv put a other -b ${other.address}`)
  await cli(`kv put a named -b ${named.address}`)
  await cli(`schema config FULL -b ${named.address}`)
  const env = { ETCDCTL_ENDPOINTS: other.url('kv'), LOGGERHEAD_SCHEMA_REGISTRY_URL: other.url('schemas') }
  for (const flag of [`-b ${named.address}`, '--profile named', `-X bootstrap.servers=${named.address}`]) {
    expect((await cli(`kv get a ${flag}`, { ...env, ETCDCTL_CACERT: '/none' })).lines).toEqual(['a', 'named'])
    expect(String((await cli(`schema config ${flag}`, env)).bytes)).toContain('FULL')
  }
  expect((await cli('kv get a', { ...env, LOGGERHEAD_PROFILE: 'named' })).lines).toEqual(['a', 'named'])
  expect((await cli(`kv -b ${named.address} get a`, env)).lines).toEqual(['a', 'named'])
  expect((await cli(`kv get a --profile named --endpoints ${other.url('kv')}`)).lines).toEqual(['a', 'other'])
  await cli('profile use named')
  expect(await cli('kv get a', env)).toMatchObject({
    lines: ['a', 'other'],
    notes: ['ETCDCTL_ENDPOINTS takes precedence over the profile named'],
  })
})

test('an address that leads to another cluster gets no write, although that has the same id', async () => {
  const [named, other, cli] = [await open(), await open(), await openShell()]
  named.seemsToListenOn(other.url('kv'))
  expect(await cli(`kv put a b -b ${named.address}`)).toMatchObject(failure('belongs to another cluster'))
  expect(await cli(`kv get a -b ${other.address}`)).toMatchObject({ code: 0, lines: [] })
  named.seemsToListenOn(other.url('kv'), 'localhost')
  expect(await cli(`kv put a b -b ${named.address}`)).toMatchObject(
    failure('own machine or container: run the command there, specify a tunnel to it with --endpoints'),
  )
  // A variable may have the mapped port.
  const env = { ETCDCTL_ENDPOINTS: named.url('kv') }
  expect(await cli(`kv put a b -b ${named.address}`, env)).toMatchObject({ lines: ['OK'] })
})

test('the address of a member gets no login if it leads to another cluster', async () => {
  const [other, cli] = [await open(USERS), await openShell()]
  const named = await open({ ...USERS, config: { 'loggerhead.kv.advertised.listeners': other.url('kv') } })
  await cli(`profile create named -b ${named.address} --user ann --save-password`)
  for (const flags of ['--profile named', `--profile named --endpoints ${named.url('kv')}`]) {
    expect(await cli(`kv endpoint status ${flags}`)).toMatchObject({ code: 0 })
    expect(await cli(`kv defrag --cluster ${flags}`)).toMatchObject(failure('belongs to another cluster'))
  }
})

test.each(['kv put a b', 'schema list', 'subscription list', 'volume list', 'certificate list'])(
  '%s sends no password to another program on the port',
  async line => {
    const [named, stranger, cli] = [await open(USERS), await openStranger(), await openShell()]
    named.seemsToListenOn(stranger.url)
    const result = await cli(`${line} -b ${named.address} --user ann`, { LOGGERHEAD_PASSWORD: 'secret' })
    expect(result).toMatchObject(failure('belongs to another program'))
    expect(new Set(stranger.seen)).toEqual(new Set(['/.well-known/loggerhead without a login']))
  },
)

test('the address of an option gets the login of a cluster only if it belongs to it', async () => {
  const [named, other, stranger, cli] = [
    await open(USERS),
    await open(USERS),
    await openStranger(),
    await openShell(),
  ]
  await cli(`profile create named -b ${named.address} --user ann --save-password`)
  const variables = {
    LOGGERHEAD_BROKERS: named.address,
    LOGGERHEAD_USER: 'ann',
    LOGGERHEAD_PASSWORD: 'secret',
  }
  for (const env of [{ LOGGERHEAD_PROFILE: 'named' }, variables]) {
    expect(await cli(`schema list --schema-registry-url ${named.url('schemas')}`, env)).toMatchObject({
      code: 0,
    })
    expect(await cli(`kv put a b --endpoints ${named.url('kv')}`, env)).toMatchObject({ code: 0 })
    // The other cluster would accept this password.
    expect(await cli(`schema list --schema-registry-url ${other.url('schemas')}`, env)).toMatchObject(
      failure('401'),
    )
    expect(await cli(`kv put a b --endpoints ${other.url('kv')}`, env)).toMatchObject({ code: 1 })
    expect(await cli(`kv put a b --endpoints ${other.url('kv')} --user ann:secret`, env)).toMatchObject({
      code: 0,
    })
    await cli(`schema list --schema-registry-url ${stranger.url}`, env)
  }
  expect(await cli('kv put a b', { ...variables, ETCDCTL_ENDPOINTS: other.url('kv') })).toMatchObject({
    code: 1,
  })
  expect(stranger.seen.filter(line => !line.endsWith('without a login'))).toEqual([])
})

test('the token that a variable supplies for a profile goes to no other server', async () => {
  const [stranger, cli] = [await openStranger(), await openShell()]
  await cli('profile create p -b localhost:1 -X sasl.mechanism=OAUTHBEARER')
  await cli(`schema list --profile p --schema-registry-url ${stranger.url}`, { LOGGERHEAD_TOKEN: 'a.b.c' })
  expect(stranger.seen.length).toBeGreaterThan(1)
  expect(stranger.seen.filter(line => !line.endsWith('without a login'))).toEqual([])
})

test('a login that needs TLS goes to a port without it only on this machine', async () => {
  const named = await open({ ...USERS, dataDir: await temporaryFolder(), config: TLS })
  const [stranger, cli] = [await openStranger(), await openShell()]
  const flags = `-b ${named.address} --tls-ca ${certificatePath('authority.pem')} --user ann`
  const env = { LOGGERHEAD_PASSWORD: 'secret' }
  expect(await cli(`kv put a b ${flags}`, env)).toMatchObject({ code: 0 })
  // This address leads to the stranger, but does not look like one of this machine.
  const remote = stranger.url.replace('127.0.0.1', '[::ffff:7f00:1]')
  await cli(`schema list ${flags} --schema-registry-url ${remote}`, env)
  expect(stranger.seen.filter(line => !line.endsWith('without a login'))).toEqual([])
  named.seemsToListenOn(stranger.url, '::ffff:7f00:1')
  const { code, notes } = await cli(`schema list ${flags}`, env)
  expect({ code, notes }).toMatchObject({
    code: 1,
    notes: [expect.stringContaining('listeners=https://:8081')],
  })
})

test('a password that SCRAM hides goes to another machine without TLS only at a named address', async () => {
  const [named, cli] = [await open(USERS), await openShell()]
  const stranger = await openStranger({ identity: named.identity, host: '127.0.0.2' })
  const flags = `-b ${named.address} --user ann`
  const env = { LOGGERHEAD_PASSWORD: 'secret' }
  const logins = () => stranger.seen.filter(line => !line.endsWith('without a login'))
  named.seemsToListenOn(stranger.url, '::ffff:7f00:2')
  for (const line of ['kv put a b', 'schema list', 'volume list'])
    expect(await cli(`${line} ${flags}`, env)).toMatchObject(failure('could read your password'))
  expect(logins()).toEqual([])
  // With PLAIN, the brokers get the password in the same way.
  await cli(`schema list ${flags} -X sasl.mechanism=PLAIN`, env)
  expect(logins()).toHaveLength(1)
  const remote = stranger.url.replace('127.0.0.2', '[::ffff:7f00:2]')
  await cli(`schema list ${flags} --schema-registry-url ${remote}`, env)
  expect(logins()).toHaveLength(2)
})

describe('a broker with TLS that names a hostile server', () => {
  const flags = `--tls-ca ${certificatePath('authority.pem')} --user ann`
  const env = { LOGGERHEAD_PASSWORD: 'secret' }
  const openSecure = async (config = {}) =>
    open({ ...USERS, dataDir: await temporaryFolder(), config: { ...TLS, ...config } })

  test.each([
    ['has a certificate of another authority', 'stranger.pem', '127.0.0.1', '--tls-ca'],
    ['has a certificate for another host', 'server.pem', '127.0.0.2', 'cannot be used'],
  ])('gets no request to it if that %s', async (_, certificate, host, remedy) => {
    const [named, cli] = [await openSecure(), await openShell()]
    const stranger = await openStranger({ identity: named.identity, certificate, host })
    named.seemsToListenOn(stranger.url, host, 'https')
    for (const line of ['kv put a b', 'schema list', 'volume list'])
      expect(await cli(`${line} -b ${named.address} ${flags}`, env)).toMatchObject(failure(remedy))
    expect(stranger.seen).toEqual([])
  })

  test('cannot lead the login from another machine to a plain port on this one', async () => {
    const [named, cli] = [await openSecure(), await openShell()]
    const stranger = await openStranger({ identity: named.identity })
    named.seemsToListenOn(stranger.url, 'localhost')
    vi.spyOn(BrokerConnection.prototype, 'isLocal', 'get').mockReturnValue(false)
    onTestFinished(() => void vi.restoreAllMocks())
    for (const line of ['kv put a b', 'schema list', 'volume list'])
      expect(await cli(`${line} -b ${named.address},elsewhere.invalid:1 ${flags}`, env)).toMatchObject(
        failure('own machine or container'),
      )
    expect(stranger.seen).toEqual([])
  })

  test('is not trusted under another name because of a typo in the settings', async () => {
    const line = 'topic list -b localhost:1 --tls -X ssl.endpoint.identification.algorithm=htps'
    expect(await (await openShell())(line)).toMatchObject({
      ...failure('must be https, none or empty'),
      code: 2,
    })
  })
})

test('a member without TLS gets no login if the user has named the store with https://', async () => {
  const terminal = { env: {}, note() {}, askSecret: async () => 'secret' }
  const access = await ServiceAccess.open(
    KV_STORE,
    { endpoints: 'https://a.example:2379', user: 'ann' },
    terminal,
  )
  expect(await access.loginFor([new URL('https://b.example:2379')])).toMatchObject({ password: 'secret' })
  expect(await access.loginFor([new URL('http://b.example:2379')])).toBeUndefined()
})

test.each([
  ['ftp', 'localhost'],
  ['', 'localhost'],
  ['http://a@localhost:1/#', ''],
])('refuses an address with the scheme "%s" from a broker', async (scheme, host) => {
  const [named, cli] = [await open(), await openShell()]
  named.seemsToListenOn(named.url('kv'), host, scheme)
  expect(await cli(`kv get a -b ${named.address}`)).toMatchObject(failure('reports no valid URL'))
})

test.each(['{}', 'null', '{"authorities":[{"chain":"x"}]}'])(
  'reports the response %s in one line',
  async body => {
    const [named, cli] = [await open(), await openShell()]
    await cli(`topic create t -b ${named.address}`)
    await runCommand(['produce', 't', '-f', '%v{hex}', '-b', named.address], { input: '000000000102' })
    named.seemsToListenOn((await openStranger({ identity: named.identity, body })).url)
    expect(await cli(`consume t -o start -n 1 -b ${named.address}`)).toMatchObject({
      code: 0,
      lines: { length: 1 },
    })
    const { url } = await openStranger({ body })
    for (const line of [
      ...[
        'schema list',
        'subscription list',
        'volume describe v',
        'certificate list',
        'produce t --schema s',
      ],
      `certificate authority --http-url ${url}`,
    ])
      expect(await cli(`${line} -b ${named.address}`), line).toMatchObject({
        code: 1,
        notes: [expect.not.stringContaining('\n')],
      })
  },
)

test.each([
  ['schema list --schema-registry-url', '[{"subject":"s","version":1,"schema":"{}"}]', '0.id is missing'],
  [
    'schema list --schema-registry-url',
    '[{"subject":"s","version":1,"id":99999999999,"schema":"{}"}]',
    '0.id is invalid',
  ],
  ['schema delete s --schema-registry-url', '{"ok":true}', 'its body is invalid'],
  ['subscription rotate s --events-url', '{"secret":7}', 'secret is invalid'],
  ['kv mirror create m --prefix p --topic t --events-url', '{}', 'name is missing'],
  ['files mount-command f --http-url', '{"name":"f"}', 'command is missing'],
])('%s names the field that is wrong in the response %s', async (line, body, problem) => {
  const [{ url }, cli] = [await openStranger({ body }), await openShell()]
  expect(await cli(`${line} ${url}`)).toMatchObject(
    failure(`cannot read a response from ${url} (${problem})`),
  )
})

test('reports a refusal of a registry whose message is no text', async () => {
  const { url } = await openStranger({ status: 500, body: '{"error_code":500,"message":{"toString":1}}' })
  expect(await (await openShell())(`schema get s --schema-registry-url ${url}`)).toMatchObject(
    failure('rejected the request (500)'),
  )
})

test('a list ends with an empty page, even if that promises more', async () => {
  const { url } = await openStranger({ body: '{"rows":[],"isTruncated":true}' })
  expect(await (await openShell())(`volume list --json --http-url ${url}`)).toMatchObject({ lines: ['[]'] })
})

test('a list ends with a page that only repeats the one before', async () => {
  const rows = [{ name: 'a', problem: 'x' }]
  const { url } = await openStranger({ body: JSON.stringify({ rows, isTruncated: true }) })
  const { lines } = await (await openShell())(`volume list --json --http-url ${url}`)
  expect(JSON.parse(lines[0]!)).toEqual(rows)
})

test('shows a response whose values are beyond the limits for a request', async () => {
  const attempt = { id: 'a', topic: 't', partition: 0, offset: 0, attempt: 1, status: 200, response: '' }
  const attempts = [{ ...attempt, time: '2026-03-01T12:00:00Z', durationMs: -0.5 }]
  const { url } = await openStranger({ body: JSON.stringify({ attempts }) })
  expect(await (await openShell())(`subscription attempts s --events-url ${url}`)).toMatchObject({ code: 0 })
})

test('accepts a registry that sends null for the fields that others leave out, and prints all its fields', async () => {
  const version = { schema: '"int"', schemaType: null, references: null, ts: 1 }
  const [{ url }, cli] = [await openStranger({ body: JSON.stringify(version) }), await openShell()]
  const { lines } = await cli(`schema get s --json --schema-registry-url ${url}`)
  expect(JSON.parse(lines.join('\n'))).toEqual(version)
})

test("prints a schema of a registry's plug-in, but encodes no record with it", async () => {
  const body = JSON.stringify({ subject: 's', version: 1, id: 1, schemaType: 'XML', schema: '<a/>' })
  const [named, { url }, cli] = [await open(), await openStranger({ body }), await openShell()]
  expect(await cli(`schema get s --schema-registry-url ${url}`)).toMatchObject({ code: 0, lines: ['<a/>'] })
  expect(await cli(`produce t --schema s --schema-registry-url ${url} -b ${named.address}`)).toMatchObject(
    failure('the schema s cannot be used: the schema type XML is not supported'),
  )
})

test('a user of the key-value store logs in although the listener for Kafka has no logins', async () => {
  const [named, cli] = [await open(), await openShell()]
  for (const line of ['user add root:pw', 'auth enable']) await cli(`kv ${line} -b ${named.address}`)
  expect(await cli(`kv put a b -b ${named.address}`)).toMatchObject({ code: 1 })
  expect(await cli(`kv put a b -b ${named.address} --user root:pw`)).toMatchObject({ lines: ['OK'] })
})

test('says what to do if the service is off, the cluster is down, or it is Apache Kafka', async () => {
  const [named, cli] = [await open({ kv: false, schemaRegistry: false }), await openShell()]
  const env = { LOGGERHEAD_BROKERS: named.address }
  for (const line of ['kv get a', 'schema list', 'kv mirror list', 'files list', 'produce t --schema s'])
    expect(await cli(line, env)).toMatchObject(failure(`of ${named.address} is disabled`))
  expect(await cli('kv get a -b localhost:1')).toMatchObject(failure('no broker at localhost:1'))
  // Without our own APIs, the broker looks like Apache Kafka.
  const apis = named.context.apis(false)
  vi.spyOn(named.context as { apis: () => unknown }, 'apis').mockReturnValue(apis)
  expect(await cli('schema list', env)).toMatchObject(failure('specify it with --schema-registry-url'))
})

test('the remedies are settings with which a broker opens the port', () => {
  for (const text of CLI_SERVICES.flatMap(({ opening }) => Object.values(opening))) {
    const config = Object.fromEntries(text.split(' and ').map(pair => pair.split('=')))
    expect(() => brokerConfigOf({ config }), text).not.toThrow()
  }
})

test('long commands go on at another broker when the only one that they were given has ended', async () => {
  await using cluster = await createCluster({ kv: true, schemaRegistry: true })
  const [first, second] = cluster.brokers
  let step = Promise.resolve()
  const put = (value: string) =>
    runCommand(['kv', 'put', 'a', value, '-b', `${first},${second}`, '--timeout', '30'])
  await put('one')
  const terminal = { env: {}, note() {}, askSecret: async () => undefined }
  const registry = await connectRegistry({ brokers: first!, timeout: '30' }, terminal)
  const { lines } = await runCommand(['kv', 'watch', 'a', '--rev', '1', '-b', first!], {
    wrote(sofar) {
      if (sofar.includes('two')) throw new Error('the test has seen enough')
      step = cluster.stop(1).then(() => void put('two'))
    },
  })
  await step
  expect(lines).toEqual(['PUT', 'a', 'one', 'PUT', 'a', 'two'])
  expect(await registry.send('GET', '/subjects')).toEqual([])
})
