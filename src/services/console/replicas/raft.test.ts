/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const METADATA = { topic: '__cluster_metadata', partition: 0 }

const playOnThree = (story: (fixture: ConsoleFixture) => Promise<void>) =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.createTopic('orders', 2)
      await fixture.produce('orders', ['a', 'b', 'c'])
      await fixture.cluster.pause(500)
      await story(fixture)
    },
    { brokers: 3 },
  )

test('each replica reports its role, its vote and its log', () =>
  playOnThree(async fixture => {
    const log = { term: 0, leaderId: 1, appendedEnd: 3, syncedEnd: 3, committedEnd: 3, vacancy: null }
    expect(await fixture.on(2).call('GET /raft', ORDERS)).toMatchObject({
      voters: [1, 2, 3],
      replicas: [
        { nodeId: 1, value: { role: 'leader', votedFor: 1, ...log } },
        { nodeId: 2, value: { role: 'follower', ...log } },
        { nodeId: 3, value: { role: 'follower', ...log } },
      ],
      elections: [{ term: 0, leaderId: 1, cause: 'created' }],
    })
    const { replicas } = await fixture.call('GET /raft', METADATA)
    const roles = replicas.map(answer => answer.silence ?? answer.value!.role)
    expect(roles.sort()).toEqual(['follower', 'follower', 'leader'])
  }))

test('elections name their causes, outlive their winners, and a broker that returns adds none', () =>
  playOnThree(async fixture => {
    const { cluster } = fixture
    const elections = async () => (await fixture.on(3).call('GET /raft', ORDERS)).elections
    cluster.hosts.get(1)!.kill()
    await cluster.pause(2_000)
    const lost = { term: 1, leaderId: 2, cause: 'lost', formerLeaderId: 1 }
    await cluster.start(1)
    await cluster.pause(1_000)
    expect(await elections()).toMatchObject([lost, { term: 0 }])
    expect((await elections())[0]!.durationMs).toSatisfy(ms => ms > 0 && ms < 500)
    await cluster.brokers.get(2)!.close()
    expect(await elections()).toMatchObject([{ term: 2, cause: 'transfer', formerLeaderId: 2 }, lost, {}])
  }))

test('a frozen leader delays one sample, and is shown as silent while the others replace it', () =>
  playOnThree(async fixture => {
    const { cluster } = fixture
    cluster.hosts.get(1)!.clock.pause()
    const delays: number[] = []
    for (let sample = 0; sample < 12; sample++) {
      const start = cluster.client.clock.mono()
      expect((await fixture.on(3).call('GET /raft', ORDERS)).replicas[0]).toHaveProperty('silence')
      delays.push(cluster.client.clock.mono() - start)
      await cluster.pause(250)
    }
    expect(delays.filter(ms => ms > 50)).toHaveLength(1)
    cluster.hosts.get(1)!.clock.resume()
    await cluster.pause(2_000)
    const raft = await fixture.on(3).call('GET /raft', ORDERS)
    const { leaderId } = raft.elections[0]!
    expect([2, 3]).toContain(leaderId)
    expect(raft).toMatchObject({
      replicas: [1, 2, 3].map(id => ({ value: { role: id === leaderId ? 'leader' : 'follower', term: 1 } })),
      elections: [{ term: 1, cause: 'lost', formerLeaderId: 1 }, { term: 0 }],
    })
  }))

test('without a majority, the last broker shows its own log, and why it no longer leads', () =>
  playOnThree(async fixture => {
    const { cluster } = fixture
    for (const nodeId of [2, 3]) cluster.hosts.get(nodeId)!.kill()
    await cluster.pause(3_000)
    expect((await fixture.call('GET /raft', ORDERS)).replicas).toMatchObject([
      { value: { leaderId: -1, committedEnd: 3, vacancy: { cause: 'isolated' } } },
      { silence: 'down' },
      { silence: 'down' },
    ])
    expect(await fixture.call('GET /replicas', {})).toMatchObject({ total: 3, leaderless: 3 })
    await cluster.start(2)
    await cluster.pause(2_000)
    const [election] = (await fixture.call('GET /raft', ORDERS)).elections
    expect(election).toMatchObject({ cause: 'isolated', formerLeaderId: 1 })
    expect(election!.durationMs).toBeGreaterThan(2_000)
  }))

test('the list has troubled partitions first, and can be filtered and paged', () =>
  playOnThree(async fixture => {
    await fixture.cluster.createTopic('zebras', [[3]])
    await fixture.cluster.createTopic('apples', [[1]])
    fixture.cluster.hosts.get(3)!.kill()
    await fixture.cluster.pause(5_000)
    const names = async (input: object) =>
      (await fixture.call('GET /replicas', input)).rows.map(({ topic, partition }) => `${topic}-${partition}`)
    expect(await names({})).toEqual(['zebras-0', 'orders-0', 'orders-1', '__cluster_metadata-0', 'apples-0'])
    expect(await names({ skip: 2, limit: 2 })).toEqual(['orders-1', '__cluster_metadata-0'])
    expect(await fixture.call('GET /replicas', { filter: 'ORD', limit: 1 })).toMatchObject({
      total: 2,
      underReplicated: 2,
      rows: [{ replicas: [{ value: { committedEnd: 3 } }, { nodeId: 2 }, { nodeId: 3, silence: 'down' }] }],
    })
  }))

test('a user sees only the topics that it may describe, and the metadata log only with the cluster', () =>
  ConsoleFixture.play(
    async fixture => {
      for (const name of ['orders', 'salaries']) await fixture.createTopic(name)
      const ann = fixture.as('ann')
      expect(await ann.call('GET /replicas', {})).toMatchObject({ total: 1, rows: [ORDERS] })
      expect(await ann.call('GET /raft', ORDERS)).toMatchObject({ voters: [1] })
      for (const name of [METADATA, { topic: 'salaries', partition: 0 }, { topic: 'none', partition: 0 }])
        await expect(ann.call('GET /raft', name)).rejects.toMatchObject({ status: 403 })
      await expect(ann.call('GET /raft', { ...ORDERS, partition: 1 })).rejects.toMatchObject({ status: 404 })
    },
    { users: { ann: ['READ TOPIC orders'] } },
  ))
