/**
 * Restores a broker, and lets clients return of which the backup or the bucket knows nothing.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { restoreCluster } from '../../src/cli/restore/restore.ts'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import { TransactionalProducer } from '../../src/client/records/transactional-producer.ts'
import { isRecentlyRestored } from '../../src/cluster/metadata/recent-restore.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { repairCopy } from '../../src/storage/directory/restore-copy.ts'
import { ConsumerMember, QueueMember } from '../support/clients/heartbeat-member.ts'
import {
  backUpHost,
  type KeptBackup,
  restoreHost,
  snapshotOf,
} from '../support/fixtures/simulated-restore.ts'
import { TierFixture } from '../support/fixtures/tier-fixture.ts'

const ORDERS = { topic: 'orders', partition: 0 }
const settings = {
  'loggerhead.remote.snapshot.interval.ms': 2_000,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}
const play = (story: (fixture: TierFixture) => Promise<void>) => TierFixture.play(story, { settings })
const backUp = ({ cluster }: TierFixture) => backUpHost(cluster.hosts.get(1)!, ['/data'])

function reasonOf({ cluster }: TierFixture, check: string): string | undefined {
  const checks = cluster.brokers.get(1)!.health()
  return checks.find(({ name }) => name === check)?.reason
}

/** Restores a backup, or else the bucket. */
async function restore({ cluster, bucket }: TierFixture, backup?: KeptBackup): Promise<void> {
  await cluster.pause(2_500)
  const host = cluster.hosts.get(1)!
  if (backup) await restoreHost(host, backup)
  else host.loseDisk()
  await cluster.start(1)
  const source = bucket.open({ prefix: 'history' })
  if (!backup) await restoreCluster({ client: cluster.client, source, target: source })
  await cluster.pause(2_000)
  await cluster.client.refresh(null)
}

test.for(['backup', 'bucket'])('health names the groups without a position after the restore of a %s', kind =>
  play(async fixture => {
    const { client } = fixture.cluster
    const warningAfter = async (group: string) => {
      await fetchCommitted(client, group, [ORDERS])
      return reasonOf(fixture, 'unplaced groups')
    }
    await fixture.createTopic('orders', {}, 2)
    await fixture.upload('orders', 'a', 'b')
    await commitOffsets(client, 'known', [{ ...ORDERS, offset: 1 }])
    await commitOffsets(client, 'elsewhere', [{ ...ORDERS, partition: 1, offset: 0 }])
    expect(await warningAfter('new')).toBeUndefined()
    await restore(fixture, kind === 'backup' ? await backUp(fixture) : undefined)
    for (const group of ['known', 'elsewhere']) expect(await warningAfter(group)).toBeUndefined()
    expect(await warningAfter('manual')).toContain('"manual" has no offset for orders-0')
    await new ConsumerMember(client, 'members', 'ann', ['orders']).settle(2)
    expect(await warningAfter('members')).toContain('"members"')
    await (await new QueueMember(client, 'workers', 'bob', 'orders').settle(2)).fetch(5, 1_000)
    expect(reasonOf(fixture, 'new queues')).toContain('workers')
    const latest = { operation: 'set', name: 'share.auto.offset.reset', value: 'latest' } as const
    await alterConfigs(client, { type: 'group', name: 'tailing' }, [latest])
    await (await new QueueMember(client, 'tailing', 'eve', 'orders').settle(2)).fetch(5, 1_000)
    expect(reasonOf(fixture, 'new queues')).toMatch(/tailing.*after a restore/)
    const isRecentAfter = (days: number) =>
      isRecentlyRestored(fixture.nodeOf(1).metadata, 'orders', 0, client.clock.wall() + days * 86_400_000)
    expect([6, 8].map(isRecentAfter)).toEqual([true, false])
  }),
)

test('health names a transaction that an adoption brings back only in its tiered topic', () =>
  play(async fixture => {
    const { client } = fixture.cluster
    await fixture.createTopic('orders')
    await fixture.cluster.createTopic('plain', [[1]])
    const producer = await TransactionalProducer.open(client, { transactionalId: 'shop', timeoutMs: 60_000 })
    const record = { key: null, value: Buffer.from('a'), headers: [], timestamp: client.clock.wall() }
    await client.refresh(null)
    for (const topic of ['orders', 'plain']) await producer.send(topic, record)
    await producer.flush()
    const backup = await backUp(fixture)
    await producer.commit()
    await restore(fixture, backup)
    await fixture.adopt()
    const committed = (topic: string) => fixture.consume(topic, 0, 0, { isolation: 'read-committed' })
    expect([await committed('orders'), await committed('plain')]).toEqual([['a'], []])
    expect(reasonOf(fixture, 'transactions')).toContain('"shop"')
  }))

test('health names a partition whose consumer has passed a jump that the backup does not know', () =>
  play(async fixture => {
    const { cluster } = fixture
    await cluster.createTopic('orders', [[1]])
    const { topicId } = await cluster.client.requireTopic('orders')
    const fetchAt = async (fetchOffset: number) => {
      const topics = [
        { topic: 'orders', topicId, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 100 }] },
      ]
      const { responses } = await cluster.client.ask(Fetch, { maxWaitMs: 0, minBytes: 0, topics })
      return [responses[0]!.partitions[0]!.errorCode, reasonOf(fixture, 'reused offsets')]
    }
    const oldest = await backUp(fixture)
    await restore(fixture, oldest)
    const first = fixture.leader('orders').highWatermark
    await restore(fixture, await backUp(fixture))
    const second = fixture.leader('orders').highWatermark
    await restore(fixture, oldest)
    expect(await fetchAt(first)).toEqual([ErrorCode.NONE, undefined])
    expect(await fetchAt(second)).toEqual([
      ErrorCode.OFFSET_OUT_OF_RANGE,
      expect.stringContaining('orders-0'),
    ])
  }))

test('health warns about the copy of a running broker, but not about a backup', () =>
  play(async fixture => {
    await restore(fixture, await backUp(fixture))
    expect(reasonOf(fixture, 'live copy')).toBeUndefined()
    await restore(fixture, await snapshotOf(fixture.cluster.hosts.get(1)!.disk, ['/data']))
    expect(reasonOf(fixture, 'live copy')).toContain('may be missing keys')
  }))

test('health warns about the copy of a running broker after a repair too, until the next start', () =>
  play(async fixture => {
    const { cluster } = fixture
    const host = cluster.hosts.get(1)!
    await restoreHost(host, await snapshotOf(host.disk, ['/data']))
    await repairCopy({ ...host.boot(), root: '/data', isSurelyCopy: false })
    const broker = await cluster.start(1)
    expect(reasonOf(fixture, 'live copy')).toContain('may be missing keys')
    await broker.close()
    await cluster.start(1)
    expect(reasonOf(fixture, 'live copy')).toBeUndefined()
  }))
