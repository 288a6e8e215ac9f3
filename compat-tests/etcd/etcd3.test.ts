/**
 * Uses the store and etcd through `etcd3`, the client for Node, and compares the answers. The scripts share
 * one store, so revisions are compared, too. The last script kills the servers under the client's watches.
 */
import { createHash } from 'node:crypto'
import { ConstantBackoff, noop } from 'cockatiel'
import { Etcd3, type IKeyValue, type Watcher } from 'etcd3'
import { afterAll, beforeAll, describe, test } from 'vitest'
import { until } from '../../test/support/harness/process.ts'
import { expectAnswerOf } from '../support/peer-answers.ts'
import { type Kind, kinds, type Pair, pairMissing, startPair } from './pair.ts'

if (pairMissing) console.error(`SKIPPED the comparison with etcd: ${pairMissing}`)

interface Scene {
  readonly client: Etcd3
  /** Adds an answer to the list that is compared. */
  note(answer: unknown): void
  /** Kills the servers, and starts them again. */
  restart(): Promise<void>
}

const scripts: Record<string, (fixture: Scene) => Promise<void>> = {
  'values are text, numbers, JSON and bytes': async ({ client, note }) => {
    note(await client.put('value/text').value('schön'))
    await client.put('value/number').value(42.5)
    await client.put('value/json').value(JSON.stringify({ a: [1] }))
    await client.put('value/bytes').value(Buffer.from([0, 255, 128]))
    note(await client.get('value/text'))
    note(await client.get('value/text').string('latin1'))
    note(await client.get('value/number').number())
    note(await client.get('value/json').json())
    note(await client.get('value/bytes').buffer())
    note([await client.get('value/bytes').exists(), await client.get('value/none').exists()])
    note(await client.get('value/none'))
    note(await client.put('value/text').value('new').getPrevious())
    note(await client.put('value/text').touch())
    note(await client.get('value/text').exec())
  },
  'ranges have a prefix, an order, a limit and a revision': async ({ client, note }) => {
    for (const [key, value] of Object.entries({ a: 3, b: 1, c: 2, 'd/1': 5, 'd/2': 4 }))
      await client.put(`range/${key}`).value(value)
    const { header } = await client.put('range/a').value('9')
    const all = () => client.getAll().prefix('range/')
    note(await all())
    note(await all().strings())
    note(await all().numbers())
    note(await all().keys())
    note(await all().keyBuffers())
    note(await all().count())
    note(await all().sort('Value', 'Descend').limit(2).keys())
    note(await all().sort('Mod', 'Ascend').exec())
    note(await all().minModRevision(header.revision).keys())
    note(
      await all()
        .maxCreateRevision(Number(header.revision) - 3)
        .keys(),
    )
    note(
      await all()
        .revision(Number(header.revision) - 1)
        .strings(),
    )
    note(await all().serializable(true).count())
    note(await client.getAll().inRange({ start: 'range/b', end: 'range/d' }).strings())
    note(await client.delete().key('range/b'))
    note(await client.delete().prefix('range/d/').getPrevious())
    note(await client.delete().inRange({ start: 'range/a', end: 'range/b' }))
    note(await all())
  },
  'a transaction has conditions and two branches': async ({ client, note }) => {
    await client.put('txn/a').value('1')
    const increase = () =>
      client
        .if('txn/a', 'Value', '==', '1')
        .and('txn/a', 'Version', '<', 2)
        .and('txn/b', 'Create', '==', 0)
        .then(client.put('txn/a').value('2'), client.get('txn/a'), client.delete().key('txn/none'))
        .else(client.getAll().prefix('txn/'))
        .commit()
    note(await increase())
    note(await increase())
    note(await client.if('txn/a', 'Mod', '>', 1).and('txn/a', 'Lease', '!=', 7).commit())
    note(
      await errorOf(
        client.if('a', 'Mod', '>', 1).then(client.put('x').value(1), client.put('x').value(2)).commit(),
      ),
    )
  },
  'a lease holds keys until it is revoked or lost': async ({ client, note }) => {
    const lease = client.lease(2)
    const renewals: unknown[] = []
    lease.on('keepaliveSucceeded', ({ TTL }) => renewals.push(TTL))
    await lease.put('lease/mine').value('here')
    note(await client.get('lease/mine').exec())
    note((await lease.keepaliveOnce()).TTL)
    await until('two renewals', () => renewals.length > 1)
    note(renewals[1])
    const lost = new Promise(resolve => lease.on('lost', resolve))
    await client.leaseClient.leaseRevoke({ ID: await lease.grant() })
    note(await client.get('lease/mine'))
    note(nameOf(await lost))
    note([lease.revoked(), nameOf(await errorOf(lease.put('lease/late').value('x')))])

    const second = client.lease(60, { autoKeepAlive: false })
    await second.put('lease/second').value('here')
    await second.revoke()
    await second.revoke()
    note(await client.get('lease/second'))
    note(nameOf(await errorOf(second.keepaliveOnce())))
  },
  'a lock has one owner': async ({ client, note }) => {
    const first = await client.lock('lock/mine').ttl(10).acquire()
    note(await errorOf(client.lock('lock/mine').acquire()))
    await first.release()
    note(await client.lock('lock/mine').do(async () => (await client.getAll().prefix('lock/')) && 'done'))
    note(await client.getAll().prefix('lock/'))
  },
  'an election has a leader, who proclaims and resigns': async ({ client, note }) => {
    const election = client.election('chief', 10)
    note(await election.leader())
    const observer = await election.observe()
    const seen: unknown[] = []
    observer.on('change', leader => seen.push(leader))
    const first = await election.campaign('one').wait()
    await until('the first leader', () => seen.includes('one'))
    const second = election.campaign('two')
    const isElected = second.wait()
    await first.proclaim('uno')
    await until('the new value', () => seen.includes('uno'))
    note(await election.leader())
    const candidates = () => client.getAll().prefix('election/chief/').count()
    await until('the second candidate', async () => (await candidates()) === 2)
    await first.resign()
    await isElected
    await until('the second leader', () => seen.includes('two'))
    note(seen)
    note(nameOf(await errorOf(first.proclaim('late'))))
    await observer.cancel()
    await second.resign()
    note(await election.leader())
  },
  'watches see puts and deletions': async ({ client, note }) => {
    const { header } = await client.put('watch/a').value('0')
    const seen: Record<string, unknown[]> = { all: [], deletions: [], past: [] }
    const follow = (name: string, watcher: Watcher) => {
      const add = (type: string) => (now: IKeyValue, before?: IKeyValue) =>
        seen[name]!.push([type, now, before])
      return watcher.on('put', add('put')).on('delete', add('delete'))
    }
    const prefix = () => client.watch().prefix('watch/')
    const watchers = [
      follow('all', await prefix().withPreviousKV().create()),
      follow('deletions', await prefix().only('delete').create()),
      follow('past', client.watch().key('watch/a').startRevision(header.revision).watcher()),
    ]
    await client.put('watch/a').value('1')
    await client
      .if('none', 'Create', '==', 0)
      .then(client.put('watch/b').value('2'), client.delete().key('watch/a'))
      .commit()
    await client.delete().prefix('watch/')
    await until(
      'all changes',
      () => seen.all!.length === 4 && seen.deletions!.length === 2 && seen.past!.length === 3,
    )
    note(seen)
    for (const watcher of watchers) await watcher.cancel()
    await client.put('watch/a').value('unseen')
    note(seen.all!.length)
  },
  'a transaction in memory starts again after a conflict': async ({ client, note }) => {
    await client.put('stm/count').value(0)
    const increase = () =>
      client.stm({ retries: 50 }).transact(async tx => {
        const count = await tx.get('stm/count').number()
        await tx.put('stm/count').value(count! + 1)
        await tx.delete().key('stm/none')
      })
    await Promise.all(Array.from({ length: 5 }, increase))
    note(await client.get('stm/count').number())
    const disturbed = client.stm({ retries: 0 }).transact(async tx => {
      const count = await tx.get('stm/count').number()
      await client.put('stm/count').value(100)
      await tx.put('stm/count').value(count! + 1)
    })
    note(nameOf(await errorOf(disturbed)))
    note(await client.get('stm/count'))
  },
  'a namespace hides its prefix': async ({ client, note }) => {
    const space = client.namespace('space/')
    const watcher = await space.watch().prefix('').create()
    const seen: string[] = []
    watcher.on('put', ({ key }) => seen.push(key.toString()))
    await space.put('a').value('1')
    await space.namespace('inner/').put('b').value('2')
    note(await space.getAll())
    note(await client.getAll().prefix('space/').strings())
    await until('two changes', () => seen.length === 2)
    note(seen)
    await watcher.cancel()
    note(await space.delete().all())
    note(await client.getAll().prefix('space/').count())
  },
  'a snapshot ends with its checksum': async ({ client, note }) => {
    // The type of the client lacks the end of the stream.
    const stream = (await client.maintenance.snapshot()) as unknown as AsyncIterable<{ blob: Buffer }>
    const blobs: Buffer[] = []
    for await (const { blob } of stream) blobs.push(blob)
    const file = Buffer.concat(blobs)
    const checksum = createHash('sha256').update(file.subarray(0, -32)).digest()
    note(checksum.equals(file.subarray(-32)))
  },
  'errors have the classes of the client': async ({ client, note }) => {
    note(await errorOf(client.put('x').value('1').lease(404)))
    note(await errorOf(client.put('x').value(Buffer.alloc(1_600_000))))
    note(await errorOf(client.put('').value('1')))
    note(await errorOf(client.get('x').revision(999_999)))
    note(await errorOf(client.kv.compact({ revision: 999_999 })))
    note(await errorOf(client.user('nobody').delete()))
    note(await errorOf(client.role('none').delete()))
    note([await client.getRoles(), await client.getUsers()])
    const { revision } = (await client.get('x').exec()).header
    await client.kv.compact({ revision })
    note(await errorOf(client.get('x').revision(1)))
    const tooOld = client.watch().key('x').startRevision('1').watcher()
    note(await new Promise(resolve => tooOld.on('error', error => resolve([nameOf(error), error.message]))))
  },
  'watches and leases go on when the servers are killed': async ({ client, note, restart }) => {
    const lease = client.lease(30)
    await lease.put('restart/lease').value('here')
    const seen = new Set<string>()
    const watcher = await client.watch().prefix('restart/').create()
    watcher.on('put', ({ value }) => seen.add(value.toString()))
    await client.put('restart/a').value('before')
    await restart()
    const write = () =>
      client
        .put('restart/a')
        .value('after')
        .then(
          () => true,
          () => false,
        )
    await until('the servers to answer', write)
    await until('the change after the restart', () => seen.has('after'))
    note([...seen])
    note((await lease.keepaliveOnce()).TTL)
    await lease.revoke()
    note(await client.getAll().prefix('restart/'))
  },
}

/** By default, the client waits for 5 s and more after a few failures. */
const atOnce = { host: () => noop, watchBackoff: new ConstantBackoff(100).next() }

const nameOf = (error: unknown) => (error as Error).constructor.name

/** Returns the class and the message of the error with which `call` fails. */
async function errorOf(call: unknown): Promise<Error | string> {
  try {
    await call
    return 'no error'
  } catch (error) {
    return error as Error
  }
}

/** Returns an answer as plain JSON, without what differs between two clusters. */
function comparable(answer: unknown): unknown {
  const text = JSON.stringify(answer, (key, value: unknown) => {
    if (['cluster_id', 'member_id', 'raft_term'].includes(key)) return undefined
    if (key === 'lease') return value === '0' ? 'none' : 'a lease'
    if (value instanceof Error) return [nameOf(value), value.message]
    return value
  })
  return text === undefined ? 'undefined' : JSON.parse(text)
}

describe.skipIf(pairMissing !== undefined)('the key-value store answers etcd3 for Node as etcd does:', () => {
  let pair: Pair
  const clients = {} as Record<Kind, Etcd3>

  beforeAll(async () => {
    pair = await startPair()
    for (const kind of kinds) {
      const hosts = pair.endpoints[kind].map(address => `http://${address}`)
      clients[kind] = new Etcd3({ hosts, faultHandling: atOnce })
      await until(`${kind} to answer`, () =>
        clients[kind].get('x').then(
          () => true,
          () => false,
        ),
      )
    }
  }, 600_000)

  afterAll(async () => {
    for (const client of Object.values(clients)) client.close()
    await pair?.stop()
  })

  test.each(Object.entries(scripts))('%s', { timeout: 120_000 }, async (title, script) => {
    const answersOf = async (kind: Kind) => {
      const answers: unknown[] = []
      const note = (answer: unknown) => void answers.push(comparable(answer))
      await script({ client: clients[kind], note, restart: () => pair.restart(kind) })
      return answers
    }
    await expectAnswerOf('etcd', title, answersOf)
  })
})
