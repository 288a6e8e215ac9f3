/**
 * Sends the same gRPC messages to the key-value store and to etcd, and compares the answers and the errors.
 * The scripts share one store, so revisions are compared, too.
 */
import { afterAll, beforeAll, describe, test } from 'vitest'
import { sleep, until } from '../../test/support/harness/process.ts'
import { expectAnswerOf } from '../support/peer-answers.ts'
import { isCluster, type Kind, kinds, type Pair, pairMissing, startPair } from './pair.ts'
import { RawClient, soon } from './raw-client.ts'

if (pairMissing) console.error(`SKIPPED the comparison with etcd: ${pairMissing}`)

/** Sends requests, and adds each answer to a list. */
type Script = (client: RawClient, note: (answer: unknown) => void) => Promise<void>

const bytes = (text: string) => Buffer.from(text, 'latin1')
const KV = 'etcdserverpb.KV'
const LOCK = 'v3lockpb.Lock'
const ELECTION = 'v3electionpb.Election'
const grant = (client: RawClient, id: bigint, ttl = 600) =>
  client.call('etcdserverpb.Lease/LeaseGrant', { id, ttl })
const revoke = (client: RawClient, id: bigint) => client.call('etcdserverpb.Lease/LeaseRevoke', { id })
const put = (client: RawClient, key: string, value: string | Buffer, more: object = {}) =>
  client.call(`${KV}/Put`, { key: bytes(key), value: Buffer.from(value), ...more })
const remove = (client: RawClient, key: string) => client.call(`${KV}/DeleteRange`, { key: bytes(key) })
const keysOf = (client: RawClient, prefix: string) =>
  client.call(`${KV}/Range`, { key: bytes(`${prefix}/`), rangeEnd: bytes(`${prefix}0`) })

const scripts: Record<string, Script> = {
  'a lock has one owner at a time, and the next one in line gets it': async (client, note) => {
    for (const id of [0x10n, 0x20n, 0x30n]) await grant(client, id)
    const lock = (lease: bigint) => client.call(`${LOCK}/Lock`, { name: bytes('mine'), lease })
    note(await lock(0x10n))
    note(await lock(0x10n))
    const second = lock(0x20n)
    await sleep(100)
    const third = lock(0x30n)
    await sleep(100)
    note(await keysOf(client, 'mine'))
    note(await client.call(`${LOCK}/Unlock`, { key: bytes('mine/10') }))
    note(await second)
    note(await keysOf(client, 'mine'))
    await revoke(client, 0x20n)
    note(await third)
    await revoke(client, 0x30n)
    note(await keysOf(client, 'mine'))
  },
  'a client that does not wait any longer leaves the line': async (client, note) => {
    for (const id of [0x11n, 0x21n]) await grant(client, id)
    const name = bytes('left')
    await client.call(`${LOCK}/Lock`, { name, lease: 0x11n })
    note(await client.call(`${LOCK}/Lock`, { name, lease: 0x21n }, 150))
    await sleep(300)
    note(await keysOf(client, 'left'))
    await client.call(`${ELECTION}/Campaign`, { name: bytes('votes'), lease: 0x11n })
    note(await client.call(`${ELECTION}/Campaign`, { name: bytes('votes'), lease: 0x21n }, 150))
    await sleep(300)
    note(await keysOf(client, 'votes'))
  },
  'locks without a lease, or with one that is gone': async (client, note) => {
    note(await client.call(`${LOCK}/Lock`, { name: bytes('x'), lease: 0x999n }))
    note(await client.call(`${LOCK}/Unlock`, {}))
    note(await client.call(`${LOCK}/Unlock`, { key: bytes('never') }))
    const { key } = (await client.call(`${LOCK}/Lock`, { name: bytes('short') })) as { key: string }
    note(key.slice(0, 6))
    note(await client.call(`${LOCK}/Unlock`, { key: bytes(key) }))
    for (const id of [0x12n, 0x22n]) await grant(client, id)
    await client.call(`${LOCK}/Lock`, { name: bytes('lost'), lease: 0x12n })
    const waiting = client.call(`${LOCK}/Lock`, { name: bytes('lost'), lease: 0x22n })
    await sleep(100)
    await revoke(client, 0x22n)
    await sleep(100)
    await revoke(client, 0x12n)
    note(await waiting)
  },
  'an election has a leader, who can proclaim and resign': async (client, note) => {
    for (const id of [0x13n, 0x23n]) await grant(client, id)
    const name = bytes('team')
    const campaign = (lease: bigint, value: string) =>
      client.call(`${ELECTION}/Campaign`, { name, lease, value: bytes(value) })
    note(await client.call(`${ELECTION}/Leader`, { name }))
    const observed = client.open(`${ELECTION}/Observe`)
    observed.send({ name })
    observed.end()
    note(await observed.next(soon))
    const first = (await campaign(0x13n, 'one')) as { leader: { rev: number } }
    note(first)
    note(await observed.next())
    const leader = { name, key: bytes('team/13'), rev: first.leader.rev, lease: 0x13n }
    note(await client.call(`${ELECTION}/Proclaim`, { leader, value: bytes('uno') }))
    note(await observed.next())
    note(await campaign(0x13n, 'eins'))
    note(await observed.next())
    const second = campaign(0x23n, 'two')
    await sleep(100)
    note(await client.call(`${ELECTION}/Leader`, { name }))
    note(await client.call(`${ELECTION}/Resign`, { leader }))
    note(await second)
    note(await observed.next())
    note(await client.call(`${ELECTION}/Resign`, { leader }))
    note(await client.call(`${ELECTION}/Proclaim`, { leader, value: bytes('late') }))
    observed.cancel()
    note(await observed.next())
    note(await client.call(`${ELECTION}/Resign`))
    note(await client.call(`${ELECTION}/Proclaim`))
    note(await client.call(`${ELECTION}/Proclaim`, { leader: {} }))
    note(await client.call(`${ELECTION}/Campaign`, { name, lease: 0x999n }))
  },
  'a watch that cannot be created': async (client, note) => {
    const watch = client.open('etcdserverpb.Watch/Watch')
    const create = async (request: object) => {
      watch.send({ create: request })
      note(await watch.next())
    }
    await create({ key: bytes('b'), rangeEnd: bytes('a') })
    await create({ key: bytes('b'), rangeEnd: bytes('b') })
    await create({ key: bytes('b'), startRevision: -1 })
    await create({ key: bytes('b'), watchId: 7n })
    await create({ key: bytes('b'), watchId: 7n })
    await create({ key: bytes('b') })
    await create({ key: bytes('b'), watchId: 1n })
    await create({ key: bytes('b') })
    await create({})
    watch.send({})
    watch.send({ cancel: { watchId: 55n } })
    note(await watch.next(soon))
    watch.send({ cancel: { watchId: 7n } })
    note(await watch.next())
    await create({ key: bytes('b'), watchId: 7n })
    watch.cancel()
    note(await watch.next())
  },
  'watches with filters, previous values and ranges': async (client, note) => {
    const watch = client.open('etcdserverpb.Watch/Watch')
    const create = async (request: object) => {
      watch.send({ create: request })
      note(await watch.next())
    }
    await create({ key: bytes('w'), watchId: 1n, prevKv: true })
    await create({ key: bytes('w'), watchId: 2n, filters: [0] })
    await create({ key: bytes('w'), watchId: 3n, filters: [1, 99] })
    watch.end()
    await put(client, 'w', '1')
    const answers = [await watch.next(), await watch.next()]
    await put(client, 'w', '2')
    answers.push(await watch.next(), await watch.next())
    await remove(client, 'w')
    answers.push(await watch.next(), await watch.next())
    // The order of two watches for the same change is not defined.
    note(answers.map(answer => JSON.stringify(answer)).toSorted())
    note(await watch.next(soon))
    watch.cancel()
  },
  'a watch that begins in the past': async (client, note) => {
    const { header } = (await put(client, 'past', '1')) as { header: { revision: number } }
    await put(client, 'past', '2')
    await put(client, 'other', '3')
    const watch = client.open('etcdserverpb.Watch/Watch')
    watch.send({ create: { key: bytes('past'), startRevision: header.revision, prevKv: true } })
    note(await watch.next())
    note(await watch.next())
    watch.send({ create: { key: bytes('past'), startRevision: header.revision + 1_000 } })
    note(await watch.next())
    await put(client, 'past', '3')
    note(await watch.next())
    note(await watch.next(soon))
    note(await client.call(`${KV}/Compact`, { revision: header.revision + 2, physical: true }))
    watch.send({ create: { key: bytes('past'), startRevision: header.revision, watchId: 9n } })
    note(await watch.next())
    note(await watch.next())
    watch.send({ cancel: { watchId: 9n } })
    note(await watch.next(soon))
    watch.cancel()
  },
  'a watch that begins at the compacted revision': async (client, note) => {
    const watch = client.open('etcdserverpb.Watch/Watch')
    for (const change of [() => put(client, 'edge', 'last'), () => remove(client, 'edge')]) {
      await put(client, 'edge', 'before')
      const { revision } = ((await change()) as { header: { revision: number } }).header
      await put(client, 'edge', 'after')
      note(await client.call(`${KV}/Compact`, { revision, physical: true }))
      for (const startRevision of [revision - 1, revision]) {
        watch.send({ create: { key: bytes('edge'), startRevision, prevKv: true, watchId: 1n } })
        note([await watch.next(), await watch.next()])
        watch.send({ cancel: { watchId: 1n } })
        note(await watch.next())
      }
    }
    watch.cancel()
  },
  'watches with the largest ids and starts': async (client, note) => {
    const watch = client.open('etcdserverpb.Watch/Watch')
    const ids = [2n ** 63n - 1n, 2n ** 63n - 2n, -(2n ** 63n)]
    for (const [index, watchId] of ids.entries()) {
      watch.send({ create: { key: bytes('large'), watchId, startRevision: index * (2 ** 62 - 1_024) } })
      note(await watch.next())
    }
    await put(client, 'large', '1')
    note(await watch.next())
    watch.send({ progress: {} })
    note(await watch.next(soon))
    for (const watchId of ids) {
      watch.send({ cancel: { watchId } })
      note(await watch.next())
    }
    watch.cancel()
  },
  'the progress of watches': async (client, note) => {
    const watch = client.open('etcdserverpb.Watch/Watch')
    watch.send({ progress: {} })
    note(await watch.next(soon))
    watch.send({ create: { key: bytes('p'), progressNotify: true, watchId: 4n } })
    note(await watch.next())
    watch.send({ progress: {} })
    note(await watch.next())
    await put(client, 'elsewhere', '1')
    note(await watch.next())
    await put(client, 'p', '1')
    note(await watch.next())
    note(await watch.next())
    watch.cancel()
  },
  'large answers of watches come in fragments': async (client, note) => {
    for (let i = 0; i < 5; i++) await put(client, `f/${i}`, Buffer.alloc(900_000))
    const range = { key: bytes('f/'), rangeEnd: bytes('f0') }
    const watch = client.open('etcdserverpb.Watch/Watch')
    watch.send({ create: { ...range, prevKv: true, fragment: true } })
    note(await watch.next())
    await client.call(`${KV}/DeleteRange`, range)
    for (let i = 0; i < 3; i++) note(await watch.next())
    note(await watch.next(soon))
    watch.cancel()
  },
  'a range in many responses is the same as in one': async (client, note) => {
    for (let i = 0; i < 30; i++) await put(client, `s/${i % 20}`, Buffer.alloc(i % 7 === 0 ? 300_000 : 10))
    const all = { key: bytes('s/'), rangeEnd: bytes('s0') }
    const { header } = (await keysOf(client, 's')) as { header: { revision: number } }
    for (const more of [
      {},
      { limit: 7 },
      { limit: 20 },
      { limit: 25 },
      { keysOnly: true, limit: 3 },
      { countOnly: true },
      { countOnly: true, limit: 3 },
      { revision: header.revision - 15 },
      { sortOrder: 1 },
      { rangeEnd: undefined, key: bytes('s/1') },
      { key: bytes('s/none'), rangeEnd: undefined },
    ])
      note(await joined(client, { ...all, ...more }))
    for (const wrong of [
      { sortOrder: 2 },
      { sortOrder: 1, sortTarget: 4 },
      { minModRevision: 1 },
      { key: undefined },
      { revision: 99_999 },
    ])
      note(await joined(client, { ...all, ...wrong }))
  },
  'maintenance of a single member': async (client, note) => {
    const ask = (name: string, request?: object) => client.call(`etcdserverpb.Maintenance/${name}`, request)
    const { version, errors, downgradeInfo, dbSizeQuota } = (await ask('Status')) as Record<string, unknown>
    note([String(version).split('.', 2), errors, downgradeInfo, dbSizeQuota])
    note(withoutHash(await ask('Hash')))
    for (const revision of [0n, 1n, 60n, 99_999n]) note(withoutHash(await ask('HashKV', { revision })))
    note(await ask('MoveLeader', { targetId: 12n }))
    for (const wanted of ['', 'x', '3.7', '3.5.0', '9.9']) {
      note(await ask('Downgrade', { action: 0, version: wanted }))
      note(await ask('Downgrade', { action: 1, version: wanted }))
    }
    note(await ask('Defragment'))
    note(await ask('Alarm'))
  },
  'members that cannot be changed': async (client, note) => {
    const ask = (name: string, request?: object) => client.call(`etcdserverpb.Cluster/${name}`, request)
    for (const url of ['', 'localhost:1', 'http://localhost', 'http://a:1/path', 'ftp://a:1', 'http://%zz:1'])
      note(await ask('MemberAdd', { peerUrls: [url] }))
    note(await ask('MemberAdd'))
    note(await ask('MemberRemove', { id: 99n }))
    note(await ask('MemberUpdate', { id: 99n, peerUrls: ['http://localhost:1'] }))
    note(await ask('MemberPromote', { id: 99n }))
    const { header, members } = (await ask('MemberList')) as { header: unknown; members: { id: string }[] }
    note([header, members.length])
    note(await ask('MemberPromote', { id: BigInt(members[0]!.id.slice(0, -1)) }))
  },
  'users and roles that do not exist': async (client, note) => {
    const ask = (name: string, request?: object) => client.call(`etcdserverpb.Auth/${name}`, request)
    note(await ask('AuthStatus'))
    note(await ask('AuthDisable'))
    note(await ask('Authenticate', { name: 'a', password: 'b' }))
    for (const list of ['UserList', 'RoleList']) note(await ask(list))
    for (const name of ['UserGet', 'UserDelete', 'UserChangePassword']) note(await ask(name, { name: 'a' }))
    note(await ask('UserGrantRole', { user: 'a', role: 'b' }))
    note(await ask('UserRevokeRole', { name: 'a', role: 'b' }))
    for (const name of ['RoleGet', 'RoleDelete', 'RoleRevokePermission']) note(await ask(name, { role: 'b' }))
    note(await ask('RoleGrantPermission', { name: 'b', perm: { key: bytes('a') } }))
  },
  'the health of the server': async (client, note) => {
    const ask = (name: string, request?: object) => client.call(`grpc.health.v1.Health/${name}`, request)
    note(await ask('Check'))
    note(await ask('Check', { service: 'etcdserverpb.KV' }))
    for (const service of ['', 'other']) {
      const watch = client.open('grpc.health.v1.Health/Watch')
      watch.send({ service })
      watch.end()
      note(await watch.next())
      note(await watch.next(soon))
      watch.cancel()
    }
  },
}

/** Scripts whose answers depend on the number of members. */
const ofOneMember = ['maintenance of a single member', 'members that cannot be changed']

/** Returns the response that all responses of a stream are together, or its error. */
async function joined(client: RawClient, request: object): Promise<unknown> {
  const stream = client.open(`${KV}/RangeStream`)
  stream.send(request)
  stream.end()
  const kvs: unknown[] = []
  for (let last: object = {}; ;) {
    const next = await stream.next()
    if (next === 'end') return { ...last, kvs }
    const { rangeResponse } = next as { rangeResponse?: { kvs: unknown[] } }
    if (!rangeResponse) return next
    kvs.push(...rangeResponse.kvs)
    last = rangeResponse
  }
}

/** The checksums differ, because those of etcd depend on its files. */
function withoutHash(response: unknown): unknown {
  const { hash, ...rest } = response as { hash?: number }
  return [typeof hash, rest]
}

describe.skipIf(pairMissing !== undefined)('the key-value store answers gRPC as etcd does:', () => {
  let pair: Pair
  const clients = {} as Record<Kind, RawClient>

  beforeAll(async () => {
    pair = await startPair({
      flags: ['--watch-progress-notify-interval', '1s'],
      settings: { 'loggerhead.kv.watch.progress.ms': '1000' },
    })
    for (const kind of kinds) {
      clients[kind] = new RawClient(pair.ports[kind])
      const isReady = async () =>
        'count' in ((await clients[kind].call(`${KV}/Range`, { key: bytes('x') })) as object)
      await until(`${kind} to answer`, isReady)
    }
  }, 600_000)

  afterAll(async () => {
    for (const client of Object.values(clients)) client.close()
    await pair?.stop()
  })

  const played = Object.entries(scripts).filter(([name]) => !isCluster || !ofOneMember.includes(name))
  test.each(played)('%s', async (title, script) => {
    const answersOf = async (kind: Kind) => {
      const answers: unknown[] = []
      await script(clients[kind], answer => answers.push(answer))
      return answers
    }
    await expectAnswerOf('etcd', title, answersOf)
  })
})
