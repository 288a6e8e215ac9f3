/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { hitsOf } from '../../../../test/support/checkers/limit-hits.ts'
import { type BusClient, BusFixture } from '../../../../test/support/fixtures/bus-fixture.ts'
import type { ConsoleFixtureOptions } from '../../../../test/support/fixtures/console-fixture.ts'
import { basicLogin } from '../../../../test/support/fixtures/console-users.ts'
import { silentLogger } from '../../../base/logger.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import { OffsetSpec, requireOffsets } from '../../../client/offsets.ts'
import { PartitionFetcher } from '../../../client/partition-fetcher.ts'
import { deleteTopics, growTopics } from '../../../client/topics.ts'
import { PermissionKind } from '../../../kv/access/key-rights.ts'
import { PutRequest, RequestOp } from '../../../kv/messages.ts'
import { grantLease } from '../../../kv/server/grant-lease.ts'
import type { KvStore } from '../../../kv/server/kv-store.ts'
import { completeMessage } from '../../../protocol/protobuf/protobuf-message.ts'
import { cloudEventOf } from '../events/cloud-event.ts'
import type { DescribedMirror } from './definition.ts'
import { MirrorTarget } from './mirror-target.ts'

const PATH = '/events/v1/mirrors/m'
const MIRROR = { prefix: 'app/', topic: 'keys' }
const bytes = (text: string) => Buffer.from(text)

function play(
  story: (fixture: BusFixture, store: KvStore) => Promise<void>,
  options: ConsoleFixtureOptions = {},
) {
  const settings = {
    'loggerhead.kv.listeners': 'http://:2379',
    'offsets.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    ...options.settings,
  }
  return BusFixture.play(async fixture => story(fixture, await storeOf(fixture, 1)), { ...options, settings })
}

const storeOf = (fixture: BusFixture, nodeId: number) =>
  fixture.cluster.brokers.get(nodeId)!.context.store.open()
const put = (store: KvStore, key: string, value = 'v') => store.put({ key: bytes(key), value: bytes(value) })

async function create(client: BusClient): Promise<DescribedMirror> {
  const { status, json } = await client.fetch(`PUT ${PATH}`, MIRROR)
  expect(status, json.message).toBeLessThan(300)
  return json
}

/** Waits until the mirror fails, or else until it has reached a revision. Returns its status. */
async function reach(fixture: BusFixture, goal: number | 'failing', client: BusClient = fixture) {
  for (let round = 0; ; round++) {
    const { status } = (await client.fetch(`GET ${PATH}`)).json as Partial<DescribedMirror>
    if (goal === 'failing' ? status?.state === goal : status && status.revision >= goal) return status!
    expect(round, JSON.stringify(status)).toBeLessThan(200)
    await fixture.cluster.pause(250)
  }
}

/** Returns the committed records of the topic, one partition after another. */
async function recordsIn({ cluster: { client } }: BusFixture) {
  const { partitions } = await client.requireTopic('keys')
  const records = []
  for (const partition of partitions.keys()) {
    const place = { topic: 'keys', partition }
    const [endOffset] = await requireOffsets(client, [place], OffsetSpec.END)
    const reader = new PartitionFetcher(client, [{ ...place, offset: 0, endOffset: endOffset! }], {
      isolation: 'read-committed',
    })
    for await (const batch of reader.batches()) records.push(...batch.records)
  }
  return records
}

const changesIn = async (fixture: BusFixture) =>
  (await recordsIn(fixture)).map(({ key, value }) => (value ? `${key}=${value}` : `${key} deleted`))

function warningOf({ cluster }: BusFixture) {
  const checks = cluster.brokers.get(1)!.health()
  return checks.find(({ name }) => name === 'mirrors')?.reason
}

function limitTopic(fixture: BusFixture, bytes: number) {
  const change = { operation: 'set', name: 'max.message.bytes', value: String(bytes) } as const
  return alterConfigs(fixture.cluster.client, { type: 'topic', name: 'keys' }, [change])
}

test('a mirror copies a prefix, and then each change: a delete and an expired lease are tombstones', () =>
  play(async (fixture, store) => {
    for (const key of ['app/a', 'app/a', 'app/b', 'other']) await put(store, key)
    await create(fixture)
    await reach(fixture, store.revision)
    const { id: lease } = await grantLease(store, fixture.cluster.client.random, { ttl: 2 })
    await store.put({ key: bytes('app/c'), lease })
    await store.deleteRange({ key: bytes('app/a') })
    await put(store, 'other')
    expect(await reach(fixture, store.revision + 1)).toEqual({ state: 'following', revision: 9, lag: 0 })
    await fixture.cluster.pause(100)
    expect(await changesIn(fixture)).toEqual([
      'app/a=v',
      'app/b=v',
      'app/c=',
      'app/a deleted',
      'app/c deleted',
    ])
    const place = { topic: 'keys', topicId: '', partition: 0 }
    const events = (await recordsIn(fixture)).map(one =>
      Object.fromEntries(cloudEventOf(place, one, silentLogger).attributes),
    )
    expect(events[0]).toMatchObject({ type: 'loggerhead.kv.put', revision: '3', createrevision: '2' })
    expect(events[4]).toMatchObject({ type: 'loggerhead.kv.delete', revision: '9', subject: 'app/c' })
    const metrics = await fixture.cluster.brokers.get(1)!.metrics()
    expect(metrics).toContain('mirror_lag_revisions{mirror="m"} 0')
    expect(metrics).not.toContain('kafka_consumergroup_lag{')

    expect((await fixture.fetch(`DELETE ${PATH}`)).status).toBe(204)
    await put(store, 'app/late')
    await fixture.cluster.pause(500)
    expect(await changesIn(fixture)).toHaveLength(5)
    expect((await fixture.fetch('GET /events/v1/mirrors')).json).toEqual({ mirrors: [] })
  }))

test('each change is in the topic once, although the owner loses its power amid writes to two regions', () =>
  play(
    async fixture => {
      const { broker: owner } = await create(fixture)
      const survivor = (owner % 3) + 1
      const store = await storeOf(fixture, survivor)
      await put(store, 'app/0')
      await reach(fixture, store.revision)
      await store.regions.split(bytes('app/5'))
      const expected = ['app/0=v']
      for (let index = 0; index < 12; index++) {
        await put(store, `app/${index % 10}`, String(index))
        expected.push(`app/${index % 10}=${index}`)
      }
      fixture.cluster.hosts.get(owner)!.cutPower()
      await fixture.cluster.pause(4_000)
      await put(store, 'app/9', 'last')
      await reach(fixture, store.revision, fixture.on(survivor))
      await fixture.cluster.start(owner)
      await fixture.cluster.pause(1_000)
      expect(await changesIn(fixture)).toEqual([...expected, 'app/9=last'])
    },
    { brokers: 3, settings: { 'default.replication.factor': 3 } },
  ))

test.each([
  ['TxnOffsetCommit', 'before'],
  ['EndTxn', 'before'],
  ['EndTxn', 'after'],
] as const)('each change is in the topic once, although %s fails %s it takes effect', (api, when) =>
  play(
    async (fixture, store) => {
      await create(fixture)
      await reach(fixture, store.revision)
      const effect = { kind: 'error', error: 'UNKNOWN_SERVER_ERROR' } as const
      await fixture.console.call('POST /faults', { api, effect, options: { when, times: 1 } })
      for (const key of ['app/a', 'app/b']) await put(store, key)
      await reach(fixture, store.revision)
      expect((await fixture.console.call('GET /faults', {})).faults).toMatchObject([{ hits: 1 }])
      expect(await changesIn(fixture)).toEqual(['app/a=v', 'app/b=v'])
    },
    { settings: { 'loggerhead.dev': true } },
  ),
)

test('an owner that was replaced can commit nothing', () =>
  play(async fixture => {
    await fixture.console.createTopic('keys')
    const creator = { user: 'ANONYMOUS', host: '', proof: 'none' } as const
    const open = () =>
      MirrorTarget.open(fixture.cluster.client, { ...MIRROR, name: 'm', id: '1', creator }, 60_000)
    const old = await open()
    await old.delete(bytes('app/a'), 2)
    await old.commit(2, '')
    await old.delete(bytes('app/b'), 3)
    expect((await open()).revision).toBe(2)
    await expect(old.commit(3, '')).rejects.toMatchObject({
      error: expect.stringMatching(/PRODUCER_(FENCED|EPOCH)/),
    })
    expect(await changesIn(fixture)).toEqual(['app/a deleted'])
  }))

test('a value that is too large stops the mirror before its revision, until the topic allows it', () =>
  play(async (fixture, store) => {
    await create(fixture)
    await reach(fixture, store.revision)
    await limitTopic(fixture, 1_000)
    const puts = Object.entries({ 'app/a': 'v', 'app/b': 'x'.repeat(2_000) }).map(([key, value]) =>
      completeMessage(RequestOp, {
        put: completeMessage(PutRequest, { key: bytes(key), value: bytes(value) }),
      }),
    )
    await store.transact({ success: puts })
    const { reason, lag } = await reach(fixture, 'failing')
    expect([reason, lag]).toEqual([expect.stringMatching(/revision 2 .* 2005 bytes: raise max.message/), 1])
    await fixture.cluster.pause(1_000)
    expect(await changesIn(fixture)).toEqual([])
    await limitTopic(fixture, 10_000)
    await reach(fixture, 2)
    expect(await changesIn(fixture)).toHaveLength(2)
  }))

test('automatic compaction waits for a mirror for a time. Then it copies again, and deletes vanished keys', () =>
  play(
    async (fixture, store) => {
      for (const key of ['app/kept', 'app/vanished', 'app/gone']) await put(store, key)
      await create(fixture)
      await reach(fixture, store.revision)
      await store.deleteRange({ key: bytes('app/gone') })
      await reach(fixture, store.revision)
      await limitTopic(fixture, 1_000)
      await put(store, 'app/large', 'x'.repeat(2_000))
      await store.deleteRange({ key: bytes('app/large'), rangeEnd: bytes('app/z') })
      await fixture.cluster.pause(9_000)
      expect(store.compactedRevision).toBeLessThanOrEqual(5)
      await reach(fixture, 7)
      expect((await changesIn(fixture)).slice(3)).toEqual([
        'app/gone deleted',
        'app/vanished deleted',
        'app/kept=v',
      ])
    },
    { settings: { 'loggerhead.kv.compaction.retention': '2s', 'loggerhead.kv.compaction.delay.ms': 10_000 } },
  ))

test('a mirror that was stopped during a restore copies again, although the store has kept its revision', () =>
  play(async (fixture, store) => {
    await put(store, 'app/old')
    await create(fixture)
    await reach(fixture, 2)
    await limitTopic(fixture, 1_000)
    await put(store, 'app/large', 'x'.repeat(2_000))
    await reach(fixture, 'failing')
    await fixture.cluster.pause(2_000)
    const kv = { key: bytes('app/new'), value: bytes('v'), createRevision: 2, modRevision: 2, version: 1 }
    await store.propose({ restore: { replaces: true, revision: 2, changes: [{ kv }] } })
    await put(store, 'app/next')
    await reach(fixture, 3)
    expect(await changesIn(fixture)).toEqual(['app/old=v', 'app/old deleted', 'app/new=v', 'app/next=v'])
    expect(warningOf(fixture)).toContain('after revision 2')
  }))

test('health warns if a mirror without a checkpoint finds an earlier copy in its topic', () =>
  play(async (fixture, store) => {
    await put(store, 'app/a')
    await create(fixture)
    await reach(fixture, 2)
    expect(warningOf(fixture)).toBeUndefined()
    await fixture.fetch(`DELETE ${PATH}`)
    for (const value of ['missed', 'last']) await put(store, 'app/a', value)
    await create(fixture)
    await reach(fixture, 4)
    expect(warningOf(fixture)).toContain('has no checkpoint')
  }))

test('the checkpoint outlasts the retention of offsets, and keys keep their partition when the topic grows', () =>
  play(
    async (fixture, store) => {
      await put(store, 'app/b')
      await create(fixture)
      await reach(fixture, store.revision)
      await growTopics(fixture.cluster.client, new Map([['keys', 7]]))
      await fixture.cluster.pause(80_000)
      await create(fixture)
      for (const key of ['app/b', 'app/a', 'app/c']) await put(store, key, 'new')
      await reach(fixture, store.revision)
      expect(await changesIn(fixture)).toEqual(['app/b=v', 'app/b=new', 'app/a=new', 'app/c=new'])
    },
    { settings: { 'offsets.retention.minutes': 1, 'offsets.retention.check.interval.ms': 5_000 } },
  ))

test('a mirror waits while its topic is deleted, and fills a new one', () =>
  play(async (fixture, store) => {
    await put(store, 'app/a')
    await create(fixture)
    await reach(fixture, store.revision)
    await deleteTopics(fixture.cluster.client, ['keys'])
    await fixture.cluster.pause(6_000)
    expect((await reach(fixture, 'failing')).reason).toBe('there is no topic keys: create it first')
    await create(fixture)
    await reach(fixture, store.revision)
    expect(await changesIn(fixture)).toEqual(['app/a=v'])
  }))

test('a mirror needs a compacted topic, a free name, and room', () =>
  play(
    async fixture => {
      const refusalOf = async (path: string, topic: string) =>
        (await fixture.fetch(`PUT ${path}`, { ...MIRROR, topic })).json.message
      await fixture.console.createTopic('plain')
      expect(await refusalOf(PATH, 'plain')).toBe(
        'topic: plain has cleanup.policy=delete, but compact is required',
      )
      expect(await refusalOf(PATH, '__kv')).toContain('needs the permission READ on the topic __kv')
      await fixture.console.createTopic('__consumer_offsets')
      expect(await refusalOf(PATH, '__consumer_offsets')).toBe('topic: __consumer_offsets is internal')
      await create(fixture)
      expect(await refusalOf(PATH, 'other')).toContain('delete it first')
      expect(await refusalOf(`${PATH}2`, 'other')).toContain('loggerhead.events.mirrors.max')
      const broker = fixture.cluster.brokers.get(1)!
      expect(await hitsOf(broker, 'loggerhead.events.mirrors.max')).toBe(1)
    },
    { settings: { 'loggerhead.events.mirrors.max': 1 } },
  ))

test('the creator needs rights on the topic, and others see the mirror only with a right on its group', () =>
  play(
    async fixture => {
      const { status, json } = await fixture.as('ann').fetch(`PUT ${PATH}`, MIRROR)
      expect([status, json.message]).toEqual([
        403,
        'the user ann needs the permission WRITE on the topic keys',
      ])
      await create(fixture)
      expect((await fixture.as('ann').fetch(`DELETE ${PATH}`)).status).toBe(403)
      expect((await fixture.as('eve').fetch(`GET ${PATH}`)).status).toBe(403)
      expect((await fixture.as('eve').fetch('GET /events/v1/mirrors')).json.mirrors).toEqual([])
    },
    { users: { ann: ['READ GROUP mirror.m'], eve: [] } },
  ))

test('a mirror reads only what its creator may read in the store, and stops when that right is taken away', () =>
  play(async (fixture, store) => {
    const { accounts } = (await fixture.cluster.brokers.get(1)!.context.store.node()).authorizer
    const credentials = await accounts.credentialsOf('secret')
    const readable = { role: 'app', kind: PermissionKind.READ, key: bytes('app/'), rangeEnd: bytes('app0') }
    for (const command of [
      ...['root', 'ann'].map(name => ({ addUser: { name, credentials } })),
      { grantRole: { user: 'root', role: 'root' } },
      { addRole: { name: 'app' } },
      { grantPermission: readable },
      { grantRole: { user: 'ann', role: 'app' } },
      { login: { isEnabled: true } },
    ])
      await accounts.change(command, undefined)
    const tryWith = async (password: string, prefix: string, isPublic = true) =>
      (
        await fixture.fetch(
          `PUT ${PATH}`,
          { ...MIRROR, prefix, public: isPublic },
          { authorization: basicLogin('ann', password) },
        )
      ).json
    expect((await tryWith('wrong', 'app/')).error).toBe('STORE_LOGIN_REQUIRED')
    expect((await tryWith('secret', 'app')).error).toBe('PERMISSION_DENIED')
    expect((await tryWith('secret', 'app/', false)).error).toBe('TOPIC_IS_PUBLIC')
    await put(store, 'app/public')
    await tryWith('secret', 'app/')
    await reach(fixture, store.revision)
    await accounts.change({ revokeRole: { user: 'ann', role: 'app' } }, 'root')
    await put(store, 'app/secret')
    expect((await reach(fixture, 'failing')).reason).toContain('ann needs a role')
    const { client } = fixture.cluster
    const [end] = await requireOffsets(
      client,
      [{ topic: (await client.requireTopic('keys')).name, partition: 0 }],
      OffsetSpec.END,
    )
    // A record and its marker: not even an aborted record has the secret.
    expect(end).toBe(2)
  }))
