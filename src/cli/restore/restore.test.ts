/**
 * Loses whole clusters in virtual time, and restores them from their bucket.
 *
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { ConsumerMember, QueueMember } from '../../../test/support/clients/heartbeat-member.ts'
import { PortClient } from '../../../test/support/clients/port-client.ts'
import { PushScene } from '../../../test/support/fixtures/push-fixture.ts'
import { TIERED, TIERING, TierScene } from '../../../test/support/fixtures/tier-fixture.ts'
import { createAcls } from '../../client/admin/acls.ts'
import { alterConfigs, describeConfigs } from '../../client/admin/configs.ts'
import { setPassword } from '../../client/admin/users.ts'
import { commitOffsets, fetchCommitted } from '../../client/group-offsets.ts'
import { Producer } from '../../client/producer.ts'
import { TransactionalProducer } from '../../client/records/transactional-producer.ts'
import { alterShareOffsets, fetchShareOffsets } from '../../client/share/share-offsets.ts'
import { createTopics, deleteTopics } from '../../client/topics.ts'
import { ConfigResource } from '../../cluster/metadata/metadata.ts'
import { skipOffsets } from '../../cluster/partitions/offset-jump.ts'
import { buildBatch } from '../../protocol/record.ts'
import { isPasswordOf } from '../../security/credentials.ts'
import { SERVICES } from '../../services/index.ts'
import { ArchiveCache } from '../../tiering/format/archive.ts'
import { listPartitions, listTopics, newestManifest } from '../../tiering/format/catalog.ts'
import { findKvParts, listSnapshots } from '../../tiering/format/cluster-snapshot.ts'
import { Draft } from '../../tiering/format/draft.ts'
import { newObjectId } from '../../tiering/format/names.ts'
import { PieceBuilder } from '../../tiering/format/piece.ts'
import { type RestoreOptions, restoreCluster } from './restore.ts'

const settings = {
  'loggerhead.remote.snapshot.interval.ms': 2_000,
  'offsets.topic.num.partitions': 3,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}
const play = (story: (scene: TierScene) => Promise<void>, brokers = 1, more = {}) =>
  TierScene.play(story, { brokers, settings: { ...settings, ...more } })
const storeOf = ({ bucket }: TierScene) => bucket.open({ prefix: 'history' })
const brokerOf = ({ cluster }: TierScene) => cluster.brokers.get(1)!.context
const piecesOf = ({ bucket }: TierScene) =>
  [...bucket.objects.keys()].filter(name => name.endsWith('.log')).sort()
const snapshotsOf = async (scene: TierScene) => (await listSnapshots(storeOf(scene))).map(({ name }) => name)

function restore(scene: TierScene, options: Partial<RestoreOptions> = {}) {
  return restoreCluster({
    client: scene.cluster.client,
    source: storeOf(scene),
    target: storeOf(scene),
    ...options,
  })
}

/** Waits for a snapshot, and then replaces the cluster with an empty one that has the same prefix. */
async function loseAllDisks({ cluster }: TierScene, waitMs = 2_500): Promise<void> {
  await cluster.pause(waitMs)
  for (const host of cluster.hosts.values()) host.loseDisk()
  await Promise.all(cluster.nodes.map(nodeId => cluster.start(nodeId)))
  await cluster.pause(1_000)
}

/** Uploads each value as a piece of its own. */
async function upload(scene: TierScene, topic: string, ...values: string[]): Promise<void> {
  for (const value of values) {
    await scene.produce(topic, [value])
    await scene.untilRemote(topic)
  }
}

async function createPlain({ cluster }: TierScene, name: string, configs = new Map<string, string>()) {
  await createTopics(cluster.client, [{ name, partitions: 1, replicationFactor: 1, configs }])
}

test.each([1, 3])('%i brokers get back topics, settings and offsets, and go on from there', brokers =>
  play(async scene => {
    const { client } = scene.cluster
    await scene.createTopic('orders', { 'max.message.bytes': 5_000 }, 2)
    await createPlain(scene, 'plain')
    await scene.produce('orders', ['a'])
    scene.leader('orders').replica.raiseTerm(40)
    await upload(scene, 'orders', 'b', 'c')
    await commitOffsets(client, 'slow', [{ topic: 'orders', partition: 0, offset: 1, metadata: 'm' }])
    await commitOffsets(client, 'fast', [{ topic: 'orders', partition: 0, offset: 9 }])
    await loseAllDisks(scene)
    const before = new Map(scene.bucket.objects)
    const report = await restore(scene)
    expect(report.problems).toEqual([])
    expect(report.lost.join('\n')).toMatch(
      /orders-0 from offset 3 on.*\n.*orders-1 .*no upload\n.*of plain, because it was not tiered/,
    )
    expect(await fetchCommitted(client, 'slow')).toMatchObject([{ offset: 1, metadata: 'm' }])
    expect(await fetchCommitted(client, 'fast')).toMatchObject([
      { offset: scene.leader('orders').highWatermark },
    ])
    expect(
      await describeConfigs(client, { type: 'topic', name: 'orders' }, ['max.message.bytes']),
    ).toMatchObject([{ value: '5000' }])
    expect(scene.replicas('orders')).toHaveLength(brokers)
    expect(scene.leader('orders').leaderEpoch).toBeGreaterThan(41)
    await upload(scene, 'orders', 'd')
    await scene.cluster.pause(20_000)
    expect(await scene.consume('orders')).toEqual(['a', 'b', 'c', 'd'])
    // A consumer that has outlived the cluster may have read records that were never uploaded.
    await scene.produce('plain', ['e'])
    expect([await scene.consume('orders', 9), await scene.consume('plain', 9)]).toEqual([['d'], ['e']])
    expect(scene.problemOf()).toBeUndefined()
    // The new cluster has written snapshots and swept since, and has touched nothing of the old one.
    expect([...before.keys()].filter(name => !scene.bucket.objects.has(name))).toEqual([])
    expect(scene.bucket.overwritten).toEqual([])
    expect((await restore(scene)).notes).toContain('orders exists already, and was left as it is')
  }, brokers),
)

test('a transaction across the end gets its marker, and no new producer gets an old id', () =>
  play(async scene => {
    await scene.createTopic('orders')
    const { client } = scene.cluster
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
    await scene.cluster.until(() => scene.leader('orders').tier!.record.endOffset === 2)
    await loseAllDisks(scene)
    await brokerOf(scene).cluster.admin.takeProducerId()
    await restore(scene)
    expect(scene.leader('orders').producers()).toHaveLength(2)
    expect(await brokerOf(scene).cluster.admin.takeProducerId()).toBeGreaterThan(1e12)
    await scene.produce('orders', ['new'])
    expect(await scene.consume('orders', 0, 0, { isolation: 'read-committed' })).toEqual(['committed', 'new'])
    expect(await scene.consume('orders')).toEqual(['aborted', 'committed', 'new'])
  }))

test.each([1, 3])('a worker runs the waiting jobs of %i brokers, and no finished or aborted one', brokers =>
  play(async scene => {
    const { client } = scene.cluster
    const committedOnly = {
      operation: 'set',
      name: 'share.isolation.level',
      value: 'read_committed',
    } as const
    await scene.createTopic('jobs')
    await alterConfigs(client, { type: 'group', name: 'workers' }, [committedOnly])
    const first = await new QueueMember(client, 'workers', 'ann', 'jobs').settle(1)
    await first.fetch(1, 500)
    await scene.produce('jobs', ['done', 'failed once', 'done too'])
    await first.fetch(3, 500)
    await first.acknowledge({ 0: 'accept', 1: 'release', 2: 'accept' })
    const producer = await TransactionalProducer.open(client, { transactionalId: 't', timeoutMs: 60_000 })
    await producer.send('jobs', { key: null, value: null, headers: [], timestamp: client.clock.wall() })
    await producer.flush()
    await producer.abort()
    await scene.untilRemote('jobs')
    await upload(scene, 'jobs', 'waiting')
    await loseAllDisks(scene)

    const worker = new QueueMember(client, 'workers', 'bob', 'jobs')
    const target = storeOf(scene)
    let connecting: Promise<unknown> | undefined
    const put: typeof target.put = async (name, parts) => {
      connecting ??= worker.settle(1).then(() => worker.fetch(9, 500))
      await connecting
      await target.put(name, parts)
    }
    expect((await restore(scene, { target: { ...target, put } })).problems).toEqual([])
    const deliveries = {}
    for (let round = 0; round < 4; round++) Object.assign(deliveries, await worker.fetch(9, 500))
    expect(deliveries).toEqual({ 1: 2, 5: 1 })
  }, brokers),
)

test('a deleted topic returns with the positions of its groups, although newer snapshots lack it', () =>
  play(async scene => {
    const { cluster } = scene
    const { client } = cluster
    const place = { topic: 'jobs', partition: 0, offset: 1 }
    await scene.createTopic('jobs')
    await upload(scene, 'jobs', 'done', 'waiting')
    await commitOffsets(client, 'readers', [place])
    await alterShareOffsets(client, 'workers', [place])
    await cluster.pause(2_500)
    await deleteTopics(client, ['jobs'])
    await cluster.pause(2_500)
    expect((await restore(scene, { topics: ['jobs'] })).problems).toEqual([])
    expect(await fetchCommitted(client, 'readers')).toMatchObject([place])
    expect(await fetchShareOffsets(client, 'workers')).toMatchObject([place])
  }))

test('a restored topic that is deleted later is not confused with its older source', () =>
  play(async scene => {
    await scene.createTopic('orders')
    await upload(scene, 'orders', 'old')
    await loseAllDisks(scene)
    await restore(scene)
    await upload(scene, 'orders', 'new')
    const { topicId } = scene.leader('orders')
    await deleteTopics(scene.cluster.client, ['orders'])
    await scene.cluster.pause(2_500)
    expect((await restore(scene, { topics: ['orders'] })).problems).toEqual([
      expect.stringContaining(`--topic ${topicId}`),
    ])
    await restore(scene, { topics: [topicId] })
    expect(await scene.consume('orders')).toEqual(['old', 'new'])
  }))

test('the report warns of a plain topic that an early client has created', () =>
  play(async scene => {
    await createPlain(scene, 'plain')
    await loseAllDisks(scene)
    await createPlain(scene, 'plain')
    expect((await restore(scene)).notes).toEqual([expect.stringContaining('may have skipped')])
  }))

test('early members stop a restore while the topics are closed, and each group ends up inside its partition', () =>
  play(async scene => {
    const { client } = scene.cluster
    await scene.createTopic('orders')
    await createPlain(scene, 'plain')
    await upload(scene, 'orders', 'deleted', 'kept')
    await commitOffsets(client, 'slow', [{ topic: 'orders', partition: 0, offset: 0 }])
    await scene.leader('orders').deleteRecordsBefore(1)
    await loseAllDisks(scene)
    await new ConsumerMember(client, 'slow', 'ann', ['orders']).heartbeat()
    await expect(restore(scene)).rejects.toThrow('group slow has members')
    expect(() => scene.leader('plain').append(Buffer.alloc(0), null)).toThrow('being restored')
    await scene.cluster.pause(50_000)
    await commitOffsets(client, 'slow', [{ topic: 'orders', partition: 0, offset: 0 }])
    expect((await restore(scene)).notes).toEqual([expect.stringMatching(/go on at the start: slow/)])
    expect(await fetchCommitted(client, 'slow')).toMatchObject([{ offset: 1 }])
  }))

test('a restored cluster can be lost and restored again, and repeats no offset', () =>
  play(async scene => {
    await scene.createTopic('orders')
    await createPlain(scene, 'plain')
    for (const [round, value] of ['a', 'b'].entries()) {
      await upload(scene, 'orders', value)
      await loseAllDisks(scene)
      expect((await restore(scene, { snapshot: (await snapshotsOf(scene))[0] })).problems).toEqual([])
      expect(scene.leader('plain').highWatermark).toBeGreaterThan((round + 1) * 1e9)
    }
    expect(await scene.consume('orders')).toEqual(['a', 'b'])
  }))

test.for([true, false])(
  'a subscription goes on at its oldest unfinished event; copy.secrets=%s',
  hasSecrets =>
    PushScene.play(
      async push => {
        const scene = new TierScene(push.cluster)
        await scene.alter('orders', TIERED)
        const { secret } = (await push.put({ retry: ['1d'], headers: { authorization: 'hidden' } })).json
        push.respond = body => (body === 'failed' ? 500 : 200)
        await push.publish('done failed', { thenMs: 3_000 })
        await loseAllDisks(scene)
        push.respond = () => 200
        const { snapshot, restored } = await restore(scene)
        for (const text of [secret, 'hidden'])
          expect(JSON.stringify(snapshot).includes(text)).toBe(hasSecrets)
        expect(restored.at(-1)).toMatch(
          hasSecrets ? 'billing: it is running' : /billing: it is paused.*authorization/,
        )
        push.caller = push.bus.on(1)
        if (!hasSecrets) {
          expect(await push.status()).toMatchObject({ backlog: 1 })
          await push.post('resume')
        }
        await scene.cluster.pause(3_000)
        expect((await restore(scene)).problems).toEqual([])
        expect(push.accepted).toEqual(['done', 'failed'])
      },
      { settings: { ...TIERING, ...settings, 'loggerhead.remote.copy.secrets': hasSecrets } },
    ),
)

test('a restore goes on after a failure at each of its writes, and after crashes of the broker', () =>
  play(async scene => {
    await scene.createTopic('orders')
    await upload(scene, 'orders', 'a', 'b')
    await loseAllDisks(scene)
    const target = storeOf(scene)
    let runs = 0
    const put: typeof target.put = async (name, parts) => {
      await target.put(name, parts)
      if (puts++ >= runs) throw new Error('crash')
    }
    let puts = 0
    while (
      !(await restore(scene, { target: { ...target, put } }).catch(
        error => void expect(error.message).toBe('crash'),
      ))
    ) {
      expect(() => scene.leader('orders').append(Buffer.alloc(0), null)).toThrow('being restored')
      await expect(async () => scene.leader('orders').read(9, 100, 0, true)).rejects.toThrow(
        'OFFSET_NOT_AVAILABLE',
      )
      scene.cluster.hosts.get(1)!.cutPower()
      await scene.cluster.start(1)
      await scene.cluster.pause(1_000)
      ;[runs, puts] = [runs + 1, 0]
    }
    expect(runs).toBeGreaterThan(1)
    await scene.produce('orders', ['c'])
    expect(await scene.consume('orders')).toEqual(['a', 'b', 'c'])
  }))

test('a damaged or missing piece keeps its topic closed, until the user gives up its records', () =>
  play(async scene => {
    await scene.createTopic('orders')
    await upload(scene, 'orders', 'a', 'b', 'c', 'd')
    await loseAllDisks(scene)
    const [, second, , last] = piecesOf(scene)
    scene.bucket.objects.get(second!)![30]! ^= 1
    scene.bucket.objects.delete(last!)
    expect((await restore(scene)).problems).toEqual([
      expect.stringMatching(/offset 1 to 1.*checksum/),
      expect.stringContaining('offset 3 to 3'),
    ])
    expect(scene.leader('orders').tier!.isRestoring).toBe(true)
    expect((await restore(scene, { skipsDamage: true })).lost).toContainEqual(
      expect.stringContaining('offset 1 to 1'),
    )
    await scene.produce('orders', ['e'])
    expect(await scene.consume('orders')).toEqual(['a', 'c', 'e'])
  }, 1))

test('without a snapshot the manifests describe the topic, and a topic in the way is reported', () =>
  play(
    async scene => {
      await scene.createTopic('orders', { 'retention.ms': 60_000 }, 3)
      await upload(scene, 'orders', 'a')
      await loseAllDisks(scene, 0)
      await scene.cluster.pause(60_000)
      await createPlain(scene, 'orders')
      await scene.produce('orders', ['more', 'than', 'before'])
      expect((await restore(scene)).problems).toEqual([expect.stringContaining('in the way')])
      await deleteTopics(scene.cluster.client, ['orders'])
      const { notes, lost } = await restore(scene)
      expect(notes).toEqual([expect.stringContaining('expire now')])
      expect(lost).toContainEqual(expect.stringContaining('no snapshot'))
      expect(scene.replicas('orders', 2)).toHaveLength(1)
    },
    1,
    { 'loggerhead.remote.snapshot.interval.ms': 0 },
  ))

test('the buckets of the object store are reported as lost', () =>
  TierScene.play(
    async scene => {
      const address = { host: 'broker-1', port: 9000 }
      const port = new PortClient(scene.cluster.simulation.network.host('127.0.0.1'), address)
      await port.fetch('PUT /uploads', '', { ':authority': 'broker-1:9000' })
      await loseAllDisks(scene)
      expect((await restore(scene)).lost).toContain('the bucket uploads, with its contents')
    },
    { settings: { ...settings, 'loggerhead.s3.listeners': 'http://broker-1:9000' }, services: SERVICES },
  ))

test.each([true, false])(
  'a mark without its objects stops a restore, unless its topic was deleted (%s)',
  isDeleted =>
    play(async scene => {
      const { bucket, cluster } = scene
      for (const topic of ['orders', 'old']) {
        await scene.createTopic(topic)
        await upload(scene, topic, 'a')
      }
      await cluster.pause(1_000)
      const names = () => [...bucket.objects.keys()].filter(name => name.includes('topics/old-'))
      const mark = names().find(name => name.includes('marks/'))!
      if (isDeleted) await cluster.deleteTopic('old')
      await loseAllDisks(scene)
      for (const name of names()) bucket.objects.delete(name)
      for (const late of [mark, mark.replace(/marks.*/, 'manifest-9-0123456789abcdef')])
        bucket.objects.set(late, Buffer.alloc(0))
      if (!isDeleted) return expect(restore(scene)).rejects.toThrow('--skip-damaged')
      expect((await restore(scene)).notes).toContain('old-0 has only the remains of a deleted history')
      expect(await scene.consume('orders')).toEqual(['a'])
    }),
)

test('a restore to an earlier time says if a wrong clock makes that time ambiguous', () =>
  play(async scene => {
    const { cluster } = scene
    const beforeMs = cluster.client.clock.wall() - 1_000
    await scene.createTopic('early')
    await cluster.pause(2_500)
    cluster.hosts.get(1)!.clock.leap(-3_600_000)
    await scene.createTopic('late')
    await loseAllDisks(scene)
    await expect(restore(scene, { beforeMs })).rejects.toThrow(/a clock was wrong.*--snapshot/s)
    const [snapshot] = await snapshotsOf(scene)
    expect((await restore(scene, { beforeMs, snapshot })).problems).toEqual([])
  }))

test('the user chooses between several lost clusters', () =>
  play(async scene => {
    for (const value of ['first', 'second']) {
      await scene.createTopic('orders')
      await upload(scene, 'orders', value)
      await loseAllDisks(scene)
    }
    await expect(restore(scene)).rejects.toThrow('several clusters')
    await restore(scene, { snapshot: (await snapshotsOf(scene)).at(-1) })
    expect(await scene.consume('orders')).toEqual(['first'])
  }))

test('the snapshot of the new cluster is no choice, although it has only users', () =>
  play(
    async scene => {
      await scene.createTopic('orders')
      await upload(scene, 'orders', 'a')
      await loseAllDisks(scene)
      const before = await snapshotsOf(scene)
      await setPassword(scene.cluster.client, 'admin', 'secret', scene.cluster.client.random)
      await scene.cluster.pause(2_500)
      expect(await snapshotsOf(scene)).not.toEqual(before)
      await restore(scene)
      expect(await scene.consume('orders')).toEqual(['a'])
    },
    1,
    { 'loggerhead.remote.copy.secrets': true },
  ))

test('a snapshot is written only after a change, and a cluster keeps six', () =>
  play(async scene => {
    await scene.cluster.pause(5_000)
    expect(await snapshotsOf(scene)).toEqual([])
    for (let count = 1; count <= 8; count++) {
      await createPlain(scene, `topic-${count}`)
      await scene.cluster.pause(9_000)
      expect(await snapshotsOf(scene)).toHaveLength(Math.min(count, 6))
    }
  }))

test.each([false, true])(
  'users, rules and keys are in the store only with copy.secrets=true: %s',
  copiesSecrets =>
    play(
      async scene => {
        const { client } = scene.cluster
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
        await brokerOf(scene).store.open()
        await loseAllDisks(scene, 5_000)
        const { snapshot, lost } = await restore(scene)
        const { credentials, acls } = brokerOf(scene).cluster.metadata
        const credential = credentials.credentialsOf('ann')?.get(2)
        expect(credential !== undefined && (await isPasswordOf(credential, 2, 'secret'))).toBe(copiesSecrets)
        expect(acls.all).toEqual(copiesSecrets ? [rule] : [])
        expect((await findKvParts(storeOf(scene), snapshot!))?.names.length).toBe(
          copiesSecrets ? 1 : undefined,
        )
        expect(lost.some(line => line.includes('copy.secrets'))).toBe(!copiesSecrets)
      },
      1,
      {
        'loggerhead.remote.copy.secrets': copiesSecrets,
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS',
      },
    ),
)

test('a restore follows a living source that deletes its pieces meanwhile', () =>
  play(async scene => {
    await scene.createTopic('orders')
    await upload(scene, 'orders', 'a', 'b')
    const earlier = new Map(scene.bucket.objects)
    await scene.leader('orders').deleteRecordsBefore(1)
    await upload(scene, 'orders', 'c')
    await loseAllDisks(scene, 10_000)
    const later = new Map(scene.bucket.objects)
    const show = (objects: Map<string, Buffer>) => {
      for (const name of [...earlier.keys(), ...later.keys()]) scene.bucket.objects.delete(name)
      for (const [name, bytes] of objects) scene.bucket.objects.set(name, bytes)
    }
    show(earlier)
    scene.bucket.fault = ({ name }) => void (name.endsWith('.log') && show(later))
    expect((await restore(scene)).problems).toEqual([])
    expect(await scene.consume('orders')).toEqual(['b', 'c'])
  }))

test.each([10, 1_200])('a restore of %i pieces reads and writes each object once', count =>
  play(async scene => {
    await scene.createTopic('orders')
    await upload(scene, 'orders', 'a')
    await loseAllDisks(scene)
    const store = storeOf(scene)
    const { archive } = (await listPartitions(store, (await listTopics(store))[0]!, new ArchiveCache()))[0]!
    const base = (await newestManifest(archive))!
    const draft = new Draft(
      archive,
      base,
      newObjectId(9, scene.cluster.client.random),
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
    scene.bucket.fault = ({ caller }) => void (caller === '' && requests++)
    await restore(scene)
    expect(requests - 4 * count).toBeLessThan(40)
    expect(await scene.consume('orders', count - 3)).toEqual(['x', 'x', 'x'])
    expect(await scene.consume('orders')).toHaveLength(count)
  }),
)

test('schemas come back once, and the ids of later ones are not used again', () =>
  TierScene.play(
    async scene => {
      await createPlain(scene, '_schemas', new Map([['cleanup.policy', 'compact']]))
      const { client } = scene.cluster
      await client.requireTopic('_schemas')
      // A stored setting that the topic ignores must not stop the restore.
      const { admin } = [...scene.cluster.brokers.values()]
        .map(one => one.context.cluster)
        .find(one => one.isController)!
      await admin.alterConfigs(
        ConfigResource.TOPIC,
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
      await loseAllDisks(scene)
      await restore(scene)
      await restore(scene)
      expect(await scene.consume('_schemas')).toEqual([
        expect.stringMatching(/^{"ids":{"\*":\d{9,}}}$/),
        '3',
        '4',
      ])
    },
    { settings, services: SERVICES },
  ))

test('after a restore was ended by hand, a late take-over hides no records', () =>
  play(async scene => {
    await scene.createTopic('orders')
    await scene.produce('orders', ['a'])
    const tier = scene.leader('orders').tier!
    await tier.propose(tier.record, { ...tier.record, version: 7, manifest: '7-0', endOffset: 100 }, 5_000)
    expect(tier.record.endOffset).toBe(0)
  }))

test('the report has one line for the losses of a topic with many partitions', () =>
  play(async scene => {
    await scene.createTopic('wide', {}, 20)
    await upload(scene, 'wide', 'a')
    await loseAllDisks(scene)
    const { lost } = await restore(scene)
    expect(lost.filter(line => line.includes('wide'))).toEqual([expect.stringContaining('19 have none')])
  }))

test('a long topic without tiering repeats no offset, although the controller had no replica of it', () =>
  play(async scene => {
    const { cluster } = scene
    await cluster.createTopic('plain', [[cluster.nodes.find(id => !scene.nodeOf(id).isController)!]])
    await scene.produce('plain', ['a'])
    skipOffsets(scene.leader('plain').replica, 3e9, cluster.client.clock)
    await loseAllDisks(scene)
    await restore(scene)
    expect(scene.leader('plain').highWatermark).toBeGreaterThan(3e9)
  }, 3))

test.each([
  ['log.retention.bytes', '1', 'retention.bytes=-1'],
  ['log.cleanup.policy', 'compact', 'cleanup.policy=delete'],
])('a cluster with %s=%s deletes no restored record that the old one kept', (name, value, kept) =>
  play(async scene => {
    const { cluster } = scene
    await scene.createTopic('t')
    await scene.upload('t', 'a1', 'a2')
    await loseAllDisks(scene)
    await alterConfigs(cluster.client, { type: 'broker', name: '' }, [{ operation: 'set', name, value }])
    const { notes } = await restore(scene, { configs: new Map([['retention.ms', '3600000']]) })
    await cluster.pause(20_000)
    expect(await scene.consume('t')).toEqual(['a1', 'a2'])
    expect(notes).toEqual([`t has got ${kept}, because the defaults of this cluster would delete more`])
  }),
)
