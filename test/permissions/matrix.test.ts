/**
 * Sends every route of every port as each kind of caller, under each kind of security settings. The Kafka
 * listener itself says whom it refuses. Such a caller must be refused, change no log, and see no secret.
 *
 * @module-tag system
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { allPorts } from '../../src/services/catalogue.ts'
import { unsignedJwt } from '../support/fakes/users.ts'
import { certificateText } from '../support/fixtures/certificates.ts'
import { AUTHORIZER } from '../support/fixtures/console-users.ts'
import { fill, NAME, OPERATOR, SECRET } from './contents.ts'
import { type Probe, probesOf } from './probes.ts'
import { type Identity, LOCAL, REMOTE, Target } from './target.ts'

const CALLERS = {
  stranger: { host: REMOTE, headers: { 'x-forwarded-for': LOCAL } },
  neighbour: { host: LOCAL },
  nobody: { host: REMOTE, user: 'nobody' },
  admin: { host: REMOTE, user: 'admin' },
  certified: { host: REMOTE, hasCertificate: true },
} satisfies Record<string, Identity>

interface Security {
  readonly settings: object
  /** The settings that an administrator changes while the broker runs. */
  readonly dynamic?: Readonly<Record<string, string>>
  /** The callers besides `CALLERS`. */
  readonly callers?: Readonly<Record<string, Identity>>
  readonly admitted: readonly string[]
}

const BEARER = { host: REMOTE, token: unsignedJwt('admin') }
const SASL = { listeners: 'SASL_PLAINTEXT://:0' }
const MUTUAL_TLS = { listeners: 'SSL://:0', 'ssl.client.auth': 'required' }
const ACLS = { ...AUTHORIZER, 'super.users': 'User:admin' }
const OTHER_AUTHORITY = /-----BEGIN CERT.*?END CERTIFICATE-----/s.exec(certificateText('stranger.pem'))![0]

const SECURITIES: Readonly<Record<string, Security>> = {
  'a listener on loopback': { settings: { listeners: 'PLAINTEXT://127.0.0.1:0' }, admitted: ['neighbour'] },
  OAuth: {
    settings: {
      ...SASL,
      'sasl.enabled.mechanisms': 'OAUTHBEARER',
      'loggerhead.oauthbearer.unsigned.enable': true,
    },
    callers: { bearer: BEARER, expired: { host: REMOTE, token: unsignedJwt('admin', 2) } },
    admitted: ['bearer'],
  },
  SASL: { settings: SASL, callers: { bearer: BEARER }, admitted: ['nobody', 'admin'] },
  'SASL on loopback': { settings: { listeners: 'SASL_PLAINTEXT://127.0.0.1:0' }, admitted: [] },
  'SASL beside an open listener': {
    settings: { listeners: 'SASL_PLAINTEXT://:0,PLAINTEXT://:0' },
    admitted: ['nobody', 'admin'],
  },
  'SASL and ACLs': { settings: { ...SASL, ...ACLS }, admitted: ['admin'] },
  'ACLs without logins': { settings: AUTHORIZER, admitted: [] },
  'client certificates': { settings: MUTUAL_TLS, admitted: ['certified'] },
  'client certificates and ACLs': { settings: { ...MUTUAL_TLS, ...ACLS }, admitted: [] },
  "a super user's certificate": {
    settings: { ...MUTUAL_TLS, ...ACLS, 'super.users': 'User:certified-alice' },
    admitted: ['certified'],
  },
  'client certificates of another authority': {
    settings: { ...MUTUAL_TLS, 'listener.name.ssl.ssl.truststore.certificates': OTHER_AUTHORITY },
    admitted: [],
  },
  'both a certificate and SASL': {
    settings: { listeners: 'SASL_SSL://:0', 'listener.name.sasl_ssl.ssl.client.auth': 'required' },
    admitted: [],
  },
  'client certificates that are demanded at run time': {
    settings: { listeners: 'SSL://:0' },
    dynamic: { 'listener.name.ssl.ssl.client.auth': 'required' },
    admitted: ['certified'],
  },
}

/** All that a refused caller may call. These too must change nothing, and show no secret. */
const PUBLIC = [
  /^http (?:GET|POST) \/api\/v1\/login$/,
  /^(?:http|events) GET \S+\/openapi\.json$/,
  /^kv (?:grpc\.health\.|etcdserverpb\.Auth\/Auth(?:Status|enticate)$|\/v3\/auth\/(?:status|authenticate)$)/,
  /^volumes LIST$/,
  /^files (?:NULL|DUMP|UMNT|UMNTALL|EXPORT)$/,
]

/** The requests that wait for a lock or a record once they have got through. */
const WAITING = /\/(?:lock|campaign|observe|receive)$/i

async function prepare(settings: object) {
  const target = await new Target().start()
  onTestFinished(() => target.served.close())
  const handle = await fill(target)
  // Some routes exist only in development mode.
  await target.start({ 'loggerhead.dev': true, ...settings })
  const probes = await probesOf(target, handle)
  // A start writes too, and no caller must be blamed for that.
  for (let state = ''; state !== target.state; await sleep(100)) state = target.state
  return { target, probes }
}

async function sendAll(target: Target, identity: Identity, probes: readonly Probe[], isAllowed = false) {
  const visitor = target.as(identity)
  const results = []
  for (const { port, name, send } of probes) {
    const before = target.state
    const { isRefused, text } = await send(visitor, isAllowed && WAITING.test(name) ? 100 : 20_000)
    const hasRead = text.includes(SECRET) || text.includes(btoa(SECRET))
    results.push({
      port,
      name,
      isRefused,
      hasRead,
      hasChanged: target.state !== before,
      text: text.slice(0, 200).replace(/[^ -~]/g, ''),
    })
  }
  return results
}

type Result = Awaited<ReturnType<typeof sendAll>>[number]

const linesOf = (results: readonly Result[]) => results.map(({ name, text }) => `${name}: ${text}`)
const portsOf = (results: readonly Result[]) => [...new Set(results.map(({ port }) => port))].sort()
/** A broker without a supervisor lacks the route that stops brokers. */
const isAbsent = ({ text }: Result) => /^40[45] .*(?:there is no route|METHOD_NOT_ALLOWED)/.test(text)

test('without security settings, all requests get through, and they read and change data on every port', async () => {
  const { target, probes } = await prepare({})
  const results = await sendAll(target, OPERATOR, probes, true)
  const ports = ['http', ...allPorts().map(({ name }) => name)].sort()
  const isLogin = ({ name }: Result) => name.endsWith('/login')
  expect(linesOf(results.filter(result => result.isRefused && !isLogin(result)))).toEqual([])
  expect(results.filter(isAbsent).length).toBeLessThanOrEqual(1)
  expect(portsOf(results.filter(({ hasRead }) => hasRead))).toEqual(ports)
  expect(portsOf(results.filter(({ hasChanged }) => hasChanged))).toEqual(ports)
  expect(results.find(({ name }) => name.endsWith('/UserAdd'))).toMatchObject({ hasChanged: true })
})

test.each(Object.entries(SECURITIES))(
  'with %s, a caller whom Kafka refuses gets nothing on any port',
  async (_, { settings, dynamic, callers, admitted }) => {
    const { target, probes } = await prepare(settings)
    if (dynamic) {
      expect(await target.as(CALLERS.stranger).fetch('kv', `GET /kv/v1/keys/${NAME}`)).toMatchObject({
        text: SECRET,
      })
      const client = await target.served.broker.clientFor(
        { user: 'admin', host: LOCAL },
        { clientId: 'test' },
      )
      const changes = Object.entries(dynamic).map(
        ([name, value]) => ({ name, operation: 'set', value }) as const,
      )
      expect(await alterConfigs(client, { type: 'broker', name: '1' }, changes)).toBeUndefined()
      await client.close()
      await expect.poll(() => target.as(CALLERS.stranger).askKafka(NAME)).toBe('refused')
    }
    for (const [caller, identity] of Object.entries<Identity>({ ...CALLERS, ...callers })) {
      const verdict = await target.as(identity).askKafka(NAME)
      expect(verdict === 'admitted', caller).toBe(admitted.includes(caller))
      if (verdict === 'admitted') {
        // The other ports need an access key or a place in an address list.
        const lists = probes.filter(({ name }) =>
          /GET \/(?:topics|subjects|volumes|kv\/v1\/keys\/:key)$/.test(name),
        )
        const results = await sendAll(target, identity, lists)
        expect(portsOf(results.filter(({ hasRead }) => hasRead)), caller).toEqual([
          'events',
          'http',
          ...(identity.token ? [] : ['kv']), // etcd's API has no OAuth
          'schemas',
        ])
        continue
      }
      const results = await sendAll(target, identity, probes)
      expect.soft(linesOf(results.filter(({ hasChanged }) => hasChanged)), `${caller} changes`).toEqual([])
      expect.soft(linesOf(results.filter(({ hasRead }) => hasRead)), `${caller} reads`).toEqual([])
      // A user without rights gets empty lists, as from Kafka.
      if (verdict === 'unauthorized') continue
      const served = results.filter(
        result =>
          !result.isRefused && !isAbsent(result) && !PUBLIC.some(pattern => pattern.test(result.name)),
      )
      expect.soft(linesOf(served), `${caller} is served`).toEqual([])
    }
  },
)

test('with loggerhead.console.enable=false, the HTTP port has only health and metrics, and says why', async () => {
  const { target, probes } = await prepare({ 'loggerhead.console.enable': 'false' })
  const results = await sendAll(
    target,
    CALLERS.stranger,
    probes.filter(({ port }) => port === 'http'),
  )
  expect(
    linesOf(results.filter(({ text }) => !/^404 .*loggerhead\.console\.enable=true/.test(text))),
  ).toEqual([])
  for (const path of ['/health/live', '/health/ready', '/livez', '/metrics'])
    expect((await target.as(CALLERS.stranger).fetch('http', `GET ${path}`)).status).toBe(200)
})

test('with loggerhead.console.read.only=true, nothing changes through the HTTP port', async () => {
  const { target, probes } = await prepare({ 'loggerhead.console.read.only': 'true' })
  const results = await sendAll(
    target,
    CALLERS.stranger,
    probes.filter(({ port }) => port === 'http'),
    true,
  )
  expect(linesOf(results.filter(({ hasChanged }) => hasChanged))).toEqual([])
  expect(results.find(({ name }) => name === 'http GET /volumes')).toMatchObject({ hasRead: true })
  const stranger = target.as(CALLERS.stranger)
  for (const line of [
    `DELETE /volumes/${NAME}?force=true`,
    `POST /files/${NAME}/configure`,
    'POST /certificates/rotate',
  ])
    expect((await stranger.fetch('http', line, { rules: [{ range: REMOTE }] })).text).toContain('READ_ONLY')
  expect((await stranger.fetch('events', `POST /events/v1/topics/${NAME}`, 'a')).status).toBe(200)
})
