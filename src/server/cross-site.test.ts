import { expect, test } from 'vitest'
import type { HttpRequest } from '../base/http/http.ts'
import type { Port } from '../services/port.ts'
import { loadConfig } from '../settings/load.ts'
import { hostNamesOf, refuseCrossSite } from './cross-site.ts'

type Texts = Record<string, string>

const PORT: Port = {
  ...{ name: 'kv', title: '', setting: '', endpoints: [] },
  advertised: [{ scheme: 'http', host: 'KV.example.com', port: 80 }],
}

const HEALTH = JSON.stringify({ status: 'ready', checks: [{ reason: 'payroll-0 has no leader' }] })

function ask(
  headers: Texts,
  {
    url = '/kv/v1/keys/a',
    settings = {} as Texts,
    needsLogin = false,
    checksScraperPasswords = false,
    method = 'GET',
    allowed = [] as string[],
  } = {},
) {
  const answer = async () => ({ status: 200, headers: { etag: '"2"' }, body: HEALTH })
  const guarded = refuseCrossSite(answer, {
    hostNames: hostNamesOf(loadConfig({ overrides: settings }), [PORT]),
    needsLogin: async () => needsLogin,
    checksScraperPasswords,
    isMonitoringPath: path => !path.startsWith('/kv/'),
    origins: { setting: 'loggerhead.events.allowed.origins', allowed },
  })
  return guarded({ method, url, header: name => headers[name] } as HttpRequest)
}
const statusOf = async (...request: Parameters<typeof ask>) => (await ask(...request)).status

test.each<[string, Texts, number]>([
  ['the page of another site', { origin: 'https://example.com' }, 403],
  ['a page without an origin', { origin: 'null' }, 403],
  ['a script element of another site', { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'script' }, 403],
  ['a link on another site', { 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }, 403],
  ['a page on another port', { 'sec-fetch-site': 'same-site' }, 403],
  ['its own page', { origin: 'http://localhost:2379' }, 200],
  ['its own page behind a proxy', { origin: 'https://kv.example', 'sec-fetch-site': 'same-origin' }, 200],
  ['a user who types the address', { 'sec-fetch-site': 'none' }, 200],
])('%s gets the right status: %o, %i', async (_, headers, status) => {
  expect(await statusOf({ host: 'localhost:2379', ...headers })).toBe(status)
})

test('no answer can be loaded as a script or an image of another site', async () => {
  const forbidding = { 'x-content-type-options': 'nosniff', 'cross-origin-resource-policy': 'same-origin' }
  expect((await ask({})).headers).toEqual({ etag: '"2"', ...forbidding })
  expect((await ask({ host: 'a.example' })).headers).toMatchObject(forbidding)
})

test.each([
  ...['127.0.0.1:2379', '10.0.0.1', '[::1]:2379', '[::ffff:10.0.0.1]', 'kafka:2379', 'localhost.', ''],
  ...['kv.default.svc:2379', 'kv-0.kv.default.svc.cluster.local.:2379', 'host.docker.internal:2379'],
])('no web site can have the name "%s", so it is served', async host => {
  expect(await statusOf({ host })).toBe(200)
})

test.each([
  ...['a.example:2379', 'A.example.', '127.0.0.1.example', 'svc.example', 'mycluster.local'],
  'xn--a.example', // no URL can have this name, but some browsers send it
])('a web site can have the name %s, so it is refused with a remedy', async host => {
  expect(await ask({ host, 'sec-fetch-site': 'same-origin' })).toMatchObject({
    status: 403,
    body: expect.stringContaining('add the name to loggerhead.http.allowed.hosts'),
  })
  expect(await statusOf({ ':authority': host, host: 'localhost' })).toBe(403)
})

test('the names in the settings are served', async () => {
  const settings = {
    'loggerhead.http.allowed.hosts': 'a.example, *.b.example',
  }
  const hosts = ['kv.example.com', 'a.example:1', 'x.b.example', 'x.a.example', 'xb.example']
  const statuses = await Promise.all(hosts.map(host => statusOf({ host }, { settings })))
  expect(statuses).toEqual([200, 200, 200, 403, 403])
  expect(await statusOf({ host: 'c.example' }, { settings: { 'loggerhead.http.allowed.hosts': '*' } })).toBe(
    200,
  )
})

test('if clients log in, any name is served, but no page of another site', async () => {
  expect(await statusOf({ host: 'a.example' }, { needsLogin: true })).toBe(200)
  expect(await statusOf({ 'sec-fetch-site': 'cross-site' }, { needsLogin: true })).toBe(403)
})

test.each(['/health', '/health/ready', '/livez?verbose', '/readyz/non_learner'])(
  '%s is served under any name, and another site can link to it but not load it',
  async url => {
    const from = (dest: string) => ({ 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': dest })
    expect(await statusOf({ host: 'a.example' }, { url })).toBe(200)
    expect([await statusOf(from('document'), { url }), await statusOf(from('image'), { url })]).toEqual([
      200, 403,
    ])
    expect(await statusOf({ host: 'a.example' }, { url: `/kv/v1/keys${url}` })).toBe(403)
  },
)

test('a probe under a foreign name gets the status without the reasons, and one by address gets both', async () => {
  const bodyFor = async (host: string) => (await ask({ host }, { url: '/health/ready' })).body
  expect([await bodyFor('a.example'), await bodyFor('10.0.0.1:9644')]).toEqual([
    '{"status":"ready"}\n',
    HEALTH,
  ])
})

test('metrics are served under a foreign name only with a password that is checked', async () => {
  const scrape = (headers: Texts, checksScraperPasswords = false) =>
    statusOf({ host: 'a.example', ...headers }, { url: '/metrics', needsLogin: true, checksScraperPasswords })
  const login = { authorization: `Basic ${btoa('ann:secret')}` }
  // In Firefox, a page can send these.
  expect(await scrape({ 'user-agent': 'Prometheus/3', 'accept-language': '*' })).toBe(403)
  expect([await scrape(login), await scrape({}, true), await scrape(login, true)]).toEqual([403, 403, 200])
  for (const host of ['kafka-1:9644', '10.0.0.1:9644', 'kafka-1.kafka-pods.data.svc.cluster.local:9644'])
    expect(await scrape({ host })).toBe(200)
})

test.each<Texts>([{ 'user-agent': 'Mozilla/5.0' }, { 'user-agent': 'Prometheus', 'accept-language': '' }])(
  'a browser with %o gets no metrics under a foreign name, and no keys where it would not tell its site',
  async browser => {
    const to = (host: string, url: string, needsLogin = false) =>
      statusOf({ ...browser, host }, { url, needsLogin })
    expect([await to('a.example', '/metrics', true), await to('localhost', '/metrics')]).toEqual([403, 200])
    for (const host of ['0.0.0.0:2379', '[::]', '[::ffff:7f00:1]:2379'])
      expect(await to(host, '/kv/v1/keys')).toBe(403)
    expect(await statusOf({ host: '0.0.0.0:2379', 'accept-language': '*' })).toBe(200)
  },
)

test.each(['kv.example.com:2379', 'http://kv.example.com'])(
  'the name %s could never match, and is refused',
  name => {
    expect(() => loadConfig({ overrides: { 'loggerhead.http.allowed.hosts': name } })).toThrow(
      'without scheme or port',
    )
  },
)

const SHOP = { origin: 'https://shop.example', 'sec-fetch-site': 'cross-site' }

test('the page of an allowed origin may read responses, and a similar origin gets the remedy', async () => {
  const allowed = [SHOP.origin]
  expect((await ask(SHOP, { allowed })).headers).toMatchObject({
    etag: '"2"',
    'access-control-allow-origin': SHOP.origin,
    vary: 'origin',
  })
  for (const origin of [
    'http://shop.example',
    'https://shop.example:444',
    'https://shop.example.org',
    'null',
  ]) {
    const { status, headers, body } = await ask({ ...SHOP, origin }, { allowed })
    expect([status, headers?.['access-control-allow-origin']]).toEqual([403, undefined])
    expect(body).toContain('loggerhead.events.allowed.origins')
  }
})

test('a preflight request needs no login, and may name any headers', async () => {
  const asking = { ...SHOP, 'access-control-request-headers': 'authorization,ce-id' }
  expect(await ask(asking, { method: 'OPTIONS', allowed: [SHOP.origin], needsLogin: true })).toMatchObject({
    status: 204,
    headers: { 'access-control-allow-headers': 'authorization, ce-id' },
  })
  expect(await statusOf(asking, { method: 'OPTIONS' })).toBe(403)
})

test('if every origin is allowed, browsers add no credentials, and the name is still checked', async () => {
  const { headers } = await ask(SHOP, { allowed: ['*'] })
  expect(headers).toMatchObject({ 'access-control-allow-origin': '*' })
  expect(headers).not.toHaveProperty('access-control-allow-credentials')
  expect(await statusOf({ ...SHOP, host: 'a.example' }, { allowed: ['*'] })).toBe(403)
})
