import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { begin, openWeb } from '../../../../test/support/clients/store-web.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../../test/support/harness/seeds.ts'
import type { HttpRequest } from '../../../base/http/http.ts'
import { AlarmType } from '../../../kv/machine/alarms.ts'
import { id64, string } from '../../../protocol/protobuf/protobuf-message.ts'
import { blockingUnary, streaming } from '../grpc/method.ts'
import { serveGateway } from './gateway.ts'

test('health, version and unknown paths do not start the store', async () => {
  const { ask, countOpened } = await openWeb()
  expect(await ask('GET /health')).toMatchObject({ status: 200, body: '{"health":"true","reason":""}' })
  expect((await ask('GET /version')).status).toBe(200)
  expect((await ask('GET /v3/kv/range')).status).toBe(501)
  expect((await ask('GET /missing?a=b')).status).toBe(404)
  expect(countOpened()).toBe(0)
})

test('an unused store is unhealthy if the cluster could not create it', async () => {
  const { ask } = await openWeb({ hasController: () => false })
  expect((await ask('GET /health')).body).toBe('{"health":"false","reason":"RAFT NO LEADER"}\n')
  expect((await ask('GET /health?serializable=true')).status).toBe(200)
})

test('a store without a leader is unhealthy, but can still be read on this broker', async () => {
  const { ask, lead } = await openWeb()
  await ask('PUT /kv/v1/keys/a', { body: '1' })
  lead(0)
  expect(await ask('GET /health')).toMatchObject({
    status: 503,
    body: '{"health":"false","reason":"RAFT NO LEADER"}\n',
  })
  expect((await ask('GET /health?serializable=true')).status).toBe(200)
  expect((await ask('GET /livez')).status).toBe(200)
  expect(await ask('GET /readyz')).toMatchObject({
    status: 503,
    body: expect.stringContaining('[+]serializable_read ok\n[-]linearizable_read failed: RAFT NO LEADER\n'),
  })
})

test('an alarm makes the store unhealthy, unless the request excludes it', async () => {
  const { ask, alarm } = await openWeb()
  await ask('PUT /kv/v1/keys/a', { body: '1' })
  await alarm(AlarmType.NO_SPACE)
  expect(await ask('GET /health')).toMatchObject({
    status: 503,
    body: '{"health":"false","reason":"ALARM NOSPACE"}\n',
  })
  expect((await ask('GET /health?serializable=true')).status).toBe(503)
  expect((await ask('GET /health?exclude=NOSPACE')).status).toBe(200)
  expect((await ask('GET /readyz')).status).toBe(200)
  await alarm(AlarmType.CORRUPT)
  expect((await ask('GET /health?exclude=NOSPACE')).body).toContain('ALARM CORRUPT')
  expect((await ask('GET /health?exclude=NOSPACE&exclude=CORRUPT')).status).toBe(200)
  expect(await ask('GET /readyz/data_corruption')).toMatchObject({
    status: 503,
    body: '[-]data_corruption failed: alarm activated: CORRUPT\n\n',
  })
  expect((await ask('GET /readyz?exclude=data_corruption')).status).toBe(200)
  expect((await ask('GET /livez')).status).toBe(200)
})

test('a key has any bytes, and its value is the body', async () => {
  const { ask } = await openWeb()
  const value = Buffer.of(0, 255, 10)
  expect(await ask('PUT /kv/v1/keys/a/b%20%FF', { body: value })).toMatchObject({ status: 201, etag: '"2"' })
  expect((await ask('GET /kv/v1/keys/a/b%20%FF')).answer.body).toEqual(value)
  expect(await ask('PUT /kv/v1/keys/a/b%20%FF')).toMatchObject({ status: 204, etag: '"3"' })
  expect(await ask('GET /kv/v1/keys/a/b%20%FF?revision=2')).toMatchObject({ status: 200, etag: '"2"' })
  expect((await ask('DELETE /kv/v1/keys/a/b%20%FF')).status).toBe(204)
  expect((await ask('DELETE /kv/v1/keys/a/b%20%FF')).status).toBe(404)
  expect((await ask('GET /kv/v1/keys/a/b%20%FF')).status).toBe(404)
})

test('conditions compare the revision, and a refusal has the current one', async () => {
  const { ask } = await openWeb()
  const put = (headers: Record<string, string>) => ask('PUT /kv/v1/keys/a', { headers, body: '1' })
  expect(await put({ 'if-match': '"2"' })).toMatchObject({ status: 412, etag: undefined })
  expect((await put({ 'if-match': '*' })).status).toBe(412)
  expect(await put({ 'if-none-match': '*' })).toMatchObject({ status: 201, etag: '"2"' })
  expect(await put({ 'if-none-match': '*' })).toMatchObject({
    status: 412,
    etag: '"2"',
    body: '{"message":"the key already exists"}',
  })
  expect(await put({ 'if-match': '"2"' })).toMatchObject({ status: 204, etag: '"3"' })
  expect(await put({ 'if-match': '2' })).toMatchObject({ status: 412, etag: '"3"' })
  expect((await put({ 'if-match': '"2", "3"' })).status).toBe(400)
  expect((await ask('GET /kv/v1/keys/a', { headers: { 'if-none-match': '"3"' } })).status).toBe(304)
  expect((await ask('DELETE /kv/v1/keys/a', { headers: { 'if-match': '"2"' } })).status).toBe(412)
  expect((await ask('DELETE /kv/v1/keys/a', { headers: { 'if-match': '"3"' } })).status).toBe(204)
})

test('the lease of a key is named as the gateway or as etcdctl has named it', async () => {
  const { ask } = await openWeb()
  await ask('POST /v3/lease/grant', { body: '{"TTL":60,"ID":"255"}' })
  const put = async (lease: string) => (await ask(`PUT /kv/v1/keys/a?lease=${lease}`)).status
  expect([await put('255'), await put('0xff'), await put('00000000000000ff')]).toEqual([201, 204, 400])
  expect([await put('0x7fffffffffffffff'), await put('9223372036854775808')]).toEqual([404, 400])
  await ask('POST /v3/lease/grant', { body: '{"TTL":60,"ID":"-5"}' })
  for (const id of ['-5', '0x-000000000000005', '0xfffffffffffffffb'])
    expect((await ask(`PUT /kv/v1/keys/b?lease=${id}`)).status).toBeLessThan(300)
  await ask('POST /v3/lease/revoke', { body: '{"ID":"255"}' })
  expect((await ask('GET /kv/v1/keys/a')).status).toBe(404)
})

test('the largest integer of 64 bits is larger than all revisions and limits, also in the log', async () => {
  const { ask } = await openWeb()
  const max = '9223372036854775807'
  await ask('PUT /kv/v1/keys/a')
  const post = async (path: string, body: object) =>
    JSON.parse((await ask(`POST /v3/kv/${path}`, { body: JSON.stringify(body) })).body)
  const compare = [{ key: 'YQ==', target: 'MOD', result: 'LESS', mod_revision: max }]
  const success = [
    { request_put: { key: 'Yg==' } },
    { request_range: { key: 'YQ==', max_mod_revision: max } },
  ]
  expect(await post('txn', { compare, success })).toMatchObject({
    succeeded: true,
    responses: [{}, { response_range: { kvs: [{ key: 'YQ==' }] } }],
  })
  expect((await post('compaction', { revision: max })).message).toContain('future revision')
  expect((await ask(`GET /kv/v1/keys?limit=${max}`)).status).toBe(200)
  expect((await ask(`GET /kv/v1/keys/a?revision=${max}`)).body).toContain('future revision')
  expect((await ask('PUT /kv/v1/keys/a', { headers: { 'if-match': max } })).status).toBe(412)
})

test('a request with a misspelt parameter is refused, and changes nothing', async () => {
  const { ask } = await openWeb()
  const refused = await ask('PUT /kv/v1/keys/a?transacton=1', { body: '1' })
  expect(refused).toMatchObject({
    status: 400,
    body: expect.stringContaining('transacton is not a known parameter'),
  })
  expect((await ask('GET /kv/v1/keys/a')).status).toBe(404)
})

test('headers choose how fresh a read is, and let a write be sent again', async () => {
  const { ask } = await openWeb()
  await ask('PUT /kv/v1/keys/a', { body: '1' })
  expect((await ask('GET /kv/v1/keys/a', { headers: { 'read-level': 'log' } })).body).toBe('1')
  expect((await ask('GET /kv/v1/keys/a', { headers: { 'read-level': 'odd' } })).status).toBe(400)
  const retried = { headers: { 'client-id': '5', sequence: '1' }, body: '2' }
  expect((await ask('PUT /kv/v1/keys/a', retried)).status).toBe(404) // the session is a lease, which is missing
})

test('lists the keys with a prefix in pages', async () => {
  const { ask } = await openWeb()
  for (const key of ['a', 'b/1', 'b/2', 'b/%FF', 'c']) await ask(`PUT /kv/v1/keys/${key}`, { body: key })
  const list = async (query: string) => JSON.parse((await ask(`GET /kv/v1/keys?${query}`)).body)
  expect(await list('prefix=b/&limit=2')).toEqual({
    revision: 6,
    more: true,
    keys: [
      { key: 'b/1', value: 'b/1', revision: 3 },
      { key: 'b/2', value: 'b/2', revision: 4 },
    ],
  })
  expect(await list('prefix=b/&after=b/2')).toEqual({
    revision: 6,
    more: false,
    keys: [{ key_base64: Buffer.from('b/\xff', 'latin1').toString('base64'), value: 'b/%FF', revision: 5 }],
  })
  expect((await list('')).keys).toHaveLength(5)
  expect((await list('revision=3')).keys).toHaveLength(2)
  expect((await ask('GET /kv/v1/keys?limit=-1')).status).toBe(400)
  expect((await ask('DELETE /kv/v1/keys')).status).toBe(405)
})

test('a client can wait for the next change of a key', async () => {
  const { ask, clock } = await openWeb()
  await ask('PUT /kv/v1/keys/a', { body: '1' })
  const next = ask('GET /kv/v1/keys/a?wait=2')
  await ask('PUT /kv/v1/keys/b', { body: 'other' })
  await ask('PUT /kv/v1/keys/a', { body: '2' })
  expect(await next).toMatchObject({ status: 200, body: '2', etag: '"4"' })
  expect(await ask('GET /kv/v1/keys/a?wait=1')).toMatchObject({ body: '1', etag: '"2"' })
  const inVain = ask('GET /kv/v1/keys/a?wait=')
  await clock.advance(60_000)
  expect((await inVain).status).toBe(304)
})

test('sends a client to the leader if it asks for that', async () => {
  const { ask, lead } = await openWeb()
  lead(2)
  const { status, answer } = await ask('GET /kv/v1/keys/a?redirect=true')
  expect(status).toBe(307)
  expect(answer.headers).toEqual({ location: 'http://broker-2:2379/kv/v1/keys/a?redirect=true' })
  lead(1)
  expect((await ask('GET /kv/v1/keys/a?redirect=true')).status).toBe(404)
})

test('a transaction reads one revision and its own writes, and commits them together', async () => {
  const web = await openWeb()
  const { ask } = web
  for (const key of ['a', 'b', 'c']) await ask(`PUT /kv/v1/keys/${key}`, { body: 'old' })
  const id = await begin(web)
  await ask('PUT /kv/v1/keys/other', { body: 'later' })
  await ask(`PUT /kv/v1/keys/aa?transaction=${id}`, { body: 'new' })
  await ask(`DELETE /kv/v1/keys/b?transaction=${id}`)
  const list = async (query: string) => {
    const { keys } = JSON.parse((await ask(`GET /kv/v1/keys?transaction=${id}&${query}`)).body)
    return keys.map(({ key, value }: { key: string; value: string }) => `${key}=${value}`)
  }
  expect(await list('limit=2')).toEqual(['a=old', 'aa=new'])
  expect(await list('after=aa')).toEqual(['c=old'])
  expect(await ask(`GET /kv/v1/keys/aa?transaction=${id}`)).toMatchObject({ body: 'new', etag: undefined })
  expect((await ask(`GET /kv/v1/keys/b?transaction=${id}`)).status).toBe(404)
  expect((await ask('GET /kv/v1/keys/b')).status).toBe(200)
  // The list until its end would have had `other`, which is new.
  expect(await ask(`POST /kv/v1/transactions/${id}/commit`)).toMatchObject({ status: 409 })
  expect((await ask('GET /kv/v1/keys/aa')).status).toBe(404)
})

test.each([
  ['a key that was read', 'GET /kv/v1/keys/a', 'PUT /kv/v1/keys/a', 409],
  ['a key that was missing', 'GET /kv/v1/keys/new', 'PUT /kv/v1/keys/new', 409],
  ['a new key in a list', 'GET /kv/v1/keys?prefix=a', 'PUT /kv/v1/keys/a2', 409],
  ['a key of a list that is gone', 'GET /kv/v1/keys?prefix=a', 'DELETE /kv/v1/keys/a', 409],
  ['a key that was not read', 'GET /kv/v1/keys?prefix=a', 'PUT /kv/v1/keys/b', 200],
])('a commit notices a change of %s: %s, %s', async (_, read, change, status) => {
  const web = await openWeb()
  const { ask } = web
  await ask('PUT /kv/v1/keys/a', { body: '1' })
  const id = await begin(web)
  await ask(`${read}${read.includes('?') ? '&' : '?'}transaction=${id}`)
  await ask(`PUT /kv/v1/keys/written?transaction=${id}`, { body: '1' })
  await ask(change, { body: '2' })
  expect((await ask(`POST /kv/v1/transactions/${id}/commit`)).status).toBe(status)
  expect((await ask('GET /kv/v1/keys/written')).status).toBe(status === 200 ? 200 : 404)
})

test('a commit notices a change of a key, whatever its name is and whatever was listed', async () => {
  const web = await openWeb()
  const { ask } = web
  const id = await begin(web)
  const key = '61-62-' // the range from `a` to `b`, in hexadecimal digits
  await ask(`GET /kv/v1/keys/${key}?transaction=${id}`)
  await ask(`GET /kv/v1/keys?prefix=a&transaction=${id}`)
  await ask(`PUT /kv/v1/keys/${key}`)
  expect((await ask(`POST /kv/v1/transactions/${id}/commit`)).status).toBe(409)
})

test('a key that a transaction puts with a lease ends with the lease', async () => {
  const web = await openWeb()
  const { ask } = web
  await ask('POST /v3/lease/grant', { body: '{"TTL":60,"ID":"255"}' })
  const id = await begin(web)
  expect((await ask(`PUT /kv/v1/keys/a?transaction=${id}&lease=0xff`, { body: '1' })).status).toBe(204)
  expect((await ask(`PUT /kv/v1/keys/b?transaction=${id}&lease=ff`)).status).toBe(400)
  expect((await ask(`POST /kv/v1/transactions/${id}/commit`)).status).toBe(200)
  expect((await ask('GET /kv/v1/keys/a')).body).toBe('1')
  await ask('POST /v3/lease/revoke', { body: '{"ID":"255"}' })
  expect((await ask('GET /kv/v1/keys/a')).status).toBe(404)
})

test('transactions end when they are rolled back or idle, and their number is limited', async () => {
  const web = await openWeb()
  const { ask, clock } = web
  const [first, second] = [await begin(web), await begin(web)]
  expect((await ask('POST /kv/v1/transactions')).status).toBe(429)
  expect((await ask(`DELETE /kv/v1/transactions/${first}`)).status).toBe(204)
  expect((await ask(`DELETE /kv/v1/transactions/${first}`)).status).toBe(404)
  await clock.advance(900)
  expect((await ask(`PUT /kv/v1/keys/a?transaction=${second}`)).status).toBe(204)
  await clock.advance(900)
  expect((await ask(`PUT /kv/v1/keys/a?transaction=${second}`)).status).toBe(204)
  await clock.advance(1_000)
  expect((await ask(`PUT /kv/v1/keys/a?transaction=${second}`)).status).toBe(404)
  expect((await ask('POST /kv/v1/transactions')).status).toBe(201)
})

test('if clients log in, one user can begin half of all transactions', async () => {
  const { ask, accounts, limits } = await openWeb({ transactions: 4 })
  const credentials = await accounts.credentialsOf('pw')
  for (const name of ['alice', 'bob']) accounts.decide({ addUser: { name, credentials } })
  accounts.needsLogin = true
  accounts.sharesKeys = true
  const begin = async (user: string) => {
    const authorization = `Basic ${Buffer.from(`${user}:pw`).toString('base64')}`
    return (await ask('POST /kv/v1/transactions', { headers: { authorization } })).status
  }
  const statuses = []
  for (const user of ['alice', 'alice', 'alice', 'bob', 'bob', 'bob']) statuses.push(await begin(user))
  expect(statuses).toEqual([201, 201, 429, 201, 201, 429])
  expect(limits.hitsOf('transactions')).toBe(2)
})

test('a transaction cannot become too large', async () => {
  const web = await openWeb()
  const { ask } = web
  const id = await begin(web)
  const put = (key: string, bytes: number) =>
    ask(`PUT /kv/v1/keys/${key}?transaction=${id}`, { body: Buffer.alloc(bytes) })
  expect((await put('a', 1_000_000)).status).toBe(204)
  expect((await put('b', 1_000_000)).body).toContain('request is too large')
  expect((await put('a', 10)).status).toBe(204)
  for (let i = 1; i < 128; i++) expect((await put(`key-${i}`, 1)).status).toBe(204)
  expect((await put('one-more', 1)).body).toContain('too many operations')
})

test('the keys that a transaction has read count as its size, too', async () => {
  const web = await openWeb()
  const id = await begin(web)
  const list = (i: number) => web.ask(`GET /kv/v1/keys?transaction=${id}&prefix=${i}${'x'.repeat(15_000)}`)
  for (let i = 0; i < 52; i++) expect((await list(i)).status).toBe(200)
  expect((await list(52)).body).toContain('request is too large')
  expect((await list(0)).status).toBe(200)
})

test('all transactions together keep a limited number of bytes, also if they read at the same time', {
  tags: 'system',
}, async () => {
  const web = await openWeb({ transactions: 100 })
  const { ask, clock } = web
  const body = Buffer.alloc(1_500_000)
  for (let i = 0; i < 44; i++) await ask(`PUT /kv/v1/keys/a?transaction=${await begin(web)}`, { body })
  // There is room for 36 keys of this length.
  const get = async (id: string) =>
    (await ask(`GET /kv/v1/keys/${'x'.repeat(30_000)}?transaction=${id}`)).status
  const ids: string[] = []
  for (let i = 0; i < 40; i++) ids.push(await begin(web))
  const statuses = await Promise.all(ids.map(get))
  expect(statuses.filter(status => status === 429)).toHaveLength(4)
  await clock.advance(1_000)
  expect(await get(await begin(web))).toBe(404)
})

test('the gateway ends a stream with its error, or answers with the error if nothing was sent', async () => {
  const Message = { id: id64(1, { name: 'ID' }), text: string(2) }
  const services = {
    'etcdserverpb.Lease': {
      LeaseKeepAlive: streaming(Message, Message, async ({ requests, send }) => {
        for await (const { id } of requests) {
          if (id === 0n) throw Object.assign(new Error('no id'), { code: 5 })
          await send({ id })
        }
      }),
    },
    'v3lockpb.Lock': {
      Lock: blockingUnary(Message, Message, async () => ({ text: 'mine' })),
    },
  }
  const { ask } = await openWeb({}, services)
  expect(await ask('POST /v3/lease/keepalive', { body: '{"ID":"5"} {}' })).toMatchObject({
    status: 200,
    body: '{"result":{"ID":"5"}}\n{"error":{"code":5,"message":"no id"}}\n',
  })
  expect(await ask('POST /v3/lease/keepalive', { body: '{}' })).toMatchObject({
    status: 404,
    body: '{"error":{"code":5,"message":"no id"}}',
  })
  expect(await ask('POST /v3/lock/lock', { body: '{}' })).toMatchObject({
    status: 200,
    body: '{"text":"mine"}',
  })
  expect((await ask('POST /v3/lock/unlock', { body: '{}' })).status).toBe(501)
})

test('the gateway passes on no more messages of a stream when its client has gone', async () => {
  const Message = { id: id64(1, { name: 'ID' }) }
  const gone = new AbortController()
  let taken = 0
  const LeaseKeepAlive = streaming(Message, Message, async ({ requests }) => {
    for await (const _ of requests) if (++taken === 3) gone.abort()
  })
  const request = { method: 'POST', body: Buffer.from('{}'.repeat(1_000)), signal: gone.signal }
  await serveGateway('/v3/lease/keepalive', request as HttpRequest<Buffer>, async () => ({
    'etcdserverpb.Lease': { LeaseKeepAlive },
  }))
  expect(taken).toBe(3)
})

test('the gateway lets a procedure mark the connection of its heartbeats', async () => {
  let hasPriority = false
  const LeaseKeepAlive = streaming({}, {}, async ({ prioritize }) => prioritize?.())
  const prioritize = () => {
    hasPriority = true
  }
  const request = {
    method: 'POST',
    body: Buffer.from('{}'),
    signal: new AbortController().signal,
    prioritize,
  }
  await serveGateway('/v3/lease/keepalive', request as HttpRequest<Buffer>, async () => ({
    'etcdserverpb.Lease': { LeaseKeepAlive },
  }))
  expect(hasPriority).toBe(true)
})

test('the gateway refuses a stream with a large body, which it would keep for as long as it lasts', async () => {
  const { ask } = await openWeb()
  const keepAlive = (bytes: number) => ask('POST /v3/lease/keepalive', { body: ' '.repeat(bytes) })
  expect((await keepAlive(128 << 10)).status).toBe(200)
  expect((await keepAlive((128 << 10) + 1)).body).toContain('request is too large')
})

test('the gateway answers hostile requests, and the store goes on', async () => {
  const { ask } = await openWeb()
  const nested = (levels: number) =>
    `${'{"success":[{"request_txn":'.repeat(levels)}{}${'}]}'.repeat(levels)}`
  expect((await ask('POST /v3/kv/txn', { body: nested(100) })).status).toBe(200)
  expect((await ask('POST /v3/kv/txn', { body: nested(330) })).status).toBe(400)
  expect((await ask('POST /v3/kv/txn', { body: nested(50_000) })).status).toBe(400)
  expect((await ask('POST /v3/kv/range', { body: Buffer.of(0x22, 0xff, 0x22) })).status).toBe(400)
  await fc.assert(
    fc.asyncProperty(
      fc.constantFrom('range', 'put', 'deleterange', 'txn', 'compaction'),
      fc.dictionary(
        fc.constantFrom('key', 'value', 'revision', 'limit', 'compare', 'success', 'sort_order', 'lease'),
        fc.oneof(fc.jsonValue({ maxDepth: 2 }), fc.constantFrom('YQ==', 'Yg==', -1, 2 ** 53, '9'.repeat(19))),
      ),
      async (path, message) => {
        const { status, body } = await ask(`POST /v3/kv/${path}`, { body: JSON.stringify(message) })
        expect([200, 400, 404]).toContain(status)
        expect(() => JSON.parse(body)).not.toThrow()
      },
    ),
    { seed, numRuns: 300 },
  )
  expect((await ask('PUT /kv/v1/keys/a', { body: '1' })).status).toBeLessThan(300)
})

test('transactions at the same time are as if one followed the other', async () => {
  const web = await openWeb({ transactions: 100 })
  const { ask } = web
  const accounts = ['a', 'b', 'c', 'd']
  for (const account of accounts) await ask(`PUT /kv/v1/keys/${account}`, { body: '100' })
  const random = new SeededRandom(7)
  const sumOf = async (query: string) => {
    const { keys } = JSON.parse((await ask(`GET /kv/v1/keys?${query}`)).body)
    return keys.reduce((sum: number, { value }: { value: string }) => sum + Number(value), 0)
  }
  const outcomes: number[] = []
  const transfer = async () => {
    for (let i = 0; i < 30; i++) {
      const id = await begin(web)
      const [from, to] = [random.below(4), random.below(4)].map(one => `${accounts[one]}?transaction=${id}`)
      for (const [account, change] of [[from, -1] as const, [to, 1] as const]) {
        const { body } = await ask(`GET /kv/v1/keys/${account}`)
        await ask(`PUT /kv/v1/keys/${account}`, { body: String(Number(body) + change) })
      }
      if (random.below(4) === 0) expect(await sumOf(`transaction=${id}`)).toBe(400)
      outcomes.push((await ask(`POST /kv/v1/transactions/${id}/commit`)).status)
    }
  }
  let isDone = false
  const transfers = Promise.all([transfer(), transfer(), transfer()]).finally(() => (isDone = true))
  // A client that does not come back for its turn at a key holds up the others for a moment.
  while (!isDone) await web.clock.advance(1)
  await transfers
  expect(await sumOf('')).toBe(400)
  expect(new Set(outcomes)).toEqual(new Set([200, 409]))
})

test('a client of plain keys logs in with its password, and has the rights of its roles', async () => {
  const { ask, accounts, clock } = await openWeb()
  const credentials = await accounts.credentialsOf('pw')
  for (const name of ['alice', 'root']) accounts.decide({ addUser: { name, credentials } })
  accounts.superUsers.add('root')
  accounts.decide({ addRole: { name: 'r' } })
  const [key, rangeEnd] = [Buffer.from('a'), Buffer.from('c')]
  accounts.decide({ grantPermission: { role: 'r', kind: 0, key, rangeEnd } })
  accounts.decide({ grantPermission: { role: 'r', kind: 1, key: Buffer.from('b') } })
  accounts.decide({ grantRole: { user: 'alice', role: 'r' } })
  accounts.needsLogin = true
  const loginOf = (user: string) => ({
    authorization: `Basic ${Buffer.from(`${user}:pw`).toString('base64')}`,
  })
  const login = loginOf('alice')
  const statusOf = async (line: string, headers: Record<string, string> = login) =>
    (await ask(line, { headers })).status
  const stranger = await ask('GET /kv/v1/keys/a')
  expect([stranger.status, stranger.answer.headers?.['www-authenticate']]).toEqual([
    401,
    'Basic realm="loggerhead"',
  ])
  expect(await statusOf('GET /kv/v1/keys/a', { authorization: 'Bearer x' })).toBe(401)
  expect(await statusOf('PUT /kv/v1/keys/b')).toBe(201)
  expect(await statusOf('GET /kv/v1/keys/b')).toBe(200)
  expect(await statusOf('GET /kv/v1/keys?prefix=a')).toBe(200)
  for (const line of [
    'GET /kv/v1/keys',
    'GET /kv/v1/keys/c?wait',
    'PUT /kv/v1/keys/a',
    'DELETE /kv/v1/keys/a',
  ])
    expect(await statusOf(line), line).toBe(403)
  const { body } = await ask('POST /kv/v1/transactions', { headers: login })
  const { id } = JSON.parse(body) as { id: string }
  expect(await statusOf(`PUT /kv/v1/keys/a?transaction=${id}`)).toBe(403)
  expect(await statusOf(`PUT /kv/v1/keys/b?transaction=${id}`)).toBe(204)
  const next = statusOf('GET /kv/v1/keys/b?wait')
  await clock.settle()
  accounts.decide({ revokeRole: { user: 'alice', role: 'r' } })
  expect(await statusOf(`POST /kv/v1/transactions/${id}/commit`)).toBe(403)
  expect(await statusOf('PUT /kv/v1/keys/b', loginOf('root'))).toBe(204)
  expect(await next).toBe(403)
})
