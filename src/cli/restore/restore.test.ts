/**
 * Loses whole clusters in virtual time, and restores them from their bucket.
 *
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { ConsumerMember, QueueMember } from '../../../test/support/clients/heartbeat-member.ts'
import { PortClient } from '../../../test/support/clients/port-client.ts'
import { PushFixture } from '../../../test/support/fixtures/push-fixture.ts'
import { TIERED, TIERING, TierFixture } from '../../../test/support/fixtures/tier-fixture.ts'
import { createAcls } from '../../client/admin/acls.ts'
import { alterConfigs, describeConfigs } from '../../client/admin/configs.ts'
import { setPassword } from '../../client/admin/users.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'
import { Producer } from '../../client/producer.ts'
import { TransactionalProducer } from '../../client/records/transactional-producer.ts'
import { alterShareOffsets, fetchShareOffsets } from '../../client/share/share-offsets.ts'
import { createTopics, deleteTopics } from '../../client/topics.ts'
import { ConfigResourceCode } from '../../cluster/metadata/metadata-image.ts'
import { skipOffsets } from '../../cluster/partitions/offset-jump.ts'
import { buildBatch } from '../../protocol/record.ts'
import { isPasswordOf } from '../../security/credentials.ts'
import { SERVICES } from '../../services/index.ts'
import { listStoredPartitions, listStoredTopics, newestManifest } from '../../tiering/format/catalog.ts'
import { findKvParts, listClusterSnapshots } from '../../tiering/format/cluster-snapshot.ts'
import { ManifestBuilder } from '../../tiering/format/manifest-builder.ts'
import { newObjectId } from '../../tiering/format/names.ts'
import { PieceBuilder } from '../../tiering/format/piece.ts'
import { RemoteMetadataCache } from '../../tiering/format/remote-partition.ts'
import { type ClusterRestoreOptions, restoreCluster } from './restore.ts'

const settings = {
  'loggerhead.remote.snapshot.interval.ms': 2_000,
  'offsets.topic.num.partitions': 3,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}
const play = (story: (fixture: TierFixture) => Promise<void>, brokers = 1, more = {}) =>
  TierFixture.play(story, { brokers, settings: { ...settings, ...more } })
const storeOf = ({ bucket }: TierFixture) => bucket.open({ prefix: 'history' })
const brokerOf = ({ cluster }: TierFixture) => cluster.brokers.get(1)!.context
const piecesOf = ({ bucket }: TierFixture) =>
  [...bucket.objects.keys()].filter(name => name.endsWith('.log')).sort()
const snapshotsOf = async (fixture: TierFixture) =>
  (await listClusterSnapshots(storeOf(fixture))).map(({ name }) => name)

function restore(fixture: TierFixture, options: Partial<ClusterRestoreOptions> = {}) {
  return restoreCluster({
    client: fixture.cluster.client,
    source: storeOf(fixture),
    target: storeOf(fixture),
    ...options,
  })
}

/** Waits for a snapshot, and then replaces the cluster with an empty one that has the same prefix. */
async function loseAllDisks({ cluster }: TierFixture, waitMs = 2_500): Promise<void> {
  await cluster.pause(waitMs)
  for (const host of cluster.hosts.values()) host.loseDisk()
  await Promise.all(cluster.nodes.map(nodeId => cluster.start(nodeId)))
  await cluster.pause(1_000)
}

/** Uploads each value as a piece of its own. */
async function upload(fixture: TierFixture, topic: string, ...values: string[]): Promise<void> {
  for (const value of values) {
    await fixture.produce(topic, [value])
    await fixture.untilRemote(topic)
  }
}

async function createPlain({ cluster }: TierFixture, name: string, configs = new Map<string, string>()) {
  await createTopics(cluster.client, [{ name, partitions: 1, replicationFactor: 1, configs }])
}

test.each([1, 3])('%i brokers get back topics, settings and offsets, and go on from there', brokers =>
  play(async fixture => {
    const { client } = fixture.cluster
    await fixture.createTopic('orders', { 'max.message.bytes': 5_000 }, 2)
    await createPlain(fixture, 'plain')
    await fixture.produce('orders', ['a'])
    fixture.leader('orders').replica.raiseTerm(40)
    await upload(fixture, 'orders', 'b', 'c')
    await commitOffsets(client, 'slow', [{ topic: 'orders', partition: 0, offset: 1, metadata: 'm' }])
    await commitOffsets(client, 'fast', [{ topic: 'orders', partition: 0, offset: 9 }])
    await loseAllDisks(fixture)
    const before = new Map(fixture.bucket.objects)
    const report = await restore(fixture)
    expect(report.problems).toEqual([])
    expect(report.lost.join('\n')).toMatch(
      /orders-0 from offset 3 on.*\n.*orders-1 .*no upload\n.*of plain, because it was not tiered/,
    )
    expect(await fetchCommitted(client, 'slow')).toMatchObject([{ offset: 1, metadata: 'm' }])
    expect(await fetchCommitted(client, 'fast')).toMatchObject([
      { offset: fixture.leader('orders').highWatermark },
    ])
    expect(
      await describeConfigs(client, { type: 'topic', name: 'orders' }, ['max.message.bytes']),
    ).toMatchObject([{ value: '5000' }])
    expect(fixture.replicas('orders')).toHaveLength(brokers)
    expect((await client.requireTopic('plain')).partitions[0]!.replicas).toHaveLength(brokers)
    expect(fixture.leader('orders').leaderEpoch).toBeGreaterThan(41)
    await upload(fixture, 'orders', 'd')
    await fixture.cluster.pause(20_000)
    expect(await fixture.consume('orders')).toEqual(['a', 'b', 'c', 'd'])
    // A consumer that has outlived the cluster may have read records that were never uploaded.
    await fixture.produce('plain', ['e'])
    expect([await fixture.consume('orders', 9), await fixture.consume('plain', 9)]).toEqual([['d'], ['e']])
    expect(fixture.problemOf()).toBeUndefined()
    // The new cluster has written snapshots and swept since, and has touched nothing of the old one.
    expect([...before.keys()].filter(name => !fixture.bucket.objects.has(name))).toEqual([])
    expect(fixture.bucket.overwritten).toEqual([])
    expect((await restore(fixture)).notes).toContain('orders already exists, and was left unchanged')
  }, brokers),
)

test('a transaction across the end gets its marker, and no new producer gets an old id', () =>
  play(async fixture => {
    await fixture.createTopic('orders')
    const { client } = fixture.cluster
    await client.requireTopic('orders')
    const begin = async (transactionalId: string) => {
      const producer = await TransactionalProducer.open(client, { transactionalId, timeoutMs: 600_000 })
      await producer.send('orders', {
        key: null,
        value: Buffer.from(transactionalId),
        headers: [],
        timestamp: client.clock.wall(),
      })
      await producer.flush()
      return producer
    }
    const [aborted, committed] = [await begin('aborted'), await begin('committed'), await begin('open')]
    await aborted.abort()
    await committed.commit()
    await fixture.cluster.until(() => fixture.leader('orders').tier!.record.endOffset === 2)
    await loseAllDisks(fixture)
    await brokerOf(fixture).cluster.admin.takeProducerId()
    await restore(fixture)
    expect(fixture.leader('orders').producers()).toHaveLength(2)
    expect(await brokerOf(fixture).cluster.admin.takeProducerId()).toBeGreaterThan(1e12)
    await fixture.produce('orders', ['new'])
    expect(await fixture.consume('orders', 0, 0, { isolation: 'read-committed' })).toEqual([
      'committed',
      'new',
    ])
    expect(await fixture.consume('orders')).toEqual(['aborted', 'committed', 'new'])
  }))

test.each([1, 3])('a worker runs the waiting jobs of %i brokers, and no finished or aborted one', brokers =>
  play(async fixture => {
    const { client } = fixture.cluster
    const committedOnly = {
      operation: 'set',
      name: 'share.isolation.level',
      value: 'read_committed',
    } as const
    await fixture.createTopic('jobs')
    await alterConfigs(client, { type: 'group', name: 'workers' }, [committedOnly])
    const first = await new QueueMember(client, 'workers', 'ann', 'jobs').settle(1)
    await first.fetch(1, 500)
    await fixture.produce('jobs', ['done', 'failed once', 'done too'])
    await first.fetch(3, 500)
    await first.acknowledge({ 0: 'accept', 1: 'release', 2: 'accept' })
    const producer = await TransactionalProducer.open(client, { transactionalId: 't', timeoutMs: 60_000 })
    await producer.send('jobs', { key: null, value: null, headers: [], timestamp: client.clock.wall() })
    await producer.flush()
    await producer.abort()
    await fixture.untilRemote('jobs')
    await upload(fixture, 'jobs', 'waiting')
    await loseAllDisks(fixture)

    const worker = new QueueMember(client, 'workers', 'bob', 'jobs')
    const target = storeOf(fixture)
    let connecting: Promise<unknown> | undefined
    const put: typeof target.put = async (name, parts) => {
      connecting ??= worker.settle(1).then(() => worker.fetch(9, 500))
      await connecting
      await target.put(name, parts)
    }
    expect((await restore(fixture, { target: { ...target, put } })).problems).toEqual([])
    const deliveries = {}
    for (let round = 0; round < 4; round++) Object.assign(deliveries, await worker.fetch(9, 500))
    expect(deliveries).toEqual({ 1: 2, 5: 1 })
  }, brokers),
)

test('a deleted topic returns with the positions of its groups, although newer snapshots lack it', () =>
  play(async fixture => {
    const { cluster } = fixture
    const { client } = cluster
    const place = { topic: 'jobs', partition: 0, offset: 1 }
    await fixture.createTopic('jobs')
    await upload(fixture, 'jobs', 'done', 'waiting')
    await commitOffsets(client, 'readers', [place])
    await alterShareOffsets(client, 'workers', [place])
    await cluster.pause(2_500)
    await deleteTopics(client, ['jobs'])
    await cluster.pause(2_500)
    expect((await restore(fixture, { topics: ['jobs'] })).problems).toEqual([])
    expect(await fetchCommitted(client, 'readers')).toMatchObject([place])
    expect(await fetchShareOffsets(client, 'workers')).toMatchObject([place])
  }))

test('a restored topic that is deleted later is not confused with its older source', () =>
  play(async fixture => {
    await fixture.createTopic('orders')
    await upload(fixture, 'orders', 'old')
    await loseAllDisks(fixture)
    await restore(fixture)
    await upload(fixture, 'orders', 'new')
    const { topicId } = fixture.leader('orders')
    await deleteTopics(fixture.cluster.client, ['orders'])
    await fixture.cluster.pause(2_500)
    expect((await restore(fixture, { topics: ['orders'] })).problems).toEqual([
      expect.stringContaining(`--topic ${topicId}`),
    ])
    await restore(fixture, { topics: [topicId] })
    expect(await fixture.consume('orders')).toEqual(['old', 'new'])
  }))

test('the report warns of a plain topic that an early client has created', () =>
  play(async fixture => {
    await createPlain(fixture, 'plain')
    await loseAllDisks(fixture)
    await createPlain(fixture, 'plain')
    expect((await restore(fixture)).notes).toEqual([expect.stringContaining('may have skipped')])
  }))

test('early members stop a restore while the topics are closed, and each group ends up inside its partition', () =>
  play(async fixture => {
    const { client } = fixture.cluster
    await fixture.createTopic('orders')
    await createPlain(fixture, 'plain')
    await upload(fixture, 'orders', 'deleted', 'kept')
    await commitOffsets(client, 'slow', [{ topic: 'orders', partition: 0, offset: 0 }])
    await fixture.leader('orders').deleteRecordsBefore(1)
    await loseAllDisks(fixture)
    await new ConsumerMember(client, 'slow', 'ann', ['orders']).heartbeat()
    await expect(restore(fixture)).rejects.toThrow('group slow has members')
    expect(() => fixture.leader('plain').append(Buffer.alloc(0), null)).toThrow('being restored')
    await fixture.cluster.pause(50_000)
    await commitOffsets(client, 'slow', [{ topic: 'orders', partition: 0, offset: 0 }])
    expect((await restore(fixture)).notes).toEqual([expect.stringMatching(/resume at the start: slow/)])
    expect(await fetchCommitted(client, 'slow')).toMatchObject([{ offset: 1 }])
  }))

test('a restored cluster can be lost and restored again, and repeats no offset', () =>
  play(async fixture => {
    await fixture.createTopic('orders')
    await createPlain(fixture, 'plain')
    for (const [round, value] of ['a', 'b'].entries()) {
      await upload(fixture, 'orders', value)
      await loseAllDisks(fixture)
      expect((await restore(fixture, { snapshot: (await snapshotsOf(fixture))[0] })).problems).toEqual([])
      expect(fixture.leader('plain').highWatermark).toBeGreaterThan((round + 1) * 1e9)
    }
    expect(await fixture.consume('orders')).toEqual(['a', 'b'])
  }))

test.for([true, false])(
  'a subscription goes on at its oldest unfinished event; copy.secrets=%s',
  hasSecrets =>
    PushFixture.play(
      async push => {
        const fixture = new TierFixture(push.cluster)
        await fixture.alter('orders', TIERED)
        const sink = `${push.sink.url}/hidden`
        const { secret } = (await push.put({ sink, retry: ['1d'], headers: { authorization: 'hidden' } }))
          .json
        push.respond = body => (body === 'failed' ? 500 : 200)
        await push.publish('done failed', { thenMs: 3_000 })
        await loseAllDisks(fixture)
        push.respond = () => 200
        const { snapshot, restored } = await restore(fixture)
        for (const text of [secret, 'hidden'])
          expect(JSON.stringify(snapshot).includes(text)).toBe(hasSecrets)
        expect(restored.at(-1)).toMatch(
          hasSecrets ? 'billing: it is running' : /billing: it is paused.*authorization/,
        )
        push.caller = push.bus.on(1)
        if (!hasSecrets) {
          expect(await push.status()).toMatchObject({ backlog: 1 })
          expect((await push.post('resume')).json.error).toBe('SINK_IS_MISSING')
          await push.put({ sink })
          await push.post('resume')
        }
        await fixture.cluster.pause(3_000)
        expect((await restore(fixture)).problems).toEqual([])
        expect(push.accepted).toEqual(['done', 'failed'])
      },
      { settings: { ...TIERING, ...settings, 'loggerhead.remote.copy.secrets.enable': hasSecrets } },
    ),
)

test('a restore goes on after a failure at each of its writes, and after crashes of the broker', () =>
  play(async fixture => {
    await fixture.createTopic('orders')
    await upload(fixture, 'orders', 'a', 'b')
    await loseAllDisks(fixture)
    const target = storeOf(fixture)
    let runs = 0
    const put: typeof target.put = async (name, parts) => {
      await target.put(name, parts)
      if (puts++ >= runs) throw new Error('crash')
    }
    let puts = 0
    while (
      !(await restore(fixture, { target: { ...target, put } }).catch(
        error => void expect(error.message).toBe('crash'),
      ))
    ) {
      expect(() => fixture.leader('orders').append(Buffer.alloc(0), null)).toThrow('being restored')
      await expect(async () => fixture.leader('orders').read(9, 100, 0, true)).rejects.toThrow(
        'OFFSET_NOT_AVAILABLE',
      )
      fixture.cluster.hosts.get(1)!.cutPower()
      await fixture.cluster.start(1)
      await fixture.cluster.pause(1_000)
      ;[runs, puts] = [runs + 1, 0]
    }
    expect(runs).toBeGreaterThan(1)
    await fixture.produce('orders', ['c'])
    expect(await fixture.consume('orders')).toEqual(['a', 'b', 'c'])
  }))

test('a damaged or missing piece keeps its topic closed, until the user gives up its records', () =>
  play(async fixture => {
    await fixture.createTopic('orders')
    await upload(fixture, 'orders', 'a', 'b', 'c', 'd')
    await loseAllDisks(fixture)
    const [, second, , last] = piecesOf(fixture)
    fixture.bucket.objects.get(second!)![30]! ^= 1
    fixture.bucket.objects.delete(last!)
    expect((await restore(fixture)).problems).toEqual([
      expect.stringMatching(/offset 1 to 1.*checksum/),
      expect.stringContaining('offset 3 to 3'),
    ])
    expect(fixture.leader('orders').tier!.isRestoring).toBe(true)
    expect((await restore(fixture, { skipsDamage: true })).lost).toContainEqual(
      expect.stringContaining('offset 1 to 1'),
    )
    await fixture.produce('orders', ['e'])
    expect(await fixture.consume('orders')).toEqual(['a', 'c', 'e'])
  }, 1))

test('without a snapshot the manifests describe the topic, and a topic in the way is reported', () =>
  play(
    async fixture => {
      await fixture.createTopic('orders', { 'retention.ms': 60_000 }, 3)
      await upload(fixture, 'orders', 'a')
      await loseAllDisks(fixture, 0)
      await fixture.cluster.pause(60_000)
      await createPlain(fixture, 'orders')
      await fixture.produce('orders', ['more', 'than', 'before'])
      expect((await restore(fixture)).problems).toEqual([expect.stringContaining('a different topic named')])
      await deleteTopics(fixture.cluster.client, ['orders'])
      const { lost } = await restore(fixture, { expired: 'delete' })
      expect(lost).toContainEqual(expect.stringContaining('no snapshot'))
      expect(fixture.replicas('orders', 2)).toHaveLength(1)
    },
    1,
    { 'loggerhead.remote.snapshot.interval.ms': 0 },
  ))

test('records that retention would delete stop the restore, until the user chooses to keep them', () =>
  play(async fixture => {
    const { cluster } = fixture
    await fixture.createTopic('orders', { 'retention.ms': 60_000 })
    await fixture.createTopic('visits', { 'retention.ms': 600_000 })
    for (const topic of ['orders', 'visits']) await upload(fixture, topic, 'a')
    await loseAllDisks(fixture)
    await cluster.pause(60_000)
    await expect(restore(fixture)).rejects.toThrow('delete records of orders (retention.ms=60000): add')
    expect(await cluster.client.refresh(null)).toEqual([])
    const { notes } = await restore(fixture, { expired: 'keep' })
    expect(notes).toEqual([expect.stringContaining('orders gets retention.ms=-1')])
    await cluster.pause(900_000)
    expect([await fixture.consume('orders'), await fixture.consume('visits')]).toEqual([['a'], []])
  }))

test('the buckets of the object store are reported as lost', () =>
  TierFixture.play(
    async fixture => {
      const address = { host: 'broker-1', port: 9000 }
      const port = new PortClient(fixture.cluster.simulation.network.host('127.0.0.1'), address)
      await port.fetch('PUT /uploads', '', { ':authority': 'broker-1:9000' })
      await loseAllDisks(fixture)
      expect((await restore(fixture)).lost).toContain('the bucket uploads, with its contents')
    },
    { settings: { ...settings, 'loggerhead.s3.listeners': 'http://broker-1:9000' }, services: SERVICES },
  ))

test.each([true, false])(
  'a mark without its objects stops a restore, unless its topic was deleted (%s)',
  isDeleted =>
    play(async fixture => {
      const { bucket, cluster } = fixture
      for (const topic of ['orders', 'old']) {
        await fixture.createTopic(topic)
        await upload(fixture, topic, 'a')
      }
      await cluster.pause(1_000)
      const names = () => [...bucket.objects.keys()].filter(name => name.includes('topics/old-'))
      const mark = names().find(name => name.includes('marks/'))!
      if (isDeleted) await cluster.deleteTopic('old')
      await loseAllDisks(fixture)
      for (const name of names()) bucket.objects.delete(name)
      for (const late of [mark, mark.replace(/marks.*/, 'manifest-9-0123456789abcdef')])
        bucket.objects.set(late, Buffer.alloc(0))
      if (!isDeleted) return expect(restore(fixture)).rejects.toThrow('--skip-damaged')
      expect((await restore(fixture)).notes).toContain('old-0 contains only the remains of a deleted history')
      expect(await fixture.consume('orders')).toEqual(['a'])
    }),
)

test('a restore to an earlier time says if a wrong clock makes that time ambiguous', () =>
  play(async fixture => {
    const { cluster } = fixture
    const beforeMs = cluster.client.clock.wall() - 1_000
    await fixture.createTopic('early')
    await cluster.pause(2_500)
    cluster.hosts.get(1)!.clock.leap(-3_600_000)
    await fixture.createTopic('late')
    await loseAllDisks(fixture)
    await expect(restore(fixture, { beforeMs })).rejects.toThrow(/a clock was wrong.*--snapshot/s)
    const [snapshot] = await snapshotsOf(fixture)
    expect((await restore(fixture, { beforeMs, snapshot })).problems).toEqual([])
  }))

test('the user chooses between several lost clusters', () =>
  play(async fixture => {
    for (const value of ['first', 'second']) {
      await fixture.createTopic('orders')
      await upload(fixture, 'orders', value)
      await loseAllDisks(fixture)
    }
    await expect(restore(fixture)).rejects.toThrow('several clusters')
    await restore(fixture, { snapshot: (await snapshotsOf(fixture)).at(-1) })
    expect(await fixture.consume('orders')).toEqual(['first'])
  }))

test('the snapshot of the new cluster is no choice, although it has only users', () =>
  play(
    async fixture => {
      await fixture.createTopic('orders')
      await upload(fixture, 'orders', 'a')
      await loseAllDisks(fixture)
      const before = await snapshotsOf(fixture)
      await setPassword(fixture.cluster.client, 'admin', 'secret', fixture.cluster.client.random)
      await fixture.cluster.pause(2_500)
      expect(await snapshotsOf(fixture)).not.toEqual(before)
      await restore(fixture)
      expect(await fixture.consume('orders')).toEqual(['a'])
    },
    1,
    { 'loggerhead.remote.copy.secrets.enable': true },
  ))

test('a snapshot is written only after a change, and a cluster keeps six', () =>
  play(async fixture => {
    await fixture.cluster.pause(5_000)
    expect(await snapshotsOf(fixture)).toEqual([])
    for (let count = 1; count <= 8; count++) {
      await createPlain(fixture, `topic-${count}`)
      await fixture.cluster.pause(9_000)
      expect(await snapshotsOf(fixture)).toHaveLength(Math.min(count, 6))
    }
  }))

test.each([false, true])(
  'users, rules and keys are in the store only with copy.secrets=true: %s',
  copiesSecrets =>
    play(
      async fixture => {
        const { client } = fixture.cluster
        const rule = {
          resourceType: 2,
          resourceName: 'x',
          patternType: 3,
          principal: 'User:ann',
          host: '*',
          operation: 3,
          permission: 3,
        }
        await setPassword(client, 'ann', 'secret', client.random)
        await createAcls(client, [rule])
        await brokerOf(fixture).store.open()
        await loseAllDisks(fixture, 5_000)
        const { snapshot, lost } = await restore(fixture)
        const { credentials, acls } = brokerOf(fixture).cluster.metadata
        const credential = credentials.credentialsOf('ann')?.get(2)
        expect(credential !== undefined && (await isPasswordOf(credential, 2, 'secret'))).toBe(copiesSecrets)
        expect(acls.all).toEqual(copiesSecrets ? [rule] : [])
        expect((await findKvParts(storeOf(fixture), snapshot!))?.names.length).toBe(
          copiesSecrets ? 1 : undefined,
        )
        expect(lost.some(line => line.includes('copy.secrets'))).toBe(!copiesSecrets)
      },
      1,
      {
        'loggerhead.remote.copy.secrets.enable': copiesSecrets,
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS',
      },
    ),
)

test('a restore follows a living source that deletes its pieces meanwhile', () =>
  play(async fixture => {
    await fixture.createTopic('orders')
    await upload(fixture, 'orders', 'a', 'b')
    const earlier = new Map(fixture.bucket.objects)
    await fixture.leader('orders').deleteRecordsBefore(1)
    await upload(fixture, 'orders', 'c')
    await loseAllDisks(fixture, 10_000)
    const later = new Map(fixture.bucket.objects)
    const show = (objects: Map<string, Buffer>) => {
      for (const name of [...earlier.keys(), ...later.keys()]) fixture.bucket.objects.delete(name)
      for (const [name, bytes] of objects) fixture.bucket.objects.set(name, bytes)
    }
    show(earlier)
    fixture.bucket.fault = ({ name }) => void (name.endsWith('.log') && show(later))
    expect((await restore(fixture)).problems).toEqual([])
    expect(await fixture.consume('orders')).toEqual(['b', 'c'])
  }))

test.each([10, 1_200])('a restore of %i pieces reads and writes each object once', count =>
  play(async fixture => {
    await fixture.createTopic('orders')
    await upload(fixture, 'orders', 'a')
    await loseAllDisks(fixture)
    const store = storeOf(fixture)
    const { archive } = (
      await listStoredPartitions(store, (await listStoredTopics(store))[0]!, new RemoteMetadataCache())
    )[0]!
    const base = (await newestManifest(archive))!
    const draft = new ManifestBuilder(
      archive,
      base,
      newObjectId(9, fixture.cluster.client.random),
      () => base.writtenAtMs,
    )
    for (let offset = 1; offset < count; offset++) {
      const piece = new PieceBuilder(offset)
      piece.add(
        buildBatch([{ key: null, value: Buffer.from('x'), timestamp: base.writtenAtMs }], {
          baseOffset: offset,
        }),
      )
      draft.append(await draft.put(piece, []))
    }
    const { clusterId, topic, topicId, partition, partitionCount, configs, retention } = base
    await draft.write({ clusterId, topic, topicId, partition, partitionCount, configs, retention })
    await archive.putMark(draft.id)
    let requests = 0
    fixture.bucket.fault = ({ caller }) => void (caller === '' && requests++)
    await restore(fixture)
    expect(requests - 4 * count).toBeLessThan(40)
    expect(await fixture.consume('orders', count - 3)).toEqual(['x', 'x', 'x'])
    expect(await fixture.consume('orders')).toHaveLength(count)
  }),
)

test('schemas come back once, and the ids of later ones are not used again', () =>
  TierFixture.play(
    async fixture => {
      await createPlain(fixture, '_schemas', new Map([['cleanup.policy', 'compact']]))
      const { client } = fixture.cluster
      await client.requireTopic('_schemas')
      // A stored setting that the topic ignores must not stop the restore.
      const { admin } = [...fixture.cluster.brokers.values()]
        .map(one => one.context.cluster)
        .find(one => one.isController)!
      await admin.alterConfigs(
        ConfigResourceCode.TOPIC,
        '_schemas',
        () => new Map([['retention.ms', '1']]),
        false,
      )
      const record = (key: string, value: string | null) => ({
        key: Buffer.from(key),
        value: value === null ? null : Buffer.from(value),
        headers: [],
        timestamp: client.clock.wall(),
      })
      await new Producer(client).submit('_schemas', 0, [
        record('a', '1'),
        record('b', '2'),
        record('c', '3'),
        record('a', '4'),
        record('b', null),
      ])
      await loseAllDisks(fixture)
      await restore(fixture)
      await restore(fixture)
      expect(await fixture.consume('_schemas')).toEqual([
        expect.stringMatching(/^{"ids":{"\*":\d{9,}}}$/),
        '3',
        '4',
      ])
    },
    { settings, services: SERVICES },
  ))

test('after a restore was ended by hand, a late take-over hides no records', () =>
  play(async fixture => {
    await fixture.createTopic('orders')
    await fixture.produce('orders', ['a'])
    const tier = fixture.leader('orders').tier!
    await tier.propose(tier.record, { ...tier.record, version: 7, manifest: '7-0', endOffset: 100 }, 5_000)
    expect(tier.record.endOffset).toBe(0)
  }))

test('the report has one line for the losses of a topic with many partitions', () =>
  play(async fixture => {
    await fixture.createTopic('wide', {}, 20)
    await upload(fixture, 'wide', 'a')
    await loseAllDisks(fixture)
    const { lost } = await restore(fixture)
    expect(lost.filter(line => line.includes('wide'))).toEqual([expect.stringContaining('19 have none')])
  }))

test('a long topic without tiering repeats no offset, although the controller had no replica of it', () =>
  play(async fixture => {
    const { cluster } = fixture
    await cluster.createTopic('plain', [[cluster.nodes.find(id => !fixture.nodeOf(id).isController)!]])
    await fixture.produce('plain', ['a'])
    skipOffsets(fixture.leader('plain').replica, 3e9, cluster.client.clock)
    await loseAllDisks(fixture)
    await restore(fixture)
    expect(fixture.leader('plain').highWatermark).toBeGreaterThan(3e9)
  }, 3))

test.each([
  ['log.retention.bytes', '1', 'retention.bytes=-1'],
  ['log.cleanup.policy', 'compact', 'cleanup.policy=delete'],
])('a cluster with %s=%s deletes no restored record that the old one kept', (name, value, kept) =>
  play(async fixture => {
    const { cluster } = fixture
    await fixture.createTopic('t')
    await fixture.upload('t', 'a1', 'a2')
    await loseAllDisks(fixture)
    await alterConfigs(cluster.client, { type: 'broker', name: '' }, [{ operation: 'set', name, value }])
    const { notes } = await restore(fixture, { configs: new Map([['retention.ms', '3600000']]) })
    await cluster.pause(20_000)
    expect(await fixture.consume('t')).toEqual(['a1', 'a2'])
    expect(notes).toEqual([`t was given ${kept}, because this cluster's defaults would delete more data`])
  }),
)
