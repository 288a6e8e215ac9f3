/**
 * Sends the same requests over HTTP to the key-value store and to etcd, and compares the answers.
 */
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../test/support/harness/process.ts'
import { answerOfPeer, expectAnswerOf } from '../support/peer-answers.ts'
import { type Kind, kinds, type Pair, pairMissing, startPair } from './pair.ts'

if (pairMissing) console.error(`SKIPPED the comparison with etcd: ${pairMissing}`)

describe.skipIf(pairMissing !== undefined)('the key-value store answers HTTP as etcd does', () => {
  let pair: Pair
  const urlOf = (kind: Kind) => `http://127.0.0.1:${pair.ports[kind]}`

  beforeAll(async () => {
    pair = await startPair({ isAlone: true, flags: ['--metrics', 'extensive'] })
    for (const url of kinds.map(urlOf))
      await until(`${url} to answer`, async () => (await fetch(`${url}/health`).catch(() => undefined))?.ok)
  }, 600_000)

  afterAll(() => pair?.stop())

  test.each(Object.entries(scripts))('%s', { timeout: 120_000 }, async (title, requests) => {
    const answersOf = async (kind: Kind) => {
      const answers: unknown[] = []
      for (const request of requests)
        answers.push({ request: nameOf(request), ...(await answerTo(urlOf(kind), request)) })
      return answers
    }
    await expectAnswerOf('etcd', title, answersOf)
  })

  test('metrics with a name of etcd have its type', async () => {
    const typesOf = async (url: string) => {
      const text = await (await fetch(`${url}/metrics`)).text()
      // An etcd without others has no metrics of peers.
      return Object.fromEntries(
        [...text.matchAll(/^# TYPE ((?:etcd|grpc)_(?!network_peer)\w+) (\w+)$/gm)].map(([, name, type]) => [
          name,
          type,
        ]),
      )
    }
    const ours = await typesOf(urlOf('loggerhead'))
    expect(Object.keys(ours).length).toBeGreaterThan(10)
    expect(await answerOfPeer('types of metrics', () => typesOf(urlOf('etcd')))).toMatchObject(ours)
  })
})

interface Request {
  /** Method and path. The method is POST if it is missing. */
  readonly to: string
  readonly body?: unknown
  /** Number of lines to read from an answer that does not end. */
  readonly lines?: number
}

/** Returns the beginning of a request, which names it when a test fails. */
const nameOf = ({ to, body }: Request) => `${to} ${JSON.stringify(body)}`.slice(0, 200)

async function answerTo(url: string, { to, body, lines }: Request) {
  const [path, method = 'POST'] = to.split(' ').reverse() as [string, string?]
  const leaving = new AbortController()
  const response = await fetch(`${url}${path}`, {
    method,
    body: body === undefined || typeof body === 'string' ? body : JSON.stringify(body),
    signal: leaving.signal,
  })
  const { status, headers } = response
  const answer = { status, type: headers.get('content-type'), allow: headers.get('allow') }
  if (lines === undefined) return { ...answer, body: comparable(await response.text()) }
  let text = ''
  for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
    text += part
    if (text.split('\n').length > lines) break
  }
  leaving.abort()
  return { ...answer, body: text.trim().split('\n').map(comparable) }
}

/** Returns a body without what differs between two clusters. */
function comparable(body: string): unknown {
  if (!/^\{.*\}\n?$/s.test(body)) return body
  const own = new Set(['cluster_id', 'member_id', 'raft_term', 'etcdserver', 'version', 'leader', 'raftTerm'])
  for (const name of ['dbSize', 'dbSizeInUse', 'raftIndex', 'raftAppliedIndex']) own.add(name)
  // Both explain invalid JSON in their own words.
  const isOwn = (name: string, value: unknown) =>
    own.has(name) || (name === 'message' && !/^(?:etcdserver:|Not Found|Method)/.test(String(value)))
  return body
    .trim()
    .replaceAll(/(memberID:\d+) +/g, '$1 ') // each build of etcd has another number of spaces
    .split('\n')
    .map(line =>
      JSON.parse(line, (name, value) => {
        if (name === 'errors') return value.sort() // etcd lists its alarms in any order
        return isOwn(name, value) ? typeof value : value
      }),
    )
}

const base64 = (text: string) => Buffer.from(text).toString('base64')
const a = base64('a')
const b = base64('b')
const lease = '7587862072907233033'

const [MIN, MAX] = ['-9223372036854775808', '9223372036854775807']
const EXTREMES = [MIN, '-1', '9007199254740993', MAX]
const put = { request_put: { key: b } }

/** All scripts use the same store one after another, so the revisions are compared, too. */
const scripts: Record<string, readonly Request[]> = {
  'health and version': [
    { to: 'GET /health' },
    { to: 'GET /health?serializable=true' },
    { to: 'POST /health' },
    { to: 'GET /version' },
    { to: 'DELETE /version' },
    { to: 'GET /missing' },
    { to: 'GET /livez' },
    { to: 'GET /livez?verbose' },
    { to: 'POST /livez' },
    { to: 'GET /readyz?exclude=serializable_read' },
    { to: 'GET /readyz/linearizable_read?verbose' },
    { to: 'GET /readyz/missing' },
  ],
  'puts, ranges and deletes': [
    { to: '/v3/maintenance/hashkv' },
    { to: '/v3/kv/put', body: { key: a, value: base64('1') } },
    { to: '/v3/kv/put', body: { key: a, value: base64('2'), prev_kv: true } },
    { to: '/v3/kv/put', body: { key: b, value: '', prevKv: true } },
    { to: '/v3/kv/range', body: { key: a } },
    { to: '/v3/kv/range', body: { key: 'AA==', range_end: 'AA==', limit: '1' } },
    { to: '/v3/kv/range', body: { key: 'AA', rangeEnd: 'AA', sort_order: 'DESCEND', sort_target: 'MOD' } },
    { to: '/v3/kv/range', body: { key: 'AA', rangeEnd: 'AA', sortOrder: 2, sortTarget: 3, keys_only: true } },
    { to: '/v3/kv/range', body: { key: a, revision: 2 } },
    { to: '/v3/kv/range', body: { key: a, revision: '99' } },
    { to: '/v3beta/kv/range', body: { key: a, count_only: true } },
    { to: '/v3/kv/deleterange', body: { key: b, prev_kv: true } },
    { to: '/v3/kv/deleterange', body: { key: b } },
  ],
  transactions: [
    {
      to: '/v3/kv/txn',
      body: {
        compare: [{ key: a, target: 'VALUE', result: 'EQUAL', value: base64('2') }],
        success: [
          { request_put: { key: b, value: base64('3') } },
          { requestRange: { key: b } },
          { request_txn: { success: [{ request_range: { key: b } }] } },
        ],
      },
    },
    {
      to: '/v3/kv/txn',
      body: {
        compare: [{ key: a, target: 'CREATE', result: 'GREATER', create_revision: '50' }],
        success: [{ request_put: { key: a } }],
        failure: [{ request_range: { key: a } }, { request_delete_range: { key: b } }],
      },
    },
    { to: '/v3/kv/txn', body: { success: [{ request_put: { key: a } }, { request_put: { key: a } }] } },
    { to: '/v3/kv/txn', body: {} },
  ],
  leases: [
    { to: '/v3/lease/grant', body: `{"TTL": 600, "ID": ${lease}}` },
    { to: '/v3/lease/grant', body: `{"TTL": 600, "ID": ${lease}}` },
    { to: '/v3/kv/put', body: { key: b, lease } },
    { to: '/v3/lease/keepalive', body: { ID: lease } },
    { to: '/v3/lease/keepalive', body: '{"ID": 5}\n{"ID": 6}' },
    { to: '/v3/lease/leases' },
    { to: '/v3/kv/lease/leases', body: {} },
    { to: '/v3/kv/lease/timetolive', body: { ID: 5 } },
    { to: '/v3/lease/revoke', body: { ID: lease } },
    { to: '/v3/kv/lease/revoke', body: { ID: lease } },
  ],
  watches: [
    { to: '/v3/watch', body: { create_request: { key: a, start_revision: 1 } }, lines: 2 },
    {
      to: '/v3/watch',
      body: { createRequest: { key: b, start_revision: '1', filters: ['NOPUT'] } },
      lines: 2,
    },
    {
      to: '/v3/watch',
      body: '{"create_request": {"key": "YQ==", "watch_id": 5}} {"create_request": {"key": "YQ==", "watch_id": 5}}',
      lines: 2,
    },
    {
      to: '/v3/watch',
      body: '{"create_request": {"key": "YQ==", "watch_id": 9223372036854775807, "start_revision": 9223372036854775807}}',
      lines: 1,
    },
  ],
  compaction: [
    { to: '/v3/kv/compaction', body: { revision: 0 } },
    { to: '/v3/kv/compaction', body: { revision: 3 } },
    { to: '/v3/kv/compaction', body: { revision: 3 } },
    { to: '/v3/kv/compaction', body: { revision: 999 } },
    { to: '/v3/kv/range', body: { key: a, revision: 2 } },
    { to: '/v3/watch', body: { create_request: { key: a, start_revision: 1 } }, lines: 2 },
  ],
  alarms: [
    { to: '/v3/maintenance/alarm', body: { action: 'ACTIVATE', memberID: 5, alarm: 'NOSPACE' } },
    { to: 'GET /health' },
    { to: 'GET /health?serializable=true&exclude=' },
    { to: 'GET /health?exclude=NOSPACE' },
    { to: 'GET /readyz' },
    { to: '/v3/maintenance/alarm', body: { action: 'ACTIVATE', memberID: 5, alarm: 'CORRUPT' } },
    { to: 'GET /health?exclude=NOSPACE' },
    { to: 'GET /health?exclude=CORRUPT&exclude=NOSPACE' },
    { to: 'GET /readyz/data_corruption' },
    { to: 'GET /readyz?exclude=data_corruption' },
    { to: 'GET /livez' },
    { to: '/v3/maintenance/status' },
    { to: '/v3/maintenance/alarm', body: { action: 'DEACTIVATE', memberID: 5, alarm: 'NOSPACE' } },
    { to: '/v3/maintenance/alarm', body: { action: 'DEACTIVATE', memberID: 5, alarm: 'CORRUPT' } },
    { to: 'GET /health' },
  ],
  'wrong requests': [
    { to: '/v3/kv/range' },
    { to: '/v3/kv/range', body: '{' },
    { to: '/v3/kv/range', body: '[]' },
    { to: '/v3/kv/range', body: 'null' },
    { to: '/v3/kv/range', body: `{"key": "${a}"} trailing` },
    { to: '/v3/kv/range', body: `{"key": "${a}",}` },
    { to: '/v3/kv/range', body: `{"key": "${a}", "key": "${a}"}` },
    { to: '/v3/kv/range', body: { key: 'not base64' } },
    { to: '/v3/kv/range', body: { key: 5 } },
    { to: '/v3/kv/range', body: { key: a, limit: 1.5 } },
    { to: '/v3/kv/range', body: { key: a, limit: '99999999999999999999' } },
    { to: '/v3/kv/range', body: { key: a, keys_only: 'true' } },
    { to: '/v3/kv/range', body: { key: a, sort_order: 77 } },
    { to: '/v3/kv/range', body: { key: a, sort_order: 'UNKNOWN', unknown: [{}], limit: null } },
    { to: '/v3/kv/range', body: `{"unknown": ${'['.repeat(50_000)}` },
    { to: '/v3/kv/put', body: { key: a, value: 'YWFh'.repeat(530_000) } },
    { to: '/v3/kv/range/', body: { key: a } },
    { to: 'GET /v3/kv/range' },
    { to: 'PUT /v3/kv/range', body: { key: a } },
    { to: '/v3/kv/missing', body: {} },
    { to: '/v3/missing', body: {} },
    { to: '/v3alpha/kv/range', body: { key: a } },
  ],
  'the other services': [
    { to: '/v3/lease/grant', body: { TTL: 600, ID: lease } },
    { to: '/v3/lock/lock', body: { name: a, lease } },
    { to: '/v3/lock/lock', body: { name: a, lease: 5 } },
    { to: '/v3/lock/unlock', body: { key: base64(`a/${BigInt(lease).toString(16)}`) } },
    { to: '/v3/lock/unlock' },
    { to: '/v3/election/leader', body: { name: b } },
    { to: '/v3/election/campaign', body: { name: b, lease, value: a } },
    { to: '/v3/election/leader', body: { name: b } },
    { to: '/v3/election/observe', body: { name: b }, lines: 1 },
    { to: '/v3/election/proclaim', body: { value: a } },
    { to: '/v3/maintenance/downgrade', body: { action: 'VALIDATE', version: 'x' } },
    { to: '/v3/maintenance/transfer-leadership', body: { targetID: 5 } },
    { to: '/v3/cluster/member/add', body: { peerURLs: ['x'] } },
    { to: '/v3/cluster/member/remove', body: { ID: 5 } },
    { to: '/v3/auth/status' },
    { to: '/v3/auth/user/get', body: { name: 'a' } },
  ],
  'integers of 64 bits in conditions': EXTREMES.flatMap(value =>
    Object.entries({
      VERSION: 'version',
      CREATE: 'create_revision',
      MOD: 'mod_revision',
      LEASE: 'lease',
    }).map(([target, field]) => {
      const compare = [{ key: a, target, result: 'LESS', [field]: value }]
      return {
        to: '/v3/kv/txn',
        body: { compare, success: [put], failure: [{ request_txn: { compare } }, put] },
      }
    }),
  ),
  'integers of 64 bits in ranges': [
    ...EXTREMES.flatMap(value =>
      ['limit', 'min_mod_revision', 'max_mod_revision', 'min_create_revision', 'max_create_revision'].map(
        field => ({
          to: '/v3/kv/txn',
          body: { success: [{ request_range: { key: a, [field]: value } }, put] },
        }),
      ),
    ),
    ...EXTREMES.map(revision => ({ to: '/v3/kv/range', body: { key: a, revision } })),
    ...EXTREMES.map(revision => ({ to: '/v3/kv/compaction', body: { revision } })),
    { to: '/v3/kv/txn', body: { success: [{ request_range: { key: a, revision: MAX } }, put] } },
    ...EXTREMES.map(revision => ({ to: '/v3/maintenance/hashkv', body: { revision } })),
    { to: '/v3/kv/range', body: `{"key": "${a}", "limit": 9.223372036854775807e18}` },
    { to: '/v3/kv/range', body: { key: a, limit: '9223372036854775808' } },
    { to: '/v3/kv/range', body: { key: a, sort_order: 2 ** 32 } },
  ],
  'integers of 64 bits as ids and times': [
    ...EXTREMES.flatMap(ID => [
      { to: '/v3/lease/grant', body: { ID, TTL: MAX } },
      { to: '/v3/lease/grant', body: { ID, TTL: '9000000000' } },
      { to: '/v3/lock/lock', body: { name: base64('lock'), lease: ID } },
      { to: '/v3/kv/range', body: { key: base64('lock/'), range_end: base64('lock0') } },
      { to: '/v3/lease/keepalive', body: { ID } },
      { to: '/v3/lease/revoke', body: { ID } },
      { to: '/v3/lease/timetolive', body: { ID } },
      { to: '/v3/election/proclaim', body: { leader: { name: b, key: b, rev: ID } } },
    ]),
    { to: '/v3/lease/grant', body: { ID: 9, TTL: MIN } },
    { to: '/v3/lease/revoke', body: { ID: 9 } },
    { to: '/v3/lease/grant', body: { ID: '9223372036854775808', TTL: 60 } },
    ...['ACTIVATE', 'GET', 'DEACTIVATE'].flatMap(action => [
      { to: '/v3/maintenance/alarm', body: { action, memberID: '18446744073709551615', alarm: 'NOSPACE' } },
      { to: '/v3/maintenance/status' },
    ]),
    { to: '/v3/cluster/member/remove', body: { ID: '18446744073709551615' } },
    { to: '/v3/cluster/member/remove', body: { ID: '-1' } },
  ],
}
